//! Which slots are this machine's.

use std::pin::Pin;
use std::sync::{Arc, Mutex};

use types::{CommitteeId, OperatorId, RunnerRole, Slot, Thresholds};

use crate::safety::lease::{ClaimedSlots, Lease, SlotClaim};

#[derive(Default)]
pub(in crate::safety) struct Group {
    pub is_held: Mutex<bool>,
    last_claim: Mutex<Option<SlotClaim>>,
    heard: Mutex<Vec<Slot>>,
}

impl Lease for Group {
    fn is_held(&self) -> bool {
        *self.is_held.lock().unwrap()
    }

    fn last_claim(&self) -> Option<SlotClaim> {
        *self.last_claim.lock().unwrap()
    }

    /// Where this machine does not get the slot, another has it.
    fn claim(&self, claim: SlotClaim) -> Pin<Box<dyn Future<Output = bool> + Send + '_>> {
        *self.last_claim.lock().unwrap() = Some(claim);
        Box::pin(std::future::ready(self.is_held()))
    }

    fn tick(&self) {}

    fn heard_committee(&self, slot: Slot) {
        self.heard.lock().unwrap().push(slot);
    }

    fn on_duplicate_instance(&self) {}
}

fn claim(slot: u64) -> SlotClaim {
    SlotClaim { slot: Slot(slot), is_alone: true, cleared: None }
}

/// A machine that had slots 10 to 12, and has lost the lease to one that has claimed slot 14.
async fn former_holder() -> (Arc<Group>, ClaimedSlots) {
    let group = Arc::new(Group::default());
    let own = ClaimedSlots::new(Arc::clone(&group) as _);
    for (slot, is_held) in [(10, true), (11, true), (12, true), (14, false)] {
        *group.is_held.lock().unwrap() = is_held;
        assert_eq!(own.try_claim_slot(claim(slot)).await, is_held);
    }
    (group, own)
}

#[tokio::test]
async fn a_machine_needs_messages_of_its_own_slots_and_of_those_that_may_become_its_own() {
    let (group, own) = former_holder().await;
    assert_eq!([12, 13, 14, 15].map(|slot| own.needs_messages_for(Slot(slot))), [true, false, false, true]);
    *group.is_held.lock().unwrap() = true;
    assert!(own.needs_messages_for(Slot(13)));
}

#[tokio::test]
async fn only_committee_duties_of_own_slots_after_those_of_earlier_holders_are_exclusive() {
    let (_, own) = former_holder().await;
    own.set_last_consensus_slot(Some(Slot(11)));
    let exclusive = [10, 11, 12, 14].map(|slot| own.is_sole_sender(RunnerRole::Committee, Slot(slot)));
    assert_eq!(exclusive, [false, false, true, false]);
    assert!(!own.is_sole_sender(RunnerRole::Proposer, Slot(12)));
}

#[tokio::test]
async fn a_group_is_not_alone_if_a_newcomer_has_asked_since_its_claim() {
    let (_, own) = former_holder().await;
    own.record_duplicate_probe(Slot(14));
    assert_eq!([13, 14, 15].map(|slot| own.can_skip_duplicate_search(claim(slot))), [false, false, true]);
    assert!(!own.can_skip_duplicate_search(SlotClaim { is_alone: false, ..claim(15) }));
}

#[tokio::test]
async fn a_committee_duty_is_reported_once_and_from_more_operators_of_one_committee_than_may_lie() {
    let (group, own) = former_holder().await;
    let heard = |committee, operator, slot| {
        let signers = [OperatorId(operator)].into_iter();
        own.record_committee_message(
            CommitteeId([committee; 32]),
            Thresholds::of_size(4),
            signers,
            Slot(slot),
        );
        std::mem::take(&mut *group.heard.lock().unwrap())
    };
    assert_eq!([heard(1, 2, 20), heard(1, 2, 20), heard(2, 3, 22)], [[]; 3]);
    assert_eq!(heard(1, 3, 20), [Slot(20)]);
    assert_eq!([heard(1, 2, 20), heard(1, 4, 20)], [[]; 2]);
    assert_eq!(heard(2, 4, 22), [Slot(22)], "who spoke early is remembered");
}
