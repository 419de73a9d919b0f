//! What a committee tells of its duties that fail: one line in the log for all validators of a duty, and a verdict on each vote.

use duty::{End, FailureReason};
use types::{CommitteeId, RunnerRole, Slot, ValidatorIndex};

use crate::committee::context::Context;
use crate::safety::results::Failure;

/// The failures of one batch of events: how many validators, and the first of them.
#[derive(Default)]
pub(crate) struct FailedDuties(Vec<((Slot, RunnerRole, FailureReason), usize, ValidatorIndex)>);

impl FailedDuties {
    pub(crate) fn add(
        &mut self,
        slot: Slot,
        role: RunnerRole,
        reason: FailureReason,
        validator: ValidatorIndex,
    ) {
        match self.0.iter_mut().find(|(duty, ..)| *duty == (slot, role, reason)) {
            Some((_, count, _)) => *count = count.saturating_add(1),
            None => self.0.push(((slot, role, reason), 1, validator)),
        }
    }

    /// Writes the lines, and forgets them.
    pub(crate) fn log(&mut self, committee: CommitteeId) {
        for ((slot, role, reason), validators, validator) in self.0.drain(..) {
            tracing::warn!(%slot, %committee, ?role, validators, %validator, %reason, room = reason.phase().name(), "duty failed");
        }
    }
}

impl Context {
    /// Notes how a committee's vote ended, or stands when it is late.
    pub(crate) fn judge_vote(&self, slot: Slot, committee: CommitteeId, end: End) {
        let failure = match end {
            // Observation has a readiness of its own, and a committee that left has nothing to do.
            End::NotSelected
            | End::Failed(
                FailureReason::Doppelganger | FailureReason::CommitteeLeft | FailureReason::NodeStopped,
            ) => return,
            End::Submitted => None,
            End::Failed(reason) if reason.is_own() || self.guards.lag().is_strained => {
                Some(Failure::own(reason))
            }
            End::Failed(reason) => {
                Some(Failure { reason, is_own: false, missing: self.ledger.awaited(slot, committee) })
            }
        };
        self.guards.results.note(slot, committee, failure);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_validators_of_one_duty_share_a_line() {
        let mut failed = FailedDuties::default();
        for validator in (5..505).map(ValidatorIndex) {
            failed.add(Slot(9), RunnerRole::Committee, FailureReason::NotDecided, validator);
        }
        failed.add(Slot(9), RunnerRole::Aggregator, FailureReason::NotDecided, ValidatorIndex(7));
        let lines: Vec<_> = failed.0.iter().map(|(_, count, first)| (*count, first.get())).collect();
        assert_eq!(lines, [(500, 5), (1, 7)]);
    }
}
