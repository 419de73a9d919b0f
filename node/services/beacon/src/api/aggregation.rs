//! Aggregates and sync committee contributions: fetches the fullest, and submits to all beacon nodes.
//!
//! A beacon node with nothing collected returns 404; if all do, the duty cannot be completed, and nobody is
//! at fault ([`BeaconError::is_not_found`]). Some return an object without participants instead, which counts
//! the same. Responses are validated: an aggregate of other data or of another committee would be signed in
//! vain.

use crate::ask::broadcast::Submission;
use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, Result};
use crate::http::json::read_object;
use crate::http::{Reply, Request};
use crate::node::optimism::{NamedBlock, Vouches};
use crate::nodes::BeaconNodes;
use types::beacon::{
    AnyAttestation, AnyContribution, Attestation, AttestationElectra, SignedAggregate, SignedContribution,
    SyncCommitteeContribution,
};
use types::preset::{ByPreset, Preset};
use types::{BeaconFork, CommitteeIndex, PresetName, Root, Slot, TreeHash};

/// An aggregate in the layout of its fork.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Aggregate {
    /// Before Electra.
    Phase0(Attestation),
    /// From Electra on.
    Electra(AnyAttestation),
}

impl BeaconNodes {
    /// Fetches the aggregate of one beacon committee for the attestation data `data_root`, in a slot of
    /// `fork`.
    ///
    /// # Errors
    /// See [`BeaconError`]; [`BeaconError::is_not_found`] when no node has collected any.
    pub async fn aggregate(
        &self,
        slot: Slot,
        fork: BeaconFork,
        data_root: Root,
        committee: CommitteeIndex,
    ) -> Result<Aggregate> {
        let preset = self.preset(Call::Aggregate)?;
        let path = format!(
            "/eth/v2/validator/aggregate_attestation?attestation_data_root={data_root}&slot={}&committee_index={}",
            slot.0, committee.0
        );
        let read = |reply: &Reply| {
            let aggregate = read_aggregate(reply, fork, preset)?;
            validate_aggregate(&aggregate, slot, data_root, committee)?;
            if count_attesters(&aggregate) == 0 { Err(nothing_collected()) } else { Ok(aggregate) }
        };
        let named = |aggregate: &Aggregate| {
            let data = attestation_data_of(aggregate);
            (NamedBlock::Asked(data.beacon_block_root), Vouches::by(data))
        };
        self.read_fullest(Call::Aggregate, Request::get(path).prefer_ssz(), read, named, count_attesters)
            .await
            .map_err(as_not_found)
    }

    /// Fetches a sync subcommittee's contribution for a block.
    ///
    /// # Errors
    /// See [`BeaconError`]; [`BeaconError::is_not_found`] when no node has collected any.
    pub async fn contribution(
        &self,
        slot: Slot,
        subcommittee: u64,
        block_root: Root,
    ) -> Result<AnyContribution> {
        let preset = self.preset(Call::Contribution)?;
        let path = format!(
            "/eth/v1/validator/sync_committee_contribution?slot={}&subcommittee_index={subcommittee}&beacon_block_root={block_root}",
            slot.0
        );
        let read = |reply: &Reply| {
            let contribution = match preset {
                PresetName::Mainnet => ByPreset::Mainnet(read_object(reply)?),
                PresetName::Minimal => ByPreset::Minimal(read_object(reply)?),
            };
            let found = match &contribution {
                ByPreset::Mainnet(contribution) => contribution_key(contribution),
                ByPreset::Minimal(contribution) => contribution_key(contribution),
            };
            if found != (slot, subcommittee, block_root) {
                return Err(CallError::Malformed(
                    "contribution for a different slot, subcommittee or head".into(),
                ));
            }
            if count_signers(&contribution) == 0 { Err(nothing_collected()) } else { Ok(contribution) }
        };
        let named = |_: &AnyContribution| (NamedBlock::Asked(block_root), Vouches::Block);
        self.read_fullest(Call::Contribution, Request::get(path).prefer_ssz(), read, named, count_signers)
            .await
            .map_err(as_not_found)
    }

    /// Submits signed aggregates of one slot of `fork` to every node.
    ///
    /// # Errors
    /// See [`BeaconError`]. A batch that is accepted in part is no error: look at [`Submission::refused`].
    pub async fn submit_aggregates(
        &self,
        fork: BeaconFork,
        aggregates: &[SignedAggregate],
    ) -> Result<Submission> {
        let call = Call::SubmitAggregates;
        if !aggregates.iter().all(|aggregate| aggregate.fits(fork)) {
            return Err(BeaconError::Unsendable {
                call,
                why: "the aggregate format does not match the fork",
            });
        }
        self.submit_batch(call, "/eth/v2/validator/aggregate_and_proofs", Some(fork), aggregates).await
    }

