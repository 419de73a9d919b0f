//! The report on the duties of one slot: how each ended, who was missing, who was late, what this node did,
//! and what to do.
//!
//! Validators of one committee whose duties went the same way are grouped.

use std::collections::HashMap;
use std::fmt::{self, Display};

use common::words::{list, named};
use duty::{DutyPhase, FailureReason, Warning};
use journal::{BlockFault, DutyRecord, DutyRole, Flaw, Outcome, PayloadState, StartCause};
use schemars::JsonSchema;
use serde::Serialize;
use types::{CommitteeId, OperatorId, Slot};

use super::account::{Account, Late, Missing, Step, reason};
use super::rounds::rounds;
use super::waits;
use super::words::{duties, duty, operators, seconds};

/// A slot's duties.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Report {
    /// The slot.
    pub slot: Slot,
    /// Where the records come from.
    pub source: String,
    /// Its duties.
    pub duties: Vec<ExplainedDuty>,
}

/// One duty with its explanation.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ExplainedDuty {
    /// The record.
    #[serde(flatten)]
    pub record: DutyRecord,
    /// Missing, late operators.
    pub account: Account,
    /// Description of the failure reason; `None` if it did not fail.
    pub meaning: Option<&'static str>,
    /// Suggested remedy.
    pub advice: Option<&'static str>,
}

impl ExplainedDuty {
    fn new(record: DutyRecord) -> Self {
        let reason = reason(&record);
        Self {
            account: Account::of(&record),
            meaning: reason.map(FailureReason::description),
            advice: reason.map(FailureReason::advice),
            record,
        }
    }

    /// Whether two duties' reports differ only in the validator.
    fn has_same_report(&self, other: &Self) -> bool {
        let same = |record: &DutyRecord| {
            (
                record.committee_id,
                record.role,
                record.outcome,
                record.reason.clone(),
                record.warnings.clone(),
                record.included,
                record.round,
                record.leader,
            )
        };
        let (ours, theirs) = (&self.record, &other.record);
        same(ours) == same(theirs)
            && ours.heard == theirs.heard
            && ours.bad_partial_signatures == theirs.bad_partial_signatures
            && ours.disagreeing == theirs.disagreeing
            && ours.beacon_answer == theirs.beacon_answer
            && faults(ours) == faults(theirs)
    }
}

impl Report {
    /// The report of these records, which are all of one slot.
    #[must_use]
    pub fn new(slot: Slot, source: String, records: Vec<DutyRecord>) -> Self {
        Self { slot, source, duties: records.into_iter().map(ExplainedDuty::new).collect() }
    }

    fn groups(&self) -> Vec<Vec<&ExplainedDuty>> {
        let mut groups: Vec<Vec<&ExplainedDuty>> = Vec::new();
        // Each committee's groups, by their first duty and their place.
        let mut places = HashMap::<CommitteeId, Vec<(&ExplainedDuty, usize)>>::new();
        for explained in &self.duties {
            let known = places.entry(explained.record.committee_id).or_default();
            let alike = known.iter().find(|(first, _)| first.has_same_report(explained));
            if let Some(group) = alike.and_then(|(_, place)| groups.get_mut(*place)) {
                group.push(explained);
            } else {
                known.push((explained, groups.len()));
                groups.push(vec![explained]);
            }
        }
        // List failed duties first.
        groups
            .sort_by_key(|group| group.first().map(|explained| explained.record.outcome != Outcome::Failed));
        groups
    }

    fn count(&self, outcome: Outcome) -> usize {
        self.duties.iter().filter(|explained| explained.record.outcome == outcome).count()
    }
}

impl Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let epoch = self.duties.first().map_or(0, |explained| explained.record.epoch.get());
        let counts = Outcome::ALL.map(|outcome| (self.count(outcome), outcome));
        let counts = counts.into_iter().filter(|(count, _)| *count > 0);
        let counts = counts.map(|(count, outcome)| format!("{count} {}", outcome_words(outcome)));
        writeln!(
            f,
            "slot {} (epoch {epoch}), from {}: {}, {}",
            self.slot,
            self.source,
            duties(self.duties.len()),
            list(counts)
        )?;
        for group in self.groups() {
            writeln!(f)?;
            write_group(f, &group)?;
        }
        Ok(())
    }
}

const fn outcome_words(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Running => "still running",
        Outcome::Submitted => "submitted",
        Outcome::Failed => "failed",
        Outcome::NotSelected => "not selected",
    }
}

