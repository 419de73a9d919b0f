//! Selects registered validators, by keyshares file or by public key.

use alloy_primitives::Address;
use keyshares::{Item, Keyshares};
use types::PublicKeyBytes;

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
        let unnamed = "--public-key requires --owner, the account that registered the validators";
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
