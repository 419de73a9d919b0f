//! A chain that pays by the formulas of the specification, from slot 48 to 84, and remembers what it paid for
//! epoch 8 (slots 64 to 71).

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use crate::rates::ETHER;

pub(super) const EPOCH: u64 = 8;
/// Validators of other people, after ours.
const OTHERS: usize = 24;
/// With `events`: gets two deposits in each transition; gets a consolidation; is slashed in the first block
/// after the paying transition; is a member and slashed within the epoch; has exited and is still a member.
pub(super) const TOPPED_UP: usize = 1;
const MERGED_INTO: usize = 2;
const SLASHED: usize = 3;
const SLASHED_MEMBER: usize = 4;
const EXITED: usize = 5;
pub(super) const DEPOSITS: [i64; 3] = [ETHER, 12_345_678, 7 * ETHER];

#[derive(Debug, Clone, Default)]
pub(super) struct Story {
    pub seed: u64,
    pub own: usize,
    pub empty: BTreeSet<u64>,
    pub is_leak: bool,
    /// Some payloads are withheld then.
    pub is_gloas: bool,
    pub events: bool,
    /// Ours are all above 32 ETH, and offline.
    pub is_outage: bool,
}

#[derive(Clone, Default)]
pub(super) struct Block {
    pub parent: u64,
    pub proposer: usize,
    pub reward: i64,
    pub bits: u32,
    /// The slot of the payload that it builds on.
    pub builds_on: u64,
    /// The withdrawals in its payload, if that came.
    pub payload: Option<Vec<(usize, i64)>>,
    /// After it.
    pub balances: Vec<i64>,
    pub slashed: BTreeSet<usize>,
}

pub(super) struct Chain {
    pub story: Story,
    /// The effective balances.
    pub ether: Vec<i64>,
    pub committee: Vec<usize>,
    pub blocks: BTreeMap<u64, Block>,
}

impl Chain {
    pub(super) fn new(story: Story) -> Self {
        let mut chain = Self { story, ether: Vec::new(), committee: Vec::new(), blocks: BTreeMap::new() };
        let own = chain.story.own;
        let ether = |index: usize| match chain.draw(("ether", index), 4) {
            _ if index >= own => 32,
            kind if kind == 0 || chain.story.is_outage => 33 + chain.gwei(index, 2_016),
            _ => 32,
        };
        let ether = (0..own + OTHERS).map(ether).collect();
        // The first has two seats.
        let drawn = (4..32).map(|seat| chain.anybody(("seat", seat)));
        let committee = [0, SLASHED_MEMBER, 0, EXITED].into_iter().chain(drawn).collect();
        (chain.ether, chain.committee) = (ether, committee);
        let balances =
            (0..own + OTHERS).map(|index| chain.ether[index] * ETHER + chain.gwei(index, 9_000_000));
        let mut block = Block { balances: balances.collect(), payload: Some(Vec::new()), ..Block::default() };
        let (mut last, mut unpaid) = (47, Vec::new());
        for slot in 48..85 {
            if slot % 8 == 0 {
                chain.transition(slot / 8 - 2, &mut block.balances);
            }
            if !chain.story.empty.contains(&slot) {
                chain.apply(slot, std::mem::replace(&mut last, slot), &mut block, &mut unpaid);
                chain.blocks.insert(slot, block.clone());
            }
        }
        chain
    }

    fn transition(&self, epoch: u64, balances: &mut [i64]) {
        for (balance, row) in balances.iter_mut().zip(self.attestations(epoch)) {
            *balance += row.iter().sum::<i64>();
        }
        if self.story.events {
            // The churn limit keeps the third waiting.
            balances[TOPPED_UP] += DEPOSITS[0] + DEPOSITS[1];
            if epoch == EPOCH {
                let (source, target) = self.consolidation();
                let amount = balances[source].min(32 * ETHER);
                balances[source] -= amount;
                balances[target] += amount;
            }
        }
    }

    fn apply(&self, slot: u64, parent: u64, block: &mut Block, unpaid: &mut Vec<(usize, i64)>) {
        if block.payload.is_some() {
            block.builds_on = parent;
            let swept: BTreeSet<_> = (0..3).map(|place| self.anybody(("sweep", slot, place))).collect();
            let excess =
                |index: usize| (index, (block.balances[index] - self.ether[index] * ETHER).min(ETHER / 10));
            *unpaid = swept.into_iter().map(excess).filter(|(_, gwei)| *gwei > 0).collect();
            unpaid.iter().for_each(|(index, gwei)| block.balances[*index] -= gwei);
        }
        let is_withheld = self.story.is_gloas && slot < 84 && self.draw(("payload", slot), 3) == 0;
        block.payload = (!is_withheld).then(|| unpaid.clone());
        (block.parent, block.proposer) = (parent, self.proposer(slot));
        block.reward = 10_000_000 + self.gwei(("reward", slot), 40_000_000);
        block.balances[block.proposer] += block.reward;
        block.bits = (0..32).filter(|seat| self.draw(("bit", slot, seat), 5) > 0).map(|seat| 1 << seat).sum();
        for (index, gwei) in self.seats(block) {
            block.balances[index] += gwei;
        }
        for (index, from) in [(SLASHED_MEMBER, 68), (SLASHED, 80)] {
            if self.story.events && slot >= from && block.slashed.insert(index) {
                block.balances[index] -= self.ether[index] * ETHER / 4_096;
            }
        }
    }

