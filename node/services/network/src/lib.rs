//! The P2P network: discovery, handshake, gossip, peer scoring.
//!
//! [`Network::start`] listens on TCP (noise, yamux), joins discv5 under the network's own protocol ID and
//! dials the nodes it finds. A peer states its network and subnets in a signed handshake and stays if they
//! match ours. Messages then travel by gossipsub, one topic per subnet: each arrives as a
//! [`NetworkEvent::Message`] with a [`Receipt`], and is relayed only after [`NetworkHandle::verdict`] accepts
//! it. This crate does not validate messages; it tracks who forwarded each, and scores the peers.
//!
//! Reading order: [`Network`] and its configuration, the handle and the events; `service`, its task, on a
//! thread of its own; then its parts: `gossip`, `handshake`, `peers`, `discovery`, `reach` and `record`.
//! Where the wire differs from the Go node: `node/decisions/0015-gossip-wire.md`.

mod address;
#[cfg(any(test, feature = "strangers"))]
mod answers;
mod behaviour;
mod config;
mod discovery;
mod drops;
mod event;
mod gossip;
mod handle;
mod handshake;
mod key;
mod meter;
mod muxer;
mod peers;
mod protobuf;
mod reach;
mod record;
mod rules;
mod service;
mod start;
#[cfg(feature = "strangers")]
pub mod strangers;
mod subnets;
mod topic;
mod traffic;
mod transport;

pub use libp2p::{Multiaddr, PeerId};

pub use address::{AddressError, Family, Host, MAX_TRUSTED, Place, TrustedPeer, is_private};
pub use config::{BARRED, NetworkConfig, STREAM_WAIT, StartError};
pub use discovery::DiscoveryError;
pub use drops::{DropCounts, DropReason};
pub use event::{InboundMessage, NetworkEvent, Receipt, Urgency, Verdict};
pub use gossip::id_switch::message_id;
pub use gossip::message_id::Id as GossipId;
pub use gossip::params::{IDONTWANT_FROM, MAX_MESSAGE_BYTES, MAX_PUBLISH_BYTES};
pub use gossip::rate::CommitteeLoad;
pub use handle::{
    COMMAND_QUEUE, CommandError, EVENT_QUEUE, MAX_KNOWN, NetworkHandle, PUBLISH_QUEUE, PublishError,
};
pub use key::{KeyError, NetworkKey};
pub use meter::Transferred;
pub use peers::reception::TurnedAway;
pub use peers::table::{Direction, DisconnectReason, PeerRecord, PeerState, TopicPeers};
pub use reach::names::Resolver;
pub use reach::upnp::Upnp;
pub use reach::{Reach, TrustedStatus};
pub use record::{RecordContent, RecordDomains, RecordError};
pub use start::{Network, count_bootnodes};
pub use subnets::{SubnetBits, SubnetBitsError};
pub use topic::Topic;
pub use traffic::{ByDirection, Traffic};
