//! The data that gossip validation reads about the registry: a snapshot of its committees and validators, the
//! validator statuses, and two indexes that are updated incrementally.
//!
//! A committee is visible as soon as it is registered, even before the beacon nodes have reported any of its
//! validators' statuses. Its message limits depend only on the number of registered validators, so no peer is
//! penalised because we lack a status.

use std::sync::Arc;

use arc_swap::ArcSwap;
use beacon::{Validator, ValidatorStatus};
use registry::SharedMap;
use types::{CommitteeId, OperatorId, PublicKeyBytes, ValidatorIndex};
use validation::{CommitteeView, RegistryView, ValidatorStanding, ValidatorView};

use crate::state::directory::{RegistryEntry, RegistrySnapshot};
use crate::state::validator_statuses::{Statuses, ValidatorStatuses};

/// A snapshot of the registry and the validator statuses for gossip validation.
#[derive(Debug, Default)]
pub(crate) struct GossipRegistryView {
    directory: Arc<RegistrySnapshot>,
    statuses: Statuses,
    indices: CommitteeIndices,
    lookup: ValidatorLookup,
}

/// A lookup table of each validator's registration and status, keyed by an 8-byte hash of its public key. One
/// lookup here causes far fewer CPU cache misses than separate lookups in the registry and the status map. If
/// two keys have the same hash, at most one is stored here, and the other takes the slower lookups.
#[derive(Debug, Default, Clone)]
struct ValidatorLookup(SharedMap<u64, (PublicKeyBytes, RegistryEntry, ValidatorStanding)>);

impl ValidatorLookup {
    /// Returns an 8-byte hash of a public key: the XOR of its 8-byte words.
    fn key_hash(key: &PublicKeyBytes) -> u64 {
        key.0.as_chunks().0.iter().fold(0, |short, word| short ^ u64::from_le_bytes(*word))
    }

    /// Stores the validator's registration and status. Removes its entry if either is `None`.
    fn set(&mut self, key: PublicKeyBytes, registered: Option<&RegistryEntry>, known: Option<&Validator>) {
        match registered.zip(known) {
            Some((registered, known)) => {
                self.0.insert(Self::key_hash(&key), (key, *registered, to_gossip_status(*known)))
            }
            None => self.0.remove(&Self::key_hash(&key)),
        };
    }

    /// Returns the validator's registration and status, or `None` if this index does not hold them.
    fn get(&self, key: &PublicKeyBytes) -> Option<(RegistryEntry, ValidatorStanding)> {
        let (of, registered, standing) = self.0.get(&Self::key_hash(key))?;
        (of == key).then_some((*registered, *standing))
    }
}

/// The known validator indices of each committee, in ascending order.
#[derive(Debug, Default, Clone)]
struct CommitteeIndices(SharedMap<CommitteeId, Arc<Vec<ValidatorIndex>>>);

/// A validator's committee and index in [`CommitteeIndices`], if both are known.
type IndexEntry = Option<(CommitteeId, ValidatorIndex)>;

fn committee_and_index(registered: Option<&RegistryEntry>, known: Option<&Validator>) -> IndexEntry {
    Some((registered?.committee, known?.index))
}

impl CommitteeIndices {
    /// Removes a validator index from the committee in `from`, and adds one to the committee in `to`. Either
    /// may be `None`.
    fn move_validator(&mut self, from: IndexEntry, to: IndexEntry) {
        if from == to {
            return;
        }
        if let Some((committee, index)) = from {
            self.edit_indices(committee, |indices| {
                if let Ok(place) = indices.binary_search(&index) {
                    indices.remove(place);
                }
            });
        }
        if let Some((committee, index)) = to {
            self.edit_indices(committee, |indices| {
                indices.insert(indices.partition_point(|other| *other < index), index);
            });
        }
    }

    /// Applies `edit` to the committee's list of validator indices, and removes the list if it ends up empty.
    fn edit_indices(&mut self, committee: CommitteeId, edit: impl FnOnce(&mut Vec<ValidatorIndex>)) {
        let mut indices = self.0.remove(&committee).unwrap_or_default();
        edit(Arc::make_mut(&mut indices));
        if !indices.is_empty() {
            self.0.insert(committee, indices);
        }
    }
}

impl GossipRegistryView {
    #[cfg(test)]
    pub(crate) fn new(directory: &RegistrySnapshot, statuses: &ValidatorStatuses) -> Self {
        Self::default().with_snapshot(Arc::new(directory.clone()), statuses.snapshot())
    }

    /// Updates `view` to the current registry snapshot and validator statuses. A concurrent update cannot
    /// overwrite it with older data.
    pub(crate) fn update(
        view: &ArcSwap<Self>,
        directory: &ArcSwap<RegistrySnapshot>,
        statuses: &ValidatorStatuses,
    ) {
        view.rcu(|view| view.with_snapshot(directory.load_full(), statuses.snapshot()));
    }

