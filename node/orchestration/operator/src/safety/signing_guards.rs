//! The guards before a signature. Whatever the node signs passes [`SigningGuards::check`] before slashing
//! protection, and a new guard belongs there. The trial calls the same function.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use arc_swap::ArcSwap;
use beacon::BeaconNodes;
use duty::WithholdReason;
use duty::runner::SignTask;
use tokio::time::{sleep, timeout};
use types::{Address, BeaconRole, Epoch, PublicKeyBytes, Root, Signable, Slot, ValidatorIndex};
use vault::{Request, SignerId, Vault};

use crate::clock::SlotClock;
use crate::safety::doppelganger::DoppelgangerHandle;
use crate::safety::freshness::RegistryFreshness;
use crate::safety::handover::HandoverTracker;
use crate::state::directory::RegistrySnapshot;

/// What the guards ask the slashing protection database. The trial has none, and answers from memory.
pub(crate) trait SigningHistory {
    /// Returns `true` if the slashing brake holds the validators of `owner` in `epoch`.
    fn is_owner_paused(&self, owner: Address, epoch: Epoch) -> bool;

    /// Returns the target epoch of the share's last attestation, if one is known.
    fn last_target(&self, share: &PublicKeyBytes) -> Option<Epoch>;

    /// Returns the first epoch in which the validator may sign, if it is watched for a second signer.
    fn watched_from(&self, validator: &PublicKeyBytes, owner: Address) -> Option<Epoch>;
}

impl SigningHistory for Vault {
    fn is_owner_paused(&self, owner: Address, epoch: Epoch) -> bool {
        Self::is_owner_paused(self, owner, epoch)
    }

    fn last_target(&self, share: &PublicKeyBytes) -> Option<Epoch> {
        self.last_attested_epoch(share).ok().flatten()
    }

    fn watched_from(&self, validator: &PublicKeyBytes, owner: Address) -> Option<Epoch> {
        Self::watched_from(self, validator, owner)
    }
}

/// What the guards know. None of it is optional.
pub(crate) struct SigningGuards<History> {
    pub clock: Arc<SlotClock>,
    pub beacon: BeaconNodes,
    pub history: Arc<History>,
    pub handover_tracker: HandoverTracker,
    /// Names the validators' owners.
    registry_snapshot: Arc<ArcSwap<RegistrySnapshot>>,
    freshness: RegistryFreshness,
    doppelganger: DoppelgangerHandle,
}

impl<History: SigningHistory> SigningGuards<History> {
    pub(crate) fn new(
        clock: Arc<SlotClock>,
        beacon: BeaconNodes,
        history: Arc<History>,
        registry_snapshot: Arc<ArcSwap<RegistrySnapshot>>,
        freshness: RegistryFreshness,
        doppelganger: DoppelgangerHandle,
    ) -> Self {
        let handover_tracker = freshness.handover_tracker();
        Self { clock, beacon, history, handover_tracker, registry_snapshot, freshness, doppelganger }
    }

    /// Returns for each task the request that goes on to the vault, or the first guard that holds it. The
    /// tasks come from one decision, so an optimistic block in one of them holds all.
    pub(crate) fn check(
        &self,
        duty_slot: Slot,
        tasks: &[SignTask],
        signers: &HashMap<ValidatorIndex, SignerId>,
    ) -> Vec<Result<Request, WithholdReason>> {
        let is_optimistic = self.has_optimistic_block(tasks);
        let check_task = |task: &SignTask| {
            let signer = *signers.get(&task.validator).ok_or(WithholdReason::Refused)?;
            let request = Request { signer, slot: duty_slot, object: task.object.clone() };
            if request.object.is_slashable() {
                self.check_slashable(task.validator, &request, is_optimistic)?;
            } else if is_optimistic {
                return Err(WithholdReason::HeadUnverified);
            } else if let Some(role) = guarded_role(&request.object) {
                self.check_watched(task.validator, &request, role)?;
            }
            Ok(request)
        };
        tasks.iter().map(check_task).collect()
    }

