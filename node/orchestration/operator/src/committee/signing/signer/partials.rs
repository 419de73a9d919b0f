//! Makes partial signatures: first the guards, then the vault with its slashing protection.

use std::slice;
use std::sync::Arc;

use duty::{SigningResult, WithholdReason};
use tokio::task::spawn_blocking;
use types::{BeaconRole, Signable, Slot};
use vault::{Request, SignRefusal, Vault};

use super::{AttestationJob, DutySigner, SignJob, SignResult};
use crate::pool::Priority;

/// The guards' verdict on each task of one job.
type CheckedJob = Vec<Result<Request, WithholdReason>>;

impl DutySigner {
    /// Makes the partial signatures of decided committee duties, and returns them in the order of `jobs`. All
    /// attestations are checked and recorded in one transaction of the slashing protection database.
    pub(crate) async fn sign_committee_duties(&self, jobs: Vec<AttestationJob>) -> Vec<Vec<SigningResult>> {
        let vault = Arc::clone(self.vault());
        let highest_slot = self.max_signable_slots().attestations;
        let _wait = self.waits.start_call();
        let checked: Vec<_> = jobs
            .iter()
            .map(|(shares, request)| self.guards.check(request.slot, &request.tasks, shares))
            .collect();
        let signed = spawn_blocking(move || sign_checked(&vault, highest_slot, &checked)).await;
        jobs.iter()
            .zip(signed.unwrap_or_default())
            .map(|(job, signed)| signing_results(job, signed))
            .collect()
    }

    /// Makes the partial signatures of one urgent duty's objects, such as a block or a RANDAO reveal, and
    /// returns them in the order requested.
    pub(crate) async fn sign_urgent_job(&self, job: SignJob) -> Vec<SignResult> {
        spawn_blocking(self.signing_closure(vec![job])).await.unwrap_or_default().pop().unwrap_or_default()
    }

    /// Makes the partial signatures of many non-urgent duties. Each distinct signing root is hashed to the
    /// curve only once.
    pub(crate) async fn sign_batch(&self, jobs: Vec<SignJob>, priority: Priority) -> Vec<Vec<SignResult>> {
        let work = self.signing_closure(jobs);
        match &self.pool {
            Some(pool) => pool.run_at_priority(priority, work).await.unwrap_or_default(),
            None => spawn_blocking(work).await.unwrap_or_default(),
        }
    }

    /// Returns a closure that checks and signs `jobs`, to be run on a blocking thread.
    fn signing_closure(&self, jobs: Vec<SignJob>) -> impl FnOnce() -> Vec<Vec<SignResult>> + Send + 'static {
        let signer = self.clone();
        let highest_slot = self.max_signable_slots().blocks;
        move || {
            let checked: Vec<_> = jobs.iter().map(|job| signer.check_objects(job)).collect();
            sign_checked(signer.vault(), highest_slot, &checked)
        }
    }

    /// Checks each object by itself, since the aggregates of one duty can name different heads.
    fn check_objects(&self, job: &SignJob) -> CheckedJob {
        let (shares, request) = job;
        request
            .tasks
            .iter()
            .flat_map(|task| self.guards.check(request.slot, slice::from_ref(task), shares))
            .collect()
    }
}

/// Has the vault sign, in one batch, what the guards let pass. Blocks the thread.
fn sign_checked(vault: &Vault, highest_slot: Slot, jobs: &[CheckedJob]) -> Vec<Vec<SignResult>> {
    let requests: Vec<Request> = jobs.iter().flatten().flatten().cloned().collect();
    let answers = vault.sign(highest_slot, &requests);
    let mut refusals = requests
        .iter()
        .zip(&answers)
        .filter_map(|(request, answer)| Some((request.object.domain(), answer.err()?)));
    if let Some((what, refused)) = refusals.next() {
        tracing::warn!(?what, count = refusals.count().saturating_add(1), %refused, "signature refused");
    }
    let mut answers = answers.into_iter();
    let mut result = |verdict: &Result<Request, WithholdReason>| {
        verdict.as_ref().map_err(|why| *why)?;
        let answer = answers.next().ok_or(WithholdReason::Refused)?;
        answer.map(|signed| signed.signature).map_err(to_withhold_reason)
    };
    jobs.iter().map(|job| job.iter().map(&mut result).collect()).collect()
}

/// Names the validator and role of each signature of a committee duty. A validator without a share in the job
/// gets no result.
fn signing_results(job: &AttestationJob, signatures: Vec<SignResult>) -> Vec<SigningResult> {
    let (shares, request) = job;
    let mut results = Vec::new();
    for (task, signature) in request.tasks.iter().zip(signatures) {
        let is_attester = matches!(task.object, Signable::Attestation(_));
        let role = if is_attester { BeaconRole::Attester } else { BeaconRole::SyncCommittee };
        results.push(SigningResult { validator: task.validator, role, signature });
    }
    results.retain(|result| shares.contains_key(&result.validator));
    results
}

/// Tells a remote signer's failure from a refusal by slashing protection.
const fn to_withhold_reason(why: SignRefusal) -> WithholdReason {
    let is_remote = matches!(why, SignRefusal::SignerDown | SignRefusal::SignerRefused);
    if is_remote { WithholdReason::SignerFailed } else { WithholdReason::Refused }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_signer_that_fails_is_not_taken_for_slashing_protection() {
        let refusals = [SignRefusal::SignerDown, SignRefusal::SignerRefused, SignRefusal::Stopped];
        let reasons = refusals.map(|why| to_withhold_reason(why).failure_reason().name());
        assert_eq!(reasons, ["signer_failed", "signer_failed", "signing_refused"]);
    }
}
