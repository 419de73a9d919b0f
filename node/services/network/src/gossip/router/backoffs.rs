//! Backoffs: until when a peer is not grafted. They outlive the connection and this process, as the peer's
//! own record does.
//!
//! Their file has one line each: the end in Unix seconds, the peer, and the topic's name or `*`.

use std::num::NonZeroUsize;
use std::time::{Duration, Instant};

use libp2p::PeerId;
use lru::LruCache;

use super::Router;
use crate::gossip::params::PRUNE_BACKOFF;
use crate::topic::Topic;

/// For 256 peers per topic.
const MAX_BACKOFFS: NonZeroUsize = NonZeroUsize::new(32_768).unwrap();
/// Max saved; the newest win.
const MAX_SAVED: usize = 4096;
const ALL_TOPICS: &str = "*";

/// GRAFT backoffs by peer and topic. One without a topic covers all, and binds only us, not the peer.
pub(super) struct Backoffs {
    until: LruCache<(PeerId, Option<Topic>), Instant>,
    /// Counts the changes.
    version: u64,
}

impl Backoffs {
    pub(super) fn new() -> Self {
        Self { until: LruCache::sparse(MAX_BACKOFFS), version: 0 }
    }

    pub(super) fn extend(&mut self, peer: PeerId, topic: Option<Topic>, until: Instant) {
        let known = self.until.get_or_insert_mut((peer, topic), || until);
        *known = until.max(*known);
        self.version = self.version.wrapping_add(1);
    }

    /// Whether a backoff, plus `slack`, is still active.
    pub(super) fn holds(&self, peer: &PeerId, topic: Option<Topic>, slack: Duration, now: Instant) -> bool {
        self.until.peek(&(*peer, topic)).is_some_and(|until| now < *until + slack)
    }
}

impl Router {
    /// A counter of changes to the backoffs.
    pub(crate) const fn backoffs_version(&self) -> u64 {
        self.backoffs.version
    }

    /// Serialises the backoffs; `clock` is `now` as Unix time.
    pub(crate) fn saved_backoffs(&self, now: Instant, clock: Duration) -> String {
        let holding = self.backoffs.until.iter().filter(|(_, until)| **until > now);
        let line = |((peer, topic), until): (&(PeerId, Option<Topic>), &Instant)| {
            let end = (clock + until.saturating_duration_since(now)).as_secs() + 1;
            format!("{end} {peer} {}\n", topic.map_or(ALL_TOPICS, |topic| self.names.name(topic)))
        };
        holding.take(MAX_SAVED).map(line).collect()
    }

    /// Restores the backoffs of an earlier run. Malformed lines are skipped, and a wrong clock costs at most
    /// one backoff period.
    pub(crate) fn restore_backoffs(&mut self, text: &str, now: Instant, clock: Duration) {
        let parse = |line: &str| {
            let (end, rest) = line.split_once(' ')?;
            let (peer, name) = rest.split_once(' ')?;
            let topic = if name == ALL_TOPICS { None } else { Some(self.names.topic(name.as_bytes())?) };
            let left = Duration::from_secs(end.parse().ok()?).checked_sub(clock)?;
            Some((peer.parse::<PeerId>().ok()?, topic, now + left.min(PRUNE_BACKOFF)))
        };
        for (peer, topic, until) in text.lines().take(MAX_SAVED).filter_map(parse) {
            self.backoffs.extend(peer, topic, until);
        }
    }
}
