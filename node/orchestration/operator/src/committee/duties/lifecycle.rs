//! The life of a duty in its committee's task: it is prepared, begins, receives messages, and ends or
//! expires.

use std::collections::btree_map::Entry;
use std::sync::Arc;

use duty::{DutyEnd, FailureReason, Input};
use types::{RunnerRole, SignedSsvMessage, Slot};

use crate::committee::blocks::watch::ProposalMonitor;
use crate::committee::duties::deadlines;
use crate::committee::{CommitteeTask, DutyId, DutyRun, InputOrigin, ScheduledDuty, StartTrigger};
use crate::drops::DropReason;

impl CommitteeTask {
    /// Registers these duties with the committee's task without starting them, and delivers the messages that
    /// arrived for them early. A duty that is already registered is updated.
    pub(crate) async fn prepare_duties(&mut self, slot: Slot, duties: Vec<ScheduledDuty>) {
        for assignment in duties {
            let mut run = DutyRun::new(self.id, assignment);
            if run.id.role() == RunnerRole::Proposer {
                run.block_watch =
                    ProposalMonitor::new(&self.context, run.scope, run.id.message_id.validator_key())
                        .map(Box::new);
            }
            match self.runs.entry(run.id) {
                Entry::Vacant(entry) => {
                    entry.insert(run);
                }
                Entry::Occupied(mut entry) => entry.get_mut().duty.update_after_reorg(&run.duty),
            }
        }
        for (id, message) in self.early.take_for_created_duties(slot, |id| self.runs.contains_key(id)) {
            self.feed_input(id, Input::Message(message)).await;
        }
    }

    /// Starts a duty that [`Self::prepare_duties`] has registered, and records what triggered the start.
    pub(crate) async fn begin_duty(&mut self, id: DutyId, start: StartTrigger) {
        let Some(run) = self.runs.get(&id) else { return };
        self.context.record_duty_start(run.scope, start);
        if run.duty.gas_limit_votes.is_some() {
            self.begin_with_gas_limit_votes(id).await;
        } else {
            let origin = InputOrigin { head_source: start.head_source, ..InputOrigin::default() };
            self.drive_runner(id, Some(Input::Begin), origin).await;
        }
    }

    /// Feeds a message from the network to its duty, or buffers it if that duty has not been created yet.
    pub(crate) async fn receive_message(&mut self, id: DutyId, message: SignedSsvMessage) {
        let micros = self.context.micros_into_slot(id.slot);
        self.context.ledger.record_message(id.slot, self.id, &message, micros);
        self.interpreter.exits.on_partial_received(&id);
        if let Some(has_gas_votes) = self.runs.get(&id).map(|run| run.duty.gas_limit_votes.is_some()) {
            self.feed_input(id, Input::Message(message)).await;
            if has_gas_votes {
                self.act_on_gas_limit_votes(id).await;
            }
        } else if !self.early.buffer(id, message, self.context.clock.slot()) {
            self.context.drops.add(DropReason::TooManyEarly, 1);
        }
    }

    /// Does the work of each new slot: reports late committee duties, gives up expired duties, drops stale
    /// buffered messages, and resends our partial signatures of exits and proposer preferences where due.
    pub(crate) async fn handle_slot_tick(&mut self, slot: Slot) {
        let rules = Arc::clone(&self.context.clock.rules().network);
        // This function runs a third into each slot, but the scheduler may skip slots. So look for overdue
        // duties in all earlier slots, not only the previous one.
        for run in self.runs.values_mut().filter(|run| run.id.slot < slot) {
            if let Some(reason) = run.take_delay_reason() {
                self.context.report_duty_health(run, DutyEnd::Failed(reason));
            }
        }
        let is_over = |id: &&DutyId| deadlines::is_expired(&rules, id.role(), id.slot, slot);
        for id in self.runs.keys().filter(is_over).copied().collect::<Vec<_>>() {
            self.feed_input(id, Input::GiveUp).await;
        }
        // All duties up to this slot have been created, so the messages still buffered for those slots belong
        // to no duty.
        let _unclaimed = self.early.take_for_created_duties(slot, |_| false);
        self.early.prune_before_slot(slot.saturating_sub(rules.slots_per_epoch()));
        self.resend_due_exit();
        self.retry_preferences(slot);
    }

    /// Removes the state (`DutyRun`) of a duty that has ended, and writes the duty's records to disk.
    pub(crate) fn remove_ended_duty(&mut self, id: DutyId) {
        if let Some(mut run) = self.runs.remove(&id) {
            run.record_proposed_blocks();
            self.context.drops.add(DropReason::TooManyWaiting, run.duty.runner.dropped_messages());
            if id.role() == RunnerRole::Committee {
                self.interpreter.decided.mark_finished(id.slot);
            }
            self.early.mark_duty_ended(id);
            self.context.journal.queue_write(id.slot, self.id);
        }
    }

    /// Ends all of this committee's duties as failed with `reason`, such as a shutdown. Each runner's own
    /// failure reason is not used: it names what the runner was waiting for, and would wrongly blame other
    /// operators or the beacon nodes.
    pub(crate) fn fail_all_duties(&mut self, reason: FailureReason) {
        self.interpreter.outbox.clear();
        let count = self.runs.len();
        if count > 0 {
            tracing::info!(committee = %self.id, count, %reason, "aborting running duties");
        }
        for (id, run) in std::mem::take(&mut self.runs) {
            self.context.drops.add(DropReason::TooManyWaiting, run.duty.runner.dropped_messages());
            self.early.mark_duty_ended(id);
        }
        self.context.fail_all_duties(self.id, reason);
    }
}
