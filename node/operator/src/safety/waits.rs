//! How long calls take that may hang without an error, as a write to a disk.
//!
//! **Bound**: the calls that are under way, which their callers bound, and the last [`KEPT`] that have ended.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// More than a slot has with one batch of votes.
const KEPT: usize = 64;

/// Shared by its clones.
#[derive(Debug, Clone, Default)]
pub(crate) struct CallTimer(Arc<Mutex<Calls>>);

#[derive(Debug, Default)]
struct Calls {
    /// By the order in which they began.
    running: BTreeMap<u64, Instant>,
    begun: u64,
    /// When each began and ended, the latest first.
    ended: VecDeque<(Instant, Instant)>,
}

/// A call that is under way until this is dropped.
pub(crate) struct Wait(CallTimer, u64);

impl CallTimer {
    pub(crate) fn begin(&self) -> Wait {
        let mut calls = self.lock();
        let number = calls.begun.wrapping_add(1);
        calls.begun = number;
        calls.running.insert(number, Instant::now());
        Wait(self.clone(), number)
    }

    /// For how long the oldest call has been under way.
    pub(crate) fn oldest(&self) -> Duration {
        self.lock().running.values().next().map(|since| since.elapsed()).unwrap_or_default()
    }

    /// As [`Self::oldest`], less the time in which a call of `inner` ran.
    pub(crate) fn oldest_without(&self, inner: &Self) -> Duration {
        let (since, now) = (self.lock().running.values().next().copied(), Instant::now());
        since.map(|since| without((since, now), &inner.spans(now))).unwrap_or_default()
    }

    /// As [`Self::longest`], each less the time in which a call of `inner` ran: its own, or one that it queued behind. Those run one at a time.
    pub(crate) fn longest_without(&self, inner: &Self, within: Duration) -> Option<Duration> {
        let now = Instant::now();
        let inner = inner.spans(now);
        let recent =
            self.spans(now).into_iter().filter(|(_, end)| now.saturating_duration_since(*end) <= within);
        recent.map(|span| without(span, &inner)).max()
    }

    /// When each known call began and ended; one that is under way ends `now`.
    fn spans(&self, now: Instant) -> Vec<(Instant, Instant)> {
        let calls = self.lock();
        calls.ended.iter().copied().chain(calls.running.values().map(|since| (*since, now))).collect()
    }

    /// The longest of the calls that are under way or have ended within this time; `None` if there is none.
    pub(crate) fn longest(&self, within: Duration) -> Option<Duration> {
        let (calls, now) = (self.lock(), Instant::now());
        let ended = calls.ended.iter().take_while(|(_, at)| now.saturating_duration_since(*at) <= within);
        let running = calls.running.values().next().map(|since| now.saturating_duration_since(*since));
        ended.map(|(since, at)| at.saturating_duration_since(*since)).chain(running).max()
    }

    // The lock is held for plain map operations that do not panic half-way.
    fn lock(&self) -> MutexGuard<'_, Calls> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The length of a span, less what it shares with the others.
fn without((begin, end): (Instant, Instant), others: &[(Instant, Instant)]) -> Duration {
    let shared = others.iter().map(|(from, to)| end.min(*to).saturating_duration_since(begin.max(*from)));
    shared.fold(end.saturating_duration_since(begin), Duration::saturating_sub)
}

impl Drop for Wait {
    fn drop(&mut self) {
        let mut calls = self.0.lock();
        if let Some(since) = calls.running.remove(&self.1) {
            calls.ended.truncate(KEPT.saturating_sub(1));
            calls.ended.push_front((since, Instant::now()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_the_time_outside_the_inner_calls_is_a_calls_own() {
        let (outer, inner, second) = (CallTimer::default(), CallTimer::default(), Duration::from_secs(1));
        let before = inner.begin();
        tokio::time::sleep(second * 5).await;
        let _queued = outer.begin();
        tokio::time::sleep(second * 7).await;
        drop(before);
        tokio::time::sleep(second * 2).await;
        let _own = inner.begin();
        tokio::time::sleep(second * 3).await;
        assert_eq!(outer.oldest_without(&inner), second * 2);
        assert_eq!(outer.longest_without(&inner, second), Some(second * 2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_that_hangs_shows_before_it_ends_and_says_nothing_of_later_times() {
        let (waits, long) = (CallTimer::default(), Duration::from_secs(30));
        let hanging = waits.begin();
        tokio::time::sleep(long).await;
        drop(waits.begin());
        assert_eq!((waits.oldest(), waits.longest(long)), (long, Some(long)));
        drop(hanging);
        assert_eq!((waits.oldest(), waits.longest(long)), (Duration::ZERO, Some(long)));
        tokio::time::sleep(long * 2).await;
        assert_eq!(waits.longest(long), None);
        (0..KEPT).for_each(|_| drop(waits.begin()));
        assert_eq!(waits.longest(Duration::MAX), Some(Duration::ZERO));
    }
}
