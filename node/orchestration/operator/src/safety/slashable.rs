//! The guards before a slashable signature. Attestations and blocks both pass
//! [`SigningGuards::check_slashable`] before slashing protection, and a new guard belongs there.

use std::sync::Arc;

use arc_swap::ArcSwap;
use duty::WithholdReason;
use types::{Address, BeaconRole, Epoch, Slot, ValidatorIndex};
use vault::{SignerId, Vault};

use crate::clock::SlotClock;
use crate::safety::doppelganger::DoppelgangerHandle;
use crate::safety::freshness::RegistryFreshness;
use crate::safety::handover::HandoverTracker;
use crate::state::directory::RegistrySnapshot;

/// An attestation or a block that is about to be signed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Slashable {
    pub validator: ValidatorIndex,
    pub signer: SignerId,
    /// The slot of its duty.
    pub duty_slot: Slot,
    /// The slot that it names. A leader's block can name another than its duty.
    pub slot: Slot,
    /// The source epoch of an attestation; `None` for a block.
    pub source: Option<Epoch>,
    /// Whether it vouches for a block that our beacon nodes have imported only optimistically.
    pub is_unverified: bool,
}

/// What the guards know. Clones share it.
#[derive(Clone)]
pub(crate) struct SigningGuards {
    pub clock: Arc<SlotClock>,
    pub vault: Arc<Vault>,
    /// Names the validators' owners.
    pub directory: Arc<ArcSwap<RegistrySnapshot>>,
    pub freshness: RegistryFreshness,
    pub handovers: HandoverTracker,
    pub doppelganger: DoppelgangerHandle,
}

impl SigningGuards {
    /// Decides whether `message` goes on to slashing protection.
    ///
    /// # Errors
    /// The first guard that holds it.
    pub(crate) fn check_slashable(&self, message: Slashable) -> Result<(), WithholdReason> {
        let Slashable { validator, signer, duty_slot, slot, source, is_unverified } = message;
        let epoch = self.clock.epoch_of(duty_slot);
        let owner = self.owner_of(&signer);
        if self.vault.is_owner_paused(owner, epoch) {
            self.doppelganger.lock().record_withheld(validator, epoch);
            return Err(WithholdReason::SlashingBrake);
        }
        if is_unverified {
            return Err(WithholdReason::HeadUnverified);
        }
        // The registry must show that the validator is still ours, in the later of the two slots.
        if !self.freshness.is_fresh_for_validator(duty_slot.max(slot), &signer.validator) {
            return Err(WithholdReason::RegistryTooOld);
        }
        let last_target = |share: &_| self.vault.last_attested_epoch(share).ok().flatten();
        if !self.handovers.may_sign(&signer, (slot, source), last_target) {
            return Err(WithholdReason::HeldAfterMove);
        }
        let watched_from = self.vault.watched_from(&signer.validator, owner);
        let mut doppelganger = self.doppelganger.lock();
        if !doppelganger.may_sign(validator, watched_from, epoch) {
            doppelganger.record_withheld(validator, epoch);
            return Err(WithholdReason::Doppelganger);
        }
        doppelganger.record_signature(validator, watched_from, epoch);
        Ok(())
    }

    /// Decides on a message that is not slashable, but makes a validator look live, or leads to a block.
    ///
    /// # Errors
    /// The validator is watched for a second signer, and may not sign in `slot`; or it may have moved to
    /// other operators, who would take this committee for a second signer.
    pub(crate) fn check_watched(
        &self,
        (validator, role): (ValidatorIndex, BeaconRole),
        signer: &SignerId,
        slot: Slot,
    ) -> Result<(), WithholdReason> {
        let epoch = self.clock.epoch_of(slot);
        let owner = self.owner_of(signer);
        let watched_from = self.vault.watched_from(&signer.validator, owner);
        if !self.doppelganger.lock().may_sign(validator, watched_from, epoch) {
            let is_paused = self.vault.is_owner_paused(owner, epoch);
            return Err(if is_paused { WithholdReason::SlashingBrake } else { WithholdReason::Doppelganger });
        }
        // The registry may be fresh again when the block comes, and a signed block needs its envelope.
        if role != BeaconRole::Proposer && !self.freshness.is_fresh_for_validator(slot, &signer.validator) {
            return Err(WithholdReason::RegistryTooOld);
        }
        Ok(())
    }

    /// A validator that has just left has no owner here, and its share is unloaded.
    fn owner_of(&self, signer: &SignerId) -> Address {
        self.directory.load().own_validator(&signer.validator).map(|own| own.owner).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests;
