//! Builds our QBFT input value from the block, aggregates or sync contributions that the beacon node
//! returned.

use std::collections::BTreeSet;

use types::beacon::{
    AggregateAndProof, AggregateAndProofElectra, AnyContribution, AnyProposedBlock, AttestationElectra,
    SyncCommitteeContribution,
};
use types::consensus_data::{
    AggregatorCommitteeConsensusData, AssignedAggregator, Contribution, Contributions, ProposerConsensusData,
};
use types::{
    BeaconFork, BeaconRole, ByteList, CommitteeIndex, DataVersion, Decode, Encode, List, Preset,
    SignatureBytes, ValidatorDuty, ValidatorIndex,
};

use super::request::Aggregate;
use super::{DutySpec, Runner};

/// A validator that was selected as aggregator, with its selection proof.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SelectedAggregator {
    /// Selected to aggregate the attestations of a beacon committee.
    Aggregator { validator: ValidatorIndex, committee: CommitteeIndex, proof: SignatureBytes },
    /// Selected to aggregate the sync committee messages of a subcommittee.
    Contributor { validator: ValidatorIndex, subcommittee: u64, proof: SignatureBytes },
}

impl SelectedAggregator {
    /// Returns the key that identifies this aggregator's duty within the runner: its validator index and
    /// role.
    pub(super) const fn duty_key(self) -> (ValidatorIndex, BeaconRole) {
        match self {
            Self::Aggregator { validator, .. } => (validator, BeaconRole::Aggregator),
            Self::Contributor { validator, .. } => (validator, BeaconRole::SyncCommitteeContribution),
        }
    }
}

/// Encodes a block as our QBFT input value. Returns `None` if it exceeds the SSZ size limit of the consensus
/// data.
pub(super) fn encode_block_value(duty: &ValidatorDuty, block: &AnyProposedBlock) -> Option<Vec<u8>> {
    encode_duty_value(duty, block.fork().data_version(), block.as_ssz_bytes())
}

/// Encodes a single-validator duty and its block, aggregate or contributions (`data`) as a QBFT value.
/// Returns `None` if `data` exceeds the SSZ size limit of the consensus data.
fn encode_duty_value(duty: &ValidatorDuty, version: DataVersion, data: Vec<u8>) -> Option<Vec<u8>> {
    let data_ssz = ByteList::new(data).ok()?;
    Some(ProposerConsensusData { duty: duty.clone(), version, data_ssz }.as_ssz_bytes())
}

impl Runner {
    /// Encodes the fetched aggregates and sync contributions as the QBFT value of an aggregation duty.
    /// Returns `None` if none of the selected validators has an aggregate or contribution, or if the value is
    /// too large.
    pub(super) fn encode_aggregation_value<P: Preset>(&self) -> Option<Vec<u8>> {
        let Self { selected, aggregates, .. } = self;
        let fork = self.setup.beacon_fork;
        let decode = |any: &AnyContribution| SyncCommitteeContribution::from_ssz_bytes(&any.as_ssz_bytes());
        let contributions: Vec<_> = self.contributions.iter().flat_map(decode).collect();
        match &self.plan {
            DutySpec::Aggregation(duty) => encode_aggregate::<P>(duty, fork, selected, aggregates),
            DutySpec::Contribution(duty) => encode_contributions::<P>(duty, fork, selected, &contributions),
            DutySpec::AggregatorCommittee(_) => {
                encode_aggregator_committee_value(fork, selected, aggregates, &contributions)
            }
            DutySpec::Proposal(_) | DutySpec::Registration(..) | DutySpec::Exit(..) => None,
        }
    }
}

/// Encodes one validator's `AggregateAndProof` as a QBFT value.
fn encode_aggregate<P: Preset>(
    duty: &ValidatorDuty,
    fork: BeaconFork,
    selected: &[SelectedAggregator],
    aggregates: &[(CommitteeIndex, Aggregate)],
) -> Option<Vec<u8>> {
    let SelectedAggregator::Aggregator { validator, committee, proof } = *selected.first()? else {
        return None;
    };
    let (_, aggregate) = aggregates.iter().find(|(index, _)| *index == committee)?;
    let aggregator_index = validator;
    let selection_proof = proof;
    let data = match aggregate {
        Aggregate::Phase0(aggregate) => {
            let aggregate = aggregate.clone();
            AggregateAndProof { aggregator_index, aggregate, selection_proof }.as_ssz_bytes()
        }
        Aggregate::Electra(any) => {
            let aggregate = AttestationElectra::<P>::from_ssz_bytes(&any.as_ssz_bytes()).ok()?;
            AggregateAndProofElectra { aggregator_index, aggregate, selection_proof }.as_ssz_bytes()
        }
    };
    encode_duty_value(duty, fork.data_version(), data)
}

