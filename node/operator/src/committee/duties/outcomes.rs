//! What a committee tells of its duties that fail: one line in the log for all validators of a duty, and a verdict on each vote.

use std::time::Duration;

use duty::{DutyPhase, End, FailureReason, Outcome};
use journal::{DutyRecord, Waited};
use types::{CommitteeId, OperatorId, RunnerRole, Slot, ValidatorIndex};

use crate::committee::duties::run::DataStatus;
use crate::committee::{Context, Interpreter, Run};
use crate::safety::results::Failure;
use crate::safety::slowness::SlowParty;
use crate::state::ranks::Rank;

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
    pub(crate) fn log(&mut self, committee: CommitteeId, may_warn: impl Fn() -> bool) {
        for ((slot, role, reason), validators, validator) in self.0.drain(..).filter(|_| may_warn()) {
            tracing::warn!(%slot, %committee, ?role, validators, %validator, %reason, room = reason.phase().name(), "duty failed");
        }
    }
}

impl Context {
    /// As [`Self::record_committee_duty_result`], unless it is a failure of a lower rank while the node completes other votes: anybody can cause those.
    pub(crate) fn record_run_result(&self, run: &Run, end: End) {
        let (slot, committee) = (run.id.slot, run.scope.committee);
        if let End::Failed(reason @ (FailureReason::NoProposal | FailureReason::NotDecided)) = end
            && !self.failure(reason, slot, self.ledger.committee_duty_record(slot, committee)).is_own
        {
            self.guards.quorums.record_no_decision(committee, slot);
        }
        if end == End::Submitted
            || (self.counts_as_node_failure(run.duty.rank, run.id.slot)
                && !run.is_submitted_with_lower_ranks())
        {
            self.record_committee_duty_result(slot, committee, end);
        }
    }

    /// Whether a failed vote of this rank says something of the node.
    pub(crate) fn counts_as_node_failure(&self, rank: Rank, slot: Slot) -> bool {
        let lately = slot.saturating_sub(self.clock.rules().network.slots_per_epoch().saturating_mul(2));
        rank == Rank::Established || !self.ranks.now().has_worked_after(lately)
    }

    /// Whether a warning about a committee goes into the log.
    pub(crate) fn may_warn_about(&self, committee: CommitteeId) -> bool {
        self.ranks.may_warn(self.ranks.now().of_committee(committee))
    }

    /// Notes how a committee's vote ended, or stands when it is late.
    pub(crate) fn record_committee_duty_result(&self, slot: Slot, committee: CommitteeId, end: End) {
        if end != End::Submitted && self.guards.committees.latest().1.explains_failures(committee) {
            return;
        }
        let failure = match end {
            // Observation and moves have a readiness of their own, and a committee that left has nothing to do.
            End::NotSelected
            | End::Failed(
                FailureReason::Doppelganger
                | FailureReason::HeldAfterMove
                | FailureReason::CommitteeLeft
                | FailureReason::NodeStopped,
            ) => return,
            // A vote that it would not have signed anyway must not hide that this node had no data for it.
            End::Failed(FailureReason::HeadUnverified | FailureReason::RegistryTooOld)
                if self.attestation_data.has_missed_slot(slot) && !self.freshness.age().is_too_old() =>
            {
                Some(Failure::own(FailureReason::NoAttestationData))
            }
            // The registry is recent, so it is the validator that leaves.
            End::Failed(FailureReason::RegistryTooOld) if !self.freshness.age().is_too_old() => return,
            End::Submitted => None,
            End::Failed(reason) => {
                Some(self.failure(reason, slot, self.ledger.committee_duty_record(slot, committee)))
            }
        };
        self.guards.results.note(slot, committee, failure);
    }

