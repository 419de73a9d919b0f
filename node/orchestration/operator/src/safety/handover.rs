//! Decides when a validator that moved here from other operators may start signing.
//!
//! Its previous operators stop when they see the removal ([`crate::safety::freshness`]). In a chain split
//! they may follow a branch that never includes it. They cannot notice that: to them it is a chain with few
//! blocks, on which they must keep signing. So the new operators wait until there is no sign of another
//! branch:
//!
//! * *Our branch has a block in nearly every slot* since the removal. Proposers on another branch would leave
//!   empty slots on ours.
//! * *Our branch justifies epochs.* Two branches cannot both justify the same epoch. A recent source also
//!   keeps our attestation from surrounding one of theirs.
//! * *Neither condition failed in this epoch or the previous one,* so that one lucky count does not end the
//!   wait. Up to four empty slots do not count as a failure.
//!
//! The first recorded attestation ends the wait permanently. Decision 0044 has the argument and its premises,
//! and `node/tools/models` checks it.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use registry::{Move, RegistryStatus};
use tokio::sync::watch;
use types::rules::NetworkRules;
use types::{Epoch, PublicKeyBytes, Slot};
use vault::SignerId;

use crate::clock::{SlotClock, slot_of_block};

/// A validator that moved here from other operators restarts its waiting period if many slots are empty,
/// which suggests a chain split. Up to this many empty slots never cause a restart.
const FREE_EMPTY_SLOTS: u64 = 4;
/// Length, in slots, of the window in which empty slots are counted to detect a chain split. If 20% of the
/// stake is on another branch, about 20% of our slots are empty, but a shorter window could miss that by
/// chance.
const COUNTED_SLOTS: u64 = 128;
/// The window in which empty slots are counted slides forward in steps of at least this many slots.
const STEP_SLOTS: u64 = 32;
/// For this many epochs after a validator leaves its old operators, it may start signing here only if few
/// slots are empty, since many would suggest a chain split. Later it only needs a justified epoch after its
/// removal. Without this cutoff it could never start on a testnet that always has many empty slots.
const WATCHED_EPOCHS: u64 = 256;

/// The number and slot of an execution block.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct BlockPosition {
    /// Its number.
    pub number: u64,
    /// Its slot.
    pub slot: Slot,
}

/// The handover of one validator from other operators to us: decides when it may start signing here without
/// overlapping with its old committee. The decision is updated only when the validator has a duty.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Handover {
    removed: Epoch,
    /// The first epoch in which the validator may sign.
    from: Epoch,
    /// Start points of the sliding window in which empty slots are counted: the current one first, then the
    /// upcoming ones.
    starts: VecDeque<BlockPosition>,
}

impl Handover {
    /// Starts the wait of a validator that was removed from its previous operators in the block `removed`,
    /// and registered with us in the slot `registered`.
    #[must_use]
    pub fn new(network: &NetworkRules, removed: BlockPosition, registered: Slot) -> Self {
        let from = network.epoch_of(registered).saturating_add(2);
        Self { removed: network.epoch_of(removed.slot), from, starts: VecDeque::from([removed]) }
    }

    /// Returns `true` if the moved validator may sign in `slot`: an attestation with this `source` epoch, or
    /// a block if `source` is `None`. `newest` is the latest execution block that the registry has read.
    pub fn may_sign(
        &mut self,
        network: &NetworkRules,
        slot: Slot,
        source: Option<Epoch>,
        newest: BlockPosition,
    ) -> bool {
        let epoch = network.epoch_of(slot);
        match self.judge_branch(network, slot, source, newest) {
            Branch::Only => epoch >= self.from,
            Branch::InDoubt => false,
            Branch::MayHaveRival => {
                // Restart the moved validator's two-epoch waiting period. Count it from the current epoch,
                // but at most from one epoch after the newest block, so that a fast clock does not prolong
                // the wait.
                let now = epoch.min(network.epoch_of(newest.slot).next());
                self.from = self.from.max(now.saturating_add(2));
                false
            }
        }
    }