/// Encodes one validator's sync contributions as a QBFT value. As in ssv-spec, the value's `version` field
/// names Altair until Gloas, and the slot's fork from then on. The encoding stays the same.
fn encode_contributions<P: Preset>(
    duty: &ValidatorDuty,
    fork: BeaconFork,
    selected: &[SelectedAggregator],
    contributions: &[SyncCommitteeContribution<P>],
) -> Option<Vec<u8>> {
    let entry = |selected: &SelectedAggregator| {
        let SelectedAggregator::Contributor { subcommittee, proof, .. } = *selected else { return None };
        let contribution = contributions.iter().find(|c| c.subcommittee_index == subcommittee)?.clone();
        Some(Contribution { selection_proof: proof, contribution })
    };
    let entries: Vec<_> = selected.iter().filter_map(entry).collect();
    if entries.is_empty() {
        return None;
    }
    let data = Contributions(List::new(entries).ok()?).as_ssz_bytes();
    let version = if fork.is_gloas() { fork.data_version() } else { DataVersion::Altair };
    encode_duty_value(duty, version, data)
}

/// Encodes the aggregates and sync contributions of all selected validators as one QBFT value.
fn encode_aggregator_committee_value<P: Preset>(
    fork: BeaconFork,
    selected: &[SelectedAggregator],
    aggregates: &[(CommitteeIndex, Aggregate)],
    contributions: &[SyncCommitteeContribution<P>],
) -> Option<Vec<u8>> {
    let mut data = AggregatorCommitteeConsensusData::<P> {
        version: fork.data_version(),
        aggregators: List::empty(),
        aggregators_committee_indexes: List::empty(),
        aggregated_attestations: List::empty(),
        contributors: List::empty(),
        sync_committee_contributions: List::empty(),
    };
    let mut committees = BTreeSet::new();
    let mut subcommittees = BTreeSet::new();
    for selected in selected {
        match *selected {
            SelectedAggregator::Aggregator { validator, committee, proof } => {
                let Some((_, aggregate)) = aggregates.iter().find(|(index, _)| *index == committee) else {
                    continue;
                };
                if committees.insert(committee) {
                    data.aggregators_committee_indexes.push(committee).ok()?;
                    data.aggregated_attestations
                        .push(ByteList::new(aggregate_ssz_bytes(aggregate)).ok()?)
                        .ok()?;
                }
                data.aggregators.push(new_aggregator_entry(validator, committee, proof)).ok()?;
            }
            SelectedAggregator::Contributor { validator, subcommittee, proof } => {
                let Some(contribution) = contributions.iter().find(|c| c.subcommittee_index == subcommittee)
                else {
                    continue;
                };
                if subcommittees.insert(subcommittee) {
                    data.sync_committee_contributions.push(contribution.clone()).ok()?;
                }
                data.contributors
                    .push(new_aggregator_entry(validator, CommitteeIndex(subcommittee), proof))
                    .ok()?;
            }
        }
    }
    let nobody = data.aggregators.is_empty() && data.contributors.is_empty();
    (!nobody).then(|| data.as_ssz_bytes())
}

/// Returns the SSZ encoding of an aggregate attestation.
fn aggregate_ssz_bytes(aggregate: &Aggregate) -> Vec<u8> {
    match aggregate {
        Aggregate::Phase0(aggregate) => aggregate.as_ssz_bytes(),
        Aggregate::Electra(aggregate) => aggregate.as_ssz_bytes(),
    }
}

/// Builds one aggregator's entry for the QBFT value of an aggregator committee duty.
const fn new_aggregator_entry(
    validator_index: ValidatorIndex,
    committee_index: CommitteeIndex,
    selection_proof: SignatureBytes,
) -> AssignedAggregator {
    AssignedAggregator { validator_index, selection_proof, committee_index }
}
