//! How fast queries follow each other.

use std::time::Duration;

use common::Backoff;

/// While subnets lack peers and queries bring nodes that nobody knew.
const SHORTEST: Duration = Duration::from_secs(5);
/// While subnets have enough peers, and queries still bring such nodes.
const SETTLED: Duration = Duration::from_secs(30);
/// While nobody new is found: a small network has no more nodes. Each record in each answer costs a signature check, and a newcomer dials us.
const LONGEST: Duration = Duration::from_secs(240);

/// The pause after a query.
#[derive(Debug)]
pub(super) struct Pace {
    lacks_peers: bool,
    peers: usize,
    pauses: Backoff,
}

impl Pace {
    pub(super) const fn new() -> Self {
        Self { lacks_peers: true, peers: 0, pauses: Backoff::new(SHORTEST, LONGEST) }
    }

    /// Takes note of the connected peers, and of whether subnets of ours lack some. Says whether the next query comes sooner now.
    pub(super) fn set(&mut self, lacks_peers: bool, peers: usize) -> bool {
        let has_lost = peers < self.peers || peers == 0 || (lacks_peers && !self.lacks_peers);
        if !lacks_peers && self.pause() < SETTLED {
            self.pauses = Backoff::new(SETTLED, LONGEST);
        }
        (self.lacks_peers, self.peers) = (lacks_peers, peers);
        has_lost && self.hurry()
    }

    /// A node was found that nobody knew, a peer was lost, or our subnets are others. Says whether the next query comes sooner now.
    pub(super) fn hurry(&mut self) -> bool {
        let before = self.pause();
        self.pauses = Backoff::new(if self.lacks_peers { SHORTEST } else { SETTLED }, LONGEST);
        self.pause() < before
    }

    /// The pause after the query that has just ended. The next one is twice as long unless somebody new is found.
    pub(super) fn next(&mut self) -> Duration {
        // Whoever is alone goes on asking: its bootnodes may just be starting.
        if self.peers > 0 { self.pauses.failed() } else { self.pause() }
    }

    pub(super) fn pause(&self) -> Duration {
        self.pauses.pause()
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
        assert!(!pace.set(true, 3), "it is as fast as it can be");
        assert_eq!(seconds(&mut pace), [5, 10, 20, 40]);
        assert!(!pace.set(true, 3));
        assert_eq!(seconds(&mut pace), [80, 160, 240, 240]);
        assert!(pace.hurry(), "somebody new");
        assert_eq!(seconds(&mut pace), [5, 10, 20, 40]);
        assert!(pace.set(true, 2), "a peer was lost");
        assert_eq!(pace.next().as_secs(), 5);
        assert!(pace.set(true, 0));
        assert_eq!(seconds(&mut pace), [5; 4], "alone");
    }

    #[test]
    fn whoever_has_enough_peers_searches_rarely() {
        let mut pace = Pace::new();
        assert!(!pace.set(false, 60));
        assert_eq!(seconds(&mut pace), [30, 60, 120, 240]);
        assert!(pace.hurry(), "somebody new");
        assert_eq!(pace.next().as_secs(), 30);
        assert!(pace.set(false, 59), "a peer was lost");
        assert!(!pace.hurry());
        assert_eq!(pace.next().as_secs(), 30);
        assert!(pace.set(true, 60));
        assert_eq!(pace.next().as_secs(), 5);
    }
}
