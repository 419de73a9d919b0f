//! Which validators of the contract a node looks after.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use registry::{SharedMap, ValidatorRow, ValidatorSet};
use types::{Address, OperatorId, PublicKeyBytes};

/// Which validators a node looks after.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Selection {
    /// An operator's node: those that it has a share of.
    #[default]
    OwnShares,
    /// An observer: those that any of these lists names.
    Observed {
        /// All validators of these owners.
        owners: BTreeSet<Address>,
        /// All validators of these operators.
        operators: BTreeSet<OperatorId>,
        /// The validators of an owner with exactly these operators.
        clusters: Vec<(Address, BTreeSet<OperatorId>)>,
    },
}

impl Selection {
    /// Whether this is an observer's.
    #[must_use]
    pub const fn is_observer(&self) -> bool {
        matches!(self, Self::Observed { .. })
    }

    /// This node's operator. An observer has none, whatever is registered under its registry's name.
    #[must_use]
    pub fn operator(&self, set: &ValidatorSet) -> Option<OperatorId> {
        set.own_operator.filter(|_| !self.is_observer())
    }

    /// Whether the node looks after this validator.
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

/// The validators of one selection, kept up to date from set to set at the cost of what has changed between them.
#[derive(Default)]
pub struct Selected {
    operator: Option<OperatorId>,
    all: SharedMap<PublicKeyBytes, Arc<ValidatorRow>>,
    rows: BTreeMap<PublicKeyBytes, Arc<ValidatorRow>>,
}

impl Selected {
    /// Those of this set, in the order of their keys. The selection is the same in every call.
    pub fn of(
        &mut self,
        selection: &Selection,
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
