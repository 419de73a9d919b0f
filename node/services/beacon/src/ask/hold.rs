//! Delays attestation data requests to beacon nodes that lack the slot's block, once another has it.
//!
//! Asking has a side effect: Prysm up to 7.1.6 caches its first response of a slot, even if the block arrives
//! a moment later. So a node without the block is asked only once it announces it, or when the attestation
//! cannot wait any longer. An epoch's first block is the target: a node without it is not asked at all,
//! unless enough nodes lack it to agree among themselves.
//!
//! If the node that announced the block then fails, the others are asked when they would have been without
//! its event. A node that leaves calls unanswered is asked even if one response is enough: only a request
//! shows whether it gives data.

use crate::http::error::CallError;
use crate::http::event::NodeId;
use crate::node::Node;
use crate::node::supervise::Supervision;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use types::Slot;

/// Delays requests to nodes that lack a slot's block.
#[derive(Debug)]
pub(crate) struct Hold {
    slot: Slot,
    until: Instant,
    /// No node without the block is asked before this, whatever `sole` does.
    not_before: Instant,
    /// The node whose response is enough.
    sole: Option<NodeId>,
    /// A response without the block is useless.
    needs_block: bool,
    is_over: watch::Sender<bool>,
}

impl Hold {
    /// Delays until `until`, or until `sole` responds or fails.
    pub fn new(slot: Slot, until: Instant, sole: Option<NodeId>) -> Self {
        Self {
            slot,
            until,
            not_before: Instant::now(),
            sole,
            needs_block: false,
            is_over: watch::Sender::new(false),
        }
    }

    /// Delays at least until `not_before`.
    pub fn at_least_until(self, not_before: Instant) -> Self {
        Self { until: self.until.max(not_before), not_before, ..self }
    }

    /// Like `new`, but a node still without the block at `until` fails unasked, so that a retry can get a
    /// good response from it.
    pub fn for_target(slot: Slot, until: Instant) -> Self {
        Self { needs_block: true, ..Self::new(slot, until, None) }
    }

    /// Waits for the node's turn, then sends the request. If the response of `sole` suffices, the caller
    /// drops the others unsent.
    pub async fn ask<T>(
        &self,
        supervision: &Supervision,
        node: &Node,
        question: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let (mut told, mut is_over) = (node.told.subscribe(), self.is_over.subscribe());
        let lacks_block = || node.health().head_slot < Some(self.slot);
        let sole_has_ended = async {
            let _ = is_over.wait_for(|is_over| *is_over).await;
            sleep_until(self.not_before).await;
        };
        let is_held = self.sole.is_none() || node.unanswered().is_empty();
        if is_held && lacks_block() && Instant::now() < self.until {
            tokio::select! {
                () = supervision.poll_head(node, self.slot), if self.sole.is_none() => {}
                _ = told.wait_for(|head| *head >= Some(self.slot)) => {}
                () = sole_has_ended => {}
                () = sleep_until(self.until) => {}
            }
        }
        if self.needs_block && lacks_block() && node.health().verified_head().is_some() {
            return Err(CallError::LacksTarget);
        }
        let answer = question.await;
        if self.sole == Some(node.id) {
            self.is_over.send_replace(true);
        }
        answer
    }
}