    /// Looks for signs of another branch: empty slots, and a `source` that lags.
    fn judge_branch(
        &mut self,
        network: &NetworkRules,
        slot: Slot,
        source: Option<Epoch>,
        newest: BlockPosition,
    ) -> Branch {
        let epoch = network.epoch_of(slot);
        if epoch >= self.removed.saturating_add(WATCHED_EPOCHS) {
            let is_after_removal = source.is_none_or(|source| source > self.removed);
            return if is_after_removal { Branch::Only } else { Branch::MayHaveRival };
        }
        let start = self.advance_window(newest);
        // Slots after the newest block that we have read also count as empty. The most recent ones (within
        // the execution follow distance) are left out, because they may have blocks that we have not read
        // yet.
        let end = newest.slot.max(slot.saturating_sub(network.follow_distance.saturating_add(1)));
        let slots = end.get().saturating_sub(start.slot.get());
        let blocks = newest.number.saturating_sub(start.number);
        let empty = slots.saturating_sub(blocks);
        let one_in = network.slots_per_empty();
        let has_few_empty_slots = empty <= FREE_EMPTY_SLOTS.max(slots / one_in);
        let is_recent = source.is_none_or(|source| source.saturating_add(2) >= epoch);
        if !has_few_empty_slots || !is_recent {
            return Branch::MayHaveRival;
        }
        // Testnets with short epochs are exempt, because there a single empty slot could exceed the limit.
        let is_in_doubt = empty > slots / one_in && network.slots_per_epoch() > one_in;
        if is_in_doubt { Branch::InDoubt } else { Branch::Only }
    }

    /// Advances the sliding window in which empty slots are counted, and returns the block at its start.
    fn advance_window(&mut self, newest: BlockPosition) -> BlockPosition {
        let lies_back = |block: &BlockPosition, slots| block.slot.saturating_add(slots) <= newest.slot;
        if self.starts.back().is_none_or(|last| lies_back(last, STEP_SLOTS)) {
            self.starts.push_back(newest);
        }
        while self.starts.get(1).is_some_and(|second| lies_back(second, COUNTED_SLOTS)) {
            self.starts.pop_front();
        }
        self.starts.front().copied().unwrap_or(newest)
    }
}

/// What our branch of the chain shows of others.
enum Branch {
    /// There is no sign of another branch.
    Only,
    /// The proportion of empty slots is above the limit, but there are at most [`FREE_EMPTY_SLOTS`] of them.
    /// That postpones signing, and does not restart the waiting period.
    InDoubt,
    /// The beacon chain may have split.
    MayHaveRival,
}

/// Whether a validator that moved here from other operators still has to wait before it signs.
enum HandoverWait {
    Waiting { handover: Handover, is_held: bool },
    Over,
}

/// The waiting state of each validator that moved here from other operators.
///
/// **Bound**: one entry for each move that the registry lists.
#[derive(Default)]
struct MovedValidators {
    /// The validators that moved here from other operators, as the registry listed them when `waits` was
    /// last updated.
    moves: Arc<BTreeMap<PublicKeyBytes, Move>>,
    waits: BTreeMap<PublicKeyBytes, HandoverWait>,
    /// Whether we have logged the warning that validators moved from other operators cannot sign yet.
    is_logged: bool,
}

impl MovedValidators {
    /// Drops the waiting state of validators that have left this operator, or have moved again, since the
    /// last call.
    fn drop_stale_handovers(&mut self, moves: &Arc<BTreeMap<PublicKeyBytes, Move>>) {
        if !Arc::ptr_eq(&self.moves, moves) {
            let before = std::mem::replace(&mut self.moves, Arc::clone(moves));
            let is_same_move = |validator: &PublicKeyBytes| before.get(validator) == moves.get(validator);
            self.waits.retain(|validator, _| is_same_move(validator));
        }
    }

    /// Returns the states of the validators that moved here from other operators and were not yet allowed to
    /// sign their last duty.
    fn pending_handovers(&self) -> impl Iterator<Item = &HandoverWait> {
        self.waits.values().filter(|wait| matches!(wait, HandoverWait::Waiting { is_held: true, .. }))
    }

    /// Logs a warning when validators that moved here from other operators start having to wait before they
    /// sign, and a notice when none is waiting any more.
    fn log_wait_change(&mut self, validator: PublicKeyBytes, is_held: bool) {
        if is_held && !self.is_logged {
            self.is_logged = true;
            tracing::warn!(%validator, "{}", health::MOVED_WAIT);
        } else if !is_held && self.is_logged && self.pending_handovers().next().is_none() {
            self.is_logged = false;
            tracing::info!("moved validators no longer wait for the chain");
        }
    }
}

