//! When each node is asked for attestation data, after one of them has told of the slot's block.
//!
//! The question has an effect: Prysm up to 7.1.6 keeps its first answer of a slot for every caller, also when the block comes a moment later.
//! So a node that lacks the block is asked only when it has told of it, or when the vote cannot do without it any longer. The first block of an
//! epoch is the target: a node that lacks it is not asked at all, unless enough nodes lack it to agree among themselves.

use crate::http::call::Call;
use crate::http::error::CallError;
use crate::http::event::NodeId;
use crate::node::Node;
use crate::node::supervise::Supervision;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};
use types::Slot;

/// Holds back the nodes that lack the block of one slot.
#[derive(Debug)]
pub(crate) struct Hold {
    slot: Slot,
    until: Instant,
    /// The node whose answer alone would do.
    sole: Option<NodeId>,
    /// Without the block an answer is of no use.
    needs_block: bool,
    is_over: watch::Sender<bool>,
}

impl Hold {
    /// Until this moment, or until `sole` has answered or failed.
    pub fn new(slot: Slot, until: Instant, sole: Option<NodeId>) -> Self {
        Self { slot, until, sole, needs_block: false, is_over: watch::Sender::new(false) }
    }

    /// A node that still lacks the block at this moment fails without a question, so that the next attempt can get a good answer of it.
    pub fn for_target(slot: Slot, until: Instant) -> Self {
        Self { needs_block: true, ..Self::new(slot, until, None) }
    }

    /// Awaits the question to a node when its turn has come. If the answer of `sole` does, the caller drops the others before they are sent.
    pub async fn ask<T>(
        &self,
        supervision: &Supervision,
        node: &Node,
        question: impl Future<Output = Result<T, CallError>>,
    ) -> Result<T, CallError> {
        let (mut told, mut is_over) = (node.told.subscribe(), self.is_over.subscribe());
        let lacks_block = || node.health().head_slot < Some(self.slot);
        // A node whose events do not come must not hold up every vote that needs its voice.
        let reported = async {
            while lacks_block() {
                sleep(supervision.budgets.data.patience).await;
                let deadline = Instant::now() + supervision.budgets.of(Call::Syncing).total;
                let _failed = supervision.probe(node, deadline).await;
            }
        };
        if lacks_block() && Instant::now() < self.until {
            tokio::select! {
                () = reported, if self.sole.is_none() => {}
                _ = told.wait_for(|head| *head >= Some(self.slot)) => {}
                _ = is_over.wait_for(|is_over| *is_over) => {}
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
