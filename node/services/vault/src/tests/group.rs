//! The history of a machine in a standby group.

use std::sync::Mutex;

use types::{CommitteeId, RunnerRole};

use super::*;
use crate::group::{self, FencedWriter, Position, ReplicatedRow};
use crate::history::WatermarksRow;
use crate::{ConsensusStart, FloorStatus, HistoryBackup, HistoryError, SignRefusal, SignerVault, Watermarks};

const CHAIN: Root = Root::repeat_byte(7);
const FOUNDED: Position = Position { group: 5, term: 2, sequence: 9 };
const ONE: (CommitteeId, RunnerRole) = (CommitteeId([1; 32]), RunnerRole::Committee);
const TWO: (CommitteeId, RunnerRole) = (CommitteeId([2; 32]), RunnerRole::Committee);

/// The rows that the group has taken; `None` where the lease is lost.
pub(super) struct Shared(pub Mutex<Option<Vec<ReplicatedRow>>>);

impl FencedWriter for Shared {
    fn record(&self, position: Position, rows: Vec<ReplicatedRow>) -> Option<Position> {
        self.0.lock().unwrap().as_mut()?.extend(rows);
        Some(Position { sequence: position.sequence + 1, ..position })
    }
}

pub(super) fn member(folder: &Path) -> (Vault, Arc<Shared>) {
    let (db, shared) = (HistoryDb::open(folder).unwrap(), Arc::new(Shared(Mutex::new(Some(Vec::new())))));
    group::merge_replicated_rows(&db, CHAIN, FOUNDED, &[]).unwrap();
    (Vault::open_replicated(db, chain(7), Some(Arc::clone(&shared) as _)).unwrap(), shared)
}

/// What another machine has shared of share `number`.
fn row(number: u8, armed: bool, source: u64, target: u64) -> ReplicatedRow {
    let watermarks = Watermarks { source: Epoch(source), target: Epoch(target), slot: Slot(target * 32) };
    ReplicatedRow::from_watermarks(
        &signer(number).share,
        &WatermarksRow { armed, validator: signer(number).validator, watermarks },
    )
}

fn are_armed<const N: usize>(vault: &Vault, numbers: [u8; N]) -> [bool; N] {
    numbers.map(|number| vault.are_shares_loaded(&[signer(number).share]).unwrap())
}

#[test]
fn the_next_machine_repeats_no_attestation_and_no_consensus_of_the_last() {
    let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let ((active, shared), (spare, _)) = (member(first.path()), member(second.path()));
    for vault in [&active, &spare] {
        vault.load_shares(vec![share(1)], floor(9, 10), LoadReason::Anew).unwrap();
    }
    assert!(grants(&active, attestation(1, 10, 11, 1)));
    active.begin_consensus(&[ONE], Slot(352)).unwrap();
    let position = group::replication_position(active.slashing_db()).unwrap().unwrap();
    assert_eq!(position, Position { sequence: 11, ..FOUNDED });

    let rows = shared.0.lock().unwrap().clone().unwrap();
    assert_eq!(group::last_consensus_slot(&rows), Some(Slot(352)));
    assert_eq!(group::replicated_rows(active.slashing_db()).unwrap(), rows);
    group::merge_replicated_rows(spare.slashing_db(), CHAIN, position, &rows).unwrap();
    assert!(!grants(&spare, attestation(1, 10, 11, 2)) && !grants(&spare, attestation(1, 9, 12, 1)));
    assert!(grants(&spare, attestation(1, 10, 12, 1)));
    let answers = spare.begin_consensus(&[ONE, TWO], Slot(352)).unwrap();
    assert_eq!(answers, [ConsensusStart::AlreadyStarted { last: Slot(352) }, ConsensusStart::Started]);
}

#[test]
fn what_the_fence_refuses_is_not_recorded_and_stops_no_share() {
    let folder = tempfile::tempdir().unwrap();
    let (vault, shared) = member(folder.path());
    vault.load_shares(vec![share(1)], floor(9, 10), LoadReason::Anew).unwrap();
    let (before, rows) = (vault.history_version(), shared.0.lock().unwrap().take());
    let answer = vault.permit_attestations(LATE, &[attestation(1, 9, 11, 1)]).remove(0);
    assert_eq!(answer.unwrap_err(), SignRefusal::Fenced);
    let error = vault.begin_consensus(&[ONE], Slot(352)).unwrap_err();
    assert!(matches!(error, HistoryError::Fenced) && error.is_transient() && !error.needs_manual_action());
    assert_eq!(vault.history_version(), before);

    *shared.0.lock().unwrap() = rows;
    assert!(grants(&vault, attestation(1, 9, 11, 2)));
}