/// Tracks the handovers of all validators that moved here from other operators, and decides when each may
/// start signing. Clones share the state.
#[derive(Clone)]
pub(crate) struct HandoverTracker {
    clock: Arc<SlotClock>,
    /// The registry's status, which lists the validators that moved here from other operators. `None` if they
    /// need not wait before signing: by setting `safety.registry_max_age_s` above one epoch, the
    /// administrator accepts that their old and new committees may sign at the same time.
    registry_status: Option<watch::Receiver<RegistryStatus>>,
    moved_validators: Arc<Mutex<MovedValidators>>,
}

impl HandoverTracker {
    pub(crate) fn new(
        clock: Arc<SlotClock>,
        registry_status: Option<watch::Receiver<RegistryStatus>>,
    ) -> Self {
        Self { clock, registry_status, moved_validators: Arc::default() }
    }

    /// Returns `true` if the validator may sign in `slot`: it did not move here from other operators, or its
    /// wait is over.
    ///
    /// `last_target` returns the target epoch of the share's latest recorded attestation. Once the share has
    /// attested after the move, it never waits again.
    pub(crate) fn may_sign(
        &self,
        signer: &SignerId,
        slot: Slot,
        source: Option<Epoch>,
        last_target: impl FnOnce(&PublicKeyBytes) -> Option<Epoch>,
    ) -> bool {
        let Some(registry_status) = &self.registry_status else { return true };
        let status = registry_status.borrow();
        let Some(moved) = status.moves.get(&signer.validator).copied() else { return true };
        let Some(newest) = self.newest_read_block(&status) else { return false };
        let moves = Arc::clone(&status.moves);
        // While the status is borrowed, the registry cannot publish the next.
        drop(status);
        let network = &self.clock.rules().network;
        let registered = slot_of_block(self.clock.rules(), moved.registered_time);
        let begins = network.epoch_of(registered).saturating_add(2);
        let mut moved_validators = self.moved_validators.lock();
        moved_validators.drop_stale_handovers(&moves);
        let wait = moved_validators.waits.entry(signer.validator).or_insert_with(|| {
            let slot = slot_of_block(self.clock.rules(), moved.removed_time);
            let removed = BlockPosition { number: moved.removed_block, slot };
            HandoverWait::Waiting { handover: Handover::new(network, removed, registered), is_held: false }
        });
        let HandoverWait::Waiting { handover, is_held } = wait else { return true };
        let is_allowed = handover.may_sign(network, slot, source, newest);
        // A moved validator never has to wait again once we have signed an attestation for it. Check that in
        // the slashing protection database: an earlier `true` from this function is no proof, because another
        // check may have refused that attestation afterwards.
        if !is_allowed && has_attested_since(last_target(&signer.share), begins) {
            *wait = HandoverWait::Over;
            moved_validators.log_wait_change(signer.validator, false);
            return true;
        }
        // Every newly registered validator, moved or not, waits until the epoch `begins` before it signs.
        // That wait is normal, so report a delay caused by the move only from that epoch on.
        let is_waiting = !is_allowed && network.epoch_of(slot) >= begins;
        *is_held = is_waiting;
        moved_validators.log_wait_change(signer.validator, is_waiting);
        is_allowed
    }

    /// Returns the number of validators that moved here and were not allowed to sign their last duty, because
    /// they are still waiting.
    pub(crate) fn waiting_count(&self) -> usize {
        let Some(registry_status) = &self.registry_status else { return 0 };
        let moves = Arc::clone(&registry_status.borrow().moves);
        let mut moved_validators = self.moved_validators.lock();
        moved_validators.drop_stale_handovers(&moves);
        moved_validators.pending_handovers().count()
    }

    /// Returns the newest execution block that the registry has read, applied or not.
    fn newest_read_block(&self, status: &RegistryStatus) -> Option<BlockPosition> {
        let applied = self.position(status.block.map(|block| block.number), status.block_time);
        let tip = self.position(status.tip_block, status.tip.as_ref().map(|tip| tip.block_time));
        [applied, tip].into_iter().flatten().max_by_key(|block| (block.number, block.slot))
    }

    /// Returns the position of an execution block, if both its number and its timestamp are known.
    fn position(&self, number: Option<u64>, time: Option<u64>) -> Option<BlockPosition> {
        Some(BlockPosition { number: number?, slot: slot_of_block(self.clock.rules(), time?) })
    }
}

/// Returns `true` if a share whose last recorded attestation has `last_target` has attested in `epoch` or
/// later. One without a record has not.
fn has_attested_since(last_target: Option<Epoch>, epoch: Epoch) -> bool {
    last_target.is_some_and(|target| target >= epoch)
}

#[cfg(test)]
mod tests;
