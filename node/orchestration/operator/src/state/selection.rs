//! Selects the validators of the SSV contract that a node operates or observes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use registry::{SharedMap, ValidatorRow, ValidatorSet};
use types::{Address, OperatorId, PublicKeyBytes};

/// The rule that selects the validators which a node operates or observes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum ValidatorSelection {
    /// For an operator's node: selects the validators of which it holds a key share.
    #[default]
    OwnShares,
    /// For an observer node: selects the validators that match any of these lists.
    Observed {
        /// All validators of these owners.
        owners: BTreeSet<Address>,
        /// All validators of these operators.
        operators: BTreeSet<OperatorId>,
        /// All validators of these clusters, each given by its owner and its exact set of operators.
        clusters: Vec<(Address, BTreeSet<OperatorId>)>,
    },
}

impl ValidatorSelection {
    /// Returns `true` if the node only observes the selected validators, without performing their duties.
    #[must_use]
    pub const fn is_observer(&self) -> bool {
        matches!(self, Self::Observed { .. })
    }

    /// Returns this node's operator id. Always `None` for an observer node, even if `set` has an operator id
    /// of its own.
    #[must_use]
    pub fn operator(&self, set: &ValidatorSet) -> Option<OperatorId> {
        set.own_operator.filter(|_| !self.is_observer())
    }

    /// Returns `true` if the node operates or observes this validator.
    #[must_use]
    pub fn contains(&self, set: &ValidatorSet, row: &ValidatorRow) -> bool {
        let members = || row.committee.iter().map(|member| member.operator);
        match self {
            Self::OwnShares => members().any(|member| Some(member) == set.own_operator),
            Self::Observed { owners, operators, clusters } => {
                owners.contains(&row.owner)
                    || members().any(|member| operators.contains(&member))
                    || clusters.iter().any(|(owner, all)| *owner == row.owner && *all == members().collect())
            }
        }
    }
}

/// A cache of the validators that match a [`ValidatorSelection`], updated incrementally from one validator
/// set to the next.
#[derive(Default)]
pub struct SelectedValidators {
    operator: Option<OperatorId>,
    all: SharedMap<PublicKeyBytes, Arc<ValidatorRow>>,
    rows: BTreeMap<PublicKeyBytes, Arc<ValidatorRow>>,
}

impl SelectedValidators {
    /// Updates the cache to the validator set `set`, and returns the validators that match `selection`,
    /// ordered by key. `selection` must be the same in every call.
    pub fn update_and_get(
        &mut self,
        selection: &ValidatorSelection,
        set: &ValidatorSet,
    ) -> impl Iterator<Item = &Arc<ValidatorRow>> {
        if self.operator != set.own_operator {
            *self = Self { operator: set.own_operator, ..Self::default() };
        }
        for (key, _, row) in self.all.changes_to(set.validators()) {
            match row.filter(|row| selection.contains(set, row)) {
                Some(row) => self.rows.insert(key, Arc::clone(row)),
                None => self.rows.remove(&key),
            };
        }
        self.all = set.validators().clone();
        self.rows.values()
    }
}
