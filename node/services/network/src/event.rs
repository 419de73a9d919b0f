//! Events from the network, and verdicts on its messages.

use std::time::{Instant, SystemTime};

use bytes::Bytes;
use libp2p::PeerId;

use crate::gossip::message_id::{Id, Key, KnownAs};
use crate::peers::table::DisconnectReason;
use crate::topic::Topic;

/// An event from the network. Up to [`EVENT_QUEUE`](crate::EVENT_QUEUE) are queued; further ones are dropped
/// and counted, and such a message is not relayed. For the true state of peers, use
/// [`NetworkHandle::peers`](crate::NetworkHandle::peers).
#[derive(Debug)]
#[allow(
    clippy::large_enum_variant,
    reason = "nearly all events are messages; a box for each would cost more than it saves"
)]
pub enum NetworkEvent {
    /// A message seen for the first time. It awaits a verdict, passed with its receipt.
    Message(InboundMessage),
    /// A peer finished the handshake and is of our network.
    PeerConnected {
        /// ID.
        peer: PeerId,
    },
    /// A peer that had finished the handshake is gone.
    PeerDisconnected {
        /// ID.
        peer: PeerId,
        /// Why.
        reason: DisconnectReason,
    },
    /// A connection ended before its handshake was done.
    PeerRefused {
        /// ID.
        peer: PeerId,
        /// Why.
        reason: DisconnectReason,
    },
    /// A peer joined a topic.
    PeerSubscribed {
        /// ID.
        peer: PeerId,
        /// Which topic.
        topic: Topic,
    },
    /// A peer left a topic.
    PeerUnsubscribed {
        /// ID.
        peer: PeerId,
        /// Which topic.
        topic: Topic,
    },
}

/// A received message.
#[derive(Debug)]
pub struct InboundMessage {
    /// Return it with the verdict.
    pub receipt: Receipt,
    /// The topic it came on.
    pub topic: Topic,
    /// The encoded `SignedSSVMessage`, unchecked.
    pub data: Bytes,
    /// The forwarding peer, whose score it affects.
    pub from: PeerId,
    /// The claimed author, unverified; it may be us, truly (before a restart) or not. The forwarder, if the
    /// message names no author.
    pub author: PeerId,
    /// When it reached us.
    pub received_at: SystemTime,
}

/// A single-use token for passing the verdict on one message. If it is dropped, the message is not relayed.
#[derive(Debug)]
#[must_use = "a message without a verdict is not relayed to anyone"]
pub struct Receipt {
    pub(crate) known_as: KnownAs,
    pub(crate) key: Key,
    pub(crate) size: usize,
    pub(crate) from: PeerId,
    pub(crate) topic: Topic,
    pub(crate) arrived: Instant,
}

impl Receipt {
    /// The gossip message id.
    #[must_use]
    pub const fn message_id(&self) -> Id {
        self.known_as.id
    }
}

/// What to do with a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Verdict {
    /// Relay it, and credit the forwarder.
    Accept,
    /// Drop it; nobody is to blame.
    Ignore,
    /// Drop it and penalise every peer that forwarded it. Holds the broken rule's name.
    Reject(&'static str),
}

/// How soon an accepted message is relayed. Waiting batches writes, and skips peers that send it to us
/// meanwhile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Urgency {
    /// At once.
    Now,
    /// Within 10 ms.
    High,
    /// After 50 to 70 ms, in which nearby peers decline a large message.
    Medium,
    /// 500 ms after arrival, by when all peers that got it elsewhere have sent us their copy.
    Low,
}
