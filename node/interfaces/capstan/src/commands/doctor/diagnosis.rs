//! The result of `capstan doctor`: its findings, which follow from others, and the root cause.

use std::fmt::{self, Display};

use api::{Cause, Status};
use health::{Code, Role, judge};
use schemars::JsonSchema;
use serde::Serialize;

use super::report::{Finding, Grade, Report, Topic};
use crate::commands::causes;

/// What `capstan doctor` prints.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Diagnosis {
    #[serde(flatten)]
    pub report: Report,
    /// The running node's causes; for a stopped node, those the checks found.
    causes: Vec<Cause>,
}

impl Diagnosis {
    pub(super) fn new(checks: Vec<Finding>, status: Option<&Status>, role: Role) -> Self {
        let reasons = checks.iter().filter_map(|finding| finding.reason.clone()).collect();
        let found = daemon::view::causes(&judge(reasons, role));
        let causes = status.map_or_else(|| found.clone(), |status| status.causes.clone());
        let place = |finding: Finding| {
            let finding = refine_stall_code(finding, &causes);
            let same = causes.iter().chain(&found).find(|cause| finding.code.as_ref() == Some(&cause.code));
            finding.explained_by(same.and_then(|cause| cause.explained_by.as_ref()))
        };
        Self { report: Report::of(checks.into_iter().map(place).collect()), causes }
    }
}

/// Refines "no new blocks" to a stalled execution client or a halted chain; only a running node can tell
/// which.
fn refine_stall_code(finding: Finding, causes: &[Cause]) -> Finding {
    let is_named = |code: &Code| causes.iter().any(|cause| cause.code == *code);
    match [Code::ExecutionStalled, Code::ChainHalted].into_iter().find(is_named) {
        Some(code) if finding.code == Some(Code::NoNewBlocks.into()) => {
            Finding { advice: Some(code.remedy().into()), ..finding.with_code(code) }
        }
        Some(_) | None => finding,
    }
}

impl Display for Diagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.report.fmt(f)?;
        let all = &self.causes;
        // A failure that prevents startup, such as a key that does not decrypt, has no code and takes
        // priority over notes.
        let has_worse =
            self.report.checks.iter().any(|found| found.grade == Grade::Failed && found.code.is_none());
        let is_named = |first: &&Cause| {
            causes::is_obstructing(first, all) || (causes::needs_remedy(first, all) && !has_worse)
        };
        let mut failed = self.report.checks.iter().filter(|found| found.grade == Grade::Failed).peekable();
        // A replacement node needs a registered key, or it would sign nothing.
        let is_unseen = |found: &Finding| {
            (found.is_about(Topic::Shares) && found.grade == Grade::Skipped)
                || (found.is_about(Topic::Registration) && found.grade == Grade::Warning)
        };
        if failed.peek().is_some()
            && failed.all(|found| found.is_port_taken)
            && !self.report.checks.iter().any(is_unseen)
        {
            return writeln!(
                f,
                "\nonly ports are taken: if the node that this one replaces holds them, nothing else fails"
            );
        }
        let Some(first) = all.first().filter(is_named) else { return Ok(()) };
        writeln!(f)?;
        causes::write(f, "first cause:", first, all)?;
        let mut others = causes::roots(all).skip(1).filter(|root| causes::is_obstructing(root, all));
        others.try_for_each(|root| causes::write(f, "also:", root, all))
    }
}

#[cfg(test)]
mod tests {
    use health::{Awaited, ClockOffset, Reason, RegistryAge};

    use super::*;
    use crate::commands::causes::tests::{full_disk, status_with};

    fn old_head() -> Finding {
        let found = Grade::Failed.of("execution client", "3600 s old", "let the execution client sync");
        found.because(Reason::NoNewBlocks { detail: "no new block".into() })
    }

    #[test]
    fn without_a_running_node_the_causes_come_from_the_checks() {
        let offset = ClockOffset { ahead_millis: 3_600_000, error_millis: 5 };
        let clock =
            Grade::Failed.of("clock", "", "").because(Reason::ClockOff { offset, slot_millis: 12_000 });
        let diagnosis = Diagnosis::new(vec![old_head(), clock], None, Role::Operator);
        assert_eq!(diagnosis.causes[0].code, Code::ClockOff);
        assert_eq!(diagnosis.report.checks[0].explained_by, Some(Code::ClockOff.into()));
        let text = diagnosis.to_string();
        assert!(
            text.contains("\nfirst cause: this machine's clock") && !text.contains("client sync"),
            "{text}"
        );
    }

    #[test]
    fn a_running_nodes_causes_are_taken_as_they_are() {
        let status = status_with([full_disk(), vec![Reason::NoPeers]].concat());
        let diagnosis = Diagnosis::new(Vec::new(), Some(&status), Role::Operator);
        assert_eq!(diagnosis.causes, status.causes);
        let text = diagnosis.to_string();
        assert!(text.contains("first cause: the disk is full") && text.contains("also: no other"), "{text}");

        let idle = status_with(vec![Reason::NoValidators]);
        assert_eq!(Diagnosis::new(Vec::new(), Some(&idle), Role::Operator).to_string(), "");
    }

    #[test]
    fn taken_ports_are_called_all_that_fails_only_if_the_shares_were_counted() {
        let says_so = |what, grade: Grade| {
            let port = Finding { is_port_taken: true, ..Grade::Failed.of("api port", "", "") };
            let diagnosis = Diagnosis::new(vec![grade.of(what, "", ""), port], None, Role::Operator);
            diagnosis.to_string().contains("only ports are taken")
        };
        let of_shares = [Grade::Ok, Grade::Skipped, Grade::Failed].map(|grade| says_so("shares", grade));
        assert_eq!(of_shares, [true, false, false]);
        assert!(!says_so("registration", Grade::Warning), "the key is not registered");
    }

    #[test]
    fn an_old_head_gets_the_code_that_the_node_has_for_it() {
        for (awaited, code) in
            [(Awaited::StalledClient, "execution_stalled"), (Awaited::Block, "chain_halted")]
        {
            let age = RegistryAge { seconds: Some(3_600), limit_seconds: 384, awaited };
            let status = status_with(Vec::from_iter(age.reason()));
            let diagnosis = Diagnosis::new(vec![old_head()], Some(&status), Role::Operator);
            assert_eq!(diagnosis.report.checks[0].code, Some(code.into()));
        }
    }
}
