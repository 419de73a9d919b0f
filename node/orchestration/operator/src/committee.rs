//! One task for each committee, which runs all duties of that committee.
//!
//! Duties, SSV messages, timers and the results of background work all arrive as events in the committee's
//! bounded [`mailbox`], and are handled one at a time. So the duty runners need no lock, and a slow committee
//! delays the others only by the bounded waits of [`attestations::batches`]. Each duty is a [`DutyRun`],
//! identified by the [`DutyId`] that its messages carry. Its runner (crate `duty`) does no I/O: it turns each
//! input into effects, which [`effects`] carries out in order.
//!
//! # The path of an attestation
//!
//! Attestations and sync committee messages together form the *committee duty*. A step marked with ↩ runs in
//! a background task, whose result returns through the mailbox as the runner's next input.
//!
//! | Step | File | What happens |
//! |---|---|---|
//! | 1 | `consensus/starts.rs` | The schedule records on disk that this node joins the consensus. |
//! | 2 | `duties/lifecycle.rs` | `Prepare` creates the run. `Begin` (head event or clock) starts it. |
//! | 3 | `duties/advance.rs` | Feeds each input to the runner, and each effect to `effects.rs`. |
//! | 4 ↩ | `attestations/fetch.rs` | Gets attestation data (`data.rs`) and the shares' watermarks. |
//! | 5 | `messages/broadcast.rs` | Signs and publishes QBFT messages. `consensus/timers.rs` ends rounds. |
//! | 6 ↩ | `signing/requests.rs` | Requests partial signatures for the decided beacon vote. |
//! | | `signing/signer/partials.rs` | Applies the guards and slashing protection, and signs. |
//! | 7 | `messages/broadcast.rs` | Publishes the partial signatures. |
//! | 8 ↩ | `signing/recombine.rs` | Recombines a quorum of them, and verifies the result (`recombiner.rs`). |
//! | 9 ↩ | `attestations/submit.rs` | Submits the attestations, and again (`resubmit.rs`). |
//! | 10 | `duties/outcomes.rs` | Records each validator's outcome. `duties/lifecycle.rs` removes the run. |
//!
//! Steps 4, 6, 8 and 9 are batched with other committees (`attestations/batches.rs`). The other operators'
//! messages enter in `duties/lifecycle.rs`, and wait in `messages/early.rs` if their duty is not prepared
//! yet.
//!
//! The other duties share steps 2, 3, 8 and 10. What is specific to them is in [`blocks`], [`aggregates`],
//! [`gas_limit`] and [`submit`].

pub(crate) mod aggregates;
pub(crate) mod attestations;
pub(crate) mod blocks;
pub(crate) mod consensus;
pub(crate) mod context;
pub(crate) mod duties;
pub(crate) mod effects;
pub(crate) mod gas_limit;
pub(crate) mod mailbox;
pub(crate) mod messages;
pub(crate) mod resubmit;
pub(crate) mod routes;
pub(crate) mod signing;
pub(crate) mod submit;
pub(crate) mod submitters;

use std::collections::BTreeMap;
use std::sync::Arc;

use duty::{BufferQuotas, FailureReason, Input};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use types::CommitteeId;

use crate::committee::gas_limit::follow::GasLimitFollower;
use crate::committee::mailbox::MAILBOX_CAPACITY;
use crate::committee::messages::broadcast::SignedMessages;
use crate::committee::messages::early::EarlyMessages;

pub(crate) use context::Context;
pub(crate) use duties::run::{DutyId, DutyRun, ScheduledDuty};
pub(crate) use effects::{EffectExecutor, InputOrigin};
pub(crate) use mailbox::{CommitteeEvent, Mailbox, StartTrigger, WeakMailbox};

/// Maximum number of events that a committee's task takes from its mailbox at once. It handles all of them
/// before it sends queued outgoing messages, so that those messages are published together.
const EVENT_BATCH_SIZE: usize = 64;

/// The state of the task that runs all duties of one SSV committee.
struct CommitteeTask {
    id: CommitteeId,
    context: Arc<Context>,
    interpreter: EffectExecutor,
    runs: BTreeMap<DutyId, DutyRun>,
    early: EarlyMessages,
    /// Counts how many messages from each operator are queued for this task. The [`Mailbox`] uses the counts
    /// to limit each sender.
    quotas: Arc<Mutex<BufferQuotas>>,
    gas: GasLimitFollower,
}

/// Spawns the task that runs an SSV committee's duties, and returns the handle for sending it events. If the
/// task panics, its duties end as failed.
pub(crate) fn spawn(id: CommitteeId, context: Arc<Context>) -> Mailbox {
    let (sender, events) = mpsc::channel(MAILBOX_CAPACITY);
    let mailbox = Mailbox::new(sender);
    let committee = CommitteeTask::new(id, Arc::clone(&context), &mailbox);
    let runtime = context.runtime.clone();
    runtime.spawn(async move {
        let task = tokio::spawn(committee.run(events));
        if task.await.is_err_and(|error| error.is_panic()) {
            tracing::error!(committee = %id, "committee task failed: this is a bug, please report it with the log");
            context.fail_all_duties(id, FailureReason::NodeStopped);
        }
    });
    mailbox
}

