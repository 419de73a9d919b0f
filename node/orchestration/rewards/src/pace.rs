//! Times rewards requests so that they do not delay duties.
//!
//! A beacon node keeps working on a cancelled request. So a request starts only if its last response time
//! still fits. After a response too slow for any slot, costly requests and those of that kind are paused if
//! duties need that beacon node.
//!
//! **Bound**: one entry per request kind and beacon node ever configured.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::bail;
use beacon::{CallError, NodeName, RewardSource};
use parking_lot::Mutex;
use tokio::time::sleep;
use types::Slot;
use types::rules::{Timetable, whole_millis};

/// Lower limit of "slow", for busy machines on chains with very short slots.
const NEVER_SLOW_MILLIS: u64 = 1_000;
/// Longest pause: 2^8 epochs (a day).
const MAX_DOUBLINGS: u32 = 8;
/// Most slots in a row skipped for our proposals. Only a node with most of a chain's validators has more.
const MAX_YIELDED_SLOTS: u32 = 8;

/// Kinds of beacon node request; each is timed separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RequestKind {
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

impl RequestKind {
    /// Whether the beacon node must compute the response from a whole state.
    const fn is_costly(self) -> bool {
        matches!(self, Self::Attestations | Self::SyncCommittee | Self::Block | Self::Proposers)
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct ResponseTime {
    millis: u64,
    /// Consecutive slow responses.
    slow: u32,
    rests_until: Slot,
}

/// Slot clock and proposals.
pub(crate) trait DutyClock: Sync {
    /// Milliseconds since the start of slot 0.
    fn now(&self) -> u64;
    /// Whether we propose in `slot`; `true` if that is unknown.
    fn may_propose(&self, slot: Slot) -> bool;
}

/// Paces beacon node requests.
pub(crate) struct Pace<'a> {
    calendar: &'a dyn DutyClock,
    slot_millis: u64,
    slots_per_epoch: u64,
    /// False for observers.
    has_duties: bool,
    timed: Mutex<BTreeMap<(NodeName, RequestKind), ResponseTime>>,
}

impl<'a> Pace<'a> {
    pub(crate) fn new(
        calendar: &'a dyn DutyClock,
        slot_millis: u64,
        slots_per_epoch: u64,
        has_duties: bool,
    ) -> Self {
        Self { calendar, slot_millis, slots_per_epoch, has_duties, timed: Mutex::default() }
    }

    /// Whether duties depend on this beacon node.
    pub(crate) const fn is_needed(&self, source: &RewardSource) -> bool {
        self.has_duties && !source.is_spare()
    }

    /// Waits until stateless requests may be sent.
    pub(crate) async fn wait_for_window(&self) {
        self.wait_until_fits(Some(0)).await;
    }

    /// Sends the request when there is time.
    pub(crate) async fn ask<T>(
        &self,
        source: &RewardSource,
        question: RequestKind,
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
        if let Some(ResponseTime { millis, rests_until, .. }) = rest
            && self.is_needed(source)
            && self.slot() < rests_until
        {
            bail!(
                "slow response ({millis} ms): rewards queries to this beacon node are paused until slot {rests_until} to protect duties"
            );
        }
        let expected = self.timed.lock().get(&key).map(|it| it.millis);
        self.wait_until_fits(expected).await;
        let began = self.calendar.now();
        let answer = answer.await;
        let millis = self.calendar.now().saturating_sub(began);
        let mut all = self.timed.lock();
        let rest_of_slot = self.slot_millis.saturating_sub(whole_millis(self.times().slow_rewards_until()));
        if millis > rest_of_slot.max(NEVER_SLOW_MILLIS) {
            let slow = all.get(&key).map_or(0, |it| it.slow);
            let rests_until = self.slot().saturating_add(self.slots_per_epoch << slow.min(MAX_DOUBLINGS));
            all.insert(key, ResponseTime { millis, slow: slow.saturating_add(1), rests_until });
        } else if answer.is_ok() {
            // A quick error says nothing about the response time.
            all.insert(key, ResponseTime { millis, ..ResponseTime::default() });
        }
        Ok(answer?)
    }

    async fn wait_until_fits(&self, expected: Option<u64>) {
        let mut yielded = 0;
        while let Some(millis) = self.wait(expected, &mut yielded) {
            sleep(Duration::from_millis(millis)).await;
        }
    }

    /// Milliseconds to wait before checking again; `None` if a request taking `expected` ms may start now.
    pub(crate) fn wait(&self, expected: Option<u64>, yielded: &mut u32) -> Option<u64> {
        let now = self.calendar.now();
        let times = self.times();
        let next = now / self.slot_millis + 1;
        let into = now % self.slot_millis;
        let first = whole_millis(times.rewards_from());
        if into < first {
            return Some(first - into);
        }
        let fits = expected.map_or(0, |millis| self.slot_millis.saturating_sub(millis.saturating_mul(2)));
        // In the last slot of an epoch beacon nodes prepare the state of the next.
        if into
            < fits.clamp(whole_millis(times.slow_rewards_until()), whole_millis(times.quick_rewards_until()))
            && !next.is_multiple_of(self.slots_per_epoch)
        {
            if !self.has_duties || *yielded >= MAX_YIELDED_SLOTS || !self.calendar.may_propose(Slot(next)) {
                return None;
            }
            *yielded += 1;
        }
        Some(self.slot_millis - into + first)
    }

    fn times(&self) -> Timetable {
        Timetable::new(Duration::from_millis(self.slot_millis))
    }

    fn slot(&self) -> Slot {
        Slot(self.calendar.now() / self.slot_millis)
    }
}
