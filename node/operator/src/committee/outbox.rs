//! Own messages of duties other than votes and blocks. They are signed and published beside the committee's task, in their order, so that a vote
//! never waits for them. What has become useless while it waited is not signed: round changes would otherwise feed the overload that caused them.
//!
//! **Bound**: [`WAITING`] messages wait, and [`BURST`] are being sent. Beyond that the oldest is dropped, which the record of its duty says.

use std::collections::VecDeque;

use tokio::task::JoinHandle;
use types::Round;

use crate::committee::broadcast::{Broadcaster, Outgoing, Sent};
use crate::committee::early::MOST_VALIDATORS;
use crate::committee::run::RunId;
use crate::pool::Priority;

/// A registration and an exit of each validator of the largest committee, and room for its aggregators.
pub(crate) const WAITING: usize = 3 * MOST_VALIDATORS;
/// Messages that are published together. They wake this node's threads and those of its peers once, not once each.
const BURST: usize = 64;

/// The waiting messages of one committee.
pub(crate) struct Outbox {
    broadcaster: Broadcaster,
    waiting: VecDeque<Outgoing>,
    /// One burst at a time keeps the order.
    sending: Option<JoinHandle<Sent>>,
}

impl Outbox {
    pub(crate) const fn new(broadcaster: Broadcaster) -> Self {
        Self { broadcaster, waiting: VecDeque::new(), sending: None }
    }

    pub(crate) fn push(&mut self, message: Outgoing) {
        if self.waiting.len() >= WAITING
            && let Some(oldest) = self.waiting.pop_front()
        {
            self.broadcaster.note_unsent(&oldest);
        }
        self.waiting.push_back(message);
    }

    /// A duty has entered `round`. These duties' rounds end by the slot's clock, so the other operators have left the earlier ones too.
    pub(crate) fn drop_rounds_before(&mut self, id: RunId, round: Round) {
        self.waiting.retain(|one| one.id != id || one.round().is_none_or(|own| own >= round));
    }

    /// Drops the messages of a duty that was cancelled.
    pub(crate) fn drop_duty(&mut self, id: RunId) {
        self.waiting.retain(|one| one.id != id);
    }

    /// Sends nothing more of what it has.
    pub(crate) fn clear(&mut self) {
        self.waiting.clear();
        if let Some(sending) = self.sending.take() {
            sending.abort();
        }
    }

    /// Begins the next burst, unless one is under way.
    pub(crate) fn send(&mut self) {
        if self.sending.is_none() && !self.waiting.is_empty() {
            let burst = self.waiting.drain(..self.waiting.len().min(BURST)).collect();
            let broadcaster = self.broadcaster.clone();
            self.sending =
                Some(tokio::spawn(async move { broadcaster.broadcast(burst, Priority::Later).await }));
        }
    }

    /// Waits for the burst that is under way; `None` at once if there is none. A wait that is cancelled loses nothing.
    pub(crate) async fn sent(&mut self) -> Option<Sent> {
        let sent = self.sending.as_mut()?.await;
        self.sending = None;
        Some(sent.unwrap_or_default())
    }
}
