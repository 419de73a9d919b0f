//! Computes the score from points by SSV's formula, and the loss by step, committee and period.

use std::collections::BTreeMap;

use api::{CommitteeLoss, Percent, PeriodLoss, Score, ScoreWindow, StepLoss};

use super::files::{DAYS, Files, HOURS, Periods};
use super::points::{Sheet, Step, Tally};

/// Weight of proposals in the score of a validator that had any.
const BLOCKS_WEIGHT: f64 = 3.0 / 8.0;
/// Half a point above what a verified operator needs.
const LOW_PERCENT: f64 = 98.5;
/// The length of each list of losses.
const MAX_LISTED: usize = 5;

/// The validators that count, by index, each with its operators.
pub(super) type Roster = BTreeMap<u64, Vec<u64>>;

/// The score of the windows that end at a Unix time; `None` if no validator had a duty in the last day.
/// Blocks.
pub(super) fn score(files: &Files, time: u64, roster: &Roster) -> Option<Score> {
    Some(Score { day: window(files, HOURS, time, roster)?, month: window(files, DAYS, time, roster)? })
}

/// Reads each file twice, so that only one is in memory beside the sums.
fn window(files: &Files, periods: Periods, time: u64, roster: &Roster) -> Option<ScoreWindow> {
    let sheets = || periods.until(time).filter_map(|number| Some((number, files.read(periods, number)?)));
    let mut all: Sheet = sheets().map(|(_, sheet)| sheet).reduce(|mut all, more| {
        all.add(&more);
        all
    })?;
    all.validators.retain(|index, tally| roster.contains_key(index) && *tally != Tally::default());
    let validators = u32::try_from(all.validators.len()).ok().filter(|count| *count > 0)?;
    let (mut steps, mut committees, mut times) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for (number, sheet) in sheets() {
        for (index, part) in &sheet.validators {
            let Some((whole, operators)) = all.validators.get(index).zip(roster.get(index)) else { continue };
            for (step, share) in losses(part, whole).filter(|(_, share)| *share > 0.0) {
                let lost = 100.0 * share / f64::from(validators);
                *steps.entry(step).or_default() += lost;
                *committees.entry(operators).or_default() += lost;
                *times.entry(number * periods.seconds).or_default() += lost;
            }
        }
    }
    let percent = rounded(100.0 - steps.values().sum::<f64>());
    Some(ScoreWindow {
        percent,
        is_low: percent.0 < LOW_PERCENT,
        validators: validators.into(),
        first_epoch: all.first_epoch,
        last_epoch: all.last_epoch,
        steps: largest_losses(steps)
            .map(|(step, lost)| StepLoss { step: step.name().to_owned(), lost })
            .collect(),
        committees: largest_losses(committees)
            .map(|(operators, lost)| CommitteeLoss { operators: operators.clone(), lost })
            .collect(),
        periods: largest_losses(times).map(|(time, lost)| PeriodLoss { time, lost }).collect(),
    })
}

/// The share of a validator's score that each step cost in `part` of its `whole` tally. An absence costs as
/// much as an average epoch gave.
fn losses(part: &Tally, whole: &Tally) -> impl Iterator<Item = (Step, f64)> {
    let share = |some: u32, all: u32| f64::from(some) / f64::from(all.max(1));
    let has_standard = whole.standard.0 > 0 || whole.attestations > 0;
    let of_blocks = if whole.blocks.0 == 0 {
        0.0
    } else if has_standard {
        BLOCKS_WEIGHT
    } else {
        1.0
    };
    let presence = 1.0 - share(whole.absences, whole.attestations);
    Step::ALL.into_iter().zip(part.standard.1).zip(part.blocks.1).map(move |((step, standard), blocks)| {
        let absences = if step == Step::Absent { share(part.absences, whole.attestations) } else { 0.0 };
        let standard = presence * share(standard, whole.standard.0) + absences;
        (step, (1.0 - of_blocks) * standard + of_blocks * share(blocks, whole.blocks.0))
    })
}

fn rounded(percent: f64) -> Percent {
    Percent((percent * 1_000.0).round().abs() / 1_000.0)
}

fn largest_losses<K>(losses: BTreeMap<K, f64>) -> impl Iterator<Item = (K, Percent)> {
    let mut all = Vec::from_iter(losses);
    all.sort_by(|(_, one), (_, other)| other.total_cmp(one));
    all.into_iter().map(|(key, lost)| (key, rounded(lost))).filter(|(_, lost)| lost.0 > 0.0).take(MAX_LISTED)
}
