//! Chooses which discovered nodes to dial, and tracks failed attempts.
//!
//! Our policy differs from ssv 2.3's: a found node is dialled at once if there is room, best first;
//! beyond the target only if it covers a subnet of ours that has no peer. A failed dial backs off 2 s,
//! doubling up to 5 min. The cap is 30 s for a bootnode, since a small network may have no other way in; for
//! a saved peer while we have no peer; and for a node on a subnet of ours with fewer than three peers, so
//! that a split committee reconnects soon. A node that opens a discovery session is online, so its backoff
//! ends. The pool holds 2048 nodes, evicting the least recently seen, and any not seen for 30 min. Bootnodes
//! stay: the configuration limits their number, and anyone can make up 2048 other nodes.

use std::collections::HashMap;
use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use common::Backoff;
use libp2p::{Multiaddr, PeerId};
use lru::LruCache;
use rand::seq::SliceRandom;

use super::relevance::{DEAD_SUBNET, SubnetCounts, relevance};
use crate::subnets::SubnetBits;

const POOL: NonZeroUsize = NonZeroUsize::new(2048).unwrap();
const LIFETIME: Duration = Duration::from_secs(30 * 60);
const FIRST_WAIT: Duration = Duration::from_secs(2);
const LONGEST_WAIT: Duration = Duration::from_secs(5 * 60);
const LONGEST_NEEDED_WAIT: Duration = Duration::from_secs(30);

/// A node as discovery describes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Found {
    pub peer: PeerId,
    pub addresses: Vec<Multiaddr>,
    pub subnets: SubnetBits,
    pub how: Sighting,
}

/// How we learned of a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sighting {
    /// Configured bootnode.
    Bootnode,
    /// Reported by a node.
    Reported,
    /// Seen directly.
    Live,
}

#[derive(Debug)]
struct Candidate {
    addresses: Vec<Multiaddr>,
    subnets: SubnetBits,
    failures: u32,
    /// Earliest next dial, after a failure, a ban or a mismatch.
    not_before: Instant,
    /// Set if the wait is due to a ban or a network mismatch, not to a failed dial.
    rests: bool,
    seen: Instant,
}

/// How much room there is for new connections.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Room {
    /// Connections short of the target.
    pub vacant: usize,
    /// Extra connections allowed, for peers on a subnet that has none.
    pub overflow: usize,
}

/// Dial pool
#[derive(Debug)]
pub(crate) struct Candidates {
    bootnodes: HashMap<PeerId, Candidate>,
    pool: LruCache<PeerId, Candidate>,
}

impl Candidates {
    pub(crate) fn new() -> Self {
        Self { bootnodes: HashMap::new(), pool: LruCache::new(POOL) }
    }

    fn known(&mut self, peer: &PeerId) -> Option<&mut Candidate> {
        match self.bootnodes.get_mut(peer) {
            Some(bootnode) => Some(bootnode),
            None => self.pool.get_mut(peer),
        }
    }

    pub(crate) fn contains(&self, peer: &PeerId) -> bool {
        self.bootnodes.contains_key(peer) || self.pool.contains(peer)
    }

    /// Records a node; returns whether it is new. A new address resets its earlier failures.
    pub(crate) fn note_found(&mut self, found: Found, now: Instant) -> bool {
        if found.how == Sighting::Bootnode
            && let Some(known) = self.pool.pop(&found.peer)
        {
            self.bootnodes.insert(found.peer, known);
        }
        match self.known(&found.peer) {
            Some(known) => {
                let is_elsewhere = known.addresses != found.addresses;
                let is_back = found.how == Sighting::Live && known.failures > 0 && !known.rests;
                if is_elsewhere || is_back {
                    known.addresses = found.addresses;
                    known.failures = 0;
                    known.not_before = now;
                }
                match found.how {
                    // A bootnode's configured record tells nothing of its subnets.
                    Sighting::Bootnode => {}
                    Sighting::Reported | Sighting::Live => known.subnets = found.subnets,
                }
                known.seen = now;
                false
            }
            None => {
                let Found { peer, addresses, subnets, how } = found;
                let fresh =
                    Candidate { addresses, subnets, failures: 0, not_before: now, rests: false, seen: now };
                if how == Sighting::Bootnode {
                    self.bootnodes.insert(peer, fresh);
                } else {
                    self.pool.push(peer, fresh);
                }
                true
            }
        }
    }

    /// Backs off after a failed dial. `needed` says whether we need a node on the given subnets.
    pub(crate) fn failed(&mut self, peer: &PeerId, now: Instant, needed: impl Fn(SubnetBits) -> bool) {
        let bootnode = self.bootnodes.contains_key(peer);
        if let Some(candidate) = self.known(peer) {
            let soon = bootnode || needed(candidate.subnets);
            let longest = if soon { LONGEST_NEEDED_WAIT } else { LONGEST_WAIT };
            let wait = Backoff::new(FIRST_WAIT, longest).after(candidate.failures).pause();
            candidate.failures = candidate.failures.saturating_add(1);
            candidate.not_before = now + wait;
        }
    }

