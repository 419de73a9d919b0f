//! What the contract must hold if a checkpoint is true: its operators, clusters and registrations, brought forward by the logs after it.

use std::collections::{BTreeMap, BTreeSet};

use contracts_abi::{Cluster, RegistryEvent};
use types::{Address, PublicKeyBytes};

/// What in a checkpoint cannot be true.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Untrue(pub String);

/// A cluster as the contract knows it.
pub(crate) struct Account {
    pub tuple: Cluster,
    /// As nodes see it, by the two events that say so. Other events show it in their tuple before those come.
    is_liquidated: bool,
    /// Also those that nodes ignore.
    pub keys: BTreeSet<PublicKeyBytes>,
}

impl Account {
    pub(super) const fn new(tuple: Cluster) -> Self {
        Self { tuple, is_liquidated: !tuple.active, keys: BTreeSet::new() }
    }
}

#[derive(Default)]
pub(crate) struct Book {
    /// Registered operators with their owners; `None` for those that must have been removed.
    pub operators: BTreeMap<u64, Option<Address>>,
    pub clusters: BTreeMap<(Address, Vec<u64>), Account>,
}

impl Book {
    /// Follows an event. What it changes, the contract can no longer confirm; but it would not have emitted the event in any other state.
    #[expect(clippy::wildcard_enum_match_arm, reason = "any other event tells of a tuple at most")]
    pub(crate) fn follow(&mut self, event: &RegistryEvent) -> Result<(), Untrue> {
        let fits = match event {
            RegistryEvent::OperatorAdded { operator_id, owner, .. } => {
                self.operators.insert(*operator_id, Some(*owner)).is_none()
            }
            RegistryEvent::OperatorRemoved { operator_id } => {
                self.operators.insert(*operator_id, None) != Some(None)
            }
            _ => true,
        };
        if !fits {
            return Err(Untrue("a later operator event contradicts the checkpoint".to_owned()));
        }
        let Some((owner, operators, tuple)) = event.cluster() else { return Ok(()) };
        let account =
            self.clusters.entry((owner, operators.to_vec())).or_insert_with(|| Account::new(Cluster::NEW));
        account.tuple = tuple;
        let key = |bytes: &[u8]| PublicKeyBytes::try_from(bytes).ok();
        let fits = match event {
            RegistryEvent::ValidatorAdded { public_key, .. } => {
                key(public_key).is_none_or(|key| account.keys.insert(key))
            }
            RegistryEvent::ValidatorRemoved { public_key, .. } => {
                key(public_key).is_none_or(|key| account.keys.remove(&key))
            }
            RegistryEvent::ClusterLiquidated { .. } => !std::mem::replace(&mut account.is_liquidated, true),
            RegistryEvent::ClusterReactivated { .. } => std::mem::replace(&mut account.is_liquidated, false),
            _ => true,
        };
        let untrue = || {
            Untrue(format!(
                "a later event for the cluster of {owner} with operators {operators:?} contradicts the checkpoint"
            ))
        };
        fits.then_some(()).ok_or_else(untrue)
    }

    /// How many validators each operator is charged with: those of the clusters that are not liquidated.
    pub(crate) fn counts(&self) -> BTreeMap<u64, u64> {
        let mut counts = BTreeMap::<u64, u64>::new();
        for ((_, operators), account) in self.clusters.iter().filter(|(_, account)| account.tuple.active) {
            for count in operators.iter().map(|id| (*id, u64::from(account.tuple.validator_count))) {
                let sum = counts.entry(count.0).or_default();
                *sum = sum.saturating_add(count.1);
            }
        }
        counts
    }
}
