//! Throttles the requests of a background read.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, sleep_until};

/// How often `is_busy` is polled while requests wait.
const BUSY_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Turns missed by up to this long can still be used, since timers are too coarse for high rates.
const SLACK: Duration = Duration::from_millis(100);

/// Returns `true` while more urgent work needs the execution clients.
pub type IsBusy = Arc<dyn Fn() -> bool + Send + Sync>;

/// A request rate limiter, shared among clients.
pub struct Pacer {
    per_second: Option<NonZeroU32>,
    is_busy: IsBusy,
    next_turn: Mutex<Instant>,
}

impl Pacer {
    /// Allows `per_second` calls, counting each call of a batch as providers do; none while `is_busy`.
    #[must_use]
    pub fn new(per_second: Option<NonZeroU32>, is_busy: IsBusy) -> Self {
        Self { per_second, is_busy, next_turn: Instant::now().into() }
    }

    /// Waits until `calls` calls may be sent.
    pub(crate) async fn admit(&self, calls: usize) {
        let turn = self.take_turn(calls, Instant::now());
        if turn > Instant::now() {
            sleep_until(turn).await;
        }
        while (self.is_busy)() {
            sleep(BUSY_POLL_INTERVAL).await;
        }
    }

    fn take_turn(&self, calls: usize, now: Instant) -> Instant {
        let Some(per_second) = self.per_second else { return now };
        let mut next = self.next_turn.lock();
        let turn = now.checked_sub(SLACK).unwrap_or(now).max(*next);
        *next = turn + Duration::from_secs(calls as u64) / per_second.get();
        turn
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_call_of_a_batch_takes_a_turn_and_a_pause_saves_none_up() {
        let pacer = Pacer::new(NonZeroU32::new(50), Arc::new(|| false));
        let start = *pacer.next_turn.lock();
        let turn = |calls, at| (pacer.take_turn(calls, start + Duration::from_secs(at)) - start).as_millis();
        assert_eq!([turn(100, 0), turn(1, 0), turn(1, 1)], [0, 2_000, 2_020]);
        assert_eq!([turn(100, 60), turn(1, 60)], [59_900, 61_900]);
    }
}