    /// Whose fault it is.
    fn failure(&self, reason: FailureReason, slot: Slot, vote: Option<DutyRecord>) -> Failure {
        let Some(vote) = vote else {
            return Failure { slow: self.slow_dependency(reason, slot, None, false), ..Failure::own(reason) };
        };
        let DutyRecord { operators, leader, heard, micros, .. } = &vote;
        let is_other = |operator: &OperatorId| *operator != self.identity.id;
        let is_of_the_head =
            matches!(reason, FailureReason::SubmissionRefused | FailureReason::HeadUnverified);
        let tolerated = operators.len().saturating_sub(vote.quorum().unwrap_or(0));
        if let Some(leader) = leader.filter(|leader| is_of_the_head && is_other(leader)) {
            return Failure {
                is_own: false,
                missing: vec![leader],
                tolerated_leaders: Some(tolerated),
                ..Failure::own(reason)
            };
        }
        let has_spoken = |operator: &OperatorId| match micros.decided {
            Some(_) => heard.post_signatures.contains_key(operator),
            // A round begins just when a late vote is judged, so the others' round changes may still be on their way.
            None => heard.any_of(*operator),
        };
        let missing: Vec<_> = operators
            .iter()
            .copied()
            .filter(|operator| is_other(operator) && !has_spoken(operator))
            .collect();
        // A node that waits for its processor or its signer reads messages late. Any other hears who is there, and without a quorum of
        // them no speed would have helped.
        let is_hopeless = !reason.is_own() && missing.len() > tolerated;
        let slow = self.slow_dependency(reason, slot, Some(&vote), is_hopeless);
        let since_the_slot = Duration::from_micros(self.micros_since(slot));
        if reason.is_own() || slow.is_some() || (!is_hopeless && self.signer.is_slow(since_the_slot)) {
            return Failure { slow, ..Failure::own(reason) };
        }
        Failure { is_own: false, missing, ..Failure::own(reason) }
    }

    /// Who has kept the vote of this slot waiting so long that it explains the failure. Calls that have not ended count with their time so far.
    pub(super) fn slow_dependency(
        &self,
        reason: FailureReason,
        slot: Slot,
        vote: Option<&DutyRecord>,
        is_hopeless: bool,
    ) -> Option<SlowParty> {
        let (now, lag) = (self.micros_since(slot), self.guards.lag());
        let mut waited = self.signer.times.within(Duration::from_micros(now), lag);
        // Once a beacon node has answered with an error, it is not slow but failing.
        if let Some(vote) = vote.filter(|vote| vote.beacon_answer.is_none() || vote.micros.data.is_some()) {
            let since = |moment: Option<u64>| Some(now.saturating_sub(moment?));
            waited.beacon_node = if reason == FailureReason::SubmissionUnanswered {
                since(vote.micros.submit_start).filter(|_| vote.beacon_answer.is_none())
            } else {
                vote.waits.beacon_node.or_else(|| since(vote.micros.asked))
            };
        }
        if is_hopeless {
            waited = Waited { cpu: waited.cpu, remote_signer: waited.remote_signer, ..Waited::default() };
        }
        SlowParty::of(reason, waited, lag, self.clock.rules().network.slot_millis())
    }
}

impl Interpreter {
    /// Records the outcome of one validator's duty in the ledger and the log. The first success and the first
    /// failure of a committee duty are also reported to the node's health checks.
    pub(crate) fn note_outcome(&mut self, run: &mut Run, outcome: Outcome, data: DataStatus) {
        let Outcome { validator, role, mut end } = outcome;
        let (ledger, slot) = (&self.context.ledger, run.id.slot);
        let now = Some(self.context.micros_since(slot));
        if let End::Failed(reason) = &mut end {
            *reason = data.root_cause(*reason);
        }
        if end == End::Submitted {
            ledger.update_record(slot, (validator, role), |record| record.micros.submitted = now);
        } else if matches!(end, End::Failed(reason) if reason.phase() == DutyPhase::Submission) {
            ledger.update_record(slot, (validator, role), |record| record.micros.failed = now);
        }
        ledger.end(slot, validator, role, end);
        match end {
            End::Submitted => tracing::debug!(%slot, %validator, ?role, "duty submitted"),
            End::NotSelected => tracing::trace!(%slot, %validator, ?role, "not selected"),
            End::Failed(reason) => {
                tracing::debug!(%slot, %validator, ?role, %reason, "not submitted");
                self.failed.add(slot, run.id.role(), reason, validator);
            }
        }
        if run.take_first_result(end) {
            self.context.precedence.end(slot, self.committee);
            self.context.record_run_result(run, end);
        }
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
