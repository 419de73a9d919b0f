//! Repeats a request whose answer may come a moment later.
//!
//! **Bound**: the pauses double up to a limit, and no attempt begins after the deadline, which for a duty is
//! at most a slot away. Close to the deadline they shrink again, so that the last attempt is still of use.

use std::time::Duration;

use common::Backoff;
use common::time::unix_millis;
use tokio::time::{Instant, sleep};
use types::rules::Timetable;

/// The pauses between the attempts of one request, and their deadline.
pub(crate) struct Retry {
    backoff: Backoff,
    shortest: Duration,
    end: Instant,
}

impl Retry {
    /// For a read that a duty waits for, until `end` in Unix milliseconds.
    pub(crate) fn of_read(times: Timetable, end: u64) -> Self {
        Self::new(Backoff::new(times.retry_pause(), times.max_read_retry_pause()), time_until(times, end))
    }

    /// For a submission, until `end` in Unix milliseconds.
    pub(crate) fn of_submission(times: Timetable, end: u64) -> Self {
        Self::new(Backoff::new(times.retry_pause(), times.max_submit_retry_pause()), time_until(times, end))
    }

    /// With equal pauses, for the duration of `time`.
    pub(crate) fn every(pause: Duration, time: Duration) -> Self {
        Self::new(Backoff::new(pause, pause), time)
    }

    fn new(backoff: Backoff, time: Duration) -> Self {
        Self { backoff, shortest: backoff.pause(), end: Instant::now() + time }
    }

    /// Moves the deadline to `time` from now, unless it is sooner already.
    pub(crate) fn end_within(&mut self, time: Duration) {
        self.end = self.end.min(Instant::now() + time);
    }

    /// Waits for the next attempt. Returns `false` at once if there is no time for another.
    pub(crate) async fn pause(&mut self) -> bool {
        let longest = self.end.saturating_duration_since(Instant::now()) / 2;
        if longest < self.shortest {
            return false;
        }
        sleep(self.backoff.failed().min(longest)).await;
        true
    }

    /// Calls `ask` at least once, and again until an answer `is_final` or the time is up. Returns the last
    /// answer.
    pub(crate) async fn run<T, F: Future<Output = T>>(
        mut self,
        ask: impl Fn() -> F,
        is_final: impl Fn(&T) -> bool,
    ) -> T {
        loop {
            let answer = ask().await;
            if is_final(&answer) || !self.pause().await {
                return answer;
            }
        }
    }
}

/// Returns the time until `end` in Unix milliseconds, but at most a slot: the clock may have been set back.
pub(crate) fn time_until(times: Timetable, end: u64) -> Duration {
    Duration::from_millis(end.saturating_sub(unix_millis())).min(times.slot())
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::future::ready;

    use super::*;

    /// The milliseconds at which a request is made that fails so many times.
    async fn attempts(retry: Retry, failures: usize) -> Vec<u128> {
        let began = Instant::now();
        let made = RefCell::new(Vec::new());
        let ask = || {
            made.borrow_mut().push(began.elapsed().as_millis());
            ready(made.borrow().len())
        };
        retry.run(ask, |count| *count > failures).await;
        made.into_inner()
    }

    fn times() -> Timetable {
        Timetable::new(Duration::from_secs(12))
    }

    #[tokio::test(start_paused = true)]
    async fn the_pauses_grow_until_the_answer_comes() {
        assert_eq!(attempts(Retry::of_read(times(), u64::MAX), 0).await, [0]);
        assert_eq!(attempts(Retry::of_read(times(), u64::MAX), 5).await, [0, 100, 300, 700, 1_200, 1_700]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_attempts_are_few_and_the_last_comes_just_before_the_deadline() {
        let made = attempts(Retry::of_submission(times(), u64::MAX), usize::MAX).await;
        assert!(made.len() <= 18 && (11_800..12_000).contains(made.last().unwrap()), "{made:?}");
        assert_eq!(attempts(Retry::of_submission(times(), 0), usize::MAX).await, [0], "too late for more");
    }
}