impl CommitteeTask {
    fn new(id: CommitteeId, context: Arc<Context>, mailbox: &Mailbox) -> Self {
        Self {
            id,
            interpreter: EffectExecutor::new(id, Arc::clone(&context), mailbox.downgrade()),
            context,
            runs: BTreeMap::new(),
            early: EarlyMessages::default(),
            quotas: Arc::clone(&mailbox.quotas),
            gas: GasLimitFollower::default(),
        }
    }

    /// The main loop of a committee's task. It sends queued outgoing messages and handles events, until the
    /// last [`Mailbox`] is dropped.
    async fn run(mut self, mut events: mpsc::Receiver<CommitteeEvent>) {
        let mut reason = FailureReason::NodeStopped;
        let mut batch = Vec::new();
        loop {
            tokio::select! {
                biased;
                Some(sent) = self.interpreter.outbox.send_next_batch() => self.loop_back_own_messages(sent).await,
                count = events.recv_many(&mut batch, EVENT_BATCH_SIZE) => if count == 0 { break },
            }
            if batch.iter().any(|event| matches!(event, CommitteeEvent::Leave)) {
                reason = FailureReason::CommitteeLeft;
            }
            self.handle_events(batch.drain(..)).await;
        }
        // The committee's task is ending, so fail its remaining duties. A `Leave` event (the committee left
        // the registry) already fails all duties, but a new one may have been created after that event.
        self.fail_all_duties(reason);
    }

    /// Handles the events in order, then logs the duties that failed meanwhile.
    async fn handle_events(&mut self, events: impl IntoIterator<Item = CommitteeEvent>) {
        for event in events {
            self.handle_event(event).await;
        }
        self.interpreter.failed.log(self.id, || self.context.may_log_warning(self.id));
    }

    /// Delivers this node's outgoing messages to its own duty runners, so that they count towards a quorum
    /// like other operators' messages.
    async fn loop_back_own_messages(&mut self, sent: SignedMessages) {
        for (id, message) in sent {
            self.feed_input(id, Input::Message(message)).await;
        }
    }

    /// Handles one event from the committee's mailbox.
    async fn handle_event(&mut self, event: CommitteeEvent) {
        match event {
            CommitteeEvent::Prepare { slot, duties } => self.prepare_duties(slot, duties).await,
            CommitteeEvent::Begin(ids, start) => {
                for id in ids {
                    self.begin_duty(id, start).await;
                }
            }
            CommitteeEvent::Message { id, message } => {
                self.quotas.lock().release(&message);
                self.receive_message(id, message).await;
            }
            CommitteeEvent::Timeout { id, round } => self.handle_round_timer(id, round).await,
            CommitteeEvent::MaySkip { id, round } => {
                let skip = self.runs.get(&id).and_then(|run| self.interpreter.skippable_round(run));
                if skip.is_some_and(|skip| skip.round == round) {
                    self.handle_timeout(id, round).await;
                }
            }
            CommitteeEvent::RecheckBlock(id) => {
                self.runs.entry(id).and_modify(|run| run.is_recheck_pending = false);
                self.drive_runner(id, None, InputOrigin::default()).await;
            }
            CommitteeEvent::BlockRequestedAgain(id) => {
                if let Some(watch) = self.runs.get_mut(&id).and_then(|run| run.block_watch.as_mut()) {
                    watch.record_first_build_time();
                }
            }
            CommitteeEvent::BlockRequestFailed(id) => {
                if let Some(watch) = self.runs.get_mut(&id).and_then(|run| run.block_watch.as_mut()) {
                    watch.record_failed_request();
                }
                self.drive_runner(id, None, InputOrigin::default()).await;
            }
            CommitteeEvent::Answer { id, input } => self.feed_input(id, input).await,
            CommitteeEvent::BatchRecombined { id, input, reservation } => {
                let origin = InputOrigin { submit_reservation: Some(&reservation), ..InputOrigin::default() };
                self.drive_runner(id, Some(input), origin).await;
            }
            CommitteeEvent::GasLimit { id, event } => self.handle_gas_limit_event(id, event).await,
            CommitteeEvent::Tick { slot } => self.handle_slot_tick(slot).await,
            CommitteeEvent::Done(id) => {
                self.interpreter.outbox.drop_duty_messages(id);
                self.remove_ended_duty(id);
            }
            CommitteeEvent::Leave => self.fail_all_duties(FailureReason::CommitteeLeft),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
