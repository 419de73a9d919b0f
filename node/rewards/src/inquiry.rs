//! Asks the beacon nodes what the chain paid in an epoch. Only the lack of a branch is an error: whatever else is missing is an unknown figure.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use beacon::{BeaconNodes, BlockHeader};
use types::{Epoch, Slot, ValidatorIndex};

use crate::REWARDS_DELAY;
use crate::branch::{self, Branch};
use crate::entry::Figure;
use crate::findings::{Blocks, Findings, FirstBlocks, Proposed, reason};
use crate::nodes::{Failures, Nodes};
use crate::pace::{Pace, Question};

/// Epochs by which a node that duties need is asked to catch up: old states cost it minutes, if it has them.
pub(crate) const NEEDED_LOOK_BACK: u64 = 1;

/// The questions about one epoch.
pub(crate) struct Inquiry<'a> {
    pub epoch: Epoch,
    pub slots_per_epoch: u64,
    /// Those that were to attest, in order.
    pub voters: &'a [ValidatorIndex],
    /// Those, and ours that have exited.
    pub own: &'a BTreeSet<ValidatorIndex>,
    /// Who of ours was to propose, in the slots of which this node knows that by itself.
    pub proposers: &'a BTreeMap<Slot, Option<ValidatorIndex>>,
    pub pace: &'a Pace<'a>,
    /// The same for all epochs.
    pub first_blocks: &'a FirstBlocks,
}

/// The first slot of the epoch that is so many later.
pub(crate) fn first_slot(epoch: Epoch, later: u64, slots_per_epoch: u64) -> Slot {
    Slot(epoch.get().saturating_add(later).saturating_mul(slots_per_epoch))
}

impl<'a> Inquiry<'a> {
    /// What is known an epoch before the rest. By then its blocks are final, and a node may have dropped their states.
    pub(crate) async fn blocks(&self, beacon: &BeaconNodes) -> anyhow::Result<Blocks> {
        let (nodes, [last, _]) = self.nodes(beacon, 1, 0).await?;
        let blocks = Box::pin(self.blocks_up_to(&nodes, last)).await?;
        self.still(&nodes, 1, &last).await?;
        Ok(blocks)
    }

    /// All about an epoch that is `age` epochs older than the newest that can be known. What was learnt `earlier` of its blocks is used if they are
    /// still the chain's.
    pub(crate) async fn findings(
        &self,
        beacon: &BeaconNodes,
        age: u64,
        earlier: Option<&Blocks>,
    ) -> anyhow::Result<Findings> {
        let (nodes, [closing, after]) = self.nodes(beacon, REWARDS_DELAY, age).await?;
        let [last, _] = self.around(&nodes, 1).await?;
        // First, while the nodes have these states at hand.
        let votes = Box::pin(nodes.attestations(self.epoch, self.voters, [&closing, &after])).await;
        let mut blocks = match earlier {
            Some(it) if it.last == last.root && it.own == *self.own && !it.has_gaps() => it.clone(),
            Some(it) => Box::pin(self.blocks_up_to(&nodes, last)).await?.or(it),
            None => Box::pin(self.blocks_up_to(&nodes, last)).await?,
        };
        if blocks.missed.iter().any(|(.., near)| near.is_none()) {
            let estimate = estimate(&nodes, &closing).await;
            blocks.missed.iter_mut().for_each(|(.., near)| *near = near.or(estimate));
        }
        self.still(&nodes, REWARDS_DELAY, &closing).await?;
        Ok(Findings { closing: closing.root, votes, blocks })
    }

    /// Those that are on the trusted branch up to the epoch that is so many `later`, and the blocks around its start.
    async fn nodes(
        &self,
        beacon: &BeaconNodes,
        later: u64,
        age: u64,
    ) -> anyhow::Result<(Nodes<'a>, [BlockHeader; 2])> {
        self.pace.turn().await;
        let Branch { last, mut sources } = branch::trusted(beacon, self.start(later)).await?;
        let mut failures = Failures::default();
        sources.retain(|source| {
            let is_spared = age > NEEDED_LOOK_BACK && self.pace.is_needed(source);
            if is_spared {
                failures.note(
                    source,
                    &"not queried for states this old, because duties depend on this beacon node",
                );
            }
            !is_spared
        });
        ensure!(!sources.is_empty(), failures.error());
        let nodes = Nodes {
            sources,
            pace: self.pace,
            first_blocks: self.first_blocks,
            slots_per_epoch: self.slots_per_epoch,
        };
        let around = self.around(&nodes, later).await?;
        ensure!(around[0].root == last, "a reorg happened during the query");
        Ok((nodes, around))
    }

