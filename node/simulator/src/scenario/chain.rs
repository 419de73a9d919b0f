//! Which slots have a block, and which epochs are justified. A slot with a beacon block has an execution block, and no other has.
//!
//! The chain is older than the history, so slots and epochs may be negative here.

use std::ops::Range;

use serde::{Deserialize, Serialize};

/// By default every slot has a block, which is applied at once, and every epoch justifies the one before.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Chain {
    /// Blocks between the head and the last one that a registry applies.
    pub follow_distance: u64,
    /// Empty slots between two blocks. Slot 1 has a block.
    pub skipped: u64,
    /// Slots that are all empty.
    pub empty: Range<u64>,
    /// In these epochs the justified epoch stays the one before the first of them. The history begins in epoch 0.
    pub unjustified: Range<i64>,
}

impl Chain {
    pub fn has_block(&self, slot: i64) -> bool {
        (slot - 1).rem_euclid(self.skipped.cast_signed() + 1) == 0
            && !u64::try_from(slot).is_ok_and(|slot| self.empty.contains(&slot))
    }

    /// The slots with a block, from `slot` backwards.
    fn blocks_until(&self, slot: i64) -> impl Iterator<Item = i64> {
        (i64::MIN..=slot).rev().filter(|slot| self.has_block(*slot))
    }

    /// The slots with a block, from `slot` on.
    fn blocks_from(&self, slot: u64) -> impl Iterator<Item = u64> {
        (slot..).filter(|slot| self.has_block(slot.cast_signed()))
    }

    /// The slot of the newest block in `slot`.
    pub fn head(&self, slot: i64) -> i64 {
        self.blocks_until(slot).next().expect("the chain has no beginning")
    }

    /// The slot of the last block that a registry applies in `slot`.
    pub fn cursor(&self, slot: i64) -> i64 {
        (0..self.follow_distance).fold(self.head(slot), |block, _| self.head(block - 1))
    }

    /// The first slot from `slot` on that has a block.
    pub fn next_block(&self, slot: u64) -> u64 {
        self.blocks_from(slot).next().expect("the chain has no end")
    }

    /// The slot in which registries apply the block of `slot`.
    pub fn applied(&self, slot: u64) -> u64 {
        (0..self.follow_distance).fold(self.next_block(slot), |block, _| self.next_block(block + 1))
    }

    /// The justified epoch in `epoch`.
    pub fn justified(&self, epoch: i64) -> i64 {
        (if self.unjustified.contains(&epoch) { self.unjustified.start } else { epoch }) - 1
    }
}
