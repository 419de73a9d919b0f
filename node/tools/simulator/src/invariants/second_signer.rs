//! The committee signs nothing beside a client outside SSV that the chain has shown, and a silent validator is not held for it.
//!
//! That its duties complete is a part of [`super::liveness`].

use types::Epoch;

use super::slashing::Slashable;
use super::{Invariant, require};
use crate::scenario::{Kind, SLOTS_PER_EPOCH};
use crate::world::World;

impl World {
    /// Judges an object that a quorum has signed, if the traitors join it.
    pub fn check_second_signer(&mut self, validator: u64, object: Slashable) {
        let epoch = Epoch(match object {
            Slashable::Vote { target, .. } => target,
            Slashable::Block { slot } => slot / SLOTS_PER_EPOCH,
        });
        if self.scenario.is_run_elsewhere(validator, epoch) {
            require!(
                Some(epoch) < self.scenario.shown_from(),
                Invariant::NoSlashing,
                "validator {validator} signed {object:?} beside a second signer that the chain had shown"
            );
            self.signatures.is_slashed_unseen |= Some(epoch) < self.scenario.shown_from();
        }
    }
}

/// A quorum would hide an operator that stays held. So where nothing fails, each must sign the attestations that are due.
pub fn check(world: &World) {
    let scenario = &world.scenario;
    if scenario.second_signer.is_none() || !scenario.incidents.is_empty() || !scenario.traitors.is_empty() {
        return;
    }
    let due = scenario.duties.iter().filter(|duty| {
        duty.kind == Kind::Attestation
            && duty.slot >= scenario.healed()
            && !scenario.may_be_held(duty)
            && super::liveness::must_complete(world, duty)
    });
    for duty in due {
        let vote = (duty.validator, scenario.epoch_of(duty.slot).0);
        for machine in &world.machines {
            let operator = machine.operator;
            require!(
                machine.readiness.voted.contains(&vote),
                Invariant::Liveness,
                "operator {operator} did not sign {duty:?}"
            );
        }
    }
}
