//! Splits validator keys among operators.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use alloy_primitives::Address;
use common::files::read_secret;
use common::{Unusable, parse_errors};
use crypto::bls::SecretKey;
use crypto::keystore::{KeystoreError, Password, ValidatorKeystore};
use futures::{StreamExt, TryStreamExt, stream};
use keyshares::split::Committee;
use keyshares::{Item, Keyshares, nonce};
use types::OperatorId;

use crate::chain::committee;
use crate::chain::history::History;
use crate::{Error, Result, Staking};

/// A validator's secret key. It is wiped from memory once it is split.
#[non_exhaustive]
pub enum ValidatorKey {
    /// The key itself.
    Secret(SecretKey),
    /// An EIP-2335 keystore file, and its password.
    Keystore(PathBuf, Arc<Password>),
}

/// Split options.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Split {
    /// The account that will register the validators.
    pub owner: Address,
    /// Committees of 4, 7, 10 or 13 operators. Validators are spread evenly over them, in order.
    pub committees: Vec<Vec<OperatorId>>,
    /// The nonce of the first validator, when other shares of the owner are to be registered before these.
    /// Otherwise the owner's next one.
    pub first_nonce: Option<u16>,
    /// The shares are for [`Staking::move_to`], so the owner may have the validators registered already.
    pub is_moving: bool,
}

impl Split {
    /// Splits for one committee, at the next nonces.
    pub fn new(owner: Address, operators: impl Into<Vec<OperatorId>>) -> Self {
        Self { owner, committees: vec![operators.into()], first_nonce: None, is_moving: false }
    }

    /// Returns the index of each validator's committee.
    #[doc(hidden)]
    pub fn places(&self, validators: usize) -> Vec<usize> {
        (0..validators).map(|n| n * self.committees.len() / validators).collect()
    }
}

/// The result of a split.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Shares {
    /// The shares, in key order. They must be registered in this order.
    pub keyshares: Keyshares,
    /// Number of the owner's registrations that must come first.
    pub registrations_before: u64,
    /// Number of blocks not checked for registrations that the execution client omitted.
    /// [`Staking::register`] checks them all.
    pub unchecked_blocks: u64,
}

impl Staking {
    /// Splits keys among operators, on every core. Nothing is sent or written. From the fork Glamsterdam on,
    /// by the chain's time, the shares have proofs.
    ///
    /// # Errors
    /// An operator cannot be used; a keystore does not open; a key is given twice or is registered already;
    /// the fork is too near to register shares before it.
    pub async fn split(&self, split: &Split, keys: Vec<ValidatorKey>) -> Result<Shares> {
        let (registry, owner) = (&self.registry, split.owner);
        let committees = split.committees.iter().map(|ids| committee(ids)).collect::<Result<Vec<_>>>()?;
        if committees.is_empty() {
            return Err(Error::Argument("no committee specified".to_owned()));
        }
        let history = History::read_for_shares(registry, owner, &committees.concat()).await?;
        let mut operators = Vec::new();
        for ids in &committees {
            operators.push(history.operators(registry, ids).await?);
        }
        let operators = Arc::new(operators);
        let next = history.next_nonce();
        let first = split.first_nonce.map_or(next, u64::from);
        let registrations_before =
            nonce::registrations_before(next, first).ok_or(Error::UsedNonce { first, next })?;
        let layout = Box::pin(registry.layout_for_new_shares()).await?;

        let total = u64::try_from(keys.len()).unwrap_or(u64::MAX);
        let (mut progress, places) = (registry.out.begin("splitting", total), split.places(keys.len()));
        let work = |(n, (key, place)): (u64, (ValidatorKey, usize))| {
            let (name, operators) = (key.name(n), Arc::clone(&operators));
            let split = move || {
                key.split(Committee { owner, operators: &operators[place], layout }, nonce::later(first, n))
            };
            async move {
                let item = tokio::task::spawn_blocking(split).await.unwrap_or_else(|error| Err(error.into()));
                let item = item.map_err(|source| Error::Key { name: name.clone(), source })?;
                Ok::<_, Error>((n, name, item))
            }
        };
        // Opening a keystore is slow by design.
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let mut made = stream::iter((0..).zip(keys.into_iter().zip(places)).map(work).collect::<Vec<_>>())
            .buffered(cores);
        let (mut items, mut names) = (Vec::new(), BTreeMap::new());
        while let Some((n, name, item)) = made.try_next().await? {
            // A duplicate key would use up a nonce and be rejected by every node.
            if let Some(first) = names.insert(item.data.public_key, name.clone()) {
                return Err(Error::DuplicateKey { first, second: name });
            }
            items.push(item);
            progress(n + 1);
        }
        if !split.is_moving {
            let keys: Vec<_> = items.iter().map(|item| item.data.public_key).collect();
            let known = registry.has_validators(owner, &keys).await?;
            if let Some((&validator, _)) = keys.iter().zip(known).find(|(_, is_known)| *is_known) {
                return Err(Error::AlreadyRegistered { validator, owner });
            }
        }
        let keyshares = Keyshares::new(items, common::time::unix_millis());
        Ok(Shares { keyshares, registrations_before, unchecked_blocks: history.unchecked_blocks })
    }
}

impl ValidatorKey {
    /// A label; `place` counts from 0.
    fn name(&self, place: u64) -> String {
        match self {
            Self::Secret(_) => format!("key {place}"),
            Self::Keystore(path, _) => format!("keystore {}", path.display()),
        }
    }

    fn split(
        self,
        committee: Committee<'_>,
        nonce: u64,
    ) -> Result<Item, Box<dyn std::error::Error + Send + Sync>> {
        let key = match self {
            Self::Secret(key) => key,
            Self::Keystore(path, password) => {
                let text = read_secret(&path)?.text;
                match ValidatorKeystore::from_json(&text) {
                    Err(KeystoreError::Json(error)) => {
                        return Err(
                            Unusable(format!("not a keystore: {}", parse_errors::json(&error))).into()
                        );
                    }
                    keystore => keystore?.decrypt(&password)?,
                }
            }
        };
        Ok(committee.split(&key, nonce, &mut rand::rng())?)
    }
}
