//! While there is time, a request whose answer may come a moment later is made again.

use beacon::{AttesterDuties, AttesterDuty, ProposerDuties};
use duty::SignedObject;
use duty::collector::SignatureId;
use duty::runner::{FetchRequest, FetchedData, SignedDutyMessage};
use futures::FutureExt;
use futures::future::join_all;
use test_support::beacon_node::{
    Answer, FakeNode, PATH_AGGREGATES, PATH_ATTESTATIONS, PATH_CONTRIBUTION, PATH_DATA, PATH_SYNC_MESSAGES,
    Seen,
};
use types::beacon::AttestationData;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::gloas::preferences::ProposerPreferences;
use types::{Address, Signable, SignatureBytes};

use super::redirected::{read, scheduler};
use super::submitted::in_form_of_electra;
use super::*;
use crate::committee::aggregates::AggregatesToFetch;
use crate::committee::attestations::decided::DecidedAttestations;
use crate::committee::attestations::submit::submit_in_batches;
use crate::committee::submit::submit;
use crate::ledger::scope::DutyScope;
use crate::state::duty_fetcher::tests::beacon_node;
use crate::state::recent_heads::RecentHead;

const PAYLOAD_DATA: &str = "/eth/v1/validator/payload_attestation_data";
const PAYLOAD_VOTES: &str = "/eth/v1/beacon/pool/payload_attestations";
const PREFERENCES: &str = "/eth/v1/validator/proposer_preferences";
/// Long, so that a busy machine stays within the slot.
const SLOT_SECONDS: u64 = 96;
/// Some seconds before payload attestations are due.
const NEARLY_DUE: u64 = 62;
const DUE_MICROS: u64 = 72_000_000;
const BLOCK: Root = Root::repeat_byte(0xbb);
const SIGNATURE: SignatureBytes = SignatureBytes([1; 96]);

/// A chain with these forks that is so many seconds into an epoch's first slot.
pub(crate) fn chain_with_long_slots(seconds: u64, forks: &[u64]) -> Arc<ChainRules> {
    let text = LOCAL.replace("seconds_per_slot = 3", &format!("seconds_per_slot = {SLOT_SECONDS}"));
    let genesis = unix_millis() / 1_000 - 1_000 * SLOT_SECONDS - seconds;
    Arc::new(chain_rules(NetworkRules::from_toml(&text).unwrap(), genesis, Root::repeat_byte(9), forks, &[]))
}

/// A world on such a chain, and its beacon node.
async fn world_at(seconds: u64, forks: &[u64]) -> (World, FakeNode) {
    let node = beacon_node(public(50)).await;
    let world =
        World::on(chain_with_long_slots(seconds, forks), &node.url, DoppelgangerHandle::default()).await;
    world.context.beacon.chain().await.unwrap();
    (world, node)
}

fn scope(world: &World, role: RunnerRole) -> DutyScope {
    DutyScope { slot: world.slot, committee: id(), role, validator: Some(VALIDATOR) }
}

