//! How long calls take that may hang without an error, as a write to a disk.
//!
//! **Bound**: the calls that are under way, which their callers bound, and the last [`KEPT`] that have ended.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// Those of three slots with one batch of votes each.
const KEPT: usize = 6;

/// Shared by its clones.
#[derive(Debug, Clone, Default)]
pub(crate) struct Waits(Arc<Mutex<Calls>>);

#[derive(Debug, Default)]
struct Calls {
    /// By the order in which they began.
    running: BTreeMap<u64, Instant>,
    begun: u64,
    ended: VecDeque<Duration>,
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

    /// The longest of the calls that are under way or have ended last.
    pub(crate) fn longest(&self) -> Duration {
        let oldest = self.oldest();
        self.lock().ended.iter().copied().fold(oldest, Duration::max)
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
            calls.ended.push_front(since.elapsed());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_call_that_hangs_shows_before_it_ends_and_is_forgotten_after_quick_ones() {
        let (waits, long) = (Waits::default(), Duration::from_secs(30));
        let hanging = waits.begin();
        tokio::time::sleep(long).await;
        drop(waits.begin());
        assert_eq!((waits.oldest(), waits.longest()), (long, long));
        drop(hanging);
        assert_eq!((waits.oldest(), waits.longest()), (Duration::ZERO, long));
        (0..KEPT).for_each(|_| drop(waits.begin()));
        assert_eq!(waits.longest(), Duration::ZERO);
    }
}
