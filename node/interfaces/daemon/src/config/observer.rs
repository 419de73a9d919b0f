//! `[observer]`: whose validators a node without an operator key follows.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use operator::ValidatorSelection;
use serde::Deserialize;
use store::DatabaseFile;
use types::{Address, COMMITTEE_SIZES, CommitteeId, OperatorId};

/// `[observer]`
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ObserverSection {
    /// Observe the validators of these owners.
    pub owners: Vec<String>,
    /// Observe the validators of these operators.
    pub operators: Vec<String>,
    /// Observe these clusters, each as `0xOWNER:1-2-3-4`.
    pub clusters: Vec<String>,
}

/// The type of a list setting's entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Observed {
    /// Addresses.
    Owners,
    /// Operator ids.
    Operators,
    /// An owner and its operators each.
    Clusters,
    /// The operators of a committee each.
    Committees,
}

impl Observed {
    /// Validates one list entry.
    pub(super) fn check(self, text: &str) -> Result<(), String> {
        match self {
            Self::Owners => owner(text).map(drop),
            Self::Operators => operator(text).map(drop),
            Self::Clusters => cluster(text).map(drop),
            Self::Committees => committee(text).map(drop),
        }
    }
}

impl ObserverSection {
    /// The validators that the node tracks. The entries were validated when the configuration was loaded.
    #[must_use]
    pub fn selection(&self) -> ValidatorSelection {
        if *self == Self::default() {
            return ValidatorSelection::OwnShares;
        }
        ValidatorSelection::Observed {
            owners: self.owners.iter().flat_map(|text| owner(text)).collect(),
            operators: self.operators.iter().flat_map(|text| operator(text)).collect(),
            clusters: self.clusters.iter().flat_map(|text| cluster(text)).collect(),
        }
    }
}

/// An observer's default network key path: in its data directory, since `usual`, an operator's default, may
/// belong to an operator in the same directory. An observer whose key is already at `usual` keeps it, unless
/// an operator's data is next to it.
pub(super) fn key_file(data_dir: &Path, usual: &Path) -> PathBuf {
    let (own, usual_data) = (data_dir.join("network.key"), usual.with_file_name("data"));
    let has_run = data_dir.join(DatabaseFile::Journal.name()).exists();
    let mut beside = std::fs::read_dir(common::files::folder_of(usual)).into_iter().flatten().flatten();
    let is_of_an_operator = beside.any(|entry| entry.path().join("history.redb").exists());
    let is_its_key = usual.exists() && !is_of_an_operator && (has_run || data_dir == usual_data);
    if is_its_key && !own.exists() { usual.to_owned() } else { own }
}

pub(super) fn owner(text: &str) -> Result<Address, String> {
    common::address::parse(text.trim())
}

fn operator(text: &str) -> Result<OperatorId, String> {
    text.trim().parse().map(OperatorId).map_err(|_| "expected a numeric operator id".to_owned())
}

pub(super) fn committee(text: &str) -> Result<CommitteeId, String> {
    let ids: Result<BTreeSet<_>, _> = text.split(['-', ',']).map(operator).collect();
    match ids {
        Ok(ids) if COMMITTEE_SIZES.contains(&ids.len()) => Ok(CommitteeId::of(&Vec::from_iter(ids))),
        Ok(_) | Err(_) => {
            Err("expected a committee as 4, 7, 10 or 13 operator ids, such as 1-2-3-4".to_owned())
        }
    }
}

fn cluster(text: &str) -> Result<(Address, BTreeSet<OperatorId>), String> {
    let form =
        || "expected a cluster as owner and 4, 7, 10 or 13 operator ids, such as 0xOWNER:1-2-3-4".to_owned();
    let (address, ids) = text.split_once(':').ok_or_else(form)?;
    let ids: BTreeSet<_> = ids.split(['-', ',']).map(operator).collect::<Result<_, _>>()?;
    if COMMITTEE_SIZES.contains(&ids.len()) { Ok((owner(address)?, ids)) } else { Err(form()) }
}
