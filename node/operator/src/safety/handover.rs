//! When a validator that came from other operators may begin to sign here.
//!
//! Its former operators stop when they read the removal ([`crate::safety::freshness`]). In a chain split they may follow a branch that never has
//! it. They cannot notice: to them that branch is a chain with few blocks, on which they must go on. So it is for the new operators to wait
//! until there is no sign of another branch:
//!
//! * *Ours has nearly every block* since the removal. The proposers of another branch leave empty slots on this one.
//! * *Ours justifies.* Two branches cannot both do so in one epoch. A recent source also keeps our attestation from surrounding one of theirs.
//! * *Neither was lacking in this epoch or the last,* so that one lucky count does not end a wait that has begun. Up to four empty slots are no lack.
//!
//! The first recorded attestation ends the wait for good. Decision 0044 has the argument and its premises, and `node/models` checks it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use registry::{Move, RegistryStatus};
use tokio::sync::watch;
use types::rules::NetworkRules;
use types::{Epoch, PublicKeyBytes, Slot};
use vault::Signer;

use crate::clock::SlotClock;

/// A chain that is whole has at most one empty slot in so many. Mainnet has one in a hundred.
const ONE_IN: u64 = 16;
/// So many empty slots do not prolong the wait, however short the stretch.
const FEW_EMPTY: u64 = 4;
/// Slots over which blocks are counted. Over fewer, a branch with four fifths of the stake would now and then look whole.
const COUNTED_SLOTS: u64 = 128;
/// Slots between two blocks from which a count may begin.
const STEP_SLOTS: u64 = 32;
/// Epochs after the removal from which it need only be justified: on some test networks there are always more empty slots.
const WATCHED_EPOCHS: u64 = 256;

/// An execution block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BlockAt {
    /// Its number.
    pub number: u64,
    /// Its slot.
    pub slot: Slot,
}

/// The wait of one validator. It is asked at each duty, and learns of the chain only then.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Handover {
    removed: Epoch,
    /// Nothing is signed before this epoch.
    from: Epoch,
    /// Blocks of our branch, oldest first. The count begins at the first.
    starts: VecDeque<BlockAt>,
}

impl Handover {
    /// For a validator that left other operators in the block `removed`, and came to us in the slot `registered`.
    #[must_use]
    pub fn new(network: &NetworkRules, removed: BlockAt, registered: Slot) -> Self {
        let from = network.epoch_of(registered).saturating_add(2);
        Self { removed: network.epoch_of(removed.slot), from, starts: VecDeque::from([removed]) }
    }

    /// Whether a duty of this slot may be signed: an attestation with this `source`, or else a block. `newest` is the last block that was read.
    pub fn allows(
        &mut self,
        network: &NetworkRules,
        slot: Slot,
        source: Option<Epoch>,
        newest: BlockAt,
    ) -> bool {
        let epoch = network.epoch_of(slot);
        let (is_only_branch, is_in_doubt) = if epoch < self.removed.saturating_add(WATCHED_EPOCHS) {
            let (slots, empty) = self.count(network, slot, newest);
            let is_recent = source.is_none_or(|source| source.saturating_add(2) >= epoch);
            // In epochs of a test network's length, the first count would forgive no empty slot at all.
            let is_in_doubt = empty > slots / ONE_IN && network.slots_per_epoch() > ONE_IN;
            (empty <= FEW_EMPTY.max(slots / ONE_IN) && is_recent, is_in_doubt)
        } else {
            (source.is_none_or(|source| source > self.removed), false)
        };
        if !is_only_branch {
            // A clock that is ahead must not prolong the wait.
            let now = epoch.min(network.epoch_of(newest.slot).next());
            self.from = self.from.max(now.saturating_add(2));
        }
        is_only_branch && !is_in_doubt && epoch >= self.from
    }

    /// The slots that are counted, and how many of them are empty.
    fn count(&mut self, network: &NetworkRules, slot: Slot, newest: BlockAt) -> (u64, u64) {
        let lies_back = |block: &BlockAt, slots| block.slot.saturating_add(slots) <= newest.slot;
        if self.starts.back().is_none_or(|last| lies_back(last, STEP_SLOTS)) {
            self.starts.push_back(newest);
        }
        while self.starts.get(1).is_some_and(|second| lies_back(second, COUNTED_SLOTS)) {
            self.starts.pop_front();
        }
        let start = self.starts.front().unwrap_or(&newest);
        // The slots after the newest block are empty too, but for those whose blocks may not be read yet.
        let end = newest.slot.max(slot.saturating_sub(network.follow_distance.saturating_add(1)));
        let slots = end.get().saturating_sub(start.slot.get());
        (slots, slots.saturating_sub(newest.number.saturating_sub(start.number)))
    }
}

