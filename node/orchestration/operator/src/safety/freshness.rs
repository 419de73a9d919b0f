//! Checks that our copy of the SSV registry is fresh enough to allow signing attestations and blocks.
//!
//! A validator can move to other operators in any execution block. An operator that misses the move would
//! keep signing alongside the new ones, and two different full signatures for one duty are slashable.
//! Operators that are assigned a validator in epoch `r` start in `r + 2` (`vault::floor`). So an attestation
//! or block is signed only if one of these rules out a removal before the previous epoch:
//!
//! * *The cursor* (the last applied block): the slot starts at most the age limit, by default an epoch, after
//!   it.
//! * *The tip* (later blocks, read but not applied yet): they do not remove the validator, and the slot
//!   starts at most the age limit after the last of them. A reorg may replace them unnoticed, as far back as
//!   the follow distance in slots, so the slot must also be no later than the epoch after that point.
//!
//! Neither detects a removal on another branch. The new operators guard against that
//! ([`crate::safety::handover`]).
//!
//! The same rule holds for aggregates and payload attestations, which would make a moved validator look live.
//!
//! Decision 0044 has the argument. Only block timestamps and duty slots are compared, never this host's
//! clock, so a wrong clock does not weaken the check.

use std::sync::Arc;
use std::time::Duration;

pub use health::{Awaited, RegistryAge};
use registry::{Problem, RegistryStatus, Tip};
use tokio::sync::watch;
use types::{Address, PublicKeyBytes, Slot};

use crate::clock::{SlotClock, slot_of_block};
use crate::safety::handover::HandoverTracker;
use crate::state::fee_recipients::ProposalRecipients;

/// The registry's age limit must exceed the follow distance (how far the registry stays behind the execution
/// head) by at least this many slots. With this margin, our copy of the registry is still fresh enough to
/// allow signing a block after two empty slots.
const MIN_MARGIN_SLOTS: u64 = 3;

/// Returns the slot of the newest block that a beacon node knows.
type HeadSlotSource = Arc<dyn Fn() -> Option<Slot> + Send + Sync>;

/// Checks whether our copy of the SSV registry is fresh enough to allow signing attestations and blocks. With
/// a stale copy, we could keep signing for a validator that has moved to other operators.
#[derive(Clone)]
pub struct RegistryFreshness {
    clock: Arc<SlotClock>,
    registry_status: watch::Receiver<RegistryStatus>,
    limit: Duration,
    head_slot_source: HeadSlotSource,
}

impl RegistryFreshness {
    /// Creates the check that our copy of the SSV registry is fresh. Signing stops when the copy is older
    /// than `limit`, by default one epoch.
    #[must_use]
    pub fn new(
        clock: Arc<SlotClock>,
        registry_status: watch::Receiver<RegistryStatus>,
        limit: Option<Duration>,
    ) -> Self {
        let network = &clock.rules().network;
        let epoch = Duration::from_millis(network.slot_millis().saturating_mul(network.slots_per_epoch()));
        Self { registry_status, limit: limit.unwrap_or(epoch), clock, head_slot_source: Arc::new(|| None) }
    }

    /// Sets the function that returns the slot of the beacon nodes' newest block. It is used only in
    /// diagnostics: if the registry gets no new blocks, it shows whether our execution client has stalled or
    /// no blocks are being proposed.
    #[must_use]
    pub fn with_head_slot_source(self, source: impl Fn() -> Option<Slot> + Send + Sync + 'static) -> Self {
        Self { head_slot_source: Arc::new(source), ..self }
    }

    /// Returns `true` if our copy of the registry is fresh enough to sign this validator's attestation or
    /// block in `slot`.
    #[must_use]
    pub fn is_fresh_for_validator(&self, slot: Slot, validator: &PublicKeyBytes) -> bool {
        let status = self.registry_status.borrow();
        self.freshness_window(&status, |tip| !tip.leaving.contains(validator)).is_fresh_at(slot)
    }

    /// Creates the check that delays signing for validators that moved here from other operators (handovers),
    /// so that the old and new committees never sign at the same time. It is disabled if the administrator
    /// has accepted that risk by setting the registry's age limit above one epoch.
    pub(crate) fn handover_tracker(&self) -> HandoverTracker {
        let epoch_secs = self.slots_to_secs(self.clock.rules().network.slots_per_epoch());
        let registry_status = (self.limit.as_secs() <= epoch_secs).then(|| self.registry_status.clone());
        HandoverTracker::new(Arc::clone(&self.clock), registry_status)
    }

    /// Returns the lookup of whom proposals must pay.
    pub(crate) fn proposal_recipients(&self) -> ProposalRecipients {
        ProposalRecipients { clock: Arc::clone(&self.clock), registry: self.registry_status.clone() }
    }

