//! One committee, one task, one bounded mailbox.
//!
//! Everything that happens to a committee comes through its mailbox, in order: the duties of its slots, the messages of its
//! operators, timers, and the answers to what its machines asked for. Only its own messages come back another way, most by the [`outbox`]. So the machines need no lock, and what one committee
//! waits for delays no other, but for the bounded waits of [`vote_batches`]. Each duty has a name, which its messages carry ([`RunId`]): the committee's vote, its aggregation, and
//! those of single validators run side by side.
//!
//! **Bounds**: the mailbox holds [`MAILBOX_CAPACITY`] events, the last [`RESERVED`] places of which are not for messages, and of one operator's messages a
//! [`QUOTA`]; a message that finds no place is dropped and counted, answers and duties wait for one. Messages of duties that are not prepared yet (peers' clocks are a little ahead of ours)
//! are held ([`EarlyMessages`]); what finds no place there is dropped and counted. Finished duties leave at once, unfinished ones when they expire.

pub(crate) mod attestations;
pub(crate) mod blocks;
pub(crate) mod consensus;
pub(crate) mod context;
pub(crate) mod duties;
pub(crate) mod effects;
pub(crate) mod fetch;
pub(crate) mod gas_limit;
pub(crate) mod messages;
pub(crate) mod routes;
pub(crate) mod signing;
pub(crate) mod submit;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use duty::collector::SignatureId;
use duty::{Effect, End, FailureReason, Input, Quota, Quotas, Warning};
use journal::StartCause;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::TrySendError;
use types::{CommitteeId, Round, RunnerRole, SignedSsvMessage, Slot};

use crate::batching::slot_batcher::Reservation;
use crate::clock::unix_micros;
use crate::committee::blocks::watch::BlockWatch;
use crate::committee::context::Context;
use crate::committee::duties::deferrable::can_wait;
use crate::committee::duties::outcomes::FailedDuties;
use crate::committee::duties::run::{Assignment, Run, RunId};
use crate::committee::duties::{deadlines, run};
use crate::committee::effects::Interpreter;
use crate::committee::gas_limit::follow::{GasFollowing, GasLimitEvent};
use crate::committee::messages::broadcast::{Outgoing, Sent};
use crate::committee::messages::early::{EarlyMessages, MAX_VALIDATORS};
use crate::committee::messages::unfinished_exits::UnfinishedExits;
use crate::drops::DropReason;

/// Events a committee's mailbox holds: four operators may send a message for each validator of the largest committee at once.
pub(crate) const MAILBOX_CAPACITY: usize = RESERVED + 4 * MAX_VALIDATORS;
/// Places of it that messages leave free: duties, answers and timers must find one, or one committee's flood would hold up the schedule of all.
const RESERVED: usize = 128;
/// What lies in it of one operator: a message for each validator, and as many bytes as one message can have.
const QUOTA: Quota =
    Quota { messages: (MAILBOX_CAPACITY - RESERVED) / 4, bytes: SignedSsvMessage::MAX_SSZ_LEN };

/// Events that are taken from the mailbox at once. Their messages that can wait are sent in one burst.
const BATCH: usize = 64;

/// What comes into a committee's mailbox.
pub(crate) enum CommitteeEvent {
    /// All duties of a slot, not yet begun.
    Prepare { slot: Slot, duties: Vec<Assignment> },
    /// Duties may start.
    Begin(Vec<RunId>, Start),
    /// An accepted message.
    Message { id: RunId, message: SignedSsvMessage },
    /// A round timer ran out.
    Timeout { id: RunId, round: Round },
    /// The round of a silent leader may be left now, if it is still silent.
    MaySkip { id: RunId, round: Round },
    /// Time has passed in a block's first round.
    RecheckBlock(RunId),
    /// The own block pays a stranger, and is asked for again.
    BlockRequestedAgain(RunId),
    /// The answer to an effect.
    Answer { id: RunId, input: Input },
    /// The same with whole signatures of a vote, whose submission other committees wait for.
    AttestationsRecombined { id: RunId, input: Input, place: Reservation },
    /// For a duty that follows the committee's gas limit.
    GasLimit { id: RunId, news: GasLimitEvent },
    /// A new slot: expired duties end.
    Tick { slot: Slot },
    /// The chain has what this duty was for, or it was cancelled: it ends, and its record has its outcome.
    Done(RunId),
    /// The committee is gone: everything ends.
    Leave,
}