fn write_group(f: &mut fmt::Formatter<'_>, group: &[&ExplainedDuty]) -> fmt::Result {
    let Some(first) = group.first() else { return Ok(()) };
    let record = &first.record;
    let validators = named("validator", group.iter().map(|explained| explained.record.validator_index));
    writeln!(
        f,
        "{} of {validators}{}: {}",
        duty(record.role),
        describe_committee(record),
        describe_outcome(record)
    )?;
    if record.outcome == Outcome::NotSelected {
        return writeln!(f, "  Nothing to do: the validator was not selected to aggregate.");
    }
    if let Some(meaning) = first.meaning {
        writeln!(f, "  {meaning}")?;
    }
    if let Some(said) = beacon_error(record) {
        writeln!(f, "  A beacon node said: {said}")?;
    }
    if let (Some(FailureReason::NeverStarted), Some(why)) = (reason(record), &record.beacon_answer) {
        writeln!(f, "  Why: {why}")?;
    }
    write_inclusion(f, record)?;
    write_section(f, "who was missing", &describe_missing(record, &first.account.missing))?;
    write_section(f, "who was late", &first.account.late.iter().map(describe_late).collect::<Vec<_>>())?;
    write_section(f, "who was wrong", &describe_faults(record))?;
    write_section(f, "the rounds", &rounds(record))?;
    write_section(f, "what this node did", &describe_own_steps(record))?;
    write_section(f, "what it waited for, at the longest", &waits::measured(record))?;
    write_section(f, "what to do", &advice_lines(first))
}

/// The beacon node's error, if it made the duty fail.
fn beacon_error(record: &DutyRecord) -> Option<&str> {
    let phase = reason(record)?.phase();
    matches!(phase, DutyPhase::Beacon | DutyPhase::Submission).then_some(record.beacon_answer.as_deref()?)
}

fn describe_committee(record: &DutyRecord) -> String {
    match record.own_operator {
        Some(own) if record.retired_contract => {
            format!(" ({} of the old contract; this node was operator {own})", operators(&record.operators))
        }
        None if record.retired_contract => " (on the old contract)".to_owned(),
        Some(own) if !record.operators.is_empty() => {
            format!(" ({}; this node is operator {own})", operators(&record.operators))
        }
        Some(_) | None => String::new(),
    }
}

fn describe_outcome(record: &DutyRecord) -> String {
    match record.outcome {
        Outcome::Running => "still running".to_owned(),
        Outcome::NotSelected => "not selected".to_owned(),
        Outcome::Submitted => {
            match (record.micros.submit_start.map(seconds), record.micros.submitted.map(seconds)) {
                (Some(sent), Some(accepted)) => {
                    format!("submitted: sent {sent} into the slot, accepted at {accepted}")
                }
                (None, Some(accepted)) => format!("submitted: accepted {accepted} into the slot"),
                (_, None) => "submitted".to_owned(),
            }
        }
        Outcome::Failed => {
            let reason = record.reason.as_deref().unwrap_or("reason not recorded");
            let phase = record.room.as_deref().unwrap_or_default();
            let phase = DutyPhase::ALL.into_iter().find(|known| known.name() == phase);
            match phase {
                Some(phase) => format!("FAILED, {reason}, where {}", phase.description()),
                None => format!("FAILED, {reason}"),
            }
        }
    }
}

/// Prints block inclusion.
fn write_inclusion(f: &mut fmt::Formatter<'_>, record: &DutyRecord) -> fmt::Result {
    if let Some(included) = record.included {
        let later = included.slot.get().saturating_sub(record.slot.get());
        let distance = match later {
            0 => String::new(),
            1 => ", the next one".to_owned(),
            more => format!(", {more} slots later"),
        };
        let parts = [("head", included.head), ("target", included.target), ("source", included.source)];
        let right = |(name, is_right): &(&str, Option<bool>)| {
            is_right.map(|is_right| format!("{name} {}", if is_right { "right" } else { "WRONG" }))
        };
        let judged: Vec<String> = parts.iter().filter_map(right).collect();
        let judged = if judged.is_empty() { String::new() } else { format!("; {}", judged.join(", ")) };
        writeln!(f, "  Included in the block at slot {}{distance}{judged}.", included.slot)?;
    }
    match record.payload() {
        Some(PayloadState::Awaited) => {
            writeln!(f, "  Whether its payload is on the chain is not known yet.")?;
        }
        Some(PayloadState::Included) => writeln!(f, "  Its payload is on the chain too.")?,
        Some(PayloadState::Lost(loss)) => {
            writeln!(f, "  PAYLOAD LOST, {}: {loss}. {}", loss.cause.name(), loss.cause.advice())?;
        }
        None => {}
    }
    if record.outcome == Outcome::Submitted
        && record.included.is_none()
        && !record.warnings.iter().filter_map(|name| Warning::from_name(name)).any(Warning::is_found_on_chain)
        && shows_in_blocks(record.role)
    {
        writeln!(
            f,
            "  Not seen in a block so far; the node checks blocks for one epoch, while it is running."
        )?;
    }
    for warning in record.warnings.iter().filter_map(|name| Warning::from_name(name)) {
        writeln!(f, "  {warning}: {} {}", warning.description(), warning.advice())?;
    }
    Ok(())
}

