//! Submits the signed objects of every duty other than the committee duty to the beacon nodes.

use std::sync::Arc;

use beacon::{BeaconError, Call};
use duty::collector::SignatureId;
use duty::runner::{SignedDutyMessage, Submission};
use duty::{Input, SubmitError};
use types::beacon::SignedVoluntaryExit;
use types::beacon::gloas::payload_attestation::PayloadAttestationMessage;
use types::{BeaconRole, Signable, Slot, VersionedAggregate};

use crate::batching::submissions::Refused;
use crate::committee::resubmit::submit_within_slot;
use crate::committee::{Context, DutyRun, EffectExecutor};
use crate::ledger::scope::DutyScope;

/// The note in a registration's record when no beacon node can forward the registration.
const NO_RELAY: &str = "none of this operator's beacon nodes has an MEV relay";

/// One result of a beacon node submission, with the IDs of the items to which it applies.
pub(crate) type SubmitResult<K> = (Vec<K>, Result<(), SubmitError>);

impl EffectExecutor {
    /// Submits a duty's signed block, execution payload or other result (such as aggregates or an exit) to
    /// the beacon nodes in the background, and sends their response to the runner.
    pub(crate) fn submit(&self, run: &mut DutyRun, submission: Submission) {
        let DutyRun { id, scope, .. } = *run;
        let now = Some(self.context.micros_into_slot(id.slot));
        let note_start = |signed: &SignatureId| {
            let scope = DutyScope { validator: Some(signed.validator), ..scope };
            self.context.ledger.update_records(scope, |record| record.micros.submit_start = now);
        };
        match &submission {
            Submission::Block { id, .. } | Submission::Envelope { id, .. } => note_start(id),
            Submission::Objects(objects) => objects.iter().for_each(|object| note_start(&object.id)),
        }
        self.context.doppelganger.record_block(&submission, self.context.clock.epoch_of(id.slot));
        match submission {
            Submission::Block { id, proposal, decided } => {
                run.payload_sender = Some(self.publish_block(run, id, proposal, decided));
            }
            Submission::Envelope { id, contents } => {
                // The runner submits the block first, and the block's task lives as long as the sender.
                let _is_sent = run.payload_sender.take().map(|sender| sender.send((id, contents)));
            }
            Submission::Objects(objects) => {
                let context = Arc::clone(&self.context);
                let mailbox = self.mailbox.clone();
                tokio::spawn(async move {
                    for (ids, result) in submit(&context, scope, objects).await {
                        mailbox.send_input(id, Input::Submitted { ids, result }).await;
                    }
                });
            }
        }
    }
}

/// Sends signed objects of one kind to the beacon nodes. Returns the result for each object.
pub(crate) async fn submit(
    context: &Context,
    scope: DutyScope,
    objects: Vec<SignedDutyMessage>,
) -> Vec<SubmitResult<SignatureId>> {
    let note = |id: SignatureId, error: &str| {
        context.record_beacon_error(DutyScope { validator: Some(id.validator), ..scope }, error);
    };
    let ids: Vec<_> = objects.iter().map(|object| object.id).collect();
    let result = submit_objects(context, scope.slot, objects).await;
    // None of our beacon nodes has an MEV relay, but count the registration as submitted. Other operators'
    // beacon nodes may have one, and the registration is kept in case ours gets one later.
    if result.as_ref().is_err_and(BeaconError::is_without_relay) {
        ids.iter().for_each(|id| note(*id, NO_RELAY));
        return vec![(ids, Ok(()))];
    }
    group_ids_by_result(ids, result, note)
}

