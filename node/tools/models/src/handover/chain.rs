//! The two branches: their blocks and their justified epochs, slot by slot, on mainnet's rules.

use std::sync::{Arc, LazyLock};

use operator::{BlockPosition, SlotClock};
use test_support::rules::chain_rules;
use types::{Epoch, NetworkRules, Root, Slot};

const GENESIS: u64 = 1_700_000_000;
/// The first slot of the model. The chain was healthy before.
pub const START: u64 = 320;

pub static CLOCK: LazyLock<Arc<SlotClock>> = LazyLock::new(|| {
    let network = NetworkRules::builtin("mainnet").unwrap();
    Arc::new(SlotClock::new(Arc::new(chain_rules(network, GENESIS, Root::repeat_byte(9), &[], &[]))))
});

pub fn network() -> &'static NetworkRules {
    &CLOCK.rules().network
}

/// In Unix seconds.
pub const fn time(slot: u64) -> u64 {
    GENESIS + slot * 12
}

pub const fn epoch(slot: u64) -> u64 {
    slot / 32
}

/// Things happen in the first and in the last slot of each epoch.
pub const fn after(slot: u64) -> u64 {
    if slot.is_multiple_of(32) { slot + 31 } else { slot + 1 }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Branch {
    /// The one on which the owner sends his transactions, and the only one until a split.
    Owners,
    Other,
}

/// What the other branch takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Shape {
    /// One block in 24. Operators cannot see that.
    Sliver,
    /// One block in five; the owner's branch justifies.
    Fifth,
    /// Every second block; neither justifies.
    Half,
    /// Four blocks in five, and it justifies.
    Most,
    /// No block: both have one in every slot, and only the other justifies.
    Votes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Split {
    pub shape: Shape,
    /// The last slot that the branches share.
    pub after: u64,
    /// After this slot only that branch goes on.
    pub healed: Option<(u64, Branch)>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Chain(pub Option<Split>);

impl Chain {
    /// Whether a branch has something in a slot, by what it has `during` the split.
    fn has(self, branch: Branch, slot: u64, during: impl FnOnce(Shape) -> bool) -> bool {
        match self.0 {
            Some(Split { healed: Some((end, winner)), .. }) if slot > end => branch == winner,
            Some(split) if slot > split.after => during(split.shape),
            Some(_) | None => true,
        }
    }

    pub fn has_block(self, branch: Branch, slot: u64) -> bool {
        let is_other = branch == Branch::Other;
        self.has(branch, slot, |shape| match shape {
            Shape::Sliver => slot.is_multiple_of(24) == is_other,
            Shape::Fifth => slot.is_multiple_of(5) == is_other,
            Shape::Half => slot.is_multiple_of(2) == is_other,
            Shape::Most => slot.is_multiple_of(5) != is_other,
            Shape::Votes => true,
        })
    }

    /// Whether a branch has what the owner sent in this slot.
    pub fn includes(self, branch: Branch, slot: u64) -> bool {
        branch == Branch::Owners || self.0.is_none_or(|split| slot <= split.after)
    }

    /// The block that lies `depth` blocks below the head of `slot`.
    pub fn block(self, branch: Branch, slot: u64, depth: u64) -> BlockPosition {
        let blocks = (0..=slot).rev().filter(|slot| self.has_block(branch, *slot));
        let slot = blocks.take(usize::try_from(depth).unwrap() + 1).last().unwrap();
        let empty: u64 = (START..=slot).map(|slot| u64::from(!self.has_block(branch, slot))).sum();
        BlockPosition { number: slot - empty, slot: Slot(slot) }
    }

    /// The source of attestations in this slot.
    pub fn justified(self, branch: Branch, slot: u64) -> Epoch {
        let has_votes = |slot| {
            self.has(branch, slot, |shape| match shape {
                Shape::Sliver | Shape::Fifth => branch == Branch::Owners,
                Shape::Half => false,
                Shape::Most | Shape::Votes => branch == Branch::Other,
            })
        };
        let is_justified = |epoch: &u64| [1, 31].into_iter().all(|slot| has_votes(epoch * 32 + slot));
        Epoch((0..epoch(slot)).rfind(is_justified).unwrap())
    }

    /// Whether nine in ten attested on the owner's branch in an epoch.
    pub fn is_attended(self, epoch: u64) -> bool {
        [1, 31]
            .into_iter()
            .all(|slot| self.has(Branch::Owners, epoch * 32 + slot, |shape| shape == Shape::Sliver))
    }
}
