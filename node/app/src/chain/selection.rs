//! Registered validators as a command line names them: by keyshares files, or by public keys.

use std::collections::BTreeSet;
use std::path::PathBuf;

use alloy_primitives::Address;
use clap::Args;
use common::address;
use keyshares::{Item, Keyshares};
use types::PublicKeyBytes;

use crate::exit::usage;

/// Which validators.
#[derive(Debug, Clone, Default, Args)]
pub struct SelectionArgs {
    /// The validators' keyshares files
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with = "public_key")]
    pub keyshares: Vec<PathBuf>,
    /// The validators' public keys
    #[arg(long, value_name = "KEY,KEY,..", value_delimiter = ',', required_unless_present = "keyshares")]
    pub public_key: Vec<PublicKeyBytes>,
    /// The account that registered them, where no keyshares file or signer tells it
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    pub owner: Option<Address>,
}

/// One named validator.
#[derive(Debug, Clone)]
pub struct Selected {
    /// Its key.
    pub key: PublicKeyBytes,
    /// Its owner, if the arguments tell.
    pub owner: Option<Address>,
    /// Its entry, if a file named it.
    pub item: Option<Item>,
}

impl SelectionArgs {
    /// The validators in the order given, each once: a whole file may be named beside its numbered parts.
    ///
    /// # Errors
    /// A file cannot be read, is empty or is another owner's, or two files disagree on a validator.
    pub fn read(&self) -> anyhow::Result<Vec<Selected>> {
        let mut all: Vec<_> =
            self.public_key.iter().map(|key| Selected { key: *key, owner: self.owner, item: None }).collect();
        for path in &self.keyshares {
            let (items, file) = (Keyshares::read(path)?.shares, path.display());
            if items.is_empty() {
                return Err(usage(format!("{file} holds no validators")));
            }
            for item in items {
                let owner = item.data.owner_address;
                if self.owner.is_some_and(|given| given != owner) {
                    return Err(usage(format!("{file} is for owner {owner}: leave --owner out")));
                }
                all.push(Selected { key: item.payload.public_key, owner: Some(owner), item: Some(item) });
            }
        }
        let (mut entries, mut keys) = (BTreeSet::new(), BTreeSet::new());
        all.retain(|one| {
            entries.insert((
                one.key,
                one.item.as_ref().map(|item| alloy_primitives::keccak256(&item.payload.shares_data)),
            ))
        });
        if let Some(twice) = all.iter().find(|one| !keys.insert(one.key)) {
            return Err(usage(format!(
                "validator {} is named twice with different shares: give only the file that was registered",
                twice.key
            )));
        }
        Ok(all)
    }
}
