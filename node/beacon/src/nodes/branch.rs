//! Chooses the branch for duties and blocks when the beacon nodes differ.
//!
//! The newest head is not proof of the right branch: a node on a minority fork is ahead whenever the main
//! chain has an empty slot. Nor can slot numbers tell a fork from lag, so the evidence is the justified
//! epoch, which stops advancing on a minority fork.

use crate::ask::failover::first_good;
use crate::ask::gather::{Answers, Verdict, Wait, all_if_possible, gather};
use crate::http::call::Call;
use crate::http::error::{CallError, Result};
use crate::http::event::NodeId;
use crate::http::{Reply, Request};
use crate::node::Node;
use crate::node::health::FAR_BEHIND;
use crate::nodes::BeaconNodes;
use std::cmp::Reverse;
use std::sync::Arc;
use types::{Epoch, Slot};

type Nodes = Vec<Arc<Node>>;

/// A node that has justified the epoch this far back is never taken to be on a minority fork. At the start of
/// an epoch a healthy node has no later one, so a false report cannot displace it on a chain that justifies.
const HEALTHY_JUSTIFIED_AGE: u64 = 2;

impl BeaconNodes {
    /// Returns the nodes that have the best parent for the block of `slot`: the newest head before that slot,
    /// leaving out nodes that trail in justification.
    pub(crate) fn on_best_parent(&self, call: Call, slot: Slot) -> Result<Vec<NodeId>> {
        let (floor, usable) = (self.justified_floor(call)?, self.usable(call)?);
        let nodes = usable.iter().filter(|node| !self.trails(node, floor));
        let heads: Vec<_> =
            nodes.filter_map(|node| Some((node.id, node.health().verified_head()?))).collect();
        let parent = heads.iter().map(|(_, head)| *head).max_by_key(|head| (*head < slot, *head));
        Ok(heads.into_iter().filter(|(_, head)| Some(*head) == parent).map(|(id, _)| id).collect())
    }

    /// Returns the newest head, leaving out nodes that trail in justification.
    pub(crate) fn best_head_on_branch(&self, call: Call) -> Result<Option<Slot>> {
        let floor = self.justified_floor(call)?;
        Ok(self.best_head_among(|node| !self.trails(node, floor)))
    }

    /// Returns the latest epoch that `beacon.agreement` current nodes have justified, if they include the
    /// first one or are at least half of those that reported. Only epochs before `now` are possible.
    pub(crate) fn reported_justified(&self, call: Call, now: Epoch) -> Result<Option<Epoch>> {
        let (current, _) = self.split_current(call)?;
        let report = |node: &Arc<Node>| self.justified_by(node).filter(|epoch| *epoch < now);
        let mut epochs: Vec<_> = current.iter().filter_map(report).collect();
        epochs.sort_unstable();
        let reached_by = |count: usize| epochs.iter().copied().nth_back(count.saturating_sub(1));
        // One client bug can put every spare on the same fork, so they do not outvote the first node.
        let first = current.iter().min_by_key(|node| node.id).and_then(report);
        Ok(reached_by(epochs.len().div_ceil(2)).max(first).min(reached_by(self.agreement())))
    }

    /// Requests something that depends on the branch. The current nodes that do not trail in justification
    /// vote. Returns the response that most of them share by `is_same`; the configured order breaks ties.
    /// The other nodes are a fallback.
    pub(crate) async fn read_on_branch<T>(
        &self,
        call: Call,
        request: &Request,
        read: impl Fn(&Reply) -> Result<T, CallError> + Copy,
        is_same: impl Fn(&T, &T) -> bool,
    ) -> Result<T> {
        let ((mut current, others), floor) = (self.split_current(call)?, self.justified_floor(call)?);
        current.sort_by_key(|node| node.id);
        let (trailing, voters): (Nodes, Nodes) =
            current.into_iter().partition(|node| self.trails(node, floor));
        let nodes: Nodes = voters.iter().cloned().chain(trailing).chain(others).collect();
        let (budget, supervision) = (self.budget(call), self.supervision());
        let majority = (voters.len() / 2).saturating_add(1);
        let ask = |node: Arc<Node>, deadline| async move {
            supervision.ask(&node, call, request, deadline, read).await
        };
        // It takes three voters to outvote the first.
        if voters.len() <= majority {
            return Ok(first_good(nodes, call, budget, ask).await?.1);
        }
        let rank = |node: &Node| nodes.iter().position(|other| other.id == node.id);
        let votes = |answer: &T, answers: &Answers<T>| {
            let cast = answers.iter().filter(|(node, _)| rank(node) < Some(voters.len()));
            cast.filter(|(_, other)| is_same(answer, other)).count()
        };
        let judge = |answers: &Answers<T>| {
            let is_decided = answers.iter().any(|(_, answer)| votes(answer, answers) >= majority);
            if is_decided { Verdict::Enough } else { all_if_possible(answers) }
        };
        let wait = Wait { call, budget, soft: budget.patience };
        let answers =
            gather(nodes.clone(), wait, ask, judge).await.map_err(|failed| failed.into_error(wait))?;
        let tally: Vec<_> = answers.iter().map(|(_, answer)| votes(answer, &answers)).collect();
        let best =
            answers.into_iter().zip(tally).min_by_key(|((node, _), votes)| (Reverse(*votes), rank(node)));
        best.map(|((_, answer), _)| answer).ok_or_else(|| self.no_usable_node(call))
    }

    /// Returns the justified epoch below which a node is taken to be on a minority fork.
    fn justified_floor(&self, call: Call) -> Result<Option<Epoch>> {
        let now = self.epoch_of(call, self.slot_now(call)?)?;
        Ok(self.reported_justified(call, now)?.min(Some(now.saturating_sub(HEALTHY_JUSTIFIED_AGE))))
    }

    /// Splits the usable nodes into the current ones, which are synced and not far behind, and the others.
    fn split_current(&self, call: Call) -> Result<(Nodes, Nodes)> {
        let newest = self.best_head().min(Some(self.slot_now(call)?));
        let is_current = |node: &Arc<Node>| {
            node.health().verified_head().is_some_and(|head| Some(head.saturating_add(FAR_BEHIND)) >= newest)
        };
        Ok(self.usable(call)?.into_iter().partition(is_current))
    }

    /// Returns the node's last justified epoch, unless it has failed to report for an epoch: by then a healthy
    /// node would seem to trail.
    fn justified_by(&self, node: &Node) -> Option<Epoch> {
        let valid_for = self.budgets().keep_up;
        let health = node.health();
        health
            .justified
            .filter(|_| health.finality_fails_since.is_none_or(|since| since.elapsed() < valid_for))
    }

    /// Returns `true` if the node's justified epoch is known, and older than `floor`.
    fn trails(&self, node: &Node, floor: Option<Epoch>) -> bool {
        self.justified_by(node).is_some_and(|epoch| Some(epoch) < floor)
    }
}
