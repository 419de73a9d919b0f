//! Sizes, JSON and limits. Encodings and roots are held against the vectors of the specification by the crate
//! `conformance`.

use ssz::{BitVector, Decode, Encode};
use tree_hash::TreeHash;

use super::SELF_BUILT;
use super::bid::{ExecutionPayloadBid, SignedExecutionPayloadBid};
use super::body::{BodyGloas, TooLong};
use super::payload::{ExecutionPayloadEnvelope, ExecutionPayloadGloas, ExecutionRequestsGloas};
use super::payload_attestation::PayloadAttestationMessage;
use super::preferences::{BuilderRequestAuth, ProposerPreferences};
use super::proposal::{BlockContentsGloas, GloasProposalData};
use crate::beacon::block::bytes::{Blob, KzgCommitment, LogsBloom};
use crate::beacon::block::contents::BeaconBlock;
use crate::beacon::block::operations::{Eth1Data, SyncAggregate};
use crate::beacon::{BeaconFork, DataVersion, ProposedBlock, SignedProposal};
use crate::ids::{Address, Root, SignatureBytes, Slot, ValidatorIndex};
use crate::list::{ByteList, List};
use crate::preset::{Mainnet, Minimal};
use crate::progressive::{ProgressiveBytes, ProgressiveList};
use crate::refusal::RefusalCode;

fn envelope(block: &BeaconBlock<BodyGloas<Minimal>>) -> ExecutionPayloadEnvelope {
    ExecutionPayloadEnvelope {
        payload: ExecutionPayloadGloas {
            parent_hash: Root::repeat_byte(1),
            fee_recipient: Address::repeat_byte(2),
            state_root: Root::repeat_byte(3),
            receipts_root: Root::repeat_byte(4),
            logs_bloom: LogsBloom::default(),
            prev_randao: Root::repeat_byte(5),
            block_number: 6,
            gas_limit: 7,
            gas_used: 8,
            timestamp: 9,
            extra_data: ByteList::empty(),
            base_fee_per_gas: alloy_primitives::U256::from(10),
            block_hash: Root::repeat_byte(11),
            transactions: ProgressiveList::new(vec![ProgressiveBytes::new(vec![1, 2, 3])]),
            withdrawals: ProgressiveList::default(),
            blob_gas_used: 12,
            excess_blob_gas: 13,
            block_access_list: ProgressiveBytes::new(vec![4, 5]),
            slot_number: block.slot,
        },
        execution_requests: ExecutionRequestsGloas::default(),
        builder_index: SELF_BUILT,
        beacon_block_root: block.tree_hash_root(),
        parent_beacon_block_root: block.parent_root,
    }
}

fn block(builder_index: u64) -> BeaconBlock<BodyGloas<Minimal>> {
    let message = ExecutionPayloadBid {
        parent_block_hash: Root::ZERO,
        parent_block_root: Root::repeat_byte(21),
        block_hash: Root::repeat_byte(11),
        prev_randao: Root::ZERO,
        fee_recipient: Address::repeat_byte(2),
        gas_limit: 7,
        builder_index,
        slot: Slot(33),
        value: 0,
        execution_payment: 0,
        blob_kzg_commitments: ProgressiveList::default(),
        execution_requests_root: ExecutionRequestsGloas::default().tree_hash_root(),
    };
    BeaconBlock {
        slot: Slot(33),
        proposer_index: ValidatorIndex(5),
        parent_root: Root::repeat_byte(21),
        state_root: Root::repeat_byte(22),
        body: BodyGloas {
            randao_reveal: SignatureBytes([1; 96]),
            eth1_data: Eth1Data::default(),
            graffiti: Root::ZERO,
            proposer_slashings: ProgressiveList::default(),
            attester_slashings: ProgressiveList::default(),
            attestations: ProgressiveList::default(),
            deposits: ProgressiveList::default(),
            voluntary_exits: ProgressiveList::default(),
            sync_aggregate: SyncAggregate {
                sync_committee_bits: BitVector::new(),
                sync_committee_signature: SignatureBytes::default(),
            },
            bls_to_execution_changes: ProgressiveList::default(),
            signed_execution_payload_bid: SignedExecutionPayloadBid {
                message,
                signature: SignatureBytes::default(),
            },
            payload_attestations: ProgressiveList::default(),
            parent_execution_requests: ExecutionRequestsGloas::default(),
        },
    }
}

fn contents() -> BlockContentsGloas<Minimal> {
    let block = block(SELF_BUILT);
    let execution_payload_envelope = envelope(&block);
    let blobs = List::new(vec![Blob::new(vec![7; Blob::LEN]).unwrap()]).unwrap();
    BlockContentsGloas { block, execution_payload_envelope, kzg_proofs: List::empty(), blobs }
}

