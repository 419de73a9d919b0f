//! `capstan run --check`: prints the effective configuration, and those of `doctor`'s checks that bear on a
//! start.
//!
//! It does not change the data directory or wait for clients. The worst finding sets the exit code: wrong
//! network or key (3), unusable configuration (2), or a service that is down (1), which a node would wait
//! for.

use std::fmt::{self, Display, Write as _};

use daemon::config::{Loaded, Row};
use schemars::JsonSchema;
use serde::Serialize;

use super::doctor::report::{Finding, Grade};
use super::doctor::{self, Scope};
use crate::exit::{Exit, reported};
use crate::output::Output;

/// A finding, by what it means for a start.
#[derive(Debug, Serialize, JsonSchema)]
struct Check {
    what: &'static str,
    ok: bool,
    detail: String,
    #[serde(skip)]
    exit: Exit,
}

impl From<Finding> for Check {
    fn from(Finding { grade, what, detail, advice, exit, .. }: Finding) -> Self {
        let lead = match grade {
            Grade::Skipped => "not known: ",
            Grade::Warning | Grade::Failed if exit == Exit::Ok => "warning: ",
            Grade::Ok | Grade::Warning | Grade::Failed => "",
        };
        let advice = advice.map(|advice| format!("; {advice}")).unwrap_or_default();
        let ok = exit == Exit::Ok && grade != Grade::Skipped;
        Self { what, ok, detail: format!("{lead}{detail}{advice}"), exit }
    }
}

/// The whole report.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Report {
    ok: bool,
    config: Vec<Row>,
    checks: Vec<Check>,
}

/// Runs and prints the checks.
///
/// # Errors
/// A check failed.
pub async fn run(loaded: Loaded, out: Output) -> anyhow::Result<()> {
    let diagnosis = Box::pin(doctor::examine(&loaded.config, Scope::Start, out)).await?;
    let checks: Vec<_> = diagnosis.report.checks.into_iter().map(Check::from).collect();
    let worst = checks.iter().map(|finding| finding.exit).max_by_key(|exit| exit.code()).unwrap_or(Exit::Ok);
    let report = Report { ok: worst == Exit::Ok, config: loaded.rows, checks };
    out.result(&report, &report)?;
    if worst == Exit::Ok {
        return Ok(());
    }
    Err(reported(worst, "the check found problems, see above"))
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let width = self.config.iter().map(|row| row.key.len()).max().unwrap_or_default();
        for row in &self.config {
            writeln!(f, "{:width$}  {}  ({})", row.key, row.value, row.source)?;
        }
        f.write_char('\n')?;
        for finding in &self.checks {
            let label = match (finding.ok, finding.exit == Exit::Ok) {
                (true, _) => "ok    ",
                (false, true) => "?     ",
                (false, false) => "FAILED",
            };
            writeln!(f, "{label}  {:19}  {}", finding.what, finding.detail)?;
        }
        Ok(())
    }
}
