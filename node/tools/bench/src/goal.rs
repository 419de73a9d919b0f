//! A goal, and one figure held against it and against earlier runs.

use std::fmt;

use crate::figures::{Figures, Past};

/// How many times worse than its reference an amount has regressed. Memory varies by a tenth between runs.
const AMOUNT_REGRESSION: f64 = 1.25;
/// The same for a time. Some vary nearly so much between runs, so it takes two in a row.
const TIME_REGRESSION: f64 = 1.6;

/// When a goal fails a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// Work that was not done, or growth without a bound: whenever it is missed.
    Required,
    /// A target for memory, bytes or a count: when it is a quarter worse than its reference.
    Amount,
    /// A target for a time or a ratio of times: when it is 1.6 times worse, in two runs in a row.
    Time,
}

/// The values that meet a goal.
#[derive(Debug, Clone, Copy)]
pub enum Limit {
    /// This value or less.
    AtMost(f64),
    /// Less than this value.
    Below(f64),
    /// This value or more.
    AtLeast(f64),
}

impl Limit {
    /// A figure that is not finite comes from no samples or a division by zero, and meets no limit.
    fn allows(self, figure: f64) -> bool {
        figure.is_finite()
            && match self {
                Self::AtMost(limit) => figure <= limit,
                Self::Below(limit) => figure < limit,
                Self::AtLeast(limit) => figure >= limit,
            }
    }
}

/// What a benchmark must reach. All are in [`crate::goals`].
#[derive(Debug, Clone, Copy)]
pub struct Goal {
    /// What is measured. It names the goal in [`crate::figures::FILE`] too.
    pub what: &'static str,
    /// When it fails a run.
    pub kind: Kind,
    /// The values that meet it.
    pub limit: Limit,
    /// What follows a value, with its space; empty for ratios and counts.
    pub unit: &'static str,
    /// Decimals that a value is printed with.
    pub decimals: usize,
}

impl Goal {
    /// This goal beside what was measured.
    #[must_use]
    pub const fn judge(self, figure: f64) -> Judged {
        Judged { goal: self, figure, is_default: true, past: None, trend: Trend::NotClearlyWorse }
    }

    /// As [`Self::judge`], for a whole number.
    #[must_use]
    pub fn judge_count(self, count: impl TryInto<u32>) -> Judged {
        self.judge(count.try_into().map_or(f64::INFINITY, f64::from))
    }
}

/// The limit in words, such as `at most 30.0 µs`.
impl fmt::Display for Goal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (words, limit) = match self.limit {
            Limit::AtMost(limit) => ("at most", limit),
            Limit::Below(limit) => ("below", limit),
            Limit::AtLeast(limit) => ("at least", limit),
        };
        write!(f, "{words} {limit:.*}{}", self.decimals, self.unit)
    }
}

/// A figure and its goal.
#[derive(Debug, Clone, Copy)]
pub struct Judged {
    goal: Goal,
    figure: f64,
    pub(crate) is_default: bool,
    past: Option<Past>,
    trend: Trend,
}

/// A figure against its reference.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trend {
    /// Or not compared.
    NotClearlyWorse,
    SlowerOnce,
    Regressed,
}

impl Judged {
    /// Keeps the figure from being compared or recorded, unless it is of the default size and options.
    #[must_use]
    pub const fn if_default(mut self, is_default: bool) -> Self {
        self.is_default &= is_default;
        self
    }

    /// Whether the figure, unrounded, meets the goal.
    #[must_use]
    pub fn is_met(&self) -> bool {
        self.goal.limit.allows(self.figure)
    }

    /// Whether it fails the run; see [`Kind`].
    #[must_use]
    pub fn fails(&self) -> bool {
        self.trend == Trend::Regressed || (self.goal.kind == Kind::Required && !self.is_met())
    }

    /// Whether it is missed, or clearly worse than its reference.
    pub(crate) fn is_notable(&self) -> bool {
        !self.is_met() || self.trend != Trend::NotClearlyWorse
    }

    /// Compares the figure of a target with those of earlier runs, and records it among them.
    pub(crate) fn compare(&mut self, figures: &mut Figures) {
        let Goal { what, kind, limit, decimals, .. } = self.goal;
        if kind == Kind::Required || !self.is_default || !self.figure.is_finite() {
            return;
        }
        let rounded = format!("{:.*}", decimals + 1, self.figure).parse().unwrap_or(self.figure);
        self.past = figures.record(what, rounded);
        let Some(Past { reference, last }) = self.past else { return };
        let [now, before] = [self.figure, last].map(|figure| match limit {
            Limit::AtMost(_) | Limit::Below(_) => figure / reference,
            Limit::AtLeast(_) => reference / figure,
        });
        let is_slower = figures.has_steady_speed() && now >= TIME_REGRESSION;
        self.trend = match kind {
            Kind::Amount if now >= AMOUNT_REGRESSION => Trend::Regressed,
            Kind::Time if is_slower && before >= TIME_REGRESSION => Trend::Regressed,
            Kind::Time if is_slower => Trend::SlowerOnce,
            Kind::Required | Kind::Amount | Kind::Time => Trend::NotClearlyWorse,
        };
    }

