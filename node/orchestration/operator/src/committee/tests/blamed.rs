//! One known cause is put in: it is named, and no innocent party.

use std::sync::atomic::Ordering;

use journal::Party;
use test_support::beacon_node::{Answer, FakeNode, PATH_DATA};
use vault::{SigningIo, SigningIoTimer};

use super::promise::run;
use super::*;
use crate::committee::aggregates::AggregatesToFetch;
use crate::monitor::lag::CpuLag;
use crate::monitor::results::DutyOutcomes;

/// More than a party may take in slots of three seconds.
const TOO_LONG: Duration = Duration::from_millis(300);

/// The results after the committee duty of the world has failed in this way, and one more that tells nothing.
fn results(world: &World, reason: FailureReason) -> DutyOutcomes {
    let (context, next) = (&world.context, world.slot.next());
    context.record_committee_duty_result(world.slot, id(), DutyEnd::Failed(reason));
    context.record_committee_duty_result(next, id(), DutyEnd::Failed(FailureReason::OwnValueRefused));
    context.monitors.results.summarise(next, 8)
}

fn slow(world: &World, reason: FailureReason) -> Option<Party> {
    results(world, reason).slow.map(|slow| slow.party)
}

/// A committee duty that has not begun, of which so many other operators were heard.
async fn heard(others: usize) -> World {
    let mut world = World::new().await;
    let prepare = world.assignment();
    world.committee.open(prepare).await;
    for other in members().into_iter().filter(|one| *one != world.own).take(others).collect::<Vec<_>>() {
        let prepared = world.prepare_of(other);
        world.committee.open(prepared).await;
    }
    world
}

fn record(world: &World) -> journal::DutyRecord {
    world.context.ledger.slot_records(world.slot).unwrap().remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_party_that_keeps_a_signature_waiting_is_named() {
    let causes = [
        (SigningIo::History, Party::Disk),
        (SigningIo::Remote, Party::RemoteSigner),
        (SigningIo::Fence, Party::Etcd),
    ];
    let named = causes.map(|(call, party)| async move {
        let world = heard(2).await;
        let _hangs = world.context.signer.times.start(call);
        tokio::time::sleep(TOO_LONG).await;
        assert_eq!(slow(&world, FailureReason::NotDecided), Some(party));
    });
    futures::future::join_all(named).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_starved_process_is_named() {
    let world = heard(2).await;
    world.context.monitors.set_cpu_lag(CpuLag { millis: 900, is_strained: true, is_starved: true });
    assert_eq!(slow(&world, FailureReason::NotDecided), Some(Party::Cpu));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_disk_is_not_blamed_where_no_quorum_is_there() {
    let world = heard(1).await;
    let _hangs = world.context.signer.times.start(SigningIo::History);
    tokio::time::sleep(TOO_LONG).await;
    let results = results(&world, FailureReason::NotDecided);
    assert_eq!((results.failed_elsewhere, results.missing.len()), (1, 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_beacon_node_that_does_not_answer_is_slow_and_one_that_refuses_is_not() {
    let node = FakeNode::start().await;
    node.on(PATH_DATA, Answer::Never);
    let mut world = World::beside(&node.url, DoppelgangerHandle::default()).await;
    let (prepare, begin) = (world.assignment(), world.begin());
    world.committee.open(prepare).await;
    world.committee.open(begin).await;
    while record(&world).micros.asked.is_none() {
        tokio::task::yield_now().await;
    }
    tokio::time::sleep(TOO_LONG).await;
    let vote = journal::DutyRecord { beacon_answer: None, ..record(&world) };
    let named = |vote| {
        world.context.find_slow_dependency(FailureReason::NoAttestationData, world.slot, Some(vote), false)
    };
    assert_eq!(named(&vote).map(|slow| slow.party), Some(Party::BeaconNode));
    let refused =
        journal::DutyRecord { beacon_answer: Some("connection refused".to_owned()), ..record(&world) };
    assert_eq!(named(&refused), None);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_vault_tells_its_time_and_that_of_no_party_that_it_lacks() {
    let mut world = World::new().await;
    run(&mut world).await;
    let waits = record(&world).waits;
    assert!(waits.disk.is_some() && waits.cpu.is_some(), "{waits:?}");
    assert_eq!((waits.remote_signer, waits.etcd), (None, None));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_wait_until_aggregates_are_due_is_not_the_beacon_nodes() {
    let mut world = heard(0).await;
    let (id, slot, role) = (world.id(), world.slot, RunnerRole::Aggregator);
    let context = Arc::clone(&world.context);
    let run = world.committee.runs.get_mut(&id).unwrap();
    // This makes the duty an aggregation: the interpreter reads the role from the message id.
    run.id.message_id =
        MessageId::validator(context.clock.rules().network.domain_at(slot), role, &public(50));
    let wanted = AggregatesToFetch { slot, committees: Vec::new(), subcommittees: Vec::new() };
    world.committee.interpreter.fetch_aggregates(run, wanted);
    while record(&world).micros.asked.is_none() {
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    assert!(
        record(&world).micros.asked
            >= Some(deadlines::due_offset_millis(context.clock.rules(), role, slot) * 1_000)
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn data_that_are_refused_because_they_came_after_an_outage_are_the_outages_fault() {
    for (is_late, reason) in [(false, "own_value_refused"), (true, "no_attestation_data")] {
        let mut world = World::new().await;
        let (prepare, begin, id) = (world.assignment(), world.begin(), world.id());
        world.committee.open(prepare).await;
        world.committee.open(begin).await;
        world.open_answer().await;
        // The share has attested in the next epoch meanwhile.
        let vote = world.beacon_vote();
        let watermark = duty::Watermark { source: vote.target.epoch, target: vote.target.epoch.next() };
        world.committee.runs[&id].is_data_late.store(is_late, Ordering::Relaxed);
        let input =
            Input::AttestationData(Some(LocalAttestationData::with_all_watermarks(vote, vec![watermark])));
        world.committee.open(CommitteeEvent::Answer { id, input }).await;
        world.give_up().await;
        assert_eq!(record(&world).reason.as_deref(), Some(reason));
    }
}
