//! The blocks of an epoch on one beacon node's branch.
//!
//! A node answers 404 for an empty slot, and also for a block from before its checkpoint. So slots are empty only where a block's parent is older.

use anyhow::{Context, ensure};
use beacon::{BlockHeader, RewardSource};
use types::Slot;

/// Empty slots in a row that are searched for the next block.
const SEARCHED_SLOTS: u64 = 128;

/// The last block before `slot`, as a later block names it.
pub(super) async fn last_before(source: &RewardSource, slot: Slot) -> anyhow::Result<BlockHeader> {
    let head = source.header("head".to_owned()).await?.context("it has no head")?;
    ensure!(head.slot >= slot, "it has no block from slot {slot} on yet");
    for later in slot.get()..=head.slot.get().min(slot.get().saturating_add(SEARCHED_SLOTS)) {
        if let Some(block) = source.header(later.to_string()).await?.filter(|block| block.slot.get() == later)
        {
            let parent = parent_of(source, &block).await?;
            ensure!(parent.slot < slot, "its chain changed meanwhile");
            return Ok(parent);
        }
    }
    anyhow::bail!("it has no block in the {SEARCHED_SLOTS} slots from {slot} on")
}

/// The blocks from slot `first` up to `block`, oldest first.
pub(super) async fn since(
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

async fn parent_of(source: &RewardSource, block: &BlockHeader) -> anyhow::Result<BlockHeader> {
    let parent = source.header(block.parent.to_string()).await?;
    let parent = parent.filter(|parent| parent.root == block.parent && parent.slot < block.slot);
    parent.with_context(|| format!("it lacks the block before slot {}", block.slot))
}
