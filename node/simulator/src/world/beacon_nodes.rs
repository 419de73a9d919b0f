//! What each of an operator's several beacon nodes has of the chain, and what it answers with that.

use beacon::{AttesterDuties, Head, ProposerDuties};
use types::beacon::AttestationData;
use types::{Checkpoint, CommitteeIndex, Epoch, Root, Slot, ValidatorIndex};

use super::chain::root;
use super::{World, now_ms};
use crate::executor::host;
use crate::product::belief::{Belief, Report};
use crate::scenario::{BeaconNode, Kind, SLOT_MS, SLOTS_PER_EPOCH};

/// The branch of a forked node's blocks.
const FORK: u64 = 4;
/// Marks a checkpoint or a shuffling that rests on an older block than the chain's.
const OUTDATED: u64 = 5;
/// The client remembers the slots of so many blocks.
const REMEMBERED: i64 = 128;

impl World {
    /// Those of the current host, in their order.
    pub fn beacon_nodes(&self) -> Vec<BeaconNode> {
        self.scenario
            .beacon_nodes
            .iter()
            .filter(|node| node.operators.contains(&self.operator()))
            .cloned()
            .collect()
    }

    /// When a node gets the block of a slot. One that the committee proposes in comes just before attestations are due.
    pub fn arrival_ms(&self, node: &BeaconNode, slot: i64) -> i64 {
        let scenario = &self.scenario;
        let is_ours =
            scenario.duties.iter().any(|duty| duty.kind == Kind::Block && duty.slot.cast_signed() == slot);
        let due = self.rules.network.votes_due_millis(self.rules.forks_at(scenario.any_slot(slot)).beacon);
        let into_slot = if is_ours { due - 100 } else { scenario.head_ms };
        slot * SLOT_MS.cast_signed() + (into_slot + node.lag_ms).cast_signed()
    }

    fn has_block_at(&self, node: &BeaconNode, slot: i64) -> bool {
        self.scenario.chain.has_block(slot) != node.forked_from.is_some_and(|from| slot >= from)
            && node.stalled_after.is_none_or(|last| slot <= last)
    }

    /// A node's newest block up to a slot.
    pub fn head_at(&self, node: &BeaconNode, until: i64) -> i64 {
        let now = now_ms().cast_signed();
        let is_there = |slot: &i64| self.has_block_at(node, *slot) && self.arrival_ms(node, *slot) <= now;
        (i64::MIN..=until.min(now / SLOT_MS.cast_signed()))
            .rev()
            .find(is_there)
            .expect("the chain has no beginning")
    }

    pub fn block_at(&self, node: &BeaconNode, slot: i64) -> Root {
        let is_forked = node.forked_from.is_some_and(|from| slot >= from);
        root(self.scenario.any_slot(slot).0, if is_forked { FORK } else { 0 })
    }

    /// The slot that the client takes for an answer on a block: that block's if it is remembered, else that of the node's head.
    pub fn basis_slot(&self, node: &BeaconNode, block: i64) -> Slot {
        let is_remembered = block + REMEMBERED > (now_ms() / SLOT_MS).cast_signed();
        self.scenario.any_slot(if is_remembered { block } else { self.head_at(node, i64::MAX) })
    }

    /// Whether a node's last block up to a slot is the chain's.
    fn agrees_until(&self, node: &BeaconNode, slot: i64) -> bool {
        self.head_at(node, slot) == self.scenario.chain.head(slot)
    }

    fn source_at(&self, node: &BeaconNode, epoch: Epoch) -> Checkpoint {
        let epoch_of = |slot| self.rules.network.epoch_of(self.scenario.any_slot(slot));
        let source = self.scenario.justified(epoch.min(epoch_of(self.head_at(node, i64::MAX)).next()));
        let is_forked = node.forked_from.is_some_and(|from| source > epoch_of(from));
        Checkpoint { epoch: source, root: root(source.0, if is_forked { FORK } else { 0 }) }
    }

    /// Attestation data, and the slot of their head.
    pub fn data_at(&self, node: &BeaconNode, slot: Slot) -> (AttestationData, i64) {
        let (epoch, head) = (self.rules.network.epoch_of(slot), self.head_at(node, self.place_of(slot)));
        let has_target = self.agrees_until(node, self.place_of(self.rules.network.first_slot(epoch)));
        let data = AttestationData {
            slot,
            index: CommitteeIndex(0),
            beacon_block_root: self.block_at(node, head),
            source: self.source_at(node, epoch),
            target: Checkpoint { epoch, root: root(epoch.0, if has_target { 0 } else { OUTDATED }) },
        };
        (data, head)
    }

    /// The dependent root of an epoch's duties. A node that lacks the block which fixes them has another shuffling.
    fn dependent_root_at(&self, node: &BeaconNode, epoch: Epoch) -> Root {
        let fixed_after = self.place_of(self.rules.network.first_slot(epoch.saturating_sub(1))) - 1;
        root(0, if self.agrees_until(node, fixed_after) { 0 } else { OUTDATED })
    }

    pub fn attesters_at(&self, node: &BeaconNode, epoch: Epoch, of: &[ValidatorIndex]) -> AttesterDuties {
        let (mut all, dependent_root) =
            (self.attester_duties(epoch, of), self.dependent_root_at(node, epoch));
        for duty in all.duties.iter_mut().filter(|_| dependent_root != root(0, 0)) {
            duty.slot = Slot(epoch.0 * SLOTS_PER_EPOCH + (duty.slot.0 + 3) % SLOTS_PER_EPOCH);
        }
        AttesterDuties { dependent_root, ..all }
    }

    pub fn proposers_at(&self, node: &BeaconNode, epoch: Epoch) -> ProposerDuties {
        let (mut all, dependent_root) = (self.proposer_duties(epoch), self.dependent_root_at(node, epoch));
        all.duties.retain(|_| dependent_root == root(0, 0));
        ProposerDuties { dependent_root, ..all }
    }

    /// The event that a node sends for a slot now, if any.
    pub fn event_at(&self, node: &BeaconNode, slot: i64) -> Option<Head> {
        let epoch = self.rules.network.epoch_of(self.scenario.any_slot(slot));
        (self.has_block_at(node, slot) && !node.down_ms.contains(&now_ms())).then(|| Head {
            slot: self.scenario.any_slot(slot),
            block: self.block_at(node, slot),
            epoch_transition: false,
            previous_duty_dependent_root: self.dependent_root_at(node, epoch),
            current_duty_dependent_root: self.dependent_root_at(node, epoch.next()),
            execution_optimistic: false,
        })
    }

    /// What the current host's client makes of its nodes. Its probes are always up to date.
    pub fn belief(&self, horizon: Slot) -> Belief {
        let report = |(place, node): (usize, BeaconNode)| {
            let history = self.machines[host()].heads.get(&place).cloned().unwrap_or_default();
            let (is_up, head) =
                (!node.down_ms.contains(&now_ms()), self.scenario.any_slot(self.head_at(&node, i64::MAX)));
            Report {
                head: if is_up { Some(head) } else { history.newest().map(|event| event.slot) },
                justified: is_up
                    .then(|| (self.source_at(&node, self.rules.network.epoch_of(head)).epoch, head)),
                history,
                is_serving: is_up,
                is_reliable: is_up,
                has_kept_up: true,
            }
        };
        Belief::new(
            self.beacon_nodes().into_iter().enumerate().map(report).collect(),
            1,
            SLOTS_PER_EPOCH,
            horizon,
        )
    }
}
