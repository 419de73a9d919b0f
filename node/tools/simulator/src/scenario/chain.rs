//! Which slots have a block, and which epochs are justified. A slot with a beacon block has an execution block, and no other has.
//!
//! The chain is older than the history, so slots and epochs may be negative here.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::{NEXT_EPOCH, SLOTS_PER_EPOCH};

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
    #[serde(skip_serializing_if = "Option::is_none")]
    pub split: Option<Split>,
    /// It is [the branch that loses](super::Scenario::losing_branch) the split.
    #[serde(skip)]
    pub is_losing: bool,
}

/// Two branches share out the blocks of some slots. The one that wins is the chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Split {
    pub slots: Range<u64>,
    /// The minority has one of so many slots, and the majority the others.
    pub one_in: u64,
    pub minority_wins: bool,
    /// Otherwise it keeps the justified epoch of the fork. For the winner there is `unjustified`.
    pub loser_justifies: bool,
}

/// The history's number of the epoch of one of its slots.
pub const fn epoch(slot: u64) -> i64 {
    ((slot + SLOTS_PER_EPOCH - NEXT_EPOCH) / SLOTS_PER_EPOCH).cast_signed()
}

/// The first slot of one of its later epochs.
pub const fn first_slot(epoch: i64) -> u64 {
    (epoch.unsigned_abs() - 1) * SLOTS_PER_EPOCH + NEXT_EPOCH
}

impl Chain {
    pub fn has_block(&self, slot: i64) -> bool {
        if let (Some(split), Ok(slot)) = (&self.split, u64::try_from(slot))
            && split.slots.contains(&slot)
            && (slot + 1 - split.slots.start).is_multiple_of(split.one_in)
                != (split.minority_wins != self.is_losing)
        {
            return false;
        }
        (slot - 1).rem_euclid(self.skipped.cast_signed() + 1) == 0
            && !u64::try_from(slot).is_ok_and(|slot| self.empty.contains(&slot))
    }

    /// The slots in which a stretch without blocks, or a split, begins.
    pub fn upsets(&self) -> impl Iterator<Item = u64> {
        self.empty.clone().next().into_iter().chain(self.split.as_ref().map(|split| split.slots.start))
    }

    /// How many of the slots after one, up to another, have no block.
    pub fn empty_slots(&self, after: i64, until: i64) -> u64 {
        (after + 1..=until).filter(|slot| !self.has_block(*slot)).count() as u64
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

    /// The justified epoch in the epoch `now`.
    pub fn justified(&self, now: i64) -> i64 {
        match self.split.as_ref().filter(|split| self.is_losing && now > epoch(split.slots.start)) {
            Some(split) if split.loser_justifies => now - 1,
            Some(split) => self.justified(epoch(split.slots.start)),
            None if self.unjustified.contains(&now) => self.unjustified.start - 1,
            None => now - 1,
        }
    }
}