    /// Resets a node's failures once it is connected.
    pub(crate) fn connected(&mut self, peer: &PeerId) {
        if let Some(candidate) = self.known(peer) {
            candidate.failures = 0;
            candidate.rests = false;
        }
    }

    /// Postpones dials to the node.
    pub(crate) fn postpone(&mut self, peer: &PeerId, until: Instant) {
        if let Some(candidate) = self.known(peer) {
            candidate.not_before = candidate.not_before.max(until);
            candidate.rests = true;
        }
    }

    /// Chooses the nodes to dial now, best first. `busy` says which are connected or being dialled. A chosen
    /// node is not offered again for `FIRST_WAIT`, whatever the dial's result.
    pub(crate) fn choose(
        &mut self,
        now: Instant,
        room: Room,
        ours: SubnetBits,
        counts: &SubnetCounts,
        busy: impl Fn(&PeerId) -> bool,
    ) -> Vec<(PeerId, Vec<Multiaddr>)> {
        let mut due = self.due(now, busy);
        let mut counts = counts.clone();
        let mut chosen = Vec::new();
        while chosen.len() < room.vacant.saturating_add(room.overflow) {
            let best =
                due.iter().enumerate().max_by_key(|(_, (_, theirs))| relevance(ours, *theirs, &counts));
            let Some((index, (peer, theirs))) = best.map(|(index, entry)| (index, *entry)) else { break };
            if chosen.len() >= room.vacant && relevance(ours, theirs, &counts) < DEAD_SUBNET {
                break;
            }
            due.swap_remove(index);
            counts.add(theirs);
            chosen.extend(self.take(peer, now));
        }
        chosen
    }

    /// Like [`Self::choose`], but draws up to `most` random nodes on these subnets, so claiming many subnets
    /// gains a node nothing.
    pub(crate) fn draw(
        &mut self,
        now: Instant,
        subnets: SubnetBits,
        most: usize,
        busy: impl Fn(&PeerId) -> bool,
    ) -> Vec<(PeerId, Vec<Multiaddr>)> {
        let mut due = self.due(now, busy);
        due.retain(|(_, theirs)| !subnets.shared_with(*theirs).is_empty());
        due.shuffle(&mut rand::rng());
        due.into_iter().take(most).filter_map(|(peer, _)| self.take(peer, now)).collect()
    }

    /// Nodes dialable now.
    fn due(&self, now: Instant, busy: impl Fn(&PeerId) -> bool) -> Vec<(PeerId, SubnetBits)> {
        self.bootnodes
            .iter()
            .chain(&self.pool)
            .filter(|(peer, candidate)| candidate.not_before <= now && !busy(peer))
            .map(|(peer, candidate)| (*peer, candidate.subnets))
            .collect()
    }

    /// Claims a node for dialling.
    fn take(&mut self, peer: PeerId, now: Instant) -> Option<(PeerId, Vec<Multiaddr>)> {
        let candidate = match self.bootnodes.get_mut(&peer) {
            Some(bootnode) => bootnode,
            // Peek: do not count it as seen.
            None => self.pool.peek_mut(&peer)?,
        };
        candidate.not_before = now + FIRST_WAIT;
        Some((peer, candidate.addresses.clone()))
    }

