//! Submits attestations and sync committee messages to the beacon nodes, in one request for many committees.

use std::collections::BTreeMap;
use std::sync::Arc;

use beacon::{Attestations, BeaconError, BeaconNodes, Call};
use duty::{CommitteeSubmission, Input, SignedObject};
use futures::future::join_all;
use ssz::BitList;
use types::beacon::{Attestation, SingleAttestation, SyncCommitteeMessage};
use types::{BeaconRole, ChainRules, RunnerRole, Signable, Slot};

use crate::batching::slot_batcher::{PendingRequest, Reservation, SlotBatcher};
use crate::batching::submissions::{self, Refused};
use crate::committee::attestations::decided::DecidedAttestations;
use crate::committee::duties::deadlines;
use crate::committee::resubmit::submit_within_slot;
use crate::committee::submit::{group_ids_by_result, is_no_response};
use crate::committee::{Context, DutyId, EffectExecutor};

/// Batches the submissions of all committees. Each submission contains only attestations, or only sync
/// committee messages.
pub(crate) type SubmissionBatcher = SlotBatcher<Arc<[SignedObject]>, Result<Refused, BeaconError>>;
/// One committee's attestations or sync committee messages in a submission batch, and the channel for the
/// beacon node's response.
type SubmitRequest = PendingRequest<Arc<[SignedObject]>, Result<Refused, BeaconError>>;

impl EffectExecutor {
    /// Submits a committee duty's attestations or sync committee messages in the background, and sends the
    /// result for each validator to the runner.
    pub(crate) fn submit_committee_duty(
        &self,
        id: DutyId,
        submission: CommitteeSubmission,
        reservation: Option<Reservation>,
    ) {
        let now = Some(self.context.micros_into_slot(id.slot));
        let duties: Vec<_> =
            submission.objects.iter().map(|one| (one.duty.validator_index, one.duty.role)).collect();
        for duty in &duties {
            self.context.ledger.update_record(id.slot, *duty, |record| record.micros.submit_start = now);
        }
        self.context.doppelganger.record_attestations(&submission, self.context.clock.epoch_of(id.slot));
        self.context.ledger.record_committee_votes(&submission);
        let (context, mailbox) = (Arc::clone(&self.context), self.mailbox.clone());
        let decided = Arc::clone(&self.decided);
        tokio::spawn(async move {
            let CommitteeSubmission { slot, objects } = submission;
            let result = submit_in_batches(&context, &decided, slot, &objects, reservation).await;
            if !are_sync_messages(&objects) && result.as_ref().is_err_and(is_no_response) {
                tokio::spawn(retry_attestations(Arc::clone(&context), slot, objects));
            }
            let results = group_ids_by_result(duties, result, |duty, error| {
                context.ledger.update_record(slot, duty, |record| record.note_answer(error));
            });
            for (objects, result) in results {
                mailbox.send_input(id, Input::CommitteeDutySubmitted { objects, result }).await;
            }
        });
    }
}

/// Submits one committee's attestations or sync committee messages with those of the others, and again while
/// that is of use. The committee's aggregators wait only for the first attempt.
pub(crate) async fn submit_in_batches(
    context: &Context,
    decided: &DecidedAttestations,
    slot: Slot,
    objects: &[SignedObject],
    mut reservation: Option<Reservation>,
) -> Result<Refused, BeaconError> {
    let are_attestations = !are_sync_messages(objects);
    let send = move |objects: Vec<SignedObject>| {
        let answer = context.batches.submitting.request(slot, objects.into(), reservation.take());
        async move {
            let answer = answer.await;
            if are_attestations {
                decided.mark_finished(slot);
            }
            let call = Call::SubmitAttestations;
            answer.unwrap_or(Err(BeaconError::Unsendable { call, why: "the node is stopping" }))
        }
    };
    // Unlike a sync committee message, an attestation that is decided in the next slot still earns.
    let last = if are_attestations { context.clock.slot().clamp(slot, slot.next()) } else { slot };
    submit_within_slot(&context.clock, last, objects, send).await
}

/// Submits a batch with one HTTP request for each kind (attestation or sync committee message) and head
/// block. Each head block gets its own request, because a beacon node may delay its response until it has
/// that block.
pub(crate) fn submit_batch(beacon: &BeaconNodes, rules: &Arc<ChainRules>, batch: Vec<SubmitRequest>) {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (number, request) in batch.into_iter().enumerate() {
        let Some(first) = request.0.first() else { continue };
        let is_sync = matches!(first.object, Signable::SyncMessage(_));
        // Before Electra, use one request per SSV committee. The beacon node reports failures by index, and
        // the conversion to the old format may drop an invalid attestation. In a shared request, that would
        // shift the indices of other committees' attestations.
        let goes_alone = !is_sync && !rules.forks_at(first.duty.slot).beacon.has_electra_attestations();
        let key = (is_sync, first.object.head_block_root(), goes_alone.then_some(number));
        groups.entry(key).or_default().push(request);
    }
    for group in groups.into_values() {
        tokio::spawn(submit_in_one_request(beacon.clone(), Arc::clone(rules), group));
    }
}

