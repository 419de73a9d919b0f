//! Compares two states of one registry.

use types::{Address, OperatorId, PublicKeyBytes};

use super::Snapshot;
use crate::state::rows::{OperatorRow, OwnerRow, ValidatorRow};
use crate::state::{Changed, changes};

/// An entry that differs between states.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference<K> {
    /// Its key.
    pub key: K,
    /// "missing" or "surplus" in the first state, or the names of the fields that differ.
    pub what: Vec<&'static str>,
}

/// Everything in which a state differs from another one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Differences {
    /// Operators, by number.
    pub operators: Vec<Difference<OperatorId>>,
    /// Validators, by key.
    pub validators: Vec<Difference<PublicKeyBytes>>,
    /// Owners, by address.
    pub owners: Vec<Difference<Address>>,
}

impl Differences {
    /// Whether the states are the same.
    #[must_use]
    pub const fn is_none(&self) -> bool {
        self.operators.is_empty() && self.validators.is_empty() && self.owners.is_empty()
    }
}

impl Snapshot {
    /// Lists the differences from `truth`.
    #[must_use]
    pub fn differences(&self, truth: &Self) -> Differences {
        let (ours, truth) = (&self.state, &truth.state);
        Differences {
            operators: differences(changes(&ours.operators, &truth.operators), |a, b| operator(a, b)),
            validators: differences(ours.validator_changes(truth), |a, b| validator(a, b)),
            owners: differences(changes(&ours.owners, &truth.owners), owner),
        }
    }
}

fn differences<K: Ord + Copy, V>(
    changes: Vec<Changed<K, V>>,
    words: impl Fn(&V, &V) -> Vec<&'static str>,
) -> Vec<Difference<K>> {
    let describe = |changed: Changed<K, V>| {
        let what = match (&changed.before, &changed.after) {
            (None, _) => vec!["missing"],
            (_, None) => vec!["surplus"],
            (Some(found), Some(row)) => words(found, row),
        };
        Difference { key: changed.key, what }
    };
    let mut all: Vec<_> = changes.into_iter().map(describe).collect();
    all.sort_by_key(|difference| difference.key);
    all
}

/// The names whose values differ.
fn differing_fields(parts: &[(&'static str, bool)]) -> Vec<&'static str> {
    parts.iter().filter(|(_, differs)| *differs).map(|(name, _)| *name).collect()
}

fn operator(ours: &OperatorRow, truth: &OperatorRow) -> Vec<&'static str> {
    differing_fields(&[
        ("owner", ours.owner != truth.owner),
        ("public key", ours.public_text != truth.public_text),
    ])
}

fn validator(ours: &ValidatorRow, truth: &ValidatorRow) -> Vec<&'static str> {
    let operators = ours.operators() != truth.operators();
    differing_fields(&[
        ("owner", ours.owner != truth.owner),
        ("operators", operators),
        ("shares", !operators && ours.committee != truth.committee),
        ("liquidated", ours.liquidated != truth.liquidated),
    ])
}

fn owner(ours: &OwnerRow, truth: &OwnerRow) -> Vec<&'static str> {
    differing_fields(&[
        ("fee recipient", ours.fee_recipient != truth.fee_recipient),
        ("next nonce", ours.next_nonce != truth.next_nonce),
    ])
}
