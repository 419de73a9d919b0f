//! What each kind of question needs of the chain, and what an answer to it is worth.

use crate::belief::Belief;
use crate::http::event::NodeId;
use std::cmp::Reverse;
use std::time::Duration;
use types::{Epoch, Root, Slot};

/// Slots by which a node may lag and still be as good as any other for a plain read.
const READ_SLACK: u64 = 4;

/// The block that an answer rests on: an attestation's head, a block's parent, or the dependent root of duties.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Basis {
    pub root: Option<Root>,
    /// Its slot, or else that of the node's head. An unknown slot counts as the oldest.
    pub slot: Option<Slot>,
}

/// What an answer is worth; more is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Grade {
    /// Its node follows another branch.
    OtherBranch,
    /// Its node lacks blocks, without which the answer is worse than none.
    Behind,
    /// It rests on an older block. It is taken when no node with a newer one is still working.
    Stale(Option<Slot>),
    /// Its node has the chosen head and names another block, as in a reorg.
    Doubtful(Option<Slot>),
    /// It rests on the chosen head, or on a newer block.
    Current(Option<Slot>),
}

/// Which nodes are asked at once. The others follow one by one, after a failure or a silence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Opening {
    Best,
    InStep,
    All,
}

/// One question to the beacon nodes.
#[derive(Debug, Clone)]
pub(crate) struct Question {
    belief: Belief,
    /// Blocks after this slot make no difference to the answer.
    limit: Slot,
    /// The block that the answer should rest on, if that is known.
    expected: Option<Root>,
    /// An answer on an older block is worthless.
    floor: Option<Slot>,
    /// Whether the answer of a node that is behind will do when the others have failed. Otherwise the caller asks again.
    takes_stale: bool,
    /// Whether answers count whatever they rest on.
    takes_any: bool,
    /// A current answer on a block of this slot or later cannot be bettered.
    best_possible: Option<Slot>,
    /// Whether a node whose pools may lack attestations is asked later.
    needs_pools: bool,
    opening: Opening,
    /// Whether an answer counts only if `beacon.agreement` nodes share it. Otherwise that is a preference.
    pub(super) must_agree: bool,
    /// How long equals are waited for once there is an answer, from the start.
    pub(super) wait: Duration,
}

impl Question {
    /// For what does not depend on the newest blocks, such as validators: the first answer of the best node.
    pub fn read(belief: Belief) -> Self {
        Self {
            limit: belief.head().unwrap_or_default().saturating_sub(READ_SLACK),
            belief,
            expected: None,
            floor: None,
            takes_stale: true,
            takes_any: false,
            best_possible: None,
            needs_pools: false,
            opening: Opening::Best,
            must_agree: false,
            wait: Duration::ZERO,
        }
    }

    /// For every answer that comes within `wait`, where the question itself names the block or any node's word counts.
    pub fn survey(belief: Belief, wait: Duration) -> Self {
        Self { takes_any: true, opening: Opening::All, wait, ..Self::read(belief) }
    }

    /// For the attestation data of `slot`. An older head is the last resort, and one from before the target is none: this operator would
    /// refuse the right target of the others.
    pub fn attestation(belief: Belief, slot: Slot, wait: Duration, is_last_chance: bool) -> Self {
        let into_epoch = slot.get().checked_rem(belief.slots_per_epoch).unwrap_or_default();
        Self {
            limit: slot,
            expected: belief.head_event().filter(|head| head.slot <= slot).map(|head| head.block),
            floor: belief.agreed_head().min(Some(slot.saturating_sub(into_epoch))),
            takes_stale: is_last_chance,
            best_possible: Some(slot),
            opening: Opening::All,
            must_agree: true,
            wait,
            ..Self::read(belief)
        }
    }

    /// For the block of `slot`. One on a parent before `oldest_parent` would be orphaned. When there is no time left to wait for a better
    /// block, there is none to ask again either.
    pub fn block(belief: Belief, slot: Slot, oldest_parent: Option<Slot>, wait: Duration) -> Self {
        Self {
            limit: slot.saturating_sub(1),
            expected: belief.head_event().filter(|head| head.slot < slot).map(|head| head.block),
            floor: oldest_parent,
            takes_stale: wait.is_zero(),
            needs_pools: true,
            opening: Opening::InStep,
            wait,
            ..Self::read(belief)
        }
    }

