//! Causes over time, with a check in every slot.

use std::ops::Range;
use std::sync::Arc;

use types::Slot;

use super::examples::{FAILURES, committee, example, operators};
use crate::Code::{self, *};
use crate::committee::{Committee, Health, State};
use crate::{Failures, Moment, Reason, Report, Role, Timeline};

/// The report in the last of `slots`.
fn run(timeline: &mut Timeline, slots: Range<u64>, reasons: &[Reason]) -> Report {
    let check = |slot| {
        let now = Moment { slot: Slot(slot), millis: slot.saturating_mul(3_000), slot_millis: 3_000 };
        timeline.judge(reasons.to_vec(), Role::Operator, now)
    };
    slots.map(check).fold(Report::default(), |_, report| report)
}

fn explained(report: &Report) -> Vec<(Code, Option<Code>)> {
    report.causes.iter().map(|cause| (cause.code, cause.explained_by)).collect()
}

fn held_up() -> Reason {
    let failures = Failures { last: Slot(999), ..FAILURES };
    Reason::OthersHoldUpDuties { failures, operators: operators(&[3, 4]) }
}

/// Operators 3 and 4 died in slot 85.
fn lost_quorum() -> Vec<Reason> {
    let dead = committee(1, State::NoQuorum);
    let health = Health { since: Slot(85), ..dead.health.clone() };
    let committee = Arc::new(Committee { health, ..(*dead).clone() });
    vec![
        Reason::CommitteeNoQuorum { committee: committee.clone() },
        Reason::NoCommitteeWorks { committee },
        held_up(),
    ]
}

#[test]
fn a_later_cause_does_not_hide_dead_operators() {
    for later in [NoPeers, Overloaded, BeaconUnavailable, ClockOff] {
        let mut timeline = Timeline::default();
        run(&mut timeline, 87..93, &[held_up()]);
        run(&mut timeline, 93..96, &lost_quorum());
        let report = run(&mut timeline, 96..110, &[lost_quorum(), vec![example(later)]].concat());
        let dead = Some(CommitteeNoQuorum);
        let expected =
            [(later, None), (CommitteeNoQuorum, None), (NoCommitteeWorks, dead), (OthersHoldUpDuties, dead)];
        assert_eq!(explained(&report), expected);
    }
}

#[test]
fn a_committee_that_is_long_dead_takes_no_blame_for_duties_lost_in_an_outage_of_this_node() {
    let mut timeline = Timeline::default();
    run(&mut timeline, 87..200, &lost_quorum()[..1]);
    run(&mut timeline, 200..205, &[&lost_quorum()[..1], &[example(NoPeers)]].concat());
    let report = run(&mut timeline, 205..210, &[lost_quorum(), vec![example(NoPeers)]].concat());
    assert!(explained(&report).contains(&(OthersHoldUpDuties, Some(NoPeers))), "{report:#?}");
}

#[test]
fn an_earlier_cause_explains_and_so_does_the_one_that_takes_its_place() {
    let mut timeline = Timeline::default();
    run(&mut timeline, 80..93, &[example(BeaconUnavailable)]);
    for (slots, cause) in [(93..150, BeaconUnavailable), (150..160, BeaconOptimistic)] {
        let report = run(&mut timeline, slots, &[lost_quorum(), vec![example(cause)]].concat());
        assert!(report.causes[1..].iter().all(|one| one.explained_by == Some(cause)), "{report:#?}");
    }
}

#[test]
fn a_guard_may_notice_its_cause_a_little_after_the_consequence() {
    for (noticed, root) in [(110, Some(ExecutionUnavailable)), (130, None)] {
        let mut timeline = Timeline::default();
        run(&mut timeline, 100..noticed, &[example(BeaconOptimistic)]);
        let report = run(&mut timeline, noticed..140, &[BeaconOptimistic, ExecutionUnavailable].map(example));
        assert_eq!(explained(&report), [(ExecutionUnavailable, None), (BeaconOptimistic, root)]);
    }
}

#[test]
fn the_end_of_a_later_cause_is_no_recovery_from_earlier_failures() {
    let failing = [example(DutiesFailing)];
    for (first, expected) in [(10, DutiesFailing), (70, Recovering)] {
        let mut timeline = Timeline::default();
        run(&mut timeline, first..70, &failing);
        run(&mut timeline, 70..72, &[DutiesFailing, Overloaded].map(example));
        assert_eq!(run(&mut timeline, 72..74, &failing).causes[0].code, expected);
    }
}

#[test]
fn an_obstacle_that_comes_and_goes_does_not_make_readiness_flicker() {
    let mut timeline = Timeline::default();
    let mut is_ready = |slot: u64| {
        let reasons =
            Vec::from_iter((slot < 10 && slot.is_multiple_of(3)).then(|| example(BeaconUnavailable)));
        if run(&mut timeline, slot..slot + 1, &reasons).is_ready() { '+' } else { '-' }
    };
    assert_eq!((0..15).map(&mut is_ready).collect::<String>(), "-++----------++");
}

#[test]
fn a_consequence_keeps_its_advice_only_if_that_is_for_the_same_party() {
    let report = run(&mut Timeline::default(), 0..1, &[DiskFull, HistoryFailed, RegistryTooOld].map(example));
    let told: Vec<_> = report.causes.iter().map(|cause| cause.consequence.as_deref()).collect();
    assert_eq!(told, [None, Some(&*example(HistoryFailed).to_string()), Some(RegistryTooOld.meaning())]);
}

#[test]
fn requests_that_failed_through_this_machine_blame_no_beacon_node_afterwards() {
    let failing = |slot| Reason::BeaconNodeFailing { detail: String::new(), last: Slot(slot) };
    for cause in [Overloaded, ClockOff] {
        let mut timeline = Timeline::default();
        run(&mut timeline, 90..100, &[example(cause), failing(99)]);
        let report = run(&mut timeline, 100..110, &[failing(99)]);
        assert_eq!(explained(&report), [(Recovering, None), (BeaconNodeFailing, Some(Recovering))]);
        let report = run(&mut timeline, 110..111, &[failing(110)]);
        assert_eq!(explained(&report), [(BeaconNodeFailing, None)], "it has failed again");
    }

    let mut timeline = Timeline::default();
    run(&mut timeline, 90..100, &[example(NoPeers), failing(95)]);
    let report = run(&mut timeline, 100..110, &[failing(95)]);
    assert_eq!(explained(&report), [(BeaconNodeFailing, None)], "a lack of peers fails no request");
}
