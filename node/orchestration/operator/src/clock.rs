//! The slot clock: the current slot and epoch, and waiting for a point in time.
//!
//! Slots are defined by wall clock time, so a wait reads the wall clock again whenever it wakes. If the
//! system clock is changed during the wait, the wait ends by the new time.

use std::sync::Arc;
use std::time::Duration;

pub use common::time::{unix_micros, unix_millis};
use types::rules::{ChainRules, Timetable};
use types::{Epoch, Slot};

/// Maximum time to sleep before reading the wall clock again.
const MAX_SLEEP: Duration = Duration::from_secs(2);

/// Converts a duration to microseconds, saturating.
pub(crate) fn to_micros(time: Duration) -> u64 {
    u64::try_from(time.as_micros()).unwrap_or(u64::MAX)
}

/// Converts wall clock time to the slots and epochs of the beacon chain.
#[derive(Debug, Clone)]
pub struct SlotClock {
    rules: Arc<ChainRules>,
}

impl SlotClock {
    /// Creates a clock for the chain with these rules.
    #[must_use]
    pub const fn new(rules: Arc<ChainRules>) -> Self {
        Self { rules }
    }

    /// Returns the rules of the SSV network and its beacon chain.
    #[must_use]
    pub fn rules(&self) -> &Arc<ChainRules> {
        &self.rules
    }

    /// Returns the slot length in milliseconds.
    pub(crate) fn slot_millis(&self) -> u64 {
        self.rules.network.slot_millis()
    }

    /// Returns the network's deadlines and waits.
    #[must_use]
    pub fn times(&self) -> Timetable {
        self.rules.network.times()
    }

    /// Returns the Unix milliseconds at which `time` of `slot` has passed.
    #[must_use]
    pub fn at(&self, slot: Slot, time: Duration) -> u64 {
        self.rules.millis_at(slot, time)
    }

    /// Returns how much of `slot` has passed, or zero before it begins.
    #[must_use]
    pub fn time_into(&self, slot: Slot) -> Duration {
        Duration::from_millis(unix_millis().saturating_sub(self.slot_start_ms(slot)))
    }

    /// Returns the number of slots in an epoch.
    pub(crate) fn slots_per_epoch(&self) -> u64 {
        self.rules.network.slots_per_epoch()
    }

    /// Returns the sync committee period that contains `epoch`.
    pub(crate) fn sync_period_of(&self, epoch: Epoch) -> u64 {
        self.rules.network.sync_period_of(epoch)
    }

    /// Returns the epoch that contains `slot`.
    pub(crate) fn epoch_of(&self, slot: Slot) -> Epoch {
        self.rules.network.epoch_of(slot)
    }

    /// Returns the current slot, or `None` before genesis.
    #[must_use]
    pub fn now(&self) -> Option<Slot> {
        self.rules.slot_at(unix_millis())
    }

    /// Returns the current slot, or slot 0 before genesis.
    #[must_use]
    pub fn slot(&self) -> Slot {
        self.now().unwrap_or(Slot(0))
    }

    /// Returns the slot that begins next, which is slot 0 before genesis.
    pub(crate) fn next_slot(&self) -> Slot {
        self.now().map_or(Slot(0), Slot::next)
    }

    /// Returns the current epoch, or epoch 0 before genesis.
    #[must_use]
    pub fn epoch(&self) -> Epoch {
        self.rules.network.epoch_of(self.slot())
    }

    /// Returns the start of `slot` in Unix milliseconds.
    #[must_use]
    pub fn slot_start_ms(&self, slot: Slot) -> u64 {
        self.rules.slot_start_millis(slot)
    }

    /// Returns the microseconds from the start of `slot` to `at` (in Unix microseconds), or 0 if `at` is
    /// earlier.
    #[must_use]
    pub fn micros_into_slot(&self, slot: Slot, at: u64) -> u64 {
        at.saturating_sub(self.slot_start_ms(slot).saturating_mul(1_000))
    }

    /// Sleeps until `unix_millis` and returns `true`. Returns `false` early if the system clock was set back
    /// meanwhile, so that the caller can recompute its deadline.
    pub(crate) async fn try_sleep_until(&self, unix_millis: u64) -> bool {
        let mut last = unix_micros();
        loop {
            let left = unix_millis.saturating_mul(1_000).saturating_sub(last);
            if left == 0 {
                return true;
            }
            tokio::time::sleep(Duration::from_micros(left).min(MAX_SLEEP)).await;
            let now = unix_micros();
            if now < last {
                return false;
            }
            last = now;
        }
    }

    /// Sleeps until `millis` milliseconds into `slot`, if that slot has begun. For a future slot it returns
    /// at once. Setting the system clock back does not prolong the wait.
    pub(crate) async fn sleep_until_slot_offset(&self, slot: Slot, millis: u64) {
        let left =
            unix_millis().checked_sub(self.slot_start_ms(slot)).map_or(0, |past| millis.saturating_sub(past));
        if left > 0 {
            tokio::time::sleep(Duration::from_millis(left)).await;
        }
    }

    /// Sleeps until the middle of the next slot. Setting the system clock back does not prolong the wait.
    pub async fn sleep_to_mid_next_slot(&self) {
        let now = unix_millis();
        let next = self.rules.slot_at(now).unwrap_or(Slot(0)).next();
        let rest = self.slot_start_ms(next).saturating_sub(now).min(self.slot_millis());
        tokio::time::sleep(Duration::from_millis(rest).saturating_add(self.times().checks_at())).await;
    }

    /// Sleeps until the wall clock reaches `unix_millis`, even if it is set back meanwhile.
    pub async fn sleep_until(&self, unix_millis: u64) {
        while !self.try_sleep_until(unix_millis).await {}
    }
}

/// Returns the slot of an execution block's timestamp in Unix seconds, or slot 0 before genesis.
pub(crate) fn slot_of_block(rules: &ChainRules, timestamp: u64) -> Slot {
    rules.slot_at(timestamp.saturating_mul(1_000)).unwrap_or(Slot(0))
}

/// Number of slots between the block of an SSV contract event and the exit or registration duty that it
/// triggers. The value is the same as in ssv 2.3
/// (`operator/duties/{voluntary_exit,validator_registration}.go`).
const SLOTS_TO_POSTPONE: u64 = 4;

/// Returns the slot of the exit or registration duty that an SSV contract event triggers. `timestamp` is that
/// of the event's block, in Unix seconds.
pub(crate) fn duty_slot_of_event(rules: &ChainRules, timestamp: u64) -> Slot {
    slot_of_block(rules, timestamp).saturating_add(SLOTS_TO_POSTPONE)
}
