//! Which validators of the contract a node looks after.

use std::collections::BTreeSet;

use registry::{ValidatorRow, ValidatorSet};
use types::{Address, OperatorId};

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
