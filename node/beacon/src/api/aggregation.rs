//! Aggregates and sync committee contributions: the fullest of all nodes, submitted to all.
//!
//! A node that has collected nothing says 404; when all say so the duty cannot be completed, and
//! nobody is at fault ([`BeaconError::is_not_found`]). Some nodes say it with a whole answer that no validator takes part in: that counts as the
//! same. Answers are held against the question: an aggregate of other data or of another
//! committee would be signed in vain.

use crate::ask::broadcast::Submission;
use crate::http::call::Call;
use crate::http::error::{BeaconError, CallError, Result};
use crate::http::json::read_object;
use crate::http::{Reply, Request};
use crate::node::optimism::{Named, Vouches};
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
    /// The aggregate of one beacon committee's votes for the attestation data of this root, in a slot of `fork`.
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
            answers(&aggregate, slot, data_root, committee)?;
            if voters(&aggregate) == 0 { Err(nothing_collected()) } else { Ok(aggregate) }
        };
        let named = |aggregate: &Aggregate| {
            let data = voted_for(aggregate);
            (Named::Asked(data.beacon_block_root), Vouches::by(data))
        };
        self.read_fullest(Call::Aggregate, Request::get(path).prefer_ssz(), read, named, voters)
            .await
            .map_err(as_not_found)
    }

    /// The votes of one sync subcommittee for this head block.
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
                ByPreset::Mainnet(contribution) => about(contribution),
                ByPreset::Minimal(contribution) => about(contribution),
            };
            if found != (slot, subcommittee, block_root) {
                return Err(CallError::Malformed(
                    "contribution for a different slot, subcommittee or head".into(),
                ));
            }
            if signers(&contribution) == 0 { Err(nothing_collected()) } else { Ok(contribution) }
        };
        let named = |_: &AnyContribution| (Named::Asked(block_root), Vouches::Block);
        self.read_fullest(Call::Contribution, Request::get(path).prefer_ssz(), read, named, signers)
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

/// The layout follows from the fork of the slot; a node that says otherwise is not believed.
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

/// What a node says that has nothing for us, in the words of the API.
fn nothing_collected() -> CallError {
    CallError::not_found("no signatures to aggregate")
}

/// Nimbus says with 400 that it has collected nothing.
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

fn voted_for(aggregate: &Aggregate) -> &types::beacon::AttestationData {
    match aggregate {
        Aggregate::Phase0(aggregate) => &aggregate.data,
        Aggregate::Electra(ByPreset::Mainnet(aggregate)) => &aggregate.data,
        Aggregate::Electra(ByPreset::Minimal(aggregate)) => &aggregate.data,
    }
}

fn voters(aggregate: &Aggregate) -> usize {
    match aggregate {
        Aggregate::Phase0(aggregate) => aggregate.aggregation_bits.num_set_bits(),
        Aggregate::Electra(ByPreset::Mainnet(aggregate)) => aggregate.aggregation_bits.num_set_bits(),
        Aggregate::Electra(ByPreset::Minimal(aggregate)) => aggregate.aggregation_bits.num_set_bits(),
    }
}

fn signers(contribution: &AnyContribution) -> usize {
    match contribution {
        ByPreset::Mainnet(contribution) => contribution.aggregation_bits.num_set_bits(),
        ByPreset::Minimal(contribution) => contribution.aggregation_bits.num_set_bits(),
    }
}

fn answers(
    aggregate: &Aggregate,
    slot: Slot,
    data_root: Root,
    committee: CommitteeIndex,
) -> Result<(), CallError> {
    let (data, of_committee) = match aggregate {
        Aggregate::Phase0(aggregate) => (&aggregate.data, aggregate.data.index == committee),
        Aggregate::Electra(ByPreset::Mainnet(aggregate)) => (&aggregate.data, is_of(aggregate, committee)),
        Aggregate::Electra(ByPreset::Minimal(aggregate)) => (&aggregate.data, is_of(aggregate, committee)),
    };
    if data.slot != slot || data.tree_hash_root() != data_root {
        return Err(CallError::Malformed("aggregate for different attestation data".into()));
    }
    if !of_committee {
        return Err(CallError::Malformed(format!("aggregate for committees other than {committee}")));
    }
    Ok(())
}

/// Whether an aggregate is of this committee alone, as gossip demands.
fn is_of<P: Preset>(aggregate: &AttestationElectra<P>, committee: CommitteeIndex) -> bool {
    let bits = &aggregate.committee_bits;
    let set = usize::try_from(committee.0).is_ok_and(|index| bits.get(index).unwrap_or(false));
    set && bits.num_set_bits() == 1
}

fn about<P: Preset>(contribution: &SyncCommitteeContribution<P>) -> (Slot, u64, Root) {
    (contribution.slot, contribution.subcommittee_index, contribution.beacon_block_root)
}
