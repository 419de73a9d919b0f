//! Blocks, aggregates and contributions that are well formed and nearly empty.

use std::sync::LazyLock;

use serde::Serialize;
use serde::de::DeserializeOwned;
use types::beacon::block::body::BodyElectra;
use types::beacon::block::contents::{BeaconBlock, BlockContents};
use types::beacon::gloas::SELF_BUILT;
use types::beacon::gloas::body::BodyGloas;
use types::beacon::gloas::payload::ExecutionPayloadEnvelope;
use types::beacon::gloas::proposal::{GloasProposalData, OwnPayload};
use types::beacon::{
    AnyContribution, AnyProposedBlock, AttestationData, AttestationElectra, ProposedBlock,
    SyncCommitteeContribution,
};
use types::preset::ByPreset;
use types::{
    Address, BeaconFork, Decode, List, Mainnet, Minimal, Root, SignatureBytes, Slot, TreeHash, ValidatorIndex,
};

/// Before Gloas a builder's block gives its fees to the builder, who pays the proposer in a transaction.
const BUILDER: Address = Address::repeat_byte(0xb0);

static FULU: LazyLock<BodyElectra<Minimal>> = LazyLock::new(|| {
    let bytes = include_bytes!("../../../../rules/types/src/beacon/block/fixtures/fulu.ssz");
    emptied(&BeaconBlock::<BodyElectra<Mainnet>>::from_ssz_bytes(bytes).expect("a block").body)
});

static ENVELOPE: LazyLock<ExecutionPayloadEnvelope> = LazyLock::new(|| {
    let bytes = include_bytes!("../../../../rules/types/src/beacon/gloas/fixtures/envelope.ssz");
    ExecutionPayloadEnvelope::from_ssz_bytes(bytes).expect("an envelope")
});

static GLOAS: LazyLock<BodyGloas<Minimal>> = LazyLock::new(|| {
    let bytes = include_bytes!("../../../../rules/types/src/beacon/gloas/fixtures/block.ssz");
    emptied(&BeaconBlock::<BodyGloas<Mainnet>>::from_ssz_bytes(bytes).expect("a block").body)
});

/// A body of the main network without its operations, in the minimal preset.
fn emptied<T: DeserializeOwned>(body: &impl Serialize) -> T {
    let mut body = serde_json::to_value(body).expect("a body has a JSON form");
    body["sync_aggregate"]["sync_committee_bits"] = "0x00000000".into();
    let fields = body.as_object_mut().into_iter().flat_map(|fields| fields.values_mut());
    fields.filter_map(|field| field.as_array_mut()).for_each(Vec::clear);
    serde_json::from_str(&body.to_string()).expect("an empty body fits every preset")
}

/// What makes one block differ from another.
pub struct Draft {
    pub fork: BeaconFork,
    pub slot: Slot,
    pub proposer: ValidatorIndex,
    pub randao_reveal: SignatureBytes,
    pub parent_root: Root,
    pub state_root: Root,
    pub payee: Address,
    pub is_local: bool,
}

/// The block as a beacon node gives it: from Gloas on a local one has its payload beside it.
pub fn block(draft: &Draft) -> (AnyProposedBlock, Option<OwnPayload>) {
    if draft.fork.is_gloas() { gloas(draft) } else { (fulu(draft), None) }
}

fn fulu(draft: &Draft) -> AnyProposedBlock {
    let Draft { slot, proposer: proposer_index, randao_reveal, parent_root, state_root, .. } = *draft;
    let mut body = BodyElectra { randao_reveal, ..FULU.clone() };
    body.execution_payload.fee_recipient = if draft.is_local { draft.payee } else { BUILDER };
    let block = BeaconBlock { slot, proposer_index, parent_root, state_root, body };
    let full = ProposedBlock::Fulu(Box::new(BlockContents {
        block,
        kzg_proofs: List::empty(),
        blobs: List::empty(),
    }));
    ByPreset::Minimal(if draft.is_local { full } else { full.to_blinded() })
}

fn gloas(draft: &Draft) -> (AnyProposedBlock, Option<OwnPayload>) {
    let Draft { slot, proposer: proposer_index, randao_reveal, parent_root, state_root, .. } = *draft;
    let mut body = BodyGloas { randao_reveal, ..GLOAS.clone() };
    let bid = &mut body.signed_execution_payload_bid.message;
    (bid.slot, bid.parent_block_root, bid.fee_recipient) = (slot, parent_root, draft.payee);
    (bid.builder_index, bid.value) = if draft.is_local { (SELF_BUILT, 0) } else { (1, 40_000_000) };
    bid.execution_requests_root = ENVELOPE.execution_requests.tree_hash_root();
    let block = BeaconBlock { slot, proposer_index, parent_root, state_root, body };
    let payload = draft.is_local.then(|| {
        let mut envelope = ExecutionPayloadEnvelope {
            builder_index: SELF_BUILT,
            beacon_block_root: block.tree_hash_root(),
            parent_beacon_block_root: parent_root,
            ..ENVELOPE.clone()
        };
        (envelope.payload.fee_recipient, envelope.payload.state_root) = (draft.payee, state_root);
        OwnPayload { envelope, kzg_proofs: List::empty(), blobs: List::empty() }
    });
    let payload_root = payload.as_ref().map_or(Root::ZERO, |own| own.envelope.payload.tree_hash_root());
    (ByPreset::Minimal(ProposedBlock::Gloas(Box::new(GloasProposalData { block, payload_root }))), payload)
}

pub fn aggregate(data: AttestationData) -> beacon::Aggregate {
    beacon::Aggregate::Electra(ByPreset::Minimal(AttestationElectra {
        aggregation_bits: Decode::from_ssz_bytes(&[0xff, 1]).expect("eight votes"),
        data,
        signature: SignatureBytes([3; 96]),
        committee_bits: Decode::from_ssz_bytes(&[1]).expect("the first committee"),
    }))
}

pub fn contribution(slot: Slot, subcommittee_index: u64, beacon_block_root: Root) -> AnyContribution {
    ByPreset::Minimal(SyncCommitteeContribution {
        slot,
        beacon_block_root,
        subcommittee_index,
        aggregation_bits: Decode::from_ssz_bytes(&[0xff]).expect("eight seats"),
        signature: SignatureBytes([5; 96]),
    })
}
