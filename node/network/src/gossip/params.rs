//! The network's gossipsub parameters: mesh, caches, sizes.
//!
//! Source: ssv `network/topics/params/gossipsub.go` and `pubsub.go`. Where we differ: `node/decisions/0015-gossip-wire.md`.

use std::time::Duration;

use types::SubnetId;
use types::rules::GossipLimits;

/// Largest RPC on the wire, and so the largest message; the same in every fork.
pub const MAX_MESSAGE_BYTES: usize = GossipLimits::MAX_MESSAGE_LEN;
/// Author, sequence number, topic and protobuf framing around a message in its RPC, rounded up.
const RPC_OVERHEAD: usize = 512;
/// Largest message we publish: its RPC must not pass the limit, or the receiver resets the stream.
pub const MAX_PUBLISH_BYTES: usize = MAX_MESSAGE_BYTES - RPC_OVERHEAD;
/// Topics that one RPC of ours announces: the Go node refuses a whole RPC with more than 129. Nobody limits their sum.
pub(crate) const MAX_TOLD_TOPICS: usize = 128;
/// Topics that one RPC of a peer may announce. Around a fork a Go node is on the topics of both, and tells all of them at once.
pub(crate) const MAX_HEARD_TOPICS: usize = 2 * SubnetId::COUNT as usize + 1;

pub(crate) const HEARTBEAT_MILLIS: u64 = 700;
pub(crate) const HEARTBEAT: Duration = Duration::from_millis(HEARTBEAT_MILLIS);

/// Mesh peers a topic should have (D).
pub(crate) const MESH_TARGET: u8 = 8;
/// With fewer the mesh is filled up (Dlo), with more it is cut down (Dhi).
pub(crate) const MESH_LOW: usize = 6;
pub(crate) const MESH_HIGH: usize = 12;
/// Of those who stay when it is cut down, so many stay for their score (Dscore).
pub(crate) const MESH_BY_SCORE: usize = 4;
/// Mesh peers that we dialled ourselves (Dout): those who dial us may all be one party.
pub(crate) const MESH_OUTBOUND: usize = 2;
/// Every so many heartbeats a mesh of poor scores gets so many better peers.
pub(crate) const OPPORTUNISTIC_EVERY: u64 = 60;
pub(crate) const OPPORTUNISTIC_PEERS: usize = 2;
/// How long two stay apart after one pruned the other, and after one left the topic.
pub(crate) const PRUNE_BACKOFF: Duration = Duration::from_secs(60);
pub(crate) const LEAVE_BACKOFF: Duration = Duration::from_secs(10);

/// Heartbeats for which a message waits for its verdict, and for which an accepted one can be asked for.
pub(crate) const HISTORY_LENGTH: usize = 6;
/// Heartbeats in which an accepted message is announced.
pub(crate) const HISTORY_GOSSIP: usize = 4;
/// Heartbeats for which a message is remembered from first sight: 385 s.
pub(crate) const SEEN_HEARTBEATS: usize = 550;
/// Peers outside the mesh to whom messages are announced (Dlazy), or a quarter of them if that is more.
pub(crate) const LAZY: usize = 6;
/// Ids in one announcement, and asked of one peer in a heartbeat. The Go node's 1,500 would pass the 16 kB of control
/// messages that libp2p takes in an RPC by default.
pub(crate) const MAX_IDS: usize = 1000;
/// What was asked for is awaited this long.
pub(crate) const FOLLOW_UP: Duration = Duration::from_secs(3);
/// How often one peer gets one message on request.
pub(crate) const RETRANSMISSIONS: usize = 3;
/// From this size on, mesh peers are told that we have a message (IDONTWANT).
pub const IDONTWANT_FROM: usize = 1024;
/// Heartbeats for which such word of a peer holds.
pub(crate) const IDONTWANT_HEARTBEATS: u64 = 3;
