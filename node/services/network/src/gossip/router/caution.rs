//! Restores subscriptions and meshes when a peer's stream is reopened.
//!
//! On losing a stream, ssv 2.5 forgets our topics and removes us from its meshes, even if the stream was on
//! a connection that we abandoned long ago. So on each new stream we resend our topics, and a GRAFT for each
//! mesh that the peer is in.
//!
//! It keeps its backoffs, though, and penalises each GRAFT during one. We may have missed their PRUNEs in an
//! outage or lost them in a crash, or another machine had our key. So until all have expired, the peer gets
//! one GRAFT at a time, and none after it refuses one. That costs at most two of the six tolerated penalties.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use libp2p::PeerId;
use rand::seq::IteratorRandom;

use super::Router;
use super::mesh::BACKOFF_SLACK;
use crate::gossip::params::{HEARTBEAT_MILLIS, PRUNE_BACKOFF};
use crate::topic::Topic;

/// How long to wait for a PRUNE. Under a heartbeat, so that each can send a GRAFT.
const PRUNE_WAIT: Duration = Duration::from_millis(HEARTBEAT_MILLIS - 100);

/// Slows our GRAFTs to a peer after a new stream.
#[derive(Default)]
pub(super) struct GraftThrottle {
    until: Option<Instant>,
    last_graft: Option<Instant>,
    /// Topics grafted while the throttle is active.
    tried: BTreeSet<Topic>,
    /// Topics on which it is in our mesh but still needs a GRAFT.
    pub owed: BTreeSet<Topic>,
}

impl GraftThrottle {
    /// Whether either side may hold backoffs that the other does not know.
    pub(super) fn is_active(&self, now: Instant) -> bool {
        self.until.is_some_and(|until| now < until)
    }

    pub(super) fn allows_graft(&self, now: Instant) -> bool {
        !self.is_active(now) || self.last_graft.is_none_or(|last| now >= last + PRUNE_WAIT)
    }

    pub(super) fn note_graft(&mut self, topic: Topic, now: Instant) {
        self.owed.remove(&topic);
        if self.is_active(now) {
            self.last_graft = Some(now);
            self.tried.insert(topic);
        }
    }

    /// If a PRUNE on this topic may be refusing an early GRAFT, returns until when to stop grafting.
    pub(super) fn after_prune(&self, topic: Topic, now: Instant) -> Option<Instant> {
        self.until.filter(|until| now < *until && self.tried.contains(&topic))
    }
}

impl Router {
    /// Handles an inbound stream.
    pub(in crate::gossip) fn on_inbound_stream(&mut self, id: &PeerId, now: Instant) {
        let topics = self.all_subscriptions();
        if let Some(peer) = self.peers.get_mut(id) {
            peer.outbox.send_control(&topics);
        }
        self.restart_graft_throttle(id, now);
    }

    /// Re-grafts a peer slowly, as a new stream may lose data.
    pub(super) fn restart_graft_throttle(&mut self, id: &PeerId, now: Instant) {
        let Some(peer) = self.peers.get_mut(id) else { return };
        let meshed = self.meshes.iter().filter(|(_, mesh)| mesh.peers.contains(id));
        peer.caution = GraftThrottle {
            until: Some(now + PRUNE_BACKOFF + BACKOFF_SLACK),
            last_graft: None,
            tried: BTreeSet::new(),
            owed: meshed.map(|(topic, _)| *topic).collect(),
        };
        peer.requests.forgive();
        self.asking.forgive(id);
        self.graft_again(id, now);
    }

    /// Sends a peer its pending GRAFTs, as far as allowed now. In random order, so that each topic soon has
    /// some peer.
    pub(super) fn graft_again(&mut self, id: &PeerId, now: Instant) {
        while let Some(peer) = self.peers.get(id)
            && let Some(&topic) = peer.caution.owed.iter().choose(&mut rand::rng())
            && self.may_graft(id, peer, topic, now)
        {
            self.send_graft(id, topic, now);
        }
    }
}
