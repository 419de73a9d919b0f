//! A validator's duty and what beacon nodes answer for it, as the tests of the runners give them.

use duty::runner::Aggregate;
use types::beacon::{
    AnyAttestation, Attestation, AttestationData, AttestationElectra, SyncCommitteeContribution,
};
use types::{
    BeaconFork, BeaconRole, CommitteeIndex, List, Mainnet, PublicKeyBytes, Root, SignatureBytes, Slot,
    ValidatorDuty, ValidatorIndex,
};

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

/// Its head and its signature repeat these bytes.
pub fn aggregate(index: CommitteeIndex, fork: BeaconFork, head: u8, signature: u8) -> Aggregate {
    let beacon_block_root = Root::repeat_byte(head);
    let data = AttestationData { slot: SLOT, index, beacon_block_root, ..AttestationData::default() };
    let signature = SignatureBytes([signature; 96]);
    if fork.has_electra_attestations() {
        let aggregation_bits = ssz::BitList::with_capacity(8).unwrap();
        let committee_bits = ssz::BitVector::new();
        let attestation = AttestationElectra { aggregation_bits, data, signature, committee_bits };
        return Aggregate::Electra(AnyAttestation::Mainnet(attestation));
    }
    let aggregation_bits = ssz::BitList::with_capacity(8).unwrap();
    Aggregate::Phase0(Attestation { aggregation_bits, data, signature })
}

/// Its head and its signature repeat these bytes.
pub fn contribution(subcommittee_index: u64, head: u8, signature: u8) -> SyncCommitteeContribution<Mainnet> {
    SyncCommitteeContribution {
        slot: SLOT,
        beacon_block_root: Root::repeat_byte(head),
        subcommittee_index,
        aggregation_bits: ssz::BitVector::new(),
        signature: SignatureBytes([signature; 96]),
    }
}
