//! Records how duties end. A failed duty is logged once for all its validators. The result of each committee
//! duty is also reported to the node's health checks, together with the cause of any failure.

use std::time::Duration;

use duty::{DutyEnd, DutyPhase, FailureReason, Outcome};
use journal::{DutyRecord, Waited};
use types::{CommitteeId, OperatorId, RunnerRole, Slot, ValidatorIndex};

use crate::committee::duties::run::DataArrival;
use crate::committee::{Context, DutyRun, EffectExecutor};
use crate::monitor::results::DutyFailure;
use crate::monitor::slowness::SlowDependency;
use crate::state::ranks::PriorityTier;

/// The duties that failed while a batch of events was handled, collected for logging. Each entry has the
/// number of affected validators and the first one's validator index.
#[derive(Default)]
pub(crate) struct FailedDuties(Vec<((Slot, RunnerRole, FailureReason), usize, ValidatorIndex)>);

impl FailedDuties {
    /// Adds one validator's failed duty to the list that is logged later.
    fn add(&mut self, slot: Slot, role: RunnerRole, reason: FailureReason, validator: ValidatorIndex) {
        match self.0.iter_mut().find(|(duty, ..)| *duty == (slot, role, reason)) {
            Some((_, count, _)) => *count = count.saturating_add(1),
            None => self.0.push(((slot, role, reason), 1, validator)),
        }
    }

    /// Logs one warning for each failed duty that `may_warn` allows, and clears the list.
    pub(crate) fn log(&mut self, committee: CommitteeId, may_warn: impl Fn() -> bool) {
        for ((slot, role, reason), validators, validator) in self.0.drain(..).filter(|_| may_warn()) {
            tracing::warn!(%slot, %committee, ?role, validators, %validator, %reason, room = reason.phase().name(), "duty failed");
        }
    }
}

impl Context {
    /// Reports a committee duty's result to the node's health checks. While other duties succeed, failures of
    /// low-priority validators (of new or failing clusters, for example) are left out. Otherwise any owner
    /// could make this node look unhealthy by registering validators that cannot attest.
    pub(crate) fn report_duty_health(&self, run: &DutyRun, end: DutyEnd) {
        let (slot, committee) = (run.id.slot, run.scope.committee);
        if let DutyEnd::Failed(reason @ (FailureReason::NoProposal | FailureReason::NotDecided)) = end
            && !self.attribute_failure(reason, slot, committee).is_own
        {
            self.monitors.quorums.record_no_decision(committee, slot);
        }
        let counts = || self.counts_as_node_failure(run.duty.rank, slot) && !run.may_be_partly_submitted();
        if end == DutyEnd::Submitted || counts() {
            self.record_committee_duty_result(slot, committee, end);
        }
    }

    /// Returns `true` if a failed committee duty counts as a failure of this node, rather than of the
    /// cluster.
    ///
    /// It always counts if the cluster had been attesting successfully (`PriorityTier::Established`). For
    /// other clusters it does not count if this node serves several owners and has completed a committee duty
    /// in the last two epochs, since that success shows that the node works.
    pub(crate) fn counts_as_node_failure(&self, rank: PriorityTier, slot: Slot) -> bool {
        let lately = slot.saturating_sub(self.clock.rules().network.slots_per_epoch().saturating_mul(2));
        rank == PriorityTier::Established || !self.ranks.table().any_duty_succeeded_after(lately)
    }

    /// Returns `true` if a warning about this committee may be logged. Warnings about low-priority
    /// committees, such as new or failing ones, are rate-limited.
    pub(crate) fn may_log_warning(&self, committee: CommitteeId) -> bool {
        self.ranks.try_spend_warning_budget(self.ranks.table().committee_priority(committee))
    }

    /// Reports to the health checks how a committee duty ended, or why it is overdue.
    pub(crate) fn record_committee_duty_result(&self, slot: Slot, committee: CommitteeId, end: DutyEnd) {
        if end != DutyEnd::Submitted
            && self.monitors.committees.latest_health().1.explains_failures(committee)
        {
            return;
        }
        let failure = match end {
            // These outcomes say nothing about the node's health. Separate readiness checks cover validators
            // that wait for doppelganger protection, or that wait after a move from other operators. Duties
            // are also expected to abort when their committee is removed or the node stops.
            DutyEnd::NotSelected
            | DutyEnd::Failed(
                FailureReason::Doppelganger
                | FailureReason::HeldAfterMove
                | FailureReason::CommitteeLeft
                | FailureReason::NodeStopped,
            ) => return,
            // Our beacon nodes gave us no attestation data for this slot. Report that as the cause: the
            // signer's later refusal (optimistic head or stale registry) is only a symptom.
            DutyEnd::Failed(FailureReason::HeadUnverified | FailureReason::RegistryTooOld)
                if self.attestation_data.slot_ended_without_data(slot)
                    && !self.freshness.age().is_too_old() =>
            {
                Some(DutyFailure::own_fault(FailureReason::NoAttestationData))
            }
            // The signer gives `RegistryTooOld` both for a stale SSV registry and for a validator that is
            // being removed from this operator. The registry is fresh here, so this is a removal and not a
            // failure of this node.
            DutyEnd::Failed(FailureReason::RegistryTooOld) if !self.freshness.age().is_too_old() => return,
            DutyEnd::Submitted => None,
            DutyEnd::Failed(reason) => Some(self.attribute_failure(reason, slot, committee)),
        };
        self.monitors.results.record(slot, committee, failure);
    }

