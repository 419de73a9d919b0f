//! Decides which beacon node to trust, with one rule for attestations, blocks, duties and all other reads
//! (`decisions/0034-answers-of-several-beacon-nodes.md`).
//!
//! 1. [`Belief`] chooses one branch and one head, and gives each node its [`Standing`] against that head.
//! 2. [`question`] grades a response by the block it is based on, whoever sent it.
//! 3. [`choose`] sends the requests, and waits while a better response may still arrive.
//!
//! The first two are pure, and none uses HTTP. The simulator runs all three.

pub(crate) mod choose;
pub(crate) mod question;

use crate::http::event::{Head, NodeId};
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::sync::Arc;
use types::{Epoch, Slot};

/// Heads kept per beacon node. A fork is forgotten once the other branch has had this many blocks since.
const KEPT_HEADS: usize = 64;

types::named_enum! {
    /// How a beacon node's chain compares with the chosen head.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Standing {
        /// Has the chosen head.
        InStep => "in_step",
        /// On the chosen branch, but missing blocks.
        Behind => "behind",
        /// On another branch. None of its responses is used.
        OtherBranch => "other_branch",
        /// Down, syncing or optimistic, or its head is in the future.
        Unknown => "unknown",
    }
}

/// The verified heads that one node has announced, the newest last.
#[derive(Debug, Clone, Default)]
pub(crate) struct HeadHistory(Arc<VecDeque<Head>>);

impl HeadHistory {
    pub fn push(&mut self, head: Head) {
        let heads = Arc::make_mut(&mut self.0);
        heads.retain(|known| known.block != head.block);
        if heads.len() >= KEPT_HEADS {
            heads.pop_front();
        }
        heads.push_back(head);
    }

    pub fn newest(&self) -> Option<&Head> {
        self.0.back()
    }

    /// The slot range of our heads since the last one shared with `other`.
    fn unshared_slots(&self, other: &Self) -> Option<RangeInclusive<Slot>> {
        let is_unshared = |head: &&Head| other.0.iter().rev().all(|theirs| theirs.block != head.block);
        let slots: Vec<_> = self.0.iter().rev().take_while(is_unshared).map(|head| head.slot).collect();
        Some(*slots.iter().min()?..=*slots.iter().max()?)
    }

    /// Whether each node has advanced without a block of the other. A merely lagging node never does.
    fn has_forked_from(&self, other: &Self) -> bool {
        let unshared = self.unshared_slots(other).zip(other.unshared_slots(self));
        unshared.is_some_and(|(ours, theirs)| ours.start() <= theirs.end() && theirs.start() <= ours.end())
    }
}

/// A summary of one node's chain.
#[derive(Debug, Clone, Default)]
pub(crate) struct Report {
    /// Slot of the last verified head. That block exists, so it counts even while the node is down.
    pub head: Option<Slot>,
    pub history: HeadHistory,
    /// The last reported justified epoch, and the head slot at that time. A syncing node is not asked.
    pub justified: Option<(Epoch, Slot)>,
    /// Reachable, synced and not optimistic.
    pub is_serving: bool,
    /// The last call succeeded.
    pub is_reliable: bool,
    /// Not far behind lately, so its pools are full.
    pub has_kept_up: bool,
}

impl Report {
    fn is_on_another_branch_than(&self, other: &Self, slots_per_epoch: u64) -> bool {
        self.history.has_forked_from(&other.history) || self.justifies_otherwise(other, slots_per_epoch)
    }

    /// Whether the justified epochs differ by more than lag explains. This reveals a chain split at startup,
    /// before any head event.
    fn justifies_otherwise(&self, other: &Self, slots_per_epoch: u64) -> bool {
        let (Some(heads), Some(((ours, our_slot), (theirs, their_slot)))) =
            (self.head.zip(other.head), self.justified.zip(other.justified))
        else {
            return false;
        };
        let epoch = |slot: Slot| slot.get().checked_div(slots_per_epoch).unwrap_or_default();
        // One more, since a node may have been asked before its epoch transition.
        let explained = epoch(our_slot).abs_diff(epoch(their_slot)).saturating_add(1);
        heads.0.get().abs_diff(heads.1.get()) <= KEPT_HEADS as u64
            && ours.get().abs_diff(theirs.get()) > explained
    }
}

