//! Pairs of scenarios for [the laws](crate::laws): an ordinary day, and the same day with one more beacon node or with a neighbour.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use super::{
    Activation, Chain, Choice, Committee, Conduct, Fault, Kind, Links, NEXT_EPOCH, SLOT_MS, SLOTS_PER_EPOCH,
    Scenario, Spread, Traitor, VALIDATORS,
};
use crate::dice::Dice;

/// The slots of these histories: half an epoch, and two whole ones.
const SLOTS: u64 = NEXT_EPOCH + 2 * SLOTS_PER_EPOCH;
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
    /// How long it takes for attestation data, for a block and for duties.
    pub data_ms: u64,
    pub block_ms: u64,
    pub duties_ms: u64,
    /// It answers nothing meanwhile.
    pub down_ms: Range<u64>,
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

impl BeaconNode {
    fn draw(dice: &mut Dice, operators: Vec<u64>, is_current: bool) -> Self {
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
        node
    }
}

impl Scenario {
    /// A sync committee message in every slot, every validator's attestations, some blocks, and often no operator to spare.
    fn ordinary_day(dice: &mut Dice) -> Self {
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
        if dice.one_in(8) {
            (spare.lag_ms, spare.stalled_after) = (0, None);
            spare.forked_from = Some(1 + dice.below(SLOTS / 2).cast_signed());
        }
        if spare.forked_from.is_some() || dice.one_in(8) {
            day.chain.skipped = 1;
        }
        let block_ms = dice.pick(&[100, 600, 1_400]);
        day.beacon_nodes.push(BeaconNode {
            operators: others,
            data_ms: 20,
            block_ms,
            ..BeaconNode::default()
        });
        let mut more = day.clone();
        more.beacon_nodes.insert(place, spare);
        (day, more, place)
    }

    /// A day on which the last operator mostly restarts, and the same with a neighbour.
    pub fn with_and_without_a_neighbour(seed: u64) -> (Self, Self) {
        let dice = &mut Dice::new(seed);
        let mut day = Self::ordinary_day(dice);
        day.options.push(Choice::SecondCopySearch);
        if !dice.one_in(4) {
            // After the slot's duties, and back well within a slot: so both histories lose the same slots to it.
            let from = (1 + dice.below(SLOTS / 2)) * SLOT_MS + 10_000;
            let until = from + dice.below(3) * SLOT_MS + 3_000 + dice.below(9_000);
            day.suffer(Fault::Crash { events: 0 }, &[day.size], from..until);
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
