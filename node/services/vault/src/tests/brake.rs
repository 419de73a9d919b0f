//! The slashing brake through restarts, backups and standby groups.

use std::sync::Mutex;

use types::{Address, Epoch};

use super::*;
use crate::group::{self, FencedWriter, Position, ReplicatedRow};
use crate::{DoubleVoteEpochs, HistoryBackup, HistoryError, SlashingPause};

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
        [1, 2, 3].map(|owner| vault.is_owner_paused(Address::repeat_byte(owner), Epoch(0))),
        [false, true, false]
    );
    assert_eq!(vault.release_pauses(Address::repeat_byte(3), Epoch(0)).unwrap(), []);
    assert_eq!(vault.release_pauses(OWNER, Epoch(0)).unwrap(), [SLASHED]);
    assert!(!vault.is_owner_paused(OWNER, Epoch(0)));
    drop(vault);

    let vault = open(folder.path());
    assert!(!vault.pause_owner(OWNER, SLASHED, None) && !vault.is_owner_paused(OWNER, Epoch(0)));
    assert!(
        vault.pause_owner(OWNER, PublicKeyBytes([0xff; 48]), None) && vault.is_owner_paused(OWNER, Epoch(0)),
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
    assert!(open(second.path()).is_owner_paused(OWNER, Epoch(0)));

    vault.release_pauses(OWNER, Epoch(0)).unwrap();
    backup.restore(vault.slashing_db()).unwrap();
    drop(vault);
    assert!(!open(first.path()).is_owner_paused(OWNER, Epoch(0)));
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
        spare.is_owner_paused(OWNER, Epoch(0))
    };
    active.pause_owner(OWNER, SLASHED, None);
    assert!(
        matches!(active.save_pauses(), Err(HistoryError::Fenced)) && active.is_owner_paused(OWNER, Epoch(0))
    );
    *shared.0.lock().unwrap() = Some(Vec::new());
    active.save_pauses().unwrap();
    assert!(follow());
    assert!(
        matches!(spare.release_pauses(OWNER, Epoch(0)), Err(HistoryError::Fenced))
            && spare.is_owner_paused(OWNER, Epoch(0))
    );
    let founded = group::replicated_rows(braked(third.path()).slashing_db()).unwrap();
    assert_eq!(Some(founded), *shared.0.lock().unwrap(), "a new group begins with the brakes of its founder");

    active.release_pauses(OWNER, Epoch(0)).unwrap();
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
    let released =
        SlashingPause { owner: OWNER, validator: SLASHED, is_released: true, until: None, double_vote: None };
    group::merge_replicated_rows(vault.slashing_db(), Root::repeat_byte(7), START, &[released.to_etcd_row()])
        .unwrap();
    assert_eq!(vault.release_pauses(OWNER, Epoch(0)).unwrap(), [SLASHED]);
    assert_eq!(*shared.0.lock().unwrap(), Some(Vec::new()));
}

#[test]
fn a_pause_answers_the_double_votes_up_to_its_end_and_a_later_one_pauses_again() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    assert!(!vault.has_answered_double_vote(OWNER, SLASHED, Epoch(10)));
    assert!(vault.pause_after_double_vote(OWNER, SLASHED, Epoch(10), Some(Epoch(14))));
    vault.save_pauses().unwrap();
    let backup = HistoryBackup::from_db(vault.slashing_db()).unwrap();
    let backup: HistoryBackup = serde_json::from_str(&serde_json::to_string(&backup).unwrap()).unwrap();
    drop(vault);

    let vault = open(folder.path());
    assert!(vault.is_owner_paused(OWNER, Epoch(13)) && !vault.is_owner_paused(OWNER, Epoch(14)));
    assert!(!vault.pause_after_double_vote(OWNER, SLASHED, Epoch(13), Some(Epoch(17))));
    assert!(vault.pause_after_double_vote(OWNER, SLASHED, Epoch(14), Some(Epoch(17))));
    vault.save_pauses().unwrap();
    backup.restore(vault.slashing_db()).unwrap();
    drop(vault);
    let [pause] = open(folder.path()).slashing_pauses()[..] else { panic!("not one row") };
    assert_eq!(pause.until, Some(Epoch(17)));
    assert_eq!(pause.double_vote, Some(DoubleVoteEpochs { first: Epoch(14), last: Epoch(16) }));
}

#[test]
fn a_release_answers_the_double_votes_so_far_through_a_restart() {
    for released in [Epoch(10), Epoch(20)] {
        let folder = tempfile::tempdir().unwrap();
        let vault = open(folder.path());
        assert!(vault.pause_after_double_vote(OWNER, SLASHED, Epoch(10), None));
        vault.save_pauses().unwrap();
        assert!(
            !vault.pause_after_double_vote(OWNER, SLASHED, Epoch(15), Some(Epoch(18))),
            "it holds already"
        );
        assert_eq!(vault.release_pauses(OWNER, released).unwrap(), [SLASHED]);
        drop(vault);

        let vault = open(folder.path());
        assert!(!vault.pause_after_double_vote(OWNER, SLASHED, released, None));
        assert!(!vault.is_owner_paused(OWNER, released));
        assert!(vault.pause_after_double_vote(OWNER, SLASHED, released.next(), None));
        vault.save_pauses().unwrap();
        drop(vault);
        assert!(open(folder.path()).is_owner_paused(OWNER, Epoch(1_000)));
    }
}

#[test]
fn a_slashing_takes_the_place_of_a_double_vote_and_shortens_no_hold() {
    for (until, expected) in [(Some(Epoch(13)), Some(Epoch(20))), (None, None)] {
        let folder = tempfile::tempdir().unwrap();
        let vault = open(folder.path());
        vault.pause_after_double_vote(OWNER, SLASHED, Epoch(10), until);
        vault.save_pauses().unwrap();
        assert!(vault.pause_owner(OWNER, SLASHED, Some(Epoch(20))));
        vault.save_pauses().unwrap();
        assert!(!vault.pause_after_double_vote(OWNER, SLASHED, Epoch(30), None));
        let pause = SlashingPause {
            owner: OWNER,
            validator: SLASHED,
            is_released: false,
            until: expected,
            double_vote: None,
        };
        assert_eq!(crate::read_pauses(vault.slashing_db()).unwrap(), [pause]);
    }
}

#[test]
fn rows_of_slashings_keep_their_layout_and_malformed_ones_are_refused() {
    let key = [OWNER.as_slice(), &SLASHED.0].concat();
    let row = |kind: u8, epochs: usize| [vec![kind], 7_u64.to_le_bytes().repeat(epochs)].concat();
    for (kind, epochs) in [(0, 0), (0, 1), (1, 0), (2, 2), (2, 3), (3, 2)] {
        let pause = SlashingPause::decode(&key, &row(kind, epochs)).unwrap();
        assert_eq!(pause.is_released, kind % 2 == 1);
        assert_eq!(pause.double_vote.is_some(), kind >= 2);
        assert_eq!(pause.to_etcd_row().value, row(kind, epochs));
    }
    for value in [Vec::new(), vec![0, 1], row(0, 2), row(1, 1), row(2, 1), row(2, 4), row(3, 3), row(4, 2)] {
        assert_eq!(SlashingPause::decode(&key, &value), None, "{value:?}");
    }
}
