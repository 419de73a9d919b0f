//! The position of the current time within its epoch, for scheduling beacon node requests that are not
//! urgent. These are spread over the epoch's slots and sent when a slot's duties are done.

use types::{ChainRules, Epoch, Slot};

/// The statuses of all other operators' validators are refreshed once in this many epochs. The beacon chain
/// schedules an activation five epochs ahead, so a refresh every four epochs sees it before the validator
/// becomes active.
const PASS_EPOCHS: usize = 4;
/// Minimum number of validators in a background request to the beacon nodes. Fewer are not worth a separate
/// request.
const MIN_BATCH_VALIDATORS: usize = 64;

/// A point in time, described by its position in the epoch and in the slot.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EpochPosition {
    pub slot: Slot,
    pub epoch: Epoch,
    /// The zero-based index of the slot within its epoch.
    pub slot_index: u64,
    /// The number of slots per epoch.
    pub slots: u64,
    /// Whether all duties of the slot are past their due time.
    pub is_quiet: bool,
}

impl EpochPosition {
    /// Returns where the time `unix_millis` falls within its epoch and slot.
    pub(crate) fn at_time(rules: &ChainRules, unix_millis: u64) -> Self {
        let (network, slot) = (&rules.network, rules.slot_at(unix_millis).unwrap_or(Slot(0)));
        let epoch = network.epoch_of(slot);
        Self {
            slot,
            epoch,
            slot_index: slot.get().saturating_sub(network.first_slot(epoch).get()),
            slots: network.slots_per_epoch(),
            is_quiet: unix_millis >= Self::idle_start_millis(rules, slot),
        }
    }

    /// Returns when all duties of `slot` are past their due time, in Unix milliseconds.
    pub(crate) fn idle_start_millis(rules: &ChainRules, slot: Slot) -> u64 {
        rules.millis_at(slot, rules.network.times().idle_from())
    }

    /// Returns `true` if non-urgent beacon node requests may be sent now: the slot's duties are done, and it
    /// is not one of the epoch's busy slots.
    pub(crate) fn allows_background_requests(self) -> bool {
        self.is_quiet && self.is_off_peak_slot(self.slot_index)
    }

    /// Returns `true` if this slot of the epoch is off-peak for the beacon nodes, and so suits background
    /// requests. The peaks are the slots around an epoch boundary, and the middle slot, in which we fetch the
    /// next epoch's duties.
    fn is_off_peak_slot(self, slot_index: u64) -> bool {
        (self.slots.div_ceil(16)..self.slots.saturating_sub(1)).contains(&slot_index)
            && slot_index != self.slots / 2
    }

    /// Returns the batch size for status requests: how many validators to look up per slot, so that all
    /// `foreign` (other operators') validators are covered within [`PASS_EPOCHS`] epochs.
    pub(crate) fn status_batch_size(self, foreign: usize) -> usize {
        let turns = (0..self.slots).filter(|index| self.is_off_peak_slot(*index)).count() * PASS_EPOCHS;
        foreign.div_ceil(turns.max(1)).max(MIN_BATCH_VALIDATORS)
    }
}