    /// Applies every guard to an attestation or a block.
    fn check_slashable(
        &self,
        validator: ValidatorIndex,
        request: &Request,
        is_optimistic: bool,
    ) -> Result<(), WithholdReason> {
        let signer = &request.signer;
        let epoch = self.clock.epoch_of(request.slot);
        let owner = self.owner_of(signer);
        if self.history.is_owner_paused(owner, epoch) {
            self.doppelganger.lock().record_withheld(validator, epoch);
            return Err(WithholdReason::SlashingBrake);
        }
        if is_optimistic {
            return Err(WithholdReason::HeadUnverified);
        }
        // A leader's block can name another slot than its duty. The registry must show that the validator is
        // still ours in the later of the two.
        let slot = request.object.slot(request.slot);
        if !self.freshness.is_fresh_for_validator(request.slot.max(slot), &signer.validator) {
            return Err(WithholdReason::RegistryTooOld);
        }
        let source =
            if let Signable::Attestation(data) = request.object { Some(data.source.epoch) } else { None };
        if !self.handover_tracker.may_sign(signer, slot, source, |share| self.history.last_target(share)) {
            return Err(WithholdReason::HeldAfterMove);
        }
        let watched_from = self.history.watched_from(&signer.validator, owner);
        let mut doppelganger = self.doppelganger.lock();
        if !doppelganger.may_sign(validator, watched_from, epoch) {
            doppelganger.record_withheld(validator, epoch);
            return Err(WithholdReason::Doppelganger);
        }
        doppelganger.record_signature(validator, watched_from, epoch);
        Ok(())
    }

    /// Decides on a message that is not slashable, but makes a validator look live, or leads to a block. It
    /// is held while the validator is watched for a second signer, or may have moved to other operators, who
    /// would take this committee for a second signer.
    fn check_watched(
        &self,
        validator: ValidatorIndex,
        request: &Request,
        role: BeaconRole,
    ) -> Result<(), WithholdReason> {
        let signer = &request.signer;
        let epoch = self.clock.epoch_of(request.slot);
        let owner = self.owner_of(signer);
        let watched_from = self.history.watched_from(&signer.validator, owner);
        if !self.doppelganger.lock().may_sign(validator, watched_from, epoch) {
            let is_paused = self.history.is_owner_paused(owner, epoch);
            return Err(if is_paused { WithholdReason::SlashingBrake } else { WithholdReason::Doppelganger });
        }
        // The registry may be fresh again when the block comes, and a signed block needs its envelope.
        if role == BeaconRole::Proposer {
            return Ok(());
        }
        if !self.freshness.is_fresh_for_validator(request.slot, &signer.validator) {
            return Err(WithholdReason::RegistryTooOld);
        }
        self.doppelganger.lock().record_signature(validator, watched_from, epoch);
        Ok(())
    }

    /// Returns `true` if a task vouches for a head or target block that no execution client has verified.
    pub(crate) fn has_optimistic_block(&self, tasks: &[SignTask]) -> bool {
        let mut blocks = BTreeSet::new();
        for SignTask { object, .. } in tasks {
            if let Some(root) = object.head_block_root() {
                blocks.insert(VouchedBlock { root, with_payload: object.vouches_for_payload() });
            }
            if let Signable::Attestation(data) = object {
                blocks.insert(VouchedBlock { root: data.target.root, with_payload: false });
            }
        }
        blocks.iter().any(|block| block.is_optimistic(&self.beacon))
    }

    /// Waits, for a part of the slot at most, while [`Self::has_optimistic_block`]. One beacon node may
    /// import a block optimistically just before another has verified it.
    pub(crate) async fn wait_for_verification(&self, tasks: &[SignTask]) {
        let times = self.clock.times();
        let verified = async {
            while self.has_optimistic_block(tasks) {
                sleep(times.verification_poll()).await;
            }
        };
        timeout(times.verification_wait(), verified).await.ok();
    }

    /// A validator that has just left has no owner here, and its share is unloaded.
    fn owner_of(&self, signer: &SignerId) -> Address {
        self.registry_snapshot
            .load()
            .own_validator(&signer.validator)
            .map(|own| own.owner)
            .unwrap_or_default()
    }
}

/// A block that a signature vouches for.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct VouchedBlock {
    root: Root,
    /// From Gloas on, a block's payload follows it, and is verified later.
    with_payload: bool,
}

impl VouchedBlock {
    fn is_optimistic(&self, beacon: &BeaconNodes) -> bool {
        if self.with_payload {
            beacon.is_payload_unverified(self.root)
        } else {
            beacon.is_unverified(self.root)
        }
    }
}

/// Returns the role of a message that is withheld while its validator is watched for a second signer, or
/// `None` if the message is signed all the same.
pub(crate) const fn guarded_role(object: &Signable) -> Option<BeaconRole> {
    match object {
        Signable::Attestation(_) => Some(BeaconRole::Attester),
        Signable::Randao(_) | Signable::Block(_) | Signable::Envelope(_) => Some(BeaconRole::Proposer),
        Signable::Aggregate(_) => Some(BeaconRole::Aggregator),
        Signable::PayloadAttestation(_) => Some(BeaconRole::PayloadAttester),
        Signable::SyncMessage(_)
        | Signable::SlotSelection(_)
        | Signable::SyncSelection(_)
        | Signable::Contribution(_)
        | Signable::Registration(_)
        | Signable::Exit(_)
        | Signable::Preferences(_)
        | Signable::RequestAuth(_) => None,
    }
}

#[cfg(test)]
pub(crate) mod tests;
