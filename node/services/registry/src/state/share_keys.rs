//! The rules for the share keys of stored validators: they interpolate, and no operator has one twice.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::hash::BuildHasher;

use crypto::bls::{self, PublicKey, Sharing};

use crate::state::rows::{Member, ValidatorRow};

/// Counts the stored share keys by a short keyed hash, as the keys themselves would take ten times the
/// memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct ShareKeyCounts(HashMap<u32, u32>);

impl ShareKeyCounts {
    fn hash(&self, member: &Member) -> u32 {
        let [a, b, c, d, ..] = self.0.hasher().hash_one((member.operator, member.share.0)).to_le_bytes();
        u32::from_le_bytes([a, b, c, d])
    }

    pub(crate) fn add(&mut self, row: &ValidatorRow) {
        for member in &row.committee {
            let count = self.0.entry(self.hash(member)).or_default();
            *count = count.saturating_add(1);
        }
    }

    pub(crate) fn remove(&mut self, row: &ValidatorRow) {
        for member in &row.committee {
            if let Entry::Occupied(mut count) = self.0.entry(self.hash(member)) {
                *count.get_mut() = count.get().saturating_sub(1);
                if *count.get() == 0 {
                    count.remove();
                }
            }
        }
    }

    /// False if no stored validator has this operator with this share key.
    pub(crate) fn may_have(&self, member: &Member) -> bool {
        self.0.contains_key(&self.hash(member))
    }
}

/// Says for each validator whether a quorum of its share keys, and no fewer, make its key.
pub(crate) fn interpolate(rows: &[&ValidatorRow]) -> Vec<bool> {
    let mut bytes = Vec::new();
    let mut committees = Vec::new();
    for row in rows {
        bytes.push(row.key);
        bytes.extend(row.committee.iter().map(|member| member.share));
        committees.push(row.committee.iter().map(|member| member.operator.get()).collect::<Vec<_>>());
    }
    let mut points = PublicKey::many_from_bytes(&bytes, &mut rand::rng()).into_iter();
    // An invalid key is left out, and a sharing with too few keys fails.
    let keys_of = |operators: &Vec<u64>| points.by_ref().take(operators.len() + 1).flatten().collect();
    let keys: Vec<Vec<PublicKey>> = committees.iter().map(keys_of).collect();
    let sharings: Vec<_> =
        committees.iter().zip(&keys).map(|(operators, keys)| Sharing { operators, keys }).collect();
    bls::verify_sharings(&sharings, &mut rand::rng())
}
