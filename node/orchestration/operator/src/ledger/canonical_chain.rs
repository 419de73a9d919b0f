//! A window of the most recent canonical blocks, built from head events.
//!
//! **Bound**: the blocks of [`CanonicalChain::KEPT_SLOTS`] slots.

use std::collections::BTreeMap;

use types::{Root, Slot};

/// The roots of the most recent canonical blocks, by slot.
#[derive(Debug, Default)]
pub(crate) struct CanonicalChain {
    blocks: BTreeMap<Slot, Root>,
}

/// The effect of adding a block to the [`CanonicalChain`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum InsertOutcome {
    /// The block was already among the known canonical blocks.
    Known,
    /// The block extends the previous head.
    Extended,
    /// The block builds on an older block, so the blocks after that one were reorged out.
    Reorganised {
        /// The slot of the first block that was reorged out.
        from: Slot,
    },
    /// The block was not added, because its parent is not among the known canonical blocks.
    Orphan,
}

impl CanonicalChain {
    /// The number of slots whose block roots are kept. This is enough to check any attestation in a block,
    /// whose head and target are at most two epochs (64 slots) old.
    pub(crate) const KEPT_SLOTS: u64 = 128;

    /// Adds a block on top of its parent, removing any blocks that it reorgs out.
    pub(crate) fn add_block(&mut self, slot: Slot, root: Root, parent: Root) -> InsertOutcome {
        if self.blocks.get(&slot) == Some(&root) {
            return InsertOutcome::Known;
        }
        let below = self.blocks.range(..slot).rev().find(|(_, other)| **other == parent);
        let Some(parent_slot) = below.map(|(slot, _)| *slot) else { return InsertOutcome::Orphan };
        let gone = self.blocks.split_off(&parent_slot.next());
        self.blocks.insert(slot, root);
        self.blocks = self.blocks.split_off(&slot.saturating_sub(Self::KEPT_SLOTS));
        gone.keys().next().map_or(InsertOutcome::Extended, |from| InsertOutcome::Reorganised { from: *from })
    }

    /// Forgets all known canonical blocks, and keeps only this block.
    pub(crate) fn reset_to_block(&mut self, slot: Slot, root: Root) {
        self.blocks = BTreeMap::from([(slot, root)]);
    }

    /// Returns `true` if this block is one of the recent canonical blocks.
    pub(crate) fn contains(&self, root: Root) -> bool {
        self.blocks.values().rev().any(|known| *known == root)
    }

    /// Returns the slot of the newest block.
    pub(crate) fn tip_slot(&self) -> Option<Slot> {
        self.blocks.last_key_value().map(|(slot, _)| *slot)
    }

    /// Returns the root of the latest canonical block at or before `slot`, or `None` if all known blocks are
    /// newer.
    pub(crate) fn block_at(&self, slot: Slot) -> Option<Root> {
        self.blocks.range(..=slot).next_back().map(|(_, root)| *root)
    }

    /// Returns `true` if every canonical block from `slot` on is known, because the oldest stored block is at
    /// or before `slot`.
    pub(crate) fn is_known_since(&self, slot: Slot) -> bool {
        self.blocks.first_key_value().is_some_and(|(first, _)| *first <= slot)
    }

    /// Returns `true` if a canonical block is known in the slots `from..to`.
    pub(crate) fn has_block_between(&self, from: Slot, to: Slot) -> bool {
        from < to && self.blocks.range(from..to).next().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn root(number: u8) -> Root {
        Root::repeat_byte(number)
    }

    fn window() -> CanonicalChain {
        let mut window = CanonicalChain::default();
        window.reset_to_block(Slot(10), root(10));
        assert_eq!(window.add_block(Slot(11), root(11), root(10)), InsertOutcome::Extended);
        assert_eq!(window.add_block(Slot(13), root(13), root(11)), InsertOutcome::Extended);
        window
    }

    #[test]
    fn a_slot_without_a_block_has_that_of_the_slot_before() {
        let window = window();
        assert_eq!(window.block_at(Slot(12)), Some(root(11)));
        assert_eq!(window.block_at(Slot(99)), Some(root(13)));
        assert_eq!(window.block_at(Slot(9)), None);
        assert!(window.is_known_since(Slot(10)) && !window.is_known_since(Slot(9)));
        assert!(
            window.has_block_between(Slot(11), Slot(12)) && !window.has_block_between(Slot(12), Slot(13))
        );
        assert!(!window.has_block_between(Slot(13), Slot(12)));
        assert_eq!(window.tip_slot(), Some(Slot(13)));
    }

    #[test]
    fn blocks_of_the_other_branch_leave() {
        let mut window = window();
        assert_eq!(
            window.add_block(Slot(14), root(14), root(10)),
            InsertOutcome::Reorganised { from: Slot(11) }
        );
        assert_eq!(window.block_at(Slot(13)), Some(root(10)));
        assert_eq!(window.add_block(Slot(14), root(14), root(10)), InsertOutcome::Known);
        assert_eq!(window.add_block(Slot(16), root(16), root(15)), InsertOutcome::Orphan);
        assert_eq!(window.tip_slot(), Some(Slot(14)));
        assert!(window.contains(root(14)) && !window.contains(root(13)));
    }

    #[test]
    fn the_oldest_blocks_leave() {
        let mut window = CanonicalChain::default();
        window.reset_to_block(Slot(1), root(0));
        for slot in 2..=300_u64 {
            let of = |slot: u64| Root::left_padding_from(&slot.to_be_bytes());
            let parent = if slot == 2 { root(0) } else { of(slot - 1) };
            assert_eq!(window.add_block(Slot(slot), of(slot), parent), InsertOutcome::Extended);
        }
        assert!(
            window.is_known_since(Slot(300 - CanonicalChain::KEPT_SLOTS))
                && !window.is_known_since(Slot(299 - CanonicalChain::KEPT_SLOTS))
        );
    }
}