/// What made duties start.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Start {
    pub cause: StartCause,
    pub head_event_unix_micros: Option<u64>,
    pub head_source: Option<beacon::NodeId>,
}

impl Start {
    /// By the clock.
    pub(crate) const CLOCK: Self =
        Self { cause: StartCause::Clock, head_event_unix_micros: None, head_source: None };
}

/// The way to a committee's task. The task ends when the last of these is gone.
#[derive(Clone)]
pub(crate) struct Mailbox {
    events: mpsc::Sender<CommitteeEvent>,
    unread: Unread,
}

/// Whose messages lie in the mailbox.
#[derive(Clone)]
struct Unread(Arc<Mutex<Quotas>>);

impl Unread {
    fn quotas(&self) -> MutexGuard<'_, Quotas> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Mailbox {
    pub(crate) fn new(events: mpsc::Sender<CommitteeEvent>) -> Self {
        Self { events, unread: Unread(Arc::new(Mutex::new(Quotas::of(QUOTA)))) }
    }

    /// Brings a message, without full data that mean nothing; false if there is no place for it.
    pub(crate) fn offer(&self, id: RunId, message: SignedSsvMessage) -> bool {
        let message = qbft::without_unused_full_data(message);
        if self.events.capacity() <= RESERVED || !self.unread.quotas().take(&message) {
            return false;
        }
        match self.events.try_send(CommitteeEvent::Message { id, message }) {
            Ok(()) => true,
            Err(TrySendError::Full(event) | TrySendError::Closed(event)) => {
                if let CommitteeEvent::Message { message, .. } = event {
                    self.unread.quotas().give_back(&message);
                }
                false
            }
        }
    }

    /// Whether nobody reads the events any more.
    pub(crate) fn is_closed(&self) -> bool {
        self.events.is_closed()
    }

    /// Brings an event that must not be lost. Nobody reads it any more when the committee's task has ended.
    pub(crate) async fn send(&self, event: CommitteeEvent) {
        let _ = self.events.send(event).await;
    }
}

struct Committee {
    id: CommitteeId,
    context: Arc<Context>,
    interpreter: Interpreter,
    runs: BTreeMap<RunId, Run>,
    early: EarlyMessages,
    exits: UnfinishedExits,
    unread: Unread,
    failed: FailedDuties,
    gas: GasFollowing,
}

/// Starts the task of a committee.
pub(crate) fn spawn(id: CommitteeId, context: Arc<Context>) -> Mailbox {
    let (sender, events) = mpsc::channel(MAILBOX_CAPACITY);
    let mailbox = Mailbox::new(sender);
    let committee = Committee::new(id, Arc::clone(&context), &mailbox);
    let runtime = context.runtime.clone();
    runtime.spawn(async move {
        let task = tokio::spawn(committee.run(events));
        if task.await.is_err_and(|error| error.is_panic()) {
            tracing::error!(committee = %id, "committee task failed: this is a bug, please report it with the log");
            context.end_all(id, FailureReason::NodeStopped);
        }
    });
    mailbox
}

impl Committee {
    fn new(id: CommitteeId, context: Arc<Context>, mailbox: &Mailbox) -> Self {
        // The interpreter's own copy must not keep the task alive.
        let interpreter = Interpreter::new(id, Arc::clone(&context), mailbox.events.downgrade());
        let (early, unread) = (EarlyMessages::default(), mailbox.unread.clone());
        Self {
            id,
            context,
            interpreter,
            runs: BTreeMap::new(),
            early,
            exits: UnfinishedExits::default(),
            unread,
            failed: FailedDuties::default(),
            gas: GasFollowing::new(mailbox.events.downgrade()),
        }
    }

