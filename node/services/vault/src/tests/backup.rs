//! A backup that lacks what was signed after it.

use types::{CommitteeId, RunnerRole};

use super::*;
use crate::{HistoryBackup, HistoryError, PendingExit, interchange};

fn signs(vault: &Vault, source: u64, target: u64) -> bool {
    vault.permit_attestations(LATE, &[attestation(1, source, target, 1)])[0].is_ok()
}

#[test]
fn a_restored_share_signs_nothing_that_the_old_machine_may_have_signed() {
    let (there, here) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let old = armed(there.path(), 1);
    old.begin_consensus(&[(CommitteeId([1; 32]), RunnerRole::Committee)], Slot(352)).unwrap();
    old.put_exit(PendingExit { validator: signer(1).validator, slot: Slot(400) }).unwrap();
    assert!(!old.may_have_run_elsewhere().unwrap());
    let backup = HistoryBackup::from_db(old.slashing_db()).unwrap();
    assert!(signs(&old, 19, 20));

    backup.restore(&HistoryDb::open(here.path()).unwrap()).unwrap();
    let new = open(here.path());
    assert_eq!(HistoryBackup::from_db(new.slashing_db()).unwrap(), backup);
    new.load_shares(vec![share(1)], floor(19, 20), LoadReason::Resume).unwrap();
    assert!(!signs(&new, 19, 20) && !signs(&new, 18, 21), "a double and a surrounding attestation");

    // That start found the old node at work, which then went on for ten epochs.
    drop(new);
    let new = open(here.path());
    new.load_shares(vec![share(1)], floor(29, 30), LoadReason::Resume).unwrap();
    assert!(new.may_have_run_elsewhere().unwrap());
    new.raise_all_watermarks(floor(29, 30)).unwrap();
    new.confirm_restore().unwrap();
    assert!(!signs(&new, 29, 30) && signs(&new, 30, 31) && !new.may_have_run_elsewhere().unwrap());
}

#[test]
fn an_older_backup_is_recognised_and_lowers_no_watermark() {
    let (folder, other) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let vault = armed(folder.path(), 2);
    let backup = HistoryBackup::from_db(vault.slashing_db()).unwrap();
    assert_eq!(backup.count_newer_shares(vault.slashing_db()).unwrap(), 0);
    assert!(signs(&vault, 19, 20));
    vault.load_shares(vec![share(3)], floor(0, 1), LoadReason::Anew).unwrap();
    assert_eq!(backup.count_newer_shares(vault.slashing_db()).unwrap(), 2);
    backup.restore(vault.slashing_db()).unwrap();
    assert!(!signs(&vault, 18, 19));

    let foreign = Vault::open(HistoryDb::open(other.path()).unwrap(), chain(8)).unwrap();
    assert!(matches!(backup.restore(foreign.slashing_db()), Err(HistoryError::OtherChain { .. })));
}

#[test]
fn watermarks_imported_for_a_validator_hold_for_its_share() {
    for imports_first in [true, false] {
        let (there, here) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let old = armed(there.path(), 1);
        assert!(signs(&old, 19, 20));
        let mut document = interchange::export(old.slashing_db()).unwrap();
        document.data[0].pubkey = signer(1).validator;
        let vault = armed(here.path(), u8::from(!imports_first));
        interchange::import(vault.slashing_db(), &document, 1_000_000).unwrap();
        vault.load_shares(vec![share(1)], floor(9, 10), LoadReason::Resume).unwrap();
        assert!(!signs(&vault, 19, 20) && signs(&vault, 20, 21));
    }
}

#[test]
fn a_backup_carries_the_shares_the_last_consensus_and_the_pending_exits() {
    let (there, here) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (old, committee) = (armed(there.path(), 2), CommitteeId([1; 32]));
    let exit = PendingExit { validator: signer(1).validator, slot: Slot(400) };
    old.begin_consensus(&[(committee, RunnerRole::Committee)], Slot(352)).unwrap();
    old.put_exit(exit).unwrap();
    let backup = HistoryBackup::from_db(old.slashing_db()).unwrap();
    assert_eq!(backup.share_count(), 2);

    let new = open(here.path());
    backup.restore(new.slashing_db()).unwrap();
    assert_eq!(new.last_consensus_slot_of(committee, RunnerRole::Committee).unwrap(), Some(Slot(352)));
    assert_eq!(new.pending_exits().unwrap(), [exit]);
}

#[test]
fn a_restore_flags_even_a_loaded_share_as_not_loaded() {
    let folder = tempfile::tempdir().unwrap();
    let (vault, shares) = (armed(folder.path(), 1), [signer(1).share]);
    assert!(vault.are_shares_loaded(&shares).unwrap());
    HistoryBackup::from_db(vault.slashing_db()).unwrap().restore(vault.slashing_db()).unwrap();
    assert!(!vault.are_shares_loaded(&shares).unwrap());
}

#[test]
fn a_backup_exports_the_same_interchange_document_as_its_database() {
    let folder = tempfile::tempdir().unwrap();
    let vault = armed(folder.path(), 2);
    assert!(signs(&vault, 19, 20));
    let backup = HistoryBackup::from_db(vault.slashing_db()).unwrap();
    assert_eq!(backup.to_interchange(), Some(interchange::export(vault.slashing_db()).unwrap()));
}
