//! Finalizes events when the execution client and a beacon node agree, and looks up proposals in the
//! finalized chain.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use beacon::{BeaconError, BlockId, BlockVotes};
use events::sources::Verdict;
use registry::Finalized;
use tokio::sync::watch;
use types::{Slot, ValidatorIndex};

use crate::node::{Known, RunningNode};

/// Slots between two attempts. Finality moves once an epoch.
const PAUSE_SLOTS: u64 = 8;
/// Failed attempts in a row after which the operator is warned, and a proposal that cannot be looked up stops
/// holding back later events.
const MAX_FAILURES: u32 = 16;
/// Slots that are searched for the block after an empty slot.
const SEARCHED_SLOTS: u64 = 32;

/// `claims`: the execution client's finalized block.
pub(super) async fn run(node: &RunningNode, mut claims: watch::Receiver<Option<Finalized>>) {
    let (mut confirmed, mut failures, mut failed_lookups) = (None, 0_u32, 0);
    while claims.changed().await.is_ok() {
        let claim = claims.borrow_and_update().filter(|claim| confirmed != Some(*claim));
        let (Some(claim), Some(known)) = (claim, node.known.load_full()) else { continue };
        match Box::pin(confirm(node, &known, claim, &mut failed_lookups)).await {
            Ok(()) => (confirmed, failures, failed_lookups) = (Some(claim), 0, 0),
            Err(error) => {
                failures = failures.saturating_add(1);
                if failures == MAX_FAILURES {
                    tracing::warn!(error = format!("{error:#}"), "cannot finalize events");
                }
            }
        }
        let slot_millis = known.clock.rules().network.slot_millis();
        tokio::time::sleep(Duration::from_millis(slot_millis.saturating_mul(PAUSE_SLOTS))).await;
    }
}

async fn confirm(
    node: &RunningNode,
    known: &Known,
    claim: Finalized,
    failed_lookups: &mut u32,
) -> anyhow::Result<()> {
    let (log, chain) = (node.events.log(), known.clock.rules());
    // A client stuck on a dead branch would be confirmed by the mere passing of time.
    if let Some(problem) = known.registry.status().problem {
        bail!("{problem}");
    }
    let epoch = node.beacon.finality().await?.finalized.epoch;
    ensure!(
        claim.time <= chain.slot_start_millis(chain.network.first_slot(epoch)) / 1000,
        "finality mismatch: the execution client reports block {} as finalized, which is newer than the beacon node's finalized epoch {epoch}; check both clients",
        claim.block
    );
    let (mut verdicts, mut outcome) = (Vec::new(), Ok(()));
    for open in log.blocking(move |log| log.open_proposals(claim)).await? {
        match proposer_of(open.slot, |id| block_at(node, id)).await {
            Ok(found) if found == Some(open.validator_index) => verdicts.push((open, Verdict::Canonical)),
            Ok(_) => verdicts.push((open, Verdict::Orphaned)),
            Err(_) if *failed_lookups >= MAX_FAILURES => verdicts.push((open, Verdict::Unknown)),
            Err(error) => {
                *failed_lookups = failed_lookups.saturating_add(1);
                outcome = Err(error).with_context(|| format!("the block at slot {}", open.slot));
                break;
            }
        }
    }
    // The ledger reports other lost blocks, but misses those that it forgot in a restart or a deep reorg.
    for lost in log.blocking(move |log| log.report_finality(claim, &verdicts)).await? {
        node.lost_at_finality.fetch_add(1, Ordering::Relaxed);
        tracing::error!(
            slot = %lost.slot, index = %lost.validator_index,
            "proposal lost: the block is not in the finalized chain; `capstan duty` shows when it was submitted"
        );
    }
    outcome
}

async fn block_at(node: &RunningNode, id: BlockId) -> Result<Option<BlockVotes>, BeaconError> {
    match node.beacon.block_votes(id).await {
        Err(error) if error.is_not_found_somewhere() => Ok(None),
        answer => answer.map(Some),
    }
}

/// The proposer of the block in `slot`; `None` if it is empty.
///
/// A beacon node that started from a checkpoint also answers 404 for blocks that exist. So a slot is empty
/// only if a later block's parent is older.
async fn proposer_of<F: Future<Output = Result<Option<BlockVotes>, BeaconError>>>(
    slot: Slot,
    block: impl Fn(BlockId) -> F,
) -> anyhow::Result<Option<ValidatorIndex>> {
    for ahead in 0..=SEARCHED_SLOTS {
        let found = match block(slot.saturating_add(ahead).into()).await? {
            None => continue,
            Some(later) if ahead > 0 => block(later.parent_root.into()).await?,
            own => own,
        };
        let Some(found) = found.filter(|found| found.slot <= slot) else { break };
        return Ok((found.slot == slot).then_some(found.proposer));
    }
    bail!("no beacon node has the blocks around the proposal slot")
}

#[cfg(test)]
mod tests {
    use types::{BeaconFork, Root};

    use super::*;

    /// The proposer of slot 5 at a beacon node that has these blocks: slot, and slot of the parent.
    async fn ask(blocks: &[(u8, u8)]) -> anyhow::Result<Option<ValidatorIndex>> {
        let block = |id: BlockId| {
            let mut all = blocks.iter().map(|&(slot, parent)| BlockVotes {
                root: Root::repeat_byte(slot),
                slot: Slot(slot.into()),
                fork: BeaconFork::Fulu,
                proposer: ValidatorIndex(slot.into()),
                parent_root: Root::repeat_byte(parent),
                attestations: vec![],
                sync_seats: vec![],
                exits: vec![],
                bid: None,
            });
            std::future::ready(Ok(all.find(|one| id == one.root.into() || id == one.slot.into())))
        };
        proposer_of(Slot(5), block).await
    }

    #[tokio::test]
    async fn missing_history_is_not_an_empty_slot() {
        assert_eq!(ask(&[(5, 4)]).await.unwrap(), Some(ValidatorIndex(5)));
        assert_eq!(ask(&[(4, 3), (7, 4)]).await.unwrap(), None);
        ask(&[(7, 5)]).await.unwrap_err();
        ask(&[(99, 98)]).await.unwrap_err();
    }
}
