//! Selects the trusted branch and lists its blocks.
//!
//! A beacon node returns 404 both for an empty slot and for a block before its checkpoint, so only a block's
//! parent link proves that slots are empty.

use anyhow::{Context, ensure};
use beacon::{BeaconNodes, BlockHeader, RewardSource};
use futures::future::join_all;
use types::{Root, Slot, ValidatorIndex};

/// Maximum number of slots searched for the next block.
const SEARCHED_SLOTS: u64 = 128;
/// In slots, of any preset.
const SHORTEST_EPOCH: u64 = 8;

/// The branch that duties follow, up to some slot.
pub(crate) struct Branch {
    /// Last block before that slot.
    pub last: Root,
    /// Beacon nodes on this branch, in the order in which they are queried.
    pub sources: Vec<RewardSource>,
}

/// Returns the branch of the best beacon node with enough agreement. If a better one fails, a spare does not
/// replace it.
pub(crate) async fn trusted(beacon: &BeaconNodes, slot: Slot) -> anyhow::Result<Branch> {
    let all = beacon.reward_sources()?;
    let told = join_all(all.iter().map(|source| last_before(source, slot))).await;
    let roots: Vec<_> = told.iter().map(|block| block.as_ref().ok().map(|block| block.root)).collect();
    for (judge, block) in all.iter().zip(told).rev() {
        let last = block.with_context(|| judge.name().to_string())?.root;
        let with_it = all.iter().zip(&roots).filter(|(_, root)| **root == Some(last));
        let sources: Vec<_> = with_it.map(|(source, _)| source.clone()).collect();
        if sources.len() >= judge.agreement() {
            return Ok(Branch { last, sources });
        }
    }
    anyhow::bail!("too few beacon nodes agree on the last block before slot {slot} (see beacon.agreement)")
}

/// Whether `checkpoint` is on `source`'s branch and no older than `last`, the last block before `end`.
pub(crate) async fn is_finalized_by(source: &RewardSource, checkpoint: Root, last: Root, end: Slot) -> bool {
    let Ok(Some(block)) = source.header(checkpoint.to_string()).await else { return false };
    (checkpoint == last || block.slot >= end)
        && source.header(block.slot.to_string()).await.is_ok_and(|at_slot| at_slot == Some(block))
}

/// The last block before `slot`: the next block's parent.
pub(crate) async fn last_before(source: &RewardSource, slot: Slot) -> anyhow::Result<BlockHeader> {
    Ok(around(source, slot).await?[0])
}

/// The blocks around `slot`.
pub(crate) async fn around(source: &RewardSource, slot: Slot) -> anyhow::Result<[BlockHeader; 2]> {
    let block = first_from(source, slot).await?;
    let parent = parent_of(source, &block).await?;
    ensure!(parent.slot < slot, "a reorg happened during the query");
    Ok([parent, block])
}

/// The first block at or after `slot`.
pub(crate) async fn first_from(source: &RewardSource, slot: Slot) -> anyhow::Result<BlockHeader> {
    let head = source.header("head".to_owned()).await?.context("no head block")?;
    ensure!(head.slot >= slot, "no block at or after slot {slot} yet");
    for later in slot.get()..=head.slot.get().min(slot.get().saturating_add(SEARCHED_SLOTS)) {
        if let Some(block) = source.header(later.to_string()).await?.filter(|block| block.slot.get() == later)
        {
            return Ok(block);
        }
    }
    anyhow::bail!("no block in the {SEARCHED_SLOTS} slots starting at slot {slot}")
}

/// The blocks from slot `first` up to `block`, oldest first.
pub(crate) async fn since(
    source: &RewardSource,
    first: Slot,
    mut block: BlockHeader,
) -> anyhow::Result<Vec<BlockHeader>> {
    let mut blocks = Vec::new();
    // The genesis block pays nobody.
    while block.slot >= first.max(Slot(1)) {
        blocks.push(block);
        if block.slot == first {
            break;
        }
        block = parent_of(source, &block).await?;
    }
    blocks.reverse();
    Ok(blocks)
}

/// Fetches the parent header.
pub(crate) async fn parent_of(source: &RewardSource, block: &BlockHeader) -> anyhow::Result<BlockHeader> {
    let parent = source.header(block.parent.to_string()).await?;
    // Not every beacon node stores the genesis block, and no checkpoint is this early. Its state is found by
    // slot.
    if parent.is_none() && (1..SHORTEST_EPOCH).contains(&block.slot.get()) {
        let (root, proposer) = (block.parent, ValidatorIndex(0));
        return Ok(BlockHeader { root, slot: Slot(0), parent: Root::ZERO, proposer, state: Root::ZERO });
    }
    let parent = parent.filter(|parent| parent.root == block.parent && parent.slot < block.slot);
    parent.with_context(|| format!("missing the block before slot {}", block.slot))
}
