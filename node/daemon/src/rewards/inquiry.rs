//! Asks one beacon node what the chain paid in an epoch. Each question that needs a state waits for its turn.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, ensure};
use beacon::{AttestationRewards, BeaconNodes, BlockHeader, RewardSource, VoteRewards};
use types::{Epoch, Root, Slot, ValidatorIndex};

use crate::rewards::branch;

/// Validators of one question. Each question has the node go over its whole state.
const BATCH: usize = 8_192;
/// Effective balances that are asked for in one turn.
const BALANCES: usize = 512;

/// What a duty earned and could have, in gwei.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Paid {
    pub earned: i64,
    pub ideal: i64,
}

/// What the chain says of our validators in one epoch.
#[derive(Debug)]
pub(super) struct Findings {
    /// The last block that the rewards depend on.
    pub closing: Root,
    /// Without those of which the node did not tell both amounts.
    pub votes: BTreeMap<ValidatorIndex, Paid>,
    pub blocks: Blocks,
}

/// What the blocks of an epoch paid to our validators.
#[derive(Debug, Clone)]
pub(super) struct Blocks {
    /// The last block up to the epoch's end.
    last: Root,
    /// By the slot of the block that paid.
    pub sync: BTreeMap<ValidatorIndex, BTreeMap<Slot, i64>>,
    /// Our blocks, with their rewards.
    pub proposed: Vec<(BlockHeader, i64)>,
    /// Our empty slots, with the reward for a block near each.
    pub missed: Vec<(Slot, ValidatorIndex, Option<i64>)>,
}

/// The questions about one epoch.
pub(super) struct Inquiry<'a, T> {
    pub beacon: &'a BeaconNodes,
    pub epoch: Epoch,
    pub slots_per_epoch: u64,
    /// Those that were to attest, in order.
    pub voters: &'a [ValidatorIndex],
    /// Those, and ours that have exited.
    pub own: &'a BTreeSet<ValidatorIndex>,
    /// Who was to propose when, as far as the ledger knows.
    pub proposers: &'a BTreeMap<Slot, ValidatorIndex>,
    /// Ends when the beacon node may be asked.
    pub turn: T,
}

/// The first slot of the epoch that is so many later.
fn first_slot(epoch: Epoch, later: u64, slots_per_epoch: u64) -> Slot {
    Slot(epoch.get().saturating_add(later).saturating_mul(slots_per_epoch))
}

/// The last block that can hold an attestation of the epoch.
pub(super) async fn closing(
    source: &RewardSource,
    epoch: Epoch,
    slots_per_epoch: u64,
) -> anyhow::Result<Root> {
    Ok(branch::last_before(source, first_slot(epoch, api::REWARDS_DELAY, slots_per_epoch)).await?.root)
}

