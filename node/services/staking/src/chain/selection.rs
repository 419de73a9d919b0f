//! Selects validators, by keyshares file, public key or index.

use std::collections::BTreeMap;

use alloy_primitives::Address;
use keyshares::{Item, Keyshares};
use types::{PublicKeyBytes, ValidatorIndex};

use super::beacon::{Beacon, BeaconFailure};

/// A chosen validator.
#[derive(Debug, Clone)]
pub struct Selected {
    /// Its key.
    pub key: PublicKeyBytes,
    /// Its owner, if known up front.
    pub owner: Option<Address>,
    /// Its keyshares entry, for more checks.
    pub item: Option<Item>,
}

impl Selected {
    #[doc(hidden)]
    pub fn owner(&self) -> crate::Result<Address> {
        let unnamed = "a validator without keyshares needs its owner, the account that registered it";
        self.owner.ok_or_else(|| crate::Error::Argument(unnamed.to_owned()))
    }

    /// All validators of a keyshares file.
    pub fn all(keyshares: &Keyshares) -> Vec<Self> {
        keyshares.shares.iter().cloned().map(Self::from).collect()
    }
}

impl From<Item> for Selected {
    fn from(item: Item) -> Self {
        Self { key: item.payload.public_key, owner: Some(item.data.owner_address), item: Some(item) }
    }
}

impl Beacon {
    /// Index and key of those of these validators, by either, that the beacon chain has.
    ///
    /// # Errors
    /// [`crate::Error::Beacon`]
    pub async fn identify(
        &self,
        validators: &[impl ToString + Sync],
    ) -> crate::Result<BTreeMap<ValidatorIndex, PublicKeyBytes>> {
        self.spec().await?;
        let found = self.nodes().balances(validators).await.map_err(BeaconFailure::from)?;
        Ok(found.iter().map(|one| (one.validator.index, one.validator.public_key)).collect())
    }
}
