//! Checks every canonical block for the inclusion of our duties, and finalizes their records an epoch later.
//!
//! An orphaned proposal is reported sooner, once [`LOST_AFTER_BLOCKS`] blocks have been built without it. For
//! an included proposal, [`payloads`] checks that the chain has its payload too, and [`payments`] who
//! received the fees. [`double_votes`] looks in the same blocks for attestations of a second signer.
//!
//! This work is the first to be skipped under load: blocks are checked one at a time, and no duty waits for
//! it.
//!
//! **Bound**: a tracker that falls behind walks back at most [`MAX_WALK_BACK_BLOCKS`] blocks from the newest
//! head. Older blocks are skipped and counted, and the affected duties get a warning. Beacon committees are
//! cached for the [`CACHED_COMMITTEE_SLOTS`] slots that were fetched last.

mod double_votes;
mod payloads;
mod payments;

use std::collections::{BTreeSet, VecDeque};
use std::ops::RangeInclusive;
use std::sync::Arc;

use beacon::{Aggregate, BeaconNodes, BlockVotes, Payout};
use duty::Warning;
use journal::{DutyLog, DutyRecord, DutyRole, LogError, Outcome, Selection};
use tokio::sync::watch;
use types::beacon::AttestationElectra;
use types::preset::{ByPreset, Preset};
use types::{Address, CommitteeId, CommitteeIndex, Root, Slot};

use crate::clock::{SlotClock, unix_micros};
use crate::drops::{DropCounters, DropReason};
use crate::ledger::Ledger;
use crate::ledger::canonical_chain::{CanonicalChain, InsertOutcome};
use crate::ledger::inclusion::{self, Block, BlockAttestation, Committees, InclusionCheck};
use crate::ledger::journal_writer::JournalWriter;
use crate::state::heads::SeenHead;

/// Maximum number of blocks to fetch when walking back from a new head to a known block.
const MAX_WALK_BACK_BLOCKS: usize = 16;
/// The number of slots whose beacon committees are cached. On mainnet, the committees of one slot have about
/// 30,000 validators.
const CACHED_COMMITTEE_SLOTS: usize = 8;
/// Number of slots after a duty by which all of its messages have normally arrived. Late changes to the
/// duty's record, such as message arrival times, are written to the journal only after this delay.
const SETTLE_SLOTS: u64 = 2;
/// Our block, or its payload, counts as lost once this many later blocks have been built without it. One is
/// not enough, since the block that skipped it may itself be reorged out.
const LOST_AFTER_BLOCKS: usize = 2;

/// A source of the blocks and beacon committees needed to check whether our duties were included on chain.
/// Its methods return `None` if the data cannot be fetched.
pub(crate) trait BlockSource: Send + Sync + 'static {
    /// Fetches the block with this root.
    fn fetch_block(&self, root: Root) -> impl Future<Output = Option<Block>> + Send;

    /// Fetches the beacon committees of `slot`.
    fn fetch_committees(&self, slot: Slot) -> impl Future<Output = Option<Committees>> + Send;

    /// Returns the block's payout: whether its execution payload pays one of the addresses in `owed_to`.
    fn fetch_payout(
        &self,
        root: Root,
        slot: Slot,
        owed_to: &[Address],
    ) -> impl Future<Output = Option<Payout>> + Send;
}

impl BlockSource for BeaconNodes {
    /// Fetches the block with this root from the beacon nodes.
    async fn fetch_block(&self, root: Root) -> Option<Block> {
        let attestations = self.block_votes(root).await;
        attestations
            .inspect_err(
                |error| tracing::debug!(%root, %error, "cannot fetch a block for the inclusion check"),
            )
            .ok()
            .map(Block::from)
    }

    /// Fetches the beacon committees of `slot` from the beacon nodes.
    async fn fetch_committees(&self, slot: Slot) -> Option<Committees> {
        let committees = BeaconNodes::committees(self, slot).await;
        committees
            .inspect_err(|error| tracing::debug!(%slot, %error, "the beacon committees are not known"))
            .ok()
    }

    /// Fetches the block's payout from the beacon nodes: whether its execution payload pays one of the
    /// addresses in `owed_to`.
    async fn fetch_payout(&self, root: Root, slot: Slot, owed_to: &[Address]) -> Option<Payout> {
        let payout = BeaconNodes::payout(self, root, slot, owed_to).await;
        payout
            .inspect_err(
                |error| tracing::debug!(%slot, %error, "cannot fetch a payload for the payment check"),
            )
            .ok()
    }
}

