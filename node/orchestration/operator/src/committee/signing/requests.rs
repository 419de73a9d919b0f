//! Runs a runner's signing requests in the background, and records why this node refused to make a partial
//! signature.

use std::sync::Arc;
use std::time::Duration;

use common::Backoff;
use duty::runner::ShareSignRequest;
use duty::{DutyEnd, Input, SignRequest, Stage, WithholdReason};
use tokio::time::Instant;
use types::{BeaconRole, RunnerRole, Slot, ValidatorIndex};

use crate::committee::duties::record::add_warning;
use crate::committee::signing::signer::{SignJob, SignResult};
use crate::committee::{Context, DutyId, DutyRun, EffectExecutor, ScheduledDuty, WeakMailbox};
use crate::safety::signing_guards::guarded_role;
use crate::state::urgency::{Urgency, Work};

impl EffectExecutor {
    /// Requests the partial signatures for a decided beacon vote, in one batch with other committees.
    pub(crate) fn sign_committee_duty(&self, run: &mut DutyRun, mut request: SignRequest) {
        self.decided.record(&request);
        let followed = run.duty.followed.withhold_attestations(&mut request);
        run.is_signing = true;
        let DutyRun { id: DutyId { slot, .. }, scope, duty: ScheduledDuty { rank, .. }, .. } = *run;
        let signers = Arc::clone(&run.duty.signers);
        let mut reservation = run.reservations.signing.take();
        self.spawn_input_task(run.id, |context| async move {
            if context.signer.guards.has_optimistic_block(&request.tasks) {
                // Release our reservation in the signing batch, so that other committees do not wait while
                // the execution client verifies our head block.
                reservation = None;
                context.signer.guards.wait_for_verification(&request.tasks).await;
            }
            let began = Instant::now();
            let job = (signers, request);
            let signed = context.batches.signing.request(slot, job, reservation).await.unwrap_or_default();
            context.record_recent_latencies(scope, began.elapsed());
            // If our signer refused to sign, report a failure to the health checks even if the other
            // operators complete the duty. Our absence still uses up part of the committee's fault tolerance.
            let mut withheld = signed.iter().filter_map(|one| one.signature.err());
            if let Some(withheld) = withheld.find(|why| !why.failure_reason().is_owners_doing())
                && context.counts_as_node_failure(rank, slot)
            {
                let end = DutyEnd::Failed(withheld.failure_reason());
                context.record_committee_duty_result(slot, scope.committee, end);
            }
            for one in &signed {
                record_refusal(&context, slot, (one.validator, one.role), &one.signature);
            }
            Some(Input::CommitteeDutySigned([signed, followed].concat()))
        });
    }

    /// Requests the partial signatures of a duty's objects: anything but attestations and sync committee
    /// messages, such as a block, a selection proof or an exit.
    pub(crate) fn request_partials(&self, run: &mut DutyRun, request: ShareSignRequest) {
        run.is_signing |= request.stage == Stage::Post;
        let DutyRun { id, scope, duty: ScheduledDuty { rank, .. }, .. } = *run;
        let signers = Arc::clone(&run.duty.signers);
        let mailbox = self.mailbox.clone();
        let is_sign_only = run.duty.runner.is_sign_only();
        self.spawn_input_task(id, |context| async move {
            let stage = request.stage;
            let urgency = Urgency::of(id.role(), Work::Signatures(stage), rank);
            let duties: Vec<_> =
                request.tasks.iter().map(|task| (task.validator, guarded_role(&task.object))).collect();
            let objects: Option<Vec<_>> =
                is_sign_only.then(|| request.tasks.iter().map(|task| task.object.clone()).collect());
            let began = Instant::now();
            let signatures = if id.role() == RunnerRole::VoluntaryExit {
                sign_exit(&context, &mailbox, id, (signers, request), urgency).await
            } else {
                context.sign_partials((signers, request), urgency).await
            };
            if scope.role != RunnerRole::ValidatorRegistration {
                context.record_recent_latencies(scope, began.elapsed());
            }
            for ((validator, role), signature) in duties.into_iter().zip(&signatures) {
                if let Some(role) = role {
                    record_refusal(&context, id.slot, (validator, role), signature);
                }
            }
            Some(match objects {
                Some(objects) => Input::ObjectsSigned(objects.into_iter().zip(signatures).collect()),
                None => Input::Signed { stage, signatures },
            })
        });
    }
}

/// Adds a warning to a validator duty's record if this node refused to make its partial signature because of
/// doppelganger protection, a stale SSV registry, a recent move from other operators, or the signing pause
/// after a slashing.
fn record_refusal(context: &Context, slot: Slot, duty: (ValidatorIndex, BeaconRole), signature: &SignResult) {
    if let Some(warning) = signature.err().and_then(WithholdReason::warning) {
        context.ledger.update_record(slot, duty, |record| add_warning(record, warning));
    }
}

/// Signs a voluntary exit, and retries while the exit is still requested and the committee's task runs. An
/// exit never expires, and the reasons for a refusal are temporary: a share that may not sign yet, a
/// failed database write, or an outage of the remote signer.
///
/// It waits while peers may take the cluster for liquidated, because they would ignore the signature.
async fn sign_exit(
    context: &Context,
    mailbox: &WeakMailbox,
    id: DutyId,
    job: SignJob,
    urgency: Urgency,
) -> Vec<SignResult> {
    let exit = vault::PendingExit { slot: id.slot, validator: id.message_id.validator_key() };
    let network = &context.clock.rules().network;
    let slot = Duration::from_millis(network.slot_millis());
    let is_wanted = || context.exits.is_pending(exit) && mailbox.is_open();
    let must_wait = || context.may_seem_liquidated(&exit.validator);
    let epoch = Duration::from_millis(network.slot_millis().saturating_mul(network.slots_per_epoch()));
    let mut backoff = Backoff::new(slot, epoch);
    loop {
        if must_wait() {
            tracing::warn!(validator = %exit.validator, "voluntary exit postponed: it is signed shortly after the owner reactivates the cluster");
        }
        while must_wait() && is_wanted() {
            tokio::time::sleep(slot).await;
        }
        let signatures = context.sign_partials(job.clone(), urgency).await;
        if !is_wanted() || signatures.iter().all(Result::is_ok) {
            return signatures;
        }
        // Peers relay an exit for one epoch only, so retry soon at first, and as soon as a liquidation ends.
        let pause_slots = backoff.failed().as_millis() / slot.as_millis();
        for _ in (0..pause_slots).take_while(|_| !must_wait()) {
            tokio::time::sleep(slot).await;
        }
    }
}