    /// Evicts nodes not seen for long; bootnodes stay.
    pub(crate) fn sweep(&mut self, now: Instant) {
        let stale: Vec<PeerId> = self
            .pool
            .iter()
            .filter(|(_, candidate)| now.saturating_duration_since(candidate.seen) > LIFETIME)
            .map(|(peer, _)| *peer)
            .collect();
        for peer in stale {
            self.pool.pop(&peer);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::subnets::tests::bits;

    fn found(subnets: &[u8]) -> Found {
        Found {
            peer: PeerId::random(),
            addresses: vec!["/ip4/127.0.0.1/tcp/1".parse().unwrap()],
            subnets: bits(subnets),
            how: Sighting::Reported,
        }
    }

    fn choose(pool: &mut Candidates, now: Instant, room: Room, ours: &[u8]) -> Vec<PeerId> {
        let nobody = SubnetCounts::of([]);
        pool.choose(now, room, bits(ours), &nobody, |_| false).into_iter().map(|(peer, _)| peer).collect()
    }

    #[test]
    fn the_peer_that_helps_most_is_dialled_first_and_each_choice_changes_the_need() {
        let (now, mut pool) = (Instant::now(), Candidates::new());
        let (both, first, other) = (found(&[1, 2]), found(&[1]), found(&[9]));
        for node in [&other, &first, &both] {
            pool.note_found(node.clone(), now);
        }
        let room = Room { vacant: 3, overflow: 0 };
        assert_eq!(choose(&mut pool, now, room, &[1, 2]), [both.peer, first.peer, other.peer]);
        assert_eq!(choose(&mut pool, now, room, &[1, 2]), []);
        assert_eq!(choose(&mut pool, now + FIRST_WAIT, room, &[1, 2]).len(), 3);
    }

    #[test]
    fn beyond_the_target_only_a_dead_subnet_justifies_a_dial() {
        let (now, mut pool) = (Instant::now(), Candidates::new());
        let (needed, unneeded) = (found(&[1]), found(&[9]));
        pool.note_found(needed.clone(), now);
        pool.note_found(unneeded, now);
        assert_eq!(choose(&mut pool, now, Room { vacant: 0, overflow: 5 }, &[1]), [needed.peer]);
    }

    #[test]
    fn failures_wait_longer_each_time_and_bootnodes_and_needed_nodes_less_long() {
        for (bootnode, needed, longest) in [(false, false, 300), (true, false, 30), (false, true, 30)] {
            let (mut now, mut pool) = (Instant::now(), Candidates::new());
            let how = if bootnode { Sighting::Bootnode } else { Sighting::Reported };
            let node = Found { how, ..found(&[1]) };
            pool.note_found(node.clone(), now);
            let room = Room { vacant: 1, overflow: 0 };
            for attempt in 0..12 {
                pool.failed(&node.peer, now, |subnets| needed && subnets == bits(&[1]));
                let wait = Duration::from_secs((2 << attempt.min(10)).min(longest));
                assert_eq!(choose(&mut pool, now + wait - Duration::from_millis(1), room, &[1]), []);
                now += wait;
                assert_eq!(choose(&mut pool, now, room, &[1]), [node.peer]);
                now += FIRST_WAIT;
            }
        }
    }

    #[test]
    fn a_new_address_is_tried_at_once() {
        let (now, mut pool) = (Instant::now(), Candidates::new());
        let node = found(&[1]);
        pool.note_found(node.clone(), now);
        pool.failed(&node.peer, now, |_| false);
        pool.note_found(
            Found { addresses: vec!["/ip4/127.0.0.1/tcp/2".parse().unwrap()], ..node.clone() },
            now,
        );
        assert_eq!(choose(&mut pool, now, Room { vacant: 1, overflow: 0 }, &[1]), [node.peer]);
    }

    #[test]
    fn a_node_that_speaks_is_tried_at_once_unless_it_is_left_alone() {
        let (now, mut pool) = (Instant::now(), Candidates::new());
        let (node, room) = (found(&[1]), Room { vacant: 1, overflow: 0 });
        pool.note_found(node.clone(), now);
        pool.failed(&node.peer, now, |_| false);
        pool.note_found(node.clone(), now);
        assert_eq!(choose(&mut pool, now, room, &[1]), []);
        let live = Found { how: Sighting::Live, ..node.clone() };
        pool.note_found(live.clone(), now);
        assert_eq!(choose(&mut pool, now, room, &[1]), [node.peer]);

        pool.failed(&node.peer, now, |_| false);
        pool.postpone(&node.peer, now + Duration::from_secs(60));
        pool.note_found(live, now);
        assert_eq!(choose(&mut pool, now + Duration::from_secs(59), room, &[1]), []);
        assert_eq!(choose(&mut pool, now + Duration::from_secs(60), room, &[1]), [node.peer]);
    }

    #[test]
    fn old_nodes_are_swept_and_bootnodes_stay() {
        let (now, mut pool) = (Instant::now(), Candidates::new());
        let (stranger, bootnode) = (found(&[1]), Found { how: Sighting::Bootnode, ..found(&[]) });
        pool.note_found(stranger, now);
        pool.note_found(bootnode.clone(), now);
        let later = now + LIFETIME + Duration::from_secs(1);
        pool.sweep(later);
        assert_eq!(choose(&mut pool, later, Room { vacant: 9, overflow: 0 }, &[1]), [bootnode.peer]);
    }

    #[test]
    fn the_pool_is_bounded_and_bootnodes_do_not_fall_out() {
        let (now, mut pool) = (Instant::now(), Candidates::new());
        let bootnode = Found { how: Sighting::Bootnode, ..found(&[]) };
        let told_first = found(&[]);
        pool.note_found(bootnode.clone(), now);
        pool.note_found(told_first.clone(), now);
        pool.note_found(Found { how: Sighting::Bootnode, ..told_first.clone() }, now);
        for _ in 0..POOL.get() + 10 {
            pool.note_found(found(&[1]), now);
        }
        assert_eq!(pool.pool.len(), POOL.get());
        let everybody = Room { vacant: 2 * POOL.get(), overflow: 0 };
        let chosen = choose(&mut pool, now, everybody, &[]);
        assert_eq!(chosen.len(), POOL.get() + 2);
        assert!(chosen.contains(&bootnode.peer) && chosen.contains(&told_first.peer));
    }
}
