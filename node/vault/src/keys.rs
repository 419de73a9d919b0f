//! The shares in memory.

use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use crypto::bls::SecretKey;
use types::PublicKeyBytes;

use crate::error::Refused;
use crate::floor::Certainty;
use crate::open_floors::OpenFloors;
use crate::permit::Signer;

/// A decrypted share on its way into the vault.
pub struct ArmShare {
    /// The validator it is a share of.
    pub validator: PublicKeyBytes,
    /// The share's public key, as registered.
    pub share: PublicKeyBytes,
    /// The share's secret.
    pub secret: SecretKey,
}

impl ArmShare {
    /// Who signs with it.
    #[must_use]
    pub const fn signer(&self) -> Signer {
        Signer { validator: self.validator, share: self.share }
    }
}

/// One share. Nothing keeps two validators from being registered with the same share key, so it knows all of them.
struct Held {
    /// `None` if a remote signer has it.
    secret: Option<Arc<SecretKey>>,
    validators: BTreeSet<PublicKeyBytes>,
    stopped: bool,
}

/// All armed shares of this process, by share key.
#[derive(Default)]
pub(crate) struct KeyRing {
    held: RwLock<HashMap<PublicKeyBytes, Held>>,
    pub floors: OpenFloors,
}

impl KeyRing {
    /// Adds a share. A stopped one stays stopped.
    pub(crate) fn hold(&self, signer: Signer, secret: Option<SecretKey>) {
        let mut held = self.write();
        let entry = held.entry(signer.share).or_insert_with(|| Held {
            secret: secret.map(Arc::new),
            validators: BTreeSet::new(),
            stopped: false,
        });
        entry.validators.insert(signer.validator);
    }

    /// Releases a share for one validator. True when no validator needs it any more and the secret is gone.
    pub(crate) fn release(&self, signer: Signer) -> bool {
        let mut held = self.write();
        let Some(entry) = held.get_mut(&signer.share) else { return true };
        entry.validators.remove(&signer.validator);
        let unused = entry.validators.is_empty();
        // A stopped share must not come back by being armed anew, so it stays, without a validator.
        if unused && !entry.stopped {
            held.remove(&signer.share);
        }
        unused
    }

    /// Releases a share for every validator but this one.
    pub(crate) fn release_others(&self, signer: Signer) {
        if let Some(entry) = self.write().get_mut(&signer.share) {
            entry.validators.retain(|validator| *validator == signer.validator);
        }
    }

    /// The secret of a signer that may sign.
    pub(crate) fn secret(&self, signer: &Signer) -> Result<Arc<SecretKey>, Refused> {
        self.find(signer)?.ok_or(Refused::NotArmed)
    }

    /// Whether a signer may sign, here or remotely.
    pub(crate) fn check(&self, signer: &Signer) -> Result<(), Refused> {
        self.find(signer).map(drop)
    }

    fn find(&self, signer: &Signer) -> Result<Option<Arc<SecretKey>>, Refused> {
        let held = self.read();
        let entry = held.get(&signer.share).ok_or(Refused::NotArmed)?;
        if entry.stopped {
            return Err(Refused::Stopped);
        }
        if !entry.validators.contains(&signer.validator) || self.floors.is_waiting(&signer.share) {
            return Err(Refused::NotArmed);
        }
        Ok(entry.secret.clone())
    }

    /// Stops shares: they sign nothing until [`Self::resume`].
    pub(crate) fn stop(&self, shares: impl IntoIterator<Item = PublicKeyBytes>) {
        let mut held = self.write();
        for share in shares {
            if let Some(entry) = held.get_mut(&share) {
                entry.stopped = true;
            }
        }
    }

    /// Lets stopped shares sign again. Those that were released meanwhile leave.
    pub(crate) fn resume(&self) {
        self.write().retain(|_, entry| {
            entry.stopped = false;
            !entry.validators.is_empty()
        });
    }

    /// Shares that are stopped.
    pub(crate) fn stopped(&self) -> Vec<PublicKeyBytes> {
        self.read().iter().filter(|(_, held)| held.stopped).map(|(share, _)| *share).collect()
    }

    /// Shares that can sign.
    pub(crate) fn ready(&self) -> usize {
        let held = self.read().values().filter(|held| !held.stopped && !held.validators.is_empty()).count();
        held.saturating_sub(self.floors.count(Certainty::OpenTime))
    }

    // The lock is held for plain map operations that do not panic half-way.
    fn read(&self) -> RwLockReadGuard<'_, HashMap<PublicKeyBytes, Held>> {
        self.held.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, HashMap<PublicKeyBytes, Held>> {
        self.held.write().unwrap_or_else(PoisonError::into_inner)
    }
}
