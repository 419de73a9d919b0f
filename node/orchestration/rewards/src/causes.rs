//! Derives from the duty ledger why a reward was lost, and which operators were at fault.

use duty::{FailureReason, Warning};
use journal::{DutyRecord, DutyRole, Outcome, PayloadCause, PayloadLoss};
use types::{OperatorId, Round, SsvFork};

/// No duty record and no known reason for that; usually this operator was down.
const NO_RECORD: &str = "no_record";
/// The record shows nothing wrong.
const UNEXPLAINED: &str = "unexplained";
/// Costliest warning first: a wrong target also loses head.
const WARNINGS: [Warning; 8] = [
    Warning::Reassigned,
    Warning::NotCanonical,
    Warning::NotIncluded,
    Warning::WrongTarget,
    Warning::IncludedLate,
    Warning::WrongHead,
    Warning::NoNextBlock,
    Warning::NotChecked,
];

/// Why a validator had no duties on this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Absence {
    /// Its shares could not sign yet, as after a registration or a restore.
    Waiting,
    Liquidated,
    /// Removed from its cluster, as when a move starts.
    Removed,
    Slashed,
    /// Only our share is unusable.
    ShareUnusable,
}

impl Absence {
    /// Whether all of the validator's operators stop, so that none is at fault.
    pub(crate) const fn stops_all(self) -> bool {
        matches!(self, Self::Liquidated | Self::Removed)
    }
}

/// Why a duty earned less than it could.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Cause {
    pub name: String,
    /// Operators that share the loss; empty if unknown.
    pub operators: Vec<OperatorId>,
}

impl Cause {
    /// The cause for a duty without a usable duty record.
    pub(crate) fn absent(why: Option<Absence>) -> Self {
        let name = match why {
            None => NO_RECORD,
            Some(Absence::Waiting) => "share_waiting",
            Some(Absence::Liquidated) => "liquidated",
            Some(Absence::Removed) => "removed",
            Some(Absence::Slashed) => "slashed",
            Some(Absence::ShareUnusable) => "share_unusable",
        };
        Self { name: name.to_owned(), operators: Vec::new() }
    }

    /// The cause for a block that is on the chain without its payload.
    pub(crate) fn of_payload(PayloadLoss { cause, leader }: PayloadLoss) -> Self {
        let at_fault = match cause {
            PayloadCause::Refused | PayloadCause::Unconfirmed | PayloadCause::OfLeader => leader,
            PayloadCause::NotSigned | PayloadCause::PassedOver | PayloadCause::Withheld => None,
        };
        Self { name: cause.name().to_owned(), operators: Vec::from_iter(at_fault) }
    }

    pub(crate) fn of(record: &DutyRecord, fork: SsvFork) -> Self {
        // If other operators got the duty included, our failure lost nothing.
        if let (Outcome::Failed, Some(reason), None) = (record.outcome, &record.reason, record.included) {
            let has_listened = record.failure() != Some(FailureReason::NodeStopped);
            // If the signature was complete in round 1, no absent operator delayed it.
            let was_whole = record.micros.post_quorum.is_some()
                && record.micros.submit_start.is_some()
                && record.round <= Some(Round(1));
            return Self {
                name: reason.clone(),
                operators: if has_listened && !was_whole {
                    operators_at_fault(record, fork)
                } else {
                    Vec::new()
                },
            };
        }
        let warning = WARNINGS.into_iter().find(|one| record.has_warning(*one));
        // The head reward needs a block in the next slot; without one, `included_late` is not set.
        let waited = record.included.is_some_and(|included| included.slot > record.slot.next());
        let warning = warning.or(waited.then_some(Warning::NoNextBlock));
        let may_be_late =
            matches!(warning, Some(Warning::NotCanonical | Warning::NotIncluded | Warning::IncludedLate));
        // A round that was skipped has cost no time.
        let first_ends = record.rounds.get(&Round(1)).map(|first| first.end);
        let was_quick = record.micros.decided.zip(first_ends).is_some_and(|(decided, end)| decided < end);
        let was_held_up = may_be_late && record.round > Some(Round(1)) && !was_quick;
        Self {
            name: warning.map_or(UNEXPLAINED, Warning::name).to_owned(),
            operators: if was_held_up { operators_at_fault(record, fork) } else { Vec::new() },
        }
    }
}

/// Returns the operators whose message or proposal was missing or bad. Empty if we heard nobody: we may have
/// been offline ourselves.
fn operators_at_fault(record: &DutyRecord, fork: SsvFork) -> Vec<OperatorId> {
    let heard = &record.heard;
    if record.is_alone() {
        return Vec::new();
    }
    let lacks_signatures = record.micros.decided.is_some() && record.micros.post_quorum.is_none();
    let is_absent = |one: &OperatorId| {
        let took_part =
            if lacks_signatures { heard.post_signatures.contains_key(one) } else { heard.any_of(*one) };
        !took_part || record.bad_partial_signatures.contains(one)
    };
    // Without a quorum no proposal would have helped.
    let present = record.operators.iter().filter(|one| heard.any_of(**one)).count();
    let rounds =
        record.quorum().filter(|quorum| present >= *quorum).map(|quorum| idle_rounds(record, quorum));
    let leader = |round| types::leader(fork, &record.operators, record.slot, round);
    let leaders: Vec<_> = rounds.into_iter().flatten().flatten().filter_map(leader).collect();
    record.operators.iter().copied().filter(|one| is_absent(one) || leaders.contains(one)).collect()
}

/// Returns the rounds whose leader could have proposed but did not. Only the first and the reported round are
/// checked.
fn idle_rounds(record: &DutyRecord, quorum: usize) -> [Option<Round>; 2] {
    let (heard, is_block) = (&record.heard, record.role == DutyRole::Proposer);
    let reasons = [FailureReason::NoOwnValue, FailureReason::NoProposal, FailureReason::NotDecided];
    let is_about_consensus =
        record.reason.is_none() || record.failure().is_some_and(|one| reasons.contains(&one));
    if !is_about_consensus || (is_block && heard.pre_signatures.len() < quorum) {
        return [None; 2];
    }
    let none_proposed = record.micros.proposal.is_none()
        && [&heard.proposals, &heard.prepares, &heard.commits].iter().all(|times| times.is_empty());
    let later = heard.round.filter(|round| *round > Round(1));
    // Only a proposal's RANDAO signatures prove that round 1 had a quorum.
    let first = (none_proposed || (is_block && later.is_some())).then_some(Round(1));
    [first, later.filter(|_| none_proposed && heard.round_changes.len() >= quorum)]
}
