//! A node speaks once for a slot, also after a restart.

use types::{CommitteeId, RunnerRole, Slot};

use super::open;
use crate::ConsensusStart;

const ONE: (CommitteeId, RunnerRole) = (CommitteeId([1; 32]), RunnerRole::Committee);
const TWO: (CommitteeId, RunnerRole) = (CommitteeId([2; 32]), RunnerRole::Committee);
const OTHER_ROLE: (CommitteeId, RunnerRole) = (CommitteeId([1; 32]), RunnerRole::Proposer);

#[test]
fn a_slot_begins_once_per_committee_and_role() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    let before = vault.history_version().generation;
    assert_eq!(
        vault.begin_consensus(&[ONE, TWO], Slot(5)).unwrap(),
        [ConsensusStart::Started, ConsensusStart::Started]
    );
    assert_eq!(vault.history_version().generation.0, before.0 + 1, "one commit for all committees of a slot");
    let spoken = ConsensusStart::AlreadyStarted { last: Slot(5) };
    assert_eq!(vault.begin_consensus(&[ONE], Slot(5)).unwrap(), [spoken]);
    assert_eq!(
        vault.begin_consensus(&[OTHER_ROLE, ONE], Slot(4)).unwrap(),
        [ConsensusStart::Started, spoken]
    );
    assert_eq!(vault.begin_consensus(&[ONE], Slot(6)).unwrap(), [ConsensusStart::Started]);
}

#[test]
fn the_last_slot_of_all_committees_is_known_after_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    assert_eq!(vault.last_consensus_slot().unwrap(), None);
    vault.begin_consensus(&[ONE], Slot(9)).unwrap();
    vault.begin_consensus(&[TWO], Slot(7)).unwrap();
    drop(vault);
    let vault = open(folder.path());
    assert_eq!(vault.last_consensus_slot().unwrap(), Some(Slot(9)));
    let last = [ONE, TWO, OTHER_ROLE]
        .map(|(committee, role)| vault.last_consensus_slot_of(committee, role).unwrap());
    assert_eq!(last, [Some(Slot(9)), Some(Slot(7)), None]);
}

#[test]
fn a_restarted_node_does_not_speak_for_the_slot_it_died_in() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    vault.begin_consensus(&[ONE], Slot(5)).unwrap();
    drop(vault);
    let vault = open(folder.path());
    assert_eq!(
        vault.begin_consensus(&[ONE], Slot(5)).unwrap(),
        [ConsensusStart::AlreadyStarted { last: Slot(5) }]
    );
    assert_eq!(vault.begin_consensus(&[ONE], Slot(6)).unwrap(), [ConsensusStart::Started]);
}

#[test]
fn the_last_slot_outlasts_a_restart_and_goes_back_only_from_far_ahead() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(open(folder.path()).last_send_slot().unwrap(), None);
    for (slot, last) in [(50, 50), (100, 100), (90, 100), (89, 89)] {
        open(folder.path()).record_send_slot(Slot(slot), 10).unwrap();
        assert_eq!(open(folder.path()).last_send_slot().unwrap(), Some(Slot(last)));
    }
}

#[test]
fn a_record_beyond_reach_silences_no_committee() {
    let folder = tempfile::tempdir().unwrap();
    let vault = super::open(folder.path());
    let speakers = [(CommitteeId([1; 32]), RunnerRole::Committee)];
    let begin =
        |slot, max_slot| vault.begin_consensus_bounded(&speakers, Slot(slot), Slot(max_slot)).unwrap()[0];
    assert_eq!(begin(400, 464), ConsensusStart::Started);
    assert_eq!(begin(336, 400), ConsensusStart::AlreadyStarted { last: Slot(400) });
    assert_eq!(vault.last_consensus_slot_up_to(Slot(399)).unwrap(), None);
    assert_eq!(begin(100, 164), ConsensusStart::Started);
    assert_eq!(begin(100, 164), ConsensusStart::AlreadyStarted { last: Slot(100) });
}
