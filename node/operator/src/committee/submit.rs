//! Signed objects, in the form of the beacon fork, to the beacon nodes.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::time::Duration;

use beacon::{Attestations, BeaconError, BeaconNodes, Call, PayloadFacts};
use duty::collector::SignatureId;
use duty::runner::{AggregateObject, ShareObject, SignedShareObject};
use duty::{SignedObject, SigningObject, SubmitError};
use futures::future::join_all;
use ssz::BitList;
use types::beacon::gloas::payload_attestation::PayloadAttestationMessage;
use types::beacon::gloas::proposal::SignedEnvelopeContents;
use types::beacon::{
    AnySignedProposal, Attestation, SignedVoluntaryExit, SingleAttestation, SyncCommitteeMessage,
};
use types::{BeaconRole, ChainRules, Root, RunnerRole, Slot, ValidatorIndex};

use crate::batching::slot_batcher::{PendingRequest, Reservation, SlotBatcher};
use crate::batching::submissions::{self, Refused};
use crate::clock::{SlotClock, unix_millis};
use crate::committee::blocks::record::note_signed;
use crate::committee::context::Context;
use crate::committee::duties::deadlines;
use crate::ledger::scope::Scope;

/// Milliseconds between two checks whether the chain has a block or a payload.
const POLL_MILLIS: u64 = 100;

/// What the record of a registration says that no beacon node has a use for.
const NO_RELAY: &str = "none of this operator's beacon nodes has an MEV relay";

/// Which objects, and what became of them.
pub(crate) type SubmitResult<K> = (Vec<K>, Result<(), SubmitError>);

/// The name of a vote or sync committee message in its duty.
type Entry = (ValidatorIndex, BeaconRole);

/// Gathers the requests of committees: each has all its attestations, or all its sync committee messages.
pub(crate) type SubmissionBatcher = SlotBatcher<Arc<[SignedObject]>, Result<Refused, BeaconError>>;
type SubmitRequest = PendingRequest<Arc<[SignedObject]>, Result<Refused, BeaconError>>;

/// Submits all votes or all sync committee messages, with those of other committees; the answer says for each what became of it.
pub(crate) async fn submit_votes(
    context: &Arc<Context>,
    submission: duty::CommitteeSubmission,
    place: Option<Reservation>,
) -> Vec<SubmitResult<Entry>> {
    let (slot, objects) = (submission.slot, Arc::<[_]>::from(submission.objects));
    let stopping = BeaconError::Unsendable { call: Call::SubmitAttestations, why: "the node is stopping" };
    let result =
        context.batches.submitting.ask(slot, Arc::clone(&objects), place).await.unwrap_or(Err(stopping));
    let all: Vec<_> = objects.iter().map(|object| (object.duty.validator_index, object.duty.role)).collect();
    if !are_sync_messages(&objects) && result.as_ref().is_err_and(is_unanswered) {
        tokio::spawn(retry_attestations(Arc::clone(context), slot, objects));
    }
    record_results(all, result, |entry, said| {
        context.ledger.update_record(slot, entry, |record| record.note_answer(said));
    })
}

/// Starts one request for each kind of vote and each head: a beacon node may hold a request back until it knows the head.
pub(crate) fn submit_batch(beacon: &BeaconNodes, rules: &Arc<ChainRules>, batch: Vec<SubmitRequest>) {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (number, request) in batch.into_iter().enumerate() {
        let Some(first) = request.0.first() else { continue };
        let key = match first.object {
            SigningObject::SyncMessage(head) => (true, head, None),
            SigningObject::Attestation(data) => {
                // Before Electra a vote whose duty is malformed is left out, which would shift the places of all after it.
                let is_single = rules.forks_at(data.slot).beacon.has_electra_attestations();
                (false, data.beacon_block_root, (!is_single).then_some(number))
            }
        };
        groups.entry(key).or_default().push(request);
    }
    for group in groups.into_values() {
        tokio::spawn(submit_group(beacon.clone(), Arc::clone(rules), group));
    }
}

async fn submit_group(beacon: BeaconNodes, rules: Arc<ChainRules>, group: Vec<SubmitRequest>) {
    let all: Vec<_> = group.iter().flat_map(|(objects, _)| objects.iter().cloned()).collect();
    let result = send_objects(&beacon, &rules, &all).await;
    if group.len() > 1 && result.as_ref().is_err_and(BeaconError::may_be_about_one) {
        // No node said which vote is at fault, so each committee gets an answer of its own.
        let (beacon, rules) = (&beacon, &rules);
        let alone = |(objects, asker): SubmitRequest| async move {
            // The duty may be over.
            let _ = asker.send(send_objects(beacon, rules, &objects).await);
        };
        join_all(group.into_iter().map(alone)).await;
    } else {
        submissions::answer(
            group.into_iter().map(|(objects, asker)| (objects.len(), asker)).collect(),
            &result,
        );
    }
}

