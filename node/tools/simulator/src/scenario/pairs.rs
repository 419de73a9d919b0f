//! Scenarios for [the laws](crate::laws): an ordinary day, the same day with one more beacon node or with a neighbour, and a chain split.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::{
    Activation, Chain, Choice, Committee, Conduct, Fault, Illness, Kind, Links, NEXT_EPOCH, SLOT_MS,
    SLOTS_PER_EPOCH, Scenario, Spread, Traitor, VALIDATORS,
};
use crate::dice::Dice;

/// The slots of these histories: half an epoch, and two whole ones.
pub(super) const SLOTS: u64 = NEXT_EPOCH + 2 * SLOTS_PER_EPOCH;
/// The neighbour's validators. They are more than the others, so that its committee is the largest.
pub const NEIGHBOURS: Range<u64> = VALIDATORS..2 * VALIDATORS + 1;

/// A beacon node that each of these operators has. It never lies, and never calls itself syncing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct BeaconNode {
    pub operators: Vec<u64>,
    /// It gets each block so much later.
    pub lag_ms: u64,
    /// It gets no block after this slot, which may be before the history.
    pub stalled_after: Option<i64>,
    /// From this slot on it follows a branch that has its blocks in the chain's empty slots, and justifies.
    pub forked_from: Option<i64>,
    /// It gets a block in this slot, which is empty on the chain, and drops it with the chain's next.
    pub orphan_at: Option<i64>,
    pub has_no_events: bool,
    /// It ignores fee recipients.
    pub pays_stranger: bool,
    /// The operator reloads its list of beacon nodes then.
    pub reloaded_ms: Option<u64>,
    /// How long it takes for attestation data, for a block and for duties.
    pub data_ms: u64,
    pub block_ms: u64,
    pub duties_ms: u64,
    /// It answers nothing meanwhile.
    pub down_ms: Range<u64>,
    #[serde(skip_serializing_if = "Illness::is_none")]
    pub illness: Illness,
}

/// Another owner, whose validators attest in every epoch if they can.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Neighbour {
    /// It has the committee's last operator, and three that never run.
    DeadCommittee { has_peers: bool },
    /// The same, and its cluster is liquidated.
    Liquidated,
    /// It has the same committee, whose first two operators cannot use their shares.
    UnusableShares,
    /// It has the same committee, and the slashing brake has stopped it.
    Braked,
    /// It has the same committee, and the beacon chain does not know its validators.
    NotDeposited,
}

impl Neighbour {
    pub const fn committee(self, size: u64) -> Committee {
        match self {
            Self::DeadCommittee { .. } | Self::Liquidated => Committee::sharing_last_of(size),
            Self::UnusableShares | Self::Braked | Self::NotDeposited => Committee::first(size),
        }
    }
}

/// The history's number of the epoch of any slot.
pub const fn epoch_of(slot: i64) -> i64 {
    (slot - NEXT_EPOCH.cast_signed()).div_euclid(SLOTS_PER_EPOCH.cast_signed()) + 1
}

impl BeaconNode {
    pub(super) fn draw(dice: &mut Dice, operators: Vec<u64>, is_current: bool) -> Self {
        let mut slowly = |slow: &[u64]| if dice.one_in(2) { dice.pick(slow) } else { 20 };
        let (data_ms, block_ms) = (slowly(&[300, 700, 1_400]), slowly(&[600, 1_400, 2_300]));
        let mut node =
            Self { operators, data_ms, block_ms, duties_ms: slowly(&[700, 1_500, 5_000]), ..Self::default() };
        match if is_current { 0 } else { dice.below(5) } {
            1 => node.lag_ms = dice.pick(&[700, 3_000, 9_000, 13_000, 25_000, 60_000]),
            2 => node.stalled_after = Some(dice.below(SLOTS).cast_signed()),
            3 => node.stalled_after = Some(-dice.pick(&[2, 30, 200])),
            _ => {}
        }
        if dice.one_in(5) {
            let from = 1 + dice.below(SLOTS * SLOT_MS);
            node.down_ms = from..from + dice.pick(&[500, 2_000, 15_000, 100_000]);
        }
        node.has_no_events = dice.one_in(6);
        node.reloaded_ms = dice.one_in(6).then(|| dice.below(SLOTS * SLOT_MS));
        node
    }