    async fn run(mut self, mut events: mpsc::Receiver<CommitteeEvent>) {
        let mut reason = FailureReason::NodeStopped;
        let mut batch = Vec::new();
        loop {
            tokio::select! {
                biased;
                Some(sent) = self.interpreter.outbox.send() => self.receive_sent(sent).await,
                count = events.recv_many(&mut batch, BATCH) => if count == 0 { break },
            }
            if batch.iter().any(|event| matches!(event, CommitteeEvent::Leave)) {
                reason = FailureReason::CommitteeLeft;
            }
            self.handle_all(batch.drain(..)).await;
        }
        // A duty that was prepared while its committee left has nobody else to end it.
        self.end_all(reason);
    }

    async fn handle_all(&mut self, events: impl IntoIterator<Item = CommitteeEvent>) {
        for event in events {
            self.handle(event).await;
        }
        self.failed.log(self.id, || self.context.may_warn_about(self.id));
    }

    async fn receive_sent(&mut self, sent: Sent) {
        for (id, message) in sent {
            self.feed(id, Input::Message(message)).await;
        }
    }

    async fn handle(&mut self, event: CommitteeEvent) {
        match event {
            CommitteeEvent::Prepare { slot, duties } => self.prepare(slot, duties).await,
            CommitteeEvent::Begin(ids, start) => {
                for id in ids {
                    self.begin(id, start).await;
                }
            }
            CommitteeEvent::Message { id, message } => {
                self.unread.quotas().give_back(&message);
                self.message(id, message).await;
            }
            CommitteeEvent::Timeout { id, round } => self.time_out(id, round).await,
            CommitteeEvent::MaySkip { id, round } => {
                let run = self.runs.get(&id);
                if run.and_then(|run| self.interpreter.skippable(run)).is_some_and(|skip| skip.round == round)
                {
                    self.time_out(id, round).await;
                }
            }
            CommitteeEvent::RecheckBlock(id) => {
                if let Some(run) = self.runs.get_mut(&id) {
                    run.is_recheck_pending = false;
                }
                self.advance(id, None).await;
            }
            CommitteeEvent::BlockRequestedAgain(id) => {
                if let Some(watch) = self.runs.get_mut(&id).and_then(|run| run.block_watch.as_mut()) {
                    watch.note_first_built();
                }
            }
            CommitteeEvent::Answer { id, input } => self.feed(id, input).await,
            CommitteeEvent::AttestationsRecombined { id, input, place } => {
                self.interpreter.submitting = Some(place);
                self.feed(id, input).await;
                self.interpreter.submitting = None;
            }
            CommitteeEvent::GasLimit { id, news } => self.hear_gas_news(id, news).await,
            CommitteeEvent::Tick { slot } => self.tick(slot).await,
            CommitteeEvent::Done(id) => {
                self.interpreter.outbox.drop_duty(id);
                self.leave(id);
            }
            CommitteeEvent::Leave => self.end_all(FailureReason::CommitteeLeft),
        }
    }

    /// Ends everything where it stands. The machines are not asked: they would name what they were waiting for, and blame peers or
    /// beacon nodes for it.
    fn end_all(&mut self, reason: FailureReason) {
        self.interpreter.outbox.clear();
        let count = self.runs.len();
        if count > 0 {
            tracing::info!(committee = %self.id, count, %reason, "aborting running duties");
        }
        for (id, run) in std::mem::take(&mut self.runs) {
            self.context.drops.count(DropReason::TooManyWaiting, run.dropped_messages());
            self.early.note_ended(id);
        }
        self.context.end_all(self.id, reason);
    }

    async fn prepare(&mut self, slot: Slot, duties: Vec<Assignment>) {
        for assignment in duties {
            let mut run = Run::new(self.id, assignment);
            if run.id.role() == RunnerRole::Proposer {
                run.block_watch =
                    BlockWatch::new(&self.context, run.scope, run.id.message_id.validator_key())
                        .map(Box::new);
            }
            match self.runs.entry(run.id) {
                Entry::Vacant(place) => {
                    place.insert(run);
                }
                Entry::Occupied(mut place) => place.get_mut().renew(&run),
            }
        }
        for (id, message) in self.early.take(slot, |id| self.runs.contains_key(id)) {
            self.feed(id, Input::Message(message)).await;
        }
    }

