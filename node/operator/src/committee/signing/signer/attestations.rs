//! Signs attestations and sync committee messages: first the guards, then slashing protection, then BLS.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;
use std::time::Duration;

use duty::{SignRequest, Signed, SigningObject, SigningTask, Withheld};
use types::{BeaconRole, Root, Slot, ValidatorIndex};
use vault::{AttestationRequest, Vault};

use super::{
    AttestationJob, MAX_VERIFICATION_POLLS, Signer, VERIFICATION_POLLS_PER_SLOT, log_refusals, to_withheld,
};

impl Signer {
    /// Returns `true` if our beacon nodes know the request's head or target block only optimistically.
    pub(crate) fn has_unverified(&self, request: &SignRequest) -> bool {
        let blocks = |task: &SigningTask| match task.object {
            SigningObject::Attestation(data) => [data.beacon_block_root, data.target.root],
            SigningObject::SyncMessage(block) => [block; 2],
        };
        let blocks: BTreeSet<_> = request.tasks.iter().flat_map(blocks).collect();
        blocks.into_iter().any(|block| self.is_unverified(block))
    }

    /// Waits up to a third of a slot for the request's head and target to be verified. An optimistic beacon node
    /// may announce a block just before a healthy one has verified it.
    pub(crate) async fn wait_until_verified(&self, request: &SignRequest) {
        let pause =
            Duration::from_millis(self.clock.rules().network.slot_millis() / VERIFICATION_POLLS_PER_SLOT);
        for _ in 0..MAX_VERIFICATION_POLLS {
            if !self.has_unverified(request) {
                return;
            }
            tokio::time::sleep(pause).await;
        }
    }

    /// Makes the partial signatures of decided committee duties, and returns them in the order of `jobs`. All
    /// attestations are checked and recorded in one transaction of the slashing protection database.
    pub(crate) async fn sign_committee_duties(&self, jobs: Vec<AttestationJob>) -> Vec<Vec<Signed>> {
        let (vault, now, _wait) = (Arc::clone(&self.vault), self.horizon().attestations, self.waits.begin());
        let apply_guards = |(signers, request): AttestationJob| {
            let (request, withheld) = self.apply_attestation_guards(request, &signers);
            ((signers, request), withheld)
        };
        let (jobs, mut answers): (Vec<_>, Vec<_>) = jobs.into_iter().map(apply_guards).unzip();
        let signed = tokio::task::spawn_blocking(move || sign_with_vault(&vault, now, &jobs)).await;
        for (job, signed) in signed.unwrap_or_default() {
            if let Some(answers) = answers.get_mut(job) {
                answers.push(signed);
            }
        }
        answers
    }

    /// Splits a request into the tasks that may be signed now, and the results of those that a guard withholds.
    fn apply_attestation_guards(
        &self,
        request: SignRequest,
        signers: &HashMap<ValidatorIndex, vault::Signer>,
    ) -> (SignRequest, Vec<Signed>) {
        let (slot, is_unverified) = (request.slot, self.has_unverified(&request));
        let is_covered = |task: &SigningTask| {
            signers
                .get(&task.validator)
                .is_none_or(|signer| self.freshness.covers_validator(slot, &signer.validator))
        };
        let is_braked = |task: &SigningTask| {
            signers.get(&task.validator).is_some_and(|signer| self.is_braked(&signer.validator))
        };
        let why = |task: &SigningTask| match task.object {
            SigningObject::Attestation(_) if is_braked(task) => Some(Withheld::SlashingBrake),
            SigningObject::Attestation(_) | SigningObject::SyncMessage(_) if is_unverified => {
                Some(Withheld::HeadUnverified)
            }
            SigningObject::Attestation(_) if !is_covered(task) => Some(Withheld::RegistryTooOld),
            SigningObject::Attestation(data)
                if !self.is_handed_over(signers.get(&task.validator), slot, Some(data.source.epoch)) =>
            {
                Some(Withheld::HeldAfterMove)
            }
            SigningObject::Attestation(_) if !self.watch.is_safe(task.validator) => {
                Some(Withheld::Doppelganger)
            }
            SigningObject::Attestation(_) | SigningObject::SyncMessage(_) => None,
        };
        let (mut tasks, mut withheld) = (Vec::new(), Vec::new());
        for task in request.tasks {
            match why(&task) {
                None => tasks.push(task),
                Some(why) => withheld.push(Signed {
                    validator: task.validator,
                    role: match task.object {
                        SigningObject::Attestation(_) => BeaconRole::Attester,
                        SigningObject::SyncMessage(_) => BeaconRole::SyncCommittee,
                    },
                    signature: Err(why),
                }),
            }
        }
        (SignRequest { tasks, ..request }, withheld)
    }
}

/// The index of a job in its batch, and one validator of that job.
type JobValidator = (usize, ValidatorIndex);

/// Signs all tasks of `jobs`, blocking the thread. Each result comes with the index of its job.
fn sign_with_vault(vault: &Vault, now: Slot, jobs: &[AttestationJob]) -> Vec<(usize, Signed)> {
    let (mut attesters, mut requests) = (Vec::new(), Vec::new());
    let mut by_block: BTreeMap<(Slot, Root), (Vec<JobValidator>, Vec<vault::Signer>)> = BTreeMap::new();
    for (job, (signers, request)) in jobs.iter().enumerate() {
        for task in &request.tasks {
            let Some(signer) = signers.get(&task.validator).copied() else { continue };
            match &task.object {
                SigningObject::Attestation(data) => {
                    attesters.push((job, task.validator));
                    requests.push(AttestationRequest { signer, data: *data });
                }
                SigningObject::SyncMessage(block) => {
                    let (members, keys) = by_block.entry((request.slot, *block)).or_default();
                    members.push((job, task.validator));
                    keys.push(signer);
                }
            }
        }
    }
    let mut signed = sign_attestations(vault, now, attesters, &requests);
    for ((slot, block), (members, keys)) in by_block {
        let answers = vault.sign_sync_messages(slot, block, &keys);
        log_refusals("sync committee messages", &answers);
        signed.extend(members.into_iter().zip(answers).map(|((job, validator), answer)| {
            let signature = answer.map(|signed| signed.signature).map_err(to_withheld);
            (job, Signed { validator, role: BeaconRole::SyncCommittee, signature })
        }));
    }
    signed
}

/// Obtains a slashing protection permit for each attestation, and signs those that got one.
fn sign_attestations(
    vault: &Vault,
    now: Slot,
    attesters: Vec<JobValidator>,
    requests: &[AttestationRequest],
) -> Vec<(usize, Signed)> {
    let answer =
        |(job, validator), signature| (job, Signed { validator, role: BeaconRole::Attester, signature });
    let (mut permitted, mut permits, mut signed) = (Vec::new(), Vec::new(), Vec::new());
    let answers = vault.permit_attestations(now, requests);
    log_refusals("attestations", &answers);
    for (validator, permit) in attesters.into_iter().zip(answers) {
        match permit {
            Ok(permit) => {
                permitted.push(validator);
                permits.push(permit);
            }
            Err(why) => signed.push(answer(validator, Err(to_withheld(why)))),
        }
    }
    let signature =
        |made: Result<vault::Signed, vault::Refused>| made.map(|made| made.signature).map_err(to_withheld);
    let signatures = vault.sign_many(permits).into_iter().map(signature);
    signed.extend(
        permitted.into_iter().zip(signatures).map(|(validator, signature)| answer(validator, signature)),
    );
    signed
}
