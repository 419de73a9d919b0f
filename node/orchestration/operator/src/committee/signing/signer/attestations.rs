//! Signs attestations and sync committee messages: first the safety checks (such as doppelganger protection),
//! then slashing protection, then the BLS signature.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use duty::{SignRequest, SigningObject, SigningResult, SigningTask, WithholdReason};
use tokio::time::{Instant, sleep};
use types::rules::Timetable;
use types::{BeaconRole, Root, Slot, ValidatorIndex};
use vault::{AttestationRequest, Vault};

use super::{AttestationJob, DutySigner, Shares, VaultResult, log_refusals, to_withhold_reason};
use crate::safety::slashable::Slashable;

/// Waits for an execution client to verify a block. Returns `false` if it has not done so in time.
pub(crate) async fn wait_for_verification(times: Timetable, is_optimistic: impl Fn() -> bool) -> bool {
    let began = Instant::now();
    while is_optimistic() {
        if began.elapsed() >= times.verification_wait() {
            return false;
        }
        sleep(times.verification_poll()).await;
    }
    true
}

impl DutySigner {
    /// Returns `true` if the head or target block to be signed is optimistic: no beacon node of ours has
    /// verified its execution payload.
    pub(crate) fn has_optimistic_block(&self, request: &SignRequest) -> bool {
        let blocks = |task: &SigningTask| match task.object {
            SigningObject::Attestation(data) => {
                [(data.beacon_block_root, data.index.0 != 0), (data.target.root, false)]
            }
            SigningObject::SyncMessage(block) => [(block, false); 2],
        };
        let blocks: BTreeSet<_> = request.tasks.iter().flat_map(blocks).collect();
        blocks.into_iter().any(|(block, with_payload)| self.is_optimistic(block, with_payload))
    }

    /// Waits, for up to a third of a slot, while our beacon nodes report the head or target block as
    /// optimistic (its execution payload is not verified yet). Waiting helps because one beacon node may
    /// import a block optimistically just before another has verified it.
    pub(crate) async fn wait_until_not_optimistic(&self, request: &SignRequest) {
        wait_for_verification(self.clock.times(), || self.has_optimistic_block(request)).await;
    }

    /// Makes the partial signatures of decided committee duties, and returns them in the order of `jobs`. All
    /// attestations are checked and recorded in one transaction of the slashing protection database.
    pub(crate) async fn sign_committee_duties(&self, jobs: Vec<AttestationJob>) -> Vec<Vec<SigningResult>> {
        let vault = Arc::clone(&self.vault);
        let highest_slot = self.max_signable_slots().attestations;
        let _wait = self.waits.start_call();
        let apply_guards = |(signers, request): AttestationJob| {
            let (request, withheld) = self.apply_safety_checks(request, &signers);
            ((signers, request), withheld)
        };
        let (jobs, mut answers): (Vec<_>, Vec<_>) = jobs.into_iter().map(apply_guards).unzip();
        let signed = tokio::task::spawn_blocking(move || sign_with_vault(&vault, highest_slot, &jobs)).await;
        for (job, signed) in signed.unwrap_or_default() {
            if let Some(answers) = answers.get_mut(job) {
                answers.push(signed);
            }
        }
        answers
    }

    /// Applies the safety checks that precede slashing protection, such as doppelganger protection. Returns
    /// the attestations and sync committee messages that may be signed now, and a refusal for each of the
    /// others.
    fn apply_safety_checks(
        &self,
        request: SignRequest,
        signers: &Shares,
    ) -> (SignRequest, Vec<SigningResult>) {
        let is_unverified = self.has_optimistic_block(&request);
        let mut tasks = Vec::new();
        let mut withheld = Vec::new();
        for task in request.tasks {
            let validator = task.validator;
            let Some(signer) = signers.get(&validator).copied() else { continue };
            let (role, verdict) = match task.object {
                SigningObject::Attestation(data) => {
                    let message = Slashable {
                        validator,
                        signer,
                        duty_slot: request.slot,
                        slot: data.slot,
                        source: Some(data.source.epoch),
                        is_unverified,
                    };
                    (BeaconRole::Attester, self.guards.check_slashable(message))
                }
                SigningObject::SyncMessage(_) if is_unverified => {
                    (BeaconRole::SyncCommittee, Err(WithholdReason::HeadUnverified))
                }
                SigningObject::SyncMessage(_) => (BeaconRole::SyncCommittee, Ok(())),
            };
            match verdict {
                Ok(()) => tasks.push(task),
                Err(why) => withheld.push(SigningResult { validator, role, signature: Err(why) }),
            }
        }
        (SignRequest { tasks, ..request }, withheld)
    }
}

/// Identifies one validator in a batch of signing jobs: the job's index in the batch, and the validator
/// index.
type JobValidator = (usize, ValidatorIndex);

/// Signs all attestations and sync committee messages of `jobs`, blocking the thread. Each result comes with
/// the index of its job.
fn sign_with_vault(
    vault: &Vault,
    highest_slot: Slot,
    jobs: &[AttestationJob],
) -> Vec<(usize, SigningResult)> {
    let mut attesters = Vec::new();
    let mut requests = Vec::new();
    let mut by_block: BTreeMap<(Slot, Root), (Vec<JobValidator>, Vec<vault::SignerId>)> = BTreeMap::new();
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
    let mut signed = sign_attestations(vault, highest_slot, attesters, &requests);
    for ((slot, block), (members, keys)) in by_block {
        let answers = vault.sign_sync_messages(slot, block, &keys);
        log_refusals("sync committee messages", &answers);
        let answers = members.into_iter().zip(answers);
        signed.extend(
            answers.map(|(member, answer)| to_signing_result(member, BeaconRole::SyncCommittee, answer)),
        );
    }
    signed
}

/// Checks and records each attestation in the slashing protection database, and signs those that it approves.
fn sign_attestations(
    vault: &Vault,
    highest_slot: Slot,
    attesters: Vec<JobValidator>,
    requests: &[AttestationRequest],
) -> Vec<(usize, SigningResult)> {
    let mut permitted = Vec::new();
    let mut permits = Vec::new();
    let mut signed = Vec::new();
    let answers = vault.permit_attestations(highest_slot, requests);
    log_refusals("attestations", &answers);
    for (validator, permit) in attesters.into_iter().zip(answers) {
        match permit {
            Ok(permit) => {
                permitted.push(validator);
                permits.push(permit);
            }
            Err(why) => signed.push(to_signing_result(validator, BeaconRole::Attester, Err(why))),
        }
    }
    let answers = permitted.into_iter().zip(vault.sign_permitted(permits));
    signed
        .extend(answers.map(|(attester, answer)| to_signing_result(attester, BeaconRole::Attester, answer)));
    signed
}

/// Converts one validator's signing result from the key vault into a `SigningResult` for the duty runner.
/// Also returns the index of its signing job.
fn to_signing_result(
    (job, validator): JobValidator,
    role: BeaconRole,
    answer: VaultResult,
) -> (usize, SigningResult) {
    let signature = answer.map(|signed| signed.signature).map_err(to_withhold_reason);
    (job, SigningResult { validator, role, signature })
}
