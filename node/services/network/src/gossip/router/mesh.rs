//! Topics and meshes: joining, leaving, GRAFT and PRUNE, as gossipsub 1.1 specifies them.

use std::time::{Duration, Instant};

use libp2p::PeerId;
use rand::seq::SliceRandom;

use super::{Peer, Router};
use crate::gossip::params::{
    HEARTBEAT, LEAVE_BACKOFF, MESH_BY_SCORE, MESH_HIGH, MESH_LOW, MESH_OUTBOUND, MESH_TARGET,
    OPPORTUNISTIC_EVERY, OPPORTUNISTIC_PEERS, PRUNE_BACKOFF,
};
use crate::gossip::score::OPPORTUNISTIC_GRAFT;
use crate::gossip::wire::{self, Control};
use crate::topic::Topic;

const TARGET: usize = MESH_TARGET as usize;
/// The longest backoff that a peer can ask for.
const MAX_BACKOFF: Duration = Duration::from_secs(3600);
/// Added to a backoff, since the peer times it slightly differently, and penalises a GRAFT within it.
pub(super) const BACKOFF_SLACK: Duration = HEARTBEAT.saturating_mul(2);
/// Peers that every mesh gets before any is filled up.
const FIRST_PEERS: usize = 2;

/// A joined topic's mesh.
pub(super) struct Mesh {
    pub peers: Vec<PeerId>,
    /// Members added since the last IHAVE round. Messages accepted before they joined were neither relayed
    /// nor announced to them.
    pub newcomers: Vec<PeerId>,
    pub first_deliveries_cap: f64,
}

impl Router {
    pub(crate) fn join(&mut self, topic: Topic, now: Instant) {
        self.meshes.entry(topic).or_insert(Mesh {
            peers: Vec::new(),
            newcomers: Vec::new(),
            first_deliveries_cap: 1.0,
        });
        self.broadcast_subscription(topic, true);
        self.graft(topic, TARGET, now, |_| true);
    }

    pub(crate) fn leave(&mut self, topic: Topic, now: Instant) {
        for peer in self.mesh(topic).to_vec() {
            self.prune(&peer, topic, LEAVE_BACKOFF, now);
        }
        self.meshes.remove(&topic);
        self.asking.forgive_all();
        self.broadcast_subscription(topic, false);
    }

    fn broadcast_subscription(&mut self, topic: Topic, joins: bool) {
        let frame = wire::subscribe([self.names.name(topic)], joins);
        self.peers.values_mut().for_each(|peer| peer.outbox.send_control(&frame));
    }

    pub(crate) fn set_first_deliveries_cap(&mut self, topic: Topic, cap: f64) {
        if let Some(mesh) = self.meshes.get_mut(&topic) {
            mesh.first_deliveries_cap = cap;
        }
    }

    /// The peers in our mesh of a topic.
    pub(crate) fn mesh(&self, topic: Topic) -> &[PeerId] {
        self.meshes.get(&topic).map_or(&[], |mesh| &mesh.peers)
    }

    /// The subscribers outside the mesh that `is_wanted` picks.
    pub(super) fn outside_mesh(
        &self,
        topic: Topic,
        is_wanted: impl Fn(&PeerId, &Peer) -> bool,
    ) -> Vec<PeerId> {
        let mesh = self.mesh(topic);
        let subscribers = self.peers.iter().filter(|(_, peer)| peer.topics.contains(&topic));
        subscribers
            .filter(|(id, peer)| !mesh.contains(id) && is_wanted(id, peer))
            .map(|(id, _)| *id)
            .collect()
    }

    pub(super) fn on_subscription(&mut self, from: &PeerId, name: &[u8], joins: bool, now: Instant) {
        let Some(topic) = self.names.topic(name).filter(|topic| self.note_subscription(from, *topic, joins))
        else {
            return;
        };
        if !joins {
            self.set_meshed(from, topic, None);
            return;
        }
        // ssv 2.5 ignores subscriptions to a topic that it has left, so resend ours.
        if let Some(peer) = self.peers.get_mut(from).filter(|_| self.meshes.contains_key(&topic)) {
            peer.outbox.send_control(&wire::subscribe([self.names.name(topic)], true));
        }
        if self.mesh(topic).len() < MESH_LOW
            && self.peers.get(from).is_some_and(|peer| self.may_graft(from, peer, topic, now))
        {
            // A thin mesh does not wait for the heartbeat.
            self.graft_peer(from, topic, now);
        }
    }

