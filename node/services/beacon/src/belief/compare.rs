//! Finds out whether two beacon nodes follow one chain, by asking each for its block of a slot. Where their
//! heads are the same or one block apart, their events show it without a request.
//!
//! [`review`] keeps all pairs up to date in the background. [`confirm`] stands between a spare and a new
//! source, which cannot wait for that. A lead that names no newer head, for whatever reason, is compared by
//! its last verified one.

use crate::belief::branches::{Branches, Finding, Pair, Tie};
use crate::belief::history::{Block, HeadHistory};
use crate::belief::{Belief, Report};
use crate::http::event::NodeId;
use futures::future::{FutureExt, join_all, select_ok};
use std::pin::pin;
use std::time::Duration;
use tokio::time::{sleep, timeout};
use types::Slot;
use types::beacon::AttestationData;

/// A node that has no block in so many slots is taken not to store that part of the chain.
const LONGEST_GAP: u64 = 32;

/// A request failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NoAnswer;

/// The chains of the configured beacon nodes.
pub(crate) trait Chains {
    /// The state as of now.
    fn belief(&self) -> Belief;

    fn with_branches<T>(&self, work: impl FnOnce(&mut Branches) -> T) -> T;

    /// The block that a node's chain has in this slot.
    async fn block_at(&self, node: NodeId, slot: Slot) -> Result<Option<Block>, NoAnswer>;

    /// Adds a node's head to its history. Fails too if that is not verified.
    async fn read_head(&self, node: NodeId) -> Result<(), NoAnswer>;

    /// The same without a header: from the block that the node's attestation data vote for.
    async fn read_attested_head(&self, node: NodeId) -> Result<(), NoAnswer>;

    /// How long an event or a header is waited for before a head is read in another way.
    fn hedge_delay(&self) -> Duration;
}

/// One node of a pair.
struct Side<'a> {
    node: NodeId,
    head: Block,
    history: &'a HeadHistory,
    is_up: bool,
}

impl Belief {
    /// `None` without a verified head, or with one from the future.
    fn side(&self, node: NodeId) -> Option<Side<'_>> {
        let report = self.reports.get(node.0)?;
        let head = report.history.newest().filter(|head| head.slot <= self.horizon)?;
        let is_up = report.is_serving || report.syncing_head.is_some();
        Some(Side { node, head, history: &report.history, is_up })
    }

    fn has_untold_head(&self, node: NodeId) -> bool {
        self.reports.get(node.0).is_some_and(Report::has_untold_head)
    }

    /// The first node before `spare` that has shown a head of the chosen branch.
    fn lead_of(&self, spare: NodeId) -> Option<Side<'_>> {
        (0..spare.0).map(NodeId).filter(|node| !self.is_left_out(*node)).find_map(|node| self.side(node))
    }
}

/// A working node that may lead another has a say in the branch, so its attestation data stand in for a
/// header that does not come. A duty's own request would not do: it is dropped when a spare is quicker.
async fn read_untold_head(chains: &impl Chains, belief: &Belief, node: NodeId) -> Result<(), NoAnswer> {
    let may_lead = belief.nodes().any(|spare| spare > node) && belief.working_head(node).is_some();
    let by_header = chains.read_head(node).shared();
    let by_data = pin!(async {
        match timeout(chains.hedge_delay(), by_header.clone()).await {
            Ok(Err(NoAnswer)) | Err(_) if may_lead => chains.read_attested_head(node).await,
            _ => Err(NoAnswer),
        }
    });
    select_ok([by_header.clone().left_future(), by_data.right_future()]).await.map(drop)
}

/// Reads the heads that these nodes have not told. Returns the state after that.
async fn read_untold_heads(chains: &impl Chains, nodes: impl Iterator<Item = NodeId>) -> Belief {
    let belief = chains.belief();
    let untold = nodes.filter(|node| belief.has_untold_head(*node));
    join_all(untold.map(|node| read_untold_head(chains, &belief, node))).await;
    chains.belief()
}

/// Compares all pairs whose heads have changed. A head whose event does not come is read.
pub(crate) async fn review(chains: &impl Chains) {
    let mut belief = chains.belief();
    if belief.reports.len() > 1 && belief.reports.iter().any(Report::has_untold_head) {
        sleep(chains.hedge_delay()).await;
        belief = read_untold_heads(chains, belief.nodes()).await;
    }
    let mut reviews = Vec::new();
    for (spare, _) in belief.nodes().zip(&belief.reports).filter(|(_, report)| report.is_serving) {
        for lead in (0..spare.0).map(NodeId) {
            reviews.push(review_pair(chains, &belief, Pair { lead, spare }));
        }
    }
    join_all(reviews).await;
}

async fn review_pair(chains: &impl Chains, belief: &Belief, pair: Pair) {
    let mut finding = None;
    // A spare that has gone on from its last known head may have left that chain.
    if let Some(spare) = belief.side(pair.spare).filter(|_| !belief.has_untold_head(pair.spare))
        && let Some(lead) = belief.side(pair.lead)
        && chains.with_branches(|branches| branches.is_due(pair, lead.head, spare.head))
    {
        finding = settle(chains, &lead, &spare).await;
    }
    // The spare may have come over while the lead is away.
    if let Tie::Split(block) = chains.with_branches(|branches| branches.tie(pair))
        && finding != Some(Finding::Split(block))
        && chains.block_at(pair.spare, block.slot).await == Ok(Some(block))
    {
        chains.with_branches(|branches| branches.end_split(pair, block));
    }
}