    /// Returns a copy of this view, updated to a newer registry snapshot and statuses. Takes time
    /// proportional to the number of changes.
    fn with_snapshot(&self, directory: Arc<RegistrySnapshot>, statuses: Statuses) -> Self {
        let (mut indices, mut lookup) = (self.indices.clone(), self.lookup.clone());
        // Our two lookup tables hold only validators with a known status. While no status is known, registry
        // changes cannot affect them, so skip these changes. This saves time at startup, when every validator
        // in the registry counts as a change.
        if !self.statuses.is_empty() {
            for (key, before, after) in self.directory.validators.changes_to(&directory.validators) {
                let known = self.statuses.get(&key);
                indices.move_validator(committee_and_index(before, known), committee_and_index(after, known));
                lookup.set(key, after, known);
            }
        }
        for (key, before, after) in self.statuses.changes_to(&statuses) {
            let registered = directory.validators.get(&key);
            indices.move_validator(
                committee_and_index(registered, before),
                committee_and_index(registered, after),
            );
            lookup.set(key, registered, after);
        }
        Self { directory, statuses, indices, lookup }
    }
}

/// Converts a validator's beacon chain status to its status in gossip validation: attesting, pending
/// until an epoch, or not attesting.
const fn to_gossip_status(validator: Validator) -> ValidatorStanding {
    let index = validator.index;
    match validator.status {
        ValidatorStatus::ActiveOngoing | ValidatorStatus::ActiveExiting => {
            ValidatorStanding::Attesting { index }
        }
        ValidatorStatus::PendingQueued => {
            ValidatorStanding::PendingFrom { index, activation: validator.activation_epoch }
        }
        ValidatorStatus::PendingInitialized
        | ValidatorStatus::ActiveSlashed
        | ValidatorStatus::ExitedUnslashed
        | ValidatorStatus::ExitedSlashed
        | ValidatorStatus::WithdrawalPossible
        | ValidatorStatus::WithdrawalDone
        | ValidatorStatus::Unrecognised => ValidatorStanding::NotAttesting,
    }
}

impl RegistryView for GossipRegistryView {
    /// Returns `true` if the operator is registered on the SSV contract with a valid public key.
    fn has_operator(&self, id: OperatorId) -> bool {
        self.directory.operators.contains(&id)
    }

    /// Returns the committee's operators and validators, for gossip validation.
    fn committee(&self, id: &CommitteeId) -> Option<CommitteeView<'_>> {
        let committee = self.directory.committee(*id)?;
        Some(CommitteeView {
            operators: &committee.members,
            registered: usize::try_from(committee.validators).unwrap_or(usize::MAX),
            validators: self.indices.0.get(id).map_or(&[], |indices| indices),
        })
    }

    /// Returns the validator's committee, liquidation state and beacon chain status, for gossip validation.
    fn validator(&self, key: &PublicKeyBytes) -> Option<ValidatorView<'_>> {
        let (RegistryEntry { committee, liquidated }, standing) = self.lookup.get(key).or_else(|| {
            let standing =
                self.statuses.get(key).copied().map_or(ValidatorStanding::Unknown, to_gossip_status);
            Some((*self.directory.validators.get(key)?, standing))
        })?;
        let operators: &[_] = self.directory.committee(committee).map_or(&[], |committee| &committee.members);
        Some(ValidatorView { committee, operators, liquidated, standing })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::directory::Committee;
    use types::Epoch;

    #[test]
    fn a_committee_is_seen_with_all_its_validators_before_the_beacon_chain_is_asked() {
        let members: Vec<_> = (1..=4).map(OperatorId).collect();
        let id = CommitteeId::of(&members);
        let keys = Arc::new(qbft::CommitteeKeys::new(Vec::new()));
        let committee = Committee { id, members: members.clone(), keys, validators: 4, ours: false };
        let mut directory = RegistrySnapshot::default();
        directory.committees.insert(id, Arc::new(committee));
        for validator in 1..=4 {
            let registered = RegistryEntry { committee: id, liquidated: false };
            directory.validators.insert(PublicKeyBytes([validator; 48]), registered);
        }
        let statuses = ValidatorStatuses::default();
        let seen = |statuses: &ValidatorStatuses| {
            let registry_view = GossipRegistryView::new(&directory, statuses);
            let view = registry_view.committee(&id).unwrap();
            assert_eq!(view.operators, members);
            (view.registered, view.validators.to_vec())
        };
        assert_eq!(seen(&statuses), (4, vec![]));
        statuses.add(&[Validator {
            public_key: PublicKeyBytes([2; 48]),
            index: ValidatorIndex(7),
            status: ValidatorStatus::ActiveOngoing,
            activation_epoch: Epoch(0),
            exit_epoch: Epoch::FAR_FUTURE,
        }]);
        assert_eq!(seen(&statuses), (4, vec![ValidatorIndex(7)]));
    }
}