/// Sends several committees' attestations or sync committee messages in one request, and gives each committee
/// its part of the response.
async fn submit_in_one_request(beacon: BeaconNodes, rules: Arc<ChainRules>, group: Vec<SubmitRequest>) {
    let all: Vec<_> = group.iter().flat_map(|(objects, _)| objects.iter().cloned()).collect();
    let result = send_to_beacon(&beacon, &rules, &all).await;
    if group.len() > 1 && result.as_ref().is_err_and(BeaconError::may_be_about_one) {
        // The beacon node's error does not say which attestation or message caused it, so resend each
        // committee's part in a separate request.
        let (beacon, rules) = (&beacon, &rules);
        let alone = |(objects, responder): SubmitRequest| async move {
            // The duty may have ended and dropped its receiver.
            let _ = responder.send(send_to_beacon(beacon, rules, &objects).await);
        };
        join_all(group.into_iter().map(alone)).await;
    } else {
        let responders = group.into_iter().map(|(objects, responder)| (objects.len(), responder));
        submissions::distribute_result(responders.collect(), &result);
    }
}

/// Returns `true` if a submission consists of sync committee messages, and `false` if it consists of
/// attestations.
fn are_sync_messages(objects: &[SignedObject]) -> bool {
    objects.first().is_some_and(|object| object.duty.role == BeaconRole::SyncCommittee)
}

/// Sends attestations or sync committee messages to the beacon nodes, and returns those that were refused.
async fn send_to_beacon(
    beacon: &BeaconNodes,
    rules: &ChainRules,
    objects: &[SignedObject],
) -> Result<Refused, BeaconError> {
    if !are_sync_messages(objects) {
        return send_attestations(beacon, rules, objects).await;
    }
    let messages: Vec<_> = objects.iter().filter_map(to_sync_message).collect();
    beacon.submit_sync_messages(&messages).await.map(|done| done.refused)
}

/// Resubmits attestations once per slot until a beacon node answers, for at most an epoch. We cannot rely on
/// the other operators to submit them, because their beacon nodes may have been down too. The duty does not
/// wait for these retries.
async fn retry_attestations(context: Arc<Context>, slot: Slot, objects: Vec<SignedObject>) {
    let network = &context.clock.rules().network;
    for _ in 0..network.slots_per_epoch() {
        context.clock.sleep_to_mid_next_slot().await;
        let is_replaced = context.identity.claimed_slots().is_some_and(|own| !own.lease.is_held());
        if is_replaced || deadlines::is_expired(network, RunnerRole::Committee, slot, context.clock.slot()) {
            return;
        }
        if !context.beacon.status().is_ready() {
            continue;
        }
        let result = send_attestations(&context.beacon, context.clock.rules(), &objects).await;
        if !result.as_ref().is_err_and(is_no_response) {
            tracing::info!(%slot, count = objects.len(), "attestations submitted again after an outage");
            return;
        }
    }
}

/// Sends attestations to the beacon nodes in the format of their fork.
async fn send_attestations(
    beacon: &BeaconNodes,
    rules: &ChainRules,
    objects: &[SignedObject],
) -> Result<Refused, BeaconError> {
    let slot = objects.first().map_or_else(Default::default, |object| object.duty.slot);
    let fork = rules.beacon.fork_at(rules.network.epoch_of(slot));
    if fork.has_electra_attestations() {
        let single: Vec<_> = objects.iter().filter_map(to_single_attestation).collect();
        let done = beacon.submit_attestations(fork, Attestations::Single(&single)).await;
        return done.map(|done| done.refused);
    }
    let committee: Vec<_> = objects.iter().filter_map(to_pre_electra_attestation).collect();
    let done = beacon.submit_attestations(fork, Attestations::Committee(&committee)).await;
    done.map(|done| done.refused)
}

/// Converts a signed attestation to the format that is submitted from Electra on.
fn to_single_attestation(object: &SignedObject) -> Option<SingleAttestation> {
    let Signable::Attestation(data) = &object.object else { return None };
    Some(SingleAttestation {
        committee_index: object.duty.committee_index,
        attester_index: object.duty.validator_index,
        data: *data,
        signature: object.signature,
    })
}

/// Converts a signed attestation to the format before Electra. Returns `None` if the validator's position in
/// its beacon committee is invalid.
fn to_pre_electra_attestation(object: &SignedObject) -> Option<Attestation> {
    let Signable::Attestation(data) = &object.object else { return None };
    let length = usize::try_from(object.duty.committee_length).ok()?;
    let mut aggregation_bits = BitList::with_capacity(length).ok()?;
    aggregation_bits.set(usize::try_from(object.duty.validator_committee_index).ok()?, true).ok()?;
    Some(Attestation { aggregation_bits, data: *data, signature: object.signature })
}

/// Converts a signed sync committee message to the beacon API's type.
fn to_sync_message(object: &SignedObject) -> Option<SyncCommitteeMessage> {
    let Signable::SyncMessage(beacon_block_root) = &object.object else { return None };
    Some(SyncCommitteeMessage {
        slot: object.duty.slot,
        beacon_block_root: *beacon_block_root,
        validator_index: object.duty.validator_index,
        signature: object.signature,
    })
}
