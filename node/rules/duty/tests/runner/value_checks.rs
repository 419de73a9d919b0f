//! What a leader's aggregate, contributions and slashings must satisfy.

use duty::runner::{DutyValueCheck, ValueCheckContext};
use qbft::{ValueCheck, ValueRefusal};
use types::beacon::block::contents::BeaconBlock;
use types::beacon::gloas::attestation::{AttesterSlashingGloas, IndexedAttestationGloas};
use types::beacon::gloas::proposal::GloasProposalData;
use types::beacon::{
    AggregateAndProofElectra, AttestationData, AttestationElectra, SyncCommitteeContribution,
};
use types::consensus_data::{Contribution, Contributions, ValidatorConsensusData};
use types::{
    BeaconFork, BeaconRole, ByteList, DataVersion, Decode, Encode, Epoch, List, Mainnet, PresetName,
    PublicKeyBytes, Root, SignatureBytes, Slot, SsvFork, ValidatorDuty, ValidatorIndex,
};

const SLOT: Slot = Slot(64);
const VALIDATOR: ValidatorIndex = ValidatorIndex(3);
const FORKS: [BeaconFork; 2] = [BeaconFork::Fulu, BeaconFork::Gloas];

fn is_accepted(role: BeaconRole, beacon_fork: BeaconFork, version: DataVersion, object: Vec<u8>) -> bool {
    judge(role, beacon_fork, version, object).is_ok()
}

fn judge(
    role: BeaconRole,
    beacon_fork: BeaconFork,
    version: DataVersion,
    object: Vec<u8>,
) -> Result<(), ValueRefusal> {
    let public_key = PublicKeyBytes([7; 48]);
    let duty = ValidatorDuty::without_committee(role, public_key, VALIDATOR, SLOT);
    let value = ValidatorConsensusData { duty, version, data_ssz: ByteList::new(object).unwrap() };
    let check = DutyValueCheck {
        fork: SsvFork::Alan,
        beacon_fork,
        preset: PresetName::Mainnet,
        role,
        public_key,
        validator: VALIDATOR,
        slot: SLOT,
        context: ValueCheckContext { current_epoch: Epoch(2), highest_block: None, fee_recipient: None },
    };
    check.check(&value.as_ssz_bytes())
}

fn aggregate(aggregator_index: ValidatorIndex, slot: Slot, bits: usize) -> Vec<u8> {
    let aggregate = AttestationElectra {
        aggregation_bits: ssz::BitList::with_capacity(bits).unwrap(),
        data: AttestationData { slot, ..AttestationData::default() },
        signature: SignatureBytes([1; 96]),
        committee_bits: ssz::BitVector::new(),
    };
    let selection_proof = SignatureBytes([2; 96]);
    AggregateAndProofElectra::<Mainnet> { aggregator_index, aggregate, selection_proof }.as_ssz_bytes()
}

#[test]
fn an_aggregate_names_the_validator_and_slot_of_the_duty() {
    for fork in FORKS {
        let accepted = |object| is_accepted(BeaconRole::Aggregator, fork, fork.data_version(), object);
        assert!(accepted(aggregate(VALIDATOR, SLOT, 4)));
        assert!(!accepted(aggregate(ValidatorIndex(4), SLOT, 4)));
        assert!(!accepted(aggregate(VALIDATOR, Slot(63), 4)));
        assert!(!accepted(aggregate(VALIDATOR, Slot(65), 4)));
    }
}

#[test]
fn an_aggregate_has_no_more_bits_than_a_slot_has_attesters() {
    for fork in FORKS {
        let accepted = |object| is_accepted(BeaconRole::Aggregator, fork, fork.data_version(), object);
        let largest = aggregate(VALIDATOR, SLOT, 131_072);
        assert!(accepted(largest.clone()));
        assert!(!accepted([largest, vec![1]].concat()));
    }
}

