//! Finds the validators that have had the same share key for an operator as some others.
//!
//! Nodes skip a registration with a share key that another stored validator has, so whether one is valid can
//! depend on any stranger's. Keeping them all would take hundreds of megabytes. Instead each leaves a
//! [`Summary`], and only in the rare case that two match are the strangers' events read in full.

use std::collections::{BTreeSet, HashSet};

use alloy_primitives::Bytes;
use contracts_abi::RegistryEvent;
use keyshares::{Item, ShareBlob};
use types::{COMMITTEE_SIZES, PublicKeyBytes};

/// An operator's id, and the public key of its share.
pub(crate) type ShareKey = (u64, PublicKeyBytes);

/// The share keys of a registration; none if its shape is invalid.
pub(super) fn share_keys(operator_ids: &[u64], shares: &[u8]) -> Vec<ShareKey> {
    let blob = ShareBlob::split(shares, operator_ids.len());
    let keys = blob.filter(|_| COMMITTEE_SIZES.contains(&operator_ids.len())).map(|blob| blob.keys());
    operator_ids.iter().copied().zip(keys.into_iter().flatten()).collect()
}

/// The share keys of a keyshares entry.
pub(crate) fn share_keys_of(Item { payload, .. }: &Item) -> Vec<ShareKey> {
    let ids: Vec<_> = payload.operator_ids.iter().map(|id| id.get()).collect();
    share_keys(&ids, &payload.shares_data)
}

/// A registration's validator, and a fingerprint of each share key. A false match only costs time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Summary {
    validator: PublicKeyBytes,
    fingerprints: Vec<u64>,
}

impl Summary {
    pub fn new(validator: PublicKeyBytes, keys: impl IntoIterator<Item = ShareKey>) -> Self {
        let fingerprint =
            |(operator, key): ShareKey| operator ^ key.0.last_chunk().copied().map_or(0, u64::from_le_bytes);
        Self { validator, fingerprints: keys.into_iter().map(fingerprint).collect() }
    }

    pub fn of_event(event: &RegistryEvent) -> Option<Self> {
        let RegistryEvent::ValidatorAdded { operator_ids, public_key, shares, .. } = event else {
            return None;
        };
        Some(Self::new(public_key.as_slice().try_into().ok()?, share_keys(operator_ids, shares)))
    }

    /// Stands in for a log's data. It is too short to decode as the event.
    pub fn to_bytes(&self) -> Bytes {
        let fingerprints = self.fingerprints.iter().flat_map(|one| one.to_le_bytes());
        self.validator.0.into_iter().chain(fingerprints).collect::<Vec<_>>().into()
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (validator, rest) = bytes.split_first_chunk()?;
        let fingerprints = rest.as_chunks().0.iter().copied().map(u64::from_le_bytes).collect();
        Some(Self { validator: PublicKeyBytes(*validator), fingerprints })
    }
}

/// The other validators on which it depends whether nodes take the registrations of `keys`. A registration
/// depends only on earlier ones, so later copies of its share keys do not count.
pub(super) fn rivals(
    keys: &[PublicKeyBytes],
    newest_first: impl Iterator<Item = Summary>,
) -> BTreeSet<PublicKeyBytes> {
    let asked: HashSet<_> = keys.iter().collect();
    let mut rivals = BTreeSet::new();
    let mut wanted = HashSet::new();
    for Summary { validator, fingerprints } in newest_first {
        if asked.contains(&validator) {
            wanted.extend(fingerprints);
        } else if rivals.contains(&validator) || fingerprints.iter().any(|one| wanted.contains(one)) {
            rivals.insert(validator);
            wanted.extend(fingerprints);
        }
    }
    rivals
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(byte: u8) -> PublicKeyBytes {
        PublicKeyBytes([byte; 48])
    }

    #[test]
    fn rivals_are_earlier_and_found_through_each_other() {
        let in_chain_order = [
            Summary::new(key(1), [(1, key(11))]),
            Summary::new(key(2), [(1, key(11)), (2, key(12))]),
            Summary::new(key(3), [(3, key(12))]),
            Summary::new(key(4), [(2, key(12))]),
            Summary::new(key(5), [(2, key(12))]),
        ];
        let stored = in_chain_order.iter().rev().map(|one| Summary::from_bytes(&one.to_bytes()).unwrap());
        assert_eq!(rivals(&[key(4)], stored), BTreeSet::from([key(1), key(2)]));
    }
}
