//! Graded findings.

use std::fmt::{self, Display};
use std::time::Duration;

use serde::Serialize;
use types::text::printable;

/// From best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Grade {
    Ok,
    /// It cannot be tested as things are.
    Skipped,
    Warning,
    Failed,
}

impl Grade {
    /// For a figure that should be low.
    pub(crate) fn at_most<T: PartialOrd + Copy>(value: T, good: T, bearable: T) -> Self {
        Self::Warning.when(value > good).max(Self::Failed.when(value > bearable))
    }

    /// For a figure that should be high.
    pub(crate) fn at_least<T: PartialOrd + Copy>(value: T, good: T, bearable: T) -> Self {
        Self::Warning.when(value < good).max(Self::Failed.when(value < bearable))
    }

    /// This grade if something is wrong, else [`Self::Ok`].
    pub(crate) const fn when(self, is_wrong: bool) -> Self {
        if is_wrong { self } else { Self::Ok }
    }

    /// A finding of this grade. A good one needs no advice.
    pub(crate) fn of(self, what: &'static str, detail: impl Display, advice: &'static str) -> Finding {
        Finding {
            grade: self,
            what,
            detail: format!("{detail:#}"),
            advice: (self != Self::Ok).then_some(advice),
        }
    }

    /// A finding of this grade for an error, else a good one.
    pub(crate) fn on_error(
        self,
        what: &'static str,
        result: Result<impl Display, impl Display>,
        advice: &'static str,
    ) -> Finding {
        match result {
            Ok(detail) => Self::Ok.of(what, detail, advice),
            Err(error) => self.of(what, error, advice),
        }
    }
}

#[derive(Debug, Serialize)]
pub(crate) struct Finding {
    pub grade: Grade,
    pub what: &'static str,
    pub detail: String,
    pub advice: Option<&'static str>,
}

#[derive(Serialize)]
pub(crate) struct Report {
    /// The worst of all.
    pub grade: Grade,
    pub checks: Vec<Finding>,
}

pub(crate) fn millis(time: Duration) -> String {
    format!("{:.1} ms", time.as_secs_f64() * 1_000.0)
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Finding { grade, what, detail, advice } in &self.checks {
            let mark = match grade {
                Grade::Ok => "ok",
                Grade::Skipped => "skipped",
                Grade::Warning => "WARNING",
                Grade::Failed => "FAILED",
            };
            // Peers and servers choose parts of this text, and must not steer the terminal.
            writeln!(f, "{mark:8} {what:19} {}", printable(detail, " ", usize::MAX))?;
            advice.iter().try_for_each(|advice| writeln!(f, "{:28} -> {advice}", ""))?;
        }
        Ok(())
    }
}
