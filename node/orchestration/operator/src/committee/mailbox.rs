//! The events of a committee's task, and the bounded channel that carries them.
//!
//! **Bounds**: the mailbox holds [`MAILBOX_CAPACITY`] events. SSV messages cannot use the last [`RESERVED`]
//! entries, and each operator's messages are limited by [`QUOTA`]. A message that does not fit is dropped and
//! counted; the senders of other events wait for room.

use std::sync::Arc;

use duty::{BufferQuotas, Input, Quota};
use journal::StartCause;
use parking_lot::Mutex;
use tokio::sync::mpsc;

use types::{Round, SignedSsvMessage, Slot};

use crate::batching::slot_batcher::Reservation;
use crate::committee::gas_limit::follow::GasLimitEvent;
use crate::committee::messages::early::MAX_VALIDATORS;
use crate::committee::{DutyId, ScheduledDuty};

/// Maximum number of events in a committee's mailbox. It is enough for four operators to send one message per
/// validator of the largest allowed committee.
pub(crate) const MAILBOX_CAPACITY: usize = RESERVED + 4 * MAX_VALIDATORS;
/// Number of entries in a committee's mailbox that are reserved for new duties, results and timers; SSV
/// messages cannot use them. The scheduler serves all committees and waits when a mailbox is full, so
/// otherwise a message flood in one committee would stall them all.
pub(super) const RESERVED: usize = 128;
/// Limits the SSV messages that one operator may have queued in a committee's mailbox. The count limit allows
/// one message per validator of the largest allowed committee. The limit on their total bytes is the maximum
/// size of one SSV message.
pub(super) const QUOTA: Quota =
    Quota { messages: (MAILBOX_CAPACITY - RESERVED) / 4, bytes: SignedSsvMessage::MAX_SSZ_LEN };

/// An event for a committee's task.
pub(crate) enum CommitteeEvent {
    /// Creates the state of a slot's duties, without starting them.
    Prepare { slot: Slot, duties: Vec<ScheduledDuty> },
    /// Starts these prepared duties.
    Begin(Vec<DutyId>, StartTrigger),
    /// An SSV message that has passed gossip validation.
    Message { id: DutyId, message: SignedSsvMessage },
    /// The timer of a QBFT round has expired.
    Timeout { id: DutyId, round: Round },
    /// This QBFT round may be skipped now, if its leader still appears to be offline.
    MaySkip { id: DutyId, round: Round },
    /// A timer has fired for a block proposal duty, which must check again whether to skip its first QBFT
    /// round.
    RecheckBlock(DutyId),
    /// The block that our beacon node produced pays the wrong fee recipient, so we are requesting another
    /// block.
    BlockRequestedAgain(DutyId),
    /// All our beacon nodes have failed to build a block.
    BlockRequestFailed(DutyId),
    /// The result of an effect that ran in the background, as an input for the duty's runner.
    Answer { id: DutyId, input: Input },
    /// The recombined signatures of a committee duty. The reservation makes the next batch of beacon node
    /// submissions wait for them.
    BatchRecombined { id: DutyId, input: Input, reservation: Reservation },
    /// This node has found out which gas limit the other operators signed for a registration or proposer
    /// preferences, or has given up waiting for it.
    GasLimit { id: DutyId, event: GasLimitEvent },
    /// A new slot has begun, so the committee's task gives up its expired duties.
    Tick { slot: Slot },
    /// Removes a duty whose result is already on chain, or that was cancelled. Its outcome is already
    /// recorded.
    Done(DutyId),
    /// The committee is no longer in the registry: all its duties end.
    Leave,
}

/// The trigger that started a set of duties: the slot clock or a head event.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StartTrigger {
    pub cause: StartCause,
    pub head_event_unix_micros: Option<u64>,
    /// The beacon node that sent the head event.
    pub head_source: Option<beacon::NodeId>,
}

impl StartTrigger {
    /// A start by the slot clock, without a head event.
    pub(crate) const CLOCK: Self =
        Self { cause: StartCause::Clock, head_event_unix_micros: None, head_source: None };
}

/// Sends events to a committee's task. The task ends when the last clone is dropped.
#[derive(Clone)]
pub(crate) struct Mailbox {
    pub(super) events: mpsc::Sender<CommitteeEvent>,
    /// Counts each operator's queued messages, to enforce the limit [`QUOTA`].
    pub(super) quotas: Arc<Mutex<BufferQuotas>>,
}

impl Mailbox {
    pub(crate) fn new(events: mpsc::Sender<CommitteeEvent>) -> Self {
        Self { events, quotas: Arc::new(Mutex::new(BufferQuotas::per_operator(QUOTA))) }
    }

    /// Queues an SSV message for the committee's task without waiting. Returns `false` if the mailbox or the
    /// sending operator's quota is full. Any `full_data` that the message does not need is removed first.
    pub(crate) fn try_send_message(&self, id: DutyId, message: SignedSsvMessage) -> bool {
        let message = qbft::without_unused_full_data(message);
        if self.events.capacity() <= RESERVED {
            return false;
        }
        let Ok(permit) = self.events.try_reserve() else { return false };
        let is_within_quota = self.quotas.lock().try_reserve(&message);
        if is_within_quota {
            permit.send(CommitteeEvent::Message { id, message });
        }
        is_within_quota
    }

    /// Returns `true` if the committee's task has ended.
    pub(crate) fn is_closed(&self) -> bool {
        self.events.is_closed()
    }

    /// Queues an event, waiting for room if necessary. The event is dropped only if the task has ended.
    pub(crate) async fn send(&self, event: CommitteeEvent) {
        let _ = self.events.send(event).await;
    }

    /// Returns a handle that does not keep the committee's task alive.
    pub(super) fn downgrade(&self) -> WeakMailbox {
        WeakMailbox(self.events.downgrade())
    }
}

/// The mailbox handle of a committee's own timers and background tasks. It does not keep the committee's task
/// alive, and drops events once that task has ended.
#[derive(Clone)]
pub(crate) struct WeakMailbox(mpsc::WeakSender<CommitteeEvent>);

impl WeakMailbox {
    /// Queues an event, waiting for room if necessary.
    pub(crate) async fn send(&self, event: CommitteeEvent) {
        if let Some(events) = self.0.upgrade() {
            let _ = events.send(event).await;
        }
    }

    /// Queues an event if the mailbox has room, and drops it otherwise.
    pub(crate) fn try_send(&self, event: CommitteeEvent) {
        if let Some(events) = self.0.upgrade() {
            let _ = events.try_send(event);
        }
    }

    /// Queues the result of background work as an input for the runner of duty `id`.
    pub(crate) async fn send_input(&self, id: DutyId, input: Input) {
        self.send(CommitteeEvent::Answer { id, input }).await;
    }

    /// Returns `true` while the committee still has a [`Mailbox`], and so a running task.
    pub(crate) fn is_open(&self) -> bool {
        self.0.strong_count() > 0
    }
}
