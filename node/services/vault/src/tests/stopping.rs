//! A history that cannot be written stops the shares that needed it. It is never a log line only.

use std::sync::atomic::Ordering;

use store::faulty_disk::FaultyDisk;
use store::{HistoryDb, HistoryTable};
use types::{CommitteeId, Epoch, Root, RunnerRole, Signable, Slot};

use super::{LATE, attestation, chain, floor, grants, share, signer};
use crate::{HistoryError, LoadError, LoadReason, Request, SignRefusal, Vault};

#[test]
fn shares_whose_record_failed_sign_nothing_more() {
    let (disk, broken) = FaultyDisk::new();
    let vault = Vault::open(HistoryDb::open_on(disk).unwrap(), chain(7)).unwrap();
    vault.load_shares(vec![share(1), share(2)], floor(9, 10), LoadReason::Anew).unwrap();
    let earlier = vault.permit_attestations(LATE, &[attestation(1, 9, 11, 1)]).remove(0).unwrap();

    broken.store(true, Ordering::SeqCst);
    let refused = vault.permit_attestations(LATE, &[attestation(1, 9, 12, 1)]);
    assert_eq!(refused[0].as_ref().unwrap_err(), &SignRefusal::Stopped);
    assert_eq!(vault.disabled_shares(), [signer(1).share]);
    assert_eq!(vault.ready_share_count(), 1);

    broken.store(false, Ordering::SeqCst);
    assert_eq!(
        vault.sign_permitted(vec![earlier]),
        [Err(SignRefusal::Stopped)],
        "not even what was permitted before"
    );
    assert_eq!(vault.sign_sync_messages(LATE, Root::ZERO, &[signer(1)]), [Err(SignRefusal::Stopped)]);
    let object = Signable::Randao(Epoch(1));
    let randao = |number| Request { signer: signer(number), slot: LATE, object: object.clone() };
    let signed = vault.sign(LATE, &[randao(1), randao(2)]);
    assert_eq!(signed[0], Err(SignRefusal::Stopped), "nor what cannot be slashed for");
    assert!(signed[1].is_ok());
    let again = vault.permit_attestations(LATE, &[attestation(1, 9, 12, 1)]);
    assert_eq!(again[0].as_ref().unwrap_err(), &SignRefusal::Stopped, "a disk that healed is not trusted");

    // The other share was not involved, and finds the history stopped when it needs it.
    assert!(vault.sign_sync_messages(LATE, Root::ZERO, &[signer(2)])[0].is_ok());
    let other = vault.permit_attestations(LATE, &[attestation(2, 9, 12, 1)]);
    assert_eq!(other[0].as_ref().unwrap_err(), &SignRefusal::Stopped);
    assert_eq!(vault.ready_share_count(), 0);
}

#[test]
fn a_stopped_share_does_not_come_back_by_being_armed_again() {
    let (disk, broken) = FaultyDisk::new();
    let vault = Vault::open(HistoryDb::open_on(disk).unwrap(), chain(7)).unwrap();
    vault.load_shares(vec![share(1)], floor(9, 10), LoadReason::Anew).unwrap();
    broken.store(true, Ordering::SeqCst);
    assert!(vault.permit_attestations(LATE, &[attestation(1, 9, 12, 1)])[0].is_err());
    assert!(vault.unload_shares(&[signer(1)]).is_err());
    assert!(matches!(
        vault.load_shares(vec![share(1)], floor(9, 10), LoadReason::Resume),
        Err(LoadError::History(HistoryError::Store(_)))
    ));
    assert_eq!(vault.sign_sync_messages(LATE, Root::ZERO, &[signer(1)]), [Err(SignRefusal::Stopped)]);
}

#[test]
fn consensus_does_not_begin_on_a_history_that_cannot_be_written() {
    let (disk, broken) = FaultyDisk::new();
    let vault = Vault::open(HistoryDb::open_on(disk).unwrap(), chain(7)).unwrap();
    broken.store(true, Ordering::SeqCst);
    let committee = [(CommitteeId([1; 32]), RunnerRole::Committee)];
    assert!(vault.begin_consensus(&committee, Slot(5)).is_err());
    broken.store(false, Ordering::SeqCst);
    assert!(vault.begin_consensus(&committee, Slot(5)).is_err());
}

