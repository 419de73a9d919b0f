//! The pace of discovery queries.

use std::time::Duration;

use common::Backoff;

/// Query delay while subnets lack peers and new nodes are found.
const SHORTEST: Duration = Duration::from_secs(5);
/// Query delay while subnets have enough peers but new nodes still appear. Also the max at [`Need::Urgent`].
const SETTLED: Duration = Duration::from_secs(30);
/// Query delay while no new node is found, as on a small network. Each ENR received costs a signature check,
/// and a new node dials us anyway.
const LONGEST: Duration = Duration::from_secs(240);

/// How badly our worst-served subnet needs peers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Need {
    Nobody,
    /// More peers for its mesh.
    More,
    /// So few peers that a committee may lack its quorum. Behind a NAT, returning peers cannot dial us.
    Urgent,
}

/// The pause after a query.
#[derive(Debug)]
pub(super) struct Pace {
    need: Need,
    peers: usize,
    pauses: Backoff,
}

impl Pace {
    pub(super) const fn new() -> Self {
        Self { need: Need::Urgent, peers: 0, pauses: Backoff::new(SHORTEST, LONGEST) }
    }

    /// Records the peer count and our subnets' need for peers. Returns whether the next query is now due
    /// sooner.
    pub(super) fn set(&mut self, need: Need, peers: usize) -> bool {
        let has_lost = peers < self.peers || peers == 0 || need > self.need;
        if need == Need::Nobody && self.pause() < SETTLED {
            self.pauses = Backoff::new(SETTLED, LONGEST);
        }
        (self.need, self.peers) = (need, peers);
        has_lost && self.hurry()
    }

    /// Resets the delay after a new node, a lost peer or a change of our subnets. Returns whether the next
    /// query is now due sooner.
    pub(super) fn hurry(&mut self) -> bool {
        let before = self.pause();
        self.pauses = Backoff::new(if self.need == Need::Nobody { SETTLED } else { SHORTEST }, LONGEST);
        self.pause() < before
    }

    /// Returns the delay after the query that just ended, and doubles the next one unless a new node is
    /// found.
    pub(super) fn next(&mut self) -> Duration {
        let pause = self.pause();
        // Without peers, do not back off: the bootnodes may just be starting.
        if self.peers > 0 {
            self.pauses.failed();
        }
        pause
    }

    pub(super) fn pause(&self) -> Duration {
        self.pauses.pause().min(if self.need == Need::Urgent { SETTLED } else { LONGEST })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn seconds(pace: &mut Pace) -> [u64; 4] {
        [(); 4].map(|()| pace.next().as_secs())
    }

    #[test]
    fn queries_that_find_nobody_new_become_rare_until_somebody_comes_or_goes() {
        let mut pace = Pace::new();
        assert!(!pace.set(Need::More, 3), "it is as fast as it can be");
        assert_eq!(seconds(&mut pace), [5, 10, 20, 40]);
        assert!(!pace.set(Need::More, 3));
        assert_eq!(seconds(&mut pace), [80, 160, 240, 240]);
        assert!(pace.hurry(), "somebody new");
        assert_eq!(seconds(&mut pace), [5, 10, 20, 40]);
        assert!(pace.set(Need::More, 2), "a peer was lost");
        assert_eq!(pace.next().as_secs(), 5);
        assert!(pace.set(Need::More, 0));
        assert_eq!(seconds(&mut pace), [5; 4], "alone");
    }

    #[test]
    fn the_search_stays_frequent_while_a_committee_may_be_cut_off() {
        let mut pace = Pace::new();
        pace.set(Need::Urgent, 20);
        assert_eq!([(); 2].map(|()| seconds(&mut pace)), [[5, 10, 20, 30], [30; 4]]);
        assert!(!pace.set(Need::More, 21));
        assert_eq!(seconds(&mut pace), [240; 4]);
        assert!(pace.set(Need::Urgent, 21), "a peer has left the subnet");
        assert_eq!(seconds(&mut pace), [5, 10, 20, 30]);
    }

    #[test]
    fn whoever_has_enough_peers_searches_rarely() {
        let mut pace = Pace::new();
        assert!(!pace.set(Need::Nobody, 60));
        assert_eq!(seconds(&mut pace), [30, 60, 120, 240]);
        assert!(pace.hurry(), "somebody new");
        assert_eq!(pace.next().as_secs(), 30);
        assert!(pace.set(Need::Nobody, 59), "a peer was lost");
        assert!(!pace.hurry());
        assert_eq!(pace.next().as_secs(), 30);
        assert!(pace.set(Need::More, 60));
        assert_eq!(pace.next().as_secs(), 5);
    }
}
