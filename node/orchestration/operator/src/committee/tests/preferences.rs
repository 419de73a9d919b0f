//! A proposer's preferences, which are about a slot to come: the chain may change under them meanwhile.

use std::time::Duration;

use duty::Stage;
use duty::collector::SignatureId;
use journal::Outcome;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::{
    Address, PartialSignatureMessage, PartialSignatureMessages, PartialSignatureType, Signable,
    SignatureBytes, TreeHash, signing,
};

use super::registered::begin_signing;
use super::*;
use crate::schedule::plan::DutyPlan;

const fn preferences(proposal_slot: Slot, dependent_root: Root) -> ProposerPreferences {
    ProposerPreferences {
        dependent_root,
        proposal_slot,
        validator_index: VALIDATOR,
        fee_recipient: Address::repeat_byte(1),
        target_gas_limit: 36_000_000,
    }
}

/// What the schedule does with the preferences for a proposal that depends on this block.
async fn begin(world: &mut World, proposal: Slot, dependent_root: Root) -> DutyId {
    let preferences = preferences(proposal, dependent_root);
    let plan = |duty| DutyPlan { preferences: vec![(duty, preferences)], ..DutyPlan::default() };
    begin_signing(world, BeaconRole::ProposerPreferences, proposal, plan).await
}

/// The next answer to an effect; `None` if there is none in this time.
async fn answer_within(world: &mut World, max_wait: Duration) -> Option<Input> {
    tokio::time::timeout(max_wait, world.open_answer()).await.ok()
}

/// The root that the preferences depend on which are signed next; `None` if nothing is signed.
async fn signed(world: &mut World) -> Option<Root> {
    let Some(Input::ObjectsSigned(answers)) = answer_within(world, Duration::from_secs(5)).await else {
        return None;
    };
    let [(Signable::Preferences(preferences), Ok(_))] = answers.as_slice() else { panic!("{answers:?}") };
    Some(preferences.dependent_root)
}

/// What a share signs for these preferences.
fn signing_root(world: &World, preferences: ProposerPreferences) -> Root {
    let rules = world.context.clock.rules();
    let epoch = rules.network.epoch_of(preferences.proposal_slot);
    let domain = rules.beacon.domain(BeaconDomainType::ProposerPreferences, epoch);
    signing::signing_root(preferences.tree_hash_root(), domain)
}

fn outcome(world: &World, proposal: Slot) -> Outcome {
    let records = world.context.ledger.slot_records(proposal).unwrap();
    assert_eq!(records.len(), 1);
    records[0].outcome
}

#[tokio::test(flavor = "multi_thread")]
async fn wishes_begin_anew_when_the_chain_changes_under_them_and_repeat_nothing() {
    let mut world = World::in_gloas().await;
    let proposal = world.slot.saturating_add(6);
    let [first, second, third] = [1, 2, 3].map(Root::repeat_byte);
    // While they wait for a quorum.
    let run = begin(&mut world, proposal, first).await;
    assert_eq!(signed(&mut world).await, Some(first));
    begin(&mut world, proposal, second).await;
    assert_eq!(signed(&mut world).await, Some(second));

    // When they have their outcome: here no beacon node takes them.
    let root = signing_root(&world, preferences(proposal, second));
    let whole = duty::RecombineResult {
        id: SignatureId { validator: VALIDATOR, root },
        result: Ok(SignatureBytes([1; 96])),
    };
    let input = Input::Recombined { stage: Stage::Pre, results: vec![whole] };
    world.committee.open(CommitteeEvent::Answer { id: run, input }).await;
    let answer = answer_within(&mut world, Duration::from_secs(60)).await;
    assert!(matches!(answer, Some(Input::Submitted { result: Err(_), .. })), "{answer:?}");
    assert_eq!(outcome(&world, proposal), Outcome::Failed);
    begin(&mut world, proposal, third).await;
    assert_eq!(signed(&mut world).await, Some(third));

    // And back: these are signed already.
    begin(&mut world, proposal, first).await;
    assert!(answer_within(&mut world, Duration::from_millis(500)).await.is_none());

    world.committee.open(CommitteeEvent::Tick { slot: proposal }).await;
    assert!(world.committee.runs.contains_key(&run));
    world.committee.open(CommitteeEvent::Tick { slot: proposal.next() }).await;
    assert!(!world.committee.runs.contains_key(&run));
}

