//! Upkeep: deadlines and dialling at each heartbeat, trimming every 30 seconds.

use std::time::{Duration, Instant};

use discv5::Enr;
use futures::StreamExt;
use libp2p::PeerId;
use libp2p::connection_limits::ConnectionLimits;
use libp2p::swarm::SwarmEvent;
use tracing::{debug, info};

use super::Service;
use super::search::Search;
use crate::behaviour::PER_PEER;
use crate::discovery::Need;
use crate::gossip::params::HEARTBEAT_MILLIS;
use crate::peers::candidates::{Found, Room, Sighting};
use crate::peers::relevance::SubnetCounts;
use crate::peers::table::{Direction, DisconnectReason, Peer};
use crate::peers::trim::{self, Crowding, TrimCandidate};
use crate::record;
use crate::subnets::SubnetBits;
use crate::traffic::count;

/// Trim interval, in ticks.
const TRIM_EVERY: u64 = MINUTE / 2;
/// Heartbeats between trims that may drop useful inbound peers to admit new ones.
const ROTATE_EVERY: u64 = 5 * TRIM_EVERY;
/// Heartbeats per minute: the handshake quota period.
pub(super) const MINUTE: u64 = 60_000_u64.div_ceil(HEARTBEAT_MILLIS);
/// Peers that each subnet of ours adds to the target, and the cap on the total.
const PER_SUBNET: u32 = 3;
const MAX_PEERS: u32 = 150;
/// Peers a subnet should have before discovery slows down: the lower mesh bound.
const ENOUGH_ON_SUBNET: u32 = 6;
/// The other members of the smallest committee.
const FEWEST_ON_SUBNET: u32 = 3;
/// Max concurrent dials.
const MAX_DIALS: usize = 16;
/// An upkeep this late means that our task stalled, so data from peers may be waiting unread.
const STALL: Duration = Duration::from_secs(5);
/// How long a stopping node waits for its connections to close.
const DRAIN: Duration = Duration::from_secs(1);

/// Target peer count for this many subnets.
fn target(max_peers: u32, subnets: u32) -> u32 {
    max_peers.saturating_add(subnets.saturating_mul(PER_SUBNET)).min(MAX_PEERS).max(max_peers)
}

/// How urgently discovery must find peers for our subnets.
fn need(ours: SubnetBits, counts: &SubnetCounts, peers: usize) -> Need {
    if peers == 0 || counts.lacks(ours, FEWEST_ON_SUBNET) {
        Need::Urgent
    } else if counts.lacks(ours, ENOUGH_ON_SUBNET) {
        Need::More
    } else {
        Need::Nobody
    }
}

/// Connection limits for a peer target: a tenth more in all, and half inbound if inbound is limited.
pub(crate) fn limits(target: u32, limit_inbound: bool) -> ConnectionLimits {
    let most = target.saturating_add(target / 10).saturating_add(4);
    ConnectionLimits::default()
        .with_max_pending_incoming(Some(64))
        .with_max_pending_outgoing(Some(64))
        .with_max_established_incoming(limit_inbound.then_some(target / 2))
        .with_max_established(Some(most.saturating_mul(PER_PEER)))
}

impl Service {
    /// The target peer count, with trusted peers added on top.
    pub(super) fn target(&self) -> usize {
        let others = usize::try_from(target(self.max_peers, self.subnets().len())).unwrap_or(usize::MAX);
        others.saturating_add(self.trusted.ids().len())
    }

    pub(super) fn raise_limits(&mut self) {
        let target = u32::try_from(self.target()).unwrap_or(u32::MAX);
        let limits = limits(target, self.rules.inbound_capacity.is_some());
        *self.swarm.behaviour_mut().limits.limits_mut() = limits;
    }

    pub(super) fn upkeep(&mut self) {
        let now = Instant::now();
        self.upkeeps = self.upkeeps.wrapping_add(1);
        let late = now.saturating_duration_since(std::mem::replace(&mut self.last_upkeep, now));
        if late > STALL {
            info!(
                seconds = late.as_secs(),
                "the network task stalled; extending peer timeouts by the length of the stall"
            );
            self.peers.extend_deadlines(late);
            self.router.lock().pongs.extend_deadlines(now);
        }
        self.expire_handshakes(now);
        self.close_replaced();
        let (deaf, dead, flooding) = {
            let mut router = self.router.lock();
            (router.stalled_readers(), router.pongs.dead(now), router.take_flooding())
        };
        deaf.into_iter().for_each(|peer| self.disconnect(peer, DisconnectReason::NoGossip));
        dead.into_iter().for_each(|peer| self.disconnect(peer, DisconnectReason::PingTimeout));
        flooding.into_iter().for_each(|peer| self.disconnect(peer, DisconnectReason::Flooding));
        self.close_streamless();
        self.update_addresses(now);
        self.dial_trusted();
        self.advance_search(now);
        self.dial_due();
        self.report_reach();
        self.keep_peers();
        self.save_peers(now);
        let settled = self.peers.settled().count();
        let need = if self.search.as_ref().is_some_and(Search::wants_nodes) {
            Need::Urgent
        } else {
            need(self.subnets(), &self.peers.subnet_counts(), settled)
        };
        self.discovery.set_peers(need, settled);
        if self.upkeeps.is_multiple_of(MINUTE) {
            self.peers.renew_handshakes();
        }
        if self.upkeeps.is_multiple_of(TRIM_EVERY) {
            self.candidates.sweep(now);
            if settled == 0 {
                self.meet_kept();
            }
            self.trim();
        }
    }

