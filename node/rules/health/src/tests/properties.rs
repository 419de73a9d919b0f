//! What holds for every code and every pair of codes.

use std::collections::BTreeSet;

use super::examples::example;
use crate::{Code, Fitness, Reason, Report, Role, Stops, judge};

fn pairs() -> impl Iterator<Item = (Code, Code)> {
    Code::ALL.iter().flat_map(|one| Code::ALL.iter().map(move |other| (*one, *other)))
}

fn judged(codes: &[Code]) -> Report {
    judge(codes.iter().copied().map(example).collect(), Role::Operator)
}

/// Nothing is lost, the first is a root cause, and each consequence names a root cause before it.
fn assert_sound(codes: &[Code]) {
    let report = judged(codes);
    let given: BTreeSet<_> = codes.iter().copied().collect();
    assert_eq!(report.causes.iter().map(|cause| cause.code).collect::<BTreeSet<_>>(), given);
    assert_eq!(report.is_ready(), !codes.iter().any(|code| code.is_obstacle(Role::Operator)));
    for (place, cause) in report.causes.iter().enumerate() {
        let Some(root) = cause.explained_by else { continue };
        let is_before =
            report.causes[..place].iter().any(|one| one.code == root && one.explained_by.is_none());
        assert!(is_before, "{report:#?}");
    }
    let first = &report.causes[0];
    let leads = first.is_obstacle || report.obstacles().any(|one| one.explained_by == Some(first.code));
    assert!(leads || report.is_ready(), "a note stands before the obstacles: {report:#?}");
}

#[test]
fn names_are_those_of_the_variants_and_are_read_back() {
    for code in Code::ALL.iter().copied() {
        assert_eq!(code.name().replace('_', ""), format!("{code:?}").to_lowercase());
        assert_eq!((code.name().parse::<Code>(), example(code).code()), (Ok(code), code));
    }
    assert!("NoPeers".parse::<Code>().is_err());
}

#[test]
fn a_cause_precedes_what_it_explains_so_there_is_no_cycle() {
    for (cause, effect) in pairs().filter(|(cause, effect)| cause.explains(*effect)) {
        assert!(cause < effect, "{cause} explains {effect}");
    }
}

/// Registrations time out at such a node as at one that waits for its relay.
#[test]
fn a_slow_beacon_node_explains_what_looks_like_a_failing_relay() {
    for cause in [Code::BeaconNodeSlow, Code::BeaconNodeFailsDuties] {
        assert!(cause.explains(Code::RelayFailing), "{cause}");
    }
}

#[test]
fn no_page_hides_behind_a_ticket() {
    // The operator has asked for the one, and the other holds only for failures that are over.
    let calming = [Code::CommitteeAcknowledged, Code::Recovering];
    for (cause, effect) in pairs().filter(|(cause, effect)| cause.explains(*effect)) {
        assert!(cause.urgency() >= effect.urgency() || calming.contains(&cause), "{cause} explains {effect}");
    }
}

#[test]
fn of_two_reasons_one_is_the_root_or_both_are_whatever_their_order() {
    for (one, other) in pairs().filter(|(one, other)| one < other) {
        assert_sound(&[one, other]);
        let report = judged(&[one, other]);
        assert_eq!(report, judged(&[other, one]));
        let explained: Vec<_> =
            report.causes.iter().filter_map(|cause| Some((cause.explained_by?, cause.code))).collect();
        assert_eq!(explained, Vec::from_iter(example(one).explains(&example(other)).then_some((one, other))));
        assert_eq!(report.fitness(), example(one).fitness().max(example(other).fitness()));
    }
}

#[test]
fn mending_the_first_cause_again_and_again_names_every_reason_in_the_end() {
    let mut left = Code::ALL.to_vec();
    while !left.is_empty() {
        assert_sound(&left);
        let first = judged(&left).causes[0].code;
        left.retain(|code| *code != first);
    }
}

#[test]
fn what_stops_all_signing_makes_a_machine_unable_but_for_the_known_exceptions() {
    // Another machine would fare no better, or cannot see it; or the failing writes and the registry's age
    // are what counts.
    let exceptions = [
        Code::DiskFull,
        Code::RegistryStorageFailed,
        Code::ClockBehindCommittee,
        Code::ExecutionUnavailable,
        Code::ExecutionBehind,
        Code::ExecutionInconsistent,
        Code::NoNewBlocks,
        Code::CheckpointMissing,
        Code::RegistrySyncing,
        Code::LivenessUnknown,
        Code::SittingOut,
        Code::NoCommitteeWorks,
        Code::DuplicateCheck,
    ];
    let reasons = || Code::ALL.iter().copied().map(example);
    let stops_all = |reason: &Reason| matches!(reason.code().stops(), Stops::Signing | Stops::AllDuties);
    let milder = reasons().filter(|reason| stops_all(reason) && reason.fitness() < Fitness::Unable);
    assert_eq!(milder.map(|reason| reason.code()).collect::<Vec<_>>(), exceptions);

    let is_obstacle = |reason: &Reason| reason.code().is_obstacle(Role::Operator);
    let untold = reasons().filter(|reason| is_obstacle(reason) && reason.fitness() == Fitness::Eligible);
    assert_eq!(
        untold.map(|reason| reason.code()).collect::<Vec<_>>(),
        [Code::ClockBehindCommittee, Code::SittingOut, Code::NoCommitteeWorks, Code::JournalFailed]
    );
    assert!(
        reasons().all(|reason| is_obstacle(&reason) || reason.fitness() == Fitness::Eligible),
        "a note moves no lease"
    );
}

#[test]
fn an_observer_differs_only_in_that_no_committee_makes_it_unready() {
    let differ =
        Code::ALL.iter().filter(|code| code.is_obstacle(Role::Operator) != code.is_obstacle(Role::Observer));
    assert_eq!(differ.collect::<Vec<_>>(), [&Code::NoCommitteeWorks]);
}