impl From<BlockVotes> for Block {
    fn from(found: BlockVotes) -> Self {
        Self {
            root: found.root,
            slot: found.slot,
            parent: found.parent_root,
            proposer: found.proposer,
            attestations: found.attestations.into_iter().map(BlockAttestation::from).collect(),
            sync_seats: found.sync_seats,
            exits: found.exits,
            bid: found.bid,
        }
    }
}

impl From<Aggregate> for BlockAttestation {
    fn from(aggregate: Aggregate) -> Self {
        match aggregate {
            Aggregate::Phase0(attestation) => Self {
                data: attestation.data,
                committees: vec![attestation.data.index],
                bits: attestation.aggregation_bits.iter().collect(),
                signature: attestation.signature,
            },
            Aggregate::Electra(ByPreset::Mainnet(attestation)) => from_electra(&attestation),
            Aggregate::Electra(ByPreset::Minimal(attestation)) => from_electra(&attestation),
        }
    }
}

/// Converts an Electra aggregate attestation, turning its committee bits into committee indices.
fn from_electra<P: Preset>(attestation: &AttestationElectra<P>) -> BlockAttestation {
    let committees =
        (0..).map(CommitteeIndex).zip(attestation.committee_bits.iter()).filter(|(_, is_set)| *is_set);
    BlockAttestation {
        data: attestation.data,
        committees: committees.map(|(index, _)| index).collect(),
        bits: attestation.aggregation_bits.iter().collect(),
        signature: attestation.signature,
    }
}

/// The task that checks new blocks for the inclusion of our duties.
pub(crate) struct InclusionTracker<B> {
    blocks: B,
    ledger: Arc<Ledger>,
    drops: DropCounters,
    clock: Arc<SlotClock>,
    window: CanonicalChain,
    headers: payloads::Headers,
    /// Cached beacon committees by slot, the most recently fetched first.
    committees: VecDeque<(Slot, Committees)>,
    /// The records of duties up to this slot have been finalized.
    closed: Option<Slot>,
    unchecked: payments::UncheckedPayments,
    search: double_votes::DoubleVoteSearch,
}

impl<B: BlockSource> InclusionTracker<B> {
    pub(crate) fn new(ledger: Arc<Ledger>, clock: Arc<SlotClock>, drops: DropCounters, blocks: B) -> Self {
        Self {
            blocks,
            ledger,
            drops,
            clock,
            window: CanonicalChain::default(),
            headers: payloads::Headers::default(),
            committees: VecDeque::new(),
            closed: None,
            unchecked: payments::UncheckedPayments::new(),
            search: double_votes::DoubleVoteSearch::default(),
        }
    }

    /// Checks each new head block for our duties, until the sender of head events is dropped.
    pub(crate) async fn run(
        mut self,
        mut heads: watch::Receiver<Option<SeenHead>>,
        journal: JournalWriter,
        log: DutyLog,
    ) {
        self.restore_votes(log.clone(), self.clock.slot()).await;
        // Read when the next slot begins, so that it also has a proposal of the slot of the start.
        let mut unread = Some(log);
        loop {
            let next = self.clock.slot_start_ms(self.clock.next_slot());
            tokio::select! {
                changed = heads.changed() => {
                    tokio::time::sleep(self.clock.times().inclusion_delay()).await;
                    let newest = *heads.borrow_and_update();
                    match (changed, newest) {
                        (Ok(()), Some(head)) => self.on_head(head.slot, head.block).await,
                        (Ok(()), None) => {}
                        (Err(_), _) => return,
                    }
                }
                _ = self.clock.try_sleep_until(next) => {
                    let now = self.clock.slot();
                    if let Some(log) = unread.take() {
                        self.restore_proposals(log, now).await;
                    }
                    for (slot, committee) in self.begin_slot(now).await {
                        journal.queue_write(slot, committee);
                    }
                }
            }
            self.search_double_votes().await;
        }
    }

    /// Does the work of each slot. Returns the (slot, committee) pairs to write to the journal.
    async fn begin_slot(&mut self, now: Slot) -> Vec<(Slot, CommitteeId)> {
        self.judge_payloads(now).await;
        self.recheck_payments().await;
        self.on_slot(now)
    }