    /// `false` if unchanged.
    fn note_subscription(&mut self, id: &PeerId, topic: Topic, joins: bool) -> bool {
        let Some(peer) = self.peers.get_mut(id) else { return false };
        let is_new = if joins { peer.topics.insert(topic) } else { peer.topics.remove(&topic) };
        if is_new {
            self.changed.insert((*id, topic));
            self.has_changes.notify_one();
        }
        is_new
    }

    /// Adds a peer to a mesh, or removes it; `false` if nothing changes.
    fn set_meshed(&mut self, id: &PeerId, topic: Topic, since: Option<Instant>) -> bool {
        let Some((mesh, peer)) = self.meshes.get_mut(&topic).zip(self.peers.get_mut(id)) else {
            return false;
        };
        peer.caution.owed.remove(&topic);
        if mesh.peers.contains(id) == since.is_some() {
            return false;
        }
        for peers in [&mut mesh.peers, &mut mesh.newcomers] {
            peers.retain(|other| other != id);
            peers.extend(since.map(|_| *id));
        }
        peer.conduct.set_meshed_since(topic, since);
        true
    }

    fn send_control(&mut self, id: &PeerId, control: &Control) {
        if let Some(peer) = self.peers.get_mut(id) {
            peer.outbox.send_control(&control.frame());
        }
    }

    pub(super) fn may_graft(&self, id: &PeerId, peer: &Peer, topic: Topic, now: Instant) -> bool {
        peer.score >= 0.0
            && peer.caution.allows_graft(now)
            && !self.backoffs.holds(id, Some(topic), BACKOFF_SLACK, now)
            && !self.backoffs.holds(id, None, Duration::ZERO, now)
    }

    pub(super) fn graft_peer(&mut self, id: &PeerId, topic: Topic, now: Instant) {
        if self.set_meshed(id, topic, Some(now)) {
            self.send_graft(id, topic, now);
        }
    }

    pub(super) fn send_graft(&mut self, id: &PeerId, topic: Topic, now: Instant) {
        if let Some(peer) = self.peers.get_mut(id) {
            peer.caution.note_graft(topic, now);
        }
        self.send_control(id, &Control::graft(self.names.name(topic)));
    }

    /// Grafts up to `most` peers, chosen at random among those that pass `is_wanted`.
    fn graft(&mut self, topic: Topic, most: usize, now: Instant, is_wanted: impl Fn(&Peer) -> bool) {
        let mut candidates =
            self.outside_mesh(topic, |id, peer| is_wanted(peer) && self.may_graft(id, peer, topic, now));
        candidates.shuffle(&mut rand::rng());
        candidates.iter().take(most).for_each(|id| self.graft_peer(id, topic, now));
    }

    pub(super) fn prune(&mut self, id: &PeerId, topic: Topic, backoff: Duration, now: Instant) {
        self.set_meshed(id, topic, None);
        self.backoffs.extend(*id, Some(topic), now + backoff);
        self.send_control(id, &Control::prune(self.names.name(topic), backoff.as_secs()));
    }

    /// Handles a GRAFT from a peer.
    pub(super) fn on_graft(&mut self, from: &PeerId, name: &[u8], now: Instant) {
        let Some(topic) = self.names.topic(name).filter(|topic| self.meshes.contains_key(topic)) else {
            return;
        };
        self.note_subscription(from, topic, true);
        let (is_meshed, is_full) = (self.mesh(topic).contains(from), self.mesh(topic).len() >= MESH_HIGH);
        let is_early = self.backoffs.holds(from, Some(topic), Duration::ZERO, now);
        let Some(peer) = self.peers.get_mut(from) else { return };
        if is_meshed {
            peer.caution.owed.remove(&topic);
            return;
        }
        // A peer with a new stream may have restarted, and then knows none of its backoffs.
        if is_early && !peer.caution.is_active(now) && !std::mem::replace(&mut peer.grafted_early, true) {
            peer.conduct.add_behaviour_penalty();
        }
        if is_early || peer.score < 0.0 || (is_full && !peer.is_outbound) {
            self.prune(from, topic, PRUNE_BACKOFF, now);
        } else {
            self.set_meshed(from, topic, Some(now));
        }
    }

