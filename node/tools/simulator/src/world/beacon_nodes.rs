//! What each of an operator's several beacon nodes has of the chain, and what it answers with that.

use beacon::{AttesterDuties, Call, Head, ProposerDuties};
use types::beacon::AttestationData;
use types::{Checkpoint, CommitteeIndex, Epoch, Root, Slot, ValidatorIndex};

use super::chain::root;
use super::{World, now_ms};
use crate::executor::host;
use crate::product::belief::Report;
use crate::product::belief::history::{Block, HeadHistory};
use crate::scenario::{BeaconNode, Kind, SLOT_MS, SLOTS_PER_EPOCH, Symptom};

/// The branch of a forked node's blocks.
pub const FORK: u64 = 4;
/// That of an orphan.
const ORPHAN: u64 = 6;
/// Marks a checkpoint or a shuffling that rests on an older block than the chain's.
const OUTDATED: u64 = 5;
/// A block that the committee proposes comes so long before attestations are due.
pub const OWN_BLOCK_LEAD_MS: u64 = 100;
/// The client remembers the slots of so many blocks.
const REMEMBERED: i64 = 128;

impl World {
    /// Those of the current host, in their order.
    pub fn beacon_nodes(&self) -> Vec<BeaconNode> {
        self.scenario.beacon_nodes_of(self.operator()).cloned().collect()
    }

    /// What a node's illness does to a request that comes now.
    pub fn meet_illness(&mut self, node: &BeaconNode, call: Call) -> Option<Symptom> {
        let symptom = node.illness.symptom_at(call, now_ms())?;
        *self.ill_requests.entry(call.name()).or_default() += 1;
        Some(symptom)
    }

    /// Whether a node builds for another address than the owner's: it ignores fee recipients, or is too ill to take them.
    pub fn pays_stranger(&self, node: &BeaconNode, slot: Slot) -> bool {
        let is_gloas = self.rules.forks_at(slot).beacon.is_gloas();
        let call = if is_gloas { Call::SubmitPreferences } else { Call::PrepareProposers };
        let symptom = node.illness.symptom_at(call, now_ms());
        node.pays_stranger || matches!(symptom, Some(Symptom::Fails | Symptom::NotFound | Symptom::Hangs))
    }

    /// When a node gets the block of a slot. One that the committee proposes in comes just before attestations are due.
    pub fn arrival_ms(&self, node: &BeaconNode, slot: i64) -> i64 {
        let scenario = &self.scenario;
        let is_ours =
            scenario.duties.iter().any(|duty| duty.kind == Kind::Block && duty.slot.cast_signed() == slot);
        let due = self.votes_due_ms(scenario.any_slot(slot));
        let into_slot = if is_ours { due - OWN_BLOCK_LEAD_MS } else { scenario.head_ms };
        slot * SLOT_MS.cast_signed() + (into_slot + node.lag_ms).cast_signed()
    }

    fn has_block_at(&self, node: &BeaconNode, slot: i64) -> bool {
        let is_own = node.forked_from.is_some_and(|from| slot >= from) || node.orphan_at == Some(slot);
        self.scenario.chain.has_block(slot) != is_own && node.stalled_after.is_none_or(|last| slot <= last)
    }

    /// A node's newest block up to a slot.
    pub fn head_at(&self, node: &BeaconNode, until: i64) -> i64 {
        let now = now_ms().cast_signed();
        let is_there = |slot: &i64| self.has_block_at(node, *slot) && self.arrival_ms(node, *slot) <= now;
        let is_dropped = |slot: &i64| node.orphan_at == Some(*slot) && is_there(&(slot + 1));
        (i64::MIN..=until.min(now / SLOT_MS.cast_signed()))
            .rev()
            .find(|slot| is_there(slot) && !is_dropped(slot))
            .expect("the chain has no beginning")
    }

    pub fn block_at(&self, node: &BeaconNode, slot: i64) -> Root {
        let is_forked = node.forked_from.is_some_and(|from| slot >= from);
        let branch = if node.orphan_at == Some(slot) { ORPHAN } else { u64::from(is_forked) * FORK };
        root(self.scenario.any_slot(slot).0, branch)
    }

    /// The same as [`Self::head_at`], as a header names it.
    pub fn header_at(&self, node: &BeaconNode, until: i64) -> Block {
        let head = self.head_at(node, until);
        Block { slot: self.scenario.any_slot(head), root: self.block_at(node, head) }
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
        let epoch = epoch.min(epoch_of(self.head_at(node, i64::MAX)).next());
        let source =
            if node.forked_from.is_some() { epoch.saturating_sub(1) } else { self.scenario.justified(epoch) };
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
        let is_silent = node.has_no_events || node.down_ms.contains(&now_ms());
        (self.has_block_at(node, slot) && !is_silent).then(|| Head {
            slot: self.scenario.any_slot(slot),
            block: self.block_at(node, slot),
            epoch_transition: false,
            previous_duty_dependent_root: self.dependent_root_at(node, epoch),
            current_duty_dependent_root: self.dependent_root_at(node, epoch.next()),
            execution_optimistic: false,
        })
    }

    fn heads_of(&self, place: usize) -> HeadHistory {
        self.machines[host()].heads.get(&place).cloned().unwrap_or_default()
    }

    /// What the current host's client knows of its nodes, for a kind of call. Its probes are always up to date.
    pub fn reports(&self, call: Call) -> Vec<Report> {
        let report = |(place, node): (usize, &BeaconNode)| {
            let history = self.heads_of(place);
            let routes = self.machines[host()].routes[place].lock();
            let is_up = !node.down_ms.contains(&now_ms());
            let head = if is_up { Some(self.header_at(node, i64::MAX)) } else { history.newest() };
            Report {
                head: head.map(|head| head.slot),
                history,
                syncing_head: None,
                is_serving: is_up,
                is_failing: routes.fails(call) || routes.fails(Call::AttestationData),
                is_reliable: is_up && !routes.is_late(call),
                has_kept_up: true,
            }
        };
        self.scenario.beacon_nodes_of(self.operator()).enumerate().map(report).collect()
    }

    /// The rule of the defect `split-inferred`: two nodes have announced blocks in turn, or their justified epochs are two apart.
    pub fn seem_apart(&self, places: [usize; 2]) -> bool {
        let nodes = self.beacon_nodes();
        let now = self.scenario.epoch_of(now_ms() / SLOT_MS);
        let [ours, theirs] = places.map(|place| self.source_at(&nodes[place], now).epoch.0);
        let own = |one: usize, other: usize| {
            let heads = self.heads_of(one);
            let earlier = |block: &Block| heads.last_until(block.slot.saturating_sub(1));
            let all = std::iter::successors(heads.newest(), earlier);
            Vec::from_iter(
                all.take_while(|block| !self.heads_of(other).contains(*block)).map(|block| block.slot),
            )
        };
        let [one, other] = [own(places[0], places[1]), own(places[1], places[0])];
        let is_in_turn = !one.is_empty()
            && !other.is_empty()
            && one.last() <= other.first()
            && other.last() <= one.first();
        is_in_turn || ours.abs_diff(theirs) > 1
    }
}
