//! Blocks, aggregates and contributions that are well formed and nearly empty.

use std::sync::LazyLock;

use serde::Serialize;
use serde::de::DeserializeOwned;
use types::beacon::block::body::BlindedBodyElectra;
use types::beacon::block::contents::BeaconBlock;
use types::beacon::gloas::body::BodyGloas;
use types::beacon::gloas::proposal::GloasProposalData;
use types::beacon::{
    AnyContribution, AnyProposedBlock, AttestationData, AttestationElectra, ProposedBlock,
    SyncCommitteeContribution,
};
use types::preset::ByPreset;
use types::{BeaconFork, Decode, Mainnet, Minimal, Root, SignatureBytes, Slot, ValidatorIndex};

static FULU: LazyLock<BlindedBodyElectra<Minimal>> = LazyLock::new(|| {
    let bytes = include_bytes!("../../../types/src/beacon/block/fixtures/fulu_blinded.ssz");
    emptied(&BeaconBlock::<BlindedBodyElectra<Mainnet>>::from_ssz_bytes(bytes).expect("a block").body)
});

static GLOAS: LazyLock<BodyGloas<Minimal>> = LazyLock::new(|| {
    let bytes = include_bytes!("../../../types/src/beacon/gloas/fixtures/block.ssz");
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

/// A block with a builder's payload.
pub fn block(
    fork: BeaconFork,
    slot: Slot,
    proposer_index: ValidatorIndex,
    randao_reveal: SignatureBytes,
    parent_root: Root,
    state_root: Root,
) -> AnyProposedBlock {
    ByPreset::Minimal(if fork.is_gloas() {
        let mut body = BodyGloas { randao_reveal, ..GLOAS.clone() };
        let bid = &mut body.signed_execution_payload_bid.message;
        (bid.slot, bid.parent_block_root, bid.builder_index) = (slot, parent_root, 1);
        let block = BeaconBlock { slot, proposer_index, parent_root, state_root, body };
        ProposedBlock::Gloas(Box::new(GloasProposalData { block, payload_root: Root::ZERO }))
    } else {
        let body = BlindedBodyElectra { randao_reveal, ..FULU.clone() };
        ProposedBlock::BlindedFulu(Box::new(BeaconBlock {
            slot,
            proposer_index,
            parent_root,
            state_root,
            body,
        }))
    })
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