/// Whether blocks record the duty.
const fn shows_in_blocks(role: DutyRole) -> bool {
    match role {
        DutyRole::Attester | DutyRole::Proposer | DutyRole::SyncCommittee | DutyRole::VoluntaryExit => true,
        DutyRole::Aggregator
        | DutyRole::SyncCommitteeContribution
        | DutyRole::ValidatorRegistration
        | DutyRole::PayloadAttester
        | DutyRole::ProposerPreferences => false,
    }
}

fn write_section(f: &mut fmt::Formatter<'_>, title: &str, lines: &[String]) -> fmt::Result {
    if lines.is_empty() {
        return Ok(());
    }
    writeln!(f, "  {title}")?;
    lines.iter().try_for_each(|line| writeln!(f, "    {line}"))
}

/// Lists missing operators, a line per step.
fn describe_missing(record: &DutyRecord, missing: &[Missing]) -> Vec<String> {
    let in_round = |step: Step| match record.heard.round {
        Some(round) if step.is_in_a_round() => format!(" in round {round}"),
        Some(_) | None => String::new(),
    };
    let mut lines = Vec::new();
    for step in [None].into_iter().chain(Step::ALL.map(Some)) {
        let who: Vec<OperatorId> =
            missing.iter().filter(|missing| missing.step == step).map(|missing| missing.operator).collect();
        if who.is_empty() {
            continue;
        }
        let (verb, who) = (if who.len() == 1 { "was" } else { "were" }, operators(&who));
        lines.push(match step {
            None => format!("{who} {verb} not heard at all"),
            Some(Step::Proposal) => {
                format!("{who} led the round and sent no proposal{}", in_round(Step::Proposal))
            }
            Some(step) => format!("{who} sent no {}{}", step.words(), in_round(step)),
        });
    }
    lines
}

fn describe_late(late: &Late) -> String {
    let mut line =
        format!("operator {}: its {} came at {}", late.operator, late.step.words(), seconds(late.micros));
    if let Some(behind) = late.behind_micros {
        let waited = if late.held_up { ", and the committee waited for it" } else { "" };
        line += &format!(", {} after the others{waited}", seconds(behind));
    }
    if let Some(after) = late.after_round_micros {
        line += &format!(", {} after the end of the round", seconds(after));
    }
    line
}

fn describe_faults(record: &DutyRecord) -> Vec<String> {
    let mut lines = Vec::new();
    if !record.bad_partial_signatures.is_empty() {
        let who = operators(&record.bad_partial_signatures);
        lines.push(format!("{who}: invalid partial signatures"));
    }
    if !record.disagreeing.is_empty() {
        let who = operators(&record.disagreeing);
        lines.push(format!("{who}: signed different pre-consensus data than this node"));
    }
    lines.extend(faults(record).iter().map(|fault| wrong_block(record, fault)));
    lines
}

fn faults(record: &DutyRecord) -> &[BlockFault] {
    record.block.as_ref().map_or(&[], |block| &block.faults)
}

