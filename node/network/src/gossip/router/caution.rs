//! A new stream: what the peer may have forgotten, and what we may not know.
//!
//! A Go node that loses a stream forgets our topics and takes us out of its meshes, also when the stream was on a connection that we
//! have long given up. So each new stream is answered with our topics, and with a GRAFT for each mesh that the peer is in.
//!
//! It keeps its backoffs, though, and penalises each GRAFT within one. We may have missed their PRUNEs in a cut, or forgotten them in a
//! crash, or another machine had our key. So until they have all ended, the peer gets one GRAFT at a time, and none after it has refused
//! one. That costs two of the six penalties that are tolerated, at most.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use libp2p::PeerId;
use rand::seq::IteratorRandom;

use super::Router;
use super::mesh::BACKOFF_SLACK;
use crate::gossip::params::{HEARTBEAT_MILLIS, PRUNE_BACKOFF};
use crate::topic::Topic;

/// Time for a PRUNE to come back. Less than a heartbeat, so that each of them has a GRAFT.
const ANSWER: Duration = Duration::from_millis(HEARTBEAT_MILLIS - 100);

/// How a peer is grafted since its last new stream.
#[derive(Default)]
pub(super) struct Caution {
    until: Option<Instant>,
    last_graft: Option<Instant>,
    /// The topics on which it was grafted meanwhile.
    tried: BTreeSet<Topic>,
    /// The topics on which it is in our mesh, and may not know it.
    pub owed: BTreeSet<Topic>,
}

impl Caution {
    /// Whether either side may hold backoffs that the other does not know.
    pub(super) fn holds(&self, now: Instant) -> bool {
        self.until.is_some_and(|until| now < until)
    }

    pub(super) fn allows_graft(&self, now: Instant) -> bool {
        !self.holds(now) || self.last_graft.is_none_or(|last| now >= last + ANSWER)
    }

    pub(super) fn note_graft(&mut self, topic: Topic, now: Instant) {
        self.owed.remove(&topic);
        if self.holds(now) {
            self.last_graft = Some(now);
            self.tried.insert(topic);
        }
    }

    /// If a PRUNE on this topic may answer a GRAFT that was too early: until when no other is risked.
    pub(super) fn after_prune(&self, topic: Topic, now: Instant) -> Option<Instant> {
        self.until.filter(|until| now < *until && self.tried.contains(&topic))
    }
}

impl Router {
    /// A peer has opened a stream.
    pub(in crate::gossip) fn speaks(&mut self, id: &PeerId, now: Instant) {
        let topics = self.all_subscriptions();
        if let Some(peer) = self.peers.get_mut(id) {
            peer.outbox.tell(&topics);
        }
        self.begin_caution(id, now);
    }

    /// What was under way on a stream of either side may be lost.
    pub(super) fn begin_caution(&mut self, id: &PeerId, now: Instant) {
        let Some(peer) = self.peers.get_mut(id) else { return };
        let meshed = self.meshes.iter().filter(|(_, mesh)| mesh.peers.contains(id));
        peer.caution = Caution {
            until: Some(now + PRUNE_BACKOFF + BACKOFF_SLACK),
            last_graft: None,
            tried: BTreeSet::new(),
            owed: meshed.map(|(topic, _)| *topic).collect(),
        };
        peer.requests.forgive();
        self.asking.forgive(id);
        self.graft_again(id, now);
    }

    /// Sends a peer the GRAFTs that it is owed and may get now. In random order, so that each topic soon has some peer.
    pub(super) fn graft_again(&mut self, id: &PeerId, now: Instant) {
        while let Some(peer) = self.peers.get(id)
            && let Some(&topic) = peer.caution.owed.iter().choose(&mut rand::rng())
            && self.may_graft(id, peer, topic, now)
        {
            self.send_graft(id, topic, now);
        }
    }
}
