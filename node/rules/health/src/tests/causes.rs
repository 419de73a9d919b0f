//! Known causes with what follows from them, and second causes that must stay visible.

use types::Slot;

use super::examples::{FAILURES, age, committee, disk, example, offset, operators};
use crate::Code::{self, *};
use crate::committee::State;
use crate::{Aftermath, Awaited, Cause, Disk, Failures, Reason, Report, Role, Space, judge};

fn roots(reasons: Vec<Reason>) -> Vec<Code> {
    let causes = judge(reasons, Role::Operator).causes;
    causes.iter().filter(|cause| cause.explained_by.is_none()).map(|cause| cause.code).collect()
}

fn too_old(awaited: Awaited) -> Reason {
    age(awaited).reason().unwrap()
}

#[test]
fn one_cause_is_the_only_root_of_all_that_follows_from_it() {
    let cases: [(Code, &[Code]); 8] = [
        (DiskFull, &[HistoryFailed, JournalFailed, RegistryStorageFailed, RegistryTooOld, DutiesFailing]),
        (
            BeaconUnavailable,
            &[
                DutiesUnknown,
                BeaconNodeFailsDuties,
                DutiesFailing,
                ChainHalted,
                CommitteeNoQuorum,
                NoCommitteeWorks,
                RelayFailing,
            ],
        ),
        (ExecutionUnavailable, &[RegistryTooOld, BeaconOptimistic, DutiesFailing, OthersHoldUpDuties]),
        (NoPeers, &[SubnetDeaf, CommitteeNoQuorum, CommitteeNotHeard, NoCommitteeWorks, OthersHoldUpDuties]),
        (SubnetDeaf, &[CommitteeNotHeard, NoCommitteeWorks, OthersHoldUpDuties]),
        (
            ClockOff,
            &[RegistryTooOld, ChainHalted, SharesWaiting, SilentUntil, CommitteeNoQuorum, BeaconNodeFailing],
        ),
        (Overloaded, &[BeaconNodeSlow, BeaconNodeFailing, DutiesFailing, OthersHoldUpDuties]),
        (CommitteeNoQuorum, &[NoCommitteeWorks, SubnetSilent, OthersHoldUpDuties]),
    ];
    for (cause, effects) in cases {
        assert_eq!(roots(effects.iter().copied().chain([cause]).map(example).collect()), [cause]);
    }
}

#[test]
fn a_second_cause_is_not_taken_for_a_consequence_of_the_first() {
    let clock = |ahead| Reason::ClockOff { offset: offset(ahead), slot_millis: 12_000 };
    let full = |holds_data: bool| Reason::DiskFull {
        disk: Disk { holds_data, holds_history: !holds_data, ..disk(1) },
    };
    let held_up_by =
        |ids: &[u64]| Reason::OthersHoldUpDuties { failures: FAILURES, operators: operators(ids) };
    for (first, second) in [
        (example(DiskFull), example(ExecutionUnavailable)),
        (example(DiskFull), too_old(Awaited::Client)),
        (example(DiskFull), example(ExecutionStalled)),
        (full(true), example(HistoryFailed)),
        (full(false), example(JournalFailed)),
        (example(BeaconUnavailable), example(Overloaded)),
        (example(BeaconUnavailable), example(NoPeers)),
        (example(BeaconUnavailable), example(PayloadsNotIncluded)),
        (example(PayloadsNotIncluded), example(DutiesNotIncluded)),
        (example(BeaconUnavailable), too_old(Awaited::Settings)),
        (clock(2_000), too_old(Awaited::StalledClient)),
        (clock(-30_000), too_old(Awaited::Block)),
        (clock(600), example(CommitteeNoQuorum)),
        (example(ClockDrifting), example(DutiesFailing)),
        (Reason::ForkUnsupported { detail: String::new(), has_begun: false }, example(DutiesFailing)),
        (Reason::WatermarksAhead { count: 1, are_most_silent: false }, example(DutiesFailing)),
        (example(SubnetDeaf), example(CommitteeNoQuorum)),
        (example(CommitteeNoQuorum), example(DutiesFailing)),
        (example(CommitteeNoQuorum), held_up_by(&[2, 3])),
        (example(CommitteeAcknowledged), held_up_by(&[5])),
        (example(CommitteeAcknowledged), example(DutiesHeldUp)),
        (
            example(CommitteeAcknowledged),
            Reason::SubnetSilent { detail: String::new(), operators: operators(&[4, 5]) },
        ),
    ] {
        assert_eq!(roots(vec![first.clone(), second.clone()]).len(), 2, "{first:?} hides {second:?}");
    }
}

