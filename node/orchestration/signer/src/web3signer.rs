//! The node's client of web3signer. web3signer has no RSA key, so the node keeps the operator key, and
//! decrypts each share only to import it.

mod api;
pub(crate) mod body;
mod gloas;
pub(crate) mod lanes;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use crypto::keystore::{Kdf, Password, ValidatorKeystore};
use crypto::rsa::OperatorPrivateKey;
use futures::{StreamExt, stream};
use parking_lot::Mutex;
use registry::{ArmFailed, ShareFault, ShareKey, ShareOpener};
use tokio::runtime::Handle;
use tokio_util::sync::CancellationToken;
use types::status::SignerKind;
use types::{ChainRules, PublicKeyBytes, Signable, SignatureBytes, VersionedAggregate};
use vault::interchange::Interchange;
use vault::{EncryptedShare, PendingSignatures, RemoteSigning, Request, SignRefusal, SignerId, Watermarks};
use zeroize::Zeroizing;

pub use api::Web3Api;

use self::api::Reply;
use self::gloas::GloasSupport;
use self::lanes::Lanes;
use crate::RemoteSigner;
use crate::error::{Result, SignerError};
use crate::health::{Health, Status};
use crate::shares::Shares;

/// Signs with shares that are held in a web3signer.
pub struct Web3Signer {
    api: Web3Api,
    key: Arc<OperatorPrivateKey>,
    chain: Arc<ChainRules>,
    runtime: Handle,
    closed: CancellationToken,
    lanes: Lanes,
    gloas: GloasSupport,
    health: Health,
    shares: Shares,
    /// Whether web3signer's key list must be refetched.
    is_list_stale: AtomicBool,
    /// Key listing error.
    list_failure: Mutex<Option<String>>,
    /// Whether the last signing batch returned any signature.
    does_sign: AtomicBool,
}

impl Web3Signer {
    /// Does not connect. Calls run on `runtime`.
    #[must_use]
    pub fn new(api: Web3Api, key: Arc<OperatorPrivateKey>, chain: Arc<ChainRules>, runtime: Handle) -> Self {
        Self {
            health: Health::new(SignerKind::Web3signer, api.url().to_owned()),
            api,
            key,
            chain,
            runtime,
            closed: CancellationToken::new(),
            lanes: Lanes::new(),
            gloas: GloasSupport::default(),
            shares: Shares::default(),
            is_list_stale: AtomicBool::new(true),
            list_failure: Mutex::default(),
            does_sign: AtomicBool::new(false),
        }
    }

    /// Blocks until the work is done; `None` once the signer is closed.
    fn wait<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        self.runtime.block_on(async {
            tokio::select! {
                biased;
                () = self.closed.cancelled() => None,
                done = work => Some(done),
            }
        })
    }

    /// A failure affects only this request: only the check in [`RemoteSigner::maintain`] detects an outage.
    async fn sign_one(&self, request: &Request, asked: Instant) -> Result<SignatureBytes> {
        let slot = Duration::from_millis(self.chain.network.slot_millis());
        let _permit = self.lanes.acquire(&request.object, asked + slot).await?;
        self.health.require_up()?;
        let body = body::body(request, &self.chain).map_err(|why| SignerError::Refused(why.to_owned()))?;
        match self.api.sign(request.signer.share, &body).await? {
            Reply::Signed(signature) => Ok(signature),
            Reply::NoKey => {
                self.is_list_stale.store(true, Ordering::Relaxed);
                Err(SignerError::Refused("it does not hold the share yet".to_owned()))
            }
            Reply::Refused(status) => {
                let lack = self
                    .gloas
                    .missing_support()
                    .filter(|_| self.needs_gloas(&request.object) && status.as_u16() != 412);
                Err(lack.map_or_else(|| api::refused(status), SignerError::Refused))
            }
        }
    }

    /// Whether signing this message needs web3signer's Gloas support.
    fn needs_gloas(&self, object: &Signable) -> bool {
        if let Signable::Block(header) = object {
            return self.chain.beacon.fork_at(self.chain.network.epoch_of(header.slot)).is_gloas();
        }
        matches!(
            object,
            Signable::Aggregate(VersionedAggregate::Gloas(_))
                | Signable::PayloadAttestation(_)
                | Signable::Preferences(_)
                | Signable::RequestAuth(_)
        )
    }

    /// Returns the results in the order of the requests, and logs each cause of failure once.
    async fn sign_all(&self, requests: &[Request]) -> Vec<Result<SignatureBytes, SignRefusal>> {
        let mut answers = vec![Err(SignRefusal::SignerDown); requests.len()];
        let mut causes = BTreeMap::<String, usize>::new();
        let asked = Instant::now();
        // Unordered, so that a slow response does not hold up later requests.
        let mut calls = stream::iter(requests.iter().zip(&mut answers))
            .map(|(request, answer)| async move { (answer, self.sign_one(request, asked).await) })
            .buffer_unordered(lanes::URGENT);
        while let Some((answer, outcome)) = calls.next().await {
            *answer = outcome.map_err(|error| {
                *causes.entry(error.to_string()).or_default() += 1;
                error.refusal()
            });
        }
        drop(calls);
        // Outages are logged already.
        for (cause, count) in causes.iter().filter(|_| self.health.require_up().is_ok()) {
            tracing::warn!(address = self.api.url(), count, "{cause}");
        }
        answers
    }

    /// The share as a keystore, and its random password.
    fn keystore(
        &self,
        share: &EncryptedShare,
    ) -> Result<(String, Zeroizing<String>), Box<dyn std::error::Error>> {
        let (secret, _) = self.key.decrypt_share(&share.ciphertext, &share.signer.share)?;
        let password = Zeroizing::new(hex::encode(Zeroizing::new(rand::random::<[u8; 32]>())));
        let keystore = ValidatorKeystore::encrypt(
            &secret,
            &Password::new(&password)?,
            Kdf::Pbkdf2,
            "",
            &mut rand::rng(),
        )?;
        Ok((keystore.to_json()?, password))
    }

    async fn import(&self, share: &EncryptedShare, watermarks: Watermarks) -> Result<()> {
        let (keystore, password) =
            self.keystore(share).map_err(|error| SignerError::Refused(error.to_string()))?;
        let history = Interchange::from_watermarks(
            self.chain.beacon.genesis.genesis_validators_root,
            [(share.signer.share, watermarks)],
        );
        self.api.import(&keystore, &password, &history).await
    }

    /// Fetches web3signer's key list. Returns false if that fails, which does not stop signing.
    async fn read_list(&self) -> Result<bool> {
        let held = self.api.keys().await;
        let failure = held.as_ref().err().map(ToString::to_string);
        let was_failing = std::mem::replace(&mut *self.list_failure.lock(), failure).is_some();
        self.is_list_stale.fetch_or(held.is_err(), Ordering::Relaxed);
        match &held {
            Ok(held) => {
                self.shares.note_held(|share| held.contains(share));
                self.shares.forget_released_unless(|share| held.contains(share));
            }
            Err(error @ SignerError::Mismatch(_)) => return Err(error.clone()),
            Err(_) if was_failing => {}
            Err(error) => {
                tracing::warn!("cannot list web3signer's keys, so no shares are imported: {error}");
            }
        }
        Ok(held.is_ok())
    }

    async fn try_maintain(&self) -> Result<bool> {
        let round_trip = self.api.upcheck().await?;
        let was_down = self.health.require_up().is_err();
        let is_stale = self.is_list_stale.swap(false, Ordering::Relaxed) || was_down;
        let is_list_known = !is_stale || self.read_list().await?;
        self.health.note_up(None, round_trip);
        self.gloas.check(&self.api, &self.chain, was_down).await;
        if !is_list_known {
            return Ok(false);
        }
        // A failure with one share holds up neither the others nor any duty.
        let report = |SignerId { validator, share }: SignerId, what: &str, error: &SignerError| {
            tracing::error!(%validator, %share, "web3signer failed to {what} a share: {error}");
        };
        if let Some((share, watermarks)) = self.shares.missing(1).pop() {
            let outcome = self.import(&share, watermarks).await;
            let is_taken = outcome.inspect_err(|error| report(share.signer, "import", error)).is_ok();
            self.shares.note_offered(&share.signer, is_taken);
        } else if let Some(signer) = self.shares.released(1).pop() {
            match self.api.delete(signer.share).await {
                Ok(()) => {}
                Err(SignerError::Unreachable(_) | SignerError::Busy) => return Ok(false),
                Err(error) => report(signer, "delete", &error),
            }
            self.shares.note_dropped(&[signer]);
        } else {
            return Ok(false);
        }
        Ok(true)
    }
}

