//! What one record says about each operator: who was missing, who was late. A pure reading of the record.
//!
//! *Missing* is who did not do what the duty needed next: of a duty that went through, only who was not heard at all. *Late* is who
//! was heard more than [`LATE`] after as many others as make a quorum with it, or after the end of the round: a committee that needs
//! such an operator waits for it, and misses its slot. Where this node is among them, *slow* is the party whose own time explains that.

use duty::FailureReason;
use journal::{DutyRecord, DutyRole, Outcome, Party, RoundSpan, Times, Wait, quorum_time};
use serde::Serialize;
use types::{OperatorId, Round};

/// How far behind the others is late, microseconds: what a message needs around the world and back is less.
pub const LATE: u64 = 150_000;

/// A wait that can cost a node its part in a round, microseconds.
const SLOW: u64 = 1_000_000;

/// Something that every operator of the committee does for a duty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// A partial signature before consensus.
    PreSignature,
    /// The value that is to be agreed on; the leader's.
    Proposal,
    /// A QBFT prepare.
    Prepare,
    /// A QBFT commit.
    Commit,
    /// A partial signature of what was decided.
    PostSignature,
}

impl Step {
    /// In the order in which they happen.
    pub const ALL: [Self; 5] =
        [Self::PreSignature, Self::Proposal, Self::Prepare, Self::Commit, Self::PostSignature];

    /// What people call it.
    #[must_use]
    pub const fn words(self) -> &'static str {
        match self {
            Self::PreSignature => "pre-consensus partial signature",
            Self::Proposal => "proposal",
            Self::Prepare => "prepare",
            Self::Commit => "commit",
            Self::PostSignature => "partial signature",
        }
    }

    /// When each operator took it.
    #[must_use]
    pub const fn times(self, record: &DutyRecord) -> &Times {
        let heard = &record.heard;
        match self {
            Self::PreSignature => &heard.pre_signatures,
            Self::Proposal => &heard.proposals,
            Self::Prepare => &heard.prepares,
            Self::Commit => &heard.commits,
            Self::PostSignature => &heard.post_signatures,
        }
    }

    /// Whether it belongs to a round of consensus.
    #[must_use]
    pub const fn is_in_a_round(self) -> bool {
        matches!(self, Self::Proposal | Self::Prepare | Self::Commit)
    }
}

/// An operator that did not do its part.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Missing {
    /// Who.
    pub operator: OperatorId,
    /// What was missing; none if nothing at all was heard of it.
    pub step: Option<Step>,
}

/// An operator that was late.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Late {
    /// Who.
    pub operator: OperatorId,
    /// With what.
    pub step: Step,
    /// When it was heard, microseconds since the start of the slot.
    pub micros: u64,
    /// How long after as many others as make a quorum with it; none if that is no longer than messages may take.
    pub behind_micros: Option<u64>,
    /// Whether the committee waited for it: there was no quorum without it.
    pub held_up: bool,
    /// How long after the end of the round; none if it was in time for the round.
    pub after_round_micros: Option<u64>,
}

impl Late {
    /// By how much, in microseconds.
    pub(super) fn by(&self) -> u64 {
        self.behind_micros.max(self.after_round_micros).unwrap_or(0)
    }
}

/// What a record says about the operators.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Account {
    /// Who did not do its part.
    pub missing: Vec<Missing>,
    /// Who was late.
    pub late: Vec<Late>,
    /// What this node waited for, if it was late or missing and a measured wait is long enough to explain that.
    pub slow: Option<Wait>,
}

impl Account {
    /// Reads a record. Records of versions that did not note the committee say nothing.
    #[must_use]
    pub fn of(record: &DutyRecord) -> Self {
        if record.operators.is_empty() || record.outcome == Outcome::NotSelected {
            return Self::default();
        }
        let mut account = Self { missing: missing(record), late: late(record), slow: None };
        account.slow = account.explain(record);
        account
    }

    /// The first step with which this node was late; its later ones follow from that.
    pub(super) fn own_late(&self, record: &DutyRecord) -> Option<&Late> {
        self.late.iter().find(|late| Some(late.operator) == record.own_operator)
    }

    fn explain(&self, record: &DutyRecord) -> Option<Wait> {
        let is_beacon_node = |wait: &Wait| wait.party == Party::BeaconNode;
        if let Some(late) = self.own_late(record) {
            // An answer that was there when the others spoke has delayed nothing, however long it took.
            let in_between = late.micros.saturating_sub(late.by())..=late.micros;
            let waited_for_data = record.micros.data.is_some_and(|data| in_between.contains(&data));
            let explains = |wait: &Wait| {
                wait.delay() >= LATE.max(late.by() / 2) && (waited_for_data || !is_beacon_node(wait))
            };
            return record.waits.longest(explains);
        }
        let is_missing = self.missing.iter().any(|missing| Some(missing.operator) == record.own_operator);
        // Any other reason of this node's own has its cause in its name.
        let is_open = reason(record).is_some_and(|reason| {
            !reason.is_own_fault()
                || (reason == FailureReason::NoAttestationData && record.beacon_answer.is_none())
        });
        record.waits.longest(|wait| is_missing && is_open && wait.delay() > SLOW)
    }
}

