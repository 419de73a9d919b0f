//! Queues the outgoing messages of duties other than attestations and blocks. They are signed and published
//! outside the committee's task, so that an attestation never waits for them. Messages that become obsolete
//! in the queue are dropped unsigned. Overload causes round changes, and signing outdated ones would make it
//! worse.
//!
//! **Bound**: each of the four queues holds [`QUEUE_CAPACITY`] messages, and at most [`MAX_BURST`] are being
//! sent. A full queue drops its oldest message, and adds a warning to that duty's record.

use std::collections::VecDeque;
use std::sync::Arc;

use tokio::task::JoinHandle;
use types::Round;

use crate::committee::attestations::decided::DecidedAttestations;
use crate::committee::duties::deadlines::is_expired;
use crate::committee::messages::broadcast::{Broadcaster, MESSAGES_PER_JOB, OutgoingMsg, SignedMessages};
use crate::committee::messages::early::MAX_VALIDATORS;
use crate::committee::{Context, DutyId};
use crate::drops::DropReason;

/// Maximum number of messages in each outgoing queue. It allows two for every validator of the largest
/// committee: one registration or exit, and one aggregation message.
pub(crate) const QUEUE_CAPACITY: usize = 2 * MAX_VALIDATORS;
/// Maximum number of non-urgent messages (selection proofs and registrations) that are published in one
/// burst. A burst wakes the network threads of this node and its peers once, instead of once per message.
const MAX_BURST: usize = 64;

/// One committee's outgoing messages that wait to be signed and published.
pub(crate) struct Outbox {
    context: Arc<Context>,
    broadcaster: Broadcaster,
    decided: Arc<DecidedAttestations>,
    /// The queues in sending order, indexed by `Urgency::outbox_queue`.
    queues: [VecDeque<OutgoingMsg>; 4],
    /// The task that signs and publishes the current batch of messages. Only one runs at a time, which keeps
    /// the messages in order.
    sending: Option<JoinHandle<SignedMessages>>,
}

impl Outbox {
    pub(crate) fn new(
        context: Arc<Context>,
        broadcaster: Broadcaster,
        decided: Arc<DecidedAttestations>,
    ) -> Self {
        Self { context, broadcaster, decided, queues: Default::default(), sending: None }
    }

    /// Queues a message by its urgency. If that queue is full, its oldest message is dropped.
    pub(crate) fn push(&mut self, message: OutgoingMsg) {
        let queue = &mut self.queues[message.urgency.outbox_queue()];
        if queue.len() >= QUEUE_CAPACITY
            && let Some(oldest) = queue.pop_front()
        {
            oldest.record_dropped(&self.context);
            self.context.drops.add(DropReason::OutboxFull, 1);
        }
        queue.push_back(message);
    }

    /// Drops a duty's queued QBFT messages of rounds before `round`. The duties that use this queue time
    /// their rounds from the start of the slot. So the other operators have left those rounds too, and no
    /// longer need the messages.
    pub(crate) fn drop_rounds_before(&mut self, id: DutyId, round: Round) {
        let is_stale = |one: &OutgoingMsg| one.id == id && one.round().is_some_and(|own| own < round);
        let [urgent, _, lower_urgent, _] = &mut self.queues;
        drop_stale(urgent, &self.context, is_stale);
        drop_stale(lower_urgent, &self.context, is_stale);
    }

    /// Drops the messages of a duty that was cancelled.
    pub(crate) fn drop_duty_messages(&mut self, id: DutyId) {
        self.queues.iter_mut().for_each(|queue| queue.retain(|one| one.id != id));
    }

    /// Drops all queued messages, and aborts the sending of those already taken from the queues.
    pub(crate) fn clear(&mut self) {
        self.queues.iter_mut().for_each(VecDeque::clear);
        if let Some(sending) = self.sending.take() {
            sending.abort();
        }
    }

    /// Signs and publishes the next batch of queued messages, or waits for the batch in progress. Returns
    /// `None` if there is nothing to send. This method is cancel safe.
    pub(crate) async fn send_next_batch(&mut self) -> Option<SignedMessages> {
        if self.sending.is_none() && !self.queues.iter().all(VecDeque::is_empty) {
            // Let the committee finish attesting before we send other duties' messages. Our peers are
            // attesting at the same time, and verifying our messages would take CPU time from their
            // attestations. Meanwhile the messages stay queued, where they can still be dropped if they
            // become obsolete.
            self.decided.yield_to_attestations(self.context.clock.times().outbox_wait()).await;
            let (burst, broadcaster) = (self.take_next_batch(), self.broadcaster.clone());
            self.sending =
                (!burst.is_empty()).then(|| tokio::spawn(async move { broadcaster.broadcast(burst).await }));
        }
        let sent = self.sending.as_mut()?.await;
        self.sending = None;
        Some(sent.unwrap_or_default())
    }

    /// Takes the next batch of messages to send from the first non-empty queue, after dropping the messages
    /// of expired duties. Batches are small, because no message of a batch is published until all are signed.
    /// The exception is the queue of top-priority validators' non-urgent messages, which is sent in batches
    /// of up to [`MAX_BURST`].
    fn take_next_batch(&mut self) -> Vec<OutgoingMsg> {
        let (rules, now) = (&self.context.clock.rules().network, self.context.clock.slot());
        for queue in &mut self.queues {
            drop_stale(queue, &self.context, |one| is_expired(rules, one.id.role(), one.id.slot, now));
        }
        let limits = [MESSAGES_PER_JOB, MAX_BURST, MESSAGES_PER_JOB, MESSAGES_PER_JOB];
        let next = self.queues.iter_mut().zip(limits).find(|(queue, _)| !queue.is_empty());
        next.map(|(queue, most)| queue.drain(..queue.len().min(most)).collect()).unwrap_or_default()
    }
}

/// Drops the queued messages that match `is_stale`, and records each drop in the duty's record and in the
/// metrics.
fn drop_stale(queue: &mut VecDeque<OutgoingMsg>, context: &Context, is_stale: impl Fn(&OutgoingMsg) -> bool) {
    queue.retain(|one| {
        let is_stale = is_stale(one);
        if is_stale {
            one.record_dropped(context);
            context.drops.add(DropReason::OutboxLate, 1);
        }
        !is_stale
    });
}
