//! Decodes the value that QBFT decided into the blocks, aggregates or sync contributions that our key shares
//! must sign.

use std::collections::{BTreeMap, BTreeSet};

use types::beacon::gloas::attestation::AnyAggregateAndProofGloas;
use types::beacon::{
    AggregateAndProof, AggregateAndProofElectra, AnyAggregateAndProof, AnyContributionAndProof,
    AnyProposedBlock, Attestation, AttestationElectra, ContributionAndProof,
};
use types::consensus_data::{
    AggregatorCommitteeConsensusData, AssignedAggregator, Contributions, ProposerConsensusData,
};
use types::{
    BeaconFork, BeaconRole, Decode, Encode, Mainnet, Minimal, Preset, PresetName, PublicKeyBytes,
    RefusalCode, Signable, Slot, ValidatorDuty, ValidatorIndex, VersionedAggregate,
};

use super::request::SignTask;
use super::setup::{DutySpec, RunnerSetup};
use crate::refusal::{Refusal, Result};

/// A value that QBFT decided, with the block, aggregates or sync contributions to sign that were decoded from
/// it.
#[derive(Debug)]
pub(super) struct Decision {
    /// The slot to put into post-consensus partial signature messages.
    pub slot: Slot,
    /// The SSZ bytes of the decided value.
    pub bytes: Vec<u8>,
    /// The decided block, if the duty is a block proposal.
    pub block: Option<AnyProposedBlock>,
    /// The signing tasks from the decided value, each with the beacon role of the duty that it belongs to.
    pub items: Vec<(SignTask, BeaconRole)>,
}

/// Decodes the value that QBFT decided, and extracts the block, aggregates or sync contributions to sign.
pub(super) fn decode_decision(plan: &DutySpec, setup: &RunnerSetup, bytes: &[u8]) -> Result<Decision> {
    match plan {
        DutySpec::Proposal(duty) => decode_block(duty, setup, bytes),
        DutySpec::Aggregation(duty) => decode_aggregate(duty, setup, bytes),
        DutySpec::Contribution(duty) => match setup.preset {
            PresetName::Mainnet => decode_contributions::<Mainnet>(duty, setup, bytes),
            PresetName::Minimal => decode_contributions::<Minimal>(duty, setup, bytes),
        },
        DutySpec::AggregatorCommittee(duty) => match setup.preset {
            PresetName::Mainnet => decode_aggregators::<Mainnet>(duty.slot, setup, bytes),
            PresetName::Minimal => decode_aggregators::<Minimal>(duty.slot, setup, bytes),
        },
        DutySpec::Registration(..) | DutySpec::Exit(..) => Err(Refusal::WrongPhase),
    }
}

/// Decodes the QBFT value of a single-validator duty as ssv-spec's consensus data.
fn decode_consensus_data(bytes: &[u8]) -> Result<ProposerConsensusData> {
    ProposerConsensusData::from_ssz_bytes(bytes).map_err(|_| Refusal::Undecodable)
}

/// Decodes a decided block proposal into the block header and, if there is one, the payload envelope to sign.
fn decode_block(duty: &ValidatorDuty, setup: &RunnerSetup, bytes: &[u8]) -> Result<Decision> {
    let data = decode_consensus_data(bytes)?;
    let block = data.block(setup.preset)?;
    // The block must be the first item: the runner treats the first item's signature as required, and the
    // payload envelope's as optional.
    let mut items = vec![(SignTask::new(duty, Signable::Block(block.header())), BeaconRole::Proposer)];
    let envelope = block.envelope().map(|envelope| SignTask::new(duty, Signable::Envelope(envelope)));
    items.extend(envelope.map(|task| (task, BeaconRole::Proposer)));
    Ok(Decision { slot: data.duty.slot, bytes: bytes.to_vec(), block: Some(block), items })
}

/// Decodes the value that QBFT decided for a single-validator aggregation duty into the `AggregateAndProof`
/// to sign.
fn decode_aggregate(duty: &ValidatorDuty, setup: &RunnerSetup, bytes: &[u8]) -> Result<Decision> {
    let data = decode_consensus_data(bytes)?;
    let fork = data.version.fork().ok_or(Refusal::Undecodable)?;
    let object = if fork.has_electra_attestations() {
        parse_aggregate(fork, setup.preset, &data.data_ssz)?
    } else {
        let aggregate = AggregateAndProof::from_ssz_bytes(&data.data_ssz);
        VersionedAggregate::Phase0(Box::new(aggregate.map_err(|_| Refusal::Undecodable)?))
    };
    let items = vec![(SignTask::new(duty, Signable::Aggregate(object)), BeaconRole::Aggregator)];
    Ok(Decision { slot: data.duty.slot, bytes: bytes.to_vec(), block: None, items })
}