/// Whether attestation data from `node` may be used. Checkpoints that the lead has not given are taken only
/// if its last verified head is on that node's chain. With an agreement above 1, other nodes confirm them.
pub(crate) async fn confirm(chains: &impl Chains, node: NodeId, data: &AttestationData) -> bool {
    let checkpoints = (data.source, data.target);
    let was_taken = |node| chains.with_branches(|branches| branches.was_taken(node, checkpoints));
    let before = chains.belief();
    let is_known = was_taken(node) || before.lead_of(node).is_some_and(|lead| was_taken(lead.node));
    let is_confirmed = is_known || before.agreement > 1 || could_compare(chains, node, data).await;
    chains.with_branches(|branches| branches.set_confirmed(node, is_confirmed));
    let is_in_use = is_confirmed && !chains.belief().is_left_out(node);
    if is_in_use {
        chains.with_branches(|branches| branches.take(node, checkpoints));
    }
    is_in_use
}

/// Compares the lead, if there is one, with the chain of the node that gave `data`, and records the result.
async fn could_compare(chains: &impl Chains, node: NodeId, data: &AttestationData) -> bool {
    let belief = read_untold_heads(chains, (0..node.0).map(NodeId)).await;
    let Some(lead) = belief.lead_of(node) else { return true };
    if lead.head.root == data.beacon_block_root {
        return true;
    }
    let has_told = belief.side(node).is_some_and(|spare| spare.head.root == data.beacon_block_root);
    if !has_told && chains.read_head(node).await.is_err() {
        return false;
    }
    let belief = chains.belief();
    let Some(spare) = belief.side(node) else { return false };
    // A failed request does not undo what an earlier one has shown of a lead that stands still.
    let has_passed = |all: &mut Branches| all.has_passed(Pair { lead: lead.node, spare: node }, lead.head);
    settle(chains, &lead, &spare).await.is_some() || chains.with_branches(has_passed)
}

/// Compares two nodes, and records the result.
async fn settle(chains: &impl Chains, lead: &Side<'_>, spare: &Side<'_>) -> Option<Finding> {
    let by_events = || spare.history.contains(lead.head).then_some(Finding::Shared(lead.head.slot));
    let finding = compare(chains, lead, spare).await.ok().or_else(by_events)?;
    let pair = Pair { lead: lead.node, spare: spare.node };
    chains.with_branches(|branches| branches.record(pair, (lead.head, spare.head), finding));
    Some(finding)
}

async fn compare(chains: &impl Chains, lead: &Side<'_>, spare: &Side<'_>) -> Result<Finding, NoAnswer> {
    if spare.head.slot <= lead.head.slot && lead.history.contains(spare.head) {
        return Ok(Finding::Shared(spare.head.slot));
    }
    if spare.history.continues(lead.head) {
        return Ok(Finding::Shared(lead.head.slot));
    }
    let is_spare_older = spare.head.slot < lead.head.slot;
    let older = if is_spare_older { spare } else { lead };
    let newer = if is_spare_older { lead } else { spare };
    match last_until(chains, newer, older.head.slot).await? {
        None => return Ok(Finding::TooOld),
        Some(block) if block == older.head => return Ok(Finding::Shared(block.slot)),
        Some(_) => {}
    }
    if is_spare_older && has(chains, lead, parent(chains, spare).await?.block).await? {
        return Ok(Finding::Orphan);
    }
    let parent = parent(chains, lead).await?;
    if last_until(chains, spare, lead.head.slot.saturating_sub(1)).await? == Some(parent.block) {
        return Ok(Finding::Orphan);
    }
    if !has(chains, spare, parent.block).await? {
        return Ok(Finding::Split(parent.block));
    }
    Ok(if parent.is_certain { Finding::Skips } else { Finding::Orphan })
}

/// A block of a node's chain before its head.
struct Parent {
    block: Block,
    /// Otherwise the node may have had more heads in between, which nobody read.
    is_certain: bool,
}

/// The block before a node's head. If the node cannot be asked, that is the head that it had before.
async fn parent(chains: &impl Chains, side: &Side<'_>) -> Result<Parent, NoAnswer> {
    let slot = side.head.slot.saturating_sub(1);
    let asked = if side.is_up { last_until(chains, side, slot).await.ok().flatten() } else { None };
    let block = asked.or_else(|| side.history.last_until(slot)).ok_or(NoAnswer)?;
    Ok(Parent { block, is_certain: asked.is_some() || side.history.event().is_some() })
}

async fn has(chains: &impl Chains, side: &Side<'_>, block: Block) -> Result<bool, NoAnswer> {
    Ok(last_until(chains, side, block.slot).await? == Some(block))
}

/// A node's newest block up to `slot`; `None` if it has none so old. "No block in this slot" alone is also
/// what a node says that lacks old blocks, or the endpoint.
async fn last_until(chains: &impl Chains, side: &Side<'_>, slot: Slot) -> Result<Option<Block>, NoAnswer> {
    let last = slot.min(side.head.slot).get();
    for slot in (last.saturating_sub(LONGEST_GAP)..=last).rev() {
        if let Some(block) = chains.block_at(side.node, Slot(slot)).await? {
            return Ok(Some(block));
        }
        // Without the endpoint it does not name its head either.
        if slot == last {
            chains.block_at(side.node, side.head.slot).await?.ok_or(NoAnswer)?;
        }
    }
    Ok(None)
}