impl<T: Fn() -> F, F: Future<Output = ()>> Inquiry<'_, T> {
    /// Everything. What was learnt `earlier` of the blocks is used if they are still the chain's.
    pub(super) async fn ask(
        &self,
        source: &RewardSource,
        earlier: Option<&Blocks>,
    ) -> anyhow::Result<Findings> {
        let before = closing(source, self.epoch, self.slots_per_epoch).await?;
        let votes = self.votes(source).await.context("attestation rewards")?;
        let last = branch::last_before(source, first_slot(self.epoch, 1, self.slots_per_epoch)).await?;
        let blocks = match earlier.filter(|blocks| blocks.last == last.root) {
            Some(blocks) => blocks.clone(),
            None => self.blocks(source).await?,
        };
        ensure!(
            closing(source, self.epoch, self.slots_per_epoch).await? == before,
            "its chain changed meanwhile"
        );
        Ok(Findings { closing: before, votes, blocks })
    }

    /// What is known an epoch before the rest. By then the first blocks are final, and a node may have dropped their states.
    pub(super) async fn blocks(&self, source: &RewardSource) -> anyhow::Result<Blocks> {
        let [first, end] = [0, 1].map(|later| first_slot(self.epoch, later, self.slots_per_epoch));
        let last = branch::last_before(source, end).await?;
        let mut found =
            Blocks { last: last.root, sync: BTreeMap::new(), proposed: Vec::new(), missed: Vec::new() };
        if self.own.is_empty() {
            return Ok(found);
        }
        let blocks = branch::since(source, first, last).await?;
        found.sync = self.sync(source, &blocks).await.context("sync committee rewards")?;
        for block in blocks.iter().filter(|block| self.own.contains(&block.proposer)) {
            (self.turn)().await;
            found.proposed.push((*block, source.block_reward(block).await.context("block rewards")?));
        }
        found.missed = self.missed(source, &blocks, first.get().max(1)..end.get()).await;
        Ok(found)
    }

    async fn votes(&self, source: &RewardSource) -> anyhow::Result<BTreeMap<ValidatorIndex, Paid>> {
        let mut all = AttestationRewards::default();
        for batch in self.voters.chunks(BATCH) {
            (self.turn)().await;
            let mut answer = source.attestation_rewards(self.epoch, batch).await?;
            all.ideal.append(&mut answer.ideal);
            all.earned.extend(batch.iter().filter_map(|index| answer.earned.remove_entry(index)));
        }
        let mut ideal = Ideal::new(all.ideal);
        let mut open: Vec<_> = all
            .earned
            .iter()
            .filter(|(_, earned)| ideal.shown_by(earned).is_none())
            .map(|(index, _)| *index)
            .collect();
        // The richest perfect attestation stands in for what the table leaves out.
        let perfect = all.earned.iter().filter(|(_, earned)| is_perfect(earned));
        let yardstick = perfect.max_by_key(|(_, earned)| earned.total()).filter(|_| !open.is_empty());
        open.extend(yardstick.map(|(index, _)| *index));
        let mut balances = BTreeMap::new();
        for batch in open.chunks(BALANCES) {
            (self.turn)().await;
            balances.extend(
                self.beacon.balances(batch).await?.iter().map(|one| (one.validator.index, one.effective)),
            );
        }
        if let Some((balance, earned)) =
            yardstick.and_then(|(index, earned)| Some((balances.get(index)?, earned)))
        {
            ideal.by_balance.entry(*balance).or_insert(*earned);
        }
        let paid = |(index, earned): (&ValidatorIndex, &VoteRewards)| {
            let best = ideal.shown_by(earned).or_else(|| ideal.of_balance(*balances.get(index)?, earned))?;
            Some((*index, Paid { earned: earned.total(), ideal: best }))
        };
        Ok(all.earned.iter().filter_map(paid).collect())
    }

    async fn sync(
        &self,
        source: &RewardSource,
        blocks: &[BlockHeader],
    ) -> anyhow::Result<BTreeMap<ValidatorIndex, BTreeMap<Slot, i64>>> {
        let mut members = BTreeMap::<_, BTreeMap<_, _>>::new();
        for (earlier, block) in blocks.iter().enumerate() {
            (self.turn)().await;
            let paid = source.sync_rewards(block.root).await?;
            for (index, gwei) in paid.into_iter().filter(|(index, _)| self.own.contains(index)) {
                members.entry(index).or_default().insert(block.slot, gwei);
            }
            ensure!(members.values().all(|paid| paid.len() > earlier), "its blocks name different members");
            // The committee is the same in all blocks of an epoch.
            if members.is_empty() {
                break;
            }
        }
        Ok(members)
    }

    async fn missed(
        &self,
        source: &RewardSource,
        blocks: &[BlockHeader],
        slots: std::ops::Range<u64>,
    ) -> Vec<(Slot, ValidatorIndex, Option<i64>)> {
        let empty: Vec<_> =
            slots.map(Slot).filter(|slot| blocks.iter().all(|block| block.slot != *slot)).collect();
        let mut proposers = self.proposers.clone();
        // The ledger lacks the slots in which this node was down.
        if !empty.is_empty() {
            (self.turn)().await;
            proposers.extend(source.proposers(self.epoch).await.unwrap_or_default());
        }
        let mut missed = Vec::new();
        for slot in empty {
            let Some(proposer) = proposers.get(&slot).filter(|index| self.own.contains(index)) else {
                continue;
            };
            // Rather the block before: the one after a gap is paid for the gap's attestations too.
            let mut reward = None;
            if let Some(near) = blocks.iter().rfind(|block| block.slot < slot).or(blocks.last()) {
                (self.turn)().await;
                reward = source.block_reward(near).await.ok();
            }
            missed.push((slot, *proposer, reward));
        }
        missed
    }
}

const fn is_perfect(earned: &VoteRewards) -> bool {
    earned.source > 0 && earned.target > 0 && earned.head > 0
}

/// What perfect attestations earned in an epoch.
struct Ideal {
    by_balance: BTreeMap<u64, VoteRewards>,
    by_source: BTreeMap<i64, i64>,
    /// In an inactivity leak the best that an attestation can do is to cost nothing.
    is_leak: bool,
}

impl Ideal {
    fn new(by_balance: BTreeMap<u64, VoteRewards>) -> Self {
        let paying = by_balance.values().filter(|row| row.source > 0);
        let by_source = paying.map(|row| (row.source, row.total())).collect();
        let is_leak =
            by_balance.last_key_value().is_some_and(|(balance, row)| *balance > 0 && row.total() == 0);
        Self { by_balance, by_source, is_leak }
    }

    /// Each part is paid whole or not at all, so mostly the reward shows the effective balance of that time, which the head may no longer have.
    fn shown_by(&self, earned: &VoteRewards) -> Option<i64> {
        if is_perfect(earned) || *earned == VoteRewards::default() {
            return Some(earned.total());
        }
        if self.is_leak { Some(0) } else { self.by_source.get(&earned.source).copied() }
    }

    /// From the row of this effective balance, or in proportion to the largest.
    fn of_balance(&self, balance: u64, earned: &VoteRewards) -> Option<i64> {
        let (of, row) = self.by_balance.get_key_value(&balance).or(self.by_balance.last_key_value())?;
        let part = |earned: i64, ideal: i64| {
            let scaled = (i128::from(ideal) * i128::from(balance)).checked_div((*of).into())?;
            if earned > 0 { Some(earned) } else { i32::try_from(scaled).ok().map(i64::from) }
        };
        Some(
            part(earned.source, row.source)?
                + part(earned.target, row.target)?
                + part(earned.head, row.head)?,
        )
    }
}