    /// Determines whether this node, a slow dependency, the leader or missing operators caused a failure.
    fn attribute_failure(&self, reason: FailureReason, slot: Slot, committee: CommitteeId) -> DutyFailure {
        let Some(record) = self.ledger.committee_duty_record(slot, committee) else {
            return DutyFailure {
                slow: self.find_slow_dependency(reason, slot, None, false),
                ..DutyFailure::own_fault(reason)
            };
        };
        let DutyRecord { operators, leader, heard, micros, .. } = &record;
        let is_other = |operator: &OperatorId| *operator != self.identity.id;
        let is_about_head =
            matches!(reason, FailureReason::SubmissionRefused | FailureReason::HeadUnverified);
        let tolerated = operators.len().saturating_sub(record.quorum().unwrap_or(0));
        if let Some(leader) = leader.filter(|leader| is_about_head && is_other(leader)) {
            return DutyFailure {
                is_own: false,
                missing: vec![leader],
                tolerated_leaders: Some(tolerated),
                ..DutyFailure::own_fault(reason)
            };
        }
        let has_participated = |operator: &OperatorId| match micros.decided {
            Some(_) => heard.post_signatures.contains_key(operator),
            // Without a QBFT decision, any message for this duty counts as participation. Do not require a
            // round change: the round has only just begun, so it may still be in transit.
            None => heard.any_of(*operator),
        };
        let mut missing = operators.clone();
        missing.retain(|operator| is_other(operator) && !has_participated(operator));
        // If more than f operators are missing, no quorum was possible, so our disk and beacon node are not
        // to blame. Our CPU or remote signer still may be: when they are slow, we read messages late, and
        // their senders only appear to be missing.
        let lacks_quorum = !reason.is_own_fault() && missing.len() > tolerated;
        let slow = self.find_slow_dependency(reason, slot, Some(&record), lacks_quorum);
        let since_the_slot = Duration::from_micros(self.micros_into_slot(slot));
        if reason.is_own_fault()
            || slow.is_some()
            || (!lacks_quorum && self.signer.had_slow_write(since_the_slot))
        {
            return DutyFailure { slow, ..DutyFailure::own_fault(reason) };
        }
        DutyFailure { is_own: false, missing, ..DutyFailure::own_fault(reason) }
    }

    /// Returns the slow dependency (such as the disk, beacon node or remote signer) that explains why this
    /// slot's committee duty failed, if any. A call that is still running counts with its duration so far.
    pub(crate) fn find_slow_dependency(
        &self,
        reason: FailureReason,
        slot: Slot,
        record: Option<&DutyRecord>,
        lacks_quorum: bool,
    ) -> Option<SlowDependency> {
        let (now, lag) = (self.micros_into_slot(slot), self.monitors.cpu_lag());
        let mut waited = self.signer.times.max_latencies(Duration::from_micros(now), lag);
        // A beacon node that answered with an error is failing rather than slow.
        if let Some(record) =
            record.filter(|record| record.beacon_answer.is_none() || record.micros.data.is_some())
        {
            let since = |moment: Option<u64>| Some(now.saturating_sub(moment?));
            waited.beacon_node = if reason == FailureReason::SubmissionUnanswered {
                since(record.micros.submit_start).filter(|_| record.beacon_answer.is_none())
            } else {
                record.waits.beacon_node.or_else(|| since(record.micros.asked))
            };
        }
        if lacks_quorum {
            waited = Waited { cpu: waited.cpu, remote_signer: waited.remote_signer, ..Waited::default() };
        }
        SlowDependency::find_for_failure(reason, waited, lag, self.clock.times())
    }
}

impl EffectExecutor {
    /// Records the outcome of one validator's duty in the duty ledger and the log. The first success and the
    /// first failure of a committee duty are also reported to the node's health checks.
    pub(crate) fn record_outcome(&mut self, run: &mut DutyRun, outcome: Outcome, data: DataArrival) {
        let Outcome { validator, role, mut end } = outcome;
        if run.duty.followed.contains(validator, role) {
            tracing::debug!(slot = %run.id.slot, %validator, ?role, ?end, "duty followed");
            if run.id.role() == RunnerRole::Committee && run.duty.owed().next().is_none() {
                self.context.precedence.mark_attesting_ended(run.id.slot, self.committee);
            }
            return;
        }
        let (ledger, slot) = (&self.context.ledger, run.id.slot);
        let now = Some(self.context.micros_into_slot(slot));
        if let DutyEnd::Failed(reason) = &mut end {
            *reason = data.root_cause(*reason);
        }
        if end == DutyEnd::Submitted {
            ledger.update_record(slot, (validator, role), |record| record.micros.submitted = now);
        } else if matches!(end, DutyEnd::Failed(reason) if reason.phase() == DutyPhase::Submission) {
            ledger.update_record(slot, (validator, role), |record| record.micros.failed = now);
        }
        ledger.end_duty(slot, validator, role, end);
        match end {
            DutyEnd::Submitted => tracing::debug!(%slot, %validator, ?role, "duty submitted"),
            DutyEnd::NotSelected => tracing::trace!(%slot, %validator, ?role, "not selected"),
            DutyEnd::Failed(reason) => {
                tracing::debug!(%slot, %validator, ?role, %reason, "not submitted");
                self.failed.add(slot, run.id.role(), reason, validator);
            }
        }
        if run.try_mark_reported(end) {
            self.context.precedence.mark_attesting_ended(slot, self.committee);
            self.context.report_duty_health(run, end);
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
