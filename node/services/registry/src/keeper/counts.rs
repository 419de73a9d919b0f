//! What the registry has done since the process began, for metrics.
//!
//! **Bound**: one entry for each event of the contract and for each JSON-RPC method in use.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use types::Root;
use types::timings::Timings;

/// Counts since the process began.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    /// Valid contract events that were committed, by the contract's event name.
    pub applied: BTreeMap<&'static str, u64>,
    /// Committed events that broke a rule, by event name.
    pub skipped: BTreeMap<&'static str, u64>,
    /// Durations of the requests to execution clients, by JSON-RPC method. A batch is one request.
    pub requests: BTreeMap<&'static str, Timings>,
}

/// Events of a range, by first topic and whether they were skipped.
pub(crate) type Tally = BTreeMap<(Root, bool), u64>;

/// Shared [`Counts`].
#[derive(Clone)]
pub(crate) struct Counter {
    events: Arc<Mutex<Counts>>,
    requests: execution::Counter,
}

impl Counter {
    pub(crate) fn new(requests: execution::Counter) -> Self {
        Self { events: Arc::default(), requests }
    }

    pub(crate) fn counts(&self) -> Counts {
        Counts { requests: self.requests.requests(), ..self.events.lock().clone() }
    }

    pub(crate) fn events(&self, tally: &Tally) {
        let mut counts = self.events.lock();
        for ((topic, is_skipped), more) in tally {
            let Some((_, name)) = contracts_abi::known_topics().find(|(known, _)| known == topic) else {
                continue;
            };
            let by_name = if *is_skipped { &mut counts.skipped } else { &mut counts.applied };
            let count = by_name.entry(name).or_default();
            *count = count.saturating_add(*more);
        }
    }
}
