//! `wide relay --against CAPSTAN`: the cost of relaying against that of another program in the same run.
//!
//! The baseline runs first, so that the slots that are compared are minutes apart. It gets the same quiet
//! slots and the same first loud slots, and only those loud slots of the longer run count.

use std::fmt;
use std::io::Write;
use std::process::Command;

use anyhow::{Context, Result};
use bench::goals;
use bench::measure::{number, percentile};
use bench::verdict::{Goal, Judged};

use super::options::Options;
use super::relay::{self, Measured, Size};

/// Loud slots that are compared: a quarter of a million messages.
const COMPARED_SLOTS: u64 = 12;

/// What relaying cost in some loud slots.
pub struct Cost {
    processor_ms_per_message: f64,
    /// From a message's first arrival to each copy that is forwarded: of selection proofs, and of the rest.
    /// Taken together, the many proofs and their long hold would hide a delay of consensus messages.
    hold_times_ms: [Vec<f64>; 2],
}

impl Cost {
    /// The cost in the first `slots` loud slots.
    pub fn of(measured: &Measured, slots: usize) -> Self {
        let quiet_ms = measured.quiet.percentile(50, |row| row.processor);
        let processor_ms: f64 = measured.loud.0.iter().take(slots).map(|row| row.processor - quiet_ms).sum();
        let reports = || measured.reports.iter().take(slots);
        let messages: usize = reports().map(|report| report.messages).sum();
        let of_kind =
            |kind: usize| reports().flat_map(|report| &report.hold_times_ms[kind]).copied().collect();
        Self { processor_ms_per_message: processor_ms / number(messages), hold_times_ms: [0, 1].map(of_kind) }
    }

    /// The worse ratio of the two kinds of messages. A kind that neither program forwarded is left out; one
    /// that only one of them forwarded meets no goal.
    fn hold_against(&self, baseline: &Self, percent: usize) -> f64 {
        let kinds = self.hold_times_ms.iter().zip(&baseline.hold_times_ms);
        kinds
            .filter(|(ours, theirs)| !ours.is_empty() || !theirs.is_empty())
            .map(|(ours, theirs)| percentile(ours, percent) / percentile(theirs, percent))
            .map(|ratio| if ratio.is_nan() { f64::INFINITY } else { ratio })
            .fold(f64::NAN, f64::max)
    }
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a message takes {:.4} ms of processor time", self.processor_ms_per_message)?;
        for (kind, times) in ["proofs", "others"].iter().zip(&self.hold_times_ms) {
            let [median, p99] = [50, 99].map(|percent| percentile(times, percent));
            write!(f, "; {kind} are held for {median:.2} ms (p99 {p99:.2} ms)")?;
        }
        Ok(())
    }
}

const GOALS: [Goal; 3] =
    [goals::RELAY_PEER_PROCESSOR, goals::RELAY_PEER_HOLD_MEDIAN, goals::RELAY_PEER_HOLD_P99];

/// Measures the program that `--against` names, if any.
pub fn measure(size: Size, options: &Options, out: &mut impl Write) -> Result<Option<Measured>> {
    let Some(program) = &options.against else { return Ok(None) };
    let version = Command::new(program).arg("--version").output().context("the baseline does not run")?;
    writeln!(out, "the baseline: {}", String::from_utf8_lossy(&version.stdout).trim())?;
    let options = Options { program: Some(program.clone()), ..options.clone() };
    let size = Size { loud: size.loud.min(COMPARED_SLOTS), ..size };
    let measured = relay::measure(size, &options, out).context("the baseline")?;
    writeln!(out, "\nthe program under test")?;
    Ok(Some(measured))
}

