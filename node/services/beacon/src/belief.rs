//! Decides which beacon node to trust, with one rule for attestations, blocks, duties and all other reads
//! (`decisions/0034-answers-of-several-beacon-nodes.md`).
//!
//! 1. [`compare`] asks the nodes whether they follow one chain, and [`branches`] remembers it.
//! 2. [`Belief`] chooses one branch and one head, and gives each node its [`Standing`] against that head.
//! 3. [`question`] grades a response by the block it is based on and by whom it pays, whoever sent it.
//! 4. [`choose`] sends the requests, and waits while a better response may still arrive.
//!
//! None of them uses HTTP, so the simulator runs them all.

pub(crate) mod branches;
pub(crate) mod choose;
pub(crate) mod compare;
pub(crate) mod history;
pub(crate) mod question;

use crate::belief::branches::{Branches, Pair, Tie};
use crate::belief::history::HeadHistory;
use crate::http::event::{Head, NodeId};
use types::Slot;

types::named_enum! {
    /// How a beacon node's chain compares with the chosen head.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Standing {
        /// Has the chosen head.
        InStep => "in_step",
        /// On the chosen branch, but missing blocks.
        Behind => "behind",
        /// On another branch, or not confirmed to be on the chosen one. None of its responses is used.
        OtherBranch => "other_branch",
        /// Down, syncing or optimistic, or its head is in the future.
        Unknown => "unknown",
    }
}

/// A summary of one node's chain.
#[derive(Debug, Clone, Default)]
pub(crate) struct Report {
    /// Slot of the last verified head. That block exists, so it counts even while the node is down.
    pub head: Option<Slot>,
    pub history: HeadHistory,
    /// The head slot of a node that is syncing, and not optimistic. It sends no events, but has a branch.
    pub syncing_head: Option<Slot>,
    /// Reachable, synced and not optimistic.
    pub is_serving: bool,
    /// The last call succeeded.
    pub is_reliable: bool,
    /// Not far behind lately, so its pools are full.
    pub has_kept_up: bool,
}

/// Whether two nodes count as being on different branches now.
fn are_apart(reports: &[Report], branches: &Branches, pair: Pair) -> bool {
    let is_serving = |node: NodeId| reports.get(node.0).is_some_and(|report| report.is_serving);
    match branches.tie(pair) {
        Tie::Together => false,
        Tie::Unconfirmed => is_serving(pair.spare),
        Tie::Skips => is_serving(pair.lead),
        Tie::Split(_) => true,
    }
}

/// The chosen head, and each beacon node's standing.
#[derive(Debug, Clone)]
pub(crate) struct Belief {
    /// In `beacon.urls` order.
    reports: Vec<Report>,
    /// For each node that is left out, its tie with a chosen one.
    left_out: Vec<Option<Tie>>,
    /// Whether a node is left out only because it has not shown its branch since a start or reload.
    is_unheard: Vec<bool>,
    agreement: usize,
    slots_per_epoch: u64,
    horizon: Slot,
    head: Option<Slot>,
}

impl Belief {
    /// Chooses the branch of the first beacon node that `agreement` nodes share, and its newest head. Neither
    /// a majority nor a later justified epoch decides: an attestation with the other branch's source cannot
    /// be undone.
    ///
    /// Heads after `horizon` are ignored, unless all are.
    pub fn new(
        mut reports: Vec<Report>,
        branches: &Branches,
        agreement: usize,
        slots_per_epoch: u64,
        horizon: Slot,
    ) -> Self {
        if reports.iter().any(|report| report.head.is_some_and(|head| head <= horizon)) {
            for report in reports.iter_mut().filter(|report| report.head > Some(horizon)) {
                (report.head, report.is_serving) = (None, false);
            }
        }
        let nodes = || (0..reports.len()).map(NodeId);
        let head_of = |node: NodeId| reports.get(node.0)?.head;
        let parting = |one: NodeId, other: NodeId| {
            let pair = Pair { lead: one.min(other), spare: one.max(other) };
            are_apart(&reports, branches, pair).then(|| branches.tie(pair))
        };
        // A first node that has no head since the start still speaks for the branch that was recorded.
        let voices = |one: NodeId| {
            let agrees = |other: NodeId| head_of(other).is_some() && parting(one, other).is_none();
            nodes().filter(|other| *other == one || agrees(*other)).count()
        };
        let mut by_precedence: Vec<_> = nodes().collect();
        by_precedence.sort_by_cached_key(|node| voices(*node) < agreement);
        let mut chosen = Vec::new();
        for node in by_precedence {
            if chosen.iter().all(|other| parting(node, *other).is_none()) {
                chosen.push(node);
            }
        }
        let head = chosen.iter().filter_map(|node| head_of(*node)).max();
        let left_out = nodes().map(|node| chosen.iter().find_map(|other| parting(node, *other))).collect();
        let is_unheard =
            nodes().map(|node| head_of(node).is_none() && !branches.has_compared(node)).collect();
        Self { reports, left_out, is_unheard, agreement, slots_per_epoch, horizon, head }
    }

    /// The slot of the chosen head.
    pub const fn head(&self) -> Option<Slot> {
        self.head
    }

    /// Compares a beacon node with the chosen chain up to `slot`. Later blocks may still be on their way.
    pub fn standing(&self, node: NodeId, slot: Slot) -> Standing {
        match self.serving_head(node) {
            _ if self.is_other_branch(node) && self.is_unheard.get(node.0) != Some(&true) => {
                Standing::OtherBranch
            }
            None => Standing::Unknown,
            head if head >= self.head.min(Some(slot)) => Standing::InStep,
            Some(_) => Standing::Behind,
        }
    }

    pub fn is_other_branch(&self, node: NodeId) -> bool {
        self.left_out.get(node.0).is_some_and(Option::is_some)
    }

    /// Whether a node is left out only because its chain could not be compared.
    pub fn is_unconfirmed(&self, node: NodeId) -> bool {
        self.left_out.get(node.0) == Some(&Some(Tie::Unconfirmed))
    }

    fn is_serving(&self, node: NodeId) -> bool {
        self.reports.get(node.0).is_some_and(|report| report.is_serving)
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
            (0..self.reports.len()).filter_map(|place| self.report(NodeId(place))?.history.event());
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
