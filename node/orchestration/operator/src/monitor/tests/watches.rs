//! What counts in the watch of quorums and of results.

use std::sync::Arc;

use duty::FailureReason;
use types::{Address, CommitteeId, OperatorId, Slot};

use crate::monitor::quorum_watch::QuorumMonitor;
use crate::monitor::results::{DutyFailure, OutcomeTracker};
use crate::state::directory::{Committee, RegistrySnapshot};

/// That of [`RegistrySnapshot::with_fee_recipient`].
pub(crate) const COMMITTEE: CommitteeId = CommitteeId([3; 32]);

/// Operator 1 of four, with one validator.
pub(crate) fn directory() -> RegistrySnapshot {
    let (members, keys) = ((1..=4).map(OperatorId).collect(), Arc::new(qbft::CommitteeKeys::new(Vec::new())));
    let committee = Committee { id: COMMITTEE, members, keys, validators: 1, ours: true };
    let mut directory = RegistrySnapshot {
        operator: Some(OperatorId(1)),
        ..RegistrySnapshot::with_fee_recipient(Address::ZERO)
    };
    directory.committees.insert(COMMITTEE, Arc::new(committee));
    directory
}

#[test]
fn two_duties_of_one_slot_are_one_chance_to_be_heard() {
    let watch = QuorumMonitor::default();
    (0..2).for_each(|_| watch.record_duty(COMMITTEE, Slot(10)));
    assert!(watch.check_health(&directory(), Slot(30), |_| true, |_, _| false)[&COMMITTEE].silent.is_empty());
}

#[test]
fn a_message_is_early_from_two_slots_ahead_on() {
    let watch = QuorumMonitor::default();
    watch.record_duty(COMMITTEE, Slot(10));
    assert_eq!(
        [11, 12].map(|slot| watch.is_new_future_slot(COMMITTEE, OperatorId(2), Slot(slot), Slot(10))),
        [false, true]
    );
}

#[test]
fn operators_that_were_heard_in_time_only_before_the_last_duty_show_that_the_clock_is_behind() {
    let (watch, others) = (QuorumMonitor::default(), [2, 3].map(OperatorId));
    watch.record_duty(COMMITTEE, Slot(5));
    watch.mark_seen(COMMITTEE, &others, Slot(5));
    watch.record_duty(COMMITTEE, Slot(10));
    others.into_iter().for_each(|operator| watch.record_future_slot(COMMITTEE, operator, Slot(17)));
    assert_eq!(watch.peer_slot_if_ahead(&directory(), Slot(12), |_| true), Some(Slot(17)));
    assert_eq!(watch.peer_slot_if_ahead(&directory(), Slot(12), |_| false), None);
}

#[test]
fn of_two_own_failures_of_a_duty_the_first_is_its_cause() {
    let (watch, causes) =
        (OutcomeTracker::default(), [FailureReason::NoAttestationData, FailureReason::OwnValueRefused]);
    for slot in [100, 101] {
        causes
            .into_iter()
            .for_each(|cause| watch.record(Slot(slot), COMMITTEE, Some(DutyFailure::own_fault(cause))));
    }
    assert_eq!(watch.summarise(Slot(102), 32).reason, Some(causes[0]));
}