/// Without a baseline, prints that its goals were not measured.
pub fn judge(measured: &Measured, baseline: Option<&Measured>, out: &mut impl Write) -> Result<Vec<Judged>> {
    let Some(baseline) = baseline else {
        for goal in GOALS {
            writeln!(out, "not measured without --against: {}", goal.what)?;
        }
        return Ok(Vec::new());
    };
    let slots = baseline.reports.len();
    let ours = Cost::of(measured, slots);
    let theirs = Cost::of(baseline, slots);
    writeln!(out, "in the first {slots}: {ours}\nwith the baseline: {theirs}")?;
    let (attestations, messages) = (baseline.votes_missing(), baseline.gossip.missed);
    if attestations + messages > 0 {
        // An overloaded baseline holds messages longer, which would flatter the program under test.
        writeln!(
            out,
            "no comparison: the baseline lost {attestations} attestations and {messages} messages"
        )?;
        return Ok(GOALS.map(|goal| goal.judge(f64::NAN)).into());
    }
    Ok(vec![
        goals::RELAY_PEER_PROCESSOR.judge(ours.processor_ms_per_message / theirs.processor_ms_per_message),
        goals::RELAY_PEER_HOLD_MEDIAN.judge(ours.hold_against(&theirs, 50)),
        goals::RELAY_PEER_HOLD_P99.judge(ours.hold_against(&theirs, 99)),
    ])
}

#[cfg(test)]
mod tests {
    use super::super::crowd::Report;
    use super::super::slots::{Row, Slots};
    use super::*;

    /// Each loud slot is given as its processor time, and the median and the longest of its hold times.
    fn measured(loud: &[[f64; 3]]) -> Measured {
        let row = |processor| Row { processor, ..Row::default() };
        let report = |&[_, median, longest]: &[f64; 3]| Report {
            messages: 1,
            hold_times_ms: [Vec::new(), vec![0.0, median, longest]],
            ..Report::default()
        };
        Measured {
            quiet: Slots(vec![row(100.0)]),
            loud: Slots(loud.iter().map(|slot| row(slot[0])).collect()),
            reports: loud.iter().map(report).collect(),
            ..Measured::default()
        }
    }

    #[test]
    fn each_figure_is_held_to_the_same_slots_of_the_baseline() {
        let baseline = measured(&[[1_100.0, 10.0, 50.0]]);
        let met = |first| -> Vec<bool> {
            let judged = judge(&measured(&[first, [9e9; 3]]), Some(&baseline), &mut Vec::new());
            judged.unwrap().iter().map(Judged::is_met).collect()
        };
        assert_eq!(met([900.0, 10.0, 50.0]), [true, true, true]);
        assert_eq!(met([901.0, 10.0, 50.0]), [false, true, true]);
        assert_eq!(met([900.0, 10.1, 50.0]), [true, false, true]);
        assert_eq!(met([900.0, 10.0, 50.1]), [true, true, false]);
    }

    #[test]
    fn no_goal_is_met_against_a_baseline_that_lost_messages() {
        let mut baseline = measured(&[[1_100.0, 10.0, 50.0]]);
        baseline.gossip.missed = 1;
        let judged = judge(&measured(&[[900.0, 10.0, 50.0]]), Some(&baseline), &mut Vec::new()).unwrap();
        assert_eq!(judged.iter().map(Judged::is_met).collect::<Vec<_>>(), [false; 3]);
    }

    #[test]
    fn quicker_proofs_do_not_hide_slower_consensus_messages() {
        let cost = |proof: f64, others: &[f64]| Cost {
            processor_ms_per_message: 1.0,
            hold_times_ms: [vec![proof; 4], others.to_vec()],
        };
        let baseline = cost(700.0, &[10.0]);
        assert_eq!(cost(350.0, &[300.0]).hold_against(&baseline, 50), 30.0);
        assert_eq!(cost(350.0, &[1.0]).hold_against(&baseline, 50), 0.5);
        assert!(cost(350.0, &[]).hold_against(&baseline, 50).is_infinite());
    }

    #[test]
    fn without_a_baseline_its_goals_are_named_and_not_met() {
        let mut out = Vec::new();
        assert!(judge(&measured(&[[1.0; 3]]), None, &mut out).unwrap().is_empty());
        assert_eq!(String::from_utf8(out).unwrap().matches("not measured").count(), 3);
    }
}
