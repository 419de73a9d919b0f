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

pub use types::status::Standing;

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
    /// It keeps failing such requests, so it counts as down. Its chain is still compared.
    pub is_failing: bool,
    /// The last call succeeded, and the last such request was answered in time.
    pub is_reliable: bool,
    /// Not far behind lately, so its pools are full.
    pub has_kept_up: bool,
}

impl Report {
    const fn is_working(&self) -> bool {
        self.is_serving && !self.is_failing
    }

    /// The slot of the head that counts. A failing node is not believed a head that it has not named.
    fn counted_head(&self) -> Option<Slot> {
        if self.is_failing { self.head.min(self.history.newest().map(|known| known.slot)) } else { self.head }
    }

    /// Whether the node reports a head that its history lacks. A report may be a slot old.
    fn has_untold_head(&self) -> bool {
        let Some(reported) = self.head.filter(|_| self.is_serving).or(self.syncing_head) else {
            return false;
        };
        self.history.newest().is_none_or(|known| reported > known.slot || reported.next() < known.slot)
    }
}

/// Whether two nodes count as being on different branches now.
fn are_apart(reports: &[Report], branches: &Branches, pair: Pair) -> bool {
    match branches.tie(pair) {
        Tie::Together => false,
        Tie::Skips => reports.get(pair.lead.0).is_some_and(Report::is_working),
        Tie::Split(_) => true,
    }
}

/// The chosen head, and each beacon node's standing.
#[derive(Debug, Clone)]
pub(crate) struct Belief {
    /// In `beacon.urls` order.
    reports: Vec<Report>,
    /// The standing of each node that is left out.
    left_out: Vec<Option<Standing>>,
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
        let head_of = |node: NodeId| reports.get(node.0)?.counted_head();
        let is_apart = |one: NodeId, other: NodeId| {
            let pair = Pair { lead: one.min(other), spare: one.max(other) };
            are_apart(&reports, branches, pair)
        };
        // A first node that has no head since the start still speaks for the branch that was recorded.
        let voices = |one: NodeId| {
            nodes()
                .filter(|other| *other == one || head_of(*other).is_some() && !is_apart(one, *other))
                .count()
        };
        let mut by_precedence: Vec<_> = nodes().filter(|node| branches.is_confirmed(*node)).collect();
        by_precedence.sort_by_cached_key(|node| voices(*node) < agreement);
        let mut chosen = Vec::new();
        for node in by_precedence {
            if !chosen.iter().any(|other| is_apart(node, *other)) {
                chosen.push(node);
            }
        }
        let head = chosen.iter().filter_map(|node| head_of(*node)).max();
        let left_out = |(node, report): (NodeId, &Report)| match chosen.iter().any(|one| is_apart(node, *one))
        {
            true if report.head.is_some() || branches.has_compared(node) => Some(Standing::OtherBranch),
            _ if chosen.contains(&node) => None,
            _ => Some(if report.is_serving { Standing::Unconfirmed } else { Standing::Unknown }),
        };
        let left_out = nodes().zip(&reports).map(left_out).collect();
        Self { reports, left_out, agreement, slots_per_epoch, horizon, head }
    }

    /// The slot of the chosen head.
    pub const fn head(&self) -> Option<Slot> {
        self.head
    }

    /// Compares a beacon node with the chosen chain up to `slot`. Later blocks may still be on their way.
    pub fn standing(&self, node: NodeId, slot: Slot) -> Standing {
        self.left_out.get(node.0).copied().flatten().unwrap_or_else(|| match self.working_head(node) {
            None => Standing::Unknown,
            head if head >= self.head.min(Some(slot)) => Standing::InStep,
            Some(_) => Standing::Behind,
        })
    }

    pub fn is_left_out(&self, node: NodeId) -> bool {
        self.left_out.get(node.0).is_some_and(Option::is_some)
    }

    fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (0..self.reports.len()).map(NodeId)
    }

    /// The newest head that `agreement` nodes of the chosen branch have reached.
    fn agreed_head(&self) -> Option<Slot> {
        let mut heads: Vec<_> = self.nodes().filter_map(|node| self.report(node)?.counted_head()).collect();
        heads.sort_unstable();
        heads.into_iter().nth_back(self.agreement.saturating_sub(1))
    }

    /// The event of the chosen head, if a node has sent one.
    fn head_event(&self) -> Option<&Head> {
        let mut events = self.nodes().filter_map(|node| self.report(node)?.history.event());
        events.find(|event| Some(event.slot) == self.head)
    }

    /// `None` for a node that is left out.
    fn report(&self, node: NodeId) -> Option<&Report> {
        self.reports.get(node.0).filter(|_| !self.is_left_out(node))
    }

    fn working_head(&self, node: NodeId) -> Option<Slot> {
        self.report(node).filter(|report| report.is_working())?.head
    }
}

#[cfg(test)]
mod tests;
