//! The gossip message id: twelve bytes, XXH64 of the data (seed 0, little endian) and four zero bytes.
//!
//! The hash covers the data only, not topic, author or sequence number; but see [`Author::Nameless`]. Source: ssv `network/topics/msg_id.go`.

use std::hash::{BuildHasher, RandomState};

use libp2p::PeerId;
use twox_hash::XxHash64;

use crate::protobuf::varint;
use crate::topic::Topic;

/// An id without its zeros.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Id(u64);

impl Id {
    pub(crate) fn of(data: &[u8]) -> Self {
        Self(XxHash64::oneshot(0, data))
    }

    /// None if no message can have this id.
    pub(crate) fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (hash, zeros) = bytes.split_first_chunk()?;
        (zeros == [0; 4]).then_some(Self(u64::from_le_bytes(*hash)))
    }

    pub(crate) fn to_bytes(self) -> [u8; 12] {
        let mut id = [0; 12];
        id[..8].copy_from_slice(&self.0.to_le_bytes());
        id
    }

    /// What an announcement of this id on a topic is looked up by.
    pub(crate) fn on(self, topic: Topic) -> Key {
        let seed = (topic.fork as u64) << 8 | u64::from(topic.subnet.get());
        Key(XxHash64::oneshot(seed, &self.0.to_le_bytes()))
    }
}

/// The author that a message names. Nobody has signed that, but Go's id of the message depends on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Author {
    /// Every client reads it.
    Peer(PeerId),
    /// Go takes any multihash, and rust-libp2p penalises the forwarder of this one.
    GoOnly,
    /// Missing, or no multihash to Go. The Go node gives all such messages one id, `invalid:peer_id_error`, and relays the first.
    Nameless,
}

impl Author {
    pub(crate) fn read(bytes: &[u8]) -> Self {
        /// Go demands the shortest form, and nine bytes at most. rust-libp2p takes a tenth.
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

/// What is remembered of a message, or of its id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Key(pub u64);

/// Tells messages apart, by a hash of topic and data with a secret of this run. By the id, anybody could hide an honest message from us,
/// and have its forwarders penalised: by sending it first on another topic, or other data with its id, which is easy to make.
#[derive(Default)]
pub(crate) struct Keys(RandomState);

impl Keys {
    pub(crate) fn of(&self, topic: Topic, data: &[u8]) -> Key {
        Key(self.0.hash_one((topic, data)))
    }
}

/// The id of non-empty data from a known author.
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
