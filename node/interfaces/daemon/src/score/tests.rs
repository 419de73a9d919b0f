//! Operator 2 of four. The expected scores are worked out by hand from SSV's published weights.

use api::{Score, ScoreWindow};
use journal::{DutyRecord, Outcome, RoundSpan, Times};
use types::{BeaconRole, CommitteeId, PublicKeyBytes, Round, ValidatorDuty};

use super::*;

const OWN: OperatorId = OperatorId(2);
/// A midnight.
const TIME: u64 = 20_000 * 24 * 3_600;

fn heard(operators: &[u64]) -> Times {
    operators.iter().map(|id| (OperatorId(*id), 1)).collect()
}

/// A duty that all four did in one round.
fn done(role: BeaconRole, validator: u64, leader: u64) -> DutyRecord {
    let duty =
        ValidatorDuty::without_committee(role, PublicKeyBytes([1; 48]), ValidatorIndex(validator), Slot(8));
    let (mut record, all) =
        (DutyRecord::open(Epoch(1), CommitteeId([2; 32]), &duty).unwrap(), heard(&[1, 2, 3, 4]));
    (record.operators, record.own_operator) = (all.keys().copied().collect(), Some(OWN));
    record.rounds.insert(Round(1), RoundSpan { leader: Some(OperatorId(leader)), ..RoundSpan::new(0, 1) });
    let said = &mut record.heard;
    (said.round, said.proposals) = (Some(Round(1)), heard(&[leader]));
    [said.pre_signatures, said.prepares, said.commits, said.post_signatures] = [(); 4].map(|()| all.clone());
    record
}

fn sheet(epoch: u64, records: &[DutyRecord]) -> Sheet {
    let mut sheet = Sheet::of(Epoch(epoch));
    records.iter().for_each(|record| sheet.count(record, OWN));
    sheet
}

/// The score after these sheets, each with its hours after [`TIME`]. Validator `n` is in the committee `[n]`.
fn score(sheets: &[(u64, Sheet)], validators: u64) -> Score {
    let directory = tempfile::tempdir().unwrap();
    let (files, time) = (Files::in_data_dir(directory.path()), |hours: u64| TIME + hours * 3_600);
    sheets.iter().for_each(|(hours, sheet)| files.add(time(*hours), sheet).unwrap());
    let roster = (0..validators).map(|index| (index, vec![index])).collect();
    estimate::score(&files, time(sheets.last().unwrap().0), &roster).unwrap()
}

fn steps(window: &ScoreWindow) -> Vec<(&str, f64)> {
    window.steps.iter().map(|one| (one.step.as_str(), one.lost.0)).collect()
}

#[test]
fn a_round_that_is_not_led_costs_four_points_and_any_other_step_one() {
    let mut passed = done(BeaconRole::Attester, 0, 2);
    passed.rounds.insert(Round(2), RoundSpan { leader: Some(OperatorId(3)), ..RoundSpan::new(1, 2) });
    (passed.heard.round, passed.heard.proposals) = (Some(Round(2)), heard(&[3]));
    let mut late = done(BeaconRole::Aggregator, 0, 1);
    late.heard.commits = heard(&[1, 3, 4]);
    let unselected = DutyRecord { outcome: Outcome::NotSelected, ..late.clone() };
    let records = [
        passed,
        late,
        unselected,
        done(BeaconRole::ValidatorRegistration, 0, 1),
        done(BeaconRole::Attester, 1, 2),
    ];
    let day = score(&[(0, sheet(1, &records))], 2).day;
    // The first validator has 6 of 11 points, and the second all.
    assert_eq!((day.percent.0, day.is_low), (77.273, true));
    assert_eq!(steps(&day), [("lead", 18.182), ("commit", 4.545)]);
    assert_eq!(day.committees.iter().map(|one| one.operators[0]).collect::<Vec<_>>(), [0]);
}

