//! A validator's duty, as the tests of the runners give it.

use types::{BeaconRole, CommitteeIndex, List, PublicKeyBytes, Slot, ValidatorDuty, ValidatorIndex};

pub const SLOT: Slot = Slot(41);

pub fn entry(role: BeaconRole, index: u64, public_key: PublicKeyBytes) -> ValidatorDuty {
    let positions = if role == BeaconRole::SyncCommitteeContribution { vec![5, 130, 140] } else { vec![] };
    ValidatorDuty {
        role,
        public_key,
        slot: SLOT,
        validator_index: ValidatorIndex(index),
        committee_index: CommitteeIndex(index % 2),
        committee_length: 64,
        committees_at_slot: 2,
        validator_committee_index: index % 8,
        validator_sync_committee_indices: List::new(positions).unwrap(),
    }
}
