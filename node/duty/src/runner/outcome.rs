//! How the entries of a duty end: exactly once each.

use std::collections::BTreeSet;

use types::{BeaconRole, ValidatorIndex};

use super::Runner;
use crate::answer::{SubmitError, Withheld};
use crate::collector::SignatureId;
use crate::reason::{DutyPhase, FailureReason};
use crate::signature_exchange::quorum_size;
use crate::step::{Effect, End, Outcome, Stage};

/// What stands between an entry of the duty and its outcome.
#[derive(Debug, Default)]
pub(super) struct PendingDuty {
    /// Objects that the beacon nodes have not answered for, submitted or not.
    outstanding: BTreeSet<SignatureId>,
    /// Objects that were submitted.
    submitted: BTreeSet<SignatureId>,
    /// The first submission that failed.
    failed: Option<FailureReason>,
}

impl PendingDuty {
    /// One more object belongs to this entry.
    pub(super) fn add_outstanding(&mut self, id: SignatureId) {
        self.outstanding.insert(id);
    }

    /// True if the object was not submitted before.
    pub(super) fn mark_submitted(&mut self, id: SignatureId) -> bool {
        self.outstanding.insert(id);
        self.submitted.insert(id)
    }
}

impl Runner {
    pub(super) fn on_submitted(
        &mut self,
        ids: &[SignatureId],
        result: Result<(), SubmitError>,
        out: &mut Vec<Effect>,
    ) {
        let failed = result.err().map(SubmitError::reason);
        let mut ended = Vec::new();
        for (key, state) in &mut self.pending {
            let mut touched = false;
            for id in ids {
                if state.submitted.contains(id) && state.outstanding.remove(id) {
                    touched = true;
                    state.failed = state.failed.or(failed);
                }
            }
            if touched && state.outstanding.is_empty() {
                ended.push((*key, state.failed.map_or(End::Submitted, End::Failed)));
            }
        }
        for (key, end) in ended {
            self.end(key, end, out);
        }
    }

    fn end(&mut self, key: (ValidatorIndex, BeaconRole), end: End, out: &mut Vec<Effect>) {
        if self.pending.remove(&key).is_some() {
            out.push(Effect::Ended(Outcome { validator: key.0, role: key.1, end }));
            self.unfinished_in_spec |= matches!(end, End::Failed(_));
        }
    }

    /// There will be no consensus: nobody aggregates, or nothing more is to come. The reference calls both finished.
    pub(super) fn end_before_consensus(&mut self, out: &mut Vec<Effect>) {
        let ends: Vec<_> =
            self.pending.keys().map(|key| (*key, self.outcome_without_consensus(*key))).collect();
        for (key, end) in ends {
            self.end(key, end, out);
        }
        self.unfinished_in_spec = false;
    }

    fn outcome_without_consensus(&self, key: (ValidatorIndex, BeaconRole)) -> End {
        let mut proofs = self
            .pre_expected
            .iter()
            .filter(|(task, _)| task.validator == key.0 && task.object.selects_for() == Some(key.1));
        if proofs.all(|(_, id)| self.unselected.contains(&id)) {
            return End::NotSelected;
        }
        End::Failed(if self.pre.saw_invalid {
            FailureReason::PreSignaturesInvalid
        } else {
            FailureReason::PreSignaturesMissing
        })
    }

    fn was_selected(&self, key: (ValidatorIndex, BeaconRole)) -> bool {
        self.selected.iter().any(|selected| selected.duty_key() == key)
    }

    /// What the decided data do not hold is not going to be signed.
    pub(super) fn end_duties_not_decided(&mut self, out: &mut Vec<Effect>) {
        let left_out = self.pending.iter().filter(|(_, state)| state.outstanding.is_empty());
        for key in left_out.map(|(key, _)| *key).collect::<Vec<_>>() {
            let end = if self.was_selected(key) {
                End::Failed(FailureReason::NotInDecidedValue)
            } else {
                End::NotSelected
            };
            self.end(key, end, out);
            self.unfinished_in_spec = true;
        }
    }

    /// Everything open ends as failed, with the reason that stands in its way.
    pub(super) fn fail_pending(&mut self, out: &mut Vec<Effect>) {
        let reasons: Vec<_> =
            self.pending.iter().map(|(key, state)| (*key, self.failure_reason(state))).collect();
        for (key, reason) in reasons {
            self.end(key, End::Failed(reason), out);
        }
        self.unfinished_in_spec = false;
    }

    /// Whether those who signed as we did and those who signed something else would have been a quorum together.
    fn disagreement_is_decisive(&self) -> bool {
        let agreeing = |id: SignatureId| self.pre.collector().count(id);
        let fewest = self.pre_expected.distinct().into_iter().map(agreeing).min().unwrap_or(0);
        !self.disagreeing.is_empty()
            && fewest.saturating_add(self.disagreeing.len()) >= quorum_size(&self.setup.common.committee)
    }

    /// The phase in which an entry of the duty stands.
    fn phase(&self, state: &PendingDuty) -> DutyPhase {
        if !self.begun {
            return DutyPhase::Schedule;
        }
        let is_unanswered = state.submitted.iter().any(|id| state.outstanding.contains(id));
        if is_unanswered || (!state.submitted.is_empty() && !self.is_proposal_post_consensus(Stage::Post)) {
            return DutyPhase::Submission;
        }
        let has_value = self.saw_own_value || self.consensus.is_started();
        match (&self.decision, self.fetching) {
            (Some(_), _) => DutyPhase::PostConsensus,
            (None, true) if has_value => DutyPhase::Consensus,
            (None, true) => DutyPhase::Beacon,
            (None, false) => DutyPhase::PreConsensus,
        }
    }

    fn failure_reason(&self, state: &PendingDuty) -> FailureReason {
        if let Some(failed) = state.failed {
            return failed;
        }
        let phase = self.phase(state);
        match (phase, self.blocked_by) {
            (DutyPhase::Schedule, _) => FailureReason::NeverStarted,
            (DutyPhase::Submission, _) => FailureReason::SubmissionUnanswered,
            (_, Some(blocked_by)) => blocked_by,
            (DutyPhase::PreConsensus, None) if self.pre.saw_invalid => FailureReason::PreSignaturesInvalid,
            (DutyPhase::PreConsensus, None) if self.disagreement_is_decisive() => {
                FailureReason::PreSignaturesDisagree
            }
            (DutyPhase::PreConsensus, None) => {
                self.pre.withheld.map_or(FailureReason::PreSignaturesMissing, Withheld::reason)
            }
            (DutyPhase::Beacon, None) => FailureReason::NoOwnValue,
            (DutyPhase::Consensus, None) if self.consensus.saw_proposal() => FailureReason::NotDecided,
            (DutyPhase::Consensus, None) => FailureReason::NoProposal,
            (DutyPhase::Vault | DutyPhase::PostConsensus, None) if self.post.saw_invalid => {
                FailureReason::PartialSignaturesInvalid
            }
            (DutyPhase::Vault | DutyPhase::PostConsensus, None) => {
                self.post.withheld.map_or(FailureReason::PartialSignaturesMissing, Withheld::reason)
            }
        }
    }
}