    /// Returns a lookup of the epoch in which a validator that moved here was removed from its former
    /// operators.
    pub(crate) fn removal_epochs(&self) -> impl Fn(&PublicKeyBytes) -> Option<types::Epoch> {
        let moves = Arc::clone(&self.registry_status.borrow().moves);
        move |validator| self.clock.rules().epoch_at(moves.get(validator)?.removed_time.saturating_mul(1_000))
    }

    /// Returns `true` if our registry has caught up with the other operators: it has read every execution
    /// block that they can have applied by `slot`. Operators apply a block only once it is older than the
    /// follow distance.
    pub(crate) fn has_caught_up(&self, slot: Slot) -> bool {
        let distance = self.clock.rules().network.follow_distance.max(MIN_MARGIN_SLOTS);
        self.age_at_slot(slot).seconds.is_some_and(|seconds| seconds <= self.slots_to_secs(distance))
    }

    /// Returns the timestamp (Unix seconds) of the last execution block that the registry has applied.
    pub(crate) fn applied_block_time(&self) -> Option<u64> {
        self.registry_status.borrow().block_time
    }

    /// Returns the fee recipient changes, as (owner, fee recipient), in execution blocks that the registry
    /// has read but not applied yet.
    pub(crate) fn pending_fee_recipients(&self) -> Vec<(Address, Address)> {
        self.registry_status.borrow().tip.iter().flat_map(|tip| &tip.recipients).copied().collect()
    }

    /// Returns how old our copy of the registry is: the time from the last execution block read to the start
    /// of the current slot.
    #[must_use]
    pub fn age(&self) -> RegistryAge {
        self.age_at_slot(self.clock.slot())
    }

    /// Returns the registry's age at the start of `slot`, and what its sync is waiting for (such as the
    /// execution client).
    fn age_at_slot(&self, slot: Slot) -> RegistryAge {
        let status = self.registry_status.borrow().clone();
        let window = self.freshness_window(&status, |_| true);
        RegistryAge { awaited: self.awaited(&status, window.read), ..window.age_at(slot) }
    }

    /// Returns the time span in which our copy of the registry is fresh enough to allow signing, measured
    /// from the last applied execution block. Newer blocks that are read but not applied yet (the tip) extend
    /// the span if `counts` returns `true` for them.
    fn freshness_window(
        &self,
        status: &RegistryStatus,
        counts: impl FnOnce(&Tip) -> bool,
    ) -> FreshnessWindow<'_> {
        let limit = self.limit.as_secs();
        let by_cursor = FreshnessWindow { clock: &self.clock, read: status.block_time, limit };
        let Some(cursor) = status.block_time else { return by_cursor };
        let Some(tip) = status.tip.as_deref().filter(|tip| counts(tip)) else { return by_cursor };
        let read = cursor.max(tip.block_time);
        let until = cursor.saturating_add(limit).max(self.fresh_until_secs(tip.block_time));
        match until.checked_sub(read) {
            Some(limit) => FreshnessWindow { read: Some(read), limit, ..by_cursor },
            // With a follow distance above one epoch, blocks that are read but not applied may give a signing
            // deadline before their own timestamp. Use the last applied block instead.
            None => by_cursor,
        }
    }

    /// Returns the start (Unix seconds) of the last slot that we may sign for, given that the registry has
    /// read, but not yet applied, an execution block with the timestamp `time`.
    fn fresh_until_secs(&self, time: u64) -> u64 {
        let network = &self.clock.rules().network;
        let limit = self.limit.as_secs();
        let settled = slot_of_block(self.clock.rules(), time).saturating_sub(network.follow_distance);
        let last = network.last_slot(network.epoch_of(settled).next());
        // A registry age limit above one epoch extends the deadline by the excess. With that setting, the
        // administrator accepts that we may still sign when a moved validator's new committee starts.
        let accepted = limit.saturating_sub(self.slots_to_secs(network.slots_per_epoch()));
        time.saturating_add(limit).min(slot_start_secs(&self.clock, last).saturating_add(accepted))
    }

    /// Returns what keeps the registry from being up to date, such as the execution client or storage, for
    /// diagnostics. `read` is the timestamp of the last execution block that it has read.
    fn awaited(&self, status: &RegistryStatus, read: Option<u64>) -> Awaited {
        match &status.problem {
            Some(Problem::Internal { .. }) => return Awaited::Storage,
            Some(
                Problem::Unreachable { .. }
                | Problem::ClientSyncing { .. }
                | Problem::ClientBehind { .. }
                | Problem::Inconsistent { .. }
                | Problem::NotUsable { .. }
                | Problem::Checkpoint { .. },
            ) => return Awaited::Client,
            Some(Problem::Starting | Problem::Syncing | Problem::FromSnapshot) => return Awaited::History,
            Some(Problem::HeadStale { .. }) | None => {}
        }
        let Some(read) = read else { return Awaited::History };
        let distance = self.clock.rules().network.follow_distance;
        if self.slots_to_secs(distance.saturating_add(MIN_MARGIN_SLOTS)) > self.limit.as_secs() {
            return Awaited::Settings;
        }
        if has_unread_blocks(status) {
            return Awaited::Tip;
        }
        match (self.head_slot_source)() {
            Some(head_slot) if head_slot > slot_of_block(self.clock.rules(), read) => Awaited::StalledClient,
            Some(_) => Awaited::Block,
            None => Awaited::BlockOrClient,
        }
    }

    /// Converts a number of slots to seconds, rounding up.
    fn slots_to_secs(&self, slots: u64) -> u64 {
        slots.saturating_mul(self.clock.rules().network.slot_millis()).div_ceil(1_000)
    }
}

