//! The slashing brake through restarts, backups and standby groups.

use std::sync::Mutex;

use types::Address;

use super::*;
use crate::group::{self, FencedWriter, Position, ReplicatedRow};
use crate::{HistoryBackup, HistoryError};

const OWNER: Address = Address::repeat_byte(2);
const SLASHED: PublicKeyBytes = PublicKeyBytes([9; 48]);
const START: Position = Position { group: 1, term: 1, sequence: 1 };

fn braked(folder: &Path) -> Vault {
    let vault = open(folder);
    assert!(vault.pause_owner(OWNER, SLASHED, None));
    vault.save_pauses().unwrap();
    vault
}

#[test]
fn a_brake_holds_one_owner_through_restarts_until_it_is_released_for_good() {
    let folder = tempfile::tempdir().unwrap();
    drop(braked(folder.path()));
    let vault = open(folder.path());
    assert_eq!(
        [1, 2, 3].map(|owner| vault.is_owner_paused(Address::repeat_byte(owner), types::Epoch(0))),
        [false, true, false]
    );
    assert_eq!(vault.release_pauses(Address::repeat_byte(3)).unwrap(), []);
    assert_eq!(vault.release_pauses(OWNER).unwrap(), [SLASHED]);
    assert!(!vault.is_owner_paused(OWNER, types::Epoch(0)));
    drop(vault);

    let vault = open(folder.path());
    assert!(!vault.pause_owner(OWNER, SLASHED, None) && !vault.is_owner_paused(OWNER, types::Epoch(0)));
    assert!(
        vault.pause_owner(OWNER, PublicKeyBytes([0xff; 48]), None)
            && vault.is_owner_paused(OWNER, types::Epoch(0)),
        "the next slashing"
    );
}

#[test]
fn a_backup_carries_a_brake_and_undoes_no_release() {
    let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let vault = braked(first.path());
    let text = serde_json::to_string(&HistoryBackup::from_db(vault.slashing_db()).unwrap()).unwrap();
    let backup: HistoryBackup = serde_json::from_str(&text).unwrap();
    backup.restore(&HistoryDb::open(second.path()).unwrap()).unwrap();
    assert!(open(second.path()).is_owner_paused(OWNER, types::Epoch(0)));

    vault.release_pauses(OWNER).unwrap();
    backup.restore(vault.slashing_db()).unwrap();
    drop(vault);
    assert!(!open(first.path()).is_owner_paused(OWNER, types::Epoch(0)));
}

/// The shared rows; none while this machine does not hold the lease.
#[derive(Default)]
struct Shared(Mutex<Option<Vec<ReplicatedRow>>>);

impl FencedWriter for Shared {
    fn record(&self, position: Position, rows: Vec<ReplicatedRow>) -> Option<Position> {
        self.0.lock().unwrap().as_mut()?.extend(rows);
        Some(position)
    }
}

#[test]
fn a_standby_group_shares_brakes_and_only_its_active_machine_releases_them() {
    let [first, second, third] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let root = Root::repeat_byte(7);
    let member = |folder: &Path, shared: &Arc<Shared>| {
        let db = HistoryDb::open(folder).unwrap();
        group::merge_replicated_rows(&db, root, START, &[]).unwrap();
        Vault::open_replicated(db, chain(7), Some(Arc::clone(shared) as _)).unwrap()
    };
    let shared = Arc::new(Shared::default());
    let (active, spare) = (member(first.path(), &shared), member(second.path(), &Arc::default()));
    let follow = || {
        group::merge_replicated_rows(
            spare.slashing_db(),
            root,
            START,
            shared.0.lock().unwrap().as_ref().unwrap(),
        )
        .unwrap();
        spare.load_pauses_and_watches().unwrap();
        spare.is_owner_paused(OWNER, types::Epoch(0))
    };
    active.pause_owner(OWNER, SLASHED, None);
    assert!(
        matches!(active.save_pauses(), Err(HistoryError::Fenced))
            && active.is_owner_paused(OWNER, types::Epoch(0))
    );
    *shared.0.lock().unwrap() = Some(Vec::new());
    active.save_pauses().unwrap();
    assert!(follow());
    assert!(
        matches!(spare.release_pauses(OWNER), Err(HistoryError::Fenced))
            && spare.is_owner_paused(OWNER, types::Epoch(0))
    );
    let founded = group::replicated_rows(braked(third.path()).slashing_db()).unwrap();
    assert_eq!(Some(founded), *shared.0.lock().unwrap(), "a new group begins with the brakes of its founder");

    active.release_pauses(OWNER).unwrap();
    assert!(!follow());
}

#[test]
fn a_brake_that_is_saved_needs_no_working_disk() {
    let (disk, broken) = store::faulty_disk::FaultyDisk::new();
    let vault = Vault::open(HistoryDb::open_on(disk).unwrap(), chain(7)).unwrap();
    vault.pause_owner(OWNER, SLASHED, None);
    vault.save_pauses().unwrap();
    broken.store(true, std::sync::atomic::Ordering::SeqCst);
    assert!(vault.record_send_slot(LATE, 0).is_err());
    vault.save_pauses().unwrap();
}

#[test]
fn a_release_that_the_group_has_already_is_not_written_to_it_again() {
    let folder = tempfile::tempdir().unwrap();
    let (vault, shared) = super::group::member(folder.path());
    vault.pause_owner(OWNER, SLASHED, None);
    let released = crate::SlashingPause { owner: OWNER, validator: SLASHED, is_released: true, until: None };
    group::merge_replicated_rows(vault.slashing_db(), Root::repeat_byte(7), START, &[released.to_etcd_row()])
        .unwrap();
    assert_eq!(vault.release_pauses(OWNER).unwrap(), [SLASHED]);
    assert_eq!(*shared.0.lock().unwrap(), Some(Vec::new()));
}
