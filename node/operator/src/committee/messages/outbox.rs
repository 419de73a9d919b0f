//! Own messages of duties other than votes and blocks. They are signed and published beside the committee's task, so that a vote never waits for
//! them. What has become useless while it waited is not signed: round changes would otherwise feed the overload that caused them.
//!
//! **Bound**: [`QUEUE_CAPACITY`] messages wait in each of four queues, and [`MAX_BURST`] are being sent. Beyond that the oldest is dropped, which the record
//! of its duty says.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinHandle;
use types::Round;

use crate::committee::attestations::decided::DecidedAttestations;
use crate::committee::duties::deadlines::is_over;
use crate::committee::messages::broadcast::{Broadcaster, MESSAGES_PER_JOB, Outgoing, Sent};
use crate::committee::messages::early::MAX_VALIDATORS;
use crate::committee::{Context, RunId};
use crate::drops::DropReason;
use crate::pool::Priority;
use crate::state::ranks::Rank;

/// A registration or an exit of each validator of the largest committee, and room for its aggregators.
pub(crate) const QUEUE_CAPACITY: usize = 2 * MAX_VALIDATORS;
/// Selection proofs and registrations that are published together. They wake this node's threads and those of its peers once, not once each.
const MAX_BURST: usize = 64;
/// The part of a slot for which these messages give way to a vote that has begun: 1.5 s at 12 s, less than one of their rounds.
const YIELD_SLOT_DIVISOR: u64 = 8;

/// The waiting messages of one committee.
pub(crate) struct Outbox {
    context: Arc<Context>,
    broadcaster: Broadcaster,
    decided: Arc<DecidedAttestations>,
    /// In the order in which they are emptied. First consensus and what follows it, exits and preferences. Then what can wait: an overloaded node
    /// finishes aggregates before it begins new ones. Then the same two of lower ranks.
    queues: [VecDeque<Outgoing>; 4],
    /// One burst at a time keeps the order.
    sending: Option<JoinHandle<Sent>>,
}

impl Outbox {
    pub(crate) fn new(
        context: Arc<Context>,
        broadcaster: Broadcaster,
        decided: Arc<DecidedAttestations>,
    ) -> Self {
        Self { context, broadcaster, decided, queues: Default::default(), sending: None }
    }

    pub(crate) fn push(&mut self, message: Outgoing) {
        let [prompt, patient, lower_prompt, lower_patient] = &mut self.queues;
        let queue = match (message.rank == Rank::Established, message.can_wait) {
            (true, false) => prompt,
            (true, true) => patient,
            (false, false) => lower_prompt,
            (false, true) => lower_patient,
        };
        if queue.len() >= QUEUE_CAPACITY
            && let Some(oldest) = queue.pop_front()
        {
            oldest.note_unsent(&self.context);
            self.context.drops.count(DropReason::OutboxFull, 1);
        }
        queue.push_back(message);
    }

    /// A duty has entered `round`. These duties' rounds end by the slot's clock, so the other operators have left the earlier ones too.
    pub(crate) fn drop_rounds_before(&mut self, id: RunId, round: Round) {
        let is_stale = |one: &Outgoing| one.id == id && one.round().is_some_and(|own| own < round);
        let [prompt, _, lower_prompt, _] = &mut self.queues;
        give_up(prompt, &self.context, is_stale);
        give_up(lower_prompt, &self.context, is_stale);
    }

    /// Drops the messages of a duty that was cancelled.
    pub(crate) fn drop_duty(&mut self, id: RunId) {
        self.queues.iter_mut().for_each(|queue| queue.retain(|one| one.id != id));
    }

    /// Sends nothing more of what it has.
    pub(crate) fn clear(&mut self) {
        self.queues.iter_mut().for_each(VecDeque::clear);
        if let Some(sending) = self.sending.take() {
            sending.abort();
        }
    }

    /// Sends the next burst, or waits for the one that is under way; `None` if there is nothing to send. A call that is cancelled loses nothing.
    pub(crate) async fn send(&mut self) -> Option<Sent> {
        if self.sending.is_none() && !self.queues.iter().all(VecDeque::is_empty) {
            // Each message is work for the peers too, who vote at the same moment. Until then it stays where it can still be dropped.
            let slot_millis = self.context.clock.rules().network.slot_millis();
            self.decided.yield_to_attestations(Duration::from_millis(slot_millis / YIELD_SLOT_DIVISOR)).await;
            let (burst, broadcaster) = (self.next_burst(), self.broadcaster.clone());
            self.sending = (!burst.is_empty())
                .then(|| tokio::spawn(async move { broadcaster.broadcast(burst, Priority::Later).await }));
        }
        let sent = self.sending.as_mut()?.await;
        self.sending = None;
        Some(sent.unwrap_or_default())
    }

    /// Nothing is published before its whole burst is signed, so a burst is short unless it can wait and holds up no better rank.
    fn next_burst(&mut self) -> Vec<Outgoing> {
        let (rules, now) = (&self.context.clock.rules().network, self.context.clock.slot());
        for queue in &mut self.queues {
            give_up(queue, &self.context, |one| is_over(rules, one.id.role(), one.id.slot, now));
        }
        let next = self
            .queues
            .iter_mut()
            .zip([MESSAGES_PER_JOB, MAX_BURST, MESSAGES_PER_JOB, MESSAGES_PER_JOB])
            .find(|(queue, _)| !queue.is_empty());
        next.map(|(queue, most)| queue.drain(..queue.len().min(most)).collect()).unwrap_or_default()
    }
}

fn give_up(queue: &mut VecDeque<Outgoing>, context: &Context, is_stale: impl Fn(&Outgoing) -> bool) {
    queue.retain(|one| {
        let is_stale = is_stale(one);
        if is_stale {
            one.note_unsent(context);
            context.drops.count(DropReason::OutboxLate, 1);
        }
        !is_stale
    });
}