    /// Handles a PRUNE from a peer.
    pub(super) fn on_prune(
        &mut self,
        from: &PeerId,
        name: &[u8],
        backoff_seconds: Option<u64>,
        now: Instant,
    ) {
        let Some(topic) = self.names.topic(name) else { return };
        let backoff =
            backoff_seconds.filter(|seconds| *seconds > 0).map_or(PRUNE_BACKOFF, Duration::from_secs);
        self.set_meshed(from, topic, None);
        self.backoffs.extend(*from, Some(topic), now + backoff.min(MAX_BACKOFF));
        if let Some(until) = self.peers.get(from).and_then(|peer| peer.caution.after_prune(topic, now)) {
            self.backoffs.extend(*from, None, until);
        }
    }

    /// The mesh's peers with their scores and whether we dialled them.
    fn mesh_scores(&self, topic: Topic) -> Vec<(PeerId, f64, bool)> {
        let standing = |id: &PeerId| self.peers.get(id).map(|peer| (*id, peer.score, peer.is_outbound));
        self.mesh(topic).iter().filter_map(standing).collect()
    }

    /// Restores each mesh's size and composition.
    pub(super) fn maintain_meshes(&mut self, now: Instant) {
        for id in self.peers.keys().copied().collect::<Vec<_>>() {
            self.graft_again(&id, now);
        }
        // GRAFTs are throttled on new streams, so the smallest meshes come first.
        let mut topics: Vec<_> = self.meshes.keys().copied().collect();
        for size in 0..FIRST_PEERS {
            for topic in &topics {
                if self.mesh(*topic).len() == size {
                    self.graft(*topic, 1, now, |_| true);
                }
            }
        }
        topics.sort_by_key(|topic| self.mesh(*topic).len());
        for topic in topics {
            let (mut standings, mut leaving): (Vec<_>, Vec<_>) =
                self.mesh_scores(topic).into_iter().partition(|(_, score, _)| *score >= 0.0);
            if standings.len() >= MESH_HIGH {
                order_for_staying(&mut standings);
                leaving.extend(standings.drain(TARGET..));
            }
            leaving.iter().for_each(|(id, ..)| self.prune(id, topic, PRUNE_BACKOFF, now));

            let outbound = standings.iter().filter(|(.., is_outbound)| *is_outbound).count();
            if standings.len() < MESH_LOW {
                self.graft(topic, TARGET - standings.len(), now, |_| true);
            } else if outbound < MESH_OUTBOUND {
                self.graft(topic, MESH_OUTBOUND - outbound, now, |peer| peer.is_outbound);
            }
            if self.heartbeats.is_multiple_of(OPPORTUNISTIC_EVERY) && standings.len() > 1 {
                standings.sort_by(|one, other| one.1.total_cmp(&other.1));
                if let Some(&(_, median, _)) = standings.get(standings.len() / 2)
                    && median < OPPORTUNISTIC_GRAFT
                {
                    self.graft(topic, OPPORTUNISTIC_PEERS, now, |peer| peer.score > median);
                }
            }
        }
    }
}

/// Sorts an oversized mesh by who stays: the best scores, then enough outbound peers for the quota, then the
/// rest at random.
fn order_for_staying(standings: &mut [(PeerId, f64, bool)]) {
    standings.shuffle(&mut rand::rng());
    standings.sort_by(|one, other| other.1.total_cmp(&one.1));
    let Some((best, rest)) = standings.split_at_mut_checked(MESH_BY_SCORE) else { return };
    rest.shuffle(&mut rand::rng());
    let mut lacking =
        MESH_OUTBOUND.saturating_sub(best.iter().filter(|(.., is_outbound)| *is_outbound).count());
    rest.sort_by_cached_key(|(.., is_outbound)| {
        let is_needed = *is_outbound && lacking > 0;
        lacking -= usize::from(is_needed);
        !is_needed
    });
}