/// Parses the SSZ bytes of an `AggregateAndProof` of Electra or later. Electra and Gloas encode it
/// identically but compute different hash tree roots, so `fork` determines the type that is returned.
fn parse_aggregate(fork: BeaconFork, preset: PresetName, bytes: &[u8]) -> Result<VersionedAggregate> {
    let aggregate = if fork.is_gloas() {
        let aggregate = AnyAggregateAndProofGloas::from_ssz_bytes(preset, bytes);
        aggregate.map(|aggregate| VersionedAggregate::Gloas(Box::new(aggregate)))
    } else {
        let aggregate = AnyAggregateAndProof::from_ssz_bytes(preset, bytes);
        aggregate.map(|aggregate| VersionedAggregate::Electra(Box::new(aggregate)))
    };
    aggregate.map_err(|_| Refusal::Undecodable)
}

/// Decodes the value that QBFT decided for a single-validator sync contribution duty into the
/// `ContributionAndProof` objects to sign.
fn decode_contributions<P: Preset>(
    duty: &ValidatorDuty,
    setup: &RunnerSetup,
    bytes: &[u8],
) -> Result<Decision> {
    let data = decode_consensus_data(bytes)?;
    let contributions =
        Contributions::<P>::from_ssz_bytes(&data.data_ssz).map_err(|_| Refusal::Undecodable)?;
    let mut items = Vec::with_capacity(contributions.0.len());
    for entry in contributions.0 {
        let signed = ContributionAndProof {
            aggregator_index: duty.validator_index,
            contribution: entry.contribution,
            selection_proof: entry.selection_proof,
        };
        let object = contribution_to_signable(setup.preset, &signed)?;
        items.push((SignTask::new(duty, object), BeaconRole::SyncCommitteeContribution));
    }
    Ok(Decision { slot: data.duty.slot, bytes: bytes.to_vec(), block: None, items })
}

/// Wraps a `ContributionAndProof` in a [`Signable`], the type that our key shares sign. It is re-encoded
/// because `Signable` is not generic over the preset.
fn contribution_to_signable<P: Preset>(
    preset: PresetName,
    signed: &ContributionAndProof<P>,
) -> Result<Signable> {
    let any = AnyContributionAndProof::from_ssz_bytes(preset, &signed.as_ssz_bytes());
    Ok(Signable::Contribution(Box::new(any.map_err(|_| Refusal::Undecodable)?)))
}

/// Decodes the decided value of an aggregator committee duty into each aggregator's signing tasks: aggregates
/// first, then sync contributions. Includes every validator whose keys we have, even if it is not in our own
/// duty. If a validator has two different aggregates, or two different contributions for one subcommittee,
/// keeps only the first.
fn decode_aggregators<P: Preset>(slot: Slot, setup: &RunnerSetup, bytes: &[u8]) -> Result<Decision> {
    let data =
        AggregatorCommitteeConsensusData::<P>::from_ssz_bytes(bytes).map_err(|_| Refusal::Undecodable)?;
    let mut items = Vec::new();
    for aggregator in &data.aggregators {
        if let Some(public_key) = validator_public_key(setup, aggregator.validator_index) {
            let object = Signable::Aggregate(build_aggregate_and_proof(&data, aggregator, setup.preset)?);
            let validator = aggregator.validator_index;
            let task = SignTask { public_key, validator, object };
            push_unless_conflicting(&mut items, task, BeaconRole::Aggregator);
        }
    }
    for contributor in &data.contributors {
        if let Some(public_key) = validator_public_key(setup, contributor.validator_index) {
            let object = build_contribution_and_proof(&data, contributor, setup.preset)?;
            let validator = contributor.validator_index;
            let task = SignTask { public_key, validator, object };
            push_unless_conflicting(&mut items, task, BeaconRole::SyncCommitteeContribution);
        }
    }
    Ok(Decision { slot, bytes: bytes.to_vec(), block: None, items: dedup_excess_tasks(items) })
}