    /// Checks whether a new head block, or any block between it and the last known one, includes our duties.
    async fn on_head(&mut self, slot: Slot, root: Root) {
        if self.window.contains(root) {
            return;
        }
        let before = self.window.tip_slot();
        let new = self.fetch_new_blocks(root).await;
        new.iter().for_each(|block| self.headers.add(block));
        let Some(oldest) = new.last() else {
            return self.drops.add(DropReason::BlockNotSeen, 1);
        };
        if !self.window.contains(oldest.parent) {
            if let Some(before) = before {
                let gap = slot.get().saturating_sub(before.get());
                let seen = u64::try_from(new.len()).unwrap_or(u64::MAX);
                self.drops.add(DropReason::BlockNotSeen, gap.saturating_sub(seen));
            }
            self.window.reset_to_block(oldest.slot, oldest.root);
            self.forget_committees();
            self.check_block(oldest).await;
        }
        for block in new.iter().rev() {
            match self.window.add_block(block.slot, block.root, block.parent) {
                InsertOutcome::Extended => self.check_block(block).await,
                InsertOutcome::Reorganised { from } => {
                    self.revert_inclusions(from);
                    self.check_block(block).await;
                }
                InsertOutcome::Known | InsertOutcome::Orphan => {}
            }
        }
        if before.is_none() {
            self.read_blocks_before(oldest).await;
        }
    }

    /// Fetches blocks from `root` back to the first one whose parent is known. Returns them newest first.
    async fn fetch_new_blocks(&self, root: Root) -> Vec<Block> {
        let (mut new, mut wanted) = (Vec::<Block>::new(), root);
        // If we know no block yet, fetch only the head block and none of its ancestors.
        let depth = if self.window.tip_slot().is_none() { 1 } else { MAX_WALK_BACK_BLOCKS };
        while new.len() < depth && !self.window.contains(wanted) {
            let Some(block) = self.blocks.fetch_block(wanted).await else { break };
            wanted = block.parent;
            new.push(block);
        }
        new
    }

    /// Checks the newest canonical block for the inclusion of our duties.
    async fn check_block(&mut self, block: &Block) {
        self.search.add_block(block);
        let recent = self.includable_slots(block.slot);
        let attested = block.attestations.iter().map(|attestation| attestation.data.slot.get());
        let mut slots: BTreeSet<u64> = attested.filter(|slot| recent.contains(slot)).collect();
        slots.extend([block.slot.get(), block.slot.get().saturating_sub(1)]);
        if !block.exits.is_empty() {
            slots.extend(recent);
        }
        let seen = unix_micros();
        self.check_payment(block).await;
        for slot in slots.into_iter().map(Slot) {
            self.cache_committees(slot, block).await;
            let committees = self.cached_committees(slot);
            let slots_per_epoch = self.clock.slots_per_epoch();
            let inclusion = InclusionCheck { block, window: &self.window, committees, slots_per_epoch };
            let micros = self.clock.micros_into_slot(slot, seen);
            self.ledger.update_slot_records(slot, |entry, _| {
                let verdict = inclusion.check(entry);
                let is_new = verdict.is_some();
                if let Some(verdict) = verdict {
                    verdict.write_to_record(&mut entry.record, micros);
                }
                is_new
            });
        }
    }

    /// Returns the slots whose duties a block at `block_slot` can include: the last two epochs.
    fn includable_slots(&self, block_slot: Slot) -> RangeInclusive<u64> {
        let first = block_slot.saturating_sub(self.clock.slots_per_epoch().saturating_mul(2));
        first.get()..=block_slot.get()
    }

    /// Fetches and caches the beacon committees of `slot`, if they are needed to find one of our attestations
    /// in the block.
    async fn cache_committees(&mut self, slot: Slot, block: &Block) {
        let mut is_needed = block
            .attestations
            .iter()
            .any(|attestation| attestation.data.slot == slot && attestation.needs_committee_sizes());
        is_needed &= self.cached_committees(slot).is_none();
        if is_needed && self.ledger.has_unincluded_attestation(slot) {
            self.fetch_committees(slot).await;
        }
    }

    /// Fetches the beacon committees of `slot` into the cache, if a beacon node gives them.
    async fn fetch_committees(&mut self, slot: Slot) {
        if let Some(committees) = self.blocks.fetch_committees(slot).await {
            // Evict the beacon committees that were fetched longest ago, rather than those of the oldest
            // slot. An old slot's committees are still needed while blocks include late attestations for it.
            self.committees.truncate(CACHED_COMMITTEE_SLOTS.saturating_sub(1));
            self.committees.push_front((slot, committees));
        }
    }

    /// Returns the beacon committees of `slot` if they are cached.
    fn cached_committees(&self, slot: Slot) -> Option<&Committees> {
        self.committees.iter().find(|(of, _)| *of == slot).map(|(_, committees)| committees)
    }

    /// For a new branch, which may have shuffled the beacon committees differently.
    fn forget_committees(&mut self) {
        self.committees.clear();
        self.search.forget_seats();
    }