enum Stage {
    Waiting { handover: Handover, is_held: bool },
    Over,
}

/// **Bound**: an entry for each of the registry's moves.
#[derive(Default)]
struct Book {
    /// Those that the entries were last compared with.
    moves: Arc<BTreeMap<PublicKeyBytes, Move>>,
    stages: BTreeMap<PublicKeyBytes, Stage>,
    /// The log has told that validators wait.
    is_told: bool,
}

impl Book {
    /// Forgets the validators that have left, or moved anew.
    fn follow(&mut self, moves: &Arc<BTreeMap<PublicKeyBytes, Move>>) {
        if !Arc::ptr_eq(&self.moves, moves) {
            let before = std::mem::replace(&mut self.moves, Arc::clone(moves));
            self.stages.retain(|validator, _| before.get(validator) == moves.get(validator));
        }
    }

    fn held(&self) -> impl Iterator<Item = &Stage> {
        self.stages.values().filter(|stage| matches!(stage, Stage::Waiting { is_held: true, .. }))
    }

    fn tell(&mut self, validator: PublicKeyBytes, is_held: bool) {
        if is_held && !self.is_told {
            self.is_told = true;
            tracing::warn!(%validator, "{}", health::MOVED_WAIT);
        } else if !is_held && self.is_told && self.held().next().is_none() {
            self.is_told = false;
            tracing::info!("moved validators no longer wait for the chain");
        }
    }
}

/// The waits of all validators. Clones share them.
#[derive(Clone)]
pub(crate) struct Handovers {
    clock: Arc<SlotClock>,
    /// `None` where the operator has accepted an overlap with other committees.
    registry: Option<watch::Receiver<RegistryStatus>>,
    book: Arc<Mutex<Book>>,
}

impl Handovers {
    pub(crate) fn new(clock: Arc<SlotClock>, registry: Option<watch::Receiver<RegistryStatus>>) -> Self {
        Self { clock, registry, book: Arc::default() }
    }

    /// As [`Handover::allows`], for any validator. `last_target` tells the share's latest recorded attestation, which ends the wait.
    pub(crate) fn allow(
        &self,
        signer: &Signer,
        (slot, source): (Slot, Option<Epoch>),
        last_target: impl FnOnce(&PublicKeyBytes) -> Option<Epoch>,
    ) -> bool {
        let Some(registry) = &self.registry else { return true };
        let (moves, moved, newest) = {
            let status = registry.borrow();
            let Some(moved) = status.moves.get(&signer.validator).copied() else { return true };
            (Arc::clone(&status.moves), moved, self.newest(&status))
        };
        let Some(newest) = newest else { return false };
        let (network, registered) = (&self.clock.rules().network, self.slot_of(moved.registered_time));
        let begins = network.epoch_of(registered).saturating_add(2);
        let mut book = self.lock();
        book.follow(&moves);
        let stage = book.stages.entry(signer.validator).or_insert_with(|| {
            let removed = BlockAt { number: moved.removed_block, slot: self.slot_of(moved.removed_time) };
            Stage::Waiting { handover: Handover::new(network, removed, registered), is_held: false }
        });
        let Stage::Waiting { handover, is_held } = stage else { return true };
        let is_allowed = handover.allows(network, slot, source, newest);
        // Only the history knows: another guard, or the vault, may have refused what was allowed here.
        if !is_allowed && last_target(&signer.share) >= Some(begins) {
            *stage = Stage::Over;
            book.tell(signer.validator, false);
            return true;
        }
        // Until `begins` every registered validator waits.
        let is_waiting = !is_allowed && network.epoch_of(slot) >= begins;
        *is_held = is_waiting;
        book.tell(signer.validator, is_waiting);
        is_allowed
    }

    /// How many validators were kept from their last duty.
    pub(crate) fn held(&self) -> usize {
        let Some(registry) = &self.registry else { return 0 };
        let moves = Arc::clone(&registry.borrow().moves);
        let mut book = self.lock();
        book.follow(&moves);
        book.held().count()
    }

    fn newest(&self, status: &RegistryStatus) -> Option<BlockAt> {
        let tip = status.tip_block.zip(status.tip.as_ref().map(|tip| tip.block_time));
        let (number, time) = tip.max(status.block.map(|block| block.number).zip(status.block_time))?;
        Some(BlockAt { number, slot: self.slot_of(time) })
    }

    fn slot_of(&self, time: u64) -> Slot {
        self.clock.rules().slot_at(time.saturating_mul(1_000)).unwrap_or(Slot(0))
    }

    // Nothing under the lock panics half-way.
    fn lock(&self) -> MutexGuard<'_, Book> {
        self.book.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