fn failure(status: u16) -> Answer {
    Answer::Json(status, r#"{"message":"not now"}"#.to_owned())
}

/// What a beacon node may answer to a good submission, and then its consent.
fn hiccups() -> [Answer; 4] {
    let unknown = r#"{"message":"some failed","failures":[{"index":0,"message":"UnknownHeadBlock"}]}"#;
    [failure(503), Answer::Json(400, unknown.to_owned()), failure(500), Answer::ok("")]
}

fn payload_data(world: &World, payload_present: bool, blob_data_available: bool) -> PayloadAttestationData {
    PayloadAttestationData {
        beacon_block_root: BLOCK,
        slot: world.slot,
        payload_present,
        blob_data_available,
    }
}

fn served(data: PayloadAttestationData) -> Answer {
    Answer::Ssz(data.as_ssz_bytes())
}

fn see_block(world: &World, root: Root) {
    world.context.monitors.heads.insert(RecentHead { slot: world.slot, root, is_timely: true });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_whole_payload_is_attested_at_once_by_one_request_for_all_validators() {
    let (world, node) = world_at(0, &TO_GLOAS).await;
    let whole = payload_data(&world, true, true);
    node.then(PAYLOAD_DATA, [failure(503), served(payload_data(&world, true, false)), served(whole)]);
    see_block(&world, BLOCK);
    for answer in join_all((0..100).map(|_| world.context.payload_answer(world.slot))).await {
        assert!(answer.result == Ok(Some(whole)) && answer.asked_micros < DUE_MICROS, "{answer:?}");
    }
    assert_eq!(node.seen(PAYLOAD_DATA).len(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn any_other_answer_about_the_payload_counts_only_when_it_is_due() {
    let other = Some(Root::repeat_byte(0xcc));
    let cases =
        [(false, true, Some(BLOCK)), (true, false, Some(BLOCK)), (true, true, other), (true, true, None)];
    let check = async |(is_present, has_blobs, head): (bool, bool, Option<Root>)| {
        let (world, node) = world_at(NEARLY_DUE, &TO_GLOAS).await;
        let data = payload_data(&world, is_present, has_blobs);
        node.on(PAYLOAD_DATA, served(data));
        if let Some(head) = head {
            see_block(&world, head);
        }
        let answer = world.context.payload_answer(world.slot).await;
        assert!(answer.result == Ok(Some(data)) && answer.asked_micros >= DUE_MICROS, "{answer:?}");
        assert!(head.is_some() || node.seen(PAYLOAD_DATA).len() == 1, "nothing is asked without a block");
    };
    join_all(cases.map(|case| Box::pin(check(case)))).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_block_that_is_still_being_imported_gets_its_payload_attestation() {
    let (world, node) = world_at(72, &TO_GLOAS).await;
    let data = payload_data(&world, false, false);
    let no_block = served(PayloadAttestationData { beacon_block_root: Root::ZERO, ..data });
    node.then(PAYLOAD_DATA, [Answer::Json(204, String::new()), failure(503), no_block, served(data)]);
    assert_eq!(world.context.payload_answer(world.slot).await.result, Ok(Some(data)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slot_without_a_block_costs_few_requests_and_is_no_failure() {
    let (world, node) = world_at(SLOT_SECONDS - 8, &TO_GLOAS).await;
    node.then(PAYLOAD_DATA, [Answer::Json(204, String::new()), failure(503)]);
    let answers = join_all((0..100).map(|_| world.context.payload_answer(world.slot))).await;
    assert!(answers.iter().all(|answer| answer.result == Ok(None)), "{:?}", answers[0]);
    assert!(node.seen(PAYLOAD_DATA).len() <= 15);
}

/// The contribution that a request asks for.
fn contribution(seen: &Seen) -> Answer {
    let asked = seen.query.replace('=', r#"":""#).replace('&', r#"",""#);
    Answer::ok(&format!(r#"{{"data":{{"{asked}","aggregation_bits":"0xff","signature":"{SIGNATURE}"}}}}"#))
}

/// Returns how many contributions a duty for two subcommittees gets.
async fn count_contributions(world: &World, node: &FakeNode, is_decided: bool) -> usize {
    let data = AttestationData::of_vote(&world.beacon_vote(), world.slot, CommitteeIndex(0));
    node.on(PATH_DATA, Answer::Ssz(data.as_ssz_bytes()));
    let wanted = AggregatesToFetch { slot: world.slot, committees: Vec::new(), subcommittees: vec![1, 2] };
    let scope = scope(world, RunnerRole::SyncCommitteeContribution);
    let votes = DecidedAttestations::default();
    let found = wanted.fetch_within_slot(&world.context, scope, &votes, || is_decided).await;
    if let Some(FetchedData::Aggregates { contributions, .. }) = found { contributions.len() } else { 0 }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_missing_contributions_are_asked_for_again() {
    let (world, node) = world_at(0, &TO_GLOAS[..5]).await;
    node.then(
        PATH_CONTRIBUTION,
        [failure(404), failure(500), failure(404), Answer::By(Arc::new(contribution))],
    );
    assert_eq!(count_contributions(&world, &node, false).await, 2);
    assert_eq!(node.seen(PATH_CONTRIBUTION).len(), 5);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_contribution_that_never_comes_holds_up_neither_the_others_nor_a_decided_duty() {
    let (world, node) = world_at(0, &TO_GLOAS[..5]).await;
    assert_eq!(count_contributions(&world, &node, true).await, 0);
    assert_eq!(node.seen(PATH_CONTRIBUTION).len(), 2);
    node.then(PATH_CONTRIBUTION, [Answer::By(Arc::new(contribution)), failure(404)]);
    assert_eq!(count_contributions(&world, &node, false).await, 1);
    assert!(world.context.clock.time_into(world.slot) < Duration::from_secs(SLOT_SECONDS - 20));
}

/// A selection proof that comes late causes a second request, and consensus waits for both answers.
#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_finds_nothing_ends_once_the_duty_has_made_a_wider_one() {
    let (mut world, node) = world_at(SLOT_SECONDS / 2, &TO_GLOAS[..5]).await;
    let slot = world.slot;
    let data = AttestationData::of_vote(&world.beacon_vote(), slot, CommitteeIndex(0));
    node.on(PATH_DATA, Answer::Ssz(data.as_ssz_bytes()));
    let only_second = |seen: &Seen| {
        if seen.query.contains("subcommittee_index=2") { contribution(seen) } else { failure(404) }
    };
    node.on(PATH_CONTRIBUTION, Answer::By(Arc::new(only_second)));
    let id = world.id();
    let prepare = world.assignment();
    world.committee.open(prepare).await;
    let CommitteeTask { interpreter, runs, .. } = &mut world.committee;
    let run = runs.get_mut(&id).unwrap();
    for subcommittees in [vec![1], vec![1, 2]] {
        let request = FetchRequest::Aggregates { slot, committees: Vec::new(), subcommittees };
        interpreter.run_effect(run, Effect::Fetch(request), InputOrigin::default()).await;
    }
    assert!(matches!(world.open_answer().await, Input::Fetched(None)), "the first holds up the second");
    assert!(matches!(world.open_answer().await, Input::Fetched(Some(_))));
}

#[tokio::test(flavor = "multi_thread")]
async fn attestations_and_sync_messages_are_submitted_until_they_are_accepted() {
    let (world, node) = world_at(0, &TO_GLOAS[..5]).await;
    let data = AttestationData::of_vote(&world.beacon_vote(), world.slot, CommitteeIndex(0));
    for (role, object, path) in [
        (BeaconRole::Attester, Signable::Attestation(data), PATH_ATTESTATIONS),
        (BeaconRole::SyncCommittee, Signable::SyncMessage(BLOCK), PATH_SYNC_MESSAGES),
    ] {
        node.then(path, hiccups());
        let duty = ValidatorDuty::without_committee(role, public(50), VALIDATOR, world.slot);
        let signed = [SignedObject { duty, object, signature: SIGNATURE }];
        let votes = DecidedAttestations::default();
        let result = submit_in_batches(&world.context, &votes, world.slot, &signed, None).await;
        assert_eq!((result, node.seen(path).len()), (Ok(Vec::new()), 4), "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn aggregates_payload_attestations_and_preferences_are_submitted_until_they_are_accepted() {
    let (world, node) = world_at(0, &TO_GLOAS[..5]).await;
    let aggregate = in_form_of_electra(AttestationData { slot: world.slot, ..AttestationData::default() });
    let vote = Signable::PayloadAttestation(payload_data(&world, true, true));
    let preferences = ProposerPreferences {
        dependent_root: BLOCK,
        proposal_slot: world.slot,
        validator_index: VALIDATOR,
        fee_recipient: Address::ZERO,
        target_gas_limit: 1,
    };
    for (role, object, path) in [
        (RunnerRole::Aggregator, Signable::Aggregate(aggregate), PATH_AGGREGATES),
        (RunnerRole::PayloadAttester, vote, PAYLOAD_VOTES),
        (RunnerRole::ProposerPreferences, Signable::Preferences(preferences), PREFERENCES),
    ] {
        node.then(path, hiccups());
        let id = SignatureId { validator: VALIDATOR, root: Root::ZERO };
        let signed = vec![SignedDutyMessage { id, object, signature: SIGNATURE }];
        let results = submit(&world.context, scope(&world, role), signed).await;
        assert_eq!((results[0].1, node.seen(path).len()), (Ok(()), 4), "{path}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_first_slot_of_an_epoch_waits_for_its_proposers_and_no_other_slot_does() {
    let (world, _node) = world_at(0, &TO_GLOAS[..5]).await;
    let schedule = scheduler(&world);
    read(&world, 1);
    // The next epoch's, so that the wait cannot end by time.
    let first = world.slot.saturating_add(8);
    let epoch = world.context.clock.epoch_of(first);
    let attester = AttesterDuty {
        public_key: public(50),
        validator_index: VALIDATOR,
        slot: first,
        committee_index: CommitteeIndex(0),
        committee_length: 4,
        committees_at_slot: 1,
        validator_committee_index: 0,
    };
    let cache = &schedule.duty_cache;
    let dependent_root = Root::ZERO;
    let attesters = AttesterDuties { dependent_root, execution_optimistic: false, duties: vec![attester] };
    cache.put_attesters(epoch, [VALIDATOR].into(), attesters);
    cache.put_sync_duties(world.context.clock.sync_period_of(epoch), [VALIDATOR].into(), Vec::new());
    assert!(schedule.wait_for_first_duties(first.next()).now_or_never().is_some());
    assert!(schedule.wait_for_first_duties(first).now_or_never().is_none());
    cache.put_proposers(
        epoch,
        ProposerDuties { dependent_root, execution_optimistic: false, duties: Vec::new() },
    );
    assert!(schedule.wait_for_first_duties(first).now_or_never().is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn payload_attestations_share_a_request_and_only_a_refused_one_is_submitted_again() {
    let (world, node) = world_at(0, &TO_GLOAS).await;
    let refusal = r#"{"message":"some failed","failures":[{"index":1,"message":"UnknownHeadBlock"}]}"#;
    node.then(PAYLOAD_VOTES, [Answer::Json(400, refusal.to_owned()), Answer::Json(200, String::new())]);
    let object = Signable::PayloadAttestation(payload_data(&world, true, true));
    let submit_one = |validator| {
        let id = SignatureId { validator: ValidatorIndex(validator), root: Root::ZERO };
        let signed = vec![SignedDutyMessage { id, object: object.clone(), signature: SIGNATURE }];
        submit(&world.context, scope(&world, RunnerRole::PayloadAttester), signed)
    };
    let results = join_all([11, 12, 13].map(submit_one)).await;
    assert!(results.iter().all(|result| result[0].1 == Ok(())), "{results:?}");
    let lengths: Vec<_> = node.seen(PAYLOAD_VOTES).iter().map(|request| request.body.len()).collect();
    assert!(matches!(lengths[..], [all, again] if all > 2 * again), "{lengths:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lasting_refusal_of_one_item_is_not_taken_for_anothers() {
    let (world, node) = world_at(0, &TO_GLOAS).await;
    let refusal = |words| Answer::Json(400, format!(r#"{{"code":400,"message":"{words}"}}"#));
    let has_block = AtomicBool::new(false);
    let answer = move |seen: &Seen| {
        if String::from_utf8_lossy(&seen.body).contains("\"1111\"") {
            refusal("already known")
        } else if has_block.swap(true, std::sync::atomic::Ordering::Relaxed) {
            Answer::ok("")
        } else {
            refusal("unknown block")
        }
    };
    node.on(PAYLOAD_VOTES, Answer::By(Arc::new(answer)));
    let object = Signable::PayloadAttestation(payload_data(&world, true, true));
    let submit_one = |validator| {
        let id = SignatureId { validator: ValidatorIndex(validator), root: Root::ZERO };
        let signed = vec![SignedDutyMessage { id, object: object.clone(), signature: SIGNATURE }];
        submit(&world.context, scope(&world, RunnerRole::PayloadAttester), signed)
    };
    let results = join_all([1111, 2222].map(submit_one)).await;
    assert_eq!(results[1][0].1, Ok(()));
}
