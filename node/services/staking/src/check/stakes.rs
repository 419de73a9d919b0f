//! Fetches the validators' beacon chain stakes from the available sources.
//!
//! The user's own beacon node or observer decides alone. Otherwise a quorum of a cluster's operators must
//! respond, and the worst answer counts: a liar can block a yes, but never cause one.

use std::collections::BTreeMap;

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
        let all_keys = || {
            let strays = validators.iter().filter(|one| one.operators.is_empty()).map(|one| one.public_key);
            clusters.iter().flat_map(|cluster| cluster.keys.clone()).chain(strays).collect::<Vec<_>>()
        };
        let view = |stakes: Vec<Stake>| stakes.into_iter().map(|stake| (stake.public_key, stake)).collect();
        let own = if let Some(beacon) = registry.beacon() {
            // The queue of a node that is behind lacks the latest deposits.
            match registry.await_same_head(beacon, "--waive").await {
                Ok(()) => beacon.stakes(&all_keys()).await.map_err(|error| error.to_string()),
                Err(error) => Err(error.to_string()),
            }
        } else if let Some(url) = &args.observer_api {
            let asked = async { Node::open(url, registry).await?.0.stakes(&all_keys()).await };
            asked.await.map_err(|error| {
                format!("give --beacon-url: the node at --api-url is too old or failed ({error})")
            })
        } else {
            let mut keys = BTreeMap::<_, Vec<_>>::new();
            for cluster in clusters {
                cluster
                    .operators
                    .iter()
                    .for_each(|id| keys.entry(*id).or_default().extend(cluster.keys.iter().copied()));
            }
            let ask = async |(id, keys): (OperatorId, Vec<PublicKeyBytes>)| {
                Some((Some(id), view(open(registry, args, id).await.ok()?.0.stakes(&keys).await.ok()?)))
            };
            return Self {
                answers: join_all(keys.into_iter().map(ask)).await.into_iter().flatten().collect(),
                failure: None,
            };
        };
        match own {
            Ok(stakes) => Self { answers: BTreeMap::from([(None, view(stakes))]), failure: None },
            Err(why) => Self { failure: Some(why), ..Self::default() },
        }
    }

    /// The answers of the user's own source, or of these operators.
    fn views(&self, operators: &[OperatorId]) -> impl Iterator<Item = &View> {
        let sources = std::iter::once(None).chain(operators.iter().copied().map(Some));
        sources.filter_map(|source| self.answers.get(&source))
    }

    /// Each source's stake data.
    pub fn of(&self, validator: &Candidate) -> impl Iterator<Item = &Stake> {
        self.views(&validator.operators).filter_map(|view| view.get(&validator.public_key))
    }

    /// Each source's stakes for all `keys` of a cluster with these operators.
    pub fn of_all(
        &self,
        operators: &[OperatorId],
        keys: &[PublicKeyBytes],
    ) -> impl Iterator<Item = Vec<Stake>> {
        self.views(operators).filter_map(move |view| keys.iter().map(|key| view.get(key).cloned()).collect())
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
