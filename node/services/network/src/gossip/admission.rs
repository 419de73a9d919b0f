//! Rate-limits each peer's messages. A refused message does not count as seen, so another peer can still
//! deliver it.
//!
//! A peer sends each message once. All of mainnet carries 1,783 messages a second on 128 subnets, about 14 on
//! each. A peer may send 500 a second plus 50 per topic that we are on: four times the traffic of all
//! subnets, or forty times that of one, in case it concentrates on a few. The burst is twenty seconds' worth:
//! the backlog of a stalled connection. An honest peer hits neither limit. Each message that we accept adds
//! one to every peer's allowance, so a stranger's valid messages, however many, never count against their
//! forwarders.

use std::collections::HashSet;
use std::num::NonZeroUsize;
use std::time::Instant;

use libp2p::PeerId;
use lru::LruCache;

/// Base rate limit per peer, in messages a second.
const BASE_RATE: u64 = 500;
/// Extra messages a second for each subscribed topic.
const PER_TOPIC: u64 = 50;
/// Burst size, in seconds of the rate.
const BURST_SECONDS: u64 = 20;
/// Token buckets kept: more than can be connected, so reconnecting does not reset a limit.
const MAX_BUCKETS: NonZeroUsize = NonZeroUsize::new(4096).unwrap();
/// Credit units per message, so that a microsecond's refill is not rounded away.
const CREDIT_PER_MESSAGE: u64 = 1_000_000;

/// A peer's message rate limit and burst size.
#[derive(Debug, Clone, Copy)]
struct Allowance {
    per_second: u64,
    burst: u64,
}

impl Allowance {
    fn for_topics(topics: usize) -> Self {
        let topics = u64::try_from(topics).unwrap_or(u64::MAX);
        let per_second = BASE_RATE.saturating_add(topics.saturating_mul(PER_TOPIC));
        Self { per_second, burst: per_second.saturating_mul(BURST_SECONDS) }
    }
}

/// A peer's token bucket.
#[derive(Debug)]
struct Bucket {
    /// In message millionths.
    credit: u64,
    since: Instant,
    /// Messages refused since the bucket was full.
    refused: u64,
    /// Our count of accepted messages at the last credit.
    accepted: u64,
}

impl Bucket {
    const fn full(allowance: Allowance, now: Instant) -> Self {
        Self {
            credit: allowance.burst.saturating_mul(CREDIT_PER_MESSAGE),
            since: now,
            refused: 0,
            accepted: 0,
        }
    }

    /// Takes up to `wanted` message tokens.
    fn take(&mut self, wanted: u64, allowance: Allowance, now: Instant) -> u64 {
        let micros = now.saturating_duration_since(self.since).as_micros();
        let gained = u64::try_from(micros).unwrap_or(u64::MAX).saturating_mul(allowance.per_second);
        let full = allowance.burst.saturating_mul(CREDIT_PER_MESSAGE);
        self.credit = self.credit.saturating_add(gained).min(full);
        self.since = now;
        if self.credit == full {
            self.refused = 0;
        }
        let taken = wanted.min(self.credit / CREDIT_PER_MESSAGE);
        self.credit = self.credit.saturating_sub(taken.saturating_mul(CREDIT_PER_MESSAGE));
        self.refused = self.refused.saturating_add(wanted.saturating_sub(taken));
        taken
    }
}

/// The per-peer rate limiter.
pub(crate) struct Admission {
    /// `None` if rate limits are off.
    buckets: Option<LruCache<PeerId, Bucket>>,
    /// Peers that had a whole burst of messages refused before their bucket could refill.
    flooding: HashSet<PeerId>,
    accepted: u64,
}

impl Admission {
    /// `limited`: whether peers are rate-limited.
    pub(crate) fn new(limited: bool) -> Self {
        Self { buckets: limited.then(|| LruCache::new(MAX_BUCKETS)), flooding: HashSet::new(), accepted: 0 }
    }

    /// Credits every peer with one accepted message.
    pub(crate) const fn note_accepted(&mut self) {
        self.accepted += 1;
    }

