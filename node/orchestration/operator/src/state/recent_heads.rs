//! The recent non-optimistic head blocks of our beacon nodes, used to check the parent of a block that a QBFT
//! leader proposes.
//!
//! A proposer may reorg out a single block that arrived late. A timely block, or a chain of two, has more
//! attestations than proposer boost can outweigh, so a proposal that skips it would be orphaned.
//!
//! **Bound**: [`MAX_HEADS`] heads; the oldest is dropped first.

use std::collections::VecDeque;

use parking_lot::Mutex;
use types::{Root, Slot};

/// The number of heads kept: two epochs on the public networks.
const MAX_HEADS: usize = 64;
/// Maximum number of slots by which a reorg is assumed to move the head back. A head event for an even older
/// slot is taken to come from a beacon node that is catching up.
const MAX_REORG_SLOTS: u64 = 8;

/// A block that one of our beacon nodes reported as its head.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RecentHead {
    pub slot: Slot,
    pub root: Root,
    /// Whether the block arrived well before its slot's attestations were due.
    pub is_timely: bool,
}

/// The result of checking a proposed block's parent against our recent heads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ParentCheck {
    /// Our recent heads give no reason to reject the parent.
    Plausible,
    /// The proposed block's parent is outdated: one timely block, or any two blocks, have been built after
    /// it.
    Old,
    /// The proposed block's parent is not among our recent head blocks. It also cannot be a newer block that
    /// we have yet to see, because we already have a block for the slot before the proposal.
    Unknown,
}

/// The recent head blocks of our beacon nodes, ordered by slot.
#[derive(Debug, Default)]
pub(crate) struct RecentHeads(Mutex<VecDeque<RecentHead>>);

impl RecentHeads {
    /// Adds a head block, replacing the stored heads of the same and later slots. Ignores a block that is
    /// already stored. Also ignores one that is more than [`MAX_REORG_SLOTS`] behind our newest head, since
    /// it probably comes from a beacon node that is still syncing.
    pub(crate) fn insert(&self, head: RecentHead) {
        let mut heads = self.0.lock();
        if heads
            .iter()
            .any(|known| known.root == head.root || known.slot > head.slot.saturating_add(MAX_REORG_SLOTS))
        {
            return;
        }
        heads.retain(|known| known.slot < head.slot);
        if heads.len() >= MAX_HEADS {
            heads.pop_front();
        }
        heads.push_back(head);
    }

    /// Handles a reorg back to the block `root`, by dropping the stored heads after it. This is needed
    /// because beacon nodes send no new head event for a block that was the head before.
    pub(crate) fn rewind_to(&self, root: Root) {
        let mut heads = self.0.lock();
        if let Some(place) = heads.iter().position(|head| head.root == root) {
            heads.truncate(place.saturating_add(1));
        }
    }

    /// Returns `true` if a head block of `slot` was seen.
    pub(crate) fn has_block_at(&self, slot: Slot) -> bool {
        self.block_at(slot).is_some()
    }

    /// Returns the head block of `slot` that was seen last.
    pub(crate) fn block_at(&self, slot: Slot) -> Option<Root> {
        self.0.lock().iter().find(|head| head.slot == slot).map(|head| head.root)
    }

    /// Returns the slot of the oldest parent on which a block of `slot` would not be orphaned, if known.
    pub(crate) fn oldest_parent(&self, slot: Slot) -> Option<Slot> {
        let heads = self.0.lock();
        let mut newest_first = heads.iter().rev().filter(|head| head.slot < slot);
        newest_first
            .next()
            .filter(|head| head.is_timely)
            .or_else(|| newest_first.next())
            .map(|head| head.slot)
    }

    /// Checks the parent of a block proposed for `slot` against our recent heads.
    pub(crate) fn check_parent(&self, parent: Root, slot: Slot) -> ParentCheck {
        let heads = self.0.lock();
        let newest_first = || heads.iter().rev().filter(|head| head.slot < slot);
        // A proposer may build on the head, or on the head's parent if the head arrived late. If the head is
        // late and the only block that we know, an unknown parent may be that head's parent, so we cannot
        // reject it.
        let has_two = newest_first().nth(1).is_some();
        match newest_first().position(|head| head.root == parent) {
            Some(age) if age > 1 || newest_first().take(age).any(|head| head.is_timely) => ParentCheck::Old,
            None if newest_first().any(|head| head.slot.next() == slot && (head.is_timely || has_two)) => {
                ParentCheck::Unknown
            }
            Some(_) | None => ParentCheck::Plausible,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each root is named for its slot.
    fn heads(all: &[(u8, bool)]) -> RecentHeads {
        let heads = RecentHeads::default();
        for (number, is_timely) in all.iter().copied() {
            heads.insert(RecentHead {
                slot: Slot(number.into()),
                root: Root::repeat_byte(number),
                is_timely,
            });
        }
        heads
    }

    fn check_parent(all: &[(u8, bool)], parent: u8) -> ParentCheck {
        heads(all).check_parent(Root::repeat_byte(parent), Slot(10))
    }

    #[test]
    fn only_one_late_block_may_be_left_out() {
        assert_eq!(check_parent(&[(7, true), (8, true), (9, true)], 9), ParentCheck::Plausible);
        assert_eq!(check_parent(&[(7, true), (8, true), (9, true)], 8), ParentCheck::Old);
        assert_eq!(check_parent(&[(7, true), (8, true), (9, false)], 8), ParentCheck::Plausible);
        assert_eq!(check_parent(&[(7, true), (8, false), (9, false)], 7), ParentCheck::Old);
        assert_eq!(
            check_parent(&[(9, true), (10, true)], 9),
            ParentCheck::Plausible,
            "the block itself has come first"
        );
        let oldest = |all: &[(u8, bool)]| heads(all).oldest_parent(Slot(10)).map(Slot::get);
        assert_eq!(oldest(&[(8, true), (9, true), (10, true)]), Some(9));
        assert_eq!([oldest(&[(7, true), (9, false)]), oldest(&[(9, false)])], [Some(7), None]);
    }

    #[test]
    fn an_unknown_parent_may_be_a_block_that_this_node_lacks() {
        assert_eq!(check_parent(&[], 9), ParentCheck::Plausible);
        assert_eq!(check_parent(&[(8, true)], 9), ParentCheck::Plausible);
        assert_eq!(check_parent(&[(9, false)], 1), ParentCheck::Plausible);
        assert_eq!(check_parent(&[(9, true)], 1), ParentCheck::Unknown);
        assert_eq!(check_parent(&[(8, false), (9, false)], 1), ParentCheck::Unknown);
    }

    #[test]
    fn a_reorg_displaces_heads_and_a_node_that_catches_up_does_not() {
        assert_eq!(check_parent(&[(6, true), (9, true), (8, true)], 8), ParentCheck::Plausible);
        assert_eq!(check_parent(&[(8, true), (9, true), (8, true)], 8), ParentCheck::Old);
        let far_behind = heads(&[(18, true), (19, true), (1, true)]);
        assert_eq!(far_behind.check_parent(Root::repeat_byte(18), Slot(20)), ParentCheck::Old);
        far_behind.rewind_to(Root::repeat_byte(18));
        assert_eq!(far_behind.check_parent(Root::repeat_byte(18), Slot(20)), ParentCheck::Plausible);
        let many: Vec<_> = (0..200).map(|number| (number, true)).collect();
        assert_eq!(heads(&many).0.lock().len(), MAX_HEADS);
    }
}
