//! A remote signer: the product's [`SignerVault`] on a disk of its own and with a right clock, and a node's client of it.
//!
//! A question and its answer take no time.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use types::{ByteList, PublicKeyBytes, RsaSignature, SignatureBytes, Slot, SsvMessage};

use super::disk::{Disk, Owner};
use super::{World, now_ms, now_slot, with};
use crate::doubles::crypto::bls::SecretKey;
use crate::doubles::crypto::rsa::OperatorPrivateKey;
use crate::doubles::store::HistoryDb;
use crate::executor::{now, sleep_until};
use crate::keys::Key;
use crate::product::operator::{MessageSigner, SignError};
use crate::product::vault::{
    self, EncryptedShare, MAX_SERVED_SHARES, PendingSignatures, RemoteSigning, Request, SecretShare, Session,
    SignRefusal, SignerVault, Watermarks,
};
use crate::scenario::{EQUIPPED, Fault, SLOT_MS, SLOTS_PER_EPOCH, Scenario};

pub struct Signer {
    pub disk: Disk,
    /// `None` until it is asked after a start.
    process: Option<Rc<Service>>,
    starts: u64,
}

struct Service {
    vault: SignerVault,
    session: Session,
    /// Tells a node that its shares are gone.
    instance: u64,
}

impl Signer {
    pub fn new(scenario: &Scenario) -> Self {
        Self { disk: Disk::new(scenario), process: None, starts: 0 }
    }

    /// Its shares are in memory only.
    pub fn kill(&mut self) {
        self.process = None;
        self.disk.recover();
    }
}

impl World {
    pub fn signer_suffers(&self, fault: Fault) -> bool {
        self.scenario.incidents.iter().any(|one| one.fault == fault && one.hits(EQUIPPED, now_ms()))
    }

    fn signer(&mut self) -> &mut Signer {
        self.signer.as_mut().expect("the scenario has a remote signer")
    }
}

/// The signer, unless it is down.
fn service() -> Option<Rc<Service>> {
    if with(|world| world.signer_suffers(Fault::SignerDown)) {
        return None;
    }
    with(|world| world.signer().process.clone()).or_else(|| {
        let vault = SignerVault::open(HistoryDb(Owner::RemoteSigner), MAX_SERVED_SHARES).ok()?;
        let session = vault.open_session(with(|world| Arc::clone(&world.rules))).ok()?;
        with(|world| {
            let signer = world.signer();
            signer.starts += 1;
            let service = Service { vault, session, instance: signer.starts };
            Some(Rc::clone(signer.process.insert(Rc::new(service))))
        })
    })
}

/// The latest slot that the signer signs for.
fn latest_slot() -> Slot {
    with(|world| world.scenario.slot(now_slot() + 1))
}

/// One node's connection to the signer.
#[derive(Default)]
pub struct Client(Mutex<BTreeMap<PublicKeyBytes, Wanted>>);

struct Wanted {
    signer: vault::SignerId,
    watermarks: Watermarks,
    /// The instance of the signer that has it.
    loaded: Option<u64>,
}

impl Client {
    fn shares(&self) -> MutexGuard<'_, BTreeMap<PublicKeyBytes, Wanted>> {
        self.0.lock()
    }

    /// Whether the signer answers, and its history takes writes.
    pub fn is_ready(&self) -> bool {
        with(|world| !world.signer_suffers(Fault::SignerDown) && !world.signer().disk.has_failed())
    }

    /// What signer and client do in every slot: the one recovers its history, the other loads what is missing.
    pub async fn maintain(self: Arc<Self>) {
        loop {
            if let Some(service) = service() {
                let _ = service.vault.recover();
                self.load(&service);
            }
            sleep_until(now() + SLOT_MS * 1_000).await;
        }
    }

    fn load(&self, service: &Service) {
        if with(|world| world.wall_clock().abs_diff(world.true_clock())) > SLOT_MS * 1_000 {
            return;
        }
        // At the start of the history the signer has had its shares for long.
        let slot = latest_slot().saturating_sub(if now() == 0 { 3 * SLOTS_PER_EPOCH } else { 0 });
        for wanted in self.shares().values_mut().filter(|wanted| wanted.loaded != Some(service.instance)) {
            let vault::SignerId { validator, share } = wanted.signer;
            let secret = SecretKey(Key::find(&share).expect("a share of the history"));
            let loaded = service
                .session
                .load(slot, vec![(SecretShare { validator, share, secret }, wanted.watermarks)]);
            wanted.loaded = loaded.is_ok().then_some(service.instance);
        }
    }

    fn ask(&self, requests: &[Request]) -> Vec<Result<SignatureBytes, SignRefusal>> {
        let Some(service) = service() else { return vec![Err(SignRefusal::SignerDown); requests.len()] };
        self.load(&service);
        let note = |(request, answer): (&Request, Result<vault::ShareSignature, SignRefusal>)| {
            if let Some(wanted) = self.shares().get_mut(&request.signer.share) {
                match answer {
                    Ok(_) => wanted.watermarks = request.watermarks_after_signing(wanted.watermarks),
                    Err(SignRefusal::NotArmed) => wanted.loaded = None,
                    Err(_) => {}
                }
            }
            answer.map(|signed| signed.signature).map_err(|_| SignRefusal::SignerRefused)
        };
        let mut answers: Vec<_> =
            requests.iter().zip(service.session.sign(latest_slot(), requests)).map(note).collect();
        // Another machine of the group has unloaded a share.
        if self.shares().values().any(|wanted| wanted.loaded.is_none()) {
            self.load(&service);
            answers = requests.iter().zip(service.session.sign(latest_slot(), requests)).map(note).collect();
        }
        answers
    }
}

impl RemoteSigning for Client {
    fn hold(&self, EncryptedShare { signer, .. }: EncryptedShare, watermarks: Watermarks) {
        self.shares().insert(signer.share, Wanted { signer, watermarks, loaded: None });
    }

    fn release(&self, signer: vault::SignerId) {
        self.shares().remove(&signer.share);
        if let Some(service) = service() {
            service.vault.unload(signer);
        }
    }

    fn sign<'a>(&'a self, requests: &'a [Request]) -> PendingSignatures<'a> {
        let answers = self.ask(requests);
        Box::new(move || answers)
    }

    fn keeps_history(&self) -> bool {
        true
    }
}

impl MessageSigner for Client {
    fn sign_message(&self, message: &SsvMessage) -> Result<RsaSignature, SignError> {
        service().ok_or_else(|| SignError::Remote(SignRefusal::SignerDown.into()))?;
        let signature = OperatorPrivateKey(EQUIPPED).sign(&message.signed_bytes())?;
        ByteList::new(signature.to_vec()).map_err(|_| SignError::Length)
    }
}
