//! Remembers how one beacon node has lately answered each kind of call, since its sync report may look well
//! while other routes fail or hang.
//!
//! A node is *late* for a call whose last request took too long: no such request waits for it beside a node
//! that has answered. It *fails* a call that it left unanswered twice in a row, and then counts as down for
//! that call.
//!
//! **Bound**: one entry for each kind of call.

use crate::http::call::Call;
use crate::http::error::CallError;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// A single failure may be a hiccup.
const FAILURES_IN_A_ROW: u32 = 2;

/// Attestation data that keep taking so many times the max wait are reported as too slow.
const FAR_TOO_SLOW: u32 = 4;

/// A call that a beacon node keeps leaving unanswered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Unanswered {
    /// The call.
    pub call: Call,
    /// Its last failure, or how long it took.
    pub why: String,
    /// When its last request ended.
    pub at: Instant,
}

#[derive(Debug)]
struct Route {
    asked_at: Instant,
    is_late: bool,
    /// The times of the last two requests, as far as they were far too slow.
    slow: [Option<Duration>; 2],
    failures: u32,
    last_failure: Option<CallError>,
}

/// The recent results of one node's calls.
#[derive(Debug)]
pub(crate) struct Routes {
    /// How long a result counts. A node that is asked last may not be asked again before that.
    memory: Duration,
    routes: BTreeMap<Call, Route>,
}

impl Routes {
    pub const fn new(memory: Duration) -> Self {
        Self { memory, routes: BTreeMap::new() }
    }

    /// Records how long a request took. After `max_wait` it was late.
    pub fn note_pace(&mut self, call: Call, took: Duration, max_wait: Duration) {
        let route = self.asked(call);
        let is_slow = call == Call::AttestationData && took > max_wait.saturating_mul(FAR_TOO_SLOW);
        route.is_late = took > max_wait;
        route.slow = [route.slow[1], is_slow.then_some(took)];
    }

    /// Records that a request which is still under way is late.
    pub fn note_overdue(&mut self, call: Call) {
        self.asked(call).is_late = true;
    }

    /// A node that gives attestation data again counted as down, so it begins anew like one that was.
    pub fn note_answer(&mut self, call: Call) {
        if call == Call::AttestationData && self.fails(call) {
            self.routes.retain(|other, _| *other == call);
        }
        let route = self.asked(call);
        route.failures = 0;
        route.last_failure = None;
    }

    /// Records a response that was not read, which shows nothing of a node that sends garbage.
    pub fn note_unread_answer(&mut self, call: Call) {
        if !matches!(self.asked(call).last_failure, Some(CallError::Malformed(_))) {
            self.note_answer(call);
        }
    }

    pub fn note_failure(&mut self, call: Call, error: &CallError) {
        let route = self.asked(call);
        route.failures = route.failures.saturating_add(1);
        route.last_failure = Some(error.clone());
    }

    /// Forgets everything, for a node that was down, syncing or optimistic.
    pub fn clear(&mut self) {
        self.routes.clear();
    }

    pub fn is_late(&self, call: Call) -> bool {
        self.recent(call).is_some_and(|route| route.is_late)
    }

    pub fn fails(&self, call: Call) -> bool {
        self.failure(call).is_some()
    }

    /// The calls that the node fails or answers far too slowly, of those that duties need.
    pub fn unanswered(&self) -> Vec<Unanswered> {
        let needed = self.routes.iter().filter(|(call, _)| call.shows_illness());
        needed
            .filter_map(|(&call, route)| {
                Some(Unanswered { call, why: self.complaint(call)?, at: route.asked_at })
            })
            .collect()
    }

    fn complaint(&self, call: Call) -> Option<String> {
        match (self.failure(call), self.recent(call)?.slow) {
            (Some(error), _) => Some(error.to_string()),
            (None, [Some(_), Some(took)]) => Some(format!("too slow: {} ms", took.as_millis())),
            (None, _) => None,
        }
    }

    fn failure(&self, call: Call) -> Option<&CallError> {
        self.recent(call).filter(|route| route.failures >= FAILURES_IN_A_ROW)?.last_failure.as_ref()
    }

    fn recent(&self, call: Call) -> Option<&Route> {
        self.routes.get(&call).filter(|route| route.asked_at.elapsed() < self.memory)
    }

    fn asked(&mut self, call: Call) -> &mut Route {
        let asked_at = Instant::now();
        let unknown = Route { asked_at, is_late: false, slow: [None; 2], failures: 0, last_failure: None };
        let route = self.routes.entry(call).or_insert(unknown);
        route.asked_at = asked_at;
        route
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALL: Call = Call::AttestationData;
    const MEMORY: Duration = Duration::from_secs(768);

    fn failed_twice(error: &CallError) -> Routes {
        let mut routes = Routes::new(MEMORY);
        routes.note_failure(CALL, error);
        assert!(!routes.fails(CALL));
        routes.note_failure(CALL, error);
        routes
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_answer_to_the_same_call_ends_its_failure() {
        let mut routes = failed_twice(&CallError::Timeout);
        routes.note_answer(Call::Syncing);
        let timed_out = Unanswered { call: CALL, why: "request timed out".into(), at: Instant::now() };
        assert_eq!(routes.unanswered(), [timed_out]);
        routes.note_unread_answer(CALL);
        assert!(!routes.fails(CALL));
    }

    #[test]
    fn other_failures_end_only_when_attestation_data_come_back() {
        let mut routes = failed_twice(&CallError::Timeout);
        for is_kept in [false, true] {
            routes.note_failure(Call::Validators, &CallError::Timeout);
            routes.note_failure(Call::Validators, &CallError::Timeout);
            routes.note_answer(CALL);
            assert_eq!(routes.fails(Call::Validators), is_kept);
        }
    }

    #[test]
    fn garbage_ends_only_with_a_response_that_was_read() {
        let mut routes = failed_twice(&CallError::malformed("no JSON"));
        routes.note_unread_answer(CALL);
        assert!(routes.fails(CALL));
        routes.note_answer(CALL);
        assert!(!routes.fails(CALL));
    }

    #[test]
    fn a_slow_node_is_late_at_once_and_named_when_it_is_far_too_slow_twice() {
        let mut routes = Routes::new(MEMORY);
        let mut after = |millis| {
            routes.note_pace(CALL, Duration::from_millis(millis), Duration::from_millis(500));
            assert!(!routes.fails(CALL));
            (routes.is_late(CALL), routes.unanswered().pop().map(|one| one.why))
        };
        assert_eq!(after(2_000), (true, None));
        assert_eq!(after(3_000), (true, None));
        assert_eq!(after(2_500), (true, Some("too slow: 2500 ms".into())));
        assert_eq!(after(500), (false, None));
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_is_not_asked_gets_one_new_chance() {
        let mut routes = failed_twice(&CallError::Timeout);
        routes.note_overdue(CALL);
        assert!(routes.is_late(CALL) && !routes.is_late(Call::Header));
        tokio::time::advance(MEMORY).await;
        assert!(!routes.fails(CALL) && !routes.is_late(CALL));
        routes.note_failure(CALL, &CallError::Timeout);
        assert!(routes.fails(CALL));
    }
}
