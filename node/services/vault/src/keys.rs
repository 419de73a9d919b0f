//! The key shares that are loaded in memory.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use crypto::bls::SecretKey;
use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use types::PublicKeyBytes;

use crate::error::SignRefusal;
use crate::floor::FloorStatus;
use crate::open_floors::OpenFloors;
use crate::permit::SignerId;

/// A decrypted key share, to be loaded for signing by [`crate::Vault::load_shares`].
pub struct SecretShare {
    /// The public key of the share's validator.
    pub validator: PublicKeyBytes,
    /// The share's public key, as registered in the SSV contract.
    pub share: PublicKeyBytes,
    /// The share's secret.
    pub secret: SecretKey,
}

impl SecretShare {
    /// Returns the public keys of the validator and the share.
    #[must_use]
    pub const fn signer(&self) -> SignerId {
        SignerId { validator: self.validator, share: self.share }
    }
}

/// A key share that is loaded for signing, with the validators that use it. The SSV contract does not stop
/// several validators from registering the same share key.
struct LoadedShare {
    /// The secret key; `None` if a remote signer holds it, or no validator uses the share.
    secret: Option<Arc<SecretKey>>,
    validators: BTreeSet<PublicKeyBytes>,
    /// Set when a database write for this share has failed.
    stopped: bool,
}

/// All key shares that this process has loaded for signing, by share public key.
#[derive(Default)]
pub(crate) struct KeyRing {
    held: RwLock<HashMap<PublicKeyBytes, LoadedShare>>,
    pub floors: OpenFloors,
}

impl KeyRing {
    /// Loads a key share for a validator. If a database failure has disabled the share, it stays disabled.
    pub(crate) fn load(&self, signer: SignerId, secret: Option<SecretKey>) {
        let mut held = self.write();
        let entry = held.entry(signer.share).or_insert_with(|| LoadedShare {
            secret: None,
            validators: BTreeSet::new(),
            stopped: false,
        });
        entry.secret = entry.secret.take().or_else(|| secret.map(Arc::new));
        entry.validators.insert(signer.validator);
    }

    /// Unloads a key share for one validator. If no other validator uses the share, drops its secret key and
    /// returns `true`.
    pub(crate) fn unload(&self, signer: SignerId) -> bool {
        let mut held = self.write();
        let Some(entry) = held.get_mut(&signer.share) else { return true };
        entry.validators.remove(&signer.validator);
        let unused = entry.validators.is_empty();
        // Keep the entry of a share that a failed database write has disabled, even if no validator uses it.
        // The entry holds the `stopped` flag, so without it a reloaded share could sign before recovery.
        if unused && !entry.stopped {
            held.remove(&signer.share);
        } else if unused {
            entry.secret = None;
        }
        unused
    }

    /// Unloads a share for every validator except `signer.validator`.
    pub(crate) fn unload_for_other_validators(&self, signer: SignerId) {
        if let Some(entry) = self.write().get_mut(&signer.share) {
            entry.validators.retain(|validator| *validator == signer.validator);
        }
    }

    /// Returns the secret key of a share that may sign, or the reason why it may not.
    pub(crate) fn secret_key(&self, signer: &SignerId) -> Result<Arc<SecretKey>, SignRefusal> {
        self.secret_key_if_local(signer)?.ok_or(SignRefusal::NotArmed)
    }

    /// Checks that a share is loaded and may sign, locally or at the remote signer.
    pub(crate) fn check_can_sign(&self, signer: &SignerId) -> Result<(), SignRefusal> {
        self.secret_key_if_local(signer).map(drop)
    }

    /// Checks that a share may sign, and returns its secret key unless a remote signer holds it.
    fn secret_key_if_local(&self, signer: &SignerId) -> Result<Option<Arc<SecretKey>>, SignRefusal> {
        let held = self.read();
        let entry = held.get(&signer.share).ok_or(SignRefusal::NotArmed)?;
        if entry.stopped {
            return Err(SignRefusal::Stopped);
        }
        if !entry.validators.contains(&signer.validator) || self.floors.awaits_clock_check(&signer.share) {
            return Err(SignRefusal::NotArmed);
        }
        Ok(entry.secret.clone())
    }

    /// Disables signing for these shares after a database failure, until [`Self::reenable_shares`] is called.
    pub(crate) fn disable_shares(&self, shares: impl IntoIterator<Item = PublicKeyBytes>) {
        let mut held = self.write();
        for share in shares {
            if let Some(entry) = held.get_mut(&share) {
                entry.stopped = true;
            }
        }
    }

    /// Re-enables the key shares that were disabled after a database failure. Drops those that were unloaded
    /// while they were disabled.
    pub(crate) fn reenable_shares(&self) {
        self.write().retain(|_, entry| {
            entry.stopped = false;
            !entry.validators.is_empty()
        });
    }

    /// Returns the shares that may not sign because a database write for them has failed.
    pub(crate) fn disabled_shares(&self) -> Vec<PublicKeyBytes> {
        self.read().iter().filter(|(_, held)| held.stopped).map(|(share, _)| *share).collect()
    }

    /// Returns the number of shares that can sign.
    pub(crate) fn ready_share_count(&self) -> usize {
        let held = self.read().values().filter(|held| !held.stopped && !held.validators.is_empty()).count();
        held.saturating_sub(self.floors.count_with_status(FloorStatus::OpenTime))
    }

    fn read(&self) -> RwLockReadGuard<'_, HashMap<PublicKeyBytes, LoadedShare>> {
        self.held.read()
    }

    /// Locks the map of loaded key shares for writing.
    fn write(&self) -> RwLockWriteGuard<'_, HashMap<PublicKeyBytes, LoadedShare>> {
        self.held.write()
    }
}