/// Why the duty failed, if this version knows the reason.
pub(super) fn reason(record: &DutyRecord) -> Option<FailureReason> {
    record.reason.as_deref().and_then(FailureReason::from_name)
}

/// Whether operators sign something before consensus.
const fn has_pre_signatures(role: DutyRole) -> bool {
    match role {
        DutyRole::Aggregator
        | DutyRole::Proposer
        | DutyRole::SyncCommitteeContribution
        | DutyRole::ValidatorRegistration
        | DutyRole::VoluntaryExit
        | DutyRole::PayloadAttester
        | DutyRole::ProposerPreferences => true,
        DutyRole::Attester | DutyRole::SyncCommittee => false,
    }
}

/// Whether the committee agrees on something.
const fn has_consensus(role: DutyRole) -> bool {
    match role {
        DutyRole::Attester
        | DutyRole::Aggregator
        | DutyRole::Proposer
        | DutyRole::SyncCommittee
        | DutyRole::SyncCommitteeContribution => true,
        DutyRole::ValidatorRegistration
        | DutyRole::VoluntaryExit
        | DutyRole::PayloadAttester
        | DutyRole::ProposerPreferences => false,
    }
}

/// The span of the round whose messages the record holds.
pub(super) fn reported_round(record: &DutyRecord) -> Option<RoundSpan> {
    record.rounds.get(&record.heard.round?).copied()
}

fn missing(record: &DutyRecord) -> Vec<Missing> {
    // A node that has stopped hears nobody.
    if reason(record) == Some(FailureReason::NodeStopped) {
        return Vec::new();
    }
    let step = stuck_at(record);
    // A later round has a proposal only if a quorum has asked for it.
    let could_propose =
        record.heard.round <= Some(Round::FIRST) || Some(record.heard.round_changes.len()) >= record.quorum();
    let is_missing = |operator: &&OperatorId| match step {
        _ if !record.heard.any_of(**operator) => true,
        Some(Step::Proposal) => {
            // Only the leader proposes; that it said something else does not help.
            could_propose && reported_round(record).and_then(|round| round.leader) == Some(**operator)
        }
        Some(step) => !step.times(record).contains_key(operator),
        None => false,
    };
    let of = |operator: &OperatorId| {
        let step = step.filter(|_| record.heard.any_of(*operator));
        Missing { operator: *operator, step }
    };
    record.operators.iter().filter(is_missing).map(of).collect()
}

/// The step that the duty waited for in the end; none if it went through, or waited for something else than operators.
fn stuck_at(record: &DutyRecord) -> Option<Step> {
    if record.outcome == Outcome::Submitted || record.micros.start.is_none() {
        return None;
    }
    if has_pre_signatures(record.role) && record.micros.pre_quorum.is_none() {
        return Some(Step::PreSignature);
    }
    if !has_consensus(record.role) {
        return None;
    }
    if record.micros.decided.is_some() {
        return record.micros.post_quorum.is_none().then_some(Step::PostSignature);
    }
    if record.heard.proposals.is_empty() {
        return Some(Step::Proposal);
    }
    Some(if record.prepared_at().is_none() { Step::Prepare } else { Step::Commit })
}

fn late(record: &DutyRecord) -> Vec<Late> {
    let mut late = Vec::new();
    // Who answers to something that came late is not late: only the first cause is told.
    let mut round_end = reported_round(record).map(|round| round.end);
    for step in Step::ALL {
        let times = step.times(record);
        let quorum = record.quorum().filter(|_| step != Step::Proposal);
        let complete = quorum.and_then(|quorum| quorum_time(times, quorum));
        let others = |operator| {
            let mut others = times.clone();
            others.remove(operator);
            quorum_time(&others, quorum?.checked_sub(1)?)
        };
        let of_round = round_end.filter(|_| step.is_in_a_round());
        for (operator, micros) in times {
            let after = |moment: Option<u64>| micros.checked_sub(moment?).filter(|after| *after > 0);
            let behind_micros = after(others(operator)).filter(|after| *after > LATE);
            let after_round_micros = after(of_round);
            if behind_micros.is_some() || after_round_micros.is_some() {
                let held_up = complete == Some(*micros);
                let (operator, micros) = (*operator, *micros);
                late.push(Late { operator, step, micros, behind_micros, held_up, after_round_micros });
            }
        }
        let answered_to = complete.or_else(|| times.values().copied().max());
        if step.is_in_a_round() && answered_to > of_round {
            round_end = None;
        }
    }
    late
}

#[cfg(test)]
mod tests;
