//! The beacon node of the runner vectors: what it answers, and the root under which it files what it is given.

use anyhow::{Context, Result, anyhow};
use duty::runner::{Aggregate, FetchedData, SignedDutyMessage, Submission};
use duty::{AnyBeaconVote, AttestationIndex, LocalAttestationData, SignedObject, Watermark};
use ssz::{BitList, BitVector};
use tree_hash_derive::TreeHash;
use types::beacon::gloas::payload::{BlindedEnvelope, ExecutionPayloadEnvelope, ExecutionRequestsGloas};
use types::beacon::gloas::payload_attestation::PayloadAttestationMessage;
use types::beacon::gloas::proposal::{GloasProposalData, OwnPayload};
use types::beacon::{
    AnyAttestation, AnyContribution, AnyProposedBlock, Attestation, AttestationData, AttestationElectra,
    ProposedBlock, SingleAttestation, SyncCommitteeContribution, SyncCommitteeMessage,
};
use types::{
    Address, BeaconFork, BeaconVote, Checkpoint, CommitteeIndex, Decode, Domains, Epoch, ForkVersion, List,
    Mainnet, PresetName, Root, Signable, SignatureBytes, Slot, TreeHash,
};

use super::env::Env;
use super::stubs::BeaconStub;
use crate::suite::Edition;

/// Slots of an epoch.
pub(super) const SLOTS_PER_EPOCH: u64 = 32;

/// The block root of every test: 1 to 10, repeated.
pub(super) fn test_root() -> Root {
    let mut root = [0; 32];
    for (byte, value) in root.iter_mut().zip((1..=10).cycle()) {
        *byte = value;
    }
    Root::from(root)
}

fn vote() -> BeaconVote {
    let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root: test_root() };
    BeaconVote { block_root: test_root(), source: checkpoint(0), target: checkpoint(1) }
}

/// Under Gloas the beacon node says that the payload is present, unless a test says otherwise.
const PAYLOAD_PRESENT: CommitteeIndex = CommitteeIndex(1);

/// What the beacon node votes for, whatever the slot. Nothing was signed before.
pub(super) fn view(env: &Env<'_>, shares: usize) -> LocalAttestationData {
    let index = env.stubs.beacon_node.attestation_data_index.map_or(PAYLOAD_PRESENT, CommitteeIndex);
    let vote =
        AnyBeaconVote { beacon: vote(), index: (env.archive.edition == Edition::Gloas).then_some(index) };
    LocalAttestationData::with_all_watermarks(
        vote,
        vec![Watermark { source: Epoch(0), target: Epoch(0) }; shares],
    )
}

/// From this epoch on, each epoch of the Gloas edition has a fork version and a dependent root of its own.
pub(super) const EPOCHS_DIFFER_FROM: u64 = 250_100;

/// The signing domains at a slot. The stub takes the epoch's version for exits too.
pub(super) fn domains(edition: Edition, slot: Slot) -> Domains {
    let later = (slot.get() / SLOTS_PER_EPOCH).checked_sub(EPOCHS_DIFFER_FROM);
    let Some(later) = later.filter(|_| edition == Edition::Gloas) else { return Domains::default() };
    let [low, middle, high, ..] = (later + 1).to_le_bytes();
    let version = ForkVersion([0xfe, low, middle, high]);
    Domains { current: version, capella: version, ..Domains::default() }
}

/// Where the forks of the vectors' chain begin.
const FORKS: [(u64, BeaconFork); 6] = [
    (242_000, BeaconFork::Fulu),
    (232_000, BeaconFork::Electra),
    (231_680, BeaconFork::Deneb),
    (162_304, BeaconFork::Capella),
    (144_896, BeaconFork::Bellatrix),
    (74_240, BeaconFork::Altair),
];

/// The fork at a slot.
pub(super) fn fork_at(edition: Edition, slot: Slot) -> BeaconFork {
    if edition == Edition::Gloas {
        return BeaconFork::Gloas;
    }
    let epoch = slot.get() / SLOTS_PER_EPOCH;
    FORKS.iter().find(|(first, _)| epoch >= *first).map_or(BeaconFork::Phase0, |(_, fork)| *fork)
}