#[test]
fn one_missed_block_takes_an_operator_of_18_validators_below_98_percent() {
    for (validators, percent) in [(18, 97.917), (19, 98.026)] {
        let mut records: Vec<_> = (0..validators).map(|index| done(BeaconRole::Attester, index, 1)).collect();
        records.push(DutyRecord { heard: journal::Heard::default(), ..done(BeaconRole::Proposer, 0, 1) });
        assert_eq!(score(&[(0, sheet(1, &records))], validators).day.percent.0, percent);
    }
}

#[test]
fn an_absence_costs_its_share_of_the_epochs_and_leaves_the_day_before_the_month() {
    let epoch = |number: u64| {
        let mut sheet =
            sheet(number, &Vec::from_iter((number != 3).then(|| done(BeaconRole::Attester, 0, 1))));
        sheet.expect_attestation(0);
        (number, sheet)
    };
    let Score { day, month } = score(&(0..10).map(epoch).collect::<Vec<_>>(), 1);
    assert_eq!((day.percent.0, steps(&day)), (90.0, vec![("absent", 10.0)]));
    assert_eq!((day.periods[0].time, month.periods[0].time), (TIME + 3 * 3_600, TIME));
    let Score { day, month } = score(&(0..40).map(epoch).collect::<Vec<_>>(), 1);
    assert_eq!((day.percent.0, day.first_epoch, month.percent.0), (100.0, 16, 97.5));
}

#[test]
fn an_epoch_counts_once_and_a_removed_validator_not_at_all() {
    let (good, mut missed) = (sheet(1, &[done(BeaconRole::Attester, 0, 1)]), Sheet::of(Epoch(2)));
    [0, 1].into_iter().for_each(|index| missed.expect_attestation(index));
    let day = score(&[(0, good), (0, missed.clone()), (0, missed)], 1).day;
    assert_eq!((day.percent.0, day.validators), (50.0, 1));
}

#[test]
fn the_files_of_3000_validators_stay_under_10_mb() {
    let directory = tempfile::tempdir().unwrap();
    let files = Files::in_data_dir(directory.path());
    let points = points::Points(1_200, [0, 1, 8, 2, 2, 1]);
    let tally = points::Tally { standard: points, attestations: 225, ..points::Tally::default() };
    let validators: std::collections::BTreeMap<_, _> =
        (2_000_000..2_003_000).map(|index| (index, tally)).collect();
    for hour in (0..32).map(|day| day * 24).chain(32 * 24 - 12..33 * 24 - 10) {
        files
            .add(TIME + hour * 3_600, &Sheet { validators: validators.clone(), ..Sheet::of(Epoch(hour)) })
            .unwrap();
    }
    let sizes = std::fs::read_dir(directory.path().join("score")).unwrap();
    let sizes: Vec<_> = sizes.map(|file| file.unwrap().metadata().unwrap().len()).collect();
    assert_eq!(sizes.len(), 54);
    assert!(sizes.iter().sum::<u64>() < 10_000_000, "{sizes:?}");
    assert_eq!(files.newest().unwrap().last_epoch, 33 * 24 - 11);
}

/// A file that cannot be read counts as empty, so a changed format would lose the score without an error.
#[test]
fn the_files_of_rc_3_keep_their_score() {
    let directory = tempfile::tempdir().unwrap();
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/../capstan/tests/released/data/7fa2f4f3.tar.xz");
    let mut tar = std::process::Command::new("tar");
    assert!(tar.args(["-xf", archive, "-C"]).arg(directory.path()).status().unwrap().success());
    let files = Files::in_data_dir(&directory.path().join("released/operator-1/data"));
    assert_eq!(files.newest().unwrap().last_epoch, 4, "a start goes on after it");

    let roster = (0..96).map(|index| (index, vec![1, 2, 3, 4])).collect();
    let hour_of_the_file = 499_838;
    let Score { day, month } = estimate::score(&files, hour_of_the_file * HOURS.seconds, &roster).unwrap();
    for window in [day, month] {
        assert_eq!((window.first_epoch, window.last_epoch, window.validators), (0, 4, 96));
        assert_eq!(window.percent, api::Percent(99.682));
        assert_eq!(steps(&window), [("commit", 0.302), ("post_consensus", 0.016)]);
    }
}
