//! Asks one beacon node what the chain paid in an epoch. Each question that needs a state waits for its turn.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, ensure};
use beacon::{AttestationRewards, BlockHeader, Payment, RewardSource, VoteRewards};
use types::{Epoch, Root, Slot, ValidatorIndex};

use crate::rewards::branch;
use crate::rewards::pace::{Pace, Question};

/// Validators of one question. Each question has the node go over its whole state.
const BATCH: usize = 8_192;
/// Effective balances that are asked for in one turn.
const BALANCES: usize = 512;
/// Of validators with the same rewards, so many are asked for: the balance of one may have changed since.
const SAMPLES: usize = 3;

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
    /// Our blocks.
    pub proposed: Vec<Proposed>,
    /// Our empty slots, with the reward for a block near each.
    pub missed: Vec<(Slot, ValidatorIndex, Option<i64>)>,
}

/// A block of ours in the chain.
#[derive(Debug, Clone, Copy)]
pub(super) struct Proposed {
    pub header: BlockHeader,
    pub reward: i64,
    /// Whether it has a bid in place of a payload.
    pub has_bid: bool,
    /// `None` if the node did not give the block.
    pub payment: Option<Payment>,
}

/// The questions about one epoch.
pub(super) struct Inquiry<'a> {
    pub epoch: Epoch,
    pub slots_per_epoch: u64,
    /// Those that were to attest, in order.
    pub voters: &'a [ValidatorIndex],
    /// Those, and ours that have exited.
    pub own: &'a BTreeSet<ValidatorIndex>,
    /// Who of ours was to propose, in the slots of which this node knows that by itself.
    pub proposers: &'a BTreeMap<Slot, Option<ValidatorIndex>>,
    pub pace: &'a Pace<'a>,
}

/// The first slot of the epoch that is so many later.
pub(super) fn first_slot(epoch: Epoch, later: u64, slots_per_epoch: u64) -> Slot {
    Slot(epoch.get().saturating_add(later).saturating_mul(slots_per_epoch))
}

