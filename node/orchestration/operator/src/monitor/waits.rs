//! Measures calls that can hang without returning an error, such as disk writes.
//!
//! **Bound**: the running calls, whose number their callers limit, and the last [`KEPT`] finished ones.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Number of finished calls whose start and end times a [`CallTimer`] keeps. This exceeds the number of calls
/// in a slot with one batch of attestations.
const KEPT: usize = 64;

/// Times the running and recently finished calls to one dependency, such as the disk. Clones share the data.
#[derive(Debug, Clone, Default)]
pub(crate) struct CallTimer(Arc<Mutex<CallTimes>>);

/// The start and end times of the calls to one dependency (such as the disk) that a [`CallTimer`] measures.
#[derive(Debug, Default)]
struct CallTimes {
    /// The start times of the running calls, keyed by sequence number.
    running: BTreeMap<u64, Instant>,
    begun: u64,
    /// The start and end times of finished calls, latest first.
    ended: VecDeque<(Instant, Instant)>,
}

/// A handle for a call that is being timed. Dropping it records the end of the call.
pub(crate) struct RunningCall {
    timer: CallTimer,
    number: u64,
}

impl CallTimer {
    /// Starts to time a call, which ends when the returned guard is dropped.
    pub(crate) fn start_call(&self) -> RunningCall {
        let mut calls = self.0.lock();
        let number = calls.begun.wrapping_add(1);
        calls.begun = number;
        calls.running.insert(number, Instant::now());
        RunningCall { timer: self.clone(), number }
    }

    /// Returns how long the oldest running call has taken so far.
    pub(crate) fn oldest_call_age(&self) -> Duration {
        self.0.lock().running.values().next().map(|since| since.elapsed()).unwrap_or_default()
    }

    /// Returns the age of the oldest running call, excluding the time spent in calls that the timer `inner`
    /// measures (such as etcd requests within a database write).
    pub(crate) fn oldest_call_age_excluding(&self, inner: &Self) -> Duration {
        let since = self.0.lock().running.values().next().copied();
        let now = Instant::now();
        since.map(|since| duration_excluding((since, now), &inner.call_intervals(now))).unwrap_or_default()
    }

    /// Returns the longest duration among the calls that are running or ended within the last `within`, not
    /// counting the time during which a call of `inner` was running.
    ///
    /// A call timed by `inner` may be nested in the measured call, or ahead of it in a queue. The calls timed
    /// by `inner` must not overlap each other.
    pub(crate) fn longest_call_excluding(&self, inner: &Self, within: Duration) -> Option<Duration> {
        let now = Instant::now();
        let inner = inner.call_intervals(now);
        let calls = self.call_intervals(now);
        let recent = calls.into_iter().filter(|(_, end)| now.saturating_duration_since(*end) <= within);
        recent.map(|span| duration_excluding(span, &inner)).max()
    }

    /// Returns the start and end time of every known call. Running calls end at `now`.
    fn call_intervals(&self, now: Instant) -> Vec<(Instant, Instant)> {
        let calls = self.0.lock();
        calls.ended.iter().copied().chain(calls.running.values().map(|since| (*since, now))).collect()
    }

    /// Returns the longest duration among the calls that are running or ended within the last `within`, if
    /// there are any.
    pub(crate) fn longest_call(&self, within: Duration) -> Option<Duration> {
        let calls = self.0.lock();
        let now = Instant::now();
        let ended = calls.ended.iter().take_while(|(_, at)| now.saturating_duration_since(*at) <= within);
        let running = calls.running.values().next().map(|since| now.saturating_duration_since(*since));
        ended.map(|(since, at)| at.saturating_duration_since(*since)).chain(running).max()
    }
}

/// Returns the length of a time span, minus its overlap with `others`.
fn duration_excluding((begin, end): (Instant, Instant), others: &[(Instant, Instant)]) -> Duration {
    let shared = others.iter().map(|(from, to)| end.min(*to).saturating_duration_since(begin.max(*from)));
    shared.fold(end.saturating_duration_since(begin), Duration::saturating_sub)
}

impl Drop for RunningCall {
    fn drop(&mut self) {
        let mut calls = self.timer.0.lock();
        if let Some(since) = calls.running.remove(&self.number) {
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
        let before = inner.start_call();
        tokio::time::sleep(second * 5).await;
        let _queued = outer.start_call();
        tokio::time::sleep(second * 7).await;
        drop(before);
        tokio::time::sleep(second * 2).await;
        let _own = inner.start_call();
        tokio::time::sleep(second * 3).await;
        assert_eq!(outer.oldest_call_age_excluding(&inner), second * 2);
        assert_eq!(outer.longest_call_excluding(&inner, second), Some(second * 2));
    }

    #[tokio::test(start_paused = true)]
    async fn a_call_that_hangs_shows_before_it_ends_and_says_nothing_of_later_times() {
        let (waits, long) = (CallTimer::default(), Duration::from_secs(30));
        let hanging = waits.start_call();
        tokio::time::sleep(long).await;
        drop(waits.start_call());
        assert_eq!((waits.oldest_call_age(), waits.longest_call(long)), (long, Some(long)));
        drop(hanging);
        assert_eq!((waits.oldest_call_age(), waits.longest_call(long)), (Duration::ZERO, Some(long)));
        tokio::time::sleep(long * 2).await;
        assert_eq!(waits.longest_call(long), None);
        (0..KEPT).for_each(|_| drop(waits.start_call()));
        assert_eq!(waits.longest_call(Duration::MAX), Some(Duration::ZERO));
    }
}
