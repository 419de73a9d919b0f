//! Votes are judged a slot after their own, long before the ledger knows how they end.

use std::sync::atomic::Ordering;

use journal::{DutyRole, Outcome};

use super::promise::run;
use super::unknown_fork::{AHEAD, prepare_an_attestation, world_under};
use super::*;
use crate::monitor::lag::CpuLag;
use crate::monitor::results::DutyOutcomes;

/// The results once the next slot's committee duty is due.
async fn results(world: &mut World) -> DutyOutcomes {
    let next = world.slot.next();
    world.committee.open(CommitteeEvent::Tick { slot: next }).await;
    assert_eq!(world.context.ledger.duty_counts().failed, 0, "the duty still runs");
    world.context.monitors.results.summarise(next, 8)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attestation_without_our_beacon_node_has_failed_here() {
    let mut world = World::new().await;
    let (prepare, begin) = (world.assignment(), world.begin());
    world.committee.open(prepare).await;
    world.committee.open(begin).await;
    let results = results(&mut world).await;
    assert_eq!((results.judged, results.failed_here), (1, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_validator_that_leaves_does_not_hide_that_the_data_were_missing() {
    let world = World::new().await;
    let now = world.context.clock.slot();
    let leaves = duty::DutyEnd::Failed(duty::FailureReason::RegistryTooOld);
    world.context.record_committee_duty_result(now.saturating_sub(1), world.committee.id, leaves);
    assert_eq!(world.context.monitors.results.summarise(now, 8).failed_here, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attestation_that_lacks_the_others_signatures_names_them() {
    let mut world = World::new().await;
    run(&mut world).await;
    let results = results(&mut world).await;
    let others: Vec<_> = members().into_iter().filter(|one| *one != world.own).collect();
    assert_eq!((results.failed_here, results.failed_elsewhere, results.missing), (0, 1, others));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_that_has_just_begun_blames_nobody_who_spoke_in_an_earlier_one() {
    let mut world = World::new().await;
    let (prepare, begin) = (world.assignment(), world.begin());
    world.committee.open(prepare).await;
    world.committee.open(begin).await;
    world.open_answer().await;
    let view = world.attestation_data().await;
    world.committee.open(view).await;
    let mut dead: Vec<_> = members().into_iter().filter(|one| *one != world.own).collect();
    let (prepared, id) = (world.prepare_of(dead.remove(0)), world.id());
    world.committee.open(prepared).await;
    world.committee.open(CommitteeEvent::Timeout { id, round: Round::FIRST }).await;
    // As under a dead leader: without a proposal, the record tells of the last round that was entered.
    let duty = (VALIDATOR, BeaconRole::Attester);
    world.context.ledger.update_record(world.slot, duty, |record| record.round = None);
    let results = results(&mut world).await;
    assert_eq!((results.failed_elsewhere, results.missing), (1, dead));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_overloaded_node_does_not_blame_the_others() {
    let mut world = World::new().await;
    world.context.monitors.set_cpu_lag(CpuLag { millis: 100, is_strained: true, is_starved: false });
    run(&mut world).await;
    let results = results(&mut world).await;
    assert_eq!((results.failed_here, results.failed_elsewhere), (1, 0));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_share_that_a_failed_write_stopped_signs_again_when_the_disk_works() {
    let mut world = World::new().await;
    world.broken.store(true, Ordering::SeqCst);
    run(&mut world).await;
    assert_eq!(results(&mut world).await.failed_here, 1);
    assert!(world.vault.recover().unwrap_err().is_transient());
    assert!(world.vault.database_failure().is_some());

    world.broken.store(false, Ordering::SeqCst);
    world.vault.recover().unwrap();
    assert_eq!(
        (
            world.vault.database_failure(),
            world.vault.disabled_shares().len(),
            world.vault.ready_share_count()
        ),
        (None, 0, 1)
    );
    let keys = [(id(), RunnerRole::Committee)];
    assert_eq!(
        world.vault.begin_consensus(&keys, world.slot.next()).unwrap(),
        [vault::ConsensusStart::Started]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_starved_node_whose_attestations_fail_gives_up_aggregates_and_keeps_attesting() {
    let world = world_under(AHEAD).await;
    world.context.monitors.set_cpu_lag(CpuLag { millis: 900, is_strained: true, is_starved: true });
    world.context.record_committee_duty_result(
        world.slot.saturating_sub(2),
        id(),
        DutyEnd::Failed(FailureReason::NotDecided),
    );
    let (records, votes) = prepare_an_attestation(&world).await;
    let of = |role| records.iter().find(|record| record.role == role).unwrap();
    assert_eq!((of(DutyRole::Attester).outcome, votes), (Outcome::Running, 1));
    assert!(of(DutyRole::Aggregator).beacon_answer.as_ref().unwrap().contains("overloaded"));
}
