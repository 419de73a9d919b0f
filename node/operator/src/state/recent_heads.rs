//! The last verified heads of the own beacon nodes, and what they say of the parent that a leader has chosen.
//!
//! A proposer may reorg one block that came late. Any other block that it leaves out has more attestations than the proposer boost outweighs.
//!
//! **Bound**: [`MAX_HEADS`] heads; the oldest leaves.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use types::{Root, Slot};

/// Two epochs of the public networks.
const MAX_HEADS: usize = 64;
/// Slots by which a reorg is taken to set the head back at most. An older head is that of a beacon node that is catching up.
const MAX_REORG_SLOTS: u64 = 8;

/// A block that was the head.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RecentHead {
    pub slot: Slot,
    pub root: Root,
    /// It came well before the attestations of its slot were due.
    pub is_timely: bool,
}

/// How a parent stands to the heads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Parent {
    /// Nothing is known against it.
    Plausible,
    /// A timely block has come after it, or two of any kind.
    Old,
    /// It is not among them, and cannot be newer: the slot before has a block.
    Unknown,
}

/// The heads, in the order of their slots.
#[derive(Debug, Default)]
pub(crate) struct RecentHeads(Mutex<VecDeque<RecentHead>>);

impl RecentHeads {
    /// A new head displaces those of its slot and of later ones. One that is known comes from a beacon node that is catching up.
    pub(crate) fn note(&self, head: RecentHead) {
        let mut heads = self.lock();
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

    /// A reorg has made this block the head. If it was that before, no head event tells of it again.
    pub(crate) fn return_to(&self, root: Root) {
        let mut heads = self.lock();
        if let Some(place) = heads.iter().position(|head| head.root == root) {
            heads.truncate(place.saturating_add(1));
        }
    }

    /// Whether a block of this slot was seen.
    pub(crate) fn has_block_of(&self, slot: Slot) -> bool {
        self.lock().iter().any(|head| head.slot == slot)
    }

    /// Judges the parent of a block of `slot`.
    pub(crate) fn check_parent(&self, parent: Root, slot: Slot) -> Parent {
        let heads = self.lock();
        let newest_first = || heads.iter().rev().filter(|head| head.slot < slot);
        // The parent of a late block is the only other one to build on.
        let has_two = newest_first().nth(1).is_some();
        match newest_first().position(|head| head.root == parent) {
            Some(newer) if newer > 1 || newest_first().take(newer).any(|head| head.is_timely) => Parent::Old,
            None if newest_first().any(|head| head.slot.next() == slot && (head.is_timely || has_two)) => {
                Parent::Unknown
            }
            Some(_) | None => Parent::Plausible,
        }
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<RecentHead>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each root is named for its slot.
    fn heads(all: &[(u8, bool)]) -> RecentHeads {
        let heads = RecentHeads::default();
        for (number, is_timely) in all.iter().copied() {
            heads.note(RecentHead { slot: Slot(number.into()), root: Root::repeat_byte(number), is_timely });
        }
        heads
    }

    fn check_parent(all: &[(u8, bool)], parent: u8) -> Parent {
        heads(all).check_parent(Root::repeat_byte(parent), Slot(10))
    }

    #[test]
    fn only_one_late_block_may_be_left_out() {
        assert_eq!(judge(&[(7, true), (8, true), (9, true)], 9), Parent::Plausible);
        assert_eq!(judge(&[(7, true), (8, true), (9, true)], 8), Parent::Old);
        assert_eq!(judge(&[(7, true), (8, true), (9, false)], 8), Parent::Plausible);
        assert_eq!(judge(&[(7, true), (8, false), (9, false)], 7), Parent::Old);
        assert_eq!(judge(&[(9, true), (10, true)], 9), Parent::Plausible, "the block itself has come first");
    }

    #[test]
    fn an_unknown_parent_may_be_a_block_that_this_node_lacks() {
        assert_eq!(judge(&[], 9), Parent::Plausible);
        assert_eq!(judge(&[(8, true)], 9), Parent::Plausible);
        assert_eq!(judge(&[(9, false)], 1), Parent::Plausible);
        assert_eq!(judge(&[(9, true)], 1), Parent::Unknown);
        assert_eq!(judge(&[(8, false), (9, false)], 1), Parent::Unknown);
    }

    #[test]
    fn a_reorg_displaces_heads_and_a_node_that_catches_up_does_not() {
        assert_eq!(judge(&[(6, true), (9, true), (8, true)], 8), Parent::Plausible);
        assert_eq!(judge(&[(8, true), (9, true), (8, true)], 8), Parent::Old);
        let far_behind = heads(&[(18, true), (19, true), (1, true)]);
        assert_eq!(far_behind.check_parent(Root::repeat_byte(18), Slot(20)), Parent::Old);
        far_behind.return_to(Root::repeat_byte(18));
        assert_eq!(far_behind.check_parent(Root::repeat_byte(18), Slot(20)), Parent::Plausible);
        let many: Vec<_> = (0..200).map(|number| (number, true)).collect();
        assert_eq!(heads(&many).lock().len(), MAX_HEADS);
    }
}
