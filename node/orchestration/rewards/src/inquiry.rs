//! Fetches an epoch's rewards from the beacon nodes. Only a missing branch is an error; any other missing
//! data becomes an unknown figure.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::ensure;
use beacon::{BeaconNodes, BlockHeader, Builder};
use types::{Epoch, Root, Slot, ValidatorIndex};

use crate::REWARDS_DELAY;
use crate::branch::{self, Branch};
use crate::entry::Figure;
use crate::findings::{BlockFindings, Findings, FirstBlocks, ProposedBlock, reason};
use crate::nodes::{Failures, Nodes};
use crate::pace::{Pace, RequestKind};

/// Epochs of catch-up allowed on a beacon node that duties need: old states cost it minutes, if it has them.
pub(crate) const NEEDED_LOOK_BACK: u64 = 1;

/// Fetches one epoch's rewards.
pub(crate) struct EpochQuery<'a> {
    pub epoch: Epoch,
    pub slots_per_epoch: u64,
    /// Our expected attesters, sorted.
    pub voters: &'a [ValidatorIndex],
    /// Our validators, even exited ones.
    pub own: &'a BTreeSet<ValidatorIndex>,
    /// Our proposer, if any, for each slot whose duty is known without a request.
    pub proposers: &'a BTreeMap<Slot, Option<ValidatorIndex>>,
    pub pace: &'a Pace<'a>,
    /// Shared by all epochs.
    pub first_blocks: &'a FirstBlocks,
}

/// The first slot of the epoch `epoch + later`.
pub(crate) fn first_slot(epoch: Epoch, later: u64, slots_per_epoch: u64) -> Slot {
    Slot(epoch.get().saturating_add(later).saturating_mul(slots_per_epoch))
}

impl<'a> EpochQuery<'a> {
    /// Fetches block rewards an epoch before the rest, since beacon nodes may drop the states of finalized
    /// blocks.
    pub(crate) async fn blocks(&self, beacon: &BeaconNodes) -> anyhow::Result<BlockFindings> {
        let (nodes, [last, _]) = self.trusted_nodes(beacon, 1, 0).await?;
        let blocks = Box::pin(self.blocks_up_to(&nodes, last)).await?;
        self.ensure_no_reorg(&nodes, 1, &last).await?;
        Ok(blocks)
    }

    /// Fetches all rewards of an epoch that is `age` epochs older than the newest available. Reuses the
    /// `earlier` block rewards if still canonical.
    pub(crate) async fn findings(
        &self,
        beacon: &BeaconNodes,
        age: u64,
        earlier: Option<&BlockFindings>,
    ) -> anyhow::Result<Findings> {
        let (nodes, [closing, after]) = self.trusted_nodes(beacon, REWARDS_DELAY, age).await?;
        let [last, _] = self.blocks_around(&nodes, 1).await?;
        // First, while the beacon nodes cache these states.
        let votes = Box::pin(nodes.attestations(self.epoch, self.voters, [&closing, &after])).await;
        let mut blocks = match earlier {
            Some(it) if it.last == last.root && it.own == *self.own && !it.has_gaps() => it.clone(),
            Some(it) => Box::pin(self.blocks_up_to(&nodes, last)).await?.merged_with(it),
            None => Box::pin(self.blocks_up_to(&nodes, last)).await?,
        };
        if blocks.missed.iter().any(|(.., near)| near.is_none()) {
            let estimate = estimate_reward(&nodes, &closing).await;
            blocks.missed.iter_mut().for_each(|(.., near)| *near = near.or(estimate));
        }
        // Not with the blocks' rewards: the block after an epoch's last may change until now.
        let payloads = Box::pin(judge_payloads(&nodes, &mut blocks.proposed)).await;
        self.ensure_no_reorg(&nodes, REWARDS_DELAY, &closing).await?;
        Ok(Findings { closing: closing.root, votes, blocks, payloads })
    }

    /// Returns the beacon nodes on the trusted branch up to `epoch + later`, and the blocks around its start.
    async fn trusted_nodes(
        &self,
        beacon: &BeaconNodes,
        later: u64,
        age: u64,
    ) -> anyhow::Result<(Nodes<'a>, [BlockHeader; 2])> {
        self.pace.wait_for_window().await;
        let Branch { last, mut sources } = branch::trusted(beacon, self.epoch_start(later)).await?;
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
        let around = self.blocks_around(&nodes, later).await?;
        ensure!(around[0].root == last, "a reorg happened during the query");
        Ok((nodes, around))
    }

    /// The last block before the epoch `epoch + later`, and the next block.
    async fn blocks_around(&self, nodes: &Nodes<'_>, later: u64) -> anyhow::Result<[BlockHeader; 2]> {
        let mut failures = Failures::default();
        for source in nodes.sources.iter().rev() {
            self.pace.wait_for_window().await;
            match branch::around(source, self.epoch_start(later)).await {
                Ok(blocks) => return Ok(blocks),
                Err(error) => failures.note(source, &error),
            }
        }
        Err(failures.error())
    }

