//! Keeps the questions for rewards out of the time of duties.
//!
//! A beacon node goes on with a question when its asker gives up. So a question begins only where its last answer would have been in time, and a
//! node that duties need is spared all costly questions, and those of the same kind, after one that took longer than any slot allows.
//!
//! **Bound**: an entry for each kind of question and each node that was ever configured.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::bail;
use beacon::{CallError, NodeName, RewardSource};
use common::sync::Mutex;
use tokio::time::sleep;
use types::Slot;

/// Hundredths of a slot from which questions begin: after the last duties of every fork.
const FIRST: u64 = 78;
/// Until when one begins that is slow, or has not been timed.
const EARLY: u64 = 82;
/// Until when a quick one does.
const LAST: u64 = 94;
/// On a chain with very short slots, what a busy machine may take for anything.
const NEVER_SLOW_MILLIS: u64 = 1_000;
/// The longest rest is 2^8 epochs: a day.
const DOUBLINGS: u32 = 8;
/// Slots in a row that are given up for own blocks. Only a node with most of a chain's validators has more.
const YIELDED: u32 = 8;

/// The kinds of questions, each of which is timed by itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Question {
    Attestations,
    SyncCommittee,
    Block,
    Proposers,
    Balances,
    Stakes,
    /// The sync committee, or another small part of a state.
    Committee,
    Queue,
    Body,
}

impl Question {
    /// Whether a node computes the answer from a whole state, and does not just look it up.
    const fn is_costly(self) -> bool {
        matches!(self, Self::Attestations | Self::SyncCommittee | Self::Block | Self::Proposers)
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Timed {
    millis: u64,
    /// Answers in a row that were too slow.
    slow: u32,
    rests_until: Slot,
}

/// What the pace depends on.
pub(crate) trait Calendar: Sync {
    /// Milliseconds since the start of slot 0.
    fn now(&self) -> u64;
    /// Whether an own block is due in a slot, or that is not known.
    fn may_propose(&self, slot: Slot) -> bool;
}

/// When beacon nodes may be asked.
pub(crate) struct Pace<'a> {
    calendar: &'a dyn Calendar,
    slot_millis: u64,
    slots_per_epoch: u64,
    /// An observer has none.
    has_duties: bool,
    timed: Mutex<BTreeMap<(NodeName, Question), Timed>>,
}

impl<'a> Pace<'a> {
    pub(crate) fn new(
        calendar: &'a dyn Calendar,
        slot_millis: u64,
        slots_per_epoch: u64,
        has_duties: bool,
    ) -> Self {
        Self { calendar, slot_millis, slots_per_epoch, has_duties, timed: Mutex::default() }
    }

    /// Whether duties would wait for this node while it is busy.
    pub(crate) const fn is_needed(&self, source: &RewardSource) -> bool {
        self.has_duties && !source.is_spare()
    }

    /// Waits until questions may begin that need no state.
    pub(crate) async fn turn(&self) {
        self.turn_for(Some(0)).await;
    }

    /// Asks when there is time for the answer.
    pub(crate) async fn ask<T>(
        &self,
        source: &RewardSource,
        question: Question,
        answer: impl Future<Output = Result<T, CallError>>,
    ) -> anyhow::Result<T> {
        let key = (source.name().clone(), question);
        let rest = self
            .timed
            .lock()
            .iter()
            .filter(|((name, kind), _)| *name == key.0 && (*kind == question || question.is_costly()))
            .map(|(_, it)| *it)
            .max_by_key(|it| it.rests_until);
        if let Some(Timed { millis, rests_until, .. }) = rest
            && self.is_needed(source)
            && self.slot() < rests_until
        {
            bail!(
                "slow response ({millis} ms): rewards queries to this beacon node are paused until slot {rests_until} to protect duties"
            );
        }
        let expected = self.timed.lock().get(&key).map(|it| it.millis);
        self.turn_for(expected).await;
        let began = self.calendar.now();
        let answer = answer.await;
        let millis = self.calendar.now().saturating_sub(began);
        let mut all = self.timed.lock();
        if millis > self.part(100 - EARLY).max(NEVER_SLOW_MILLIS) {
            let slow = all.get(&key).map_or(0, |it| it.slow);
            let rests_until = self.slot().saturating_add(self.slots_per_epoch << slow.min(DOUBLINGS));
            all.insert(key, Timed { millis, slow: slow.saturating_add(1), rests_until });
        } else if answer.is_ok() {
            // A quick refusal says nothing of the time that an answer takes.
            all.insert(key, Timed { millis, ..Timed::default() });
        }
        Ok(answer?)
    }

    async fn turn_for(&self, expected: Option<u64>) {
        let mut yielded = 0;
        while let Some(millis) = self.wait(expected, &mut yielded) {
            sleep(Duration::from_millis(millis)).await;
        }
    }

    /// How long to wait before looking again; `None` if a question that takes so many milliseconds may begin now.
    pub(crate) fn wait(&self, expected: Option<u64>, yielded: &mut u32) -> Option<u64> {
        let now = self.calendar.now();
        let (next, into, first) = (now / self.slot_millis + 1, now % self.slot_millis, self.part(FIRST));
        if into < first {
            return Some(first - into);
        }
        let fits = expected.map_or(0, |millis| self.slot_millis.saturating_sub(millis.saturating_mul(2)));
        // In the last slot of an epoch beacon nodes prepare the state of the next.
        if into < fits.clamp(self.part(EARLY), self.part(LAST)) && !next.is_multiple_of(self.slots_per_epoch)
        {
            if !self.has_duties || *yielded >= YIELDED || !self.calendar.may_propose(Slot(next)) {
                return None;
            }
            *yielded += 1;
        }
        Some(self.slot_millis - into + first)
    }

    const fn part(&self, hundredths: u64) -> u64 {
        self.slot_millis * hundredths / 100
    }

    fn slot(&self) -> Slot {
        Slot(self.calendar.now() / self.slot_millis)
    }
}