#[test]
fn a_signer_loses_no_room_to_a_load_that_failed() {
    let (disk, broken) = FaultyDisk::new();
    let served = crate::SignerVault::open(HistoryDb::open_on(disk).unwrap(), 1).unwrap();
    let session = served.open_session(chain(7)).unwrap();
    let load = || session.load(LATE, vec![(share(1), crate::Watermarks::default())]);
    broken.store(true, Ordering::SeqCst);
    assert!(load().is_err());
    broken.store(false, Ordering::SeqCst);
    served.recover().unwrap();
    assert_eq!(load().unwrap(), [signer(1)]);
}

#[test]
fn after_a_recovery_the_stopped_shares_sign_again_but_for_those_that_were_disarmed() {
    let (disk, broken) = FaultyDisk::new();
    let vault = Vault::open(HistoryDb::open_on(disk).unwrap(), chain(7)).unwrap();
    vault.load_shares(vec![share(1), share(2)], floor(9, 10), LoadReason::Anew).unwrap();
    assert!(grants(&vault, attestation(1, 9, 11, 1)));
    broken.store(true, Ordering::SeqCst);
    assert!(
        vault
            .permit_attestations(LATE, &[attestation(1, 9, 12, 1), attestation(2, 9, 12, 1)])
            .iter()
            .all(Result::is_err)
    );
    assert!(vault.unload_shares(&[signer(2)]).unwrap_err().is_transient());
    assert!(vault.database_failure().is_some() && vault.recover().is_err());

    broken.store(false, Ordering::SeqCst);
    vault.recover().unwrap();
    assert_eq!(
        (vault.database_failure(), vault.disabled_shares(), vault.ready_share_count()),
        (None, Vec::new(), 1)
    );
    assert!(!grants(&vault, attestation(1, 9, 11, 2)), "what was signed before is still known");
    assert!(grants(&vault, attestation(1, 9, 12, 1)) && !grants(&vault, attestation(2, 9, 12, 1)));
}

#[test]
fn a_share_that_was_stopped_by_a_row_and_not_by_the_disk_recovers_too() {
    let folder = tempfile::tempdir().unwrap();
    let vault = super::armed(folder.path(), 1);
    let (history, key) = (vault.slashing_db(), signer(1).share.0);
    let put =
        |row: &[u8]| history.transact(|transaction| transaction.put(HistoryTable::Marks, &key, row)).unwrap();
    let sound = history.get(HistoryTable::Marks, &key).unwrap().unwrap();
    put(&[0]);
    assert!(!grants(&vault, attestation(1, 9, 11, 1)));
    put(&sound);
    assert_eq!((vault.database_failure(), vault.disabled_shares()), (None, vec![signer(1).share]));
    vault.recover().unwrap();
    assert!(grants(&vault, attestation(1, 9, 11, 1)));
}

#[test]
fn a_stopped_share_loses_its_secret_when_unloaded_and_gets_it_back_when_loaded() {
    let directory = tempfile::tempdir().unwrap();
    let vault = super::armed(directory.path(), 1);
    let secret = std::sync::Arc::downgrade(&vault.keys.secret_key(&signer(1)).unwrap());
    vault.keys.disable_shares([signer(1).share]);
    vault.unload_shares(&[signer(1)]).unwrap();
    assert_eq!(secret.strong_count(), 0);

    vault.load_shares(vec![share(1)], floor(9, 10), LoadReason::Anew).unwrap();
    assert_eq!(vault.sign_sync_messages(LATE, Root::ZERO, &[signer(1)]), [Err(SignRefusal::Stopped)]);
    vault.recover().unwrap();
    assert!(vault.sign_sync_messages(LATE, Root::ZERO, &[signer(1)])[0].is_ok());
}