    /// For duties that follow from the blocks before `fixed_in`. Those of another shuffling are worse than none: an attestation in the
    /// wrong slot uses up the validator's epoch.
    pub fn duties(belief: Belief, fixed_in: Epoch, wait: Duration) -> Self {
        let limit = Slot(fixed_in.get().saturating_mul(belief.slots_per_epoch));
        let expected = belief.head_event().and_then(|head| {
            match head.slot.get().checked_sub(limit.get())?.checked_div(belief.slots_per_epoch)? {
                0 => Some(head.current_duty_dependent_root),
                1 => Some(head.previous_duty_dependent_root),
                _ => None,
            }
        });
        Self {
            limit,
            expected,
            takes_stale: false,
            best_possible: Some(Slot(0)),
            opening: Opening::InStep,
            wait,
            ..Self::read(belief)
        }
    }

    /// The slot of the newest block that matters.
    fn needed(&self) -> Option<Slot> {
        self.belief.head().min(Some(self.limit))
    }

    pub(super) fn grade(&self, node: NodeId, basis: Basis) -> Grade {
        if self.takes_any {
            return Grade::Current(None);
        }
        let Some(report) = self.belief.report(node) else { return Grade::OtherBranch };
        let (needed, slot) = (self.needed(), basis.slot.min(Some(self.limit)));
        let is_expected = self.expected.zip(basis.root).map(|(expected, root)| expected == root);
        if is_expected == Some(true) {
            return Grade::Current(needed);
        }
        if slot > needed || (slot == needed && is_expected.is_none()) {
            return Grade::Current(slot);
        }
        let is_worthless = slot < self.floor;
        match (report.head >= needed, is_worthless) {
            (true, false) => Grade::Doubtful(slot),
            (true, true) => Grade::Stale(slot),
            (false, false) if self.takes_stale => Grade::Stale(slot.filter(|slot| Some(*slot) < needed)),
            (false, _) => Grade::Behind,
        }
    }

    /// Whether no other answer can be better than one of this grade.
    pub(super) fn is_settled_by(&self, grade: Grade) -> bool {
        self.best_possible.is_some() && grade >= Grade::Current(self.best_possible)
    }

    /// The newest block that a node's answer should rest on.
    pub(super) fn reach(&self, node: NodeId) -> Option<Slot> {
        self.belief.serving_head(node).min(self.needed())
    }

    /// Whether `failed` is asked again while `others` work: they are behind it, so their answers will probably be refused.
    pub(super) fn is_asked_again(&self, failed: NodeId, others: &[NodeId]) -> bool {
        let best = others.iter().map(|node| self.reach(*node)).max();
        let head = self.belief.report(failed).and_then(|report| report.head).min(self.needed());
        !self.takes_stale && best.is_some_and(|best| best < head)
    }

    /// Whether a node is worth waiting for when there is an answer that will do. So a dead node costs the wait once, not in every slot.
    pub(super) fn is_awaited(&self, node: NodeId) -> bool {
        let is_reliable = self.belief.reports.get(node.0).is_some_and(|report| report.is_reliable);
        let lacks_the_parent = self.needs_pools && self.reach(node) < self.needed();
        is_reliable && !lacks_the_parent && (self.takes_any || !self.belief.is_other_branch(node))
    }

    pub(super) const fn agreement(&self) -> usize {
        self.belief.agreement
    }

    /// Puts the nodes in the order of asking, and returns how many are asked at once. Equals keep their order.
    pub(super) fn line_up(&self, nodes: &mut [NodeId]) -> usize {
        let rank = |node: &NodeId| {
            let report = self.belief.report(*node);
            let has_pools = !self.needs_pools || report.is_some_and(|report| report.has_kept_up);
            Reverse((report.is_some(), self.reach(*node), has_pools))
        };
        nodes.sort_by_key(rank);
        match self.opening {
            Opening::Best => 1,
            // The nodes with the chosen head were down a moment ago, and may be back.
            Opening::InStep if nodes.iter().all(|node| self.reach(*node) < self.needed()) => nodes.len(),
            Opening::InStep => {
                nodes.iter().filter(|node| Some(rank(node)) == nodes.first().map(rank)).count()
            }
            Opening::All => nodes.len(),
        }
    }
}