#[test]
fn fixed_sizes() {
    assert_eq!(<PayloadAttestationMessage as Encode>::ssz_fixed_len(), 146);
    assert_eq!(<ProposerPreferences as Encode>::ssz_fixed_len(), 76);
}

#[test]
fn an_operator_without_the_payload_signs_the_same_envelope() {
    let contents = contents();
    let whole = contents.execution_payload_envelope.clone();
    let (data, own) = contents.split();
    let blinded = data.envelope().unwrap();
    assert_eq!(blinded, whole.blinded());
    assert_eq!(blinded.tree_hash_root(), whole.tree_hash_root());
    let signed = own.sign(SignatureBytes([9; 96]));
    assert_eq!(signed.signed_execution_payload_envelope.message, whole);
    assert_eq!(signed.blobs.len(), 1);
    assert_eq!(data.as_ssz_bytes()[..4], [36, 0, 0, 0]);
}

#[test]
fn under_a_builders_bid_there_is_no_envelope_to_sign() {
    let data = GloasProposalData { block: block(42), payload_root: Root::ZERO };
    assert_eq!(data.envelope(), None);
}

#[test]
fn consensus_data_of_version_8_hold_a_block_and_a_root() {
    let (data, _) = contents().split();
    let bytes = data.as_ssz_bytes();
    let proposed = ProposedBlock::<Minimal>::decode(DataVersion::Gloas, &bytes).unwrap();
    assert_eq!(proposed, ProposedBlock::Gloas(Box::new(data.clone())));
    assert_eq!((proposed.fork(), proposed.is_blinded()), (BeaconFork::Gloas, false));
    assert_eq!((proposed.slot(), proposed.fee_recipient()), (Slot(33), Address::repeat_byte(2)));
    assert_eq!(proposed.block_root(), data.block.tree_hash_root());
    assert_eq!(proposed.to_blinded(), proposed);
    // The block alone is what the beacon nodes get.
    let signed = proposed.sign(SignatureBytes([3; 96]));
    let of_node = SignedProposal::<Minimal>::from_ssz(BeaconFork::Gloas, false, &signed.as_ssz_bytes());
    assert_eq!(of_node.unwrap(), signed);
    assert_eq!(signed.block_root(), data.block.tree_hash_root());

    assert_eq!(ProposedBlock::<Mainnet>::decode(DataVersion::Gloas, &bytes), Err(RefusalCode::UnmarshalSsz));
    for cut in 0..bytes.len() {
        let cut = ProposedBlock::<Minimal>::decode(DataVersion::Gloas, &bytes[..cut]);
        assert_eq!(cut, Err(RefusalCode::UnmarshalSsz));
    }
    assert!(ProposedBlock::<Minimal>::from_ssz(BeaconFork::Gloas, true, &bytes).is_err());
}

#[test]
fn lists_that_lost_their_limit_are_still_counted() {
    let body = |change: fn(&mut BodyGloas<Minimal>)| {
        let mut body = block(SELF_BUILT).body;
        change(&mut body);
        body.check_lengths()
    };
    assert_eq!(body(|_| ()), Ok(()));
    let commitments = |count| ProgressiveList::new(vec![KzgCommitment::default(); count]);
    let mut most = block(SELF_BUILT).body;
    most.signed_execution_payload_bid.message.blob_kzg_commitments = commitments(4_096);
    assert_eq!(most.check_lengths(), Ok(()));
    most.signed_execution_payload_bid.message.blob_kzg_commitments = commitments(4_097);
    assert_eq!(most.check_lengths(), Err(TooLong { list: "blob commitments", len: 4_097, limit: 4_096 }));
    let deposit = body(|body| {
        let deposit = <crate::beacon::block::operations::Deposit as Decode>::from_ssz_bytes(&[0; 1_240]);
        body.deposits = ProgressiveList::new(vec![deposit.unwrap()]);
    });
    assert_eq!(deposit, Err(TooLong { list: "deposits", len: 1, limit: 0 }));
}

#[test]
fn json_is_that_of_the_beacon_api() {
    let contents = contents();
    let json = serde_json::to_value(&contents).unwrap();
    let bid = &json["block"]["body"]["signed_execution_payload_bid"]["message"];
    assert_eq!(bid["builder_index"], u64::MAX.to_string());
    let payload = &json["execution_payload_envelope"]["payload"];
    assert_eq!(payload["transactions"][0], "0x010203");
    assert_eq!(payload["block_access_list"], "0x0405");
    assert_eq!(payload["slot_number"], "33");
    let text = serde_json::to_vec(&contents).unwrap();
    assert_eq!(serde_json::from_slice::<BlockContentsGloas<Minimal>>(&text).unwrap(), contents);

    let auth = BuilderRequestAuth { data: ByteList::new(b"builder".to_vec()).unwrap(), slot: Slot(7) };
    assert_eq!(serde_json::to_value(&auth).unwrap()["data"], "0x6275696c646572");
}
