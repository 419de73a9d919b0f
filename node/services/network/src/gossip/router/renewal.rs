//! Lets the service detect and fix silent topics: reports open streams and first deliveries, and replaces
//! mesh members.

use std::time::Instant;

use libp2p::PeerId;

use super::Router;
use crate::gossip::links::OpenStreams;
use crate::gossip::params::{MESH_TARGET, PRUNE_BACKOFF};
use crate::topic::Topic;

impl Router {
    /// The gossip streams of a peer, over all its connections.
    pub(crate) fn open_streams(&self, id: &PeerId) -> OpenStreams {
        self.links.open_streams(id)
    }

    /// A peer's recent first deliveries on these topics; only good for comparing peers.
    pub(crate) fn first_deliveries(&self, id: &PeerId, topics: impl IntoIterator<Item = Topic>) -> f64 {
        let Some(peer) = self.peers.get(id) else { return 0.0 };
        topics.into_iter().map(|topic| peer.conduct.first_deliveries(topic)).sum()
    }

    /// The subscribers that could be grafted now.
    pub(crate) fn graftable(&self, topic: Topic, now: Instant) -> Vec<PeerId> {
        self.outside_mesh(topic, |id, peer| self.may_graft(id, peer, topic, now))
    }

    /// Grafts the eligible `newcomers`. In a full mesh, each displaces the member with the fewest first
    /// deliveries, oldest first; never a trusted peer.
    pub(crate) fn renew_mesh(&mut self, topic: Topic, newcomers: &[PeerId], now: Instant) {
        let may_go = |id: &&PeerId| !newcomers.contains(id) && !self.trusted.contains(id);
        let mut members: Vec<_> = self
            .mesh(topic)
            .iter()
            .filter(may_go)
            .map(|id| (*id, self.first_deliveries(id, [topic])))
            .collect();
        members.sort_by(|one, other| one.1.total_cmp(&other.1));
        let mut members = members.into_iter();
        for id in self.graftable(topic, now).iter().filter(|id| newcomers.contains(id)) {
            self.graft_peer(id, topic, now);
            if self.mesh(topic).len() > MESH_TARGET.into()
                && let Some((member, _)) = members.next()
            {
                self.prune(&member, topic, PRUNE_BACKOFF, now);
            }
        }
    }
}
