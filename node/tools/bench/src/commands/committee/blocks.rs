//! The blocks of the scripted chain, which hold attestations and nothing else. Each comes as its root and its
//! SSZ.

use alloy_primitives::U256;
use anyhow::Result;
use types::beacon::AttestationElectra;
use types::beacon::block::body::BlindedBodyElectra;
use types::beacon::block::contents::{BeaconBlock, SignedBeaconBlock};
use types::beacon::block::operations::{Eth1Data, ExecutionRequests, SyncAggregate};
use types::beacon::block::payload::ExecutionPayloadHeaderDeneb;
use types::beacon::gloas::attestation::AttestationGloas;
use types::beacon::gloas::bid::{ExecutionPayloadBid, SignedExecutionPayloadBid};
use types::beacon::gloas::body::BodyGloas;
use types::beacon::gloas::payload::ExecutionRequestsGloas;
use types::list::{ByteList, List};
use types::progressive::{ProgressiveBits, ProgressiveList};
use types::{Address, Encode, Mainnet, Root, SignatureBytes, Slot, TreeHash, ValidatorIndex};

use super::beacon_chain::{FIRST_INDEX, SLOTS_PER_EPOCH, root_of};

type Attestations = Vec<AttestationElectra<Mainnet>>;

/// Without its payload.
pub fn of_fulu(slot: Slot, parent: Root, attestations: Attestations) -> Result<(Root, Vec<u8>)> {
    let execution_payload_header = ExecutionPayloadHeaderDeneb {
        parent_hash: Root::ZERO,
        fee_recipient: Address::ZERO,
        state_root: Root::ZERO,
        receipts_root: Root::ZERO,
        logs_bloom: Default::default(),
        prev_randao: Root::ZERO,
        block_number: slot.0,
        gas_limit: 60_000_000,
        gas_used: 30_000_000,
        timestamp: 0,
        extra_data: ByteList::default(),
        base_fee_per_gas: U256::ZERO,
        block_hash: root_of("execution", slot.0),
        transactions_root: Root::ZERO,
        withdrawals_root: Root::ZERO,
        blob_gas_used: 0,
        excess_blob_gas: 0,
    };
    let body = BlindedBodyElectra {
        randao_reveal: SignatureBytes::default(),
        eth1_data: Eth1Data::default(),
        graffiti: Root::ZERO,
        proposer_slashings: List::default(),
        attester_slashings: List::default(),
        attestations: List::new(attestations)?,
        deposits: List::default(),
        voluntary_exits: List::default(),
        sync_aggregate: no_sync_messages(),
        execution_payload_header,
        bls_to_execution_changes: List::default(),
        blob_kzg_commitments: List::default(),
        execution_requests: ExecutionRequests::default(),
    };
    let block = signed(slot, parent, body);
    Ok((block.message.tree_hash_root(), block.as_ssz_bytes()))
}

/// With a bid that builds on the payload of the slot before.
#[expect(clippy::unnecessary_wraps, reason = "it stands in for `of_fulu`")]
pub fn of_gloas(slot: Slot, parent: Root, attestations: Attestations) -> Result<(Root, Vec<u8>)> {
    let bid = ExecutionPayloadBid {
        parent_block_hash: root_of("execution", slot.0.saturating_sub(1)),
        parent_block_root: parent,
        block_hash: root_of("execution", slot.0),
        prev_randao: Root::ZERO,
        fee_recipient: Address::ZERO,
        gas_limit: 60_000_000,
        builder_index: 1,
        slot,
        value: 0,
        execution_payment: 0,
        blob_kzg_commitments: ProgressiveList::default(),
        execution_requests_root: Root::ZERO,
    };
    let signature = SignatureBytes::default();
    let body = BodyGloas::<Mainnet> {
        randao_reveal: signature,
        eth1_data: Eth1Data::default(),
        graffiti: Root::ZERO,
        proposer_slashings: ProgressiveList::default(),
        attester_slashings: ProgressiveList::default(),
        attestations: attestations.into_iter().map(in_gloas).collect::<Vec<_>>().into(),
        deposits: ProgressiveList::default(),
        voluntary_exits: ProgressiveList::default(),
        sync_aggregate: no_sync_messages(),
        bls_to_execution_changes: ProgressiveList::default(),
        signed_execution_payload_bid: SignedExecutionPayloadBid { message: bid, signature },
        payload_attestations: ProgressiveList::default(),
        parent_execution_requests: ExecutionRequestsGloas::default(),
    };
    let block = signed(slot, parent, body);
    Ok((block.message.tree_hash_root(), block.as_ssz_bytes()))
}

/// A validator that no SSV operator has.
pub const fn proposer_of(slot: Slot) -> ValidatorIndex {
    ValidatorIndex(FIRST_INDEX - 1 - slot.0 % SLOTS_PER_EPOCH)
}

fn in_gloas(attestation: AttestationElectra<Mainnet>) -> AttestationGloas<Mainnet> {
    let AttestationElectra { aggregation_bits, data, signature, committee_bits } = attestation;
    AttestationGloas { aggregation_bits: ProgressiveBits(aggregation_bits), data, signature, committee_bits }
}

fn no_sync_messages() -> SyncAggregate<Mainnet> {
    SyncAggregate {
        sync_committee_bits: ssz::BitVector::new(),
        sync_committee_signature: SignatureBytes::default(),
    }
}

fn signed<B: types::beacon::block::body::BlockBody>(
    slot: Slot,
    parent_root: Root,
    body: B,
) -> SignedBeaconBlock<B> {
    let proposer_index = proposer_of(slot);
    let message = BeaconBlock { slot, proposer_index, parent_root, state_root: Root::ZERO, body };
    SignedBeaconBlock { message, signature: SignatureBytes::default() }
}
