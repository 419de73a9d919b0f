//! The report of a trial, as text and as JSON. [`Secrets`] redacts all text that may come from a server.

use std::collections::BTreeMap;
use std::fmt;

use daemon::trial::{Comparison, Order, Seen, Trip, Usage};
use journal::DutyRole;
use operator::dry_run::Outcome;
use schemars::JsonSchema;
use serde::Serialize;
use types::NetworkRules;

use super::secrets::Secrets;
use crate::commands::doctor::report::{self as doctor, Finding, Grade};
use crate::commands::pseudonyms;

/// Steps no trial covers.
const NEEDS_A_KEY: &str = "decrypting shares, signing, submitting, exits, MEV builder blocks";

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(super) enum Verdict {
    /// Every check ran, and none failed.
    Good,
    /// No check failed, but some could not be run.
    Unknown,
    Bad,
}

impl Verdict {
    fn of(checks: &[Finding]) -> Self {
        let has = |grade| checks.iter().any(|finding| finding.grade == grade);
        if has(Grade::Failed) {
            Self::Bad
        } else if has(Grade::Skipped) {
            Self::Unknown
        } else {
            Self::Good
        }
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Report {
    pub(super) verdict: Verdict,
    version: &'static str,
    network: String,
    operator: u64,
    /// The other client's name.
    beside: &'static str,
    first_slot: Option<u64>,
    slots: u64,
    #[serde(flatten)]
    findings: doctor::Report,
    validators: Option<Comparison>,
    /// By role and outcome.
    duties: BTreeMap<&'static str, BTreeMap<&'static str, u64>>,
    reasons: Vec<Reason>,
    guards: Vec<Trip>,
    messages: Messages,
    /// Count by API call name.
    beacon_requests: BTreeMap<&'static str, u64>,
    resources: Option<Usage>,
    not_tried: Vec<&'static str>,
    left_out: String,
}

/// Duties not done for one reason: their count and first example.
#[derive(Serialize, JsonSchema)]
struct Reason {
    role: &'static str,
    outcome: &'static str,
    reason: &'static str,
    count: u64,
    slot: u64,
    validator: Option<u64>,
    detail: String,
}

#[derive(Serialize, JsonSchema)]
struct Messages {
    /// Messages we published; relayed ones do not count.
    sent: u64,
    accepted: u64,
    /// By rule.
    ignored: api::Counts,
    rejected: api::Counts,
}

impl Report {
    pub(super) fn new(
        order: &Order,
        rules: &NetworkRules,
        seen: Seen,
        mut checks: Vec<Finding>,
        secrets: &mut Secrets,
    ) -> Self {
        let Seen { tally, mut trips, counters, validators, usage, first_slot, .. } = seen;
        for finding in &mut checks {
            finding.detail = secrets.hide(&finding.detail);
            finding.advice = finding.advice.as_ref().map(|advice| secrets.hide(advice).into());
        }
        trips.iter_mut().for_each(|trip| trip.message = secrets.hide(&trip.message));
        let mut duties = BTreeMap::<_, BTreeMap<_, _>>::new();
        for ((role, outcome), count) in &tally.duties {
            duties.entry(role.name()).or_default().insert(outcome.name(), *count);
        }
        let reasons = tally.causes.iter().map(|(&(role, outcome, reason), cause)| Reason {
            role: role.name(),
            outcome: outcome.name(),
            reason,
            count: cause.count,
            slot: cause.slot.get(),
            validator: cause.validator.map(types::ValidatorIndex::get),
            detail: secrets.hide(&cause.detail),
        });
        let mut beacon_requests = BTreeMap::new();
        for requests in &counters.beacon_requests {
            *beacon_requests.entry(requests.call).or_default() += requests.took.count();
        }
        let mut not_tried = vec![NEEDS_A_KEY];
        not_tried.extend((!order.asks_block).then_some("requesting a block (--no-block)"));
        let is_judged =
            |role| tally.duties.keys().any(|(of, outcome)| *of == role && *outcome != Outcome::Excused);
        not_tried.extend(
            (!is_judged(DutyRole::Proposer)).then_some("checking a decided block: no block was decided"),
        );
        if !is_judged(DutyRole::ValidatorRegistration) && !is_judged(DutyRole::ProposerPreferences) {
            not_tried.push("comparing fee recipient and gas limit: no registration or preferences were seen");
        }
        Self {
            verdict: Verdict::of(&checks),
            version: concat!(env!("CARGO_PKG_VERSION"), " (", env!("CAPSTAN_SOURCE"), ")"),
            network: rules.name.clone(),
            operator: order.operator.get(),
            beside: order.node.client.name(),
            first_slot,
            slots: tally.slots,
            findings: doctor::Report::of(checks),
            validators: validators.and_then(Result::ok),
            duties,
            reasons: reasons.collect(),
            guards: trips,
            messages: Messages {
                sent: counters.messages.sent,
                accepted: counters.accepted.values().sum(),
                ignored: counters.ignored,
                rejected: counters.rejected,
            },
            beacon_requests,
            resources: usage,
            not_tried,
            left_out: format!("passwords, access keys, {}", pseudonyms::REPLACED),
        }
    }

    /// The names of the checks with this grade, each once.
    fn names_with_grade(&self, grade: Grade) -> String {
        let mut names = Vec::new();
        for finding in self.findings.checks.iter().filter(|finding| finding.grade == grade) {
            if !names.contains(&finding.what) {
                names.push(finding.what);
            }
        }
        names.join(", ")
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { version, beside, operator, network, .. } = self;
        writeln!(
            f,
            "capstan {version} beside {beside}, operator {operator} on {network}\n\n{}",
            self.findings
        )?;
        if let Some(both) = &self.validators {
            both.only_here.iter().try_for_each(|one| writeln!(f, "only in the trial: {one}"))?;
            both.only_there.iter().try_for_each(|one| writeln!(f, "only on the running node: {one}"))?;
        }
        for Reason { role, outcome, reason, count, slot, validator, detail } in &self.reasons {
            let whose = validator.map(|validator| format!(", validator {validator}")).unwrap_or_default();
            writeln!(f, "{outcome}: {count} x {role}, {reason} (first in slot {slot}{whose}: {detail})")?;
        }
        for (verdict, rules) in [("rejected", &self.messages.rejected), ("ignored", &self.messages.ignored)] {
            rules.iter().try_for_each(|(rule, count)| writeln!(f, "messages {verdict}: {count} x {rule}"))?;
        }
        writeln!(f, "left out: {}", self.left_out)?;
        writeln!(f, "not tried: {}\n", self.not_tried.join("; "))?;
        match self.verdict {
            Verdict::Good if self.findings.grade == Grade::Ok => write!(f, "verdict: good"),
            Verdict::Good => write!(f, "verdict: good (warnings: {})", self.names_with_grade(Grade::Warning)),
            Verdict::Unknown => {
                write!(f, "verdict: unknown (not seen: {})", self.names_with_grade(Grade::Skipped))
            }
            Verdict::Bad => write!(f, "verdict: bad (failed: {})", self.names_with_grade(Grade::Failed)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_known_is_never_good() {
        let of = |grades: &[Grade]| {
            Verdict::of(&grades.iter().map(|grade| grade.of("", "", "")).collect::<Vec<_>>())
        };
        assert_eq!(of(&[Grade::Ok, Grade::Warning]), Verdict::Good);
        assert_eq!(of(&[Grade::Warning, Grade::Skipped]), Verdict::Unknown);
        assert_eq!(of(&[Grade::Skipped, Grade::Failed]), Verdict::Bad);
    }
}
