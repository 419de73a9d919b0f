//! Schedules pings. A peer that may send IHAVEs needs a recent pong; the others only get a liveness check.
//!
//! Pings go out at heartbeats, those of one interval together, so only their pongs wake the thread.

use std::sync::Arc;
use std::time::{Duration, Instant};

use libp2p::PeerId;
use libp2p::swarm::ConnectionId;
use tokio::sync::Notify;

use super::{Peer, Router};
use crate::gossip::params::HISTORY_LENGTH;

/// Heartbeats between pings to a peer that may send IHAVEs: 2.8 s. A timely pong comes before the last one
/// expires.
const FAST_INTERVAL: u64 = HISTORY_LENGTH as u64 - 2;
/// Ping interval of other peers: 8.4 s. ssv 2.5 closes a ping stream idle for 10 s.
const SLOW_INTERVAL: u64 = 3 * FAST_INTERVAL;

impl Router {
    /// The signal for a peer's next ping; `None` if it has left.
    pub(in crate::gossip) fn ping_due(&self, id: &PeerId) -> Option<Arc<Notify>> {
        self.peers.get(id).map(|peer| Arc::clone(&peer.ping_due))
    }

    /// Records a pong.
    pub(in crate::gossip) fn on_pong(
        &mut self,
        id: &PeerId,
        link: ConnectionId,
        took: Duration,
        now: Instant,
    ) {
        if self.links.has(id, link) {
            self.pongs.note(*id, took, now);
        }
    }

    /// Triggers the pings that are due.
    pub(super) fn ping(&mut self, now: Instant) {
        for (id, peer) in &self.peers {
            let needs_pong = self.heartbeats.is_multiple_of(FAST_INTERVAL) || !self.pongs.is_current(id, now);
            if self.heartbeats.is_multiple_of(SLOW_INTERVAL) || (needs_pong && self.may_announce(id, peer)) {
                self.pongs.note_ping(id, now);
                peer.ping_due.notify_waiters();
            }
        }
    }

    /// Whether the peer may send us IHAVEs, which go to non-mesh peers. It may see a mesh differently, so a
    /// recent IHAVE counts too.
    fn may_announce(&self, id: &PeerId, peer: &Peer) -> bool {
        let is_outside = |topic| self.meshes.get(topic).is_some_and(|mesh| !mesh.peers.contains(id));
        peer.announced_in.is_some_and(|heartbeat| heartbeat + SLOW_INTERVAL > self.heartbeats)
            || !peer.caution.owed.is_empty()
            || peer.topics.iter().any(is_outside)
    }
}
