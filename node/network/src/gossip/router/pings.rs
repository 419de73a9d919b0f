//! Who is pinged when. A peer that may announce messages needs a recent pong; of the others it is only asked whether they are alive.
//!
//! Pings leave at heartbeats, and those of one pace at the same one, so they wake the thread for their answers alone.

use std::sync::Arc;
use std::time::{Duration, Instant};

use libp2p::PeerId;
use libp2p::swarm::ConnectionId;
use tokio::sync::Notify;

use super::{Peer, Router};
use crate::gossip::params::HISTORY_LENGTH;

/// Heartbeats between the pings of a peer that may announce: 2.8 s. A timely answer comes before the last one expires.
const OFTEN: u64 = HISTORY_LENGTH as u64 - 2;
/// The same for the others: 8.4 s. A Go node ends a ping stream that has been idle for 10 s.
const SELDOM: u64 = 3 * OFTEN;

impl Router {
    /// What tells that a peer's next ping is due; none if it has left.
    pub(in crate::gossip) fn ping_due(&self, id: &PeerId) -> Option<Arc<Notify>> {
        self.peers.get(id).map(|peer| Arc::clone(&peer.ping_due))
    }

    /// A ping came back.
    pub(in crate::gossip) fn ponged(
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

    /// Has those pinged whose turn it is.
    pub(super) fn ping(&mut self, now: Instant) {
        for (id, peer) in &self.peers {
            let needs_pong = self.heartbeats.is_multiple_of(OFTEN) || !self.pongs.is_current(id, now);
            if self.heartbeats.is_multiple_of(SELDOM) || (needs_pong && self.may_announce(id, peer)) {
                self.pongs.asked(id, now);
                peer.ping_due.notify_waiters();
            }
        }
    }

    /// Announcements go to those outside a mesh. A peer may see a mesh otherwise than we do, so one that has announced of late counts too.
    fn may_announce(&self, id: &PeerId, peer: &Peer) -> bool {
        let is_outside = |topic| self.meshes.get(topic).is_some_and(|mesh| !mesh.peers.contains(id));
        peer.announced_in.is_some_and(|heartbeat| heartbeat + SELDOM > self.heartbeats)
            || !peer.caution.owed.is_empty()
            || peer.topics.iter().any(is_outside)
    }
}
