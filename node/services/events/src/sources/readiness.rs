//! Events of the node's readiness, and of outages of the journal.
//!
//! The log is in the journal, so an outage cannot be reported while it lasts. Changes are queued in memory,
//! and written with their own time when the journal is writable again.
//!
//! **Bound**: [`MAX_QUEUED`] changes are queued; the oldest drop out, counted by a `log.gap`.

use std::collections::VecDeque;
use std::sync::Arc;

use common::time::{unix_millis, unix_seconds};
use health::{Cause, Report};
use parking_lot::Mutex;
use types::OperatorId;

use crate::event::{Stored, rfc3339};
use crate::facts::{Fact, Gap, Outage, Readiness};
use crate::{EventLog, EventsError};

/// Most readiness changes queued in memory.
const MAX_QUEUED: usize = 256;

/// Reports the node's readiness, across journal outages. Clones share the queue.
#[derive(Clone, Default)]
pub struct ReadinessEvents(Arc<Mutex<PendingEvents>>);

#[derive(Default)]
struct PendingEvents {
    /// Start of the journal outage, in Unix milliseconds, and its cause.
    outage: Option<(u64, String)>,
    /// Readiness changes, oldest first; ready and not ready alternate.
    changes: VecDeque<ReadinessChange>,
    left_out: u64,
}

/// The node's readiness at a time.
struct ReadinessChange {
    /// Unix milliseconds.
    at: u64,
    operator: Option<OperatorId>,
    obstacles: Vec<Cause>,
}

impl ReadinessChange {
    fn new(at: u64, operator: Option<OperatorId>, health: &Report) -> Self {
        Self { at, operator, obstacles: health.obstacles().cloned().collect() }
    }
}

impl ReadinessEvents {
    /// Reports a change of the node's readiness. `failure` is why the journal takes no writes.
    ///
    /// # Errors
    /// The journal failed; a later call reports what this one could not.
    pub fn report(
        &self,
        log: &EventLog,
        operator: Option<OperatorId>,
        health: &Report,
        failure: Option<String>,
    ) -> Result<(), EventsError> {
        let (mut unwritten, now) = (self.0.lock(), unix_millis());
        unwritten.add(ReadinessChange::new(now, operator, health));
        if let Some(because) = failure {
            unwritten.outage.get_or_insert((now, because));
        }
        let done = unwritten.write(log, operator);
        if let Err(EventsError::Store(error)) = &done {
            unwritten.outage.get_or_insert_with(|| (now, error.to_string()));
        }
        done
    }
}

impl PendingEvents {
    fn add(&mut self, seen: ReadinessChange) {
        if self.changes.back().is_some_and(|last| last.obstacles.is_empty() == seen.obstacles.is_empty()) {
            return;
        }
        if self.changes.len() == MAX_QUEUED {
            self.changes.pop_front();
            self.left_out = self.left_out.saturating_add(1);
        }
        self.changes.push_back(seen);
    }

    /// Writes the queued events, dropping each once it is written.
    fn write(&mut self, log: &EventLog, operator: Option<OperatorId>) -> Result<(), EventsError> {
        if let Some((since, because)) = &self.outage {
            let (from, to) = (rfc3339(since / 1000), rfc3339(unix_seconds()));
            let fact = Fact::JournalOutage(Outage { operator, from, to, because: because.clone() });
            // A write that failed may have reached the disk, so each attempt has the same id.
            let event = Stored::new(log.id(format_args!("{}:{}:{since}", fact.kind(), log.name())), &fact)?;
            log.transact(|transaction| transaction.append(&event))?;
            self.outage = None;
        }
        if self.left_out > 0 {
            let because = "readiness changed too often while the journal was not writable".to_owned();
            let gap = Fact::LogGap(Gap { left_out: Some(self.left_out), because });
            log.transact(|transaction| transaction.report_local(&gap))?;
            self.left_out = 0;
        }
        while let Some(seen) = self.changes.front() {
            log.report_change(seen)?;
            self.changes.pop_front();
        }
        Ok(())
    }
}

