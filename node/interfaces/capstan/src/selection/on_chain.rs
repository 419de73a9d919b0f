//! Finds named validators on the chains: indices at a beacon node, and clusters in the registry.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use alloy_primitives::{Address, keccak256};
use clap::{ArgGroup, Args};
use common::address;
use keyshares::{Item, Keyshares};
use staking::Selected;
use staking::chain::Registry;
use staking::chain::history::History;
use types::{PublicKeyBytes, ValidatorIndex};

use super::{Cluster, Name, Named, NamingArgs};
use crate::chain::args::ChainArgs;
use crate::exit::usage;

const NO_OWNER: &str = "--cluster needs its owner: write it as 0xOWNER:1,2,3,4";

/// The validators of a staking command.
#[derive(Debug, Clone, Default, Args)]
#[command(group = ArgGroup::new("which")
    .args(["keyshares", "validator", "validator_file", "cluster"])
    .multiple(true)
    .required(true))]
pub struct SelectionArgs {
    /// The validators' keyshares files
    #[arg(long, value_name = "FILE", num_args = 1.., conflicts_with_all = ["validator", "validator_file", "cluster"])]
    pub keyshares: Vec<PathBuf>,
    /// The other ways to name them.
    #[command(flatten)]
    pub naming: NamingArgs,
    /// The account that registered the validators, if no keyshares file or signer identifies it
    #[arg(long, value_name = "ADDRESS", value_parser = address::parse)]
    pub owner: Option<Address>,
}

/// What the flags and their files say, before any client is asked.
#[derive(Debug)]
pub(crate) struct Selection {
    of_keyshares: Vec<Selected>,
    named: Named,
    owner: Option<Address>,
}

impl SelectionArgs {
    /// Reads the files.
    pub(crate) fn read(&self) -> anyhow::Result<Selection> {
        let named = match self.naming.read()? {
            Named::Cluster(cluster) => Named::Cluster(cluster.of(self.owner)?),
            other @ (Named::Nothing | Named::List(_)) => other,
        };
        Ok(Selection { of_keyshares: self.read_keyshares()?, named, owner: self.owner })
    }

    /// The validators of the keyshares files in order, each once: a file may be given along with its numbered
    /// parts.
    fn read_keyshares(&self) -> anyhow::Result<Vec<Selected>> {
        let mut shares = BTreeMap::new();
        let mut all = Vec::new();
        for path in &self.keyshares {
            let items = Keyshares::read(path)?.shares;
            if items.is_empty() {
                return Err(usage(format!("{} contains no validators", path.display())));
            }
            for item in items {
                let owner = item.data.owner_address;
                if self.owner.is_some_and(|given| given != owner) {
                    return Err(usage(format!("{} is for owner {owner}: omit --owner", path.display())));
                }
                let key = item.payload.public_key;
                let digest = keccak256(&item.payload.shares_data);
                match shares.insert(key, digest) {
                    None => all.push(item.into()),
                    Some(earlier) if earlier == digest => {}
                    Some(_) => {
                        return Err(usage(format!(
                            "duplicate validator {key} with different shares: pass only the file that was registered"
                        )));
                    }
                }
            }
        }
        Ok(all)
    }
}

impl Selection {
    /// The entries of the keyshares files.
    pub(crate) fn shares(&self) -> Vec<Item> {
        self.of_keyshares.iter().filter_map(|one| one.item.clone()).collect()
    }

    pub(crate) const fn is_cluster(&self) -> bool {
        matches!(self.named, Named::Cluster(_))
    }

    /// For a command that must know every validator's owner, and has no signer.
    pub(crate) fn with_owner(mut self, chain: &ChainArgs) -> anyhow::Result<Self> {
        if matches!(self.named, Named::List(_)) && self.owner.is_none() {
            let unnamed = "no owner specified: pass --owner, the account that registered the validators";
            self.owner = Some(chain.observed_owner()?.ok_or_else(|| usage(unnamed))?);
        }
        Ok(self)
    }

    /// Returns the validators in order, each once. A cluster without an owner is the `caller`'s.
    pub(crate) async fn find(
        self,
        registry: &Registry,
        chain: &ChainArgs,
        caller: Option<Address>,
    ) -> anyhow::Result<Vec<Selected>> {
        let (keys, owner) = match self.named {
            Named::Nothing => return Ok(self.of_keyshares),
            Named::List(names) => (keys_of(&names, registry, chain).await?, self.owner),
            Named::Cluster(mut cluster) => {
                cluster.owner = cluster.owner.or(caller).or(chain.observed_owner()?);
                (Box::pin(members(&cluster, registry)).await?, cluster.owner)
            }
        };
        Ok(keys.into_iter().map(|key| Selected { key, owner, item: None }).collect())
    }
}

/// The validators that a cluster has now; at least one.
pub(super) async fn members(cluster: &Cluster, registry: &Registry) -> anyhow::Result<Vec<PublicKeyBytes>> {
    let owner = cluster.owner.ok_or_else(|| usage(NO_OWNER))?;
    let history = History::read_for_validators(registry, owner, &[], Some(&cluster.operators)).await?;
    let keys = history.validators_of(&cluster.operators);
    if keys.is_empty() {
        return Err(usage(format!(
            "{cluster} has no validators: check its owner and operators, and name removed validators by key"
        )));
    }
    Ok(keys)
}

/// The key of one validator.
pub(crate) async fn key_of(
    name: Name,
    registry: &Registry,
    chain: &ChainArgs,
) -> anyhow::Result<PublicKeyBytes> {
    Ok(keys_of(&[name], registry, chain).await?[0])
}

async fn keys_of(
    names: &[Name],
    registry: &Registry,
    chain: &ChainArgs,
) -> anyhow::Result<Vec<PublicKeyBytes>> {
    let indices: Vec<_> = names.iter().filter_map(Name::index).collect();
    if indices.is_empty() {
        return with_keys(names, &BTreeMap::new());
    }
    let beacon = match registry.beacon() {
        Some(beacon) => Some(beacon.clone()),
        None => chain.beacon().await?,
    };
    let unnamed = "an index needs a beacon node: pass --beacon-url, or name the validator by its key";
    with_keys(names, &beacon.ok_or_else(|| usage(unnamed))?.identify(&indices).await?)
}

/// The keys of `names` in order, each once, by what is `known` of their indices.
pub(super) fn with_keys(
    names: &[Name],
    known: &BTreeMap<ValidatorIndex, PublicKeyBytes>,
) -> anyhow::Result<Vec<PublicKeyBytes>> {
    let key = |name: &Name| match name {
        Name::Key(key) => Ok(*key),
        Name::Index(index) => known.get(index).copied().ok_or_else(|| {
            usage(format!("unknown validator index {index}: check the index and the network"))
        }),
    };
    let mut keys = names.iter().map(key).collect::<anyhow::Result<Vec<_>>>()?;
    let mut seen = BTreeSet::new();
    keys.retain(|key| seen.insert(*key));
    Ok(keys)
}