/// Maximum number of partial signatures per validator in one message: one aggregate and four sync
/// contributions. Gossip validation rejects a message with more, and penalises its sender.
const MAX_SIGNATURES_PER_VALIDATOR: usize = 5;

/// Removes a validator's duplicate signing tasks if it has more tasks than the gossip limit of signatures per
/// validator and message ([`MAX_SIGNATURES_PER_VALIDATOR`]). Duplicates arise if a validator holds several
/// positions in one sync subcommittee, or if a faulty QBFT leader lists it repeatedly.
fn dedup_excess_tasks(items: Vec<(SignTask, BeaconRole)>) -> Vec<(SignTask, BeaconRole)> {
    let mut counts = BTreeMap::<ValidatorIndex, usize>::new();
    for (task, _) in &items {
        let count = counts.entry(task.validator).or_default();
        *count = count.saturating_add(1);
    }
    let mut seen = BTreeSet::new();
    let is_kept = |(task, _): &(SignTask, BeaconRole)| {
        seen.insert((task.validator, task.object.subcommittee()))
            || counts.get(&task.validator).is_some_and(|count| *count <= MAX_SIGNATURES_PER_VALIDATOR)
    };
    items.into_iter().filter(is_kept).collect()
}

/// Adds a signing task unless it conflicts with one in `items`: a different aggregate of the same validator,
/// or a different sync contribution of the same validator and subcommittee. An identical task is added again,
/// as in ssv-spec, because a validator may hold two positions in one subcommittee.
fn push_unless_conflicting(items: &mut Vec<(SignTask, BeaconRole)>, task: SignTask, role: BeaconRole) {
    let contradicts = |(other, other_role): &(SignTask, BeaconRole)| {
        other.validator == task.validator
            && *other_role == role
            && other.object.subcommittee() == task.object.subcommittee()
            && other.object != task.object
    };
    if !items.iter().any(contradicts) {
        items.push((task, role));
    }
}

/// Returns the public key of a validator, or `None` if the duty's setup has no keys for it.
fn validator_public_key(setup: &RunnerSetup, validator: ValidatorIndex) -> Option<PublicKeyBytes> {
    setup.common.keys.get(validator).map(|keys| keys.validator.to_bytes())
}

/// Builds one aggregator's `AggregateAndProof` from decided aggregator committee data.
fn build_aggregate_and_proof<P: Preset>(
    data: &AggregatorCommitteeConsensusData<P>,
    aggregator: &AssignedAggregator,
    preset: PresetName,
) -> Result<VersionedAggregate> {
    let position = data
        .aggregators_committee_indexes
        .iter()
        .position(|index| *index == aggregator.committee_index)
        .ok_or(RefusalCode::AggCommCommIdxMismatch)?;
    let bytes =
        data.aggregated_attestations.get(position).ok_or(RefusalCode::AggCommAggCommIdxCntMismatch)?;
    let fork: BeaconFork = data.version.fork().ok_or(RefusalCode::UnknownBlockVersion)?;
    let aggregator_index = aggregator.validator_index;
    let selection_proof = aggregator.selection_proof;
    if fork.has_electra_attestations() {
        let aggregate =
            AttestationElectra::<P>::from_ssz_bytes(bytes).map_err(|_| RefusalCode::UnmarshalSsz)?;
        let signed = AggregateAndProofElectra { aggregator_index, aggregate, selection_proof };
        return parse_aggregate(fork, preset, &signed.as_ssz_bytes());
    }
    let aggregate = Attestation::from_ssz_bytes(bytes).map_err(|_| RefusalCode::UnmarshalSsz)?;
    let signed = AggregateAndProof { aggregator_index, aggregate, selection_proof };
    Ok(VersionedAggregate::Phase0(Box::new(signed)))
}

/// Builds one sync aggregator's `ContributionAndProof` from decided aggregator committee data.
fn build_contribution_and_proof<P: Preset>(
    data: &AggregatorCommitteeConsensusData<P>,
    contributor: &AssignedAggregator,
    preset: PresetName,
) -> Result<Signable> {
    let contribution = data
        .sync_committee_contributions
        .iter()
        .find(|contribution| contribution.subcommittee_index == contributor.committee_index.get())
        .ok_or(RefusalCode::AggCommSubnetNotInScSubnets)?;
    let signed = ContributionAndProof {
        aggregator_index: contributor.validator_index,
        contribution: contribution.clone(),
        selection_proof: contributor.selection_proof,
    };
    contribution_to_signable(preset, &signed)
}
