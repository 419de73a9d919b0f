//! The input of validation: the bytes, and where and when they arrived.

use std::sync::Arc;

use types::MessageId;
pub use types::Topic;

/// The ID of the peer that forwarded a message, as opaque bytes. Seen messages are tracked per peer, so that
/// each is judged only by what it forwards.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct PeerKey(Arc<[u8]>);

impl PeerKey {
    /// Wraps a peer ID.
    #[must_use]
    pub fn new(id: &[u8]) -> Self {
        Self(id.into())
    }
}

/// A received message.
#[derive(Clone, Copy, Debug)]
pub struct Inbound<'a> {
    /// The encoded [`types::SignedSsvMessage`], unchecked.
    pub data: &'a [u8],
    /// Gossip topic.
    pub topic: Topic,
    /// The peer.
    pub forwarder: &'a PeerKey,
    /// Arrival time, in Unix ms.
    pub received_at_millis: u64,
}

/// Reads the message ID from a payload without decoding it, so it is only a hint. The envelope's third SSZ
/// offset points at the inner message, whose ID follows its type.
#[must_use]
pub fn claimed_id(payload: &[u8]) -> Option<MessageId> {
    let offset = u32::from_le_bytes(*payload.get(8..12)?.first_chunk()?);
    let start = usize::try_from(offset).ok()?.checked_add(8)?;
    MessageId::try_from(payload.get(start..start.checked_add(MessageId::LEN)?)?).ok()
}