impl RemoteSigning for Web3Signer {
    fn hold(&self, share: EncryptedShare, watermarks: Watermarks) {
        self.shares.hold(share, watermarks);
        self.is_list_stale.store(true, Ordering::Relaxed);
    }

    fn release(&self, signer: SignerId) {
        self.shares.release(signer);
    }

    fn sign<'a>(&'a self, requests: &'a [Request]) -> PendingSignatures<'a> {
        Box::new(move || {
            let answers = self.wait(self.sign_all(requests));
            let answers = answers.unwrap_or_else(|| vec![Err(SignRefusal::SignerDown); requests.len()]);
            self.shares.note_signed(requests, &answers);
            // Envelopes are never sent to web3signer, so they must not count as its failures.
            let is_asked = |request: &Request| !matches!(request.object, Signable::Envelope(_));
            let asked = requests.iter().zip(&answers).filter(|(request, _)| is_asked(request));
            if asked.clone().next().is_some() {
                self.does_sign.store(answers.iter().any(Result::is_ok), Ordering::Relaxed);
            }
            self.health.count(asked.map(|(_, answer)| answer));
            answers
        })
    }

    /// web3signer's protection may be turned off.
    fn keeps_history(&self) -> bool {
        false
    }
}

impl ShareOpener for Web3Signer {
    fn check(
        &self,
        ciphertext: &[u8],
        registered: &PublicKeyBytes,
    ) -> Result<Result<ShareKey, ShareFault>, ArmFailed> {
        Ok(self.key.check(ciphertext, registered)?.map(|_| ShareKey::Encrypted(ciphertext.to_vec())))
    }

    fn reopen(&self, ciphertext: &[u8], _registered: &PublicKeyBytes) -> Option<ShareKey> {
        Some(ShareKey::Encrypted(ciphertext.to_vec()))
    }
}

impl RemoteSigner for Web3Signer {
    fn maintain(&self) -> bool {
        let outcome = self.wait(self.try_maintain()).unwrap_or(Ok(false));
        outcome.inspect_err(|error| self.health.note_error(error)).unwrap_or(false)
    }

    fn discard(&self, signers: &[SignerId]) {
        self.shares.discard(signers);
        self.is_list_stale.store(true, Ordering::Relaxed);
    }

    fn close(&self) {
        self.closed.cancel();
    }

    fn status(&self) -> Status {
        let mut status = Status { warning: self.gloas.missing_support(), ..self.health.status(&self.shares) };
        // Signing is still attempted; one signature proves it has the shares.
        if status.problem.is_none() && !self.does_sign.load(Ordering::Relaxed) {
            let unfit = |why| format!("web3signer does not list its keys, so no shares are imported ({why})");
            status.problem = self.list_failure.lock().clone().map(unfit).map(SignerError::Unfit);
        }
        status
    }
}
