//! Holds back the requests of a reading that nobody waits for.

use std::num::NonZeroU32;
use std::sync::Arc;
use std::time::Duration;

use common::sync::Mutex;
use tokio::time::{Instant, sleep, sleep_until};

/// Between two looks at whether the clients are needed.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Turns that passed unused for so long can still be taken: timers are coarser than a quick pace.
const SLACK: Duration = Duration::from_millis(100);

/// Whether the clients are needed for something more important right now.
pub type IsBusy = Arc<dyn Fn() -> bool + Send + Sync>;

/// The pace of all requests to the clients that have it.
pub struct Pacer {
    per_second: Option<NonZeroU32>,
    is_busy: IsBusy,
    next_turn: Mutex<Instant>,
}

impl Pacer {
    /// At most so many calls a second, each of a batch counted as providers do; and none while `is_busy`.
    #[must_use]
    pub fn new(per_second: Option<NonZeroU32>, is_busy: IsBusy) -> Self {
        Self { per_second, is_busy, next_turn: Instant::now().into() }
    }

    /// Waits until so many calls may be sent.
    pub(crate) async fn admit(&self, calls: usize) {
        let turn = self.take_turn(calls, Instant::now());
        if turn > Instant::now() {
            sleep_until(turn).await;
        }
        while (self.is_busy)() {
            sleep(LOOK_EVERY).await;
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
