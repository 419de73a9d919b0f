//! Graded findings.

use std::borrow::Cow;
use std::fmt::{self, Display};
use std::time::Duration;

use health::{Code, Reason};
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
            advice: (self != Self::Ok).then_some(advice.into()),
            code: None,
            explained_by: None,
            reason: None,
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
    pub advice: Option<Cow<'static, str>>,
    /// The code that a node has for the same cause. It is text, since a newer node may have further ones.
    pub code: Option<String>,
    /// The code of the cause from which this follows.
    pub explained_by: Option<String>,
    /// What a node would say of it.
    #[serde(skip)]
    pub reason: Option<Reason>,
}

impl Finding {
    /// With this code, unless nothing is wrong.
    pub(crate) fn coded(self, code: Code) -> Self {
        if self.grade < Grade::Warning { self } else { Self { code: Some(code.name().to_owned()), ..self } }
    }

    /// With this reason and its code, unless nothing is wrong. The causes of a stopped node are made of these reasons.
    pub(crate) fn because(self, reason: impl Into<Option<Reason>>) -> Self {
        match reason.into().filter(|_| self.grade >= Grade::Warning) {
            Some(reason) => {
                Self { code: Some(reason.code().name().to_owned()), reason: Some(reason), ..self }
            }
            None => self,
        }
    }

    /// As [`Self::because`], for a reason that is an obstacle and so no match for a mere warning. It is made from the detail.
    pub(crate) fn failed_because(self, reason: impl FnOnce(&str) -> Reason) -> Self {
        let reason = (self.grade == Grade::Failed).then(|| reason(&self.detail));
        self.because(reason)
    }

    /// As a consequence of the cause with this code, if there is one. Its own advice would send the reader to the wrong place.
    pub(crate) fn explained_by(self, cause: Option<&str>) -> Self {
        let Some(cause) = cause else { return self };
        let advice =
            self.advice.is_some().then(|| format!("this follows from {cause}: fix that first").into());
        Self { advice, explained_by: Some(cause.to_owned()), ..self }
    }
}

#[derive(Serialize)]
pub(crate) struct Report {
    /// The worst of all.
    pub grade: Grade,
    pub checks: Vec<Finding>,
}

impl Report {
    pub(crate) fn of(checks: Vec<Finding>) -> Self {
        Self { grade: checks.iter().map(|finding| finding.grade).max().unwrap_or(Grade::Ok), checks }
    }
}

/// For a reason's sentence.
pub(crate) fn whole_millis(time: Duration) -> u64 {
    time.as_millis().try_into().unwrap_or(u64::MAX)
}

pub(crate) fn millis(time: Duration) -> String {
    format!("{:.1} ms", time.as_secs_f64() * 1_000.0)
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Finding { grade, what, detail, advice, code, .. } in &self.checks {
            let mark = match grade {
                Grade::Ok => "ok",
                Grade::Skipped => "skipped",
                Grade::Warning => "WARNING",
                Grade::Failed => "FAILED",
            };
            // Peers and servers choose parts of this text, and must not steer the terminal.
            let safe = |text: &str| printable(text, " ", usize::MAX);
            let code = code.as_ref().map(|code| format!(" [{code}]")).unwrap_or_default();
            writeln!(f, "{mark:8} {what:19} {}{}", safe(detail), safe(&code))?;
            advice.iter().try_for_each(|advice| writeln!(f, "{:28} -> {}", "", safe(advice)))?;
        }
        Ok(())
    }
}
