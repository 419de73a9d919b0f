//! Writes a duty's progress into its records in the duty ledger: timings, warnings, and operators that
//! misbehaved.

use std::time::Duration;

use duty::collector::SignatureId;
use duty::{Milestone, Stage, Warning};
use journal::{DutyRecord, Party, Wait};
use tokio::time::Instant;
use types::{OperatorId, RunnerRole, Slot, ValidatorIndex};

use crate::clock::to_micros;
use crate::clock::unix_micros;
use crate::committee::{Context, DutyRun, StartTrigger};
use crate::ledger::scope::DutyScope;

/// Adds a warning to a duty's record, unless the record already has it.
pub(crate) fn add_warning(record: &mut DutyRecord, warning: Warning) {
    if !record.has_warning(warning) {
        record.warnings.push(warning.name().to_owned());
    }
}

impl Context {
    /// Returns the microseconds since the start of `slot`, by the local clock.
    pub(crate) fn micros_into_slot(&self, slot: Slot) -> u64 {
        self.clock.micros_into_slot(slot, unix_micros())
    }

    pub(crate) fn record_warning(&self, scope: DutyScope, warning: Warning) {
        self.ledger.update_records(scope, |record| add_warning(record, warning));
    }

    /// Stores a beacon node's error message in the records of a duty.
    pub(crate) fn record_beacon_error(&self, scope: DutyScope, error: &str) {
        self.ledger.update_records(scope, |record| record.note_answer(error));
    }

    /// Records when a duty started, and whether the slot clock or a head event triggered it.
    pub(crate) fn record_duty_start(&self, scope: DutyScope, start: StartTrigger) {
        let now = self.micros_into_slot(scope.slot);
        self.ledger.update_records(scope, |record| {
            record.micros.start = Some(now);
            record.start_cause = Some(start.cause);
            record.head_event_unix_micros = start.head_event_unix_micros;
        });
        // Also record the disk's latency, because the duty had to wait for a database write before it could
        // start. Skip this for validator registrations, which are numerous and not urgent.
        if scope.role != RunnerRole::ValidatorRegistration {
            self.record_recent_latencies(scope, Duration::from_micros(self.micros_into_slot(scope.slot)));
        }
        if self.monitors.clock_state().is_off {
            self.record_warning(scope, Warning::ClockOff);
        }
    }

    /// Records when a duty reached a milestone, such as a proposal, a decision or a quorum. For a proposal or
    /// decision it also records the QBFT round, and for a proposal the leader.
    pub(crate) fn record_milestone(&self, scope: DutyScope, milestone: Milestone) {
        let (ledger, now) = (&self.ledger, Some(self.micros_into_slot(scope.slot)));
        match milestone {
            Milestone::Value => ledger.update_records(scope, |record| record.micros.data = now),
            Milestone::Proposal { round, leader } => ledger.update_records(scope, |record| {
                record.micros.proposal = now;
                record.round = Some(round);
                record.leader = Some(leader);
            }),
            Milestone::Decided { round } => ledger.update_records(scope, |record| {
                record.micros.decided = now;
                record.round = Some(round);
            }),
            Milestone::Quorum(stage) => ledger.update_records(scope, |record| match stage {
                Stage::Pre => record.micros.pre_quorum = now,
                Stage::Post => record.micros.post_quorum = now,
            }),
            Milestone::Recombined(_) => {}
        }
    }

    /// Records and logs that an operator's partial signature for a validator does not verify.
    pub(crate) fn record_invalid_partial(
        &self,
        scope: DutyScope,
        operator: OperatorId,
        validator: ValidatorIndex,
    ) {
        let DutyScope { slot, committee, .. } = scope;
        let scope = DutyScope { validator: Some(validator), ..scope };
        self.ledger.update_records(scope, |record| push_unique(&mut record.bad_partial_signatures, operator));
        tracing::warn!(%slot, %committee, %operator, %validator, "invalid partial signature from an operator");
    }

    /// Records and logs that an operator signed a pre-consensus root that differs from ours. For a validator
    /// registration or proposer preferences, this also tries to find out which field differs.
    pub(crate) fn record_root_mismatch(&self, run: &DutyRun, operator: OperatorId, theirs: SignatureId) {
        let DutyScope { slot, committee, .. } = run.scope;
        let SignatureId { validator, root } = theirs;
        let scope = DutyScope { validator: Some(validator), ..run.scope };
        self.ledger.update_records(scope, |record| push_unique(&mut record.disagreeing, operator));
        tracing::warn!(%slot, %committee, %operator, %validator, %root, "pre-consensus root mismatch with another operator");
        let (directory, rules) = (self.directory.load(), self.clock.rules());
        if let Some(ours) = run.duty.runner.registration() {
            self.monitors.report_registration_mismatch(rules, &directory, slot, (operator, root), ours);
        } else if let Some(ours) = run.duty.runner.preferences() {
            let validator = run.id.message_id.validator_key();
            self.monitors.report_preferences_mismatch(rules, &directory, validator, (operator, root), ours);
        }
    }

    /// Awaits a beacon node request for the duty's data, and records how long it took. Call this only after
    /// any planned delay, which would otherwise count as the beacon node's latency.
    pub(crate) async fn time_beacon_request<T>(
        &self,
        scope: DutyScope,
        request: impl Future<Output = T>,
    ) -> T {
        let (began, asked) = (Instant::now(), self.micros_into_slot(scope.slot));
        self.ledger.update_records(scope, |record| record.micros.asked = record.micros.asked.or(Some(asked)));
        let answer = request.await;
        self.record_latency(scope, Party::BeaconNode, began.elapsed());
        answer
    }

    /// Records how long the duty waited for one call to `party`, which is a beacon node or the remote signer.
    pub(crate) fn record_latency(&self, scope: DutyScope, party: Party, took: Duration) {
        self.ledger
            .update_records(scope, |record| record.waits.note(Wait { party, micros: to_micros(took) }));
    }

    /// Adds the recent latencies of the disk, etcd, the remote signer and the CPU to a duty's records. Each
    /// is the longest wait during the last `within`. They are measured for the whole node, because one call
    /// often serves several duties.
    pub(crate) fn record_recent_latencies(&self, scope: DutyScope, within: Duration) {
        let waited = self.signer.times.max_latencies(within, self.monitors.cpu_lag());
        self.ledger.update_records(scope, |record| waited.all().for_each(|wait| record.waits.note(wait)));
    }
}

/// Adds an operator to a list, unless the list already contains it.
fn push_unique(operators: &mut Vec<OperatorId>, operator: OperatorId) {
    if !operators.contains(&operator) {
        operators.push(operator);
    }
}
