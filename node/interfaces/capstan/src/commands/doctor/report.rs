//! Graded findings.

use std::borrow::Cow;
use std::fmt::{self, Display};
use std::time::Duration;

use health::{Code, Reason};
use schemars::JsonSchema;
use serde::Serialize;
use types::Open;

use crate::exit::Exit;

types::named_enum! {
    /// The checks whose findings other code looks for.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub(crate) enum Topic {
        Node => "node",
        BeaconNode => "beacon node",
        ExecutionHistory => "execution history",
        Registration => "registration",
        Shares => "shares",
    }
}

/// From best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Grade {
    Ok,
    /// The check could not be run.
    Skipped,
    Warning,
    Failed,
}

impl Grade {
    /// Grades a value; lower is better.
    pub(crate) fn at_most<T: PartialOrd + Copy>(value: T, good: T, bearable: T) -> Self {
        Self::Warning.when(value > good).max(Self::Failed.when(value > bearable))
    }

    /// Grades a value; higher is better.
    pub(crate) fn at_least<T: PartialOrd + Copy>(value: T, good: T, bearable: T) -> Self {
        Self::Warning.when(value < good).max(Self::Failed.when(value < bearable))
    }

    /// This grade if something is wrong, else [`Self::Ok`].
    pub(crate) const fn when(self, is_wrong: bool) -> Self {
        if is_wrong { self } else { Self::Ok }
    }

    /// Creates a finding of this grade; `Ok` has no advice.
    pub(crate) fn of(self, what: &'static str, detail: impl Display, advice: &'static str) -> Finding {
        Finding {
            grade: self,
            what,
            detail: format!("{detail:#}"),
            advice: (self != Self::Ok).then_some(advice.into()),
            code: None,
            explained_by: None,
            reason: None,
            is_port_taken: false,
            exit: if self == Self::Failed { Exit::Failed } else { Exit::Ok },
        }
    }

    /// Creates a finding: this grade for `Err`, else `Ok`.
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

#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Finding {
    pub grade: Grade,
    pub what: &'static str,
    pub detail: String,
    pub advice: Option<Cow<'static, str>>,
    /// The node's health code for this problem.
    pub code: Option<Open<Code>>,
    /// Code of the root cause of this finding.
    pub explained_by: Option<Open<Code>>,
    /// The matching health reason.
    #[serde(skip)]
    pub reason: Option<Reason>,
    /// Whether the failure is that another process listens on a port.
    #[serde(skip)]
    pub is_port_taken: bool,
    /// What `run --check` ends with because of this.
    #[serde(skip)]
    pub exit: Exit,
}

impl Finding {
    pub(crate) fn is_about(&self, topic: Topic) -> bool {
        self.what == topic.name()
    }

    /// A failure that a start would meet too, with the exit code of that start.
    pub(crate) fn failed(what: &'static str, error: &anyhow::Error, advice: &'static str) -> Self {
        // An error may list its problems on lines of their own.
        let detail = format!("{error:#}").replace("\n  ", " ");
        Grade::Failed.of(what, detail, advice).with_exit(Exit::of(error))
    }

    /// The finding of something that a start needs.
    pub(crate) fn required(
        what: &'static str,
        result: anyhow::Result<impl Display>,
        advice: &'static str,
    ) -> Self {
        match result {
            Ok(detail) => Grade::Ok.of(what, detail, advice),
            Err(error) => Self::failed(what, &error, advice),
        }
    }

    pub(crate) fn with_exit(self, exit: Exit) -> Self {
        Self { exit, ..self }
    }

    /// Sets the code of a warning or failure.
    pub(crate) fn with_code(self, code: Code) -> Self {
        if self.grade < Grade::Warning { self } else { Self { code: Some(code.into()), ..self } }
    }

    /// Sets the reason and code of a warning or failure. A stopped node's causes are derived from these
    /// reasons.
    pub(crate) fn because(self, reason: impl Into<Option<Reason>>) -> Self {
        match reason.into().filter(|_| self.grade >= Grade::Warning) {
            Some(reason) => Self { code: Some(reason.code().into()), reason: Some(reason), ..self },
            None => self,
        }
    }

    /// As [`Self::because`], but for failures only, as the reason makes a node unready. `reason` is given the
    /// detail.
    pub(crate) fn failed_because(self, reason: impl FnOnce(&str) -> Reason) -> Self {
        let reason = (self.grade == Grade::Failed).then(|| reason(&self.detail));
        self.because(reason)
    }

    /// Links the finding to its root cause, if any, and replaces its own advice, which would mislead the
    /// reader.
    pub(crate) fn explained_by(self, cause: Option<&Open<Code>>) -> Self {
        let Some(cause) = cause else { return self };
        let advice =
            self.advice.is_some().then(|| format!("this follows from {cause}: fix that first").into());
        Self { advice, explained_by: Some(cause.clone()), ..self }
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Report {
    /// The worst grade.
    pub grade: Grade,
    pub checks: Vec<Finding>,
}

impl Report {
    pub(crate) fn of(checks: Vec<Finding>) -> Self {
        Self { grade: checks.iter().map(|finding| finding.grade).max().unwrap_or(Grade::Ok), checks }
    }
}

pub(crate) fn whole_millis(time: Duration) -> u64 {
    time.as_millis().try_into().unwrap_or(u64::MAX)
}

pub(crate) fn millis(time: Duration) -> String {
    format!("{:.1} ms", time.as_secs_f64() * 1_000.0)
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Finding { grade, what, detail, advice, code, .. } in &self.checks {
            let label = match grade {
                Grade::Ok => "ok",
                Grade::Skipped => "skipped",
                Grade::Warning => "WARNING",
                Grade::Failed => "FAILED",
            };
            let code = code.as_ref().map(|code| format!(" [{code}]")).unwrap_or_default();
            writeln!(f, "{label:8} {what:19} {detail}{code}")?;
            advice.iter().try_for_each(|advice| writeln!(f, "{:28} -> {advice}", ""))?;
        }
        Ok(())
    }
}