    /// The only node of the operators that the law does not look at.
    pub(super) fn sound(dice: &mut Dice, operators: Vec<u64>) -> Self {
        Self { operators, data_ms: 20, block_ms: dice.pick(&[100, 600, 1_400]), ..Self::default() }
    }

    /// Gives it the orphan of an empty slot, on which it may stall or die.
    fn take_orphan(&mut self, dice: &mut Dice, slot: u64) {
        self.orphan_at = Some(slot.cast_signed());
        match dice.below(3) {
            0 => self.stalled_after = self.stalled_after.or(self.orphan_at),
            1 => self.down_ms = slot * SLOT_MS + 11_000..u64::MAX,
            _ => {}
        }
    }
}

impl Scenario {
    /// In their order.
    pub fn beacon_nodes_of(&self, operator: u64) -> impl Iterator<Item = &BeaconNode> {
        self.beacon_nodes.iter().filter(move |node| node.operators.contains(&operator))
    }

    /// A sync committee message in every slot, every validator's attestations, some blocks, and often no operator to spare.
    pub(super) fn ordinary_day(dice: &mut Dice) -> Self {
        let size = dice.pick(&[4, 4, 4, 7]);
        let latency_ms = dice.pick(&[20, 50, 100]);
        let mut day = Self {
            noise: dice.below(u64::MAX),
            size,
            epoch: 99 + dice.below(size),
            boole: dice.pick(&[Activation::Never, Activation::Before]),
            gloas: dice.pick(&[Activation::Never, Activation::Never, Activation::Before]),
            links: Links { latency_ms, spread: Spread::Constant, loss_percent: 0, lossy_until: 0 },
            chain: Chain::default(),
            head_ms: dice.pick(&[1_000, 1_700, 2_500]),
            options: vec![Choice::SyncCommittee],
            duties: Vec::new(),
            traitors: Vec::new(),
            incidents: Vec::new(),
            registry: Vec::new(),
            lost_registry: Vec::new(),
            settings: Vec::new(),
            setups: Vec::new(),
            publishers: Vec::new(),
            reorg: None,
            new_recipient: None,
            beacon_nodes: Vec::new(),
            neighbour: None,
            second_signer: None,
        };
        for validator in 0..VALIDATORS {
            day.add(2 + dice.below(NEXT_EPOCH - 2), validator, Kind::Attestation);
            for first in [NEXT_EPOCH, NEXT_EPOCH + SLOTS_PER_EPOCH] {
                day.add(first + dice.below(SLOTS_PER_EPOCH), validator, Kind::Attestation);
            }
        }
        // Odd slots, which have a block on a thin chain too.
        for half in dice.some(3, 2..SLOTS / 2) {
            day.add(2 * half + 1, half % VALIDATORS, Kind::Block);
        }
        if !dice.one_in(3) {
            let silent = |operator| Traitor { operator, conduct: Conduct::Silent };
            day.traitors = dice.some(size / 3, 1..size).into_iter().map(silent).collect();
        }
        day
    }

