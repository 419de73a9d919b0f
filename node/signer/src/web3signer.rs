//! A node's side of web3signer. That program has no RSA key, so the node keeps the operator key, and decrypts each share for the moment of its import.

mod api;
mod body;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crypto::keystore::{Kdf, Password, ValidatorKeystore};
use crypto::rsa::OperatorPrivateKey;
use futures::{StreamExt, stream};
use operator::unix_millis;
use registry::{ArmFailed, ShareFault, ShareKey, ShareOpener};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use types::{BeaconFork, ChainRules, PublicKeyBytes, SignatureBytes};
use vault::interchange::Interchange;
use vault::{Answers, EncryptedShare, Marks, Refused, Remote, Request, Signer};
use zeroize::Zeroizing;

pub use api::Web3Api;

use crate::RemoteSigner;
use crate::error::SignerError;
use crate::health::{Health, Status};
use crate::shares::Shares;

/// Requests under way for one duty, and for all; further ones wait. A long list of registrations so leaves room for votes.
const REQUESTS_EACH: usize = 16;
const REQUESTS_ALL: usize = 64;

/// The signer of a node whose shares are in web3signer.
pub struct Web3Signer {
    api: Web3Api,
    key: Arc<OperatorPrivateKey>,
    chain: Arc<ChainRules>,
    runtime: Handle,
    closed: CancellationToken,
    in_flight: Semaphore,
    health: Health,
    shares: Shares,
    /// Whether web3signer must be asked which keys it has.
    is_list_stale: AtomicBool,
}

impl Web3Signer {
    /// Nothing is sent yet. The calls run on `runtime`.
    ///
    /// # Errors
    /// The chain has reached a fork whose duties web3signer's API lacks.
    pub fn new(
        api: Web3Api,
        key: Arc<OperatorPrivateKey>,
        chain: Arc<ChainRules>,
        runtime: Handle,
    ) -> Result<Self, SignerError> {
        if let Some(warning) = fork_warning(&chain)
            && chain.beacon.fork_at(chain.epoch_at(unix_millis()).unwrap_or_default()).is_gloas()
        {
            return Err(SignerError::Mismatch(warning));
        }
        let (health, in_flight) =
            (Health::new("web3signer", api.url().to_owned()), Semaphore::new(REQUESTS_ALL));
        Ok(Self {
            api,
            key,
            chain,
            runtime,
            closed: CancellationToken::new(),
            in_flight,
            health,
            shares: Shares::default(),
            is_list_stale: AtomicBool::new(true),
        })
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

    async fn sign_one(&self, request: &Request) -> Result<SignatureBytes, Refused> {
        let _counted = self.in_flight.acquire().await;
        self.health.require_up().map_err(|_| Refused::SignerDown)?;
        let ask = async {
            let refused = |why: &str| SignerError::Refused(why.to_owned());
            let body = body::body(&request.message, &self.chain)
                .ok_or_else(|| refused("web3signer has no request for this duty"))?;
            self.api.sign(request.signer.share, &body).await?.ok_or_else(|| {
                self.is_list_stale.store(true, Ordering::Relaxed);
                refused("it does not hold the share yet")
            })
        };
        ask.await.inspect_err(|error| self.health.note_error(error)).map_err(|error| error.refusal())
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

    async fn import(&self, share: &EncryptedShare, marks: Marks) -> Result<(), SignerError> {
        let (keystore, password) =
            self.keystore(share).map_err(|error| SignerError::Refused(error.to_string()))?;
        let history = Interchange::of_marks(
            self.chain.beacon.genesis.genesis_validators_root,
            [(share.signer.share, marks)],
        );
        self.api.import(&keystore, &password, &history).await
    }

    /// Whether a call about one share succeeded. A refusal must not hold up the other shares.
    fn is_done(share: &Signer, outcome: Result<(), SignerError>, what: &str) -> Result<bool, SignerError> {
        if let Err(SignerError::Refused(why)) = &outcome {
            tracing::error!(validator = %share.validator, share = %share.share, "web3signer did not {what} this share: {why}");
            return Ok(false);
        }
        outcome.map(|()| true)
    }

    async fn try_maintain(&self) -> Result<bool, SignerError> {
        let round_trip = self.api.upcheck().await?;
        if self.is_list_stale.swap(false, Ordering::Relaxed) || self.health.require_up().is_err() {
            let held =
                self.api.keys().await.inspect_err(|_| self.is_list_stale.store(true, Ordering::Relaxed))?;
            self.shares.note_held(|share| held.contains(share));
        }
        self.health.note_up(None, round_trip);
        if let Some((share, marks)) = self.shares.missing(1).pop() {
            let is_taken = Self::is_done(&share.signer, self.import(&share, marks).await, "import")?;
            self.shares.note_offered(&share.signer, is_taken);
        } else if let Some(signer) = self.shares.released(1).pop() {
            Self::is_done(&signer, self.api.delete(signer.share).await, "delete")?;
            self.shares.note_dropped(&[signer]);
        } else {
            return Ok(false);
        }
        Ok(true)
    }
}

fn fork_warning(chain: &ChainRules) -> Option<String> {
    let epoch = chain.beacon.forks.epoch_of(BeaconFork::Gloas)?;
    Some(format!(
        "from epoch {epoch} on (Gloas) web3signer cannot sign blocks, aggregates and payload duties: move to `capstan signer`"
    ))
}

impl Remote for Web3Signer {
    fn hold(&self, share: EncryptedShare, marks: Marks) {
        self.shares.hold(share, marks);
        self.is_list_stale.store(true, Ordering::Relaxed);
    }

    fn release(&self, signer: Signer) {
        self.shares.release(signer);
    }

    fn sign<'a>(&'a self, requests: &'a [Request]) -> Answers<'a> {
        Box::new(move || {
            let calls = stream::iter(requests).map(|request| self.sign_one(request)).buffered(REQUESTS_EACH);
            let answers: Vec<_> =
                self.wait(calls.collect()).unwrap_or_else(|| vec![Err(Refused::SignerDown); requests.len()]);
            self.shares.note_signed(requests, &answers);
            self.health.count(&answers);
            answers
        })
    }

    /// Its slashing protection can be switched off.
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

    fn close(&self) {
        self.closed.cancel();
    }

    fn status(&self) -> Status {
        Status { warning: fork_warning(&self.chain), ..self.health.status(&self.shares) }
    }
}