#[test]
fn a_lasting_note_does_not_stand_before_what_stops_the_node() {
    let reasons = [CommitteeNoQuorum, ValidatorSlashed, DiskFull, SittingOut, SignerDown].map(example);
    let alone = |code| roots([reasons[1].clone(), reasons[2].clone(), example(code)].into())[0];
    assert_eq!([alone(SittingOut), alone(JournalFailed)], [SittingOut, DiskFull]);
    assert_eq!(roots(reasons.into())[..2], [SignerDown, SittingOut]);
}

#[test]
fn any_number_of_dead_committees_is_four_causes_and_a_root_is_not_folded_into_consequences() {
    let dead =
        (0..200).map(|number| Reason::CommitteeNoQuorum { committee: committee(number, State::NoQuorum) });
    let causes = judge(dead.collect(), Role::Operator).causes;
    assert_eq!((causes.len(), causes[3].sentence.as_str()), (4, "197 more committees have no quorum"));
    assert_eq!((causes[0].committee.map(|id| id.0[0]), &causes[0].operators), (Some(0), &operators(&[3, 4])));

    let silent = |number: u64| Reason::SubnetSilent {
        detail: number.to_string(),
        operators: operators(&[number / 9 + 4]),
    };
    let reasons = (0..10).map(silent).chain([example(CommitteeAcknowledged)]);
    let first = judge(reasons.collect(), Role::Operator).causes.remove(0);
    assert_eq!((first.sentence.as_str(), first.explained_by), ("9", None));
}

#[test]
fn failures_that_outlast_their_cause_are_no_new_one_until_a_later_attestation_fails() {
    let failed = |slot| {
        let failures = Failures { last: Slot(slot), ..FAILURES };
        vec![
            Reason::DutiesFailing { failures, advice: String::new() },
            Reason::OthersHoldUpDuties { failures, operators: operators(&[3]) },
        ]
    };
    let mut aftermath = Aftermath::default();
    let mut look = |mut reasons: Vec<Reason>, now| {
        reasons.extend(aftermath.look(&reasons, Slot(now)));
        roots(reasons)
    };
    assert_eq!(look(failed(50), 51), [DutiesFailing, OthersHoldUpDuties]);
    assert_eq!(look(vec![Reason::NoPeers], 70), [NoPeers]);
    assert_eq!(look(Vec::new(), 71), []);
    assert_eq!(look(failed(70), 90), [Recovering]);
    assert_eq!(look(failed(71), 90), [Recovering], "it may have ended just after that slot's attestation");
    assert_eq!(look(failed(72), 90), [DutiesFailing, OthersHoldUpDuties]);

    look(vec![example(ExecutionUnavailable), example(BeaconOptimistic)], 103);
    look(vec![example(ExecutionUnavailable)], 104);
    assert_eq!(look(failed(105), 106), [Recovering], "its execution client came back last");

    assert_eq!(look(vec![example(ClockOff)], 9_000), [ClockOff]);
    assert_eq!(look(Vec::new(), 100), []);
    assert_eq!(look(failed(101), 102), [DutiesFailing, OthersHoldUpDuties], "the clock was set back");
}

#[test]
fn causes_that_a_tool_has_found_are_ordered_by_their_codes() {
    let found = [DiskLow, DutiesUnknown, BeaconUnavailable]
        .map(|code| Cause::new(code, String::new(), Role::Operator));
    let causes = Report::of(found.into()).causes;
    let order: Vec<_> = causes.iter().map(|cause| (cause.code, cause.explained_by)).collect();
    assert_eq!(order, [(BeaconUnavailable, None), (DutiesUnknown, Some(BeaconUnavailable)), (DiskLow, None)]);
}

#[test]
fn a_disk_is_low_by_its_size_and_full_at_the_databases_reserve() {
    let code = |free_mib: u64, total_mib: u64| {
        let space = Some(Space { free_bytes: free_mib << 20, total_bytes: total_mib << 20 });
        Disk { space, ..disk(0) }.reason().map(|reason| reason.code())
    };
    assert_eq!(
        [63, 64, 2_047, 2_048].map(|free| code(free, 900_000)),
        [Some(DiskFull), Some(DiskLow), Some(DiskLow), None]
    );
    assert_eq!([499, 500].map(|free| code(free, 5_000)), [Some(DiskLow), None]);
    assert_eq!([127, 128].map(|free| code(free, 500)), [Some(DiskLow), None]);
}