#[test]
fn a_history_of_a_group_does_not_work_alone_until_it_has_left() {
    let folder = tempfile::tempdir().unwrap();
    drop(member(folder.path()));
    let db = || HistoryDb::open(folder.path()).unwrap();
    for error in [Vault::open(db(), chain(7)).err(), SignerVault::open(db(), 1).err()].map(Option::unwrap) {
        assert!(matches!(error, HistoryError::InGroup) && !error.is_transient(), "{error}");
    }
    group::leave_group(&db()).unwrap();
    assert!(!open(folder.path()).is_restored().unwrap());
}

#[test]
fn a_history_that_abandons_its_group_counts_as_restored() {
    let folder = tempfile::tempdir().unwrap();
    let (vault, _) = member(folder.path());
    vault.load_shares(vec![share(1)], floor(9, 10), LoadReason::Anew).unwrap();
    group::force_leave_group(vault.slashing_db()).unwrap();
    drop(vault);
    let vault = open(folder.path());
    assert_eq!((vault.is_restored().unwrap(), are_armed(&vault, [1])), (true, [false]));
}

#[test]
fn a_history_may_be_incomplete_if_it_is_restored_or_has_shares_and_never_worked() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    let is_doubted = || group::may_lack_history(vault.slashing_db()).unwrap();
    assert!(!is_doubted());
    vault.load_shares(vec![share(1)], floor(9, 10), LoadReason::Anew).unwrap();
    assert!(is_doubted());
    vault.begin_consensus(&[ONE], Slot(352)).unwrap();
    assert!(!is_doubted());
    HistoryBackup::from_db(vault.slashing_db()).unwrap().restore(vault.slashing_db()).unwrap();
    assert!(is_doubted());
}

#[test]
fn a_source_floor_that_the_last_machine_had_open_holds_at_the_next() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 4);
    // Shares 2 and 3 are at that floor and above it, 4 is disarmed here, and 5 waits for the time.
    assert!(grants(&vault, attestation(2, 119, 120, 1)) && grants(&vault, attestation(3, 120, 121, 1)));
    vault.unload_shares(&[signer(4)]).unwrap();
    vault
        .load_shares(vec![share(5)], WatermarkFloor::placeholder(&chain(7).network, None), LoadReason::Anew)
        .unwrap();
    let rows = [1, 2, 3, 4, 5].map(|number| row(number, false, 0, 120));
    group::merge_replicated_rows(vault.slashing_db(), CHAIN, FOUNDED, &rows).unwrap();
    vault.inherit_temporary_floors(&rows).unwrap();

    assert_eq!(are_armed(&vault, [1, 2, 3]), [false, true, true], "a restart gives share 1 a new floor");
    assert_eq!(
        [FloorStatus::OpenSource, FloorStatus::OpenTime].map(|kind| vault.count_temporary_floors(kind)),
        [1, 1]
    );
    assert!(!grants(&vault, attestation(1, 118, 121, 1)) && grants(&vault, attestation(1, 119, 121, 1)));
}

#[test]
fn a_stopped_node_keeps_armed_only_the_shares_that_have_the_floors_of_its_group() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 5);
    assert!(grants(&vault, attestation(2, 119, 120, 1)));
    let rows = [row(1, false, 0, 120), row(2, false, 0, 120), row(3, true, 9, 120), row(4, true, 9, 121)];
    group::merge_replicated_rows(vault.slashing_db(), CHAIN, FOUNDED, &rows).unwrap();
    group::unload_shares_below_floor(vault.slashing_db(), &rows, None).unwrap();
    assert_eq!(are_armed(&vault, [1, 2, 3, 4, 5]), [false, true, true, true, true], "an open source floor");
    group::unload_shares_below_floor(vault.slashing_db(), &[], Some(Epoch(120))).unwrap();
    assert_eq!(are_armed(&vault, [2, 3, 4, 5]), [true, true, true, false], "the floor after a pause");
}

#[test]
fn only_a_share_that_is_armed_or_has_an_open_floor_is_below_an_epoch() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 1);
    let below = || [9, 10, 11].map(|target| vault.has_target_watermark_below(Epoch(target)).unwrap());
    assert_eq!(below(), [false, false, true]);
    vault.unload_shares(&[signer(1)]).unwrap();
    assert_eq!(below(), [false; 3]);
    vault
        .load_shares(
            vec![share(1)],
            WatermarkFloor::at_current_slot(Epoch(10), Slot(320), None),
            LoadReason::Anew,
        )
        .unwrap();
    assert_eq!(below(), [false, false, true]);
}
