//! What a committee decided to vote for in its last slots.
//!
//! An aggregate is of the votes that equal the aggregator's own (consensus specification, "Attestation aggregation"). When a block comes close to
//! the votes of its slot, the own beacon node may see another head than the one the committee decided on.
//!
//! A vote that comes after the aggregates of its slot were made is in none of them, and in no block. Aggregates earn nothing and votes do, so
//! aggregators wait a while for the votes of their own committee.

use std::collections::BTreeMap;
use std::time::Duration;

use common::sync::Mutex;
use duty::{SignRequest, SigningObject};
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use types::beacon::AttestationData;
use types::{Root, Slot};

/// Slots that are remembered: aggregates are asked for in the slot of their votes or soon after.
const SLOTS: usize = 8;

/// What was signed in one slot.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct DecidedAttestation {
    /// The attesters' data.
    pub attestation: Option<AttestationData>,
    /// The head of attestations and sync committee messages.
    pub head: Root,
    /// When the beacon nodes had them, or the duty failed. An aggregate that was asked for earlier may lack them.
    pub ended: Option<Instant>,
}

/// The last votes of one committee.
#[derive(Debug, Default)]
pub(crate) struct DecidedAttestations {
    by_slot: Mutex<BTreeMap<Slot, DecidedAttestation>>,
    /// Slots whose votes are on their way to the beacon nodes, and since when.
    in_flight: watch::Sender<BTreeMap<Slot, Instant>>,
}

impl DecidedAttestations {
    /// Notes the decision that is about to be signed.
    pub(crate) fn record(&self, request: &SignRequest) {
        let mut decided = None;
        for task in &request.tasks {
            match task.object {
                SigningObject::Attestation(data) => {
                    decided = Some(DecidedAttestation {
                        attestation: Some(data),
                        head: data.beacon_block_root,
                        ended: None,
                    });
                    break;
                }
                SigningObject::SyncMessage(head) => {
                    decided = Some(DecidedAttestation { attestation: None, head, ended: None });
                }
            }
        }
        let Some(decided) = decided else { return };
        let mut by_slot = self.by_slot.lock();
        by_slot.insert(request.slot, decided);
        while by_slot.len() > SLOTS {
            by_slot.pop_first();
        }
    }

    /// The duty of this slot's votes begins.
    pub(crate) fn begin(&self, slot: Slot) {
        self.in_flight.send_modify(|slots| {
            slots.insert(slot, Instant::now());
            while slots.len() > SLOTS {
                slots.pop_first();
            }
        });
    }

    /// The beacon nodes have the votes of this slot, or will not get any.
    pub(crate) fn end(&self, slot: Slot) {
        if let Some(decided) = self.by_slot.lock().get_mut(&slot) {
            decided.ended.get_or_insert_with(Instant::now);
        }
        self.in_flight.send_if_modified(|slots| slots.remove(&slot).is_some());
    }

    /// Waits until no votes of this slot are under way.
    pub(crate) async fn wait_until_ended(&self, slot: Slot) {
        // It fails when the sender is gone, which is here.
        let _ = self.in_flight.subscribe().wait_for(|slots| !slots.contains_key(&slot)).await;
    }

    /// Waits while the newest votes are under way, until `longest` after they began.
    pub(crate) async fn yield_to_attestations(&self, longest: Duration) {
        let newest = self.in_flight.borrow().last_key_value().map(|(slot, began)| (*slot, began.elapsed()));
        if let Some((slot, age)) = newest
            && let Some(rest) = longest.checked_sub(age)
        {
            // Votes that take longer wait for something else than the processor.
            let _ = timeout(rest, self.wait_until_ended(slot)).await;
        }
    }

    /// What was decided for this slot, if anything was.
    pub(crate) fn get(&self, slot: Slot) -> Option<DecidedAttestation> {
        self.by_slot.lock().get(&slot).copied()
    }

    /// The head that was decided for each of the last slots.
    pub(crate) fn heads(&self) -> Vec<(Slot, Root)> {
        self.by_slot.lock().iter().map(|(slot, decided)| (*slot, decided.head)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    #[tokio::test]
    async fn aggregators_wait_for_votes_that_are_under_way_and_for_no_others() {
        let votes = DecidedAttestations::default();
        assert_eq!(votes.wait_until_ended(Slot(1)).now_or_never(), Some(()), "nobody votes");
        votes.begin(Slot(1));
        assert_eq!(votes.wait_until_ended(Slot(2)).now_or_never(), Some(()));
        assert_eq!(votes.wait_until_ended(Slot(1)).now_or_never(), None);
        let (waited, ()) = tokio::join!(votes.wait_until_ended(Slot(1)), async { votes.end(Slot(1)) });
        assert_eq!(waited, ());
        (1..100).for_each(|slot| votes.begin(Slot(slot)));
        assert_eq!(votes.in_flight.borrow().len(), SLOTS);
    }

    #[tokio::test]
    async fn other_duties_give_way_to_votes_until_they_end_and_for_a_bounded_time() {
        let (votes, hour) = (DecidedAttestations::default(), Duration::from_secs(3_600));
        assert_eq!(votes.yield_to_attestations(hour).now_or_never(), Some(()), "nobody votes");
        votes.begin(Slot(1));
        assert_eq!(votes.yield_to_attestations(hour).now_or_never(), None);
        votes.yield_to_attestations(Duration::from_millis(1)).await;
        assert_eq!(
            votes.yield_to_attestations(Duration::ZERO).now_or_never(),
            Some(()),
            "a stuck vote holds up nobody"
        );
        votes.begin(Slot(2));
        tokio::join!(votes.yield_to_attestations(hour), async { votes.end(Slot(2)) });
    }
}