    /// The figure, with more decimals where rounding would put it on the other side of the limit.
    fn figure_text(&self) -> String {
        let agrees =
            |text: &String| text.parse().is_ok_and(|shown| self.goal.limit.allows(shown) == self.is_met());
        let mut texts = (self.goal.decimals..10).map(|decimals| format!("{:.decimals$}", self.figure));
        texts.find(agrees).unwrap_or_else(|| self.figure.to_string())
    }
}

/// Such as `MISSED: memory: 81 MiB (last 75; target at most 80 MiB)`.
impl fmt::Display for Judged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (goal, word) = (self.goal, if self.is_met() { "met" } else { "MISSED" });
        write!(f, "{word}: {}: {}{} (", goal.what, self.figure_text(), goal.unit)?;
        let Some(Past { reference, last }) = self.past else {
            return write!(f, "{} {goal})", if goal.kind == Kind::Required { "must be" } else { "target" });
        };
        write!(f, "last {last}; target {goal})")?;
        match self.trend {
            Trend::NotClearlyWorse => Ok(()),
            Trend::SlowerOnce => write!(f, ", SLOWER ONCE than the reference {reference}"),
            Trend::Regressed => write!(f, ", REGRESSED from the reference {reference}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::figures::UNSTEADY;

    const TIME: Goal =
        Goal { what: "time", kind: Kind::Time, limit: Limit::AtMost(30.0), unit: " ms", decimals: 0 };
    const DELAY: Goal = Goal { what: "delay", limit: Limit::Below(2.0), decimals: 1, ..TIME };
    const RATE: Goal = Goal { what: "rate", limit: Limit::AtLeast(0.8), unit: "", decimals: 2, ..TIME };
    const MEMORY: Goal = Goal { what: "memory", kind: Kind::Amount, unit: " MiB", ..TIME };

    /// Which of these runs fail, on a processor that had none before.
    fn failing(processor: &str, goal: Goal, runs: &[f64]) -> Vec<usize> {
        let mut figures = Figures::parse("", processor).unwrap();
        let fails = |run: &usize| {
            let mut judged = goal.judge(runs[*run]);
            judged.compare(&mut figures);
            judged.fails()
        };
        (0..runs.len()).filter(fails).collect()
    }

    #[test]
    fn each_limit_has_its_boundary() {
        let met = |goal: Goal, figures: [f64; 3]| figures.map(|figure| goal.judge(figure).is_met());
        assert_eq!(met(TIME, [29.99, 30.0, 30.01]), [true, true, false]);
        assert_eq!(met(DELAY, [1.99, 2.0, 2.01]), [true, false, false]);
        assert_eq!(met(RATE, [0.79, 0.8, 0.81]), [false, true, true]);
    }

    #[test]
    fn a_figure_that_is_not_finite_misses() {
        for goal in [TIME, DELAY, RATE] {
            for figure in [f64::NAN, f64::INFINITY, f64::NEG_INFINITY] {
                assert!(goal.judge(figure).to_string().starts_with("MISSED"), "{goal}: {figure}");
            }
        }
        assert!(TIME.judge_count(30_u64).is_met());
        assert!(!TIME.judge_count(1_u64 << 32).is_met());
    }

    #[test]
    fn rounding_never_contradicts_the_verdict() {
        assert_eq!(TIME.judge(30.04).to_string(), "MISSED: time: 30.04 ms (target at most 30 ms)");
        assert_eq!(DELAY.judge(1.96).to_string(), "met: delay: 1.96 ms (target below 2.0 ms)");
        assert_eq!(TIME.judge(29.96).to_string(), "met: time: 30 ms (target at most 30 ms)");
    }

    #[test]
    fn small_steps_of_an_amount_add_up_to_a_regression() {
        assert_eq!(failing("a", MEMORY, &[100.0, 112.0, 124.0, 125.0, 125.0, 50.0, 124.0]), [3, 4]);
    }

    #[test]
    fn a_time_regresses_in_the_second_slow_run_in_a_row() {
        assert_eq!(failing("a", TIME, &[10.0, 16.0, 15.9, 16.0, 16.0, 99.0, 10.0]), [4, 5]);
        assert_eq!(failing("a", RATE, &[1.0, 2.0, 2.0, 0.63, 0.62, 0.62]), [5]);
    }

    #[test]
    fn only_amounts_regress_on_a_processor_whose_speed_varies() {
        assert_eq!(failing(UNSTEADY, TIME, &[10.0, 99.0, 99.0]), [0; 0]);
        assert_eq!(failing(UNSTEADY, MEMORY, &[10.0, 99.0]), [1]);
    }

    #[test]
    fn a_reference_is_a_finite_figure_above_zero() {
        assert_eq!(failing("a", MEMORY, &[f64::INFINITY, f64::NAN, -1.0, 0.0, 8.0, 9.0, 10.0]), [6]);
    }
}