/// Submits signed objects of one kind (such as aggregates, registrations or an exit) to the beacon API
/// endpoint for that kind.
async fn submit_objects(
    context: &Context,
    slot: Slot,
    objects: Vec<SignedDutyMessage>,
) -> Result<Refused, BeaconError> {
    let rules = context.clock.rules();
    let fork = rules.beacon.fork_at(rules.network.epoch_of(slot));
    let (mut aggregates, mut contributions) = (Vec::new(), Vec::new());
    let (mut preferences, mut registrations) = (Vec::new(), Vec::new());
    let mut payload_attestations = Vec::new();
    for SignedDutyMessage { id: SignatureId { validator, .. }, object, signature } in objects {
        match object {
            Signable::Aggregate(aggregate) => aggregates.push(match aggregate {
                VersionedAggregate::Phase0(message) => message.sign(signature),
                VersionedAggregate::Electra(message) => message.sign(signature),
                VersionedAggregate::Gloas(message) => message.sign(signature),
            }),
            Signable::Contribution(message) => contributions.push(message.sign(signature)),
            Signable::Registration(message) => {
                let signed = message.sign(signature);
                context.registrations.insert(signed);
                registrations.push(signed);
            }
            Signable::PayloadAttestation(data) => {
                let message = PayloadAttestationMessage { validator_index: validator, data, signature };
                payload_attestations.push(message);
            }
            Signable::Preferences(message) => {
                let signed = message.sign(signature);
                if context.preferences.insert(signed) {
                    let duty = (validator, BeaconRole::ProposerPreferences);
                    context.ledger.update_record(slot, duty, |record| record.signed_preferences.push(signed));
                }
                preferences.push(signed);
            }
            Signable::RequestAuth(message) => context.store_builder_auth(validator, &message.sign(signature)),
            Signable::Exit(message) => submit_exit(context, slot, &message.sign(signature)).await?,
            // These signatures are never submitted on their own. They only become part of a block, an
            // execution payload or an aggregate.
            Signable::Randao(_)
            | Signable::Block(_)
            | Signable::SlotSelection(_)
            | Signable::SyncSelection(_)
            | Signable::Envelope(_) => {}
            // The committee duty submits these.
            Signable::Attestation(_) | Signable::SyncMessage(_) => {}
        }
    }
    if !aggregates.iter().all(|aggregate| aggregate.fits(fork)) {
        // The QBFT leader proposed aggregates in the format of another fork than this slot's. A beacon node
        // refuses any request that contains such aggregates. So send them alone, or other duties' aggregates
        // in the same batch would be refused too.
        return context.beacon.submit_aggregates(fork, &aggregates).await.map(|done| done.refused);
    }
    if !aggregates.is_empty() {
        let send = |some| context.submitters.aggregates.submit(fork, some);
        return submit_within_slot(&context.clock, slot, &aggregates, send).await;
    }
    if !registrations.is_empty() {
        return context.submitters.registrations.submit(fork, registrations).await;
    }
    if !payload_attestations.is_empty() {
        let send = |some| context.submitters.payload_attestations.submit(fork, some);
        return submit_within_slot(&context.clock, slot, &payload_attestations, send).await;
    }
    if !preferences.is_empty() {
        let beacon = &context.beacon;
        let send = |some: Vec<_>| async move {
            beacon.submit_proposer_preferences(&some).await.map(|done| done.refused)
        };
        // `slot` is the proposal's. After the current one, the scheduler's reminders take over.
        let done = submit_within_slot(&context.clock, context.clock.slot(), &preferences, send).await;
        if !done.as_ref().is_ok_and(|refused| refused.is_empty()) {
            context.preferences.mark_for_resubmission();
        }
        return done;
    }
    if !contributions.is_empty() {
        let send = |some| context.submitters.contributions.submit(fork, some);
        return submit_within_slot(&context.clock, slot, &contributions, send).await;
    }
    Ok(Refused::new())
}

/// Submits a voluntary exit in every slot until a beacon node accepts it or it is on chain, then removes the
/// exit request. Retries are needed because the owner requests an exit only once, and the validator may not
/// have been active long enough yet. If the request is cancelled, the exit is not submitted, because an exit
/// cannot be undone.
async fn submit_exit(context: &Context, slot: Slot, exit: &SignedVoluntaryExit) -> Result<(), BeaconError> {
    let validator = exit.message.validator_index;
    let request = context.exits.request_for_duty(slot, validator);
    loop {
        // Acquiring the semaphore that limits exit submissions can take minutes if a beacon node hangs. So
        // check whether the exit is still requested only after acquiring it.
        let turn = context.exits.offers.acquire().await;
        let Some(request) = request.filter(|request| context.exits.is_pending(*request)) else {
            let cancelled =
                BeaconError::Unsendable { call: Call::SubmitExit, why: "the exit request was cancelled" };
            return if context.statuses.has_exit_epoch(validator) { Ok(()) } else { Err(cancelled) };
        };
        let answer = context.beacon.submit_exit(exit).await;
        drop(turn);
        match answer {
            Ok(()) => tracing::info!(%validator, epoch = %exit.message.epoch, "voluntary exit submitted"),
            Err(_) if context.statuses.has_exit_epoch(validator) => {
                tracing::info!(%validator, "voluntary exit is already on chain");
            }
            Err(error) => {
                tracing::warn!(%validator, %error, "voluntary exit not accepted; retrying in the next slot");
                // Retry some time into the next slot, so as not to compete with blocks and attestations at
                // its start.
                context.clock.sleep_to_mid_next_slot().await;
                continue;
            }
        }
        context.exits.complete_exit(request).await;
        return Ok(());
    }
}

/// Groups the results of a beacon node submission into the IDs of accepted items and those of failed items.
/// Calls `note` with the error message for each item that failed.
pub(crate) fn group_ids_by_result<K: Copy + PartialEq>(
    all: Vec<K>,
    result: Result<Refused, BeaconError>,
    note: impl Fn(K, &str),
) -> Vec<SubmitResult<K>> {
    let failures = match result {
        Ok(failures) => failures,
        Err(error) => {
            let message = error.to_string();
            all.iter().for_each(|object| note(*object, &message));
            tracing::warn!(count = all.len(), %error, "submission failed");
            let refused = error.is_refused();
            return vec![(all, Err(if refused { SubmitError::Refused } else { SubmitError::Unanswered }))];
        }
    };
    let mut refused = Vec::new();
    for failure in &failures {
        if let Some(object) = all.get(failure.index) {
            note(*object, &failure.message);
            refused.push(*object);
        }
    }
    if let Some(first) = failures.first() {
        tracing::warn!(count = refused.len(), reason = %first.message, "a beacon node rejected the submission");
    }
    let accepted: Vec<_> = all.iter().filter(|object| !refused.contains(object)).copied().collect();
    let answers = [(accepted, Ok(())), (refused, Err(SubmitError::Refused))];
    answers.into_iter().filter(|(objects, _)| !objects.is_empty()).collect()
}

/// Returns `true` if no beacon node answered, so that the same request may succeed later.
pub(crate) fn is_no_response(error: &BeaconError) -> bool {
    !error.is_refused() && !matches!(error, BeaconError::Unsendable { .. })
}
