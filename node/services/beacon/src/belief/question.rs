//! Grades a response by how recent a block each kind of request needs, and a block also by whom it pays.

use crate::belief::{Belief, Report};
use crate::http::event::NodeId;
use std::cmp::Reverse;
use std::time::Duration;
use types::rules::Timetable;
use types::{Epoch, Root, Slot};

/// Slots that a beacon node may lag without being ranked lower for a plain read.
const READ_SLACK: u64 = 4;

/// A node whose head is at most so many slots older than a block's parent may get that parent any moment.
const NEARLY_THERE: u64 = 2;

/// When attestation data are requested, are due, and stop counting for aggregates; from their slot's start.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SlotTimes {
    pub length: Duration,
    pub elapsed: Duration,
    pub votes_due: Duration,
    pub aggregates_due: Duration,
}

/// The block a response is based on: an attestation's head, a block's parent, or the dependent root of
/// duties.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Basis {
    pub root: Option<Root>,
    /// The block's slot, or else the node's head slot. `None` counts as the oldest.
    pub slot: Option<Slot>,
    /// The response is a block that pays another address than the owner's.
    pub pays_another: bool,
}

impl Basis {
    pub const fn new(root: Option<Root>, slot: Option<Slot>) -> Self {
        Self { root, slot, pays_another: false }
    }
}

/// A response's quality; greater is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Grade {
    /// The node is on another branch, or not confirmed to be on the chosen one.
    LeftOut,
    /// The node lacks blocks, which makes the response worse than none.
    Behind,
    /// Based on an older block. Used only if no node with a newer one is still pending.
    Stale(Option<Slot>),
    /// A block that would be good, but for its fee recipient. Used only if no node may still bring another.
    PaysAnother(Option<Slot>),
    /// The node has the chosen head but names another block, as in a reorg.
    Doubtful(Option<Slot>),
    /// Based on the chosen head, or on a newer block.
    Current(Option<Slot>),
}

/// Which beacon nodes are asked first. The rest follow one by one, after a failure or delay.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Opening {
    Best,
    InStep,
    All,
}

/// Rules to send and grade a read.
#[derive(Debug, Clone)]
pub(crate) struct Question {
    pub belief: Belief,
    /// Blocks after this slot do not affect the response.
    limit: Slot,
    /// The block that the response should be based on, if known.
    expected: Option<Root>,
    /// Responses before this slot are useless.
    floor: Option<Slot>,
    /// Whether a lagging beacon node's response is accepted once the others have failed. Otherwise the caller
    /// retries.
    takes_stale: bool,
    /// Whether every response is accepted.
    takes_any: bool,
    /// A current response based on this slot or later cannot be beaten.
    best_possible: Option<Slot>,
    /// Whether a node whose pools may lack attestations is asked later.
    needs_pools: bool,
    opening: Opening,
    /// Whether `beacon.agreement` nodes must share a response. Otherwise agreement is only preferred.
    pub(super) must_agree: bool,
    /// How long to wait for more responses after a good one, from the start.
    pub(super) wait: Duration,
    /// When, from the start, a response that is worth something is no longer held back for a better one.
    pub(super) last_resort: Option<Duration>,
    /// The lowest grade that is worth something.
    least: Grade,
}

