//! The network's gossipsub parameters: mesh, caches, sizes.
//!
//! Source: ssv `network/topics/params/gossipsub.go` and `pubsub.go`. Where we differ:
//! `node/decisions/0015-gossip-wire.md`.

use std::time::Duration;

use types::SubnetId;
use types::rules::GossipLimits;

/// Largest RPC on the wire, and so the largest message; the same in every fork.
pub const MAX_MESSAGE_BYTES: usize = GossipLimits::MAX_MESSAGE_LEN;
/// Author, sequence number, topic and protobuf framing around a message in its RPC, rounded up.
const RPC_OVERHEAD: usize = 512;
/// Largest message we publish: its RPC must not pass the limit, or the receiver resets the stream.
pub const MAX_PUBLISH_BYTES: usize = MAX_MESSAGE_BYTES - RPC_OVERHEAD;
/// Max subscriptions per RPC that we send: ssv 2.4 refuses an RPC with more than 129. The total is not
/// limited.
pub(crate) const MAX_TOLD_TOPICS: usize = 128;
/// Max subscriptions per received RPC. Around a fork ssv 2.5 is on the topics of both forks, and sends them
/// all at once.
pub(crate) const MAX_HEARD_TOPICS: usize = 2 * SubnetId::COUNT as usize + 1;

pub(crate) const HEARTBEAT_MILLIS: u64 = 700;
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(HEARTBEAT_MILLIS);

/// Mesh peers a topic should have (D).
pub(crate) const MESH_TARGET: u8 = 8;
/// A mesh below the first is filled up (Dlo), and one that reaches the second is pruned (Dhi).
pub(crate) const MESH_LOW: usize = 6;
pub(crate) const MESH_HIGH: usize = 12;
/// Peers kept for their score when an oversized mesh is pruned (Dscore).
pub(crate) const MESH_BY_SCORE: usize = 4;
/// Min outbound peers per mesh (Dout): inbound peers may all belong to one attacker.
pub(crate) const MESH_OUTBOUND: usize = 2;
/// Heartbeats between grafts of better peers into a poorly scoring mesh.
pub(crate) const OPPORTUNISTIC_EVERY: u64 = 60;
pub(crate) const OPPORTUNISTIC_PEERS: usize = 2;
/// Time without GRAFTs after a PRUNE, and after a peer leaves the topic.
pub(crate) const PRUNE_BACKOFF: Duration = Duration::from_secs(60);
pub(crate) const LEAVE_BACKOFF: Duration = Duration::from_secs(10);

/// Heartbeats for which a message awaits its verdict, and for which an accepted one can be requested.
pub(crate) const HISTORY_LENGTH: usize = 6;
/// Heartbeats in which an accepted message is announced.
pub(crate) const HISTORY_GOSSIP: usize = 4;
/// Heartbeats for which a message is remembered from first sight: 385 s.
pub(crate) const SEEN_HEARTBEATS: usize = 550;
/// Non-mesh peers that get our IHAVEs (Dlazy), or a quarter of them if that is more.
pub(crate) const LAZY: usize = 6;
/// Max IDs per IHAVE, and requested per peer and heartbeat. ssv 2.5's 1,500 would exceed libp2p's default
/// of 16 kB of control messages per RPC: an ID takes up to 22 bytes.
pub(crate) const MAX_IDS: usize = 650;
/// Timeout for the response to an IWANT.
pub(crate) const FOLLOW_UP: Duration = Duration::from_secs(3);
/// Max times a peer gets one message on request.
pub(crate) const RETRANSMISSIONS: usize = 3;
/// Messages of at least this many bytes cause an IDONTWANT to mesh peers.
pub const IDONTWANT_FROM: usize = 1024;
/// Lifetime of a peer's IDONTWANT, in heartbeats.
pub(crate) const IDONTWANT_HEARTBEATS: u64 = 3;
