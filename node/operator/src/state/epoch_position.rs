//! Where in its epoch a moment lies, for questions that can wait: they are spread over the slots, and asked when a slot's duties are done.

use types::{ChainRules, Epoch, Slot};

/// Epochs over which a question about all strangers is spread. An activation is scheduled five epochs ahead, so it is known in time.
const PASS_EPOCHS: usize = 4;
/// Fewer validators are not worth a request of their own.
const MIN_BATCH_VALIDATORS: usize = 64;

/// A moment, as those see it who spread their questions.
#[derive(Debug, Clone, Copy)]
pub(crate) struct EpochPosition {
    pub slot: Slot,
    pub epoch: Epoch,
    /// Slots of the epoch before this one.
    pub slot_index: u64,
    /// Slots of an epoch.
    pub slots: u64,
    /// Whether the slot's last duty is past.
    pub is_quiet: bool,
}

impl EpochPosition {
    /// The moment of so many milliseconds since 1970.
    pub(crate) fn at(rules: &ChainRules, unix_millis: u64) -> Self {
        let (network, slot) = (&rules.network, rules.slot_at(unix_millis).unwrap_or(Slot(0)));
        let epoch = network.epoch_of(slot);
        Self {
            slot,
            epoch,
            slot_index: slot.get().saturating_sub(network.first_slot(epoch).get()),
            slots: network.slots_per_epoch(),
            is_quiet: unix_millis >= Self::quiet_from(rules, slot),
        }
    }

    /// When the last sixth of a slot begins. Aggregates are due at two thirds, and votes on payloads at three quarters.
    pub(crate) fn quiet_from(rules: &ChainRules, slot: Slot) -> u64 {
        rules.slot_start_millis(slot).saturating_add(rules.network.slot_millis().saturating_mul(5) / 6)
    }

    /// Whether a portion of a question about strangers may be asked.
    pub(crate) fn allows_background_requests(self) -> bool {
        self.is_quiet && self.is_calm_slot(self.slot_index)
    }

    /// Not around an epoch's start, when beacon nodes are busiest, nor in its middle, when the next epoch's duties are asked for.
    fn is_calm_slot(self, slot_index: u64) -> bool {
        (self.slots.div_ceil(16)..self.slots.saturating_sub(1)).contains(&slot_index)
            && slot_index != self.slots / 2
    }

    /// How many of so many strangers are asked about in a slot.
    pub(crate) fn batch_size(self, strangers: usize) -> usize {
        let turns = (0..self.slots).filter(|slot_index| self.is_calm_slot(*slot_index)).count() * PASS_EPOCHS;
        strangers.div_ceil(turns.max(1)).max(MIN_BATCH_VALIDATORS)
    }
}
