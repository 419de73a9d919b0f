//! Asks one node for its version now and then, for the sake of the date of its answer: at the moment that tells most about our clock
//! ([`OffsetEstimate::next_sample_time`](crate::http::clock_offset::OffsetEstimate::next_sample_time)). Once a second until little is left to be told or more questions do not help, and every ten seconds then.
//! The result of the request is ignored: the health of the node is judged by its probes.

use crate::http::call::{Budgets, Call};
use crate::http::clock_offset::FEWEST;
use crate::http::error::CallError;
use crate::node::Node;
use crate::node::state;
use common::time::unix_micros;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// Between two questions, while much is open.
const SEARCHING: Duration = Duration::from_secs(1);
/// Between two questions, when it is known well enough.
const KNOWING: Duration = Duration::from_secs(10);
/// Well enough.
const FINE_MICROS: u64 = 10_000;

/// Questions of one search. Each halves the error, down to the time of the round trip: that of a distant node never gets fine.
const SEARCH: u32 = 16;

/// How soon to ask again.
#[derive(Debug, Default)]
struct Pace {
    asked: u32,
    last_error: Option<u64>,
}

impl Pace {
    fn pause(&mut self, error_micros: Option<u64>) -> Duration {
        let error = error_micros.unwrap_or(u64::MAX);
        // What was known is void: a clock was set.
        if self.last_error.replace(error).is_some_and(|last| error / 4 > last) {
            self.asked = 0;
        }
        if error <= FINE_MICROS || self.asked >= SEARCH {
            return KNOWING;
        }
        self.asked = self.asked.saturating_add(1);
        SEARCHING
    }
}

/// Samples the node's clock for ever.
pub(crate) async fn keep_time(budgets: Budgets, node: Arc<Node>) {
    let mut pace = Pace::default();
    loop {
        node.until_usable().await;
        sleep(pace.pause(node.http.clock_offset().map(|offset| offset.error_micros))).await;
        let wait = node.http.next_sample_time().saturating_sub(unix_micros());
        sleep(Duration::from_micros(wait)).await;
        sample(&budgets, &node).await;
    }
}

/// Asks without a pause until there are enough dates to say something.
pub(crate) async fn complete(budgets: &Budgets, node: &Node) {
    for _ in 0..FEWEST {
        if node.http.clock_offset().is_some() || !sample(budgets, node).await {
            return;
        }
    }
}

/// False if the node was not heard.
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
        let mut quick = |error| (0..100).filter(|_| pace.pause(error) == SEARCHING).count();
        assert_eq!(quick(Some(40_000)), 16, "a distant node");
        assert_eq!(quick(Some(50_000)), 0);
        assert_eq!(quick(None), 16);
        assert_eq!(quick(Some(2_000)), 0);
    }
}
