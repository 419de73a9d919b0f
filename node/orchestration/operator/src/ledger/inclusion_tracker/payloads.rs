//! Judges the payloads of our blocks. From Gloas on, a payload is on the chain only if the bid of the next
//! block builds on it.
//!
//! The verdict is found anew in every slot, from the branch of the head, so a reorg corrects it. Blocks that
//! the tracker has missed, in a restart or because no beacon node gave them, are fetched by their children's
//! links.
//!
//! **Bound**: the proposals and block headers of [`CanonicalChain::KEPT_SLOTS`] slots, and
//! [`MAX_WALK_BACK_BLOCKS`] requests in a slot.

use std::collections::HashMap;
use std::ops::Range;

use duty::Warning;
use journal::{DutyLog, DutyRecord, DutyRole, Outcome, PayloadLoss, PayloadState};
use tokio::task::spawn_blocking;
use types::{Root, Slot};

use super::{
    BlockSource, InclusionTracker, LOST_AFTER_BLOCKS, MAX_WALK_BACK_BLOCKS, flag_orphaned_proposal,
    read_records,
};
use crate::clock::unix_micros;
use crate::ledger::canonical_chain::CanonicalChain;
use crate::ledger::inclusion::{self, Block};

/// The recent blocks of all branches, without their attestations.
#[derive(Debug, Default)]
pub(super) struct Headers(HashMap<Root, Block>);

impl Headers {
    pub(super) fn add(&mut self, block: &Block) {
        let Block { root, slot, parent, proposer, bid, .. } = *block;
        self.0.insert(root, Block { root, slot, parent, proposer, bid, ..Block::default() });
    }

    /// Returns the known blocks from `tip` back to the first at or before `first`, oldest first.
    fn branch(&self, tip: Root, first: Slot) -> Vec<Block> {
        let parent_of = |child: &&Block| {
            self.0.get(&child.parent).filter(|parent| child.slot > first && parent.slot < child.slot)
        };
        let mut branch: Vec<_> = std::iter::successors(self.0.get(&tip), parent_of).cloned().collect();
        branch.reverse();
        branch
    }
}

/// What the branch of the head has in the slot of a proposal.
enum Finding<'a> {
    /// The known blocks do not reach that slot.
    NotKnown,
    /// No block of the validator, but so many later ones.
    NoBlock {
        later: usize,
    },
    Block {
        ours: &'a Block,
        later: &'a [Block],
    },
}

impl<'a> Finding<'a> {
    fn of(record: &DutyRecord, branch: &'a [Block]) -> Self {
        let (earlier, later) = branch.split_at(branch.partition_point(|block| block.slot <= record.slot));
        match earlier.last() {
            Some(ours) if ours.slot == record.slot && ours.proposer == record.validator_index => {
                Self::Block { ours, later }
            }
            Some(_) if !later.is_empty() => Self::NoBlock { later: later.len() },
            Some(_) | None => Self::NotKnown,
        }
    }
}

impl<B: BlockSource> InclusionTracker<B> {
    /// Reads the proposals from the journal that a restart may have left without a verdict.
    pub(super) async fn restore_proposals(&self, log: DutyLog, now: Slot) {
        let slots: Vec<_> = judged_slots(now).map(Slot).filter(|slot| self.has_bid(*slot)).collect();
        if slots.is_empty() {
            return;
        }
        match spawn_blocking(move || read_records(&log, DutyRole::Proposer, &slots)).await {
            Ok(Ok(records)) => self.ledger.restore_proposals(records),
            Ok(Err(error)) => {
                tracing::warn!(%error, "payloads from before the start are not checked: see `capstan rewards --by block`");
            }
            // The runtime is stopping, or the panic is logged.
            Err(_) => {}
        }
    }

    /// Brings the records of the recent proposals in line with the branch of the head.
    pub(super) async fn judge_payloads(&mut self, now: Slot) {
        let judged = judged_slots(now);
        // A proposal in the first of these slots may have an older parent.
        let oldest = Slot(judged.start).saturating_sub(CanonicalChain::KEPT_SLOTS);
        self.headers.0.retain(|_, block| block.slot >= oldest);
        let mut slots = self.ledger.proposal_slots(Slot(judged.start)..now);
        slots.retain(|slot| self.has_bid(*slot));
        // After a start there is nothing to judge by until the first head.
        let Some((first, tip)) = slots.first().zip(self.window.block_at(Slot(u64::MAX))) else { return };
        let branch = self.fetch_branch(tip, *first).await;
        for slot in slots {
            let is_overdue = now >= slot.saturating_add(self.clock.slots_per_epoch() / 2);
            let micros = self.clock.micros_into_slot(slot, unix_micros());
            let mut to_check = None;
            let mut is_lost = false;
            self.ledger.update_slot_records(slot, |entry, _| {
                let record = &mut entry.record;
                if record.role != DutyRole::Proposer {
                    return false;
                }
                let before = record.clone();
                let finding = Finding::of(record, &branch);
                judge_block(record, &finding, micros);
                judge_payload(record, &finding, is_overdue);
                log_change(&before, record);
                is_lost |= record.payload_loss().is_some();
                if let Finding::Block { ours, .. } = finding
                    && (before.included != record.included || before.payload_loss().is_some())
                {
                    to_check = Some(ours);
                }
                *record != before
            });
            // A payload that is not on the chain has paid nobody.
            if is_lost {
                self.unchecked.remove(&slot);
            } else if let Some(block) = to_check {
                self.check_payment(block).await;
            }
        }
    }