    /// Disconnects peers whose handshake is overdue, or was just refused.
    fn expire_handshakes(&mut self, now: Instant) {
        let due = |peer: &Peer| match peer.disconnect_at {
            Some((at, reason)) => (at <= now).then_some(reason),
            None => (peer.info.is_none() && peer.handshake_by <= now)
                .then_some(DisconnectReason::HandshakeTimeout),
        };
        let parting: Vec<_> = self
            .peers
            .iter()
            .filter(|(_, peer)| peer.leaving.is_none())
            .filter_map(|(id, peer)| due(peer).map(|reason| (*id, reason)))
            .collect();
        for (peer, reason) in parting {
            self.disconnect(peer, reason);
        }
    }

    /// Handles a found ENR: remembers it if it is of our network, and dials if there is room.
    pub(super) fn node_found(&mut self, enr: &Enr, how: Sighting) {
        let entries = record::entries(enr);
        if !entries.is_on(self.domain()) {
            return count(&mut self.traffic.records_of_other_networks);
        }
        let peer = *self.peer_ids.get_or_insert(enr.node_id(), || record::peer_id(enr));
        let addresses = record::tcp_addresses(enr, self.family);
        let Some(peer) = peer.filter(|_| !addresses.is_empty()) else {
            return count(&mut self.traffic.records_without_address);
        };
        if peer == self.identity.peer_id {
            return;
        }
        count(&mut self.traffic.records_accepted);
        self.kept.note_record(peer, enr);
        self.trusted.note_found(&peer, enr.seq(), &addresses);
        let subnets = entries.subnets.unwrap_or_default();
        if self.candidates.note_found(Found { peer, addresses, subnets, how }, Instant::now()) {
            self.discovery.hurry();
        }
        self.dial_due();
    }

    /// Bootnodes that are operators themselves are dialled like found nodes; the others (without a domain)
    /// speak only discv5.
    pub(crate) fn dial_bootnodes(&mut self, bootnodes: &[Enr]) {
        for bootnode in bootnodes {
            self.node_found(bootnode, Sighting::Bootnode);
        }
    }

    /// Dials the best candidates.
    pub(super) fn dial_due(&mut self) {
        if !self.topics_known {
            return;
        }
        let target = self.target();
        let busy = self.peers.len().saturating_add(self.dialing.len());
        // Trusted peers that are down are dialled nearly all the time.
        let under_way = self.dialing.iter().filter(|peer| !self.trusted.contains(peer)).count();
        let dials = MAX_DIALS.saturating_sub(under_way);
        let vacant = target.saturating_sub(busy).min(dials);
        let overflow =
            (target.saturating_add(target / 10)).saturating_sub(busy.max(target)).min(dials - vacant);
        let now = Instant::now();
        let ours = self.subnets();
        let (peers, dialing, gate) = (&self.peers, &self.dialing, &self.swarm.behaviour().gate);
        let chosen =
            self.candidates.choose(now, Room { vacant, overflow }, ours, &peers.subnet_counts(), |peer| {
                peers.contains(peer) || dialing.contains(peer) || gate.is_barred(peer, now)
            });
        for (peer, addresses) in chosen {
            debug!(%peer, ?addresses, "dialling");
            self.dial(peer, addresses);
        }
    }

    /// Disconnects graylisted peers, or else the least useful ones if full.
    fn trim(&mut self) {
        let bad: Vec<PeerId> = self.peers.iter().map(|(id, _)| *id).filter(|id| self.is_bad(id)).collect();
        if !bad.is_empty() {
            return bad.into_iter().for_each(|peer| self.disconnect(peer, DisconnectReason::BadScore));
        }
        let target = self.target();
        // Connections, as the limit counts them: a peer may have several.
        let inbound = self.swarm.network_info().connection_counters().num_established_incoming();
        let inbound = usize::try_from(inbound).unwrap_or(usize::MAX);
        let crowding = Crowding {
            overall: self.peers.len() > target,
            inbound: self.rules.inbound_capacity.is_some() && inbound >= target / 2,
            rotate: self.upkeeps.is_multiple_of(ROTATE_EVERY),
        };
        let settled: Vec<TrimCandidate> = self
            .peers
            .settled()
            .map(|(id, peer)| TrimCandidate {
                peer: *id,
                inbound: peer.direction == Direction::Inbound,
                is_trusted: self.trusted.contains(id),
                serves: peer.serves(),
            })
            .collect();
        for (peer, reason) in trim::choose(&settled, self.subnets(), &self.peers.subnet_counts(), crowding) {
            self.disconnect(peer, reason);
        }
    }

    /// Lets the connections close, for at most a second.
    pub(super) async fn drain(&mut self) {
        let all_closed = async {
            while self.peers.len() > 0 {
                let event = self.swarm.select_next_some().await;
                if let SwarmEvent::ConnectionClosed { num_established: 0, .. } = &event {
                    self.connection_event(event);
                }
            }
        };
        if tokio::time::timeout(DRAIN, all_closed).await.is_err() {
            debug!("some connections did not close in time");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::subnets::tests::bits;

    #[test]
    fn the_subnet_with_the_fewest_peers_says_what_is_needed() {
        let with = |peers| {
            let counts = SubnetCounts::of([vec![bits(&[1]); 20], vec![bits(&[2]); peers]].concat());
            need(bits(&[1, 2]), &counts, 20 + peers)
        };
        assert_eq!([2, 3, 5, 6].map(with), [Need::Urgent, Need::More, Need::More, Need::Nobody]);
        assert_eq!(need(bits(&[]), &SubnetCounts::of([]), 0), Need::Urgent);
    }

    #[test]
    fn the_target_grows_with_subnets_up_to_a_hundred_and_fifty() {
        assert_eq!(target(60, 0), 60);
        assert_eq!(target(60, 10), 90);
        assert_eq!(target(60, 128), 150);
        assert_eq!(target(200, 128), 200);
    }
}
