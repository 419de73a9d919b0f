//! The rewards that the chain paid our validators in one epoch, each with its certainty.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

use beacon::{BlockHeader, NodeName, Payment};
use parking_lot::Mutex;
use types::text::printable;
use types::{Root, Slot, ValidatorIndex};

use crate::entry::Figure;

/// Maximum characters in a reason.
const MAX_REASON: usize = 400;

/// Makes a reason safe to print. Reasons omit per-validator numbers, so that an epoch has few distinct ones.
pub(crate) fn reason(text: &impl Display) -> String {
    printable(&format!("{text:#}"), " ", MAX_REASON)
}

/// Reason for rewards that do not match the balance changes.
pub(crate) fn mismatch_reason(what: &str, reporter: &NodeName, balances: &NodeName) -> String {
    reason(&format!(
        "balance mismatch: the {what} that {reporter} reports are not what the balances at {balances} show"
    ))
}

/// Reason for an amount the protocol cannot pay.
pub(crate) fn impossible_reason(what: &str, reporter: &NodeName) -> String {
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

    /// Wraps `value` in the same certainty state.
    pub(crate) fn with<U>(&self, value: U) -> Figure<U> {
        match self {
            Self::Known(_) => Figure::Known(value),
            Self::Unchecked(_) => Figure::Unchecked(value),
            Self::Unknown(why) => Figure::Unknown(why.clone()),
            Self::Contradicted(why) => Figure::Contradicted(why.clone()),
        }
    }

    /// Replaces `self` if `other` is more informative. `Contradicted` ranks above `Unchecked`.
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
pub(crate) struct AttestationPay {
    pub earned: i64,
    /// Estimated reward for a perfect attestation, if known.
    pub ideal: Option<i64>,
}

/// What a member of the sync committee earned with all its seats, in gwei.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SyncReward {
    /// By the slot of the block that paid.
    pub by_slot: BTreeMap<Slot, i64>,
    /// Maximum reward from one block.
    pub ideal: i64,
}

/// Epoch rewards.
#[derive(Debug, Clone)]
pub(crate) struct Findings {
    /// The last block that the rewards depend on.
    pub closing: Root,
    /// Rewards by expected attester.
    pub votes: BTreeMap<ValidatorIndex, Figure<AttestationPay>>,
    pub blocks: BlockFindings,
    /// For each of our blocks with a bid, whether the next block builds on its payload; absent if unknown.
    pub payloads: BTreeMap<Root, bool>,
}

impl Findings {
    /// Whether a retry could add figures.
    pub(crate) fn has_gaps(&self) -> bool {
        let is_unjudged =
            |block: &ProposedBlock| block.has_bid && !self.payloads.contains_key(&block.header.root);
        self.blocks.has_gaps()
            || self.votes.values().any(Figure::is_unknown)
            || self.blocks.proposed.iter().any(is_unjudged)
    }

    /// Merges the best figures of the same branch.
    pub(crate) fn merged_with(mut self, earlier: &Self) -> Self {
        if self.closing == earlier.closing {
            self.payloads.extend(&earlier.payloads);
            for (index, vote) in &mut self.votes {
                if let Some(earlier) = earlier.votes.get(index) {
                    vote.improve(earlier.clone());
                }
            }
        }
        Self { blocks: self.blocks.merged_with(&earlier.blocks), ..self }
    }
}

/// What the blocks of an epoch paid.
#[derive(Debug, Clone)]
pub(crate) struct BlockFindings {
    /// Last block up to the epoch's end.
    pub last: Root,
    /// Our validators.
    pub own: BTreeSet<ValidatorIndex>,
    /// Rewards of sync committee members, and of those whose balance suggests so.
    pub sync: BTreeMap<ValidatorIndex, Figure<SyncReward>>,
    /// Certainty that all others earned no sync rewards.
    pub not_in_sync: Figure<()>,
    /// All our blocks.
    pub proposed: Vec<ProposedBlock>,
    /// Missed slots, each with a nearby block's reward.
    pub missed: Vec<(Slot, ValidatorIndex, Option<i64>)>,
    /// Why `missed` may be partial.
    pub missed_unknown: Option<String>,
}

impl BlockFindings {
    /// Whether a retry could add figures.
    pub(crate) fn has_gaps(&self) -> bool {
        self.not_in_sync.is_unknown()
            || self.sync.values().any(Figure::is_unknown)
            || self.proposed.iter().any(|block| block.reward.is_unknown())
    }

    /// Merges the best figures of the same branch.
    pub(crate) fn merged_with(mut self, earlier: &Self) -> Self {
        if self.last != earlier.last {
            return self;
        }
        let mut others = self.not_in_sync.clone();
        others.improve(earlier.not_in_sync.clone());
        let (mut sync, nothing) = (BTreeMap::new(), others.with(SyncReward::default()));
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

    fn sync_of(&self, index: ValidatorIndex) -> Figure<SyncReward> {
        match self.sync.get(&index) {
            Some(figure) => figure.clone(),
            None => self.not_in_sync.with(SyncReward::default()),
        }
    }
}

/// Cache of confirmed rewards for our blocks that began an epoch. They are learnt at the epoch transition;
/// later, a beacon node would have to replay the previous epoch.
///
/// **Bound**: the newest 16 blocks.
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
pub(crate) struct ProposedBlock {
    pub header: BlockHeader,
    /// In gwei.
    pub reward: Figure<i64>,
    /// Whether it has a bid in place of a payload.
    pub has_bid: bool,
    /// `None` if the block fetch failed.
    pub payment: Option<Payment>,
}
