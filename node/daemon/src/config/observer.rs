//! `[observer]`: whose validators a node without an operator key follows.

use std::collections::BTreeSet;

use operator::Selection;
use serde::Deserialize;
use types::{Address, COMMITTEE_SIZES, OperatorId};

/// `[observer]`
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ObserverSection {
    /// Addresses.
    pub owners: Vec<String>,
    /// Operator ids.
    pub operators: Vec<String>,
    /// Each as `0xOWNER:1-2-3-4`.
    pub clusters: Vec<String>,
}

/// What the entries of one of its lists are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Observed {
    /// Addresses.
    Owners,
    /// Operator ids.
    Operators,
    /// An owner and its operators each.
    Clusters,
}

impl Observed {
    /// What is wrong with an entry.
    pub(super) fn check(self, text: &str) -> Result<(), String> {
        match self {
            Self::Owners => owner(text).map(drop),
            Self::Operators => operator(text).map(drop),
            Self::Clusters => cluster(text).map(drop),
        }
    }
}

impl ObserverSection {
    /// The validators that the node looks after. The entries were checked when the configuration was loaded.
    #[must_use]
    pub fn selection(&self) -> Selection {
        if *self == Self::default() {
            return Selection::OwnShares;
        }
        Selection::Observed {
            owners: self.owners.iter().flat_map(|text| owner(text)).collect(),
            operators: self.operators.iter().flat_map(|text| operator(text)).collect(),
            clusters: self.clusters.iter().flat_map(|text| cluster(text)).collect(),
        }
    }
}

fn owner(text: &str) -> Result<Address, String> {
    common::address::parse(text.trim())
}

fn operator(text: &str) -> Result<OperatorId, String> {
    text.trim().parse().map(OperatorId).map_err(|_| "an operator is named by its id, a number".to_owned())
}

fn cluster(text: &str) -> Result<(Address, BTreeSet<OperatorId>), String> {
    let form = || "a cluster is its owner and 4, 7, 10 or 13 operators, as in 0xOWNER:1-2-3-4".to_owned();
    let (address, ids) = text.split_once(':').ok_or_else(form)?;
    let ids: BTreeSet<_> = ids.split(['-', ',']).map(operator).collect::<Result<_, _>>()?;
    if COMMITTEE_SIZES.contains(&ids.len()) { Ok((owner(address)?, ids)) } else { Err(form()) }
}
