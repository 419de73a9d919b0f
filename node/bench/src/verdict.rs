//! Judges figures against their goals, and turns the result into a benchmark's last line and exit code.

use std::fmt;
use std::io::Write;

use anyhow::Result;

/// The exit code of a benchmark that missed a goal.
pub const MISSED: u8 = 1;
/// The exit code of a benchmark that could not measure, so that a script can tell a broken run from a slow
/// one.
pub const NOT_MEASURED: u8 = 2;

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
    /// What is measured.
    pub what: &'static str,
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
        Judged { goal: self, figure }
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
}

impl Judged {
    /// Whether the figure, unrounded, meets the goal.
    #[must_use]
    pub fn is_met(&self) -> bool {
        self.goal.limit.allows(self.figure)
    }

    /// The figure, with more decimals where rounding would put it on the other side of the limit.
    fn figure_text(&self) -> String {
        let agrees =
            |text: &String| text.parse().is_ok_and(|shown| self.goal.limit.allows(shown) == self.is_met());
        let mut texts = (self.goal.decimals..10).map(|decimals| format!("{:.decimals$}", self.figure));
        texts.find(agrees).unwrap_or_else(|| self.figure.to_string())
    }
}

impl fmt::Display for Judged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (goal, verdict) = (self.goal, if self.is_met() { "met" } else { "MISSED" });
        write!(f, "{verdict}: {}: {}{} (goal: {goal})", goal.what, self.figure_text(), goal.unit)
    }
}

/// How a benchmark ends. It is displayed as one line, which begins with `met`, `MISSED` or `no goal`.
#[derive(Debug)]
#[must_use]
pub struct Verdict(Outcome);

#[derive(Debug)]
enum Outcome {
    /// Never empty. The missed goals come first.
    Judged(Vec<Judged>),
    NoGoal(String),
}

impl Verdict {
    /// Of a benchmark with goals. It takes the first apart, so that none can pass by judging nothing.
    pub fn of(first: Judged, others: impl IntoIterator<Item = Judged>) -> Self {
        let mut all: Vec<_> = std::iter::once(first).chain(others).collect();
        all.sort_by_key(Judged::is_met);
        Self(Outcome::Judged(all))
    }

    /// Of a measurement for which no goal is set, with its figure in words.
    pub const fn no_goal(figure: String) -> Self {
        Self(Outcome::NoGoal(figure))
    }

    /// Turns `met` into `no goal` unless the benchmark ran at the size that its goals are for. A miss stays.
    pub fn at_size(self, is_standard: bool) -> Self {
        if is_standard || self.is_missed() {
            return self;
        }
        Self::no_goal("nothing was missed, but the goals are for the default size".to_owned())
    }

    fn is_missed(&self) -> bool {
        matches!(&self.0, Outcome::Judged(all) if !all.iter().all(Judged::is_met))
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Outcome::Judged(all) => {
                f.write_str(&all.iter().map(Judged::to_string).collect::<Vec<_>>().join("; "))
            }
            Outcome::NoGoal(figure) => write!(f, "no goal: {figure}"),
        }
    }
}

/// Writes the last line of a benchmark, or its error to `errors`, and returns the exit code.
#[must_use]
pub fn conclude(result: Result<Verdict>, out: &mut impl Write, errors: &mut impl Write) -> u8 {
    let written = result.and_then(|verdict| {
        writeln!(out, "\n{verdict}")?;
        Ok(verdict)
    });
    match written {
        Ok(verdict) if verdict.is_missed() => MISSED,
        Ok(_) => 0,
        Err(error) => {
            // The exit code tells it even if this cannot be written.
            let _ = writeln!(errors, "not measured: {error:#}");
            NOT_MEASURED
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIME: Goal = Goal { what: "time", limit: Limit::AtMost(30.0), unit: " ms", decimals: 0 };
    const DELAY: Goal = Goal { what: "delay", limit: Limit::Below(2.0), unit: " ms", decimals: 1 };
    const RATE: Goal = Goal { what: "rate", limit: Limit::AtLeast(0.8), unit: "", decimals: 2 };

    /// The exit code, the output and the errors.
    fn ending(result: Result<Verdict>) -> (u8, String, String) {
        let (mut out, mut errors) = (Vec::new(), Vec::new());
        let code = conclude(result, &mut out, &mut errors);
        (code, String::from_utf8(out).unwrap(), String::from_utf8(errors).unwrap())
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
        assert_eq!(TIME.judge(30.04).to_string(), "MISSED: time: 30.04 ms (goal: at most 30 ms)");
        assert_eq!(DELAY.judge(1.96).to_string(), "met: delay: 1.96 ms (goal: below 2.0 ms)");
        assert_eq!(TIME.judge(29.96).to_string(), "met: time: 30 ms (goal: at most 30 ms)");
    }

    #[test]
    fn met_goals_end_with_0() {
        let (code, out, errors) = ending(Ok(Verdict::of(RATE.judge(0.85), [])));
        assert_eq!((code, &*out, &*errors), (0, "\nmet: rate: 0.85 (goal: at least 0.80)\n", ""));
    }

    #[test]
    fn one_missed_goal_fails_and_leads_the_line() {
        let (code, out, _) = ending(Ok(Verdict::of(RATE.judge(0.85), [TIME.judge(35.0)])));
        let line = "\nMISSED: time: 35 ms (goal: at most 30 ms); met: rate: 0.85 (goal: at least 0.80)\n";
        assert_eq!((code, &*out), (1, line));
    }

    #[test]
    fn a_benchmark_without_a_goal_says_so() {
        let (code, out, _) = ending(Ok(Verdict::no_goal("8 s".to_owned())));
        assert_eq!((code, &*out), (0, "\nno goal: 8 s\n"));
    }

    #[test]
    fn an_error_is_no_verdict() {
        let (code, out, errors) = ending(Err(anyhow::anyhow!("nothing arrived")));
        assert_eq!((code, &*out, &*errors), (2, "", "not measured: nothing arrived\n"));
    }
}
