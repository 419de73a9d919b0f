//! Watches, and pauses with an end, through restarts, backups and standby groups.

use types::Address;

use super::*;
use crate::group::{self, Position};
use crate::{HistoryBackup, HistoryError};

const OWNER: Address = Address::repeat_byte(2);
const WATCHED: PublicKeyBytes = PublicKeyBytes([8; 48]);
const SLASHED: PublicKeyBytes = PublicKeyBytes([9; 48]);
const START: Position = Position { group: 1, term: 1, sequence: 1 };

fn watched_from(vault: &Vault) -> Option<u64> {
    vault.watched_from(&WATCHED, OWNER).map(Epoch::get)
}

#[test]
fn a_watch_outlasts_restarts_until_the_committee_signs_after_the_wait() {
    let folder = tempfile::tempdir().unwrap();
    assert_eq!(watched_from(&open(folder.path())), None);
    open(folder.path()).open_watches(&[(WATCHED, Epoch(12))]).unwrap();
    for (signed, from) in [(11, Some(12)), (12, None)] {
        let vault = open(folder.path());
        assert_eq!(watched_from(&vault), Some(12));
        vault.close_watches(&[(WATCHED, Epoch(signed))]).unwrap();
        assert_eq!(watched_from(&vault), from);
    }
    let vault = open(folder.path());
    for (opened, from) in [(12, None), (20, Some(20)), (15, Some(20))] {
        vault.open_watches(&[(WATCHED, Epoch(opened))]).unwrap();
        assert_eq!(watched_from(&vault), from, "the registry was read again, or the cluster reactivated");
    }
}

#[test]
fn a_pause_ends_by_itself_and_leaves_a_watch_on_its_owner_alone() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    assert!(vault.pause_owner(OWNER, SLASHED, Some(Epoch(12))));
    vault.save_pauses().unwrap();
    drop(vault);

    let vault = open(folder.path());
    assert!(!vault.pause_owner(OWNER, SLASHED, Some(Epoch(30))), "the same slashing, heard again");
    assert_eq!(vault.release_pauses(OWNER, Epoch(0)).unwrap(), []);
    assert_eq!([11, 12].map(|epoch| vault.is_owner_paused(OWNER, Epoch(epoch))), [true, false]);
    assert_eq!((watched_from(&vault), vault.watched_from(&WATCHED, Address::ZERO)), (Some(12), None));
    vault.close_watches(&[(WATCHED, Epoch(12))]).unwrap();
    assert_eq!(watched_from(&vault), None);

    let forged = PublicKeyBytes([10; 48]);
    vault.pause_owner(OWNER, forged, Some(Epoch(20)));
    assert_eq!(watched_from(&vault), Some(20));
    vault.release_pauses_if(Epoch(0), |pause| pause.validator == forged).unwrap();
    assert_eq!(watched_from(&vault), None);
}

#[test]
fn a_backup_carries_watches_and_the_longer_pause_wins() {
    let first = tempfile::tempdir().unwrap();
    let vault = open(first.path());
    vault.open_watches(&[(WATCHED, Epoch(40))]).unwrap();
    vault.pause_owner(OWNER, SLASHED, Some(Epoch(12)));
    vault.save_pauses().unwrap();
    let text = serde_json::to_string(&HistoryBackup::from_db(vault.slashing_db()).unwrap()).unwrap();
    let backup: HistoryBackup = serde_json::from_str(&text).unwrap();
    for (own, merged) in [(Some(11), Some(12)), (Some(13), Some(13)), (None, None)] {
        let second = tempfile::tempdir().unwrap();
        let vault = open(second.path());
        vault.pause_owner(OWNER, SLASHED, own.map(Epoch));
        vault.save_pauses().unwrap();
        backup.restore(vault.slashing_db()).unwrap();
        vault.load_pauses_and_watches().unwrap();
        assert_eq!((vault.slashing_pauses()[0].until, watched_from(&vault)), (merged.map(Epoch), Some(40)));
    }
}

#[test]
fn a_standby_machine_learns_that_a_watch_is_closed() {
    let [first, second] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (active, shared) = super::group::member(first.path());
    let (spare, _) = super::group::member(second.path());
    let follow = |rows: &[group::ReplicatedRow]| {
        group::merge_replicated_rows(spare.slashing_db(), Root::repeat_byte(7), START, rows).unwrap();
        spare.load_pauses_and_watches().unwrap();
        watched_from(&spare)
    };
    active.open_watches(&[(WATCHED, Epoch(12))]).unwrap();
    assert_eq!(follow(&group::replicated_rows(active.slashing_db()).unwrap()), Some(12));
    let rows = shared.0.lock().unwrap().take();
    assert!(matches!(active.close_watches(&[(WATCHED, Epoch(12))]), Err(HistoryError::Fenced)));
    assert_eq!(watched_from(&active), Some(12));
    *shared.0.lock().unwrap() = rows;
    active.close_watches(&[(WATCHED, Epoch(12))]).unwrap();
    assert_eq!(follow(shared.0.lock().unwrap().as_ref().unwrap()), None);
}

#[test]
fn the_last_sighting_outlasts_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    open(folder.path()).open_watches(&[(WATCHED, Epoch(12))]).unwrap();
    assert_eq!(open(folder.path()).last_seen_live(&WATCHED), None);
    open(folder.path()).record_seen_live(&[(WATCHED, Epoch(14)), (WATCHED, Epoch(13))]).unwrap();
    let vault = open(folder.path());
    assert_eq!((vault.last_seen_live(&WATCHED), watched_from(&vault)), (Some(Epoch(14)), Some(12)));
}

#[test]
fn every_quorum_in_a_watch_is_stored_and_others_now_and_then() {
    let folder = tempfile::tempdir().unwrap();
    let vault = open(folder.path());
    let first_news = || (0..100).find(|epoch| vault.is_quorum_news(&WATCHED, OWNER, Epoch(*epoch)));
    assert_eq!(first_news(), Some(1));
    vault.close_watches(&[(WATCHED, Epoch(10))]).unwrap();
    assert_eq!(first_news(), Some(26));
    vault.open_watches(&[(WATCHED, Epoch(12))]).unwrap();
    assert_eq!((first_news(), vault.last_heard(&WATCHED)), (Some(11), Epoch(10)));
}
