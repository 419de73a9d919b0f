//! The traits that the registry depends on: for decrypting shares, arming them, and storing exit requests.

use crypto::bls::SecretKey;
use crypto::rsa::{OperatorPrivateKey, ShareError};
use store::{FileId, Generation};
use types::PublicKeyBytes;

use crate::state::faults::ShareFault;
use crate::state::set::ExitRequest;

/// Decrypts our key shares. Pure: the same bytes give the same result.
pub trait ShareDecryptor: ShareOpener {
    /// Decrypts a share, and checks it against its registered public key.
    ///
    /// # Errors
    /// [`ShareError`]; the registration is malformed for us then.
    fn decrypt(&self, ciphertext: &[u8], registered: &PublicKeyBytes) -> Result<SecretKey, ShareError>;
}

impl ShareDecryptor for OperatorPrivateKey {
    fn decrypt(&self, ciphertext: &[u8], registered: &PublicKeyBytes) -> Result<SecretKey, ShareError> {
        self.decrypt_share(ciphertext, registered).map(|(secret, _)| secret)
    }
}

/// Key material of a share.
pub enum ShareKey {
    /// Its secret, to sign in this process.
    Plain(SecretKey),
    /// Its ciphertext, for a remote signer.
    Encrypted(Vec<u8>),
}

/// Checks which of our shares are usable, with the operator key or the remote signer that has it. Calls
/// block.
pub trait ShareOpener: Send + Sync {
    /// Whether a ciphertext holds the secret of the registered share key.
    ///
    /// # Errors
    /// The check cannot be made now; the blocks are retried later.
    fn check(
        &self,
        ciphertext: &[u8],
        registered: &PublicKeyBytes,
    ) -> Result<Result<ShareKey, ShareFault>, ArmFailed>;

    /// Opens a share that passed [`Self::check`] before. Needs no remote signer, so a node can start without
    /// one.
    fn reopen(&self, ciphertext: &[u8], registered: &PublicKeyBytes) -> Option<ShareKey>;
}

impl<T: ShareDecryptor> ShareOpener for T {
    fn check(
        &self,
        ciphertext: &[u8],
        registered: &PublicKeyBytes,
    ) -> Result<Result<ShareKey, ShareFault>, ArmFailed> {
        Ok(self.decrypt(ciphertext, registered).map(ShareKey::Plain).map_err(Into::into))
    }

    fn reopen(&self, ciphertext: &[u8], registered: &PublicKeyBytes) -> Option<ShareKey> {
        self.decrypt(ciphertext, registered).ok().map(ShareKey::Plain)
    }
}

/// A validator and our share of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SharePlace {
    /// The validator.
    pub validator: PublicKeyBytes,
    /// Public key of our share.
    pub share: PublicKeyBytes,
}

/// An opened share, for the vault to arm.
pub struct ShareToArm {
    /// Whose.
    pub place: SharePlace,
    /// The secret, plain or encrypted.
    pub secret: ShareKey,
    /// Unix time of the block that assigned us the share. `None` if no block did: it is armed after a
    /// restart, or because a reorg undid the block that took it away.
    pub since: Option<u64>,
}

/// Why shares are armed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arming {
    /// They were ours before this process began.
    Resume,
    /// They were just assigned or reactivated, so must not contradict anything signed elsewhere until now, or
    /// by operators who do not know of it yet.
    Anew,
}

/// A signing history's version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryVersion {
    /// Identity of the file.
    pub id: FileId,
    /// Number of its last commit.
    pub generation: Generation,
}

/// Why arming, disarming or storing exits failed; the operation is retried.
pub type ArmFailed = Box<dyn std::error::Error + Send + Sync>;

/// The registry's interface to the vault, which lets shares sign. Calls block.
pub trait Armer: Send + Sync {
    /// Durably and idempotently records each share's validator, in registration order. A share belongs to its
    /// first validator for ever. Called before [`Armer::arm`], even for shares that were removed again since.
    ///
    /// Returns the shares that belong to another validator: they are not armed.
    ///
    /// # Errors
    /// Not all were recorded; the blocks are not applied, and are retried.
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed>;

    /// Durably and idempotently corrects each share's validator, after a checkpoint's audit has read every
    /// registration.
    ///
    /// # Errors
    /// Not all were corrected; the audit does not end, and is retried.
    fn rebind(&self, firsts: &[SharePlace]) -> Result<(), ArmFailed>;

    /// Makes shares able to sign, durably and idempotently. Called before the validators are published.
    ///
    /// # Errors
    /// Nothing was armed; the blocks are not applied, and tried again.
    fn arm(&self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed>;

    /// Stops shares from signing, once the validators are removed, liquidated, or no longer ours.
    ///
    /// # Errors
    /// As [`Armer::arm`].
    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed>;

    /// Durably and idempotently cancels the exit requests of validators that were just removed. Called before
    /// [`Armer::keep_exits`].
    ///
    /// # Errors
    /// The requests may remain; the blocks are not applied, and are retried.
    fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), ArmFailed>;

    /// Durably and idempotently stores exit requests for our validators. Called before the cursor passes
    /// their blocks, since the event is read only once.
    ///
    /// # Errors
    /// Not all were stored; the blocks are not applied, and are retried.
    fn keep_exits(&self, requests: &[ExitRequest]) -> Result<(), ArmFailed>;

    /// The signing history's version, to compare at the next startup.
    fn history_version(&self) -> HistoryVersion;
}