/// The chosen head, and each beacon node's standing.
#[derive(Debug, Clone)]
pub(crate) struct Belief {
    /// In `beacon.urls` order.
    reports: Vec<Report>,
    is_other_branch: Vec<bool>,
    agreement: usize,
    slots_per_epoch: u64,
    head: Option<Slot>,
}

impl Belief {
    /// Chooses the branch of the first beacon node that `agreement` nodes share, and its newest head. Neither
    /// a majority nor a later justified epoch decides: an attestation with the other branch's source cannot
    /// be undone.
    ///
    /// Heads after `horizon` are ignored, unless all are.
    pub fn new(mut reports: Vec<Report>, agreement: usize, slots_per_epoch: u64, horizon: Slot) -> Self {
        if reports.iter().any(|report| report.head.is_some_and(|head| head <= horizon)) {
            for report in reports.iter_mut().filter(|report| report.head > Some(horizon)) {
                (report.head, report.is_serving) = (None, false);
            }
        }
        let are_apart = |one: &Report, other: &Report| one.is_on_another_branch_than(other, slots_per_epoch);
        let voices = |one: &Report| {
            reports.iter().filter(|other| other.head.is_some() && !are_apart(one, other)).count()
        };
        let mut by_precedence: Vec<_> = reports.iter().enumerate().collect();
        by_precedence.sort_by_cached_key(|(_, report)| voices(report) < agreement);
        let mut chosen: Vec<(usize, &Report)> = Vec::new();
        for (place, report) in by_precedence {
            if chosen.iter().all(|(_, other)| !are_apart(report, other)) {
                chosen.push((place, report));
            }
        }
        let head = chosen.iter().filter_map(|(_, report)| report.head).max();
        let is_other_branch =
            (0..reports.len()).map(|place| chosen.iter().all(|(other, _)| *other != place)).collect();
        Self { reports, is_other_branch, agreement, slots_per_epoch, head }
    }

    /// The slot of the chosen head.
    pub const fn head(&self) -> Option<Slot> {
        self.head
    }

    /// Compares a beacon node with the chosen chain up to `slot`. Later blocks may still be on their way.
    pub fn standing(&self, node: NodeId, slot: Slot) -> Standing {
        match self.serving_head(node) {
            _ if self.is_other_branch(node) => Standing::OtherBranch,
            None => Standing::Unknown,
            head if head >= self.head.min(Some(slot)) => Standing::InStep,
            Some(_) => Standing::Behind,
        }
    }

    pub fn is_other_branch(&self, node: NodeId) -> bool {
        self.is_other_branch.get(node.0) == Some(&true)
    }

    /// The newest head that `agreement` nodes of the chosen branch have reached.
    fn agreed_head(&self) -> Option<Slot> {
        let mut heads: Vec<_> =
            (0..self.reports.len()).filter_map(|place| self.report(NodeId(place))?.head).collect();
        heads.sort_unstable();
        heads.into_iter().nth_back(self.agreement.saturating_sub(1))
    }

    /// The event of the chosen head, if a node has sent one.
    fn head_event(&self) -> Option<&Head> {
        let mut events =
            (0..self.reports.len()).filter_map(|place| self.report(NodeId(place))?.history.newest());
        events.find(|event| Some(event.slot) == self.head)
    }

    /// `None` for a node on another branch.
    fn report(&self, node: NodeId) -> Option<&Report> {
        self.reports.get(node.0).filter(|_| !self.is_other_branch(node))
    }

    fn serving_head(&self, node: NodeId) -> Option<Slot> {
        self.report(node).filter(|report| report.is_serving)?.head
    }
}

#[cfg(test)]
mod tests;