fn wrong_block(record: &DutyRecord, fault: &BlockFault) -> String {
    let paid = fault.fee_recipient.map_or_else(|| "another address".to_owned(), |paid| format!("{paid:#x}"));
    let owed = record.block.as_ref().and_then(|block| block.owed_to.first());
    let owed = owed.map_or_else(String::new, |owed| format!(" {owed:#x}"));
    let flaw = match fault.flaw {
        Flaw::Parent => "does not build on the head of the chain".to_owned(),
        Flaw::FeeRecipient => format!("pays {paid}, not the owner's fee recipient{owed}"),
        Flaw::Unpaid => {
            format!("gave its fees to {paid}, and has no payment to the owner's fee recipient{owed}")
        }
    };
    let fate = if fault.was_signed { "signed it" } else { "did not sign it" };
    format!("operator {}: its block {flaw}; the committee {fate}", fault.leader)
}

fn advice_for_block(record: &DutyRecord, fault: &BlockFault) -> String {
    let what = match fault.flaw {
        Flaw::Parent => "that its beacon nodes follow the chain",
        Flaw::FeeRecipient => "that its beacon nodes take the fee recipients, and override none",
        Flaw::Unpaid => "the fee recipient settings of its beacon nodes, and its relays",
    };
    if record.own_operator == Some(fault.leader) {
        format!("This node proposed the wrong block: check {what}.")
    } else {
        format!("Ask operator {} to check {what}.", fault.leader)
    }
}

/// The steps of this node, in the order in which they happened.
fn describe_own_steps(record: &DutyRecord) -> Vec<String> {
    let micros = &record.micros;
    let mut steps: Vec<(u64, String)> = Vec::new();
    let mut at = |moment: Option<u64>, what: String| steps.extend(moment.map(|moment| (moment, what)));
    let cause = match record.start_cause {
        Some(StartCause::HeadEvent) => ", on the head event",
        Some(StartCause::Clock) => ", by the clock",
        None => "",
    };
    let own_step = |step: Step| record.own_operator.and_then(|own| step.times(record).get(&own).copied());
    at(micros.start, format!("started{cause}"));
    at(own_step(Step::PreSignature), "sent its pre-consensus partial signature".to_owned());
    at(micros.pre_quorum, "had a quorum of pre-consensus signatures".to_owned());
    at(micros.asked, "asked its beacon node for duty data".to_owned());
    at(micros.data, "received duty data from its beacon node".to_owned());
    for (round, span) in record.rounds.iter().skip(1) {
        at(Some(span.start), format!("entered round {round}"));
    }
    at(own_step(Step::Proposal), "proposed".to_owned());
    let proposal = match (record.leader, record.round) {
        (Some(leader), Some(round)) => format!("accepted the proposal of operator {leader} (round {round})"),
        _ => "accepted a proposal".to_owned(),
    };
    at(micros.proposal, proposal);
    at(own_step(Step::Prepare), "sent its prepare".to_owned());
    at(record.prepared_at(), "had a quorum of prepares".to_owned());
    at(own_step(Step::Commit), "sent its commit".to_owned());
    at(micros.decided, format!("saw the committee decide{}", in_round(record)));
    at(own_step(Step::PostSignature), "sent its partial signature".to_owned());
    at(micros.post_quorum, "had a quorum of partial signatures".to_owned());
    at(micros.submit_start, "submitted the signed object to its beacon nodes".to_owned());
    at(micros.submitted, "had the submission accepted".to_owned());
    at(micros.included, "saw the duty included in a block".to_owned());
    if steps.is_empty() && record.outcome == Outcome::Failed {
        return vec!["nothing: the duty was not started".to_owned()];
    }
    steps.sort_by_key(|(moment, _)| *moment);
    steps.into_iter().map(|(moment, what)| format!("{:>9}  {what}", seconds(moment))).collect()
}

fn in_round(record: &DutyRecord) -> String {
    record.round.map_or_else(String::new, |round| format!(" in round {round}"))
}

fn advice_lines(explained: &ExplainedDuty) -> Vec<String> {
    let mut lines: Vec<String> = explained.advice.map(str::to_owned).into_iter().collect();
    let record = &explained.record;
    lines.extend(faults(record).iter().map(|fault| advice_for_block(record, fault)));
    if record.outcome == Outcome::Failed && !explained.account.missing.is_empty() && is_cut_off(record) {
        lines.insert(0, "No other operator was heard in this duty: they took no part, or this node is disconnected. `capstan status` shows who is online.".to_owned());
    }
    if let Some(verdict) = waits::verdict(record, &explained.account) {
        lines.insert(0, verdict);
    }
    lines
}

fn is_cut_off(record: &DutyRecord) -> bool {
    record.is_alone() && record.micros.start.is_some() && record.own_operator.is_some()
}

#[cfg(test)]
mod tests;
