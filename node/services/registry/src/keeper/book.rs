//! The contract state that a checkpoint implies: its operators, clusters and registrations, advanced by the
//! later logs.

use std::collections::{BTreeMap, BTreeSet};

use contracts_abi::{Cluster, RegistryEvent};
use types::{Address, PublicKeyBytes};

/// Why a checkpoint is invalid.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct Mismatch(pub String);

/// A cluster's state in the contract.
pub(crate) struct ExpectedCluster {
    pub tuple: Cluster,
    /// Its tuples show a liquidation or reactivation without an event.
    pub lacks_event: bool,
    /// Includes keys nodes ignore.
    pub keys: BTreeSet<PublicKeyBytes>,
}

impl ExpectedCluster {
    pub(crate) const fn new(tuple: Cluster) -> Self {
        Self { tuple, lacks_event: false, keys: BTreeSet::new() }
    }
}

#[derive(Default)]
pub(crate) struct ExpectedState {
    /// Registered operators with their owners; `None` for those that must have been removed.
    pub operators: BTreeMap<u64, Option<Address>>,
    pub clusters: BTreeMap<(Address, Vec<u64>), ExpectedCluster>,
    /// Our operator id. Its clusters are checked more strictly.
    pub own: Option<u64>,
    own_text: Option<Vec<u8>>,
}

impl ExpectedState {
    /// Empty; `own_text` is our operator's key.
    pub(crate) fn of_operator(own_text: &[u8]) -> Self {
        Self { own_text: Some(own_text.to_vec()), ..Self::default() }
    }

    /// Adds an operator; false if its id was known.
    pub(super) fn add_operator(&mut self, id: u64, owner: Address, public_text: &[u8]) -> bool {
        self.own = self.own.or((self.own_text.as_deref() == Some(public_text)).then_some(id));
        self.operators.insert(id, Some(owner)).is_none()
    }

    /// Whether a cluster of these operators is ours.
    pub(crate) fn is_own(&self, operators: &[u64]) -> bool {
        self.own.is_some_and(|own| operators.contains(&own))
    }

    /// Applies an event, and fails on a contradiction. The contract cannot confirm a registration changed
    /// since, but the event implies its state.
    #[expect(clippy::wildcard_enum_match_arm, reason = "any other event tells of a tuple at most")]
    pub(crate) fn follow(&mut self, event: &RegistryEvent) -> Result<(), Mismatch> {
        let fits = match event {
            RegistryEvent::OperatorAdded { operator_id, owner, public_key, .. } => {
                self.add_operator(*operator_id, *owner, public_key)
            }
            RegistryEvent::OperatorRemoved { operator_id } => {
                // A revived operator can be removed again.
                self.operators.insert(*operator_id, None);
                true
            }
            _ => true,
        };
        if !fits {
            return Err(Mismatch("a later operator event contradicts the checkpoint".to_owned()));
        }
        let Some((owner, operators, tuple)) = event.cluster() else { return Ok(()) };
        let account = self
            .clusters
            .entry((owner, operators.to_vec()))
            .or_insert_with(|| ExpectedCluster::new(Cluster::NEW));
        let before = std::mem::replace(&mut account.tuple, tuple);
        account.lacks_event |= match event {
            RegistryEvent::ClusterLiquidated { .. } => !before.active,
            // After a migration it repeats that event's tuple.
            RegistryEvent::ClusterReactivated { .. } => before.active && before != tuple,
            RegistryEvent::ClusterMigratedToEth { .. } => false,
            _ => before.active != tuple.active,
        };
        let key = |bytes: &[u8]| PublicKeyBytes::try_from(bytes).ok();
        let fits = match event {
            RegistryEvent::ValidatorAdded { public_key, .. } => {
                key(public_key).is_none_or(|key| account.keys.insert(key))
            }
            RegistryEvent::ValidatorRemoved { public_key, .. } => {
                key(public_key).is_none_or(|key| account.keys.remove(&key))
            }
            _ => true,
        };
        let untrue = || {
            Mismatch(format!(
                "a later event for the cluster of {owner} with operators {operators:?} contradicts the checkpoint"
            ))
        };
        fits.then_some(()).ok_or_else(untrue)
    }
}
