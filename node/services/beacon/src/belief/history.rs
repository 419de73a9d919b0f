//! The verified heads that one beacon node has had.

use crate::http::event::Head;
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::sync::Arc;
use types::{Root, Slot};

/// Heads kept per beacon node. They only save requests: a split is kept elsewhere, and for good.
const KEPT: usize = 64;

/// A beacon block.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Block {
    pub slot: Slot,
    pub root: Root,
}

/// A node's heads, from its events or read from it.
#[derive(Debug, Clone, Default)]
pub(crate) struct HeadHistory {
    /// The newest is last.
    blocks: Arc<VecDeque<Block>>,
    event: Option<Head>,
    /// The head before the newest, if their events show that the chain went on from it.
    continues: Option<Block>,
}

impl HeadHistory {
    /// Records a head that was read from the node.
    pub fn push(&mut self, block: Block) {
        if self.newest() == Some(block) {
            return;
        }
        let blocks = Arc::make_mut(&mut self.blocks);
        blocks.retain(|known| *known != block);
        if blocks.len() >= KEPT {
            blocks.pop_front();
        }
        blocks.push_back(block);
        self.continues = None;
    }

    /// Records a head event.
    ///
    /// Its current dependent root is the last block before its epoch, which alone fixes the epoch's source.
    /// So if that is the former head, or the same as the former head's, both heads lead to the same source.
    pub fn push_event(&mut self, head: Head) {
        let block = Block { slot: head.slot, root: head.block };
        if let Some(former) = self.newest().filter(|former| *former != block) {
            let former_dependent = self.event().map(|event| event.current_duty_dependent_root);
            let dependent = head.current_duty_dependent_root;
            let goes_on = dependent == former.root || Some(dependent) == former_dependent;
            self.push(block);
            self.continues = (goes_on && former.slot < block.slot).then_some(former);
        } else {
            self.push(block);
        }
        self.event = Some(head);
    }

    pub fn newest(&self) -> Option<Block> {
        self.blocks.back().copied()
    }

    /// The event of the newest head, if the node sent one.
    pub fn event(&self) -> Option<&Head> {
        self.event.as_ref().filter(|event| self.newest().is_some_and(|newest| newest.root == event.block))
    }

    /// Whether the newest head came straight after `block`, on the same chain.
    pub fn continues(&self, block: Block) -> bool {
        self.continues == Some(block)
    }

    pub fn contains(&self, block: Block) -> bool {
        self.blocks.iter().rev().any(|known| *known == block)
    }

    /// The last head that was not after `slot`.
    pub fn last_until(&self, slot: Slot) -> Option<Block> {
        self.blocks.iter().rev().find(|block| block.slot <= slot).copied()
    }
}