fn has_electra(edition: Edition, slot: Slot) -> bool {
    fork_at(edition, slot).has_electra_attestations()
}

/// The block of a slot: always the full one of its fork, as the vectors of the types show it.
pub(super) fn block(env: &Env<'_>, slot: Slot) -> Result<FetchedData> {
    let fork = fork_at(env.archive.edition, slot);
    let bytes =
        env.archive.blocks.get(&fork).with_context(|| format!("no vector has a block of {fork:?}"))?;
    if fork.is_gloas() {
        let proposal = GloasProposalData::from_ssz_bytes(bytes).map_err(|error| anyhow!("{error:?}"))?;
        return gloas_block(&env.stubs.beacon_node, proposal, slot);
    }
    Ok(FetchedData::Block(Box::new(AnyProposedBlock::of_ssz(PresetName::Mainnet, fork, false, bytes)?)))
}

/// Whom builders must pay in every test.
pub(super) fn fee_recipient() -> Result<Address> {
    Ok("0x535953b5a6040074948cf185eaa7d2abbd66808f".parse()?)
}

fn gloas_block(
    stub: &BeaconStub,
    mut proposal: GloasProposalData<Mainnet>,
    slot: Slot,
) -> Result<FetchedData> {
    proposal.block.slot = slot;
    if stub.produces_other_self_build_block {
        proposal.block.body.graffiti = Root::right_padding_from(&[0x07, 0x1e, 0x12]);
    }
    let bid = &mut proposal.block.body.signed_execution_payload_bid.message;
    bid.slot = slot;
    if stub.produces_external_bid {
        bid.builder_index = 3;
        bid.fee_recipient = fee_recipient()?;
        proposal.payload_root = Root::ZERO;
    }
    let payload = proposal.envelope().map(|envelope| payload(&envelope)).transpose()?;
    let block = Box::new(AnyProposedBlock::Mainnet(ProposedBlock::Gloas(Box::new(proposal))));
    Ok(match payload {
        Some(payload) => FetchedData::SelfBuilt(block, Box::new(payload)),
        None => FetchedData::Block(block),
    })
}

/// The vectors give a payload's root, and no payload has it. Any payload stands in.
fn payload(blinded: &BlindedEnvelope) -> Result<OwnPayload> {
    let any = include_bytes!("../../../../rules/types/src/beacon/gloas/fixtures/envelope.ssz");
    let envelope = ExecutionPayloadEnvelope {
        payload: ExecutionPayloadEnvelope::from_ssz_bytes(any).map_err(|error| anyhow!("{error:?}"))?.payload,
        execution_requests: ExecutionRequestsGloas {
            deposits: Vec::new().into(),
            withdrawals: Vec::new().into(),
            consolidations: Vec::new().into(),
            builder_deposits: Vec::new().into(),
            builder_exits: Vec::new().into(),
        },
        builder_index: blinded.builder_index,
        beacon_block_root: blinded.beacon_block_root,
        parent_beacon_block_root: blinded.parent_beacon_block_root,
    };
    Ok(OwnPayload { envelope, kzg_proofs: List::empty(), blobs: List::empty() })
}

/// The slot in the data of every aggregate before Electra, and from Electra on.
const AGGREGATE_SLOTS: [Slot; 2] = [Slot(12), Slot(7_424_012)];
/// The beacon committee of every aggregate before Electra, and its size.
const AGGREGATE_COMMITTEE: CommitteeIndex = CommitteeIndex(3);
const COMMITTEE_SIZE: usize = 128;

/// Nobody's bits; the two kinds of lists differ in their limit.
macro_rules! no_bits {
    () => {
        BitList::with_capacity(COMMITTEE_SIZE).map_err(|error| anyhow!("{error:?}"))
    };
}

