//! The attestation data that a committee decided in its last slots, and whether its attestations are
//! submitted.
//!
//! An aggregator aggregates the attestations whose data equal its own (consensus specification, "Attestation
//! aggregation"). If a block arrives near the attestation deadline, our beacon node may have another head
//! than the one that the committee decided, so aggregators use the decided data.
//!
//! An attestation that is published after the aggregates of its slot is in none of them, and so in no block.
//! Attestations earn rewards and aggregates do not, so aggregators wait briefly for their committee's
//! attestations.

use std::collections::BTreeMap;
use std::time::Duration;

use duty::SignRequest;
use duty::runner::SignTask;
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use types::beacon::AttestationData;
use types::{Root, Signable, Slot};

/// Number of slots for which the decided attestation data are kept. Aggregates are requested in the slot of
/// their attestations or soon after.
const MAX_SLOTS: usize = 8;

/// The attestation data and head block that a committee decided in one slot.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DecidedAttestation {
    /// The decided attestation data, or `None` if the duty had only sync committee messages.
    pub attestation: Option<AttestationData>,
    /// The head block root in the attestations and sync committee messages.
    pub head: Root,
    /// When the committee's attestations were submitted, or their duty ended. An aggregate that was requested
    /// before this time may not include them.
    pub ended: Option<Instant>,
}

/// One committee's recently decided attestations, and the slots whose attestations are still in progress.
#[derive(Debug, Default)]
pub(crate) struct DecidedAttestations {
    by_slot: Mutex<BTreeMap<Slot, DecidedAttestation>>,
    /// The slots whose attestations have not been submitted yet, each with the time at which its duty began.
    in_flight: watch::Sender<BTreeMap<Slot, Instant>>,
}

impl DecidedAttestations {
    /// Stores the attestation data and head block that the committee decided, taking them from its signing
    /// request.
    pub(crate) fn record(&self, request: &SignRequest) {
        let is_attestation = |task: &&SignTask| matches!(task.object, Signable::Attestation(_));
        let Some(task) = request.tasks.iter().find(is_attestation).or(request.tasks.last()) else { return };
        let Some(head) = task.object.head_block_root() else { return };
        let attestation = if let Signable::Attestation(data) = task.object { Some(data) } else { None };
        let mut by_slot = self.by_slot.lock();
        by_slot.insert(request.slot, DecidedAttestation { attestation, head, ended: None });
        while by_slot.len() > MAX_SLOTS {
            by_slot.pop_first();
        }
    }

    /// Marks the attestations of `slot` as in progress.
    pub(crate) fn mark_in_progress(&self, slot: Slot) {
        self.in_flight.send_modify(|slots| {
            slots.insert(slot, Instant::now());
            while slots.len() > MAX_SLOTS {
                slots.pop_first();
            }
        });
    }

    /// Marks the attestations of `slot` as finished: they were submitted, or their duty has ended.
    pub(crate) fn mark_finished(&self, slot: Slot) {
        if let Some(decided) = self.by_slot.lock().get_mut(&slot) {
            decided.ended.get_or_insert_with(Instant::now);
        }
        self.in_flight.send_if_modified(|slots| slots.remove(&slot).is_some());
    }

    /// Waits until the attestations of `slot` are no longer in progress.
    pub(crate) async fn wait_until_finished(&self, slot: Slot) {
        // `wait_for` fails only if the sender is dropped, and `self` holds the sender.
        let _ = self.in_flight.subscribe().wait_for(|slots| !slots.contains_key(&slot)).await;
    }

    /// Delays the caller while the newest slot's attestations are in progress, so that they get the CPU
    /// first. The wait ends at most `max_wait` after their duty began.
    pub(crate) async fn yield_to_attestations(&self, max_wait: Duration) {
        let newest = self.in_flight.borrow().last_key_value().map(|(slot, began)| (*slot, began.elapsed()));
        if let Some((slot, age)) = newest
            && let Some(rest) = max_wait.checked_sub(age)
        {
            // Stop waiting for the attestations after `max_wait`. If they take longer, the cause is not a
            // busy CPU, so pausing other work would not speed them up.
            let _ = timeout(rest, self.wait_until_finished(slot)).await;
        }
    }

    /// Returns what the committee decided in `slot`, if it decided and the slot is still remembered.
    pub(crate) fn get(&self, slot: Slot) -> Option<DecidedAttestation> {
        self.by_slot.lock().get(&slot).copied()
    }

    /// Returns the head block root that the committee decided in each of its recent slots.
    pub(crate) fn decided_head_roots(&self) -> Vec<(Slot, Root)> {
        self.by_slot.lock().iter().map(|(slot, decided)| (*slot, decided.head)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[tokio::test]
    async fn aggregators_wait_for_attestations_in_progress_and_for_no_others() {
        let votes = DecidedAttestations::default();
        assert_eq!(votes.wait_until_finished(Slot(1)).now_or_never(), Some(()), "nobody votes");
        votes.mark_in_progress(Slot(1));
        assert_eq!(votes.wait_until_finished(Slot(2)).now_or_never(), Some(()));
        assert_eq!(votes.wait_until_finished(Slot(1)).now_or_never(), None);
        let (waited, ()) =
            tokio::join!(votes.wait_until_finished(Slot(1)), async { votes.mark_finished(Slot(1)) });
        assert_eq!(waited, ());
        (1..100).for_each(|slot| votes.mark_in_progress(Slot(slot)));
        assert_eq!(votes.in_flight.borrow().len(), MAX_SLOTS);
    }

    #[tokio::test]
    async fn other_duties_yield_to_attestations_until_they_end_and_for_a_bounded_time() {
        let (votes, hour) = (DecidedAttestations::default(), Duration::from_secs(3_600));
        assert_eq!(votes.yield_to_attestations(hour).now_or_never(), Some(()), "nobody votes");
        votes.mark_in_progress(Slot(1));
        assert_eq!(votes.yield_to_attestations(hour).now_or_never(), None);
        votes.yield_to_attestations(Duration::from_millis(1)).await;
        assert_eq!(
            votes.yield_to_attestations(Duration::ZERO).now_or_never(),
            Some(()),
            "a stuck vote holds up nobody"
        );
        votes.mark_in_progress(Slot(2));
        tokio::join!(votes.yield_to_attestations(hour), async { votes.mark_finished(Slot(2)) });
    }
}
