//! Turns the figures of a benchmark into its last lines and its exit code.

use std::fmt;
use std::io::Write;

use anyhow::Result;

use crate::figures::Figures;
use crate::goal::Judged;

/// The exit code of a benchmark that missed a required goal, or clearly regressed.
pub const FAILED: u8 = 1;
/// The exit code of a benchmark that could not measure, which says nothing about the node.
pub const NOT_MEASURED: u8 = 2;

/// How a benchmark ends. It is displayed as a line for each figure, then a closing line that begins with
/// `passed` or `FAILED` and repeats every miss and regression.
#[derive(Debug)]
#[must_use]
pub struct Verdict(Vec<Judged>);

impl Verdict {
    /// It takes the first figure apart, so that no benchmark can pass by judging nothing.
    pub fn of(first: Judged, others: impl IntoIterator<Item = Judged>) -> Self {
        Self(std::iter::once(first).chain(others).collect())
    }

    /// [`Judged::if_default`] for every figure. Required goals decide at any size.
    pub fn if_default(self, is_default: bool) -> Self {
        Self(self.0.into_iter().map(|judged| judged.if_default(is_default)).collect())
    }

    /// Compares the figures of targets with those of earlier runs, and records them there.
    pub fn against(mut self, figures: &mut Figures) -> Self {
        self.0.iter_mut().for_each(|judged| judged.compare(figures));
        self
    }

    fn fails(&self) -> bool {
        self.0.iter().any(Judged::fails)
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|judged| writeln!(f, "{judged}"))?;
        let word = if self.fails() { "FAILED" } else { "passed" };
        let missed = self.0.iter().filter(|judged| !judged.is_met()).count();
        write!(f, "\n{word}: {missed} of {} goals missed", self.0.len())?;
        if !self.0.iter().any(|judged| judged.is_default) {
            f.write_str(", but not with the default size and options")?;
        }
        let mut notable: Vec<_> = self.0.iter().filter(|judged| judged.is_notable()).collect();
        notable.sort_by_key(|judged| !judged.fails());
        notable.iter().try_for_each(|judged| write!(f, "; {judged}"))
    }
}

/// Writes the last lines of a benchmark, or its error to `errors`, and returns the exit code.
#[must_use]
pub fn conclude(result: Result<Verdict>, out: &mut impl Write, errors: &mut impl Write) -> u8 {
    let written = result.and_then(|verdict| {
        writeln!(out, "\n{verdict}")?;
        Ok(verdict)
    });
    match written {
        Ok(verdict) if verdict.fails() => FAILED,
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
    use crate::goal::{Goal, Kind, Limit};
    use crate::goals::VOTES_MISSING;

    const MEMORY: Goal =
        Goal { what: "memory", kind: Kind::Amount, limit: Limit::AtMost(80.0), unit: " MiB", decimals: 0 };
    const TIME: Goal =
        Goal { what: "time", kind: Kind::Time, limit: Limit::AtMost(109.0), unit: " ms", decimals: 0 };

    const EARLIER: &str = "processor\tfigure\treference\tlast\n\
        a\tmemory\t75\t78\n\
        a\ttime\t60\t61\n";

    /// The exit code, the output and the file of figures afterwards.
    fn ending(verdict: Verdict) -> (u8, String, String) {
        let (mut figures, mut out) = (Figures::parse(EARLIER, "a").unwrap(), Vec::new());
        let code = conclude(Ok(verdict.against(&mut figures)), &mut out, &mut Vec::new());
        (code, String::from_utf8(out).unwrap(), figures.to_string())
    }

    fn committee(memory: f64, missing: usize) -> Verdict {
        Verdict::of(MEMORY.judge(memory), [VOTES_MISSING.judge_count(missing)])
    }

    #[test]
    fn a_known_miss_is_printed_twice_and_ends_with_0() {
        let (code, out, figures) = ending(committee(81.04, 0));
        let miss = "MISSED: memory: 81 MiB (last 78; target at most 80 MiB)";
        let met = "met: attestations missing: 0 (must be at most 0)";
        assert_eq!((code, out), (0, format!("\n{miss}\n{met}\n\npassed: 1 of 2 goals missed; {miss}\n")));
        assert_eq!(figures, EARLIER.replace("78", "81"));
    }

    #[test]
    fn a_dropped_attestation_leads_the_closing_line_and_ends_with_1() {
        let (code, out, _) = ending(committee(81.0, 1));
        assert_eq!(code, 1);
        assert!(
            out.contains("\nFAILED: 2 of 2 goals missed; MISSED: attestations missing: 1 (must"),
            "{out}"
        );
    }

    #[test]
    fn a_regression_ends_with_1_and_one_slow_run_with_0() {
        let (code, out, _) = ending(committee(94.0, 0));
        assert!(code == 1 && out.ends_with("REGRESSED from the reference 75\n"), "{out}");
        let (code, out, _) = ending(Verdict::of(TIME.judge(100.0), []));
        assert!(code == 0 && out.ends_with("SLOWER ONCE than the reference 60\n"), "{out}");
    }

    #[test]
    fn another_size_is_not_compared_or_recorded_but_must_do_its_work() {
        let (code, out, figures) = ending(committee(999.0, 0).if_default(false));
        assert_eq!((code, &*figures), (0, EARLIER));
        assert!(out.contains("not with the default size") && !out.contains("last"), "{out}");
        assert_eq!(ending(committee(1.0, 1).if_default(false)).0, 1);
    }

    #[test]
    fn an_error_is_no_verdict() {
        let (mut out, mut errors) = (Vec::new(), Vec::new());
        let code = conclude(Err(anyhow::anyhow!("nothing arrived")), &mut out, &mut errors);
        assert_eq!((code, out.len()), (2, 0));
        assert_eq!(errors, b"not measured: nothing arrived\n");
    }
}
