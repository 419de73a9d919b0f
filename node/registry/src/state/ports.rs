//! What the registry needs of others: someone who opens shares, and someone who arms them and keeps what their owners ask for.

use crypto::bls::SecretKey;
use crypto::rsa::{OperatorPrivateKey, ShareError};
use store::{FileId, Generation};
use types::PublicKeyBytes;

use crate::state::faults::ShareFault;
use crate::state::set::ExitRequest;

/// Opens our own shares. A pure call: the same bytes give the same answer.
pub trait ShareDecryptor: ShareOpener {
    /// The secret in a ciphertext, if it is that of the registered share key.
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

/// What a share is armed with.
pub enum ShareKey {
    /// Its secret, to sign in this process.
    Plain(SecretKey),
    /// Its ciphertext, for a remote signer.
    Encrypted(Vec<u8>),
}

/// Tells which of our shares are usable: the operator key itself, or the remote signer that has it. Calls block.
pub trait ShareOpener: Send + Sync {
    /// Whether a ciphertext holds the secret of the registered share key.
    ///
    /// # Errors
    /// Nobody can tell now; the blocks are not applied, and tried again.
    fn check(
        &self,
        ciphertext: &[u8],
        registered: &PublicKeyBytes,
    ) -> Result<Result<ShareKey, ShareFault>, ArmFailed>;

    /// For a share that has passed [`Self::check`] before. Needs no remote signer, so that a node starts without one.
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

/// An opened share on its way to the vault.
pub struct ShareToArm {
    /// Whose.
    pub place: SharePlace,
    /// The secret, plain or encrypted.
    pub secret: ShareKey,
    /// Unix seconds of the block that gave it to us. `None` when no block did: it is ours
    /// after a restart, or again because a block that took it away is in the chain no more.
    pub since: Option<u64>,
}

/// Why shares are armed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Arming {
    /// They were ours before this process began.
    Resume,
    /// They were assigned or reactivated now: nothing may be contradicted that was signed elsewhere until now, or is signed by operators who do
    /// not know of it yet.
    Anew,
}

/// A state of the signing history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HistoryVersion {
    /// Identity of the file.
    pub id: FileId,
    /// Number of its last commit.
    pub generation: Generation,
}

/// Why shares could not be armed or disarmed, or exits not be written down; it is tried again.
pub type ArmFailed = Box<dyn std::error::Error + Send + Sync>;

/// What the registry needs of the vault: it makes shares able to sign. Calls block.
pub trait Armer: Send + Sync {
    /// Notes for which validator each of these shares was given to us, in the order of their registrations, durably and idempotently. A share belongs to its
    /// first validator for ever. Called before [`Armer::arm`], also for what was taken away again since.
    ///
    /// Returns those that belong to another validator: they are not armed.
    ///
    /// # Errors
    /// Not all are noted; the blocks are not applied, and tried again.
    fn claim(&self, given: &[SharePlace]) -> Result<Vec<SharePlace>, ArmFailed>;

    /// Corrects whose these shares are, durably and idempotently: the audit of a checkpoint has read every registration.
    ///
    /// # Errors
    /// Not all are corrected; the audit does not end, and it is tried again.
    fn rebind(&self, firsts: &[SharePlace]) -> Result<(), ArmFailed>;

    /// Makes shares able to sign, durably and idempotently. Called before the validators are published.
    ///
    /// # Errors
    /// Nothing was armed; the blocks are not applied, and tried again.
    fn arm(&self, shares: Vec<ShareToArm>, arming: Arming) -> Result<(), ArmFailed>;

    /// Takes that ability away. Called once the validators are gone, liquidated, or not ours any more.
    ///
    /// # Errors
    /// As [`Armer::arm`].
    fn disarm(&self, places: &[SharePlace]) -> Result<(), ArmFailed>;

    /// Cancels the exits that were asked for of validators which are removed now, durably and idempotently. Called before
    /// [`Armer::keep_exits`].
    ///
    /// # Errors
    /// They may still stand; the blocks are not applied, and tried again.
    fn remove_exits(&self, validators: &[PublicKeyBytes]) -> Result<(), ArmFailed>;

    /// Writes down exits that owners of validators of ours ask for, durably and idempotently. Called before the cursor goes past their
    /// blocks: the event is read once.
    ///
    /// # Errors
    /// Not all are written down; the blocks are not applied, and tried again.
    fn keep_exits(&self, requests: &[ExitRequest]) -> Result<(), ArmFailed>;

    /// The present state of the history, to be compared at the next start.
    fn history_version(&self) -> HistoryVersion;
}