    /// Marks duties as not included if the blocks that included them were reorged out. `from` is the first
    /// reorged slot.
    fn revert_inclusions(&mut self, from: Slot) {
        self.forget_committees();
        let Some(tip) = self.window.tip_slot() else { return };
        let first = from.saturating_sub(self.clock.slots_per_epoch().saturating_mul(2));
        for slot in (first.get()..=tip.get()).map(Slot) {
            self.ledger
                .update_slot_records(slot, |entry, _| inclusion::revert_inclusions(&mut entry.record, from));
        }
    }

    /// Runs once per slot: flags our blocks that did not become canonical, and finalizes the duty records
    /// that are an epoch old. Returns the (slot, committee) pairs to write to the journal.
    fn on_slot(&mut self, now: Slot) -> Vec<(Slot, CommitteeId)> {
        let due = now.saturating_sub(self.clock.slots_per_epoch().saturating_add(SETTLE_SLOTS));
        // If our clock was ahead and has been set back, `closed` (the last slot whose duty records were
        // finalized) may be in the future. Lower it, so that the duties of the coming slots are finalized
        // too.
        self.closed = self.closed.min(Some(now.saturating_sub(1)));
        let next = self.closed.map_or(due, Slot::next).max(now.saturating_sub(Ledger::SLOTS));
        for slot in (next.get()..=due.get()).map(Slot) {
            let (window, slots_per_epoch) = (&self.window, self.clock.slots_per_epoch());
            self.ledger.update_slot_records(slot, |entry, figures| {
                let is_changed =
                    inclusion::finalize_record(&mut entry.record, window, slots_per_epoch, figures);
                if is_changed && is_orphaned_proposal(&entry.record) {
                    log_orphaned_proposal(&entry.record);
                }
                is_changed
            });
            self.closed = Some(slot);
        }
        for slot in (due.next().get()..now.get()).map(Slot).filter(|slot| self.is_past_orphan_depth(*slot)) {
            self.ledger.update_slot_records(slot, |entry, _| flag_orphaned_proposal(&mut entry.record));
        }
        self.ledger.judge_inclusion(due, now, self.clock.slots_per_epoch());
        let mut unwritten = self.ledger.unwritten_slots(now.saturating_sub(SETTLE_SLOTS));
        unwritten.retain(|(slot, committee)| !self.awaits_payment_check(*slot, *committee));
        unwritten
    }

    /// Returns `true` if at least [`LOST_AFTER_BLOCKS`] canonical blocks follow `slot`, and we know every
    /// block since then. A proposal of `slot` that is still not canonical then counts as orphaned.
    fn is_past_orphan_depth(&self, slot: Slot) -> bool {
        let tip = self.window.tip_slot().unwrap_or(slot);
        let later = (slot.next().get()..=tip.get()).map(Slot);
        let mut blocks = later.filter(|later| self.window.has_block_between(*later, later.next()));
        self.window.is_known_since(slot) && blocks.nth(LOST_AFTER_BLOCKS - 1).is_some()
    }
}

/// Reads the journal's records of one role in these slots, but for those of a retired contract.
fn read_records(log: &DutyLog, role: DutyRole, slots: &[Slot]) -> Result<Vec<DutyRecord>, LogError> {
    let selection = Selection { roles: [role].into(), ..Selection::default() };
    let mut records = Vec::new();
    for slot in slots {
        records.extend(log.select(*slot, &selection)?.into_iter().filter(|record| !record.retired_contract));
    }
    Ok(records)
}

/// Returns `true` if the duty record has the warning that its block was submitted but is not canonical.
fn is_orphaned_proposal(record: &DutyRecord) -> bool {
    record.has_warning(Warning::NotCanonical)
}

/// Flags a block proposal as orphaned, by adding a warning to its record, if it was submitted but is not
/// canonical. Returns `true` if the warning is new. A reorg that restores the block clears the warning.
fn flag_orphaned_proposal(record: &mut DutyRecord) -> bool {
    let is_news = (record.role, record.outcome) == (DutyRole::Proposer, Outcome::Submitted)
        && record.included.is_none()
        && !is_orphaned_proposal(record);
    if is_news {
        record.warnings.push(Warning::NotCanonical.name().to_owned());
        log_orphaned_proposal(record);
    }
    is_news
}

/// Logs an error for a block that was submitted but is not in the canonical chain.
fn log_orphaned_proposal(record: &DutyRecord) {
    tracing::error!(
        slot = %record.slot, validator = %record.public_key, index = %record.validator_index,
        "proposal lost: the block was submitted but is not in the canonical chain; `capstan duty` shows the timing, then check the relay and the beacon node"
    );
}

#[cfg(test)]
mod tests;
