//! Fetches the validators' beacon chain stakes from the available sources.
//!
//! The user's own beacon node or observer decides alone. Otherwise a quorum of a cluster's operators must
//! respond, and the worst answer counts: a liar can block a yes, but never cause one.

use std::collections::{BTreeMap, BTreeSet};

use api_client::Stake;
use futures::future::join_all;
use types::{OperatorId, PublicKeyBytes};

use super::Check;
use super::funding::Cluster;
use super::operators::open;
use super::report::Candidate;
use crate::chain::Registry;
use crate::chain::nodes::Node;

type View = BTreeMap<PublicKeyBytes, Stake>;

/// Stake data.
#[derive(Default)]
pub struct StakeViews {
    /// By operator; `None` is the user's own source.
    answers: BTreeMap<Option<OperatorId>, View>,
    /// Why the user's own source failed.
    failure: Option<String>,
}

impl StakeViews {
    /// Fetches the stakes of these clusters' validators and, from the user's own source, of unregistered ones
    /// too.
    pub async fn ask(
        registry: &Registry,
        args: &Check,
        clusters: &[Cluster],
        validators: &[Candidate],
    ) -> Self {
        let keys = |of: Option<OperatorId>| {
            let own = clusters.iter().filter(|cluster| of.is_none_or(|id| cluster.operators.contains(&id)));
            let strays = validators.iter().filter(|one| of.is_none() && one.operators.is_empty());
            own.flat_map(|cluster| cluster.keys.clone())
                .chain(strays.map(|one| one.public_key))
                .collect::<Vec<_>>()
        };
        let view = |stakes: Vec<Stake>| stakes.into_iter().map(|stake| (stake.public_key, stake)).collect();
        let own = if let Some(beacon) = registry.beacon() {
            // The queue of a node that is behind lacks the latest deposits.
            match registry.await_same_head(beacon, "--waive").await {
                Ok(()) => beacon.stakes(&keys(None)).await.map_err(|error| error.to_string()),
                Err(error) => Err(error.to_string()),
            }
        } else if let Some(url) = &args.observer_api {
            let asked = async { Node::open(url, registry).await?.0.stakes(&keys(None)).await };
            asked.await.map_err(|error| {
                format!("give --beacon-url: the node at --api-url is too old or failed ({error})")
            })
        } else {
            let ids: BTreeSet<_> = clusters.iter().flat_map(|cluster| cluster.operators.clone()).collect();
            let ask = async |id| {
                Some((
                    Some(id),
                    view(open(registry, args, id).await.ok()?.0.stakes(&keys(Some(id))).await.ok()?),
                ))
            };
            return Self {
                answers: join_all(ids.into_iter().map(ask)).await.into_iter().flatten().collect(),
                failure: None,
            };
        };
        match own {
            Ok(stakes) => Self { answers: BTreeMap::from([(None, view(stakes))]), failure: None },
            Err(why) => Self { failure: Some(why), ..Self::default() },
        }
    }

    /// Each source's stake data.
    pub fn of(&self, key: &PublicKeyBytes) -> impl Iterator<Item = &Stake> {
        self.answers.values().filter_map(move |view| view.get(key))
    }

    /// Each source's stakes for all `keys`.
    pub fn of_all(&self, keys: &[PublicKeyBytes]) -> impl Iterator<Item = Vec<Stake>> {
        self.answers.values().filter_map(move |view| keys.iter().map(|key| view.get(key).cloned()).collect())
    }

    /// Returns why too few sources responded for these operators' validators, if so.
    pub fn doubt(&self, operators: &[OperatorId]) -> Option<String> {
        let answered = operators.iter().filter(|id| self.answers.contains_key(&Some(**id))).count();
        let is_enough = self.answers.contains_key(&None) || answered * 3 > operators.len() * 2;
        (!is_enough).then(|| {
            self.failure.clone().unwrap_or_else(|| "no beacon node was queried; give --beacon-url".to_owned())
        })
    }
}