fn are_sync_messages(objects: &[SignedObject]) -> bool {
    objects.first().is_some_and(|object| object.duty.role == BeaconRole::SyncCommittee)
}

async fn send_objects(
    beacon: &BeaconNodes,
    rules: &ChainRules,
    objects: &[SignedObject],
) -> Result<Refused, BeaconError> {
    if are_sync_messages(objects) {
        send_sync_messages(beacon, objects).await
    } else {
        send_attestations(beacon, rules, objects).await
    }
}

/// Offers attestations once a slot until a beacon node answers, for an epoch at most: the other operators' nodes may have been down too.
/// Their duty does not wait for this.
async fn retry_attestations(context: Arc<Context>, slot: Slot, objects: Arc<[SignedObject]>) {
    let network = &context.clock.rules().network;
    for _ in 0..network.slots_per_epoch() {
        tokio::time::sleep(Duration::from_millis(network.slot_millis())).await;
        let is_replaced = context.identity.own_slots().is_some_and(|own| !own.lease.is_held());
        if is_replaced || deadlines::is_over(network, RunnerRole::Committee, slot, context.clock.slot()) {
            return;
        }
        if context.beacon.status().is_ready()
            && !send_attestations(&context.beacon, context.clock.rules(), &objects)
                .await
                .as_ref()
                .is_err_and(is_unanswered)
        {
            tracing::info!(%slot, count = objects.len(), "attestations submitted again after an outage");
            return;
        }
    }
}

/// Submits a block, or objects of one kind; the answer says for each what became of it.
pub(crate) async fn submit(
    context: &Context,
    scope: Scope,
    submission: duty::runner::Submission,
) -> Vec<SubmitResult<SignatureId>> {
    let note = |slot: SignatureId, said: &str| {
        let one = Scope { validator: Some(slot.validator), ..scope };
        context.ledger.update_records(one, |record| record.note_answer(said));
    };
    match submission {
        duty::runner::Submission::Block { id: slot, proposal, decided } => {
            let (root, facts) = (decided.block_root(), PayloadFacts::of(&decided));
            context.ledger.update_records(scope, |record| note_signed(record, root, facts));
            record_results(
                vec![slot],
                publish_block(context, (scope.slot, slot.validator), root, &proposal).await,
                note,
            )
        }
        duty::runner::Submission::Envelope { id: slot, contents } => {
            record_results(vec![slot], publish_payload(context, scope.slot, &contents).await, note)
        }
        duty::runner::Submission::Objects(objects) => {
            let all: Vec<_> = objects.iter().map(|object| object.id).collect();
            match submit_objects(context, scope.slot, objects).await {
                // This operator's part is done: the others' nodes may have a relay, and the registration is kept for when ours gets one.
                Err(error) if error.is_without_relay() => {
                    all.iter().for_each(|object| note(*object, NO_RELAY));
                    vec![(all, Ok(()))]
                }
                result => record_results(all, result, note),
            }
        }
    }
}

/// Publishes a block. All operators do, and a node may refuse it: because it has it from another operator already, or because it was made by
/// another operator's node, which alone has what a blinded block leaves out. So what counts is whether the chain has it by the end of
/// its slot. Until then it is offered again, ever more seldom, to nodes that did not answer: this operator may be the only one with the payload.
async fn publish_block(
    context: &Context,
    (slot, validator): (Slot, ValidatorIndex),
    root: Root,
    proposal: &AnySignedProposal,
) -> Result<Refused, BeaconError> {
    let (polls, was_unanswered) = (AtomicU32::new(0), AtomicBool::new(false));
    let publish = || async {
        let answer = context.beacon.publish_block(proposal).await;
        was_unanswered.store(answer.as_ref().is_err_and(is_unanswered), Ordering::Relaxed);
        answer
    };
    let knows = || async {
        let may_retry = is_retry_due(&polls) && was_unanswered.load(Ordering::Relaxed);
        context.beacon.block_votes(root).await.is_ok() || may_retry && publish().await.is_ok()
    };
    let wait = || wait_for_next_poll(&context.clock, slot);
    publish_or_confirm(publish(), knows, wait).await?;
    tracing::info!(%slot, %validator, %root, blinded = proposal.is_blinded(), "block published");
    Ok(Refused::new())
}

/// Counts a look; true at the first, the second, the fourth, the eighth and so on.
fn is_retry_due(polls: &AtomicU32) -> bool {
    polls.fetch_add(1, Ordering::Relaxed).saturating_add(1).is_power_of_two()
}