    fn has_bid(&self, slot: Slot) -> bool {
        self.clock.rules().forks_at(slot).beacon.is_gloas()
    }

    /// Returns the branch from `tip` back to the slot `first`, as far as its blocks can be fetched now.
    async fn fetch_branch(&mut self, tip: Root, first: Slot) -> Vec<Block> {
        for _ in 0..MAX_WALK_BACK_BLOCKS {
            let known = self.headers.branch(tip, first);
            let Some(oldest) = known.first().filter(|oldest| oldest.slot > first) else { break };
            let Some(parent) = self.blocks.fetch_block(oldest.parent).await else { break };
            self.headers.add(&parent);
        }
        self.headers.branch(tip, first)
    }
}

/// The slots whose proposals are judged at the start of the slot `now`.
fn judged_slots(now: Slot) -> Range<u64> {
    now.saturating_sub(CanonicalChain::KEPT_SLOTS).get()..now.get()
}

/// Records whether the block is on the chain, in case the tracker did not see it come or go.
fn judge_block(record: &mut DutyRecord, finding: &Finding<'_>, micros: u64) {
    match finding {
        Finding::Block { ours, .. } if record.included.is_none_or(|it| it.block_root != ours.root) => {
            inclusion::included_in(ours).write_to_record(record, micros);
        }
        Finding::NoBlock { later } => {
            inclusion::revert_inclusions(record, record.slot);
            if *later >= LOST_AFTER_BLOCKS {
                flag_orphaned_proposal(record);
            }
        }
        Finding::Block { .. } | Finding::NotKnown => {}
    }
}

/// Records what became of the payload of a block that is on the chain. If that is not known when it
/// `is_overdue`, the record says so.
fn judge_payload(record: &mut DutyRecord, finding: &Finding<'_>, is_overdue: bool) {
    if record.included.is_none() {
        return;
    }
    let state =
        payload_state(record, finding, is_overdue).or(record.payload()).unwrap_or(PayloadState::Awaited);
    record.block.get_or_insert_default().payload = Some(state);
    set_warning(record, Warning::PayloadNotIncluded, matches!(state, PayloadState::Lost(_)));
    set_warning(record, Warning::NotChecked, state == PayloadState::Awaited && is_overdue);
}

/// Returns `None` if the next block is not known.
fn payload_state(record: &DutyRecord, finding: &Finding<'_>, is_overdue: bool) -> Option<PayloadState> {
    let Finding::Block { ours, later } = finding else { return None };
    let bid = ours.bid?;
    if later.first()?.bid?.parent_block_hash == bid.block_hash {
        return Some(PayloadState::Included);
    }
    let is_certain = later.len() >= LOST_AFTER_BLOCKS || record.payload_loss().is_some();
    // The end of the duty tells the cause.
    let has_ended = record.outcome != Outcome::Running || is_overdue;
    if !is_certain || !has_ended {
        return Some(PayloadState::Awaited);
    }
    let loss = if bid.is_self_built { PayloadLoss::of_self_built(record) } else { PayloadLoss::WITHHELD };
    Some(PayloadState::Lost(loss))
}

fn set_warning(record: &mut DutyRecord, warning: Warning, is_set: bool) {
    if !is_set {
        record.warnings.retain(|name| name != warning.name());
    } else if !record.has_warning(warning) {
        record.warnings.push(warning.name().to_owned());
    }
}

fn log_change(before: &DutyRecord, record: &DutyRecord) {
    let DutyRecord { slot, validator_index: index, .. } = *record;
    match (before.payload_loss(), record.payload_loss()) {
        (None, Some(loss)) => tracing::error!(
            name: common::NEVER_FOLDED,
            %slot, validator = %record.public_key, %index, cause = loss.cause.name(),
            "payload lost: the block is on the chain without it; {loss}. {}", loss.cause.advice()
        ),
        (Some(_), None) if record.payload() == Some(PayloadState::Included) => {
            tracing::info!(%slot, %index, "payload restored: after a reorg the next block builds on it");
        }
        _ if record.has_warning(Warning::NotChecked) && !before.has_warning(Warning::NotChecked) => {
            tracing::warn!(%slot, %index, "payload not checked yet: the blocks after ours have not come, or no beacon node gives them");
        }
        _ => {}
    }
}