    async fn begin(&mut self, id: RunId, start: Start) {
        if let Some(run) = self.runs.get_mut(&id) {
            run.head_source = start.head_source;
            let (ledger, clock) = (&self.context.ledger, &self.context.clock);
            run::note_start(ledger, clock, run.scope, start.cause, start.head_event_unix_micros);
            // The start waits for the write that records it. Registrations come by the thousand, and nobody waits for them.
            if id.role() != RunnerRole::ValidatorRegistration {
                let so_far = Duration::from_micros(clock.micros_into(id.slot, unix_micros()));
                self.context.note_signing_times(run.scope, so_far);
            }
            if self.context.guards.clock().is_off {
                ledger.update_records(run.scope, |record| run::warn(record, Warning::ClockOff));
            }
        }
        self.begin_or_wait(id).await;
    }

    async fn message(&mut self, id: RunId, message: SignedSsvMessage) {
        let micros = self.context.clock.micros_into(id.slot, unix_micros());
        self.context.ledger.record_message(id.slot, self.id, &message, micros);
        self.exits.heard(&id);
        if self.runs.contains_key(&id) {
            self.feed(id, Input::Message(message)).await;
            return self.read_gas_poll(id).await;
        }
        if !self.early.keep(id, message, self.context.clock.slot()) {
            self.context.drops.count(DropReason::TooManyEarly, 1);
        }
    }

    /// A duty stays in its last round: nobody would follow it further, and the others may still come. One that has expired stays in its round
    /// until the tick ends it, since further rounds of contributions would fall among the next slot's votes.
    async fn time_out(&mut self, id: RunId, round: Round) {
        let (clock, rules) = (&self.context.clock, self.context.clock.rules());
        let is_last = round.next() >= deadlines::cut_off(rules, id.role(), id.slot);
        let Some(run) = self.runs.get_mut(&id).filter(|_| !is_last) else { return };
        if deadlines::is_over(&rules.network, id.role(), id.slot, clock.slot()) {
            // The clock may have jumped, and come back.
            self.interpreter
                .tell_after(rules.network.timeouts.quick_ms, CommitteeEvent::Timeout { id, round });
        } else if run.block_watch.as_mut().is_some_and(|watch| watch.intercept_timeout()) {
            self.advance(id, None).await;
        } else {
            self.feed(id, Input::Timeout { round }).await;
        }
    }

    async fn tick(&mut self, slot: Slot) {
        let rules = Arc::clone(&self.context.clock.rules().network);
        // Ticks come a third into the slot, and may skip slots.
        for run in self.runs.values_mut().filter(|run| run.id.slot < slot) {
            if let Some(reason) = run.take_delay_reason() {
                self.context.record_run_result(run, End::Failed(reason));
            }
        }
        let is_over = |id: &&RunId| deadlines::is_over(&rules, id.role(), id.slot, slot);
        for id in self.runs.keys().filter(is_over).copied().collect::<Vec<_>>() {
            self.feed(id, Input::GiveUp).await;
        }
        // What was to be prepared up to this slot is prepared.
        let _nobodys = self.early.take(slot, |_| false);
        self.early.drop_before(slot.saturating_sub(rules.slots_per_epoch()));
        self.repeat_exits();
    }

    fn repeat_exits(&mut self) {
        let is_wanted = |id: &RunId| {
            let request = vault::PendingExit { slot: id.slot, validator: id.message_id.validator_key() };
            self.runs.contains_key(id) && self.context.exits.is_pending(request)
        };
        if let Some((id, message)) = self.exits.due(is_wanted)
            && self.context.exits.claim_repetition()
        {
            self.exits.sent(id, message.clone());
            if let Some(run) = self.runs.get(&id) {
                self.interpreter.outbox.push(Outgoing::of(run, message, true));
            }
        }
    }

    /// Feeds a machine, and then whatever its effects answer at once.
    async fn feed(&mut self, id: RunId, input: Input) {
        self.advance(id, Some(input)).await;
    }

