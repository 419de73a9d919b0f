//! The gossip message id, in its two versions. Source: ssv `network/topics/msg_id.go`.
//!
//! | Version | Bytes | Of |
//! |---|---|---|
//! | before Glamsterdam | 12 | XXH64 of the data (seed 0, little endian), and four zero bytes |
//! | from Glamsterdam on | 20 | SHA-256 of a tag, the topic's length and name, and the data |
//!
//! [`super::id_switch`] says which is used when.

use std::hash::{BuildHasher, RandomState};

use libp2p::PeerId;
use sha2::{Digest, Sha256};
use twox_hash::XxHash64;

use crate::protobuf::varint;
use crate::topic::Topic;

const TAG: &[u8] = b"SSV_GOSSIP_MSG_ID_V2";

/// How an ID is computed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Version {
    /// Before Glamsterdam. Anybody can forge such an ID.
    V1,
    /// From Glamsterdam on.
    V2,
}

impl Version {
    /// Bytes of an ID.
    pub(crate) const fn width(self) -> usize {
        match self {
            Self::V1 => 12,
            Self::V2 => 20,
        }
    }
}

/// What peers call a message when they announce, request or decline it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Id {
    version: Version,
    /// Padded with zeros.
    bytes: [u8; Version::V2.width()],
}

impl Id {
    /// The ID of non-empty data on the topic of this name.
    pub(crate) fn of(version: Version, topic: &str, data: &[u8]) -> Self {
        match version {
            Version::V1 => Self::v1(data),
            Version::V2 => Self::v2(topic, data),
        }
    }

    pub(crate) fn v1(data: &[u8]) -> Self {
        Self::padded(Version::V1, &XxHash64::oneshot(0, data).to_le_bytes())
    }

    pub(crate) fn v2(topic: &str, data: &[u8]) -> Self {
        let hash = Sha256::new()
            .chain_update(TAG)
            .chain_update((topic.len() as u64).to_le_bytes())
            .chain_update(topic)
            .chain_update(data)
            .finalize();
        Self::padded(Version::V2, &hash[..Version::V2.width()])
    }

    /// Parses an ID; `None` if no message can have it.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        match bytes {
            [_, _, _, _, _, _, _, _, 0, 0, 0, 0] => Some(Self::padded(Version::V1, bytes)),
            _ => Some(Self { version: Version::V2, bytes: bytes.try_into().ok()? }),
        }
    }

    fn padded(version: Version, start: &[u8]) -> Self {
        let mut bytes = [0; Version::V2.width()];
        bytes[..start.len()].copy_from_slice(start);
        Self { version, bytes }
    }

    /// The ID on the wire: 12 bytes before Glamsterdam, and 20 from then on.
    #[must_use]
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes[..self.version.width()]
    }

    pub(crate) const fn version(self) -> Version {
        self.version
    }

    /// The key under which this ID is remembered for a topic.
    pub(crate) fn key_for(self, topic: Topic) -> Key {
        let seed = (topic.fork as u64) << 8 | u64::from(topic.subnet.get());
        Key(XxHash64::oneshot(seed, self.as_bytes()))
    }
}

/// The IDs under which we know one message.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KnownAs {
    /// The one that we tell peers.
    pub id: Id,
    /// Around Glamsterdam, the other version's.
    pub other: Option<Id>,
}

impl KnownAs {
    pub(crate) fn iter(self) -> impl Iterator<Item = Id> {
        std::iter::once(self.id).chain(self.other)
    }
}

/// A message's claimed author. It is unsigned, but before Glamsterdam Go's message ID depends on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    /// A valid peer ID.
    Peer(PeerId),
    /// A multihash that Go accepts, but rust-libp2p penalises the forwarder for.
    GoOnly,
    /// Missing, or invalid to Go. Before Glamsterdam ssv 2.5 gives all such messages one ID,
    /// `invalid:peer_id_error`, and relays only the first.
    Nameless,
}

impl Author {
    pub(crate) fn read(bytes: &[u8]) -> Self {
        /// Parses a varint like Go: shortest form, nine bytes at most (rust-libp2p: ten).
        fn number(bytes: &[u8]) -> Option<(u64, &[u8])> {
            let (number, rest) = varint(bytes)?;
            let shortest = (number | 1).ilog2() as usize / 7 + 1;
            (bytes.len() - rest.len() == shortest && shortest <= 9).then_some((number, rest))
        }
        match number(bytes).and_then(|(_code, rest)| number(rest)) {
            Some((length, digest)) if length == digest.len() as u64 => {
                PeerId::from_bytes(bytes).map_or(Self::GoOnly, Self::Peer)
            }
            Some(_) | None => Self::Nameless,
        }
    }
}

/// A cache key for a message, or for its ID.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Key(pub u64);

/// Hashes a message's topic and data with a per-process secret. With the gossip ID as key, anyone could hide
/// an honest message from us and get its forwarders penalised, by sending it first on another topic, or
/// forging its ID.
#[derive(Default)]
pub(crate) struct KeyHasher(RandomState);

impl KeyHasher {
    pub(crate) fn of(&self, topic: Topic, data: &[u8]) -> Key {
        Key(self.0.hash_one((topic, data)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_is(id: Id, expected: &str) {
        assert_eq!(hex::encode(id.as_bytes()), expected);
        assert_eq!(Id::from_bytes(id.as_bytes()), Some(id));
    }

    /// What ssv `network/topics/msg_id.go` gives.
    #[test]
    fn the_documented_ids_hold() {
        let counting: Vec<u8> = (0..0x40).collect();
        assert_is(Id::v1(b"test message"), "ffaa0039ab94cfaf00000000");
        assert_is(Id::v1(b"test data"), "baf111f1ebf756fa00000000");
        assert_is(Id::v1(&counting), "f01367db0173c6f700000000");

        let golden = b"ssv msg-id golden payload";
        assert_is(Id::v2("ssv.v2.42", golden), "59b035414a95783d55f13846b194abaecc79f595");
        assert_is(Id::v2("/ssv/mainnet/boole/42", golden), "204b68eac3bc338a54cd42f8c2659212ef3f7730");
        assert_is(Id::v2("", b"x"), "d7da690c262d54a3ec4f800bcbafeba96a5b1317");
    }

    #[test]
    fn what_no_valid_message_is_called_is_no_id() {
        for bytes in [&b"invalid:empty"[..], b"invalid:peer_id_error", b"", &[1; 12], &[0; 19]] {
            assert_eq!(Id::from_bytes(bytes), None);
        }
    }
}
