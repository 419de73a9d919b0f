//! What the chain says of our validators in one epoch, each part with how far it can be trusted.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use beacon::{BlockHeader, NodeName, Payment};
use common::sync::Mutex;
use types::text::printable;
use types::{Root, Slot, ValidatorIndex};

use crate::entry::Figure;

/// Characters that are kept of a reason.
const MAX_REASON: usize = 400;

/// A reason that is safe to print. It never has a validator's own numbers, so that an epoch has few different ones.
pub(crate) fn reason(text: &impl Display) -> String {
    printable(&format!("{text:#}"), " ", MAX_REASON)
}

/// The reason where what one node reports is not what the balances show.
pub(crate) fn mismatch(what: &str, reporter: &NodeName, balances: &NodeName) -> String {
    reason(&format!(
        "balance mismatch: the {what} that {reporter} reports are not what the balances at {balances} show"
    ))
}

/// The reason where a node reports what no chain pays.
pub(crate) fn impossible(what: &str, reporter: &NodeName) -> String {
    reason(&format!("impossible amount: the protocol cannot pay the {what} that {reporter} reports"))
}

impl<T> Figure<T> {
    pub(crate) const fn as_ref(&self) -> Option<&T> {
        match self {
            Self::Known(value) | Self::Unchecked(value) => Some(value),
            Self::Unknown(_) | Self::Contradicted(_) => None,
        }
    }

    pub(crate) const fn known(&self) -> Option<&T> {
        if let Self::Known(value) = self { Some(value) } else { None }
    }

    pub(crate) const fn is_unknown(&self) -> bool {
        self.as_ref().is_none()
    }

    /// Another value that is as good as this one.
    pub(crate) fn with<U>(&self, value: U) -> Figure<U> {
        match self {
            Self::Known(_) => Figure::Known(value),
            Self::Unchecked(_) => Figure::Unchecked(value),
            Self::Unknown(why) => Figure::Unknown(why.clone()),
            Self::Contradicted(why) => Figure::Contradicted(why.clone()),
        }
    }

    /// Takes the other if that says more. A contradiction says more than a number that nobody could check.
    pub(crate) fn improve(&mut self, other: Self) {
        let rank = |figure: &Self| match figure {
            Self::Known(_) => 3,
            Self::Contradicted(_) => 2,
            Self::Unchecked(_) => 1,
            Self::Unknown(_) => 0,
        };
        if rank(&other) > rank(self) {
            *self = other;
        }
    }
}

/// What an attestation earned, in gwei.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Paid {
    pub earned: i64,
    /// An estimate of what it could have, if anything shows that.
    pub ideal: Option<i64>,
}

/// What a member of the sync committee earned with all its seats, in gwei.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Synced {
    /// By the slot of the block that paid.
    pub by_slot: BTreeMap<Slot, i64>,
    /// What one block pays it at most.
    pub ideal: i64,
}

/// A whole epoch.
#[derive(Debug, Clone)]
pub(crate) struct Findings {
    /// The last block that the rewards depend on.
    pub closing: Root,
    /// Of everybody who was to attest.
    pub votes: BTreeMap<ValidatorIndex, Figure<Paid>>,
    pub blocks: Blocks,
}

impl Findings {
    /// Whether asking again may tell more.
    pub(crate) fn has_gaps(&self) -> bool {
        self.blocks.has_gaps() || self.votes.values().any(Figure::is_unknown)
    }

    /// The better of each part, if both are of one branch.
    pub(crate) fn or(mut self, earlier: &Self) -> Self {
        if self.closing == earlier.closing {
            for (index, vote) in &mut self.votes {
                if let Some(earlier) = earlier.votes.get(index) {
                    vote.improve(earlier.clone());
                }
            }
        }
        Self { blocks: self.blocks.or(&earlier.blocks), ..self }
    }
}

/// What the blocks of an epoch paid.
#[derive(Debug, Clone)]
pub(crate) struct Blocks {
    /// The last block up to the epoch's end.
    pub last: Root,
    /// Whom this is about.
    pub own: BTreeSet<ValidatorIndex>,
    /// The members of the sync committee, and those whose balance may say that they are.
    pub sync: BTreeMap<ValidatorIndex, Figure<Synced>>,
    /// How sure it is that all others got nothing from it.
    pub not_in_sync: Figure<()>,
    /// All our blocks.
    pub proposed: Vec<Proposed>,
    /// Our empty slots, with the reward for a block near each.
    pub missed: Vec<(Slot, ValidatorIndex, Option<i64>)>,
    /// Why there may be more of those.
    pub missed_unknown: Option<String>,
}

impl Blocks {
    /// Whether asking again may tell more.
    pub(crate) fn has_gaps(&self) -> bool {
        self.not_in_sync.is_unknown()
            || self.sync.values().any(Figure::is_unknown)
            || self.proposed.iter().any(|block| block.reward.is_unknown())
    }

    /// The better of each part, if both are of one branch.
    pub(crate) fn or(mut self, earlier: &Self) -> Self {
        if self.last != earlier.last {
            return self;
        }
        let mut others = self.not_in_sync.clone();
        others.improve(earlier.not_in_sync.clone());
        let (mut sync, nothing) = (BTreeMap::new(), others.with(Synced::default()));
        for index in &self.own {
            let mut figure = self.sync_of(*index);
            if earlier.own.contains(index) {
                figure.improve(earlier.sync_of(*index));
            }
            sync.extend((figure != nothing).then_some((*index, figure)));
        }
        (self.sync, self.not_in_sync) = (sync, others);
        for block in &mut self.proposed {
            if let Some(same) = earlier.proposed.iter().find(|it| it.header.root == block.header.root) {
                block.reward.improve(same.reward.clone());
                block.payment = block.payment.or(same.payment);
            }
        }
        for (slot, index, near) in &earlier.missed {
            match self.missed.iter_mut().find(|(same, ..)| same == slot) {
                Some((.., estimate)) => *estimate = near.or(*estimate),
                None => self.missed.push((*slot, *index, *near)),
            }
        }
        self.missed.sort_unstable();
        self.missed_unknown.take_if(|_| earlier.missed_unknown.is_none() && earlier.own == self.own);
        self
    }

    fn sync_of(&self, index: ValidatorIndex) -> Figure<Synced> {
        match self.sync.get(&index) {
            Some(figure) => figure.clone(),
            None => self.not_in_sync.with(Synced::default()),
        }
    }
}

/// The confirmed rewards for our blocks that began an epoch. They come with the transition before them; when their epoch has ended, a node would
/// replay all of the one before to tell them again.
///
/// **Bound**: the newest 16.
#[derive(Debug, Default)]
pub(crate) struct FirstBlocks(Mutex<BTreeMap<(Slot, Root), i64>>);

impl FirstBlocks {
    pub(crate) fn note(&self, block: &BlockHeader, gwei: i64) {
        let mut all = self.0.lock();
        all.insert((block.slot, block.root), gwei);
        if all.len() > 16 {
            all.pop_first();
        }
    }

    pub(crate) fn reward(&self, block: &BlockHeader) -> Option<i64> {
        self.0.lock().get(&(block.slot, block.root)).copied()
    }
}

/// A block of ours in the chain.
#[derive(Debug, Clone)]
pub(crate) struct Proposed {
    pub header: BlockHeader,
    /// In gwei.
    pub reward: Figure<i64>,
    /// Whether it has a bid in place of a payload.
    pub has_bid: bool,
    /// `None` if no node gave the block.
    pub payment: Option<Payment>,
}