    /// Checks that `last` is still the last block before the epoch `epoch + later`. Fails if a beacon node
    /// disagrees, or if none responds.
    async fn ensure_no_reorg(&self, nodes: &Nodes<'_>, later: u64, last: &BlockHeader) -> anyhow::Result<()> {
        let (mut failures, mut is_confirmed) = (Failures::default(), false);
        for source in &nodes.sources {
            self.pace.wait_for_window().await;
            match branch::last_before(source, self.epoch_start(later)).await {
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

    async fn blocks_up_to(&self, nodes: &Nodes<'_>, last: BlockHeader) -> anyhow::Result<BlockFindings> {
        let mut found = BlockFindings {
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
        let mut pay = Box::pin(nodes.block_pay(&blocks, self.own, self.voters)).await;
        (found.sync, found.not_in_sync) = (pay.sync, pay.not_in_sync);
        for header in &blocks {
            let Some(reward) = pay.rewards.remove(&header.slot) else { continue };
            let has_bid = nodes.sources.first().is_some_and(|source| source.has_bid(header.slot));
            let payment = nodes.any(RequestKind::Body, |source| source.payment(header)).await.ok();
            found.proposed.push(ProposedBlock { header: *header, reward, has_bid, payment });
        }
        self.note_missed(nodes, &blocks, &mut found).await;
        Ok(found)
    }

    async fn headers(&self, nodes: &Nodes<'_>, last: BlockHeader) -> anyhow::Result<Vec<BlockHeader>> {
        let mut failures = Failures::default();
        for source in &nodes.sources {
            self.pace.wait_for_window().await;
            match branch::since(source, self.epoch_start(0), last).await {
                Ok(blocks) => return Ok(blocks),
                Err(error) => failures.note(source, &error),
            }
        }
        Err(failures.error())
    }

    async fn note_missed(&self, nodes: &Nodes<'_>, blocks: &[BlockHeader], found: &mut BlockFindings) {
        // Slot 0 has the genesis block, which nobody proposed.
        let mut empty: Vec<_> =
            (self.epoch_start(0).get().max(1)..self.epoch_start(1).get()).map(Slot).collect();
        empty.retain(|slot| blocks.iter().all(|block| block.slot != *slot));
        if empty.is_empty() {
            return;
        }
        // Prefer the beacon node's proposers: our records may be of another branch, and lack the slots in
        // which we were down.
        let told = nodes.any(RequestKind::Proposers, |source| source.proposers(self.epoch)).await;
        for slot in empty {
            let of_chain = told.as_ref().ok().and_then(|told| told.get(&slot)).map(|index| Some(*index));
            let Some(proposer) = of_chain.or(self.proposers.get(&slot).copied()) else {
                let why = told.as_ref().err().map_or("slot not found in the proposer duties".into(), reason);
                let why = reason(&format!("cannot find the proposer of missed slot {slot}: {why}"));
                found.missed_unknown.get_or_insert(why);
                continue;
            };
            let Some(proposer) = proposer.filter(|index| self.own.contains(index)) else { continue };
            // Prefer the previous block: the one after a gap also earns the gap's attestations.
            let near = match blocks.iter().rfind(|block| block.slot < slot).or(blocks.last()) {
                Some(near) => estimate_reward(nodes, near).await,
                None => None,
            };
            found.missed.push((slot, proposer, near));
        }
    }

    fn epoch_start(&self, later: u64) -> Slot {
        first_slot(self.epoch, later, self.slots_per_epoch)
    }
}

/// A block's reward, as the estimate for a missed one.
async fn estimate_reward(nodes: &Nodes<'_>, block: &BlockHeader) -> Option<i64> {
    let told = nodes.any(RequestKind::Block, |source| source.block_reward(block)).await.ok();
    told.filter(|gwei| (1..=crate::blocks::MAX_BLOCK_REWARD).contains(gwei))
}

/// Finds out for each block with a bid whether the next block builds on its payload. Reads the bids that are
/// still missing.
async fn judge_payloads(nodes: &Nodes<'_>, blocks: &mut [ProposedBlock]) -> BTreeMap<Root, bool> {
    let mut payloads = BTreeMap::new();
    for ProposedBlock { header, has_bid, payment, .. } in blocks {
        let header = &*header;
        if *has_bid && payment.is_none() {
            *payment = nodes.any(RequestKind::Body, |source| source.payment(header)).await.ok();
        }
        if let Some(hash) = payment.filter(|it| it.builder != Builder::Untold).and_then(|it| it.block_hash)
            && let Some(built_on) = payload_under_child(nodes, header).await
        {
            payloads.insert(header.root, built_on == hash);
        }
    }
    payloads
}

/// The hash of the payload that the block after `block` builds on.
async fn payload_under_child(nodes: &Nodes<'_>, block: &BlockHeader) -> Option<Root> {
    for source in &nodes.sources {
        nodes.pace.wait_for_window().await;
        if let Ok(child) = branch::first_from(source, block.slot.next()).await
            && child.parent == block.root
            && let Ok(payment) = nodes.pace.ask(source, RequestKind::Body, source.payment(&child)).await
        {
            return payment.parent_hash;
        }
    }
    None
}
