//! With a remote signer: what it is asked, and what becomes of its answers.

use std::sync::Mutex;
use std::sync::atomic::Ordering;

use store::faulty_disk::FaultyDisk;
use types::SignatureBytes;
use types::beacon::BeaconBlockHeader;

use super::*;
use crate::{
    EncryptedShare, PendingSignatures, RemoteSigning, Request, SignRefusal, SigningIo, SigningIoTimer,
    Watermarks,
};

/// Signs whatever it is asked, with the number of the validator.
#[derive(Default)]
struct Obliging {
    keeps_history: bool,
    held: Mutex<Vec<(SignerId, Watermarks)>>,
    asked: Mutex<Vec<Request>>,
}

fn signature_of(signer: SignerId) -> SignatureBytes {
    SignatureBytes([signer.validator.0[0]; 96])
}

impl RemoteSigning for Obliging {
    fn hold(&self, share: EncryptedShare, watermarks: Watermarks) {
        self.held.lock().unwrap().push((share.signer, watermarks));
    }

    fn release(&self, signer: SignerId) {
        self.held.lock().unwrap().retain(|(held, _)| *held != signer);
    }

    fn sign<'a>(&'a self, requests: &'a [Request]) -> PendingSignatures<'a> {
        self.asked.lock().unwrap().extend_from_slice(requests);
        Box::new(|| requests.iter().map(|request| Ok(signature_of(request.signer))).collect())
    }

    fn keeps_history(&self) -> bool {
        self.keeps_history
    }
}

/// Shares 1 and 2 are at the signer, with the floor (9, 10).
fn with_signer(vault: Vault, keeps_history: bool) -> (Vault, Arc<Obliging>) {
    let remote = Arc::new(Obliging { keeps_history, ..Obliging::default() });
    let vault = vault.with_remote_signer(Some(Arc::clone(&remote) as _));
    let encrypted =
        |number| (EncryptedShare { signer: signer(number), ciphertext: vec![number] }, floor(9, 10));
    vault.load_encrypted_shares(vec![encrypted(1), encrypted(2)], LoadReason::Anew).unwrap();
    (vault, remote)
}

#[test]
fn the_signer_holds_the_armed_shares_with_their_watermarks() {
    let folder = tempfile::tempdir().unwrap();
    let (vault, remote) = with_signer(open(folder.path()), true);
    vault.unload_shares(&[signer(1)]).unwrap();
    let watermarks = Watermarks { source: Epoch(9), target: Epoch(10), slot: Slot(320) };
    assert_eq!(*remote.held.lock().unwrap(), [(signer(2), watermarks)]);
}

#[test]
fn each_signature_of_the_signer_goes_to_its_request() {
    for keeps_history in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let (vault, _) = with_signer(open(folder.path()), keeps_history);
        let permits = vault.permit_attestations(LATE, &[attestation(2, 9, 11, 1), attestation(1, 9, 11, 1)]);
        let mut signed = vault.sign_permitted(permits.into_iter().map(Result::unwrap).collect());
        signed.extend(vault.sign_sync_messages(LATE, Root::ZERO, &[3, 2].map(signer)));
        let signatures: Vec<_> = signed.into_iter().map(|one| one.map(|one| one.signature)).collect();
        let of = |number| Ok(signature_of(signer(number)));
        assert_eq!(signatures, [of(2), of(1), Err(SignRefusal::NotArmed), of(2)]);
    }
}

#[test]
fn the_signer_is_not_asked_for_what_the_node_refuses() {
    let [alone, in_group] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let (vault, remote) = with_signer(open(alone.path()), true);
    assert!(vault.permit_attestations(Slot(0), &[attestation(1, 9, 11, 1)])[0].is_err(), "of the future");
    assert!(!grants(&vault, attestation(1, 9, 10, 1)), "at the floor");
    assert_eq!(*remote.asked.lock().unwrap(), []);

    let (member, shared) = group::member(in_group.path());
    let (vault, remote) = with_signer(member, true);
    *shared.0.lock().unwrap() = None;
    assert!(!grants(&vault, attestation(1, 9, 11, 1)), "fenced");
    assert_eq!(*remote.asked.lock().unwrap(), []);
}

#[test]
fn only_a_signer_with_a_history_is_asked_before_the_record_is_on_disk() {
    for keeps_history in [false, true] {
        let (disk, broken) = FaultyDisk::new();
        let vault = Vault::open(HistoryDb::open_on(disk).unwrap(), chain(7)).unwrap();
        let (vault, remote) = with_signer(vault, keeps_history);
        broken.store(true, Ordering::SeqCst);
        assert!(!grants(&vault, attestation(1, 9, 11, 1)));
        assert_eq!(remote.asked.lock().unwrap().len(), usize::from(keeps_history));
    }
}

#[test]
fn a_signed_message_raises_its_own_watermarks_and_lowers_none() {
    let watermarks =
        |source, target, slot| Watermarks { source: Epoch(source), target: Epoch(target), slot: Slot(slot) };
    let block = |slot| Signable::Block(BeaconBlockHeader { slot: Slot(slot), ..permits::block(0, 1).header });
    let before = watermarks(9, 10, 320);
    let after = |object| Request { signer: signer(1), slot: LATE, object }.watermarks_after_signing(before);
    assert_eq!(after(Signable::Attestation(data(10, 12, 1))), watermarks(10, 12, 320));
    assert_eq!(after(block(321)), watermarks(9, 10, 321));
    for object in [Signable::Attestation(data(3, 4, 1)), block(5), Signable::SyncMessage(Root::ZERO)] {
        assert_eq!(after(object), before);
    }
}

#[derive(Default)]
struct RecordingTimer(Mutex<Vec<SigningIo>>);

impl SigningIoTimer for RecordingTimer {
    fn start(&self, awaited: SigningIo) -> Box<dyn Send> {
        self.0.lock().unwrap().push(awaited);
        Box::new(())
    }
}

#[test]
fn waits_for_the_disk_and_the_signer_are_timed_except_for_registrations() {
    let folder = tempfile::tempdir().unwrap();
    let (vault, _) = with_signer(open(folder.path()), false);
    let timer = Arc::new(RecordingTimer::default());
    vault.set_io_timer(Arc::clone(&timer) as _);
    let waits = || std::mem::take(&mut *timer.0.lock().unwrap());

    assert!(grants(&vault, attestation(1, 9, 11, 1)));
    assert_eq!(waits(), [SigningIo::History, SigningIo::Remote]);
    assert!(vault.sign_sync_messages(LATE, Root::ZERO, &[signer(1)])[0].is_ok());
    assert_eq!(waits(), [SigningIo::Remote]);
    let request = Request { signer: signer(1), slot: LATE, object: objects::registration() };
    assert!(vault.sign(LATE, &[request])[0].is_ok());
    assert_eq!(waits(), []);
}
