//! When the beacon chain is asked about our own validators: each once in an epoch, spread over its slots.
//!
//! **Bound**: one entry for each validator of ours.

use std::collections::HashMap;

use beacon::{Validator, ValidatorStatus};
use types::{Epoch, PublicKeyBytes};

use crate::state::directory::Directory;
use crate::state::epoch_position::EpochPosition;
use crate::state::registrations::slot_offset_of;
use crate::state::validator_statuses::Statuses;

/// Validators of one turn, if there are not more than an epoch has room for. So few are not spread at all.
const VALIDATORS_PER_GROUP: usize = 32;

/// In which epoch each validator of ours was last asked for.
#[derive(Default)]
pub(crate) struct OwnStatusRefresh(HashMap<PublicKeyBytes, Epoch>);

impl OwnStatusRefresh {
    /// For whom to ask now. At once for those that are new, and in every round for those that the chain does not know, as a deposit may take
    /// days. When an epoch begins for those whose duties may begin or end with it. For the others in their turn, at a quiet moment.
    ///
    /// Among several owners the new ones wait for a quiet moment too. Everybody's duties are fetched anew with them, and their block comes when
    /// the others vote; their own duties begin more than an epoch later.
    pub(crate) fn due(
        &mut self,
        directory: &Directory,
        known: &Statuses,
        now: EpochPosition,
    ) -> Vec<PublicKeyBytes> {
        self.0.retain(|key, _| directory.is_running(key));
        let turns =
            u64::try_from(self.0.len().div_ceil(VALIDATORS_PER_GROUP)).unwrap_or(u64::MAX).min(now.slots);
        let has_turn = |key: &PublicKeyBytes| {
            turns <= 1 || slot_offset_of(key, turns) < Some(now.slot_index + u64::from(now.is_quiet))
        };
        let can_wait = |key: &PublicKeyBytes| {
            directory.has_several_owners && directory.own(key).is_some_and(|own| own.joined.is_some())
        };
        let is_due = |key: &PublicKeyBytes| match (self.0.get(key), known.get(key)) {
            (None, _) => now.is_quiet || !can_wait(key),
            (Some(_), None) => !now.is_quiet,
            (Some(asked), Some(_)) if *asked == now.epoch => false,
            (Some(asked), Some(known)) => asked.next() != now.epoch || !is_settled(known) || has_turn(key),
        };
        let running = directory.own_validators().filter(|own| !own.liquidated);
        running.map(|own| own.public_key).filter(is_due).collect()
    }

    /// These were asked for.
    pub(crate) fn note(&mut self, asked: &[PublicKeyBytes], epoch: Epoch) {
        self.0.extend(asked.iter().map(|key| (*key, epoch)));
    }
}

/// Whether the next epoch is sure to be as this one: an exit is scheduled five epochs ahead.
const fn is_settled(validator: &Validator) -> bool {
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
