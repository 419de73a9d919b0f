//! How the entries of a duty end: exactly once each.

use types::{BeaconRole, ValidatorIndex};

use super::{CommitteeRunner, PendingDuty};
use crate::answer::{SubmitError, Withheld};
use crate::reason::FailureReason;
use crate::step::{Effect, End, Outcome};

impl CommitteeRunner {
    /// What each entry that has not ended would fail for if the duty expired now.
    pub fn obstacles(&self) -> impl Iterator<Item = FailureReason> {
        self.pending.values().map(|state| self.failure_reason(*state))
    }

    pub(super) fn on_submitted(
        &mut self,
        objects: &[(ValidatorIndex, BeaconRole)],
        result: Result<(), SubmitError>,
        out: &mut Vec<Effect>,
    ) {
        let end = result.map_or_else(|error| End::Failed(error.reason()), |()| End::Submitted);
        for (validator, role) in objects {
            if self.pending.remove(&(*validator, *role)).is_some() {
                out.push(Effect::Ended(Outcome { validator: *validator, role: *role, end }));
            }
        }
    }

    /// Everything open ends as failed, with the reason that stands in its way.
    pub(super) fn fail_pending(&mut self, out: &mut Vec<Effect>) {
        for ((validator, role), state) in std::mem::take(&mut self.pending) {
            let end = End::Failed(self.failure_reason(state));
            out.push(Effect::Ended(Outcome { validator, role, end }));
        }
    }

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
            // Also if consensus began on an earlier answer: as a leader this operator had nothing to propose.
            (None, None) => FailureReason::NoAttestationData,
            (_, None) if self.consensus.saw_proposal() => FailureReason::NotDecided,
            (_, None) => FailureReason::NoProposal,
            (_, Some(_)) if state.saw_invalid => FailureReason::PartialSignaturesInvalid,
            (_, Some(_)) => state.withheld.map_or(FailureReason::PartialSignaturesMissing, Withheld::reason),
        }
    }
}
