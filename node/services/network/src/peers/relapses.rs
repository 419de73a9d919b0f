//! Backoff for redialling a peer whose connection we closed for lack of gossip.
//!
//! The first redial is immediate: ssv 2.5 gives up a stream that broke five times, but opens one on every
//! new connection. A peer that fails again waits 5 s, doubling up to ten minutes, after which ssv 2.5 has
//! forgotten those failures.
//!
//! **Bound**: [`MAX_PEERS`] peers; the least recent is evicted.

use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use common::Backoff;
use libp2p::PeerId;
use lru::LruCache;

const MAX_PEERS: NonZeroUsize = NonZeroUsize::new(4096).unwrap();
const LONGEST: Duration = Duration::from_secs(10 * 60);
const PAUSES: Backoff = Backoff::new(Duration::from_secs(5), LONGEST);

/// Each peer's redial backoff, and the end of its last delay.
#[derive(Debug)]
pub(crate) struct RedialBackoffs(LruCache<PeerId, (Backoff, Instant)>);

impl RedialBackoffs {
    pub(crate) fn new() -> Self {
        Self(LruCache::sparse(MAX_PEERS))
    }

    /// Counts a failure; returns the delay, at most `longest`. Ten quiet minutes reset the backoff.
    pub(crate) fn pause(&mut self, peer: PeerId, longest: Duration, now: Instant) -> Duration {
        let recent = self.0.pop(&peer).filter(|(_, until)| now.saturating_duration_since(*until) < LONGEST);
        let (pause, pauses) = match recent {
            Some((mut pauses, _)) => (pauses.failed().min(longest), pauses),
            None => (Duration::ZERO, PAUSES),
        };
        self.0.put(peer, (pauses, now + pause));
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_grows_while_the_peer_comes_back_no_better() {
        let (mut relapses, peer, mut now) = (RedialBackoffs::new(), PeerId::random(), Instant::now());
        let mut after = |seconds, longest| {
            now += Duration::from_secs(seconds);
            let pause = relapses.pause(peer, longest, now);
            now += pause;
            pause.as_secs()
        };
        assert_eq!([(); 10].map(|()| after(10, Duration::MAX)), [0, 5, 10, 20, 40, 80, 160, 320, 600, 600]);
        assert_eq!(after(10, Duration::from_secs(60)), 60);
        assert_eq!([600, 10].map(|seconds| after(seconds, Duration::MAX)), [0, 5]);
    }
}
