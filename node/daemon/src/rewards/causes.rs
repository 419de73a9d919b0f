//! What the ledger says about a reward that was not earned: why, and whom the committee waited for.

use duty::{FailureReason, Warning};
use journal::{DutyRecord, Outcome};
use types::{OperatorId, Round};

/// This node has no record of the duty: it was down, or the validator was not with it.
const NO_RECORD: &str = "no_record";
/// The record shows nothing wrong.
const UNEXPLAINED: &str = "unexplained";
/// The costliest first: a wrong target also loses the head.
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

/// Why a duty earned less than it could.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Cause {
    pub name: String,
    /// Who share the loss; nobody where the record does not tell.
    pub operators: Vec<OperatorId>,
}

impl Cause {
    pub(super) fn without_record() -> Self {
        Self { name: NO_RECORD.to_owned(), operators: Vec::new() }
    }

    pub(super) fn of(record: &DutyRecord) -> Self {
        // What the others got into a block was not lost by this node's failure.
        if let (Outcome::Failed, Some(reason), None) = (record.outcome, &record.reason, record.included) {
            let has_listened = reason != FailureReason::NodeStopped.name();
            return Self {
                name: reason.clone(),
                operators: if has_listened { absent(record) } else { Vec::new() },
            };
        }
        let warning = WARNINGS.into_iter().find(|one| record.warnings.iter().any(|name| name == one.name()));
        // Only the next slot's block pays for the head, and `included_late` is not said where there was none.
        let waited = record.included.is_some_and(|included| included.slot > record.slot.next());
        let warning = warning.or(waited.then_some(Warning::NoNextBlock));
        let may_be_late =
            matches!(warning, Some(Warning::NotCanonical | Warning::NotIncluded | Warning::IncludedLate));
        let was_held_up = may_be_late && record.round > Some(Round(1));
        Self {
            name: warning.map_or(UNEXPLAINED, Warning::name).to_owned(),
            operators: if was_held_up { absent(record) } else { Vec::new() },
        }
    }
}

/// Those whose part was missing or bad. A node that heard no other cannot tell their absence from its own.
fn absent(record: &DutyRecord) -> Vec<OperatorId> {
    let heard = &record.heard;
    if !record.operators.iter().any(|one| Some(*one) != record.own_operator && heard.any_of(*one)) {
        return Vec::new();
    }
    let lacks_signatures = record.micros.decided.is_some() && record.micros.post_quorum.is_none();
    let is_absent = |one: &OperatorId| {
        let took_part =
            if lacks_signatures { heard.post_signatures.contains_key(one) } else { heard.any_of(*one) };
        !took_part || record.bad_partial_signatures.contains(one)
    };
    record.operators.iter().copied().filter(is_absent).collect()
}