/// Waits for [`POLL_MILLIS`], at most until the end of the slot. True if the slot is not over then.
async fn wait_for_next_poll(clock: &SlotClock, slot: Slot) -> bool {
    let end = clock.start_of(slot.next());
    clock.sleep_until(unix_millis().saturating_add(POLL_MILLIS).min(end)).await;
    unix_millis() < end
}

/// Whether a block or a payload is out: it was taken, or some node `knows` it while `wait` says that there is time.
async fn published<E: fmt::Display, K: Future<Output = bool>, W: Future<Output = bool>>(
    publish: impl Future<Output = Result<(), E>>,
    knows: impl Fn() -> K,
    wait: impl Fn() -> W,
) -> Result<(), E> {
    let Err(error) = publish.await else { return Ok(()) };
    tracing::debug!(%error, "the beacon nodes did not accept the block; checking whether another operator published it");
    loop {
        if knows().await {
            return Ok(());
        }
        if !wait().await {
            return Err(error);
        }
    }
}

/// Publishes the payload of an own block. Several operators may have it, when their beacon nodes are the same, and a node refuses one that it has
/// already; so what counts is whether some node has it by the end of the slot.
async fn publish_payload(
    context: &Context,
    slot: Slot,
    contents: &SignedEnvelopeContents,
) -> Result<Refused, BeaconError> {
    let root = contents.signed_execution_payload_envelope.message.beacon_block_root;
    // A node that did not have the block yet takes the payload later. It may have megabytes, so it is offered ever more seldom.
    let polls = AtomicU32::new(0);
    let knows = || async {
        let may_retry = is_retry_due(&polls);
        context.beacon.has_payload(root).await
            || may_retry && context.beacon.publish_payload(contents.clone()).await.is_ok()
    };
    let wait = || wait_for_next_poll(&context.clock, slot);
    publish_or_confirm(context.beacon.publish_payload(contents.clone()), knows, wait).await?;
    tracing::info!(%slot, %root, "payload published");
    Ok(Refused::new())
}

async fn submit_objects(
    context: &Context,
    slot: Slot,
    objects: Vec<SignedShareObject>,
) -> Result<Refused, BeaconError> {
    let rules = context.clock.rules();
    let fork = rules.beacon.fork_at(rules.network.epoch_of(slot));
    let (mut aggregates, mut contributions) = (Vec::new(), Vec::new());
    let (mut votes, mut preferences, mut registrations) = (Vec::new(), Vec::new(), Vec::new());
    for SignedShareObject { id: SignatureId { validator, .. }, object, signature } in objects {
        match object {
            ShareObject::Aggregate(AggregateObject::Phase0(message)) => {
                aggregates.push(message.sign(signature));
            }
            ShareObject::Aggregate(AggregateObject::Electra(message)) => {
                aggregates.push(message.sign(signature));
            }
            ShareObject::Aggregate(AggregateObject::Gloas(message)) => {
                aggregates.push(message.sign(signature));
            }
            ShareObject::Contribution(message) => contributions.push(message.sign(signature)),
            ShareObject::Registration(message) => {
                let signed = message.sign(signature);
                context.registrations.hold(signed);
                registrations.push(signed);
            }
            ShareObject::PayloadAttestation(data) => {
                votes.push(PayloadAttestationMessage { validator_index: validator, data, signature });
            }
            ShareObject::Preferences(message) => {
                let signed = message.sign(signature);
                if context.preferences.hold(signed) {
                    let duty = (validator, BeaconRole::ProposerPreferences);
                    context.ledger.update_record(slot, duty, |record| record.signed_preferences.push(signed));
                }
                preferences.push(signed);
            }
            ShareObject::RequestAuth(message) => context.authorise(validator, &message.sign(signature)),
            ShareObject::Exit(message) => submit_exit(context, slot, &message.sign(signature)).await?,
            // Nobody submits these: they are for the way to a block or an aggregate.
            ShareObject::Randao(_)
            | ShareObject::Block(_)
            | ShareObject::SlotSelection(_)
            | ShareObject::SyncSelection(_)
            | ShareObject::Envelope(_) => {}
        }
    }
    if !aggregates.iter().all(|aggregate| aggregate.fits(fork)) {
        // A leader named another fork. Nobody takes these, nor what goes with them: they go alone.
        return context.beacon.submit_aggregates(fork, &aggregates).await.map(|done| done.refused);
    }
    if !aggregates.is_empty() {
        return context.aggregates.submit(fork, aggregates).await;
    }
    if !registrations.is_empty() {
        return context.registering.submit(fork, registrations).await;
    }
    if !votes.is_empty() {
        return context.beacon.submit_payload_attestations(&votes).await.map(|done| done.refused);
    }
    if !preferences.is_empty() {
        let done = context.beacon.submit_proposer_preferences(&preferences).await.map(|done| done.refused);
        if !done.as_ref().is_ok_and(|refused| refused.is_empty()) {
            context.preferences.note_untaken();
        }
        return done;
    }
    if !contributions.is_empty() {
        return context.contributions.submit(fork, contributions).await;
    }
    Ok(Refused::new())
}