    /// The last block before the epoch that is so many `later`, and the next.
    async fn around(&self, nodes: &Nodes<'_>, later: u64) -> anyhow::Result<[BlockHeader; 2]> {
        let mut failures = Failures::default();
        for source in nodes.sources.iter().rev() {
            self.pace.turn().await;
            match branch::around(source, self.start(later)).await {
                Ok(blocks) => return Ok(blocks),
                Err(error) => failures.note(source, &error),
            }
        }
        Err(failures.error())
    }

    /// Fails if a node has left the branch on which `last` is the last block before the epoch that is so many `later`, or none says that it has not.
    async fn still(&self, nodes: &Nodes<'_>, later: u64, last: &BlockHeader) -> anyhow::Result<()> {
        let (mut failures, mut is_confirmed) = (Failures::default(), false);
        for source in &nodes.sources {
            self.pace.turn().await;
            match branch::last_before(source, self.start(later)).await {
                Ok(now) => {
                    ensure!(now.root == last.root, "a reorg happened during the query");
                    is_confirmed = true;
                }
                Err(error) => failures.note(source, &error),
            }
        }
        ensure!(is_confirmed, failures.error());
        Ok(())
    }

    async fn blocks_up_to(&self, nodes: &Nodes<'_>, last: BlockHeader) -> anyhow::Result<Blocks> {
        let mut found = Blocks {
            last: last.root,
            own: self.own.clone(),
            sync: BTreeMap::new(),
            not_in_sync: Figure::Known(()),
            proposed: Vec::new(),
            missed: Vec::new(),
            missed_unknown: None,
        };
        if self.own.is_empty() {
            return Ok(found);
        }
        let blocks = self.headers(nodes, last).await?;
        let mut pay = Box::pin(nodes.pay(&blocks, self.own, self.voters)).await;
        (found.sync, found.not_in_sync) = (pay.sync, pay.not_in_sync);
        for header in &blocks {
            let Some(reward) = pay.rewards.remove(&header.slot) else { continue };
            let has_bid = nodes.sources.first().is_some_and(|source| source.has_bid(header.slot));
            let payment = nodes.any(Question::Body, |source| source.payment(header)).await.ok();
            found.proposed.push(Proposed { header: *header, reward, has_bid, payment });
        }
        self.note_missed(nodes, &blocks, &mut found).await;
        Ok(found)
    }

    async fn headers(&self, nodes: &Nodes<'_>, last: BlockHeader) -> anyhow::Result<Vec<BlockHeader>> {
        let mut failures = Failures::default();
        for source in &nodes.sources {
            self.pace.turn().await;
            match branch::since(source, self.start(0), last).await {
                Ok(blocks) => return Ok(blocks),
                Err(error) => failures.note(source, &error),
            }
        }
        Err(failures.error())
    }

    async fn note_missed(&self, nodes: &Nodes<'_>, blocks: &[BlockHeader], found: &mut Blocks) {
        // Slot 0 has the genesis block, which nobody proposed.
        let mut empty: Vec<_> = (self.start(0).get().max(1)..self.start(1).get()).map(Slot).collect();
        empty.retain(|slot| blocks.iter().all(|block| block.slot != *slot));
        if empty.is_empty() {
            return;
        }
        // The chain's word counts before this node's, which may be of another branch, and lacks the slots in which it was down.
        let told = nodes.any(Question::Proposers, |source| source.proposers(self.epoch)).await;
        for slot in empty {
            let of_chain = told.as_ref().ok().and_then(|told| told.get(&slot)).map(|index| Some(*index));
            let Some(proposer) = of_chain.or(self.proposers.get(&slot).copied()) else {
                let why = told.as_ref().err().map_or("slot not found in the proposer duties".into(), reason);
                let why = reason(&format!("cannot find the proposer of missed slot {slot}: {why}"));
                found.missed_unknown.get_or_insert(why);
                continue;
            };
            let Some(proposer) = proposer.filter(|index| self.own.contains(index)) else { continue };
            // Rather the block before: the one after a gap is paid for the gap's attestations too.
            let near = match blocks.iter().rfind(|block| block.slot < slot).or(blocks.last()) {
                Some(near) => estimate(nodes, near).await,
                None => None,
            };
            found.missed.push((slot, proposer, near));
        }
    }

    fn start(&self, later: u64) -> Slot {
        first_slot(self.epoch, later, self.slots_per_epoch)
    }
}

/// The reward for a block, to stand for that of a missed one.
async fn estimate(nodes: &Nodes<'_>, block: &BlockHeader) -> Option<i64> {
    let told = nodes.any(Question::Block, |source| source.block_reward(block)).await.ok();
    told.filter(|gwei| (1..=crate::blocks::MOST_PER_BLOCK).contains(gwei))
}
