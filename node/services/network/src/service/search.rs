//! Searches for new peers on topics whose peers deliver nothing. The caller, which knows what to expect,
//! paces it.
//!
//! Subscribers outside a mesh displace members, and nodes that advertise the subnet are dialled regardless of
//! peer limits. A peer is dropped only once its replacement has connected, so nothing is lost if there are no
//! other nodes, or only fake ENRs.
//!
//! **Bound**: one search at a time, with [`NEWCOMERS`] new peers from [`DIALS`] dials.

use std::collections::BTreeSet;
use std::time::Instant;

use libp2p::PeerId;
use rand::seq::SliceRandom;

use super::Service;
use super::upkeep::MINUTE;
use crate::peers::relevance::relevance;
use crate::peers::table::{DisconnectReason, Peer};
use crate::subnets::SubnetBits;
use crate::topic::Topic;

/// Max new peers per search, and members displaced per mesh: half a mesh.
const NEWCOMERS: usize = 4;
/// Max dials per search; many nodes are unreachable.
const DIALS: usize = 16;
/// Search duration in heartbeats: several discovery queries.
const LENGTH: u64 = 2 * MINUTE;

/// A search under way.
#[derive(Debug)]
pub(super) struct Search {
    topics: BTreeSet<Topic>,
    subnets: SubnetBits,
    heartbeats_left: u64,
    dials_left: usize,
    dialled: Vec<PeerId>,
    newcomers: Vec<PeerId>,
}

impl Search {
    /// Whether the search still needs more nodes.
    pub(super) const fn wants_nodes(&self) -> bool {
        self.dials_left > 0 && self.newcomers.len() < NEWCOMERS
    }

    fn is_served_by(&self, peer: &Peer) -> bool {
        !self.subnets.shared_with(peer.serves()).is_empty()
    }
}

impl Service {
    /// Starts a search, replacing any earlier one.
    pub(super) fn seek(&mut self, mut topics: BTreeSet<Topic>) {
        topics.retain(|topic| self.topics.contains(topic));
        let (mut router, now) = (self.router.lock(), Instant::now());
        for topic in &topics {
            let mut outside = router.graftable(*topic, now);
            outside.shuffle(&mut rand::rng());
            outside.truncate(NEWCOMERS);
            router.renew_mesh(*topic, &outside, now);
        }
        drop(router);
        self.search = (!topics.is_empty()).then(|| Search {
            subnets: topics.iter().map(|topic| topic.subnet).collect(),
            topics,
            heartbeats_left: LENGTH,
            dials_left: DIALS,
            dialled: Vec::new(),
            newcomers: Vec::new(),
        });
        self.discovery.hurry();
    }

    /// Runs each heartbeat.
    pub(super) fn advance_search(&mut self, now: Instant) {
        let is_on = |search: &Search| search.heartbeats_left > 0 && self.topics_known;
        let Some(mut search) = self.search.take().filter(is_on) else { return };
        search.heartbeats_left -= 1;
        for id in std::mem::take(&mut search.dialled) {
            match self.peers.get(&id).filter(|peer| peer.is_settled()) {
                Some(peer) if search.is_served_by(peer) => {
                    search.newcomers.push(id);
                    self.make_room(&search);
                }
                None if self.dialing.contains(&id) || self.peers.contains(&id) => search.dialled.push(id),
                Some(_) | None => {}
            }
        }
        for topic in &search.topics {
            self.router.lock().renew_mesh(*topic, &search.newcomers, now);
        }
        let lacking = NEWCOMERS.saturating_sub(search.newcomers.len() + search.dialled.len());
        let (peers, dialing, gate) = (&self.peers, &self.dialing, &self.swarm.behaviour().gate);
        let drawn = self.candidates.draw(now, search.subnets, lacking.min(search.dials_left), |peer| {
            peers.contains(peer) || dialing.contains(peer) || gate.is_barred(peer, now)
        });
        for (peer, addresses) in drawn {
            search.dials_left = search.dials_left.saturating_sub(1);
            search.dialled.push(peer);
            self.dial(peer, addresses);
        }
        self.search = Some(search);
    }

    /// If above target, drops the searched subnets' peer with the fewest first deliveries on all our topics.
    /// Spares trusted peers and those another subnet needs.
    fn make_room(&mut self, search: &Search) {
        if self.peers.settled().count() <= self.target() {
            return;
        }
        let others: SubnetBits =
            self.subnets().iter().filter(|subnet| !search.subnets.contains(*subnet)).collect();
        let counts = self.peers.subnet_counts();
        let is_needed = |peer: &Peer| {
            let mut without = counts.clone();
            without.remove(peer.serves());
            relevance(others, peer.serves(), &without) > 0
        };
        let is_new = |id: &PeerId| search.newcomers.contains(id) || search.dialled.contains(id);
        let router = self.router.lock();
        let least = self
            .peers
            .settled()
            .filter(|(id, peer)| search.is_served_by(peer) && !is_new(id) && !self.trusted.contains(id))
            .filter(|(_, peer)| !is_needed(peer))
            .map(|(id, peer)| {
                (*id, router.first_deliveries(id, self.topics.iter().copied()), peer.connected_at)
            })
            .min_by(|one, other| one.1.total_cmp(&other.1).then(one.2.cmp(&other.2)));
        drop(router);
        if let Some((peer, ..)) = least {
            self.disconnect(peer, DisconnectReason::Silent);
        }
    }
}