    /// A day, and the same with one more beacon node at some operators, anywhere in their `beacon.urls`. Also returns its place.
    pub fn with_and_without_a_spare(seed: u64) -> (Self, Self, usize) {
        let dice = &mut Dice::new(seed);
        let mut day = Self::ordinary_day(dice);
        let all = Vec::from_iter(day.operators());
        let count = dice.pick(&[1, 1, 2, day.size]);
        let some = dice.some(count, all.clone());
        let others = all.into_iter().filter(|operator| !some.contains(operator)).collect();
        let is_current = !dice.one_in(5);
        day.beacon_nodes = vec![BeaconNode::draw(dice, some.clone(), is_current)];
        if dice.one_in(4) {
            let second = BeaconNode::draw(dice, some.clone(), false);
            day.beacon_nodes.insert(dice.index(2), second);
        }
        let (place, mut spare) =
            (dice.index(day.beacon_nodes.len() + 1), BeaconNode::draw(dice, some, false));
        spare.pays_stranger = dice.one_in(5);
        if dice.one_in(8) {
            day.chain.skipped = 1;
        } else if dice.one_in(4) {
            // An even slot, in which the committee has no block.
            let slot = 2 + 2 * dice.below(SLOTS / 2 - 2);
            day.chain.empty = slot..slot + 1;
            let taker = if dice.one_in(3) { &mut day.beacon_nodes[0] } else { &mut spare };
            taker.take_orphan(dice, slot);
        }
        if dice.one_in(6) {
            day.restart(dice, &spare.operators[..1]);
        }
        day.beacon_nodes.push(BeaconNode::sound(dice, others));
        let mut more = day.clone();
        more.beacon_nodes.insert(place, spare);
        (day, more, place)
    }

    /// After a slot's duties, and back well within a slot: so two histories lose the same slots to it.
    pub(super) fn restart(&mut self, dice: &mut Dice, operators: &[u64]) {
        let from = (1 + dice.below(SLOTS / 2)) * SLOT_MS + 10_000;
        let until = from + dice.below(3) * SLOT_MS + 3_000 + dice.below(9_000);
        self.suffer(Fault::Crash { events: 0 }, operators, from..until);
    }

    /// A split like Holesky's. Every operator's first beacon node stays on the chain, which is thin and justifies nothing more. Its last
    /// one follows the other branch, which justifies.
    pub fn with_a_spare_on_another_branch(seed: u64) -> Self {
        let dice = &mut Dice::new(seed);
        let mut day = Self::ordinary_day(dice);
        day.duties.retain(|duty| duty.kind != Kind::Block);
        let from = dice.below(2 * SLOTS_PER_EPOCH).cast_signed() - 12;
        day.chain.skipped = dice.pick(&[1, 4, 4, 9]);
        day.chain.unjustified = epoch_of(from) + 1..i64::MAX;
        let all = Vec::from_iter(day.operators());
        let mut first = BeaconNode::draw(dice, all.clone(), true);
        if dice.one_in(2) {
            first.down_ms = dice.below(SLOTS * SLOT_MS)..u64::MAX;
        }
        let mut spare = BeaconNode::draw(dice, all.clone(), true);
        spare.forked_from = Some(from);
        spare.down_ms = 0..0;
        spare.has_no_events = dice.one_in(2);
        spare.reloaded_ms = dice.one_in(2).then(|| dice.below(SLOTS * SLOT_MS));
        let between = dice.one_in(4).then(|| BeaconNode::draw(dice, all.clone(), false));
        day.beacon_nodes = [Some(first), between, Some(spare)].into_iter().flatten().collect();
        if dice.one_in(2) {
            day.restart(dice, &all);
        }
        // An illness must be no less safe than the outage that it replaces.
        if dice.one_in(3) {
            let first = &mut day.beacon_nodes[0];
            first.illness = Illness::draw(dice, seed | 1, std::mem::take(&mut first.down_ms));
        } else if dice.one_in(3) {
            day.beacon_nodes[0].illness = Illness::of_events_and_headers(dice);
        }
        day
    }

    /// A day on which the last operator mostly restarts, and the same with a neighbour.
    pub fn with_and_without_a_neighbour(seed: u64) -> (Self, Self) {
        let dice = &mut Dice::new(seed);
        let mut day = Self::ordinary_day(dice);
        day.options.push(Choice::SecondCopySearch);
        if !dice.one_in(4) {
            day.restart(dice, &[day.size]);
        }
        let neighbour = dice.pick(&[
            Neighbour::DeadCommittee { has_peers: false },
            Neighbour::DeadCommittee { has_peers: true },
            Neighbour::Liquidated,
            Neighbour::UnusableShares,
            Neighbour::Braked,
            Neighbour::NotDeposited,
        ]);
        (day.clone(), Self { neighbour: Some(neighbour), ..day })
    }
}