#[tokio::test(flavor = "multi_thread")]
async fn preferences_that_reached_no_peer_are_published_again_until_their_slot() {
    let mut world = World::in_gloas().await;
    let passed = world.slot.saturating_add(6);
    let ahead = passed.saturating_add(2);
    for proposal in [passed, ahead] {
        begin(&mut world, proposal, Root::ZERO).await;
        assert_eq!(signed(&mut world).await, Some(Root::ZERO));
    }
    // The network hands what it could not publish to the first peer that comes.
    let mut first = Witness::of(&mut world).await;
    assert_eq!(first.before_sentinels(&world).await.len(), 2);

    for (slot, repeated) in [(world.slot, 2), (passed, 1), (ahead, 0)] {
        let before = world.context.network.traffic().await.unwrap().messages_out;
        world.committee.open(CommitteeEvent::Tick { slot }).await;
        let after = world.context.network.traffic().await.unwrap().messages_out;
        assert_eq!(after - before, repeated, "in slot {slot}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn preferences_that_were_published_at_once_are_not_repeated() {
    let mut world = World::in_gloas().await;
    let _peer = Witness::of(&mut world).await;
    let proposal = world.slot.saturating_add(6);
    begin(&mut world, proposal, Root::ZERO).await;
    assert_eq!(signed(&mut world).await, Some(Root::ZERO));
    world.committee.open(CommitteeEvent::Tick { slot: world.slot }).await;
    assert_eq!(world.context.network.traffic().await.unwrap().messages_out, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn preferences_that_the_share_did_not_sign_are_signed_in_the_next_slot() {
    let mut world = World::in_gloas().await;
    let proposal = world.slot.saturating_add(6);
    let id = begin(&mut world, proposal, Root::ZERO).await;
    // In place of the share's answer.
    while !matches!(world.inbox.recv().await.unwrap(), CommitteeEvent::Answer { .. }) {}
    let object = Signable::Preferences(preferences(proposal, Root::ZERO));
    let input = Input::ObjectsSigned(vec![(object, Err(duty::WithholdReason::Refused))]);
    world.committee.open(CommitteeEvent::Answer { id, input }).await;

    world.committee.open(CommitteeEvent::Tick { slot: world.slot }).await;
    assert_eq!(signed(&mut world).await, Some(Root::ZERO));
    world.committee.open(CommitteeEvent::Tick { slot: world.slot.next() }).await;
    assert!(answer_within(&mut world, Duration::from_millis(500)).await.is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_with_another_gas_limit_are_named_and_not_followed() {
    let mut world = World::in_gloas().await;
    let slot = world.slot.saturating_add(6);
    let run = begin(&mut world, slot, Root::ZERO).await;
    assert_eq!(signed(&mut world).await, Some(Root::ZERO));

    let theirs = ProposerPreferences { target_gas_limit: 60_000_000, ..preferences(slot, Root::ZERO) };
    let others: Vec<_> = members().into_iter().filter(|member| *member != world.own).take(2).collect();
    for &signer in &others {
        let entry = PartialSignatureMessage {
            partial_signature: SignatureBytes([1; 96]),
            signing_root: signing_root(&world, theirs),
            signer,
            validator_index: VALIDATOR,
        };
        let msg_type = PartialSignatureType::ProposerPreferences;
        let bundle = PartialSignatureMessages { msg_type, slot, messages: List::new(vec![entry]).unwrap() };
        let event = world.signed(run, MsgType::PartialSignature, bundle.as_ssz_bytes(), [signer], Vec::new());
        world.committee.open(event).await;
    }
    assert!(answer_within(&mut world, Duration::from_millis(500)).await.is_none());

    world.committee.open(CommitteeEvent::Tick { slot: slot.next() }).await;
    let named = world.context.monitors.disagreements.all();
    assert_eq!(Vec::from_iter(named.iter().map(|one| one.difference.gas_limit)), [Some(60_000_000); 2]);
    assert_eq!(world.context.ledger.slot_records(slot).unwrap()[0].disagreeing, others);
}