    /// The same, also for what follows without an input.
    async fn advance(&mut self, id: RunId, input: Option<Input>) {
        let Some(run) = self.runs.get_mut(&id) else { return };
        let (mut inputs, mut has_news) = (VecDeque::from_iter(input), false);
        while let Some(input) = self.interpreter.next_input(run, &mut inputs) {
            let is_patient = matches!(input, Input::Signed { stage, .. } if can_wait(id.role(), stage));
            self.interpreter.note_bad_signatures(id.slot, &input, &run.lower_ranked);
            let step = run.step(input);
            if let Some(refusal) = &step.refusal {
                tracing::debug!(slot = %id.slot, role = ?id.role(), committee = %self.id, %refusal, "input refused");
            }
            for effect in step.effects {
                run::note_effect(&self.context.ledger, &self.context.clock, run.scope, &effect);
                log_outcome(id.slot, self.id, &effect);
                if let Effect::Ended(outcome) = &effect {
                    if let End::Failed(reason) = outcome.end {
                        self.failed.add(id.slot, id.role(), reason, outcome.validator);
                    }
                    if run.take_first_result(outcome.end) {
                        self.context.precedence.end(id.slot, self.id);
                        self.context.record_run_result(run, outcome.end);
                    }
                }
                has_news |= run.is_sign_only() && matches!(effect, Effect::Ended(_));
                if id.role() == RunnerRole::VoluntaryExit
                    && let Effect::Broadcast(message) = &effect
                {
                    self.exits.sent(id, message.clone());
                } else if matches!(effect, Effect::Submit(_)) {
                    self.exits.finished(&id);
                }
                if is_patient && let Effect::Broadcast(message) = effect {
                    self.interpreter.outbox.push(Outgoing::of(run, message, true));
                } else {
                    inputs.extend(self.interpreter.carry_out(run, effect).await);
                }
            }
        }
        if run.has_ended() && !run.is_signing {
            self.leave(id);
        } else if has_news || run.has_ended() {
            self.context.journal.write(id.slot, self.id);
        }
    }

    /// A duty that has its outcome leaves.
    fn leave(&mut self, id: RunId) {
        if let Some(mut run) = self.runs.remove(&id) {
            run.report_blocks();
            self.context.drops.count(DropReason::TooManyWaiting, run.dropped_messages());
            if id.role() == RunnerRole::Committee {
                self.interpreter.decided().end(id.slot);
            }
            self.early.note_ended(id);
            self.context.journal.write(id.slot, self.id);
        }
    }
}

fn log_outcome(slot: Slot, committee: CommitteeId, effect: &Effect) {
    match effect {
        Effect::Ended(outcome) => match outcome.end {
            End::Submitted => {
                tracing::debug!(%slot, validator = %outcome.validator, role = ?outcome.role, "duty submitted");
            }
            End::NotSelected => {
                tracing::trace!(%slot, validator = %outcome.validator, role = ?outcome.role, "not selected");
            }
            End::Failed(reason) => {
                tracing::debug!(%slot, validator = %outcome.validator, role = ?outcome.role, %reason, "not submitted");
            }
        },
        Effect::BadPartialSignature { operator, validator } => {
            tracing::warn!(%slot, %committee, %operator, %validator, "invalid partial signature from an operator");
        }
        Effect::Disagrees { operator, id: SignatureId { validator, root } } => {
            tracing::warn!(%slot, %committee, %operator, %validator, %root, "pre-consensus root mismatch with another operator");
        }
        Effect::BeginConsensus
        | Effect::FetchAttestationData
        | Effect::Fetch(_)
        | Effect::FetchPayloadAttestationData
        | Effect::ArmTimer { .. }
        | Effect::Broadcast(_)
        | Effect::PublishDecided(_)
        | Effect::SignCommitteeDuty(_)
        | Effect::Sign(_)
        | Effect::Recombine { .. }
        | Effect::SubmitCommitteeDuty(_)
        | Effect::Submit(_)
        | Effect::Reached(_) => {}
    }
}

#[cfg(test)]
pub(crate) mod tests;
