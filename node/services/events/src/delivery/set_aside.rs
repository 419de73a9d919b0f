//! Events that a subscriber keeps failing on. They are stored behind its cursor and tried again one by one,
//! so that they hold back no other event but their own reverts.
//!
//! **Bound**: [`MAX_SET_ASIDE`] per subscriber. Then the oldest becomes a dead letter, if the subscriber has
//! accepted a later event. If it has not, it seems to fail on everything: the next event that it fails on
//! keeps its place, and later ones wait in the log.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use store::JournalTable;
use tokio::time::Instant;

use super::{Failure, Progress, Subscriber};
use crate::{Event, EventLog, EventsError};

pub(crate) const MAX_SET_ASIDE: usize = 1_000;

/// The failed attempts at one event.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
pub(super) struct Attempts {
    /// Of every kind.
    pub failures: u32,
    refusals: u32,
    faults: u32,
    first_fault: Option<SystemTime>,
}

impl Attempts {
    /// Counts a failure; returns whether the event is now a dead letter. No answer counts against an event
    /// only if it `is_overtaken`, which shows that the subscriber is up.
    pub(super) fn count(&mut self, failure: &Failure, subscriber: &Subscriber, is_overtaken: bool) -> bool {
        self.failures = self.failures.saturating_add(1);
        match failure {
            Failure::Unavailable(_) | Failure::Postponed(..) => false,
            Failure::Unanswered(_) if !is_overtaken => false,
            Failure::Unanswered(_) | Failure::Faulty(..) => {
                let now = common::time::now();
                let tried_for = now.duration_since(*self.first_fault.get_or_insert(now)).unwrap_or_default();
                self.faults = self.faults.saturating_add(1);
                self.faults >= subscriber.attempts && tried_for >= subscriber.min_retry_time
            }
            Failure::Refused(_) => {
                self.refusals = self.refusals.saturating_add(1);
                self.refusals >= subscriber.attempts
            }
        }
    }

    /// Whether a restart needs these counts. Beyond the subscriber's `attempts` only the time matters.
    pub(super) fn are_worth_storing(&self, subscriber: &Subscriber) -> bool {
        (1..=subscriber.attempts).contains(&self.refusals.max(self.faults))
    }
}

/// An event that is set aside.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Owed {
    pub event: Event,
    pub attempts: Attempts,
    /// The last answer; `None` for an event that has only waited for another.
    pub reason: Option<String>,
    /// After a start or a reload, every event is due at once.
    #[serde(skip, default = "Instant::now")]
    pub due: Instant,
    /// The subscriber has asked for the pause until `due`.
    #[serde(skip)]
    pub is_postponed: bool,
}

impl Owed {
    pub(super) fn new(event: Event, attempts: Attempts) -> Self {
        Self { event, attempts, reason: None, due: Instant::now(), is_postponed: false }
    }

    /// Notes a failure, and plans the next attempt for after `pause`, or as the subscriber has asked.
    pub(super) fn failed(&mut self, failure: &Failure, pause: Duration) {
        self.reason = Some(failure.to_string());
        self.due = Instant::now() + pause.max(failure.asked_pause());
        self.is_postponed = !failure.asked_pause().is_zero();
    }

    pub(super) const fn sequence(&self) -> u64 {
        self.event.cursor.sequence
    }

    /// Stores it and the subscriber's progress in one commit.
    pub(super) fn store(&self, log: &EventLog, name: &str, progress: &Progress) -> Result<(), EventsError> {
        log.transact(|transaction| {
            transaction.put(JournalTable::Cursors, &key(name, self.sequence()), self)?;
            transaction.put(JournalTable::Cursors, name.as_bytes(), progress)
        })
    }
}

/// The key of an event that is set aside. It is part of the subscriber's position, and so is beside the
/// cursor.
pub(super) fn key(name: &str, sequence: u64) -> Vec<u8> {
    [name.as_bytes(), b"/", &sequence.to_be_bytes()].concat()
}

/// Deletes a delivered event, and stores the subscriber's progress in the same commit.
pub(super) fn remove(
    log: &EventLog,
    name: &str,
    sequence: u64,
    progress: &Progress,
) -> Result<(), EventsError> {
    log.transact(|transaction| {
        transaction.remove(JournalTable::Cursors, &key(name, sequence));
        transaction.put(JournalTable::Cursors, name.as_bytes(), progress)
    })
}

/// One subscriber's events that are set aside, by sequence.
#[derive(Default)]
pub(super) struct SetAside(pub BTreeMap<u64, Owed>);

impl SetAside {
    pub(super) fn load(log: &EventLog, name: &str) -> Result<Self, EventsError> {
        let rows = log.rows::<Owed>(JournalTable::Cursors, &format!("{name}/"))?;
        Ok(Self(rows.into_iter().map(|(_, owed)| (owed.sequence(), owed)).collect()))
    }

    /// Whether `event` reverts or restores one of these, and so must wait for it.
    pub(super) fn holds_back(&self, event: &Event) -> bool {
        self.0.values().any(|owed| subject(&owed.event) == subject(event))
    }

    /// Those that wait for no other, oldest first.
    fn sendable(&self) -> impl Iterator<Item = &Owed> {
        let mut subjects = BTreeSet::new();
        self.0.values().filter(move |owed| subjects.insert(subject(&owed.event)))
    }

    pub(super) fn next_due(&self) -> Option<&Owed> {
        self.sendable().min_by_key(|owed| owed.due)
    }

    /// The oldest one that can still be delivered in its order, if it comes before `sequence`.
    pub(super) fn first_in_order(&self, newest_accepted: u64, sequence: u64) -> Option<&Owed> {
        let first = self.sendable().find(|owed| owed.sequence() > newest_accepted && !owed.is_postponed);
        first.filter(|owed| owed.sequence() < sequence)
    }

    pub(super) fn is_full(&self) -> bool {
        self.0.len() >= MAX_SET_ASIDE
    }

    /// The one that makes room for another: the oldest, if the subscriber has accepted a later event.
    pub(super) fn dispensable(&self, newest_accepted: u64) -> Option<&Owed> {
        self.0.values().next().filter(|owed| owed.sequence() < newest_accepted)
    }

    /// The last answer to the oldest of them.
    pub(super) fn problem(&self) -> Option<String> {
        self.0.values().find_map(|owed| owed.reason.clone())
    }
}

/// The id of the event that this one reverts or restores, or else its own.
fn subject(event: &Event) -> &str {
    let is_revision = matches!(event.kind.as_str(), "event.reverted" | "event.restored");
    event.data["id"].as_str().filter(|_| is_revision).unwrap_or(&event.id)
}