    pub(super) fn proposer(&self, slot: u64) -> usize {
        let drawn = self.anybody(("proposer", slot));
        if self.story.is_outage || !self.attests(drawn) { self.story.own + drawn % 8 } else { drawn }
    }

    /// Source and target.
    pub(super) fn consolidation(&self) -> (usize, usize) {
        (self.story.own + OTHERS - 1, MERGED_INTO)
    }

    pub(super) fn attests(&self, index: usize) -> bool {
        !self.story.events || (index != EXITED && index != self.consolidation().0)
    }

    /// What a block paid for each seat.
    pub(super) fn seats(&self, block: &Block) -> Vec<(usize, i64)> {
        let seat = self.base() * self.stake() * 2 / 64 / 8 / 32;
        let paid = |(place, index): (usize, &usize)| {
            (*index, if (block.bits >> place) & 1 == 1 { seat } else { -seat })
        };
        self.committee.iter().enumerate().map(paid).collect()
    }

    /// Source, target and head of a perfect attestation.
    pub(super) fn ideal(&self, epoch: u64, ether: i64) -> [i64; 4] {
        let reward = |weight: i64, percent: i64| {
            let taking_part = self.stake_of(percent - i64::try_from(epoch).unwrap());
            if self.story.is_leak {
                0
            } else {
                ether * self.base() * weight * taking_part / (self.stake() * 64)
            }
        };
        [reward(14, 99), reward(26, 98), reward(14, 93), 0]
    }

    /// Source, target, head and inactivity of everybody.
    pub(super) fn attestations(&self, epoch: u64) -> Vec<[i64; 4]> {
        (0..self.ether.len()).map(|index| self.attestation(epoch, index)).collect()
    }

    pub(super) fn attestation(&self, epoch: u64, index: usize) -> [i64; 4] {
        let ether = self.ether[index];
        let [source, target, head, _] = self.ideal(epoch, ether);
        let [no_source, no_target] = [14, 26].map(|weight| -(ether * self.base() * weight / 64));
        let score = if self.story.is_leak { 4 + 4 * self.gwei(("score", index), 3) } else { 0 };
        let inactivity = -(ether * ETHER * score / (4 << 24));
        let fate = if self.story.is_outage {
            usize::from(index >= self.story.own) * 9
        } else {
            self.draw(("vote", epoch, index), 10)
        };
        match fate {
            _ if !self.attests(index) => [0; 4],
            0 => [no_source, no_target, 0, inactivity],
            1 => [no_source, target, 0, 0],
            2 => [source, no_target, 0, inactivity],
            3 => [source, target, 0, 0],
            _ => [source, target, head, 0],
        }
    }

    /// What the blocks of the epoch paid to a member, by slot.
    pub(super) fn synced(&self, index: usize) -> BTreeMap<u64, i64> {
        let paid = |block| self.seats(block).iter().filter(|it| it.0 == index).map(|it| it.1).sum();
        let blocks = self.blocks.range(EPOCH * 8..EPOCH * 8 + 8).filter(|_| self.committee.contains(&index));
        blocks.map(|(slot, block)| (*slot, paid(block))).collect()
    }

    /// In ether. There are more validators than are listed.
    fn stake(&self) -> i64 {
        i64::try_from(self.story.own).unwrap() * 300 + 1_000_003
    }

    fn stake_of(&self, percent: i64) -> i64 {
        self.stake() * percent / 100
    }

    fn base(&self) -> i64 {
        64 * ETHER / (self.stake() * ETHER).isqrt()
    }

    /// Ours as often as not.
    fn anybody(&self, of: impl Hash + Copy) -> usize {
        let own = self.story.own;
        if self.draw((of, "side"), 2) == 0 { self.draw(of, own) } else { own + self.draw(of, OTHERS - 1) }
    }

    fn gwei(&self, of: impl Hash, below: usize) -> i64 {
        i64::try_from(self.draw(of, below)).unwrap()
    }

    pub(super) fn draw(&self, of: impl Hash, below: usize) -> usize {
        let mut hasher = DefaultHasher::new();
        (self.story.seed, of).hash(&mut hasher);
        usize::try_from(hasher.finish() >> 32).unwrap() % below
    }
}