/// The aggregate of a slot, whatever the beacon committee.
pub(super) fn aggregate(edition: Edition, slot: Slot) -> Result<Aggregate> {
    let vote = vote();
    let signature = SignatureBytes::default();
    let [before, since] = AGGREGATE_SLOTS;
    if has_electra(edition, slot) {
        let data = match edition {
            Edition::Boole | Edition::Alan => AttestationData::of_vote(&vote, since, CommitteeIndex(0)),
            Edition::Gloas => AttestationData::of_vote(&vote, slot, PAYLOAD_PRESENT),
        };
        let (aggregation_bits, committee_bits) = (no_bits!()?, BitVector::new());
        let aggregate = AttestationElectra { aggregation_bits, data, signature, committee_bits };
        return Ok(Aggregate::Electra(AnyAttestation::Mainnet(aggregate)));
    }
    let data = AttestationData::of_vote(&vote, before, AGGREGATE_COMMITTEE);
    Ok(Aggregate::Phase0(Attestation { aggregation_bits: no_bits!()?, data, signature }))
}

/// The contribution of a subcommittee. Before the Gloas edition it is the same for every slot.
pub(super) fn contribution(edition: Edition, slot: Slot, subcommittee_index: u64) -> AnyContribution {
    let [usual, _] = AGGREGATE_SLOTS;
    let slot = if edition == Edition::Gloas { slot } else { usual };
    AnyContribution::Mainnet(SyncCommitteeContribution {
        slot,
        beacon_block_root: test_root(),
        subcommittee_index,
        aggregation_bits: BitVector::new(),
        signature: SignatureBytes::default(),
    })
}

/// The signed form of any object has this root.
#[derive(TreeHash)]
struct SignedRoot {
    message: Root,
    signature: SignatureBytes,
}

/// The roots under which the beacon node files these.
pub(super) fn submission_roots(submission: &Submission) -> Vec<Root> {
    match submission {
        Submission::Block { proposal, .. } => vec![proposal.root()],
        Submission::Envelope { contents, .. } => {
            let signed = &contents.signed_execution_payload_envelope;
            let message =
                signed.message.blinded_with(Root::right_padding_from(&PAYLOAD_ROOT)).tree_hash_root();
            vec![SignedRoot { message, signature: signed.signature }.tree_hash_root()]
        }
        Submission::Objects(objects) => objects.iter().map(signed_root).collect(),
    }
}

/// The start of the root of every payload that the beacon node builds.
const PAYLOAD_ROOT: [u8; 3] = [0x50, 0x51, 0x52];

fn signed_root(signed: &SignedDutyMessage) -> Root {
    let signature = signed.signature;
    if let Signable::PayloadAttestation(data) = signed.object {
        return PayloadAttestationMessage { validator_index: signed.id.validator, data, signature }
            .tree_hash_root();
    }
    SignedRoot { message: signed.object.root(), signature }.tree_hash_root()
}

/// Which committee index attestations of a slot carry.
pub(super) fn attestation_index(edition: Edition, slot: Slot) -> AttestationIndex {
    match edition {
        Edition::Gloas => AttestationIndex::Decided,
        Edition::Boole | Edition::Alan if has_electra(edition, slot) => AttestationIndex::Zero,
        Edition::Boole | Edition::Alan => AttestationIndex::OfDuty,
    }
}

/// The root under which the beacon node files this object.
pub(super) fn submission_root(edition: Edition, object: &SignedObject) -> Result<Root> {
    let SignedObject { duty, object, signature } = object;
    if let Signable::SyncMessage(root) = object {
        let message = SyncCommitteeMessage {
            slot: duty.slot,
            beacon_block_root: *root,
            validator_index: duty.validator_index,
            signature: *signature,
        };
        return Ok(message.tree_hash_root());
    }
    let Signable::Attestation(data) = *object else {
        return Err(anyhow!("a committee duty submits {object:?}"));
    };
    if has_electra(edition, duty.slot) {
        let attestation = SingleAttestation {
            committee_index: duty.committee_index,
            attester_index: duty.validator_index,
            data,
            signature: *signature,
        };
        return Ok(attestation.tree_hash_root());
    }
    let length = usize::try_from(duty.committee_length)?;
    let place = usize::try_from(duty.validator_committee_index)?;
    let mut aggregation_bits = BitList::with_capacity(length).map_err(|error| anyhow!("{error:?}"))?;
    aggregation_bits
        .set(place, true)
        .map_err(|error| anyhow!("{error:?}"))
        .context("place in the committee")?;
    Ok(Attestation { aggregation_bits, data, signature: *signature }.tree_hash_root())
}
