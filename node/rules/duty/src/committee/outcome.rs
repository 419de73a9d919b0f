//! Ends each validator's attestation or sync committee duty, exactly once, as submitted or failed.

use types::failure::FailureReason;
use types::{BeaconRole, ValidatorIndex};

use super::{CommitteeRunner, PendingDuty};
use crate::answer::{SubmitError, WithholdReason};
use crate::step::{DutyEnd, Effect, Outcome};

impl CommitteeRunner {
    /// Returns, for each unfinished validator duty, the failure reason that it would get if it expired now.
    pub fn pending_failures(&self) -> impl Iterator<Item = FailureReason> {
        self.pending.values().map(|state| self.failure_reason(*state))
    }

    /// Handles the beacon nodes' response to a submission: ends each submitted validator duty as succeeded or
    /// failed.
    pub(super) fn on_submitted(
        &mut self,
        objects: &[(ValidatorIndex, BeaconRole)],
        result: Result<(), SubmitError>,
        out: &mut Vec<Effect>,
    ) {
        let end =
            result.map_or_else(|error| DutyEnd::Failed(error.failure_reason()), |()| DutyEnd::Submitted);
        for (validator, role) in objects {
            if self.pending.remove(&(*validator, *role)).is_some() {
                out.push(Effect::Ended(Outcome { validator: *validator, role: *role, end }));
            }
        }
    }

    /// Ends every unfinished validator duty as failed, each with the reason why it did not complete.
    pub(super) fn fail_pending_duties(&mut self, out: &mut Vec<Effect>) {
        for ((validator, role), state) in std::mem::take(&mut self.pending) {
            let end = DutyEnd::Failed(self.failure_reason(state));
            out.push(Effect::Ended(Outcome { validator, role, end }));
        }
    }

    /// Returns the failure reason to record if this unfinished validator duty were to expire now.
    fn failure_reason(&self, state: PendingDuty) -> FailureReason {
        if !self.begun {
            return FailureReason::NeverStarted;
        }
        if state.submitting {
            return FailureReason::SubmissionUnanswered;
        }
        if let Some(blocked_by) = self.blocked_by {
            return blocked_by;
        }
        match (&self.local_data, &self.decision) {
            // Our beacon node never returned this slot's attestation data. Report that as the cause, even if
            // QBFT could start with an earlier slot's data.
            (None, None) => FailureReason::NoAttestationData,
            (_, None) if self.consensus.saw_proposal() => FailureReason::NotDecided,
            (_, None) => FailureReason::NoProposal,
            (_, Some(_)) if state.saw_invalid => FailureReason::PartialSignaturesInvalid,
            (_, Some(_)) => {
                state.withheld.map_or(FailureReason::PartialSignaturesMissing, WithholdReason::failure_reason)
            }
        }
    }
}
