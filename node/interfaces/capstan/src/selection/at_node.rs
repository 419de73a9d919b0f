//! Finds named validators for the commands that ask a node.
//!
//! Events name validators by key, and rewards by index. A running node translates. What it does not know, or
//! what a stopped node cannot tell, is asked of the clients in its configuration.

use std::collections::{BTreeMap, BTreeSet};

use api_client::ErrorCode;
use common::words::listed;
use journal::{DutyRole, Selection};
use types::{PublicKeyBytes, ValidatorIndex};

use super::on_chain::{members, with_keys};
use super::{Cluster, Name, Named};
use crate::chain::args::ChainArgs;
use crate::exit::{coded, usage};
use crate::ledger::source::{MAX_NAMED, PlaceArgs, Source};
use crate::output::Output;

/// A parameter of `/v1/validators`.
pub(crate) type Parameter = (&'static str, Option<String>);

/// A node that is asked about validators. An empty result of its methods means that none was named.
pub(crate) struct Lookup<'a> {
    running: Option<&'a Source>,
    /// Its clients, if its configuration is known.
    chain: Option<ChainArgs>,
    out: Output,
}

impl<'a> Lookup<'a> {
    pub(crate) fn new(source: Option<&'a Source>, place: &PlaceArgs, out: Output) -> Self {
        Self {
            running: source.filter(|source| matches!(source, Source::Node { .. })),
            chain: place.config.clone().map(|file| ChainArgs { config: Some(file), ..ChainArgs::default() }),
            out,
        }
    }

    /// The duties of these validators in a role.
    pub(crate) async fn duties(&self, named: Named, role: Option<DutyRole>) -> anyhow::Result<Selection> {
        let names = self.names(named).await?;
        Ok(Selection {
            roles: role.into_iter().collect(),
            indices: names.iter().filter_map(Name::index).collect(),
            keys: names.iter().filter_map(Name::key).collect(),
        })
    }

    pub(crate) async fn keys(&self, named: Named) -> anyhow::Result<Vec<PublicKeyBytes>> {
        let names = self.names(named).await?;
        let indices = names.iter().copied().filter(|name| name.index().is_some());
        with_keys(&names, &self.identify(indices.collect()).await?)
    }

    /// Leaves out the keys that the beacon chain does not have yet.
    pub(crate) async fn indices(&self, named: Named) -> anyhow::Result<BTreeSet<ValidatorIndex>> {
        let names = self.names(named).await?;
        let keys = names.iter().copied().filter(|name| name.key().is_some());
        let found = self.identify(keys.collect()).await?.into_keys();
        let indices: BTreeSet<_> = names.iter().filter_map(Name::index).chain(found).collect();
        if indices.is_empty() && !names.is_empty() {
            return Err(usage(
                "none of these validators is on the beacon chain: check the keys and the network",
            ));
        }
        Ok(indices)
    }

    async fn names(&self, named: Named) -> anyhow::Result<Vec<Name>> {
        Ok(match named {
            Named::Nothing => Vec::new(),
            Named::List(names) => names,
            Named::Cluster(cluster) => self.members(&cluster).await?.into_iter().map(Name::Key).collect(),
        })
    }

    async fn members(&self, cluster: &Cluster) -> anyhow::Result<Vec<PublicKeyBytes>> {
        let Some(node) = self.running else {
            let unnamed =
                "--cluster needs a running node or its clients: pass --config, or list the validators";
            let chain = self.chain.as_ref().ok_or_else(|| usage(unnamed))?;
            let registry = Box::pin(chain.registry(self.out)).await?;
            return Box::pin(members(cluster, &registry)).await;
        };
        let found = all_pages(node, &cluster.parameters()).await?;
        if found.is_empty() {
            return Err(usage(format!(
                "the node has no validators of {cluster}: check its owner and operators"
            )));
        }
        found.iter().map(|one| Ok(one.public_key.parse()?)).collect()
    }

    /// Index and key of those of these validators that are on the beacon chain.
    async fn identify(&self, names: Vec<Name>) -> anyhow::Result<BTreeMap<ValidatorIndex, PublicKeyBytes>> {
        let mut known = BTreeMap::new();
        let mut missing = BTreeSet::from_iter(names.iter().copied());
        if let Some(node) = self.running {
            for one in named_validators(node, &names, &[]).await? {
                let key: PublicKeyBytes = one.public_key.parse()?;
                if let Some(index) = one.index.map(ValidatorIndex) {
                    known.insert(index, key);
                    missing.remove(&Name::Index(index));
                }
                if one.index.is_some() || one.on_beacon_chain == Some(false) {
                    missing.remove(&Name::Key(key));
                }
            }
        }
        let Some(first) = missing.first() else { return Ok(known) };
        let beacon = match &self.chain {
            Some(chain) => Box::pin(chain.beacon()).await?,
            None => None,
        };
        let other_way = if first.key().is_some() { "index" } else { "key" };
        let unnamed = format!(
            "cannot look up validator {first}: name it by its {other_way}, or pass a --config with a beacon node"
        );
        known.extend(beacon.ok_or_else(|| usage(unnamed))?.identify(&Vec::from_iter(missing)).await?);
        Ok(known)
    }
}

/// Those of these validators that a running node has and that pass the `filters`, ordered by key.
pub(crate) async fn named_validators(
    node: &Source,
    names: &[Name],
    filters: &[Parameter],
) -> anyhow::Result<Vec<api::Validator>> {
    let (keys, indices): (Vec<Name>, Vec<Name>) = names.iter().partition(|name| name.key().is_some());
    let mut found = BTreeMap::new();
    for (parameter, names) in [("pubkeys", keys), ("indices", indices)] {
        for some in names.chunks(MAX_NAMED) {
            let query = [filters, &[(parameter, Some(listed(some)))]].concat();
            found.extend(all_pages(node, &query).await?.into_iter().map(|one| (one.public_key.clone(), one)));
        }
    }
    Ok(found.into_values().collect())
}

async fn all_pages(node: &Source, filters: &[Parameter]) -> anyhow::Result<Vec<api::Validator>> {
    let mut all = Vec::new();
    let mut after = None;
    loop {
        let paging = [("after", after.clone()), ("limit", Some(api::MAX_VALIDATORS.to_string()))];
        let page = node.validators(&[filters, &paging].concat()).await?;
        all.extend(page.validators);
        if page.next.is_none() {
            return Ok(all);
        }
        anyhow::ensure!(
            page.next > after,
            coded(ErrorCode::UnexpectedAnswer, "the node repeats a page of validators: check --api-url")
        );
        after = page.next;
    }
}
