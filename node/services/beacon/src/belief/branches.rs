//! What is known of each pair of beacon nodes: whether they follow one chain.

use crate::belief::history::Block;
use crate::http::event::NodeId;
use std::collections::{BTreeMap, BTreeSet};
use types::{Checkpoint, Slot};

/// Two beacon nodes. The lead comes before the spare in `beacon.urls`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Pair {
    pub lead: NodeId,
    pub spare: NodeId,
}

/// The result of comparing two chains.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Finding {
    /// The older head, of this slot, is on both chains.
    Shared(Slot),
    /// The older head is a single block that the other chain left out.
    Orphan,
    /// The other node stores no blocks as old as the older head: it was synced from a later checkpoint.
    TooOld,
    /// The lead has a single block of its own, which leaves out a block of the spare's.
    Skips,
    /// The spare lacks this block and the lead's head, which comes after it.
    Split(Block),
}

/// How a spare stands to a lead.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Tie {
    #[default]
    Together,
    /// The lead refused a block of the spare's, or has yet to drop an orphan. Holds while the lead works.
    Skips,
    /// The spare lacks this block of the lead's branch. Holds until it is seen to have that or a later one.
    Split(Block),
}

#[derive(Debug, Clone, Copy, Default)]
struct Relation {
    tie: Tie,
    /// The heads of lead and spare at the last comparison that had a result.
    compared: Option<(Block, Block)>,
}

/// The relations of all pairs.
#[derive(Debug, Clone, Default)]
pub(crate) struct Branches {
    pairs: BTreeMap<Pair, Relation>,
    /// The source and target that were last taken from each node.
    taken: BTreeMap<NodeId, (Checkpoint, Checkpoint)>,
    /// The spares that gave new checkpoints, and have not been compared since.
    unconfirmed: BTreeSet<NodeId>,
}

impl Branches {
    /// For a new list of `nodes`, after a start or reload. During a [split](Self::split) every spare is left
    /// out until it has shown its branch, so only a node that is put first can choose the other one.
    pub fn new(nodes: usize, split: Option<Block>) -> Self {
        let left_out = |spare| {
            let pair = Pair { lead: NodeId(0), spare: NodeId(spare) };
            Some((pair, Relation { tie: Tie::Split(split?), compared: None }))
        };
        Self { pairs: (1..nodes).filter_map(left_out).collect(), ..Self::default() }
    }

    /// During a split, a block that only the branch of the earliest node has.
    pub fn split(&self) -> Option<Block> {
        self.pairs.values().find_map(|relation| match relation.tie {
            Tie::Split(block) => Some(block),
            Tie::Together | Tie::Skips => None,
        })
    }

    pub fn tie(&self, pair: Pair) -> Tie {
        self.relation(pair).tie
    }

    /// Whether these heads call for a comparison. While the older one stands still, the nodes are compared
    /// again only when the spare gives new checkpoints.
    pub(super) fn is_due(&self, pair: Pair, lead: Block, spare: Block) -> bool {
        let Relation { tie, compared } = self.relation(pair);
        let Some((former_lead, former_spare)) = compared.filter(|_| self.is_confirmed(pair.spare)) else {
            return true;
        };
        let lead_stands = lead == former_lead && lead.slot < former_spare.slot;
        let spare_stands = spare == former_spare && spare.slot < former_lead.slot;
        compared != Some((lead, spare)) && !(tie == Tie::Together && (lead_stands || spare_stands))
    }

    /// Whether the spare was at or past this head of the lead when they were last compared.
    pub(super) fn has_passed(&self, pair: Pair, lead: Block) -> bool {
        self.relation(pair).compared.is_some_and(|(head, spare)| head == lead && spare.slot >= head.slot)
    }

    /// Whether a node was ever compared with one before it.
    pub(super) fn has_compared(&self, spare: NodeId) -> bool {
        self.pairs.iter().any(|(pair, relation)| pair.spare == spare && relation.compared.is_some())
    }

    /// Records what a comparison of these heads has found. A block from before a split does not end it: a
    /// node that syncs anew passes through those.
    pub(super) fn record(&mut self, pair: Pair, heads: (Block, Block), finding: Finding) {
        self.unconfirmed.remove(&pair.spare);
        let relation = self.pairs.entry(pair).or_default();
        relation.compared = Some(heads);
        relation.tie = match (finding, relation.tie) {
            (Finding::Split(block), _) => Tie::Split(block),
            (Finding::Shared(slot), Tie::Split(block)) if slot >= block.slot => Tie::Together,
            (_, Tie::Split(block)) => Tie::Split(block),
            (Finding::Skips, _) => Tie::Skips,
            (Finding::Shared(_) | Finding::Orphan | Finding::TooOld, _) => Tie::Together,
        };
    }

    /// Ends a split that is still about `block`.
    pub(super) fn end_split(&mut self, pair: Pair, block: Block) {
        self.pairs.retain(|other, relation| *other != pair || relation.tie != Tie::Split(block));
    }

    pub(super) fn is_confirmed(&self, node: NodeId) -> bool {
        !self.unconfirmed.contains(&node)
    }

    pub(super) fn set_confirmed(&mut self, node: NodeId, is_confirmed: bool) {
        self.unconfirmed.retain(|other| *other != node);
        self.unconfirmed.extend((!is_confirmed).then_some(node));
    }

    pub(super) fn was_taken(&self, node: NodeId, checkpoints: (Checkpoint, Checkpoint)) -> bool {
        self.taken.get(&node) == Some(&checkpoints)
    }

    pub(super) fn take(&mut self, node: NodeId, checkpoints: (Checkpoint, Checkpoint)) {
        self.taken.insert(node, checkpoints);
    }

    fn relation(&self, pair: Pair) -> Relation {
        self.pairs.get(&pair).copied().unwrap_or_default()
    }
}
