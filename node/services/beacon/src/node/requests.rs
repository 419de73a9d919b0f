//! How long the requests to one beacon node took, for metrics.
//!
//! **Bound**: [`MAX_KINDS`] combinations of call and status; a failure with a further one is counted under
//! status 0.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use types::timings::Timings;

const MAX_KINDS: usize = 128;

/// The labels of a request metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RequestKind {
    /// The name of the call.
    pub call: &'static str,
    /// The HTTP method.
    pub method: &'static str,
    /// The HTTP status of a failure, 0 if it had none; `None` for a success.
    pub failure: Option<u16>,
}

#[derive(Debug, Default)]
pub(crate) struct Requests(Mutex<BTreeMap<RequestKind, Timings>>);

impl Requests {
    pub fn note(&self, mut kind: RequestKind, took: Duration) {
        let mut all = self.0.lock();
        if all.len() >= MAX_KINDS && !all.contains_key(&kind) {
            kind.failure = kind.failure.and(Some(0));
        }
        all.entry(kind).or_default().observe(took);
    }

    pub fn all(&self) -> BTreeMap<RequestKind, Timings> {
        self.0.lock().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_answers_with_every_status_makes_a_bounded_number_of_series() {
        let requests = Requests::default();
        for status in 300..1_000 {
            requests.note(RequestKind { call: "spec", method: "GET", failure: Some(status) }, Duration::ZERO);
        }
        let all = requests.all();
        assert_eq!((all.len(), all.values().map(Timings::count).sum()), (MAX_KINDS + 1, 700_u64));
    }
}
