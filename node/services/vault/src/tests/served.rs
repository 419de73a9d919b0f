//! The vault of a signer, which trusts no node.

use std::sync::atomic::Ordering;

use crypto::bls;
use store::faulty_disk::FaultyDisk;

use super::*;
use crate::{
    HistoryBackup, HistoryError, MAX_SERVED_SHARES, Request, Session, ShareSignature, SignRefusal,
    SignerVault, Watermarks, interchange,
};

const NOW: Slot = Slot(10 * 32);

fn served(folder: &Path) -> SignerVault {
    SignerVault::open(HistoryDb::open(folder).unwrap(), MAX_SERVED_SHARES).unwrap()
}

fn load(session: &Session, now: Slot, share: SecretShare) {
    let signer = share.signer();
    assert_eq!(session.load(now, vec![(share, Watermarks::default())]).unwrap(), [signer]);
}

fn sign(session: &Session, signer: SignerId, object: Signable) -> Result<ShareSignature, SignRefusal> {
    session.sign(LATE, &[Request { signer, slot: NOW, object }]).remove(0)
}

fn attests(session: &Session, number: u8, target: u64, block: u8) -> Result<ShareSignature, SignRefusal> {
    sign(session, signer(number), Signable::Attestation(data(9, target, block)))
}

#[test]
fn a_new_share_gets_the_floor_of_now_and_a_known_one_keeps_its_watermarks() {
    let folder = tempfile::tempdir().unwrap();
    let session = served(folder.path()).open_session(chain(7)).unwrap();
    load(&session, NOW, share(1));
    assert!(matches!(attests(&session, 1, 10, 1), Err(SignRefusal::Slashable(_))));
    load(&session, Slot(11 * 32), share(1));
    let root = Signable::Attestation(data(9, 11, 1)).signing_root(NOW, &chain(7));
    let signed = ShareSignature { signer: signer(1), root, signature: bls::sign(&secret(1), root) };
    assert_eq!(attests(&session, 1, 11, 1), Ok(signed));
}

#[test]
fn two_nodes_share_one_history() {
    let folder = tempfile::tempdir().unwrap();
    let served = served(folder.path());
    let [one, other] = [(); 2].map(|()| served.open_session(chain(7)).unwrap());
    load(&one, NOW, share(1));
    assert!(attests(&one, 1, 11, 1).is_ok());
    assert!(matches!(attests(&other, 1, 11, 2), Err(SignRefusal::Slashable(_))));
}

#[test]
fn a_share_signs_for_the_validator_of_its_last_load_until_it_is_unloaded() {
    let folder = tempfile::tempdir().unwrap();
    let served = served(folder.path());
    let session = served.open_session(chain(7)).unwrap();
    let renamed = SecretShare { validator: PublicKeyBytes([9; 48]), ..share(1) };
    let signers = [signer(1), renamed.signer()];
    let signing = || signers.map(|signer| sign(&session, signer, Signable::SyncMessage(Root::ZERO)).is_ok());
    load(&session, NOW, share(1));
    load(&session, NOW, renamed);
    assert_eq!((signing(), served.ready_share_count()), ([false, true], 1));
    served.unload(signers[1]);
    assert_eq!((signing(), served.ready_share_count()), ([false, false], 0));
}

#[test]
fn a_node_with_another_genesis_time_is_not_served() {
    let folder = tempfile::tempdir().unwrap();
    let served = served(folder.path());
    served.open_session(chain(7)).unwrap();
    let later = chain_rules(mainnet(), 12, Root::repeat_byte(7), &[1000, 2000, 3000, 4000, 5000], &[]);
    assert!(matches!(served.open_session(Arc::new(later)), Err(HistoryError::OtherClock)));
}

#[test]
fn a_restored_history_that_never_knew_its_clock_takes_that_of_the_first_node() {
    let folder = tempfile::tempdir().unwrap();
    let db = HistoryDb::open(folder.path()).unwrap();
    let document = interchange::Interchange::from_watermarks(Root::repeat_byte(7), []);
    interchange::import_and_set_genesis(&db, &document, 0).unwrap();
    HistoryBackup::from_db(&db).unwrap().restore(&db).unwrap();
    assert!(SignerVault::open(db, 1).unwrap().open_session(chain(7)).is_ok());
}

#[test]
fn a_signer_reports_a_failed_write_until_it_has_recovered() {
    let (disk, broken) = FaultyDisk::new();
    let served = SignerVault::open(HistoryDb::open_on(disk).unwrap(), 1).unwrap();
    let session = served.open_session(chain(7)).unwrap();
    load(&session, NOW, share(1));
    broken.store(true, Ordering::SeqCst);
    assert_eq!(attests(&session, 1, 11, 1), Err(SignRefusal::Stopped));
    assert_eq!((served.disabled_share_count(), served.database_failure().is_some()), (1, true));
    broken.store(false, Ordering::SeqCst);
    served.recover().unwrap();
    assert_eq!((served.disabled_share_count(), served.database_failure()), (0, None));
    assert!(attests(&session, 1, 11, 1).is_ok());
}

#[test]
fn a_signer_uses_our_arithmetic_only_by_choice() {
    let fast = bls::FastArithmetic::self_test(&mut rand::rng()).unwrap();
    for (choice, batches) in [(None, 0), (Some(fast), 1)] {
        let folder = tempfile::tempdir().unwrap();
        let session = served(folder.path()).with_fast_arithmetic(choice).open_session(chain(7)).unwrap();
        load(&session, NOW, share(1));
        assert!(attests(&session, 1, 11, 1).is_ok());
        assert_eq!(SHARED_BATCHES.take(), batches);
    }
}
