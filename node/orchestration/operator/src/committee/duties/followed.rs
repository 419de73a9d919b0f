//! The duties that this node only follows, because their share is in its wait. The node takes part in
//! consensus, also as leader, and hears the other operators' signatures. It signs nothing, and nobody owes
//! these duties: they have no record in the ledger, and their end is no failure.

use std::collections::BTreeSet;

use duty::{SignRequest, SigningResult, WithholdReason};
use types::{BeaconRole, Signable, ValidatorDuty, ValidatorIndex};

/// The followed duties of one committee in one slot.
#[derive(Debug, Clone, Default)]
pub(crate) struct FollowedDuties(BTreeSet<(ValidatorIndex, BeaconRole)>);

impl FollowedDuties {
    pub(crate) fn insert(&mut self, duty: &ValidatorDuty) {
        self.0.insert((duty.validator_index, duty.role));
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    pub(crate) fn contains(&self, validator: ValidatorIndex, role: BeaconRole) -> bool {
        self.0.contains(&(validator, role))
    }

    /// Returns those of `duties` that this node owes.
    pub(crate) fn owed<'a>(
        &self,
        duties: impl IntoIterator<Item = &'a ValidatorDuty>,
    ) -> impl Iterator<Item = &'a ValidatorDuty> {
        duties.into_iter().filter(|duty| !self.contains(duty.validator_index, duty.role))
    }

    /// Takes the followed attestations out of `request`, and returns their answers. Slashing protection would
    /// refuse them, but as a fault of this node.
    pub(crate) fn withhold_attestations(&self, request: &mut SignRequest) -> Vec<SigningResult> {
        let role = BeaconRole::Attester;
        let followed = request.tasks.extract_if(.., |task| {
            matches!(task.object, Signable::Attestation(_)) && self.contains(task.validator, role)
        });
        let signature = Err(WithholdReason::Doppelganger);
        followed.map(|task| SigningResult { validator: task.validator, role, signature }).collect()
    }
}
