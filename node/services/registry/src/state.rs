//! The cluster state in memory, and reversible changes to it.
//!
//! Maps are shared with the published sets, so publishing is free. A change of a validator takes logarithmic
//! time; the first change of one of the small maps after publishing copies it (`Arc::make_mut`).

pub(crate) mod apply;
pub(crate) mod digest;
pub(crate) mod faults;
pub(crate) mod nobody;
pub(crate) mod oddities;
pub(crate) mod ports;
pub(crate) mod receipts;
pub(crate) mod recipients;
pub(crate) mod rows;
pub(crate) mod set;
pub(crate) mod share_keys;
pub(crate) mod shared_map;
pub(crate) mod shares;
pub(crate) mod word;

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use types::{Address, OperatorId, PublicKeyBytes, Root};

use crate::state::rows::{Member, OperatorRow, OwnerRow, ShareRow, ValidatorRow};
use crate::state::share_keys::ShareKeyCounts;
use crate::state::shared_map::SharedMap;

/// Operators, validators, our shares and owners at one block.
#[derive(Clone, Debug, Default)]
pub(crate) struct State {
    pub operators: Arc<BTreeMap<OperatorId, Arc<OperatorRow>>>,
    pub validators: SharedMap<PublicKeyBytes, Arc<ValidatorRow>>,
    pub shares: Arc<BTreeMap<PublicKeyBytes, Arc<ShareRow>>>,
    pub owners: Arc<BTreeMap<Address, OwnerRow>>,
    by_text: HashMap<Vec<u8>, OperatorId>,
    clusters: HashMap<Root, BTreeSet<PublicKeyBytes>>,
    share_keys: ShareKeyCounts,
}

/// One row before and after.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Changed<K, V> {
    pub key: K,
    pub before: Option<V>,
    pub after: Option<V>,
}

impl<K, V> Changed<K, V> {
    /// A row that did not exist before.
    pub(crate) const fn added(key: K, row: V) -> Self {
        Self { key, before: None, after: Some(row) }
    }

    fn inverted(self) -> Self {
        Self { key: self.key, before: self.after, after: self.before }
    }
}

/// A change of one row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Change {
    Operator(Changed<OperatorId, Arc<OperatorRow>>),
    Validator(Changed<PublicKeyBytes, Arc<ValidatorRow>>),
    Share(Changed<PublicKeyBytes, Arc<ShareRow>>),
    Owner(Changed<Address, OwnerRow>),
}

impl Change {
    /// The change that undoes this one.
    pub(crate) fn inverted(self) -> Self {
        match self {
            Self::Operator(changed) => Self::Operator(changed.inverted()),
            Self::Validator(changed) => Self::Validator(changed.inverted()),
            Self::Share(changed) => Self::Share(changed.inverted()),
            Self::Owner(changed) => Self::Owner(changed.inverted()),
        }
    }
}

/// The id of a cluster whatever the order of its operators.
pub(crate) fn cluster_of(owner: Address, mut operators: Vec<u64>) -> Root {
    operators.sort_unstable();
    contracts_abi::cluster_id(owner, &operators)
}

fn cluster_of_row(row: &ValidatorRow) -> Root {
    cluster_of(row.owner, row.committee.iter().map(|member| member.operator.get()).collect())
}

impl State {
    /// The operator registered with this key text.
    pub(crate) fn operator_with(&self, public_text: &[u8]) -> Option<OperatorId> {
        self.by_text.get(public_text).copied()
    }

    /// The nonce of an owner's next registration.
    pub(crate) fn next_nonce(&self, owner: &Address) -> u16 {
        self.owners.get(owner).map_or(0, |row| row.next_nonce)
    }

    /// Whether a stored validator has this operator with this share key.
    pub(crate) fn has_share_key(&self, member: &Member) -> bool {
        self.share_keys.may_have(member) && self.validators.values().any(|row| row.committee.contains(member))
    }

    /// Keys of the validators of a cluster.
    pub(crate) fn cluster(&self, id: &Root) -> impl Iterator<Item = &PublicKeyBytes> {
        self.clusters.get(id).into_iter().flatten()
    }

    /// The changes that turn these validators into `other`'s.
    pub(crate) fn validator_changes(&self, other: &Self) -> Vec<Changed<PublicKeyBytes, Arc<ValidatorRow>>> {
        let changes = self.validators.changes_to(&other.validators);
        changes
            .map(|(key, before, after)| Changed { key, before: before.cloned(), after: after.cloned() })
            .collect()
    }

    /// How many clusters have validators.
    #[cfg(test)]
    pub(crate) fn clusters(&self) -> usize {
        self.clusters.len()
    }

    pub(crate) fn apply_change(&mut self, change: &Change) {
        match change {
            Change::Operator(changed) => {
                if let Some(row) = self.operators.get(&changed.key) {
                    self.by_text.remove(&row.public_text);
                }
                if let Some(row) = &changed.after {
                    self.by_text.insert(row.public_text.clone(), changed.key);
                }
                set(Arc::make_mut(&mut self.operators), changed);
            }
            Change::Validator(changed) => {
                if let Some(row) = self.validators.get(&changed.key) {
                    remove_from_cluster(&mut self.clusters, cluster_of_row(row), &changed.key);
                    self.share_keys.remove(row);
                }
                if let Some(row) = &changed.after {
                    self.clusters.entry(cluster_of_row(row)).or_default().insert(changed.key);
                    self.share_keys.add(row);
                }
                match &changed.after {
                    Some(row) => self.validators.insert(changed.key, Arc::clone(row)),
                    None => self.validators.remove(&changed.key),
                };
            }
            Change::Share(changed) => set(Arc::make_mut(&mut self.shares), changed),
            Change::Owner(changed) => set(Arc::make_mut(&mut self.owners), changed),
        }
    }

    /// Undoes a change.
    pub(crate) fn revert(&mut self, change: Change) {
        self.apply_change(&change.inverted());
    }
}

/// Takes a validator out of its cluster; an empty cluster is forgotten.
fn remove_from_cluster(
    clusters: &mut HashMap<Root, BTreeSet<PublicKeyBytes>>,
    id: Root,
    key: &PublicKeyBytes,
) {
    if let Entry::Occupied(mut cluster) = clusters.entry(id) {
        cluster.get_mut().remove(key);
        if cluster.get().is_empty() {
            cluster.remove();
        }
    }
}

fn set<K: Ord + Copy, V: Clone>(map: &mut BTreeMap<K, V>, changed: &Changed<K, V>) {
    match &changed.after {
        Some(value) => map.insert(changed.key, value.clone()),
        None => map.remove(&changed.key),
    };
}

/// Lists how two maps differ.
pub(crate) fn changes<K: Ord + Copy, V: Clone + PartialEq>(
    before: &BTreeMap<K, V>,
    after: &BTreeMap<K, V>,
) -> Vec<Changed<K, V>> {
    let gone = before.iter().filter(|(key, _)| !after.contains_key(key));
    let gone = gone.map(|(key, value)| Changed { key: *key, before: Some(value.clone()), after: None });
    let come = after.iter().filter_map(|(key, value)| {
        let found = before.get(key);
        let is_other = found != Some(value);
        is_other.then(|| Changed { key: *key, before: found.cloned(), after: Some(value.clone()) })
    });
    gone.chain(come).collect()
}
