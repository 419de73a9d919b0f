//! How fast queries follow each other.

use std::time::Duration;

use common::Backoff;

/// While subnets lack peers and queries bring nodes that nobody knew.
const SHORTEST: Duration = Duration::from_secs(5);
/// While subnets have enough peers, and queries still bring such nodes. Also the longest at [`Need::Urgent`].
const SETTLED: Duration = Duration::from_secs(30);
/// While nobody new is found: a small network has no more nodes. Each record in each answer costs a signature check, and a newcomer dials us.
const LONGEST: Duration = Duration::from_secs(240);

/// What the subnet of ours with the fewest peers needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Need {
    Nobody,
    /// More peers for its mesh.
    More,
    /// So few are there that a committee may lack its quorum. Behind a router, nobody who comes back can dial us.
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

    /// Takes note of the connected peers, and of what our subnets need. Says whether the next query comes sooner now.
    pub(super) fn set(&mut self, need: Need, peers: usize) -> bool {
        let has_lost = peers < self.peers || peers == 0 || need > self.need;
        if need == Need::Nobody && self.pause() < SETTLED {
            self.pauses = Backoff::new(SETTLED, LONGEST);
        }
        (self.need, self.peers) = (need, peers);
        has_lost && self.hurry()
    }

    /// A node was found that nobody knew, a peer was lost, or our subnets are others. Says whether the next query comes sooner now.
    pub(super) fn hurry(&mut self) -> bool {
        let before = self.pause();
        self.pauses = Backoff::new(if self.need == Need::Nobody { SETTLED } else { SHORTEST }, LONGEST);
        self.pause() < before
    }

    /// The pause after the query that has just ended. The next one is twice as long unless somebody new is found.
    pub(super) fn next(&mut self) -> Duration {
        let pause = self.pause();
        // Whoever is alone goes on asking: its bootnodes may just be starting.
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
