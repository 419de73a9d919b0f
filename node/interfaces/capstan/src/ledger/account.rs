//! Derives from one duty record which operators were missing or late. It does no I/O.
//!
//! An operator is *missing* if it did not send what the duty needed next; in a successful duty, only if it
//! sent nothing. It is *late* if heard more than [`LATE`] after the others that form a quorum with it, or
//! after the round ended: a committee that needs it waits, and misses its slot. If this node is either,
//! *slow* is the dependency whose delay explains that.

use duty::FailureReason;
use journal::{DutyRecord, DutyRole, Outcome, Party, RoundSpan, Times, Wait, quorum_time};
use schemars::JsonSchema;
use serde::Serialize;
use types::{OperatorId, Round};

/// Lateness threshold in microseconds; longer than a message's round trip around the world.
pub const LATE: u64 = 150_000;

/// Microseconds of waiting that can make a node miss a round.
const SLOW: u64 = 1_000_000;

/// Something that every operator of the committee does for a duty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Step {
    /// A partial signature before consensus.
    PreSignature,
    /// The leader's proposal of a value to agree on.
    Proposal,
    /// A QBFT prepare.
    Prepare,
    /// A QBFT commit.
    Commit,
    /// A partial signature of what was decided.
    PostSignature,
}

impl Step {
    /// All steps, in chronological order.
    pub const ALL: [Self; 5] =
        [Self::PreSignature, Self::Proposal, Self::Prepare, Self::Commit, Self::PostSignature];

    /// The display name.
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

    /// Arrival times by operator.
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

    /// Whether the step is part of a QBFT round.
    #[must_use]
    pub const fn is_in_a_round(self) -> bool {
        matches!(self, Self::Proposal | Self::Prepare | Self::Commit)
    }
}

/// An operator that did not do its part.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Missing {
    /// Who.
    pub operator: OperatorId,
    /// The missed step; `None` if the operator sent nothing.
    pub step: Option<Step>,
}

/// An operator that was late.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Late {
    /// Who.
    pub operator: OperatorId,
    /// Late step.
    pub step: Step,
    /// Arrival time, in microseconds since the start of the slot.
    pub micros: u64,
    /// Delay behind the others that form a quorum with it; `None` if within [`LATE`].
    pub behind_micros: Option<u64>,
    /// Whether its message completed the quorum, so the committee waited.
    pub held_up: bool,
    /// Delay after the end of the round; `None` if it was in time.
    pub after_round_micros: Option<u64>,
}

impl Late {
    /// The delay, in microseconds.
    pub(super) fn delay_micros(&self) -> u64 {
        self.behind_micros.max(self.after_round_micros).unwrap_or(0)
    }
}

/// A duty's missing and late operators.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Account {
    /// The missing operators.
    pub missing: Vec<Missing>,
    /// Who was late.
    pub late: Vec<Late>,
    /// The measured wait that explains why this node was late or missing, if there is one.
    pub slow: Option<Wait>,
}

impl Account {
    /// Analyses a record. Old records that lack the committee give an empty result.
    #[must_use]
    pub fn of(record: &DutyRecord) -> Self {
        if record.operators.is_empty() || record.outcome == Outcome::NotSelected {
            return Self::default();
        }
        let mut account = Self { missing: missing(record), late: late(record), slow: None };
        account.slow = account.explain(record);
        account
    }

    /// This node's first late step; later ones are only a consequence.
    pub(super) fn own_late(&self, record: &DutyRecord) -> Option<&Late> {
        self.late.iter().find(|late| Some(late.operator) == record.own_operator)
    }

    fn explain(&self, record: &DutyRecord) -> Option<Wait> {
        let is_beacon_node = |wait: &Wait| wait.party == Party::BeaconNode;
        if let Some(late) = self.own_late(record) {
            // Data that arrived before the others' messages delayed nothing, however long it took.
            let in_between = late.micros.saturating_sub(late.delay_micros())..=late.micros;
            let waited_for_data = record.micros.data.is_some_and(|data| in_between.contains(&data));
            let explains = |wait: &Wait| {
                wait.delay() >= LATE.max(late.delay_micros() / 2)
                    && (waited_for_data || !is_beacon_node(wait))
            };
            return record.waits.longest(explains);
        }
        let is_missing = self.missing.iter().any(|missing| Some(missing.operator) == record.own_operator);
        // Other local failure reasons already name their cause.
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

/// Whether the duty has a consensus phase.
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

/// Start and end of the round whose messages are stored.
pub(super) fn reported_round(record: &DutyRecord) -> Option<RoundSpan> {
    record.rounds.get(&record.heard.round?).copied()
}

fn missing(record: &DutyRecord) -> Vec<Missing> {
    // A stopped node blames no operator.
    if reason(record) == Some(FailureReason::NodeStopped) {
        return Vec::new();
    }
    let step = stuck_at(record);
    // A later round has a proposal only after a round-change quorum.
    let could_propose =
        record.heard.round <= Some(Round::FIRST) || Some(record.heard.round_changes.len()) >= record.quorum();
    let is_missing = |operator: &&OperatorId| match step {
        _ if !record.heard.any_of(**operator) => true,
        Some(Step::Proposal) => {
            // Only the leader proposes; its other messages do not count.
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

/// The step at which the duty got stuck; `None` if it succeeded, or was not waiting for operators.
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
    // A response to a late message is not late itself: report only the first cause.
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