/// Returns `true` if the execution client has named a head that the registry has not read yet.
fn has_unread_blocks(status: &RegistryStatus) -> bool {
    let last_read = status.tip_block.or(status.block.map(|block| block.number));
    status.head_block.is_some_and(|head| last_read.is_none_or(|last_read| last_read < head))
}

/// Returns the start of `slot` in Unix seconds, rounded up so that the registry's age is never
/// underestimated.
fn slot_start_secs(clock: &SlotClock, slot: Slot) -> u64 {
    clock.slot_start_ms(slot).div_ceil(1_000)
}

/// The time span in which our copy of the registry is fresh enough to allow signing.
struct FreshnessWindow<'a> {
    clock: &'a SlotClock,
    /// Timestamp of the last execution block that was read, in Unix seconds.
    read: Option<u64>,
    /// A duty may be signed if its slot starts at most this many seconds after the last block that was read.
    limit: u64,
}

impl FreshnessWindow<'_> {
    /// Returns `true` if `slot` starts within the time span in which our copy of the registry is fresh enough
    /// to allow signing.
    fn is_fresh_at(&self, slot: Slot) -> bool {
        !self.age_at(slot).is_too_old()
    }

    /// Returns the registry's age at the start of `slot`, and the maximum age at which signing is allowed.
    fn age_at(&self, slot: Slot) -> RegistryAge {
        let seconds = self.read.map(|read| slot_start_secs(self.clock, slot).saturating_sub(read));
        RegistryAge { seconds, limit_seconds: self.limit, ..RegistryAge::default() }
    }
}

#[cfg(test)]
mod tip_tests;

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    use types::ChainRules;

    const VALIDATOR: PublicKeyBytes = PublicKeyBytes([1; 48]);

    /// Returns a [`RegistryFreshness`] whose registry was read up to the given time, and a sender to change
    /// the registry's status.
    pub(crate) fn registry_synced_to(
        rules: &Arc<ChainRules>,
        block_time: Option<u64>,
    ) -> (watch::Sender<RegistryStatus>, RegistryFreshness) {
        let (sender, registry) = watch::channel(RegistryStatus { block_time, ..RegistryStatus::default() });
        (sender, RegistryFreshness::new(Arc::new(SlotClock::new(Arc::clone(rules))), registry, None))
    }

    /// Even if we miss a validator's removal from our committee, we stop signing before its new operators
    /// start.
    #[test]
    fn nothing_is_signed_for_the_epochs_of_a_validators_next_operators() {
        let rules = crate::committee::tests::chain();
        let per_epoch = rules.network.slots_per_epoch();
        let clock = SlotClock::new(Arc::clone(&rules));
        for removed in 10 * per_epoch..11 * per_epoch {
            // The registry stops one block short of the block that removes the validator.
            let read = clock.slot_start_ms(Slot(removed - 1)) / 1_000;
            let (_registry, freshness) = registry_synced_to(&rules, Some(read));
            let signed = (removed..removed + 3 * per_epoch)
                .filter(|slot| freshness.is_fresh_for_validator(Slot(*slot), &VALIDATOR));
            let last = signed.max().unwrap();
            assert_eq!(last, removed - 1 + per_epoch, "an epoch is used in full");
            assert!(last / per_epoch < removed / per_epoch + 2, "the new operators begin two epochs later");
        }
    }

    #[test]
    fn nothing_is_signed_before_the_contract_was_read_and_again_once_it_is() {
        let rules = crate::committee::tests::chain();
        let (registry, freshness) = registry_synced_to(&rules, None);
        let slot = SlotClock::new(Arc::clone(&rules)).slot();
        assert!(!freshness.is_fresh_for_validator(slot, &VALIDATOR) && freshness.age().is_too_old());
        registry.send_modify(|status| status.block_time = Some(crate::clock::unix_millis() / 1_000));
        assert!(freshness.is_fresh_for_validator(slot, &VALIDATOR) && !freshness.age().is_too_old());
    }

    #[test]
    fn the_limit_can_be_set() {
        let rules = crate::committee::tests::chain();
        let (_registry, freshness) =
            registry_synced_to(&rules, Some(crate::clock::unix_millis() / 1_000 - 300));
        assert!(freshness.age().is_too_old(), "an epoch of the minimal preset has 24 s");
        let longer = RegistryFreshness { limit: Duration::from_secs(400), ..freshness };
        assert!(!longer.age().is_too_old());
    }
}