impl Inquiry<'_> {
    /// Everything, if the node's last block that can hold an attestation of the epoch is `closing` before and after. What was learnt `earlier` of
    /// the blocks is used if they are still the chain's.
    pub(super) async fn ask(
        &self,
        source: &RewardSource,
        closing: Root,
        earlier: Option<&Blocks>,
    ) -> anyhow::Result<Findings> {
        let closing = self.still(source, api::REWARDS_DELAY, closing).await?;
        let last = branch::last_before(source, first_slot(self.epoch, 1, self.slots_per_epoch)).await?;
        // First, as a node that has dropped their states would be asked for all the rest in vain.
        let mut blocks = match earlier.filter(|blocks| blocks.last == last.root) {
            Some(blocks) => blocks.clone(),
            None => self.blocks(source, last.root).await?,
        };
        let votes = self.votes(source).await.context("attestation rewards")?;
        for (.., reward) in blocks.missed.iter_mut().filter(|(.., reward)| reward.is_none()) {
            *reward = self.block_reward(source, &closing).await.ok();
        }
        self.still(source, api::REWARDS_DELAY, closing.root).await?;
        Ok(Findings { closing: closing.root, votes, blocks })
    }

    /// What is known an epoch before the rest, up to the epoch's `last` block. By then the first are final, and a node may have dropped their states.
    pub(super) async fn blocks(&self, source: &RewardSource, last: Root) -> anyhow::Result<Blocks> {
        let [first, end] = [0, 1].map(|later| first_slot(self.epoch, later, self.slots_per_epoch));
        let mut found = Blocks { last, sync: BTreeMap::new(), proposed: Vec::new(), missed: Vec::new() };
        if self.own.is_empty() {
            return Ok(found);
        }
        let blocks = branch::since(source, first, self.still(source, 1, last).await?).await?;
        found.sync = self.sync(source, &blocks).await.context("sync committee rewards")?;
        for block in blocks.iter().filter(|block| self.own.contains(&block.proposer)) {
            let reward = self.block_reward(source, block).await.context("block rewards")?;
            self.pace.turn().await;
            let (has_bid, payment) = (source.has_bid(block.slot), source.payment(block).await.ok());
            found.proposed.push(Proposed { header: *block, reward, has_bid, payment });
        }
        found.missed = self.missed(source, &blocks, first.get().max(1)..end.get()).await?;
        self.still(source, 1, last).await?;
        Ok(found)
    }

    /// The node's last block before the epoch that is so many later, if it is this one.
    async fn still(&self, source: &RewardSource, later: u64, root: Root) -> anyhow::Result<BlockHeader> {
        self.pace.turn().await;
        let last = branch::last_before(source, first_slot(self.epoch, later, self.slots_per_epoch)).await?;
        ensure!(last.root == root, "a reorg happened during the query");
        Ok(last)
    }

    async fn block_reward(&self, source: &RewardSource, block: &BlockHeader) -> anyhow::Result<i64> {
        self.pace.ask(source, Question::Block, source.block_reward(block)).await
    }

    async fn votes(&self, source: &RewardSource) -> anyhow::Result<BTreeMap<ValidatorIndex, Paid>> {
        let mut all = AttestationRewards::default();
        for batch in self.voters.chunks(BATCH) {
            let question = source.attestation_rewards(self.epoch, batch);
            let mut answer = self.pace.ask(source, Question::Attestations, question).await?;
            all.ideal.append(&mut answer.ideal);
            all.earned.extend(batch.iter().filter_map(|index| answer.earned.remove_entry(index)));
        }
        let mut ideal = Ideal::new(all.ideal);
        // The same rewards mean the same effective balance, so an outage of all validators takes no more questions than one of a few.
        let alike = |earned: &VoteRewards| (earned.source, earned.target);
        let mut samples = BTreeMap::<_, Vec<_>>::new();
        for (index, earned) in all.earned.iter().filter(|(_, earned)| ideal.shown_by(earned).is_none()) {
            let sample = samples.entry(alike(earned)).or_default();
            sample.extend((sample.len() < SAMPLES).then_some(*index));
        }
        let mut open: Vec<_> = samples.values().flatten().copied().collect();
        // The richest perfect attestation stands in for what the table leaves out.
        let perfect = all.earned.iter().filter(|(_, earned)| is_perfect(earned));
        let yardstick = perfect.max_by_key(|(_, earned)| earned.total()).filter(|_| !open.is_empty());
        open.extend(yardstick.map(|(index, _)| *index));
        let mut balances = BTreeMap::new();
        for batch in open.chunks(BALANCES) {
            balances
                .extend(self.pace.ask(source, Question::Balances, source.effective_balances(batch)).await?);
        }
        if let Some((balance, earned)) =
            yardstick.and_then(|(index, earned)| Some((balances.get(index)?, earned)))
        {
            ideal.by_balance.entry(*balance).or_insert(*earned);
        }
        let balance = |earned: &VoteRewards| {
            let sample = samples.get(&alike(earned))?.iter().filter_map(|index| balances.get(index).copied());
            // One that is withdrawn by now says nothing of that time.
            let mut sample: Vec<u64> = sample.filter(|balance| *balance > 0).collect();
            sample.sort_unstable();
            sample.get(sample.len().checked_sub(1)? / 2).copied()
        };
        let paid = |(index, earned): (&ValidatorIndex, &VoteRewards)| {
            let best = ideal.shown_by(earned).or_else(|| ideal.of_balance(balance(earned)?, earned))?;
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
            let paid =
                self.pace.ask(source, Question::SyncCommittee, source.sync_rewards(block.root)).await?;
            for (index, gwei) in paid.into_iter().filter(|(index, _)| self.own.contains(index)) {
                members.entry(index).or_default().insert(block.slot, gwei);
            }
            ensure!(
                members.values().all(|paid| paid.len() > earlier),
                "sync committee members differ between blocks"
            );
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
    ) -> anyhow::Result<Vec<(Slot, ValidatorIndex, Option<i64>)>> {
        let empty: Vec<_> =
            slots.map(Slot).filter(|slot| blocks.iter().all(|block| block.slot != *slot)).collect();
        if empty.is_empty() {
            return Ok(Vec::new());
        }
        // The chain's word counts before this node's, which may be of another branch, and lacks the slots in which it was down.
        let told = self.pace.ask(source, Question::Proposers, source.proposers(self.epoch)).await;
        let mut missed = Vec::new();
        for slot in empty {
            let of_chain = told.as_ref().ok().and_then(|told| told.get(&slot)).map(|index| Some(*index));
            let Some(proposer) = of_chain.or(self.proposers.get(&slot).copied()) else {
                let why =
                    told.err().unwrap_or_else(|| anyhow::anyhow!("slot not found in the proposer duties"));
                return Err(why.context(format!("cannot find the proposer of missed slot {slot}")));
            };
            let Some(proposer) = proposer.filter(|index| self.own.contains(index)) else { continue };
            // Rather the block before: the one after a gap is paid for the gap's attestations too.
            let reward = match blocks.iter().rfind(|block| block.slot < slot).or(blocks.last()) {
                Some(near) => self.block_reward(source, near).await.ok(),
                None => None,
            };
            missed.push((slot, proposer, reward));
        }
        Ok(missed)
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
