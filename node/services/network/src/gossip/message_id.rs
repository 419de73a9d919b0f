//! The gossip message id: twelve bytes, XXH64 of the data (seed 0, little endian) and four zero bytes.
//!
//! The hash covers the data only, not topic, author or sequence number; but see [`Author::Nameless`]. Source:
//! ssv `network/topics/msg_id.go`.

use std::hash::{BuildHasher, RandomState};

use libp2p::PeerId;
use twox_hash::XxHash64;

use crate::protobuf::varint;
use crate::topic::Topic;

/// A message ID's hash.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Id(u64);

impl Id {
    pub(crate) fn of(data: &[u8]) -> Self {
        Self(XxHash64::oneshot(0, data))
    }

    /// Parses an ID; `None` if malformed.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (hash, zeros) = bytes.split_first_chunk()?;
        (zeros == [0; 4]).then_some(Self(u64::from_le_bytes(*hash)))
    }

    pub(crate) fn to_bytes(self) -> [u8; 12] {
        let mut id = [0; 12];
        id[..8].copy_from_slice(&self.0.to_le_bytes());
        id
    }

    /// The key under which this ID is remembered for a topic.
    pub(crate) fn key_for(self, topic: Topic) -> Key {
        let seed = (topic.fork as u64) << 8 | u64::from(topic.subnet.get());
        Key(XxHash64::oneshot(seed, &self.0.to_le_bytes()))
    }
}

/// A message's claimed author. It is unsigned, but Go's message ID depends on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    /// A valid peer ID.
    Peer(PeerId),
    /// A multihash that Go accepts, but rust-libp2p penalises the forwarder for.
    GoOnly,
    /// Missing, or invalid to Go. The Go node gives all such messages one ID, `invalid:peer_id_error`, and
    /// relays only the first.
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

/// Gossip ID of non-empty data with an author.
#[must_use]
pub fn of_data(data: &[u8]) -> [u8; 12] {
    Id::of(data).to_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What ssv `network/topics/msg_id.go` gives.
    #[test]
    fn the_documented_ids_hold() {
        let counting: Vec<u8> = (0..0x40).collect();
        for (data, id) in [
            (&b"test message"[..], "ffaa0039ab94cfaf00000000"),
            (b"test data", "baf111f1ebf756fa00000000"),
            (&counting, "f01367db0173c6f700000000"),
        ] {
            assert_eq!(hex::encode(of_data(data)), id);
            assert_eq!(Id::from_bytes(&of_data(data)), Some(Id::of(data)));
        }
        assert_eq!(Id::from_bytes(b"invalid:empty"), None);
    }
}