impl EventLog {
    /// Reports a readiness change. Unlike [`ReadinessEvents`], it queues nothing on failure.
    #[cfg(test)]
    pub(crate) fn report_readiness(
        &self,
        operator: Option<OperatorId>,
        health: &Report,
    ) -> Result<(), EventsError> {
        self.report_change(&ReadinessChange::new(unix_millis(), operator, health))
    }

    fn report_change(&self, seen: &ReadinessChange) -> Result<(), EventsError> {
        type Reported = (Option<bool>, Option<OperatorId>);
        self.update_states(
            "node",
            [("ready", seen)],
            |transaction, _, seen, (was_ready, known): &mut Reported| {
                // At startup the operator id is not known yet.
                *known = seen.operator.or(*known);
                let is_ready = seen.obstacles.is_empty();
                if was_ready.replace(is_ready) != Some(is_ready) {
                    let fact = if is_ready { Fact::NodeReady } else { Fact::NodeNotReady };
                    let (because, not_ready_codes) =
                        seen.obstacles.iter().map(|one| (one.sentence.clone(), one.code.name())).unzip();
                    let fact = fact(Readiness { operator: *known, because, not_ready_codes });
                    let id = self.id(format_args!("{}:{}:{}", fact.kind(), self.name(), seen.at));
                    transaction
                        .append_repeatable(Stored { time: seen.at / 1000, ..Stored::new(id, &fact)? })?;
                }
                Ok(())
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use health::{Reason, Role, judge};

    use super::*;
    use crate::tests::Journal;

    /// A note is always there, and makes no difference.
    fn obstacles(is_ready: bool) -> Report {
        let reasons = [Reason::NoValidators].into_iter().chain((!is_ready).then_some(Reason::NoPeers));
        judge(reasons.collect(), Role::Operator)
    }

    fn kinds(journal: &Journal) -> Vec<String> {
        journal.all().into_iter().map(|event| event.kind).collect()
    }

    #[test]
    fn an_outage_and_the_changes_in_it_are_reported_after_it() {
        let (events, journal) = (ReadinessEvents::default(), Journal::new());
        events.report(&journal.log, None, &obstacles(true), None).unwrap();
        for is_ready in [false, false, true, false] {
            events.report(&Journal::broken().log, None, &obstacles(is_ready), None).unwrap_err();
        }
        {
            let mut unwritten = events.0.lock();
            unwritten.outage.as_mut().unwrap().0 = 1_000;
            unwritten.changes[0].at = 2_000;
        }
        for _ in 0..2 {
            events.report(&journal.log, Some(OperatorId(3)), &obstacles(true), None).unwrap();
        }
        let (ready, not) = ("node.ready", "node.not_ready");
        assert_eq!(kinds(&journal), [ready, "journal.outage", not, ready, not, ready]);
        let all = journal.all();
        assert_eq!(
            (&all[1].data["from"], &all[1].data["operator"]),
            (&"1970-01-01T00:00:01Z".into(), &3.into())
        );
        assert_eq!(all[2].time, "1970-01-01T00:00:02Z");
    }

    #[test]
    fn an_outage_that_another_writer_met_is_reported_though_readiness_stays() {
        let (events, journal) = (ReadinessEvents::default(), Journal::new());
        for failure in [None, Some("no space left".to_owned()), None] {
            events.report(&journal.log, None, &obstacles(false), failure).unwrap();
        }
        assert_eq!(kinds(&journal), ["node.not_ready", "journal.outage"]);
        assert_eq!(journal.all()[1].data["because"], "no space left");
    }

    #[test]
    fn changes_beyond_the_bound_are_counted() {
        let (events, journal) = (ReadinessEvents::default(), Journal::new());
        for number in 0..MAX_QUEUED + 2 {
            events.0.lock().add(ReadinessChange::new(0, None, &obstacles(number % 2 == 1)));
        }
        events.report(&journal.log, None, &obstacles(true), None).unwrap();
        let all = journal.all();
        assert_eq!((all.len(), &all[0].data["left_out"]), (MAX_QUEUED + 1, &2.into()));
        assert_eq!(all[MAX_QUEUED].kind, "node.ready");
    }
}