    /// Submits signed contributions of one slot to every node.
    ///
    /// # Errors
    /// As [`Self::submit_aggregates`].
    pub async fn submit_contributions(&self, contributions: &[SignedContribution]) -> Result<Submission> {
        let path = "/eth/v1/validator/contribution_and_proofs";
        self.submit_batch(Call::SubmitContributions, path, None, contributions).await
    }
}

/// Parses an aggregate in the layout of `fork`; a conflicting version header is an error.
fn read_aggregate(reply: &Reply, fork: BeaconFork, preset: PresetName) -> Result<Aggregate, CallError> {
    if let Some(said) =
        reply.version.filter(|said| said.has_electra_attestations() != fork.has_electra_attestations())
    {
        return Err(CallError::Malformed(format!("{said} aggregate in a {fork} slot")));
    }
    if !fork.has_electra_attestations() {
        return read_object(reply).map(Aggregate::Phase0);
    }
    match preset {
        PresetName::Mainnet => read_object(reply).map(ByPreset::Mainnet),
        PresetName::Minimal => read_object(reply).map(ByPreset::Minimal),
    }
    .map(Aggregate::Electra)
}

/// The 404 error of a beacon node with nothing to aggregate.
fn nothing_collected() -> CallError {
    CallError::not_found("no signatures to aggregate")
}

/// Maps Nimbus's 400 for "nothing collected" to 404.
fn as_not_found(mut error: BeaconError) -> BeaconError {
    if let BeaconError::AllFailed { attempts, .. } = &mut error {
        for (_, failure) in attempts {
            if failure.mentions(&["unable to produce contribution", "unable to retrieve an aggregated"]) {
                *failure = nothing_collected();
            }
        }
    }
    error
}

fn attestation_data_of(aggregate: &Aggregate) -> &types::beacon::AttestationData {
    match aggregate {
        Aggregate::Phase0(aggregate) => &aggregate.data,
        Aggregate::Electra(ByPreset::Mainnet(aggregate)) => &aggregate.data,
        Aggregate::Electra(ByPreset::Minimal(aggregate)) => &aggregate.data,
    }
}

fn count_attesters(aggregate: &Aggregate) -> usize {
    match aggregate {
        Aggregate::Phase0(aggregate) => aggregate.aggregation_bits.num_set_bits(),
        Aggregate::Electra(ByPreset::Mainnet(aggregate)) => aggregate.aggregation_bits.num_set_bits(),
        Aggregate::Electra(ByPreset::Minimal(aggregate)) => aggregate.aggregation_bits.num_set_bits(),
    }
}

fn count_signers(contribution: &AnyContribution) -> usize {
    match contribution {
        ByPreset::Mainnet(contribution) => contribution.aggregation_bits.num_set_bits(),
        ByPreset::Minimal(contribution) => contribution.aggregation_bits.num_set_bits(),
    }
}

fn validate_aggregate(
    aggregate: &Aggregate,
    slot: Slot,
    data_root: Root,
    committee: CommitteeIndex,
) -> Result<(), CallError> {
    let (data, of_committee) = match aggregate {
        Aggregate::Phase0(aggregate) => (&aggregate.data, aggregate.data.index == committee),
        Aggregate::Electra(ByPreset::Mainnet(aggregate)) => {
            (&aggregate.data, is_of_committee(aggregate, committee))
        }
        Aggregate::Electra(ByPreset::Minimal(aggregate)) => {
            (&aggregate.data, is_of_committee(aggregate, committee))
        }
    };
    if data.slot != slot || data.tree_hash_root() != data_root {
        return Err(CallError::Malformed("aggregate for different attestation data".into()));
    }
    if !of_committee {
        return Err(CallError::Malformed(format!("aggregate for committees other than {committee}")));
    }
    Ok(())
}

/// Whether an aggregate covers only `committee`, as gossip requires.
fn is_of_committee<P: Preset>(aggregate: &AttestationElectra<P>, committee: CommitteeIndex) -> bool {
    let bits = &aggregate.committee_bits;
    let set = usize::try_from(committee.0).is_ok_and(|index| bits.get(index).unwrap_or(false));
    set && bits.num_set_bits() == 1
}

fn contribution_key<P: Preset>(contribution: &SyncCommitteeContribution<P>) -> (Slot, u64, Root) {
    (contribution.slot, contribution.subcommittee_index, contribution.beacon_block_root)
}