impl Question {
    /// A read that needs no recent block, such as validators. Takes the best node's first response.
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
            last_resort: None,
            least: Grade::Doubtful(None),
        }
    }

    /// Collects every response within `wait`, for requests that name their block or where any node's report
    /// counts.
    pub fn survey(belief: Belief, wait: Duration) -> Self {
        Self { takes_any: true, opening: Opening::All, wait, ..Self::read(belief) }
    }

    /// A request for the attestation data of `slot`. An older head is the last resort; one before the target
    /// is useless, as we would then reject the others' correct target.
    pub fn attestation(belief: Belief, slot: Slot, wait: Duration, times: SlotTimes) -> Self {
        let into_epoch = slot.get().checked_rem(belief.slots_per_epoch).unwrap_or_default();
        let floor = belief.agreed_head().min(Some(slot.saturating_sub(into_epoch)));
        let timetable = Timetable::new(times.length);
        // Once the aggregates are made there is nothing left to hurry for.
        let left = times.aggregates_due.checked_sub(times.elapsed);
        let last_resort = left.map(|left| left.saturating_sub(timetable.newer_head_margin()));
        // A head that no working node has is waited for only until the attestation is due.
        let is_served = belief.nodes().any(|node| belief.working_head(node) >= belief.head());
        let until_due = (!is_served).then(|| times.votes_due.saturating_sub(times.elapsed));
        Self {
            limit: slot,
            expected: belief.head_event().filter(|head| head.slot <= slot).map(|head| head.block),
            floor,
            takes_stale: left <= Some(timetable.stale_data_margin()) || until_due == Some(Duration::ZERO),
            last_resort: until_due.or(last_resort.map(|after| after.max(wait))),
            least: Grade::Stale(floor),
            best_possible: Some(slot),
            opening: Opening::All,
            must_agree: true,
            wait,
            ..Self::read(belief)
        }
    }

    /// A request for the block of `slot`. One on a parent before `oldest_parent` would be orphaned. A zero
    /// `wait` also means that there is no time left to retry. One that pays another address is held back
    /// until `last_resort`.
    pub fn block(
        belief: Belief,
        slot: Slot,
        oldest_parent: Option<Slot>,
        wait: Duration,
        last_resort: Duration,
    ) -> Self {
        Self {
            limit: slot.saturating_sub(1),
            expected: belief.head_event().filter(|head| head.slot < slot).map(|head| head.block),
            floor: oldest_parent,
            takes_stale: wait.is_zero(),
            last_resort: Some(last_resort),
            least: Grade::PaysAnother(None),
            needs_pools: true,
            opening: Opening::InStep,
            wait,
            ..Self::read(belief)
        }
    }

    /// A request for duties fixed by the blocks before `fixed_in`. Duties of another shuffling are worse than
    /// none: attesting in the wrong slot uses up the validator's epoch.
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
        match self.grade_by_block(node, basis) {
            Grade::Doubtful(slot) | Grade::Current(slot) if basis.pays_another => Grade::PaysAnother(slot),
            grade @ (Grade::LeftOut
            | Grade::Behind
            | Grade::Stale(_)
            | Grade::PaysAnother(_)
            | Grade::Doubtful(_)
            | Grade::Current(_)) => grade,
        }
    }

    fn grade_by_block(&self, node: NodeId, basis: Basis) -> Grade {
        if self.takes_any {
            return Grade::Current(None);
        }
        let Some(report) = self.belief.report(node) else { return Grade::LeftOut };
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

    /// Whether no other response can beat one of this grade.
    pub(super) fn is_settled_by(&self, grade: Grade) -> bool {
        self.best_possible.is_some() && grade >= Grade::Current(self.best_possible)
    }

    /// From the last resort on, a lagging node's response is accepted.
    pub(super) const fn take_stale(&mut self) {
        self.takes_stale = true;
    }

    /// Whether a response of this grade ends the wait at the last resort.
    pub(super) fn settles_for(&self, grade: Grade) -> bool {
        grade >= self.least
    }

    /// The slot of the block that a working node has to get before its response can be good.
    pub(super) fn lacked_by(&self, node: NodeId) -> Option<Slot> {
        let reach = self.reach(node).filter(|_| self.opening != Opening::Best && !self.takes_any)?;
        self.needed().filter(|needed| reach < *needed)
    }

    /// Whether a node that lacks the block may well get it in time.
    pub(super) fn is_nearly_there(&self, node: NodeId) -> bool {
        self.reach(node).map(|head| head.saturating_add(NEARLY_THERE)) >= self.needed()
    }

    /// The newest slot a node's response should reflect.
    pub(super) fn reach(&self, node: NodeId) -> Option<Slot> {
        self.belief.working_head(node).min(self.needed())
    }

    /// Whether to retry `failed` while `others` are pending: they are behind it, so their responses are
    /// likely useless.
    pub(super) fn is_asked_again(&self, failed: NodeId, others: &[NodeId]) -> bool {
        let best = others.iter().map(|node| self.reach(*node)).max();
        let head = self.belief.report(failed).and_then(Report::counted_head).min(self.needed());
        !self.takes_stale && best.is_some_and(|best| best < head)
    }

    /// Whether to wait for a node although a usable response has arrived. A dead node thus causes one wait,
    /// not one in every slot.
    pub(super) fn is_awaited(&self, node: NodeId) -> bool {
        let is_reliable = self.belief.reports.get(node.0).is_some_and(|report| report.is_reliable);
        let lacks_the_parent = self.needs_pools && self.reach(node) < self.needed();
        is_reliable && !lacks_the_parent && (self.takes_any || !self.belief.is_left_out(node))
    }

    /// Sorts the beacon nodes into request order, and returns how many to ask at once. Ties keep their order.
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