/// Each entry is a slot, a subcommittee and the byte of the selection proof.
fn contributions(entries: &[(Slot, u64, u8)]) -> Vec<u8> {
    let entry = |&(slot, subcommittee_index, proof): &(Slot, u64, u8)| Contribution::<Mainnet> {
        selection_proof: SignatureBytes([proof; 96]),
        contribution: SyncCommitteeContribution {
            slot,
            beacon_block_root: Root::repeat_byte(2),
            subcommittee_index,
            aggregation_bits: ssz::BitVector::new(),
            signature: SignatureBytes([3; 96]),
        },
    };
    Contributions(List::new(entries.iter().map(entry).collect()).unwrap()).as_ssz_bytes()
}

#[test]
fn contributions_are_of_the_slot_of_the_duty_and_one_for_each_subcommittee() {
    for fork in FORKS {
        let role = BeaconRole::SyncCommitteeContribution;
        let accepted = |entries: &[_]| is_accepted(role, fork, DataVersion::Altair, contributions(entries));
        assert!(accepted(&[(SLOT, 0, 1), (SLOT, 1, 1)]));
        assert!(!accepted(&[]));
        assert!(!accepted(&[(SLOT, 0, 1), (Slot(65), 1, 1)]));
        assert!(!accepted(&[(SLOT, 0, 1), (SLOT, 1, 1), (SLOT, 0, 1)]));
        assert!(!accepted(&[(SLOT, 0, 1), (SLOT, 1, 1), (SLOT, 0, 2)]));
    }
}

/// ssv-spec accepts two different ones, so the reason shows whether other clients refuse the value too.
#[test]
fn a_repeated_contribution_is_told_from_a_different_one_for_its_subcommittee() {
    let reason = |second_proof| {
        let object = contributions(&[(SLOT, 0, 1), (SLOT, 0, second_proof)]);
        let role = BeaconRole::SyncCommitteeContribution;
        judge(role, BeaconFork::Fulu, DataVersion::Altair, object).unwrap_err().reason
    };
    assert_eq!(reason(1), "a contribution is repeated");
    assert_eq!(reason(2), "two different contributions for one subcommittee");
}

#[test]
fn contributions_at_a_slot_of_gloas_have_a_version_that_some_client_writes() {
    let role = BeaconRole::SyncCommitteeContribution;
    let accepted = |version| is_accepted(role, BeaconFork::Gloas, version, contributions(&[(SLOT, 0, 1)]));
    assert!(accepted(DataVersion::Gloas));
    assert!(accepted(DataVersion::Altair));
    assert!(!accepted(DataVersion::Electra));
}

fn block_with_slashing(first: usize, second: usize) -> Vec<u8> {
    let attestation = |indices| IndexedAttestationGloas {
        attesting_indices: vec![ValidatorIndex(0); indices].into(),
        data: AttestationData::default(),
        signature: SignatureBytes([1; 96]),
    };
    let bytes = include_bytes!("../../../types/src/beacon/gloas/fixtures/block.ssz");
    let block = BeaconBlock::from_ssz_bytes(bytes).unwrap();
    let mut proposal = GloasProposalData::<Mainnet> { block, payload_root: Root::repeat_byte(1) };
    proposal.block.slot = SLOT;
    proposal.block.proposer_index = VALIDATOR;
    proposal.block.body.signed_execution_payload_bid.message.slot = SLOT;
    let slashing =
        AttesterSlashingGloas { attestation_1: attestation(first), attestation_2: attestation(second) };
    proposal.block.body.attester_slashings = vec![slashing].into();
    proposal.as_ssz_bytes()
}

#[test]
fn each_attestation_of_a_slashing_has_at_most_131_072_indices() {
    let accepted = |object| is_accepted(BeaconRole::Proposer, BeaconFork::Gloas, DataVersion::Gloas, object);
    assert!(accepted(block_with_slashing(131_072, 131_072)));
    assert!(!accepted(block_with_slashing(131_073, 1)));
    assert!(!accepted(block_with_slashing(1, 131_073)));
}