    /// Counts a message against the peer's rate limit; `false` if exceeded.
    pub(crate) fn admits(&mut self, peer: &PeerId, topics: usize, now: Instant) -> bool {
        let Some(buckets) = &mut self.buckets else { return true };
        let allowance = Allowance::for_topics(topics);
        let bucket = buckets.get_or_insert_mut(*peer, || Bucket::full(allowance, now));
        let earned = self.accepted - std::mem::replace(&mut bucket.accepted, self.accepted);
        bucket.credit = bucket.credit.saturating_add(earned.saturating_mul(CREDIT_PER_MESSAGE));
        let taken = bucket.take(1, allowance, now);
        if bucket.refused >= allowance.burst {
            bucket.refused = 0;
            self.flooding.insert(*peer);
        }
        taken == 1
    }

    /// The peers that flooded us since the last call.
    pub(crate) fn take_flooding(&mut self) -> HashSet<PeerId> {
        std::mem::take(&mut self.flooding)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    const MAIN_NETWORK: u64 = 1783;

    /// How many of so many messages pass while we are on one topic.
    fn admitted(admission: &mut Admission, peer: PeerId, number: u64, now: Instant) -> usize {
        (0..number).filter(|_| admission.admits(&peer, 1, now)).count()
    }

    #[test]
    fn a_peer_that_brings_three_times_the_whole_network_for_ever_loses_nothing() {
        let (mut now, allowance) = (Instant::now(), Allowance::for_topics(128));
        let mut bucket = Bucket::full(allowance, now);
        for _ in 0..600 {
            // All of a slot at its start.
            assert_eq!(bucket.take(12 * 3 * MAIN_NETWORK, allowance, now), 12 * 3 * MAIN_NETWORK);
            now += Duration::from_secs(12);
        }
        // And after a minute in which nothing came through, all of it.
        now += Duration::from_secs(60);
        assert_eq!(bucket.take(60 * MAIN_NETWORK, allowance, now), 60 * MAIN_NETWORK);
        // A node on one subnet lets a quarter of the whole network pass on it.
        assert!(Allowance::for_topics(1).per_second > MAIN_NETWORK / 4);
    }

    #[test]
    fn what_a_peer_may_bring_comes_back_to_the_microsecond() {
        let (now, allowance) = (Instant::now(), Allowance { per_second: 500, burst: 10 });
        let mut bucket = Bucket::full(allowance, now);
        assert_eq!(bucket.take(11, allowance, now), 10);
        for step in 1..=2000 {
            let taken = bucket.take(1, allowance, now + Duration::from_micros(step));
            assert_eq!(taken, u64::from(step == 2000), "{step}");
        }
    }

    #[test]
    fn a_burst_passes_and_as_much_again_is_a_flood() {
        let mut admission = Admission::new(true);
        let (flooder, other, now) = (PeerId::random(), PeerId::random(), Instant::now());
        let burst = Allowance::for_topics(1).burst;
        assert_eq!(admitted(&mut admission, flooder, burst, now), 11_000);
        assert_eq!(admitted(&mut admission, flooder, burst - 1, now), 0);
        assert!(admission.take_flooding().is_empty());
        assert_eq!(admitted(&mut admission, flooder, 1, now), 0);
        assert_eq!(admission.take_flooding(), HashSet::from([flooder]));
        assert!(admission.take_flooding().is_empty());
        assert_eq!(admitted(&mut admission, other, burst, now), 11_000);
    }

    #[test]
    fn a_pause_forgives_and_a_slow_line_is_no_flood() {
        let mut admission = Admission::new(true);
        let (peer, mut now, burst) = (PeerId::random(), Instant::now(), Allowance::for_topics(1).burst);
        for _ in 0..3 {
            admitted(&mut admission, peer, 2 * burst - 1, now);
            now += Duration::from_secs(BURST_SECONDS);
        }
        assert!(admission.take_flooding().is_empty());
    }

    #[test]
    fn where_nothing_is_limited_everything_passes() {
        let mut admission = Admission::new(false);
        let (peer, now) = (PeerId::random(), Instant::now());
        assert_eq!(admitted(&mut admission, peer, 100_000, now), 100_000);
        assert!(admission.take_flooding().is_empty());
    }
}