/// Offers an exit in every slot until a beacon node takes it or the chain knows of it: it is asked for once, and it may come too early for a
/// young validator. Then the request is removed. Once a request is cancelled, its exit is not offered: it could not be taken back.
async fn submit_exit(context: &Context, slot: Slot, exit: &SignedVoluntaryExit) -> Result<(), BeaconError> {
    let validator = exit.message.validator_index;
    let request = context.exits.request_of(slot, validator);
    loop {
        // Behind a beacon node that hangs, this wait lasts minutes.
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
                // Blocks and votes come first in a slot.
                context.clock.sleep_into_next_slot().await;
                continue;
            }
        }
        context.exits.done(request).await;
        return Ok(());
    }
}

/// What became of each object; what the beacon nodes said of those that failed is noted.
fn record_results<K: Copy + PartialEq>(
    all: Vec<K>,
    result: Result<Refused, BeaconError>,
    note: impl Fn(K, &str),
) -> Vec<SubmitResult<K>> {
    match result {
        Ok(failures) => split_by_refusal(&all, &failures, note),
        Err(error) => {
            let said = error.to_string();
            all.iter().for_each(|object| note(*object, &said));
            tracing::warn!(count = all.len(), %error, "submission failed");
            let refused = error.is_refused();
            vec![(all, Err(if refused { SubmitError::Refused } else { SubmitError::Unanswered }))]
        }
    }
}

/// Whether the same request may succeed later.
fn is_unanswered(error: &BeaconError) -> bool {
    !error.is_refused() && !matches!(error, BeaconError::Unsendable { .. })
}

fn split_by_refusal<K: Copy + PartialEq>(
    all: &[K],
    failures: &Refused,
    note: impl Fn(K, &str),
) -> Vec<SubmitResult<K>> {
    let mut refused = Vec::new();
    for failure in failures {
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

fn to_single_attestation(object: &SignedObject) -> Option<SingleAttestation> {
    let SigningObject::Attestation(data) = &object.object else { return None };
    Some(SingleAttestation {
        committee_index: object.duty.committee_index,
        attester_index: object.duty.validator_index,
        data: *data,
        signature: object.signature,
    })
}

fn to_pre_electra_attestation(object: &SignedObject) -> Option<Attestation> {
    let SigningObject::Attestation(data) = &object.object else { return None };
    let length = usize::try_from(object.duty.committee_length).ok()?;
    let mut aggregation_bits = BitList::with_capacity(length).ok()?;
    aggregation_bits.set(usize::try_from(object.duty.validator_committee_index).ok()?, true).ok()?;
    Some(Attestation { aggregation_bits, data: *data, signature: object.signature })
}

async fn send_sync_messages(beacon: &BeaconNodes, objects: &[SignedObject]) -> Result<Refused, BeaconError> {
    let message = |object: &SignedObject| {
        let SigningObject::SyncMessage(beacon_block_root) = &object.object else { return None };
        Some(SyncCommitteeMessage {
            slot: object.duty.slot,
            beacon_block_root: *beacon_block_root,
            validator_index: object.duty.validator_index,
            signature: object.signature,
        })
    };
    let messages: Vec<_> = objects.iter().filter_map(message).collect();
    beacon.submit_sync_messages(&messages).await.map(|done| done.refused)
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::ready;

    use super::*;

    /// How a block ends whose publication is answered so, which the chain has at the look with number `known`, where there is time for
    /// `looks`; and how often it was looked.
    async fn round_end_millis(answer: Result<(), &'static str>, known: u32, polls: u32) -> (bool, u32) {
        let count = Cell::new(0);
        let knows = || {
            count.set(count.get() + 1);
            ready(count.get() >= known)
        };
        let is_out = publish_or_confirm(ready(answer), knows, || ready(count.get() < polls)).await;
        assert!(is_out.is_ok() || is_out == answer);
        (is_out.is_ok(), count.get())
    }

    /// Only the leader's beacon node has the rest of a local block that was decided in its blinded form; it takes a moment to come round.
    #[tokio::test]
    async fn a_refused_block_that_the_chain_has_by_the_end_of_the_slot_is_out() {
        assert_eq!(end_of(Ok(()), 1, 9).await, (true, 0), "taken");
        assert_eq!(end_of(Err("known"), 1, 9).await, (true, 1), "there already");
        assert_eq!(end_of(Err("no payload"), 4, 9).await, (true, 4), "there a moment later");
        assert_eq!(end_of(Err("no payload"), 10, 9).await, (false, 9), "not there when the slot ends");
    }
}
