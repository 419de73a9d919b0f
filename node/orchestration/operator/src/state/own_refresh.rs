//! Decides when to refresh the beacon chain status of our validators. Each is refreshed once per epoch, and
//! the requests are spread over the epoch's slots.
//!
//! **Bound**: one entry for each of our validators.

use std::collections::HashMap;

use beacon::{Validator, ValidatorStatus};
use types::{Epoch, PublicKeyBytes};

use crate::state::directory::RegistrySnapshot;
use crate::state::epoch_position::EpochPosition;
use crate::state::registrations::slot_offset_for;
use crate::state::validator_statuses::Statuses;

/// Validator statuses are refreshed in groups of about this size, one group per slot. The groups are larger
/// if there would otherwise be more groups than slots in an epoch.
const VALIDATORS_PER_GROUP: usize = 32;

/// Schedules the status refresh of our own validators, by remembering the epoch in which each status was last
/// fetched.
#[derive(Default)]
pub(crate) struct OwnStatusPoller(HashMap<PublicKeyBytes, Epoch>);

impl OwnStatusPoller {
    /// Returns the validators whose status should be fetched now:
    ///
    /// * new validators, at once;
    /// * validators unknown to the chain, in every slot, since a deposit may be processed at any time;
    /// * validators whose duties may begin or end, at the start of each epoch;
    /// * all others once per epoch, at the end of the slot assigned to their group, when its duties are done.
    ///
    /// If the node serves several owners, new validators also wait until the end of the slot. A new validator
    /// causes a refetch of everyone's duties, and its registration arrives just when the other owners'
    /// validators attest. The delay is harmless, because its own duties begin more than an epoch later.
    pub(crate) fn keys_to_fetch(
        &mut self,
        directory: &RegistrySnapshot,
        known: &Statuses,
        now: EpochPosition,
    ) -> Vec<PublicKeyBytes> {
        self.0.retain(|key, _| directory.operates_validator(key));
        let turns =
            u64::try_from(self.0.len().div_ceil(VALIDATORS_PER_GROUP)).unwrap_or(u64::MAX).min(now.slots);
        let has_turn = |key: &PublicKeyBytes| {
            turns <= 1 || slot_offset_for(key, turns) < Some(now.slot_index + u64::from(now.is_quiet))
        };
        let can_wait = |key: &PublicKeyBytes| {
            directory.has_several_owners
                && directory.own_validator(key).is_some_and(|own| own.joined.is_some())
        };
        let is_due = |key: &PublicKeyBytes| match (self.0.get(key), known.get(key)) {
            (None, _) => now.is_quiet || !can_wait(key),
            (Some(_), None) => !now.is_quiet,
            (Some(asked), Some(_)) if *asked == now.epoch => false,
            (Some(asked), Some(known)) => {
                asked.next() != now.epoch || !has_stable_status(known) || has_turn(key)
            }
        };
        directory.operated_validators().map(|own| own.public_key).filter(is_due).collect()
    }

    /// Records that the status of these validators was fetched in `epoch`.
    pub(crate) fn mark_fetched(&mut self, requested: &[PublicKeyBytes], epoch: Epoch) {
        self.0.extend(requested.iter().map(|key| (*key, epoch)));
    }
}

/// Returns `true` if the validator's status is stable: its duties cannot begin or end in the next epoch. An
/// active validator is stable too, because an exit takes effect at least five epochs after it is initiated.
const fn has_stable_status(validator: &Validator) -> bool {
    match validator.status {
        ValidatorStatus::ActiveOngoing
        | ValidatorStatus::ExitedUnslashed
        | ValidatorStatus::ExitedSlashed
        | ValidatorStatus::WithdrawalPossible
        | ValidatorStatus::WithdrawalDone => true,
        ValidatorStatus::PendingInitialized
        | ValidatorStatus::PendingQueued
        | ValidatorStatus::ActiveExiting
        | ValidatorStatus::ActiveSlashed
        | ValidatorStatus::Unrecognised => false,
    }
}
