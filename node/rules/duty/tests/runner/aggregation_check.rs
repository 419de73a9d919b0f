//! Which aggregation data a committee may decide.

use duty::runner::AggregationCheck;
use qbft::ValueCheck;
use types::beacon::SyncCommitteeContribution;
use types::consensus_data::{AggregatorCommitteeConsensusData, AssignedAggregator};
use types::{
    BeaconFork, CommitteeIndex, DataVersion, Encode, List, Mainnet, PresetName, RefusalCode, Root,
    SignatureBytes, Slot, ValidatorIndex,
};

#[test]
fn a_committees_aggregation_decodes_is_valid_and_is_of_the_slots_fork() {
    let contribution = SyncCommitteeContribution::<Mainnet> {
        slot: Slot(64),
        beacon_block_root: Root::repeat_byte(2),
        subcommittee_index: 0,
        aggregation_bits: ssz::BitVector::new(),
        signature: SignatureBytes([3; 96]),
    };
    let contributor = AssignedAggregator {
        validator_index: ValidatorIndex(3),
        selection_proof: SignatureBytes([1; 96]),
        committee_index: CommitteeIndex(0),
    };
    let good = AggregatorCommitteeConsensusData {
        version: DataVersion::Fulu,
        aggregators: List::empty(),
        aggregators_committee_indexes: List::empty(),
        aggregated_attestations: List::empty(),
        contributors: List::new(vec![contributor]).unwrap(),
        sync_committee_contributions: List::new(vec![contribution]).unwrap(),
    };
    let judge = |beacon_fork, bytes: &[u8]| {
        let check = AggregationCheck { preset: PresetName::Mainnet, beacon_fork };
        check.check(bytes).map_err(|refusal| refusal.code)
    };
    assert_eq!(judge(BeaconFork::Fulu, &good.as_ssz_bytes()), Ok(()));
    assert_eq!(judge(BeaconFork::Gloas, &good.as_ssz_bytes()), Err(Some(RefusalCode::QbftValueInvalid)));
    assert_eq!(judge(BeaconFork::Fulu, &[1, 2, 3]), Err(Some(RefusalCode::AggCommConsensusDataDecode)));
    let of_nobody = AggregatorCommitteeConsensusData { contributors: List::empty(), ..good };
    assert!(judge(BeaconFork::Fulu, &of_nobody.as_ssz_bytes()).is_err());
}
