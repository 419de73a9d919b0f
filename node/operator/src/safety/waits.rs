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
pub(crate) struct Waits(Arc<Mutex<Calls>>);

#[derive(Debug, Default)]
struct Calls {
    /// By the order in which they began.
    running: BTreeMap<u64, Instant>,
    begun: u64,
    /// When each ended, and how long it took.
    ended: VecDeque<(Instant, Duration)>,
}

/// A call that is under way until this is dropped.
pub(crate) struct Wait(Waits, u64);

impl Waits {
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

    /// The longest of the calls that are under way or have ended within this time; `None` if there is none.
    pub(crate) fn longest(&self, within: Duration) -> Option<Duration> {
        let (calls, now) = (self.lock(), Instant::now());
        let ended = calls.ended.iter().take_while(|(at, _)| now.saturating_duration_since(*at) <= within);
        let running = calls.running.values().next().map(|since| now.saturating_duration_since(*since));
        ended.map(|(_, took)| *took).chain(running).max()
    }

    // The lock is held for plain map operations that do not panic half-way.
    fn lock(&self) -> MutexGuard<'_, Calls> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        let mut calls = self.0.lock();
        if let Some(since) = calls.running.remove(&self.1) {
            calls.ended.truncate(KEPT.saturating_sub(1));
            calls.ended.push_front((Instant::now(), since.elapsed()));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_call_that_hangs_shows_before_it_ends_and_says_nothing_of_later_times() {
        let (waits, long) = (Waits::default(), Duration::from_secs(30));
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
