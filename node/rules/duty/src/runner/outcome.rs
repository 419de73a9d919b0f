//! Ends each validator duty of a [`Runner`], exactly once, as submitted, not selected or failed.

use std::collections::BTreeSet;

use types::failure::{DutyPhase, FailureReason};
use types::{BeaconRole, ValidatorIndex};

use super::Runner;
use crate::answer::{SubmitError, WithholdReason};
use crate::collector::SignatureId;
use crate::signature_exchange::quorum_size;
use crate::step::{DutyEnd, Effect, Outcome, Stage};

/// One validator's unfinished duty: tracks which of its signed messages (such as a block or an aggregate) we
/// have submitted, and which submissions the beacon nodes have answered.
#[derive(Debug, Default)]
pub(super) struct PendingDuty {
    /// The messages that are not submitted yet, or whose submission the beacon nodes have not answered yet.
    outstanding: BTreeSet<SignatureId>,
    /// The signed messages that we have submitted to the beacon nodes.
    submitted: BTreeSet<SignatureId>,
    /// The failure reason of the first submission that failed, if any.
    failed: Option<FailureReason>,
}

impl PendingDuty {
    /// Adds the signed message `id` to those that must be submitted to complete this validator's duty.
    pub(super) fn expect_submission(&mut self, id: SignatureId) {
        self.outstanding.insert(id);
    }

    /// Marks the message with signature `id` as submitted to the beacon nodes. Returns `true` if it was not
    /// submitted before.
    pub(super) fn mark_submitted(&mut self, id: SignatureId) -> bool {
        self.outstanding.insert(id);
        self.submitted.insert(id)
    }
}

impl Runner {
    /// Handles the beacon nodes' response to a submission. Ends a validator's duty once all its signed
    /// messages are submitted and every submission has a result.
    pub(super) fn on_submitted(
        &mut self,
        ids: &[SignatureId],
        result: Result<(), SubmitError>,
        out: &mut Vec<Effect>,
    ) {
        let failed = result.err().map(SubmitError::failure_reason);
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
                ended.push((*key, state.failed.map_or(DutyEnd::Submitted, DutyEnd::Failed)));
            }
        }
        for (key, end) in ended {
            self.end_duty(key, end, out);
        }
    }

    /// Emits the outcome of a validator duty, unless it has already ended.
    fn end_duty(&mut self, key: (ValidatorIndex, BeaconRole), end: DutyEnd, out: &mut Vec<Effect>) {
        if self.pending.remove(&key).is_some() {
            out.push(Effect::Ended(Outcome { validator: key.0, role: key.1, end }));
            self.unfinished_in_spec |= matches!(end, DutyEnd::Failed(_));
        }
    }

    /// Ends every validator's duty before consensus. Called when no validator was selected as aggregator and
    /// no more selection proofs are expected. As in ssv-spec, the runner then counts as finished, even if
    /// some duties failed for lack of a selection proof.
    pub(super) fn end_before_consensus(&mut self, out: &mut Vec<Effect>) {
        let ends: Vec<_> =
            self.pending.keys().map(|key| (*key, self.outcome_without_consensus(*key))).collect();
        for (key, end) in ends {
            self.end_duty(key, end, out);
        }
        self.unfinished_in_spec = false;
    }

    /// Returns the outcome of a validator duty that ends before consensus: not selected, or failed for lack
    /// of a selection proof.
    fn outcome_without_consensus(&self, key: (ValidatorIndex, BeaconRole)) -> DutyEnd {
        let mut proofs =
            self.pre_expected.iter().filter(|(task, _)| task.validator == key.0 && task.selects_for(key.1));
        if proofs.all(|(_, id)| self.unselected.contains(&id)) {
            return DutyEnd::NotSelected;
        }
        DutyEnd::Failed(if self.pre.saw_invalid {
            FailureReason::PreSignaturesInvalid
        } else {
            FailureReason::PreSignaturesMissing
        })
    }

    /// Returns `true` if a selection proof made this validator an aggregator for this role.
    fn is_aggregator(&self, key: (ValidatorIndex, BeaconRole)) -> bool {
        self.selected.iter().any(|selected| selected.duty_key() == key)
    }

    /// Ends the duty of each validator that has nothing to sign in the decided value.
    pub(super) fn end_duties_missing_from_decision(&mut self, out: &mut Vec<Effect>) {
        let left_out = self.pending.iter().filter(|(_, state)| state.outstanding.is_empty());
        for key in left_out.map(|(key, _)| *key).collect::<Vec<_>>() {
            let end = if self.is_aggregator(key) {
                DutyEnd::Failed(FailureReason::NotInDecidedValue)
            } else {
                DutyEnd::NotSelected
            };
            self.end_duty(key, end, out);
            self.unfinished_in_spec = true;
        }
    }

    /// Ends every unfinished validator duty as failed, each with the reason why it did not complete.
    pub(super) fn fail_pending_duties(&mut self, out: &mut Vec<Effect>) {
        let reasons: Vec<_> =
            self.pending.iter().map(|(key, state)| (*key, self.failure_reason(state))).collect();
        for (key, reason) in reasons {
            self.end_duty(key, DutyEnd::Failed(reason), out);
        }
        self.unfinished_in_spec = false;
    }

    /// Returns `true` if the pre-consensus quorum was missed only because some operators signed a different
    /// root from ours.
    fn disagreement_prevented_quorum(&self) -> bool {
        let agreeing = |id: SignatureId| self.pre.collector().signer_count(id);
        let fewest = self.pre_expected.distinct_ids().into_iter().map(agreeing).min().unwrap_or(0);
        !self.disagreeing.is_empty()
            && fewest.saturating_add(self.disagreeing.len()) >= quorum_size(&self.setup.common.committee)
    }

    /// Returns the phase that a pending validator duty has reached.
    fn current_phase(&self, state: &PendingDuty) -> DutyPhase {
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

    /// Returns the failure reason to record if this unfinished validator duty were to expire now.
    fn failure_reason(&self, state: &PendingDuty) -> FailureReason {
        if let Some(failed) = state.failed {
            return failed;
        }
        let phase = self.current_phase(state);
        match (phase, self.blocked_by) {
            (DutyPhase::Schedule, _) => FailureReason::NeverStarted,
            (DutyPhase::Submission, _) => FailureReason::SubmissionUnanswered,
            (_, Some(blocked_by)) => blocked_by,
            (DutyPhase::PreConsensus, None) if self.pre.saw_invalid => FailureReason::PreSignaturesInvalid,
            (DutyPhase::PreConsensus, None) if self.disagreement_prevented_quorum() => {
                FailureReason::PreSignaturesDisagree
            }
            (DutyPhase::PreConsensus, None) => {
                self.pre.withheld.map_or(FailureReason::PreSignaturesMissing, WithholdReason::failure_reason)
            }
            (DutyPhase::Beacon, None) => FailureReason::NoOwnValue,
            (DutyPhase::Consensus, None) if self.consensus.saw_proposal() => FailureReason::NotDecided,
            (DutyPhase::Consensus, None) => FailureReason::NoProposal,
            (DutyPhase::Vault | DutyPhase::PostConsensus, None) if self.post.saw_invalid => {
                FailureReason::PartialSignaturesInvalid
            }
            (DutyPhase::Vault | DutyPhase::PostConsensus, None) => self
                .post
                .withheld
                .map_or(FailureReason::PartialSignaturesMissing, WithholdReason::failure_reason),
        }
    }
}
