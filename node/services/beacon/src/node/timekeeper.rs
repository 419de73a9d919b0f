//! Samples a beacon node's `Date` header with version requests, timed to tell the most about our clock
//! ([`OffsetEstimate::next_sample_time`](crate::http::clock_offset::OffsetEstimate::next_sample_time)): once
//! a second until the estimate is precise or stops improving, then every ten seconds. The result of the
//! request is ignored: the health of the node is judged by its probes.

use crate::http::call::{Budgets, Call};
use crate::http::clock_offset::MIN_SAMPLES;
use crate::http::error::CallError;
use crate::node::Node;
use crate::node::state;
use common::time::unix_micros;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Sample interval while the error is large.
const FAST_INTERVAL: Duration = Duration::from_secs(1);
/// Sample interval once the estimate has converged.
const SLOW_INTERVAL: Duration = Duration::from_secs(10);
/// Error goal.
const TARGET_ERROR_MICROS: u64 = 10_000;

/// Maximum fast samples in a row. Each halves the error, but only down to the round trip, which is long for a
/// distant node.
const MAX_FAST_SAMPLES: u32 = 16;

/// Sampling schedule.
#[derive(Debug, Default)]
struct Pace {
    asked: u32,
    last_error: Option<u64>,
}

impl Pace {
    fn pause(&mut self, error_micros: Option<u64>) -> Duration {
        let error = error_micros.unwrap_or(u64::MAX);
        // The error jumped, so a clock was set.
        if self.last_error.replace(error).is_some_and(|last| error / 4 > last) {
            self.asked = 0;
        }
        if error <= TARGET_ERROR_MICROS || self.asked >= MAX_FAST_SAMPLES {
            return SLOW_INTERVAL;
        }
        self.asked = self.asked.saturating_add(1);
        FAST_INTERVAL
    }
}

/// Samples the node's clock forever.
pub(crate) async fn watch_clock(budgets: Budgets, node: Arc<Node>) {
    let mut pace = Pace::default();
    loop {
        node.until_usable().await;
        sleep(pace.pause(node.http.clock_offset().map(|offset| offset.error_micros))).await;
        let wait = node.http.next_sample_time().saturating_sub(unix_micros());
        sleep(Duration::from_micros(wait)).await;
        sample(&budgets, &node).await;
    }
}

/// Samples without a pause until there is a clock offset estimate.
pub(crate) async fn sample_until_known(budgets: &Budgets, node: &Node) {
    for _ in 0..MIN_SAMPLES {
        if node.http.clock_offset().is_some() || !sample(budgets, node).await {
            return;
        }
    }
}

/// `false` if no response came.
async fn sample(budgets: &Budgets, node: &Node) -> bool {
    let deadline = Instant::now() + budgets.of(Call::Version).total;
    matches!(node.http.send(&state::version_request(), deadline).await, Ok(_) | Err(CallError::Status { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_search_that_cannot_succeed_ends_and_begins_again_when_a_clock_was_set() {
        let mut pace = Pace::default();
        let mut quick = |error| (0..100).filter(|_| pace.pause(error) == FAST_INTERVAL).count();
        assert_eq!(quick(Some(40_000)), 16, "a distant node");
        assert_eq!(quick(Some(50_000)), 0);
        assert_eq!(quick(None), 16);
        assert_eq!(quick(Some(2_000)), 0);
    }
}
