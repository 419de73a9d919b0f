//! Everything that a validator's key signs, and the root and domain of each.

use tree_hash::TreeHash;

use crate::beacon::gloas::attestation::AnyAggregateAndProofGloas;
use crate::beacon::gloas::payload::BlindedEnvelope;
use crate::beacon::gloas::payload_attestation::PayloadAttestationData;
use crate::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences};
use crate::beacon::{
    AggregateAndProof, AnyAggregateAndProof, AnyContributionAndProof, AttestationData, BeaconBlockHeader,
    SyncAggregatorSelectionData, ValidatorRegistration, VoluntaryExit,
};
use crate::ids::{Epoch, Root, Slot};
use crate::preset::ByPreset::{Mainnet, Minimal};
use crate::rules::ChainRules;
use crate::signing::BeaconDomainType;

/// A message that a validator's key share signs. There is deliberately no variant for bytes or a signing
/// root.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Signable {
    /// Attestation data. It is slashable.
    Attestation(AttestationData),
    /// A block's header, which has the root of the full or blinded block. It is slashable.
    Block(BeaconBlockHeader),
    /// The head block's root, signed as a sync committee message.
    SyncMessage(Root),
    /// The epoch, signed as a block's RANDAO reveal.
    Randao(Epoch),
    /// The slot, signed as an attestation aggregator's selection proof.
    SlotSelection(Slot),
    /// A slot and sync subcommittee, signed as a sync aggregator's selection proof.
    SyncSelection(SyncAggregatorSelectionData),
    /// An aggregate.
    Aggregate(VersionedAggregate),
    /// A sync committee contribution.
    Contribution(Box<AnyContributionAndProof>),
    /// A builder registration.
    Registration(ValidatorRegistration),
    /// A voluntary exit.
    Exit(VoluntaryExit),
    /// The execution payload envelope of the proposed block (from Gloas on).
    Envelope(BlindedEnvelope),
    /// A payload attestation (from Gloas on). Signing two different ones is not slashable.
    PayloadAttestation(PayloadAttestationData),
    /// A proposer's fee recipient and gas limit, published for builders (from Gloas on).
    Preferences(ProposerPreferences),
    /// A proposer's authorisation to ask a builder for a bid (from Gloas on).
    RequestAuth(BuilderRequestAuth),
}

impl Signable {
    /// Returns `true` if slashing protection must approve the signature.
    #[must_use]
    pub const fn is_slashable(&self) -> bool {
        matches!(self, Self::Attestation(_) | Self::Block(_))
    }

    /// Returns the hash tree root of the message.
    #[must_use]
    pub fn root(&self) -> Root {
        match self {
            Self::Attestation(data) => data.tree_hash_root(),
            Self::Block(header) => header.tree_hash_root(),
            Self::SyncMessage(head) => *head,
            Self::Randao(epoch) => epoch.tree_hash_root(),
            Self::SlotSelection(slot) => slot.tree_hash_root(),
            Self::SyncSelection(data) => data.tree_hash_root(),
            Self::Aggregate(VersionedAggregate::Phase0(aggregate)) => aggregate.tree_hash_root(),
            Self::Aggregate(VersionedAggregate::Electra(aggregate)) => aggregate.tree_hash_root(),
            Self::Aggregate(VersionedAggregate::Gloas(aggregate)) => aggregate.tree_hash_root(),
            Self::Contribution(contribution) => contribution.tree_hash_root(),
            Self::Registration(registration) => registration.tree_hash_root(),
            Self::Exit(exit) => exit.tree_hash_root(),
            Self::Envelope(envelope) => envelope.tree_hash_root(),
            Self::PayloadAttestation(data) => data.tree_hash_root(),
            Self::Preferences(preferences) => preferences.tree_hash_root(),
            Self::RequestAuth(auth) => auth.tree_hash_root(),
        }
    }

    /// Returns the domain type under which the message is signed, such as `DOMAIN_RANDAO`.
    #[must_use]
    pub const fn domain(&self) -> BeaconDomainType {
        match self {
            Self::Attestation(_) => BeaconDomainType::Attester,
            Self::Block(_) => BeaconDomainType::Proposer,
            Self::SyncMessage(_) => BeaconDomainType::SyncCommittee,
            Self::Randao(_) => BeaconDomainType::Randao,
            Self::SlotSelection(_) => BeaconDomainType::SelectionProof,
            Self::SyncSelection(_) => BeaconDomainType::SyncCommitteeSelectionProof,
            Self::Aggregate(_) => BeaconDomainType::AggregateAndProof,
            Self::Contribution(_) => BeaconDomainType::ContributionAndProof,
            Self::Registration(_) => BeaconDomainType::ApplicationBuilder,
            Self::Exit(_) => BeaconDomainType::VoluntaryExit,
            Self::Envelope(_) => BeaconDomainType::BeaconBuilder,
            Self::PayloadAttestation(_) => BeaconDomainType::PtcAttester,
            Self::Preferences(_) => BeaconDomainType::ProposerPreferences,
            Self::RequestAuth(_) => BeaconDomainType::BuilderRequestAuth,
        }
    }

    /// Returns the slot for which the message is signed in a duty of `duty_slot`. Some messages name their
    /// own: proposer preferences, for example, are signed in advance for the slot of the proposal.
    #[must_use]
    pub const fn slot(&self, duty_slot: Slot) -> Slot {
        match self {
            Self::Attestation(data) => data.slot,
            Self::Block(header) => header.slot,
            Self::PayloadAttestation(data) => data.slot,
            Self::Preferences(preferences) => preferences.proposal_slot,
            Self::RequestAuth(auth) => auth.slot,
            Self::SyncMessage(_)
            | Self::Randao(_)
            | Self::SlotSelection(_)
            | Self::SyncSelection(_)
            | Self::Aggregate(_)
            | Self::Contribution(_)
            | Self::Registration(_)
            | Self::Exit(_)
            | Self::Envelope(_) => duty_slot,
        }
    }

    /// Computes the signing root on `chain`, under the fork of an attestation's target, or else of
    /// [`Self::slot`].
    #[must_use]
    pub fn signing_root(&self, duty_slot: Slot, chain: &ChainRules) -> Root {
        let epoch = if let Self::Attestation(data) = self {
            data.target.epoch
        } else {
            chain.network.epoch_of(self.slot(duty_slot))
        };
        chain.beacon.domains(epoch).signing_root(self)
    }

    /// Returns the head block that the message vouches for; of a block, its parent. The message is not signed
    /// while our beacon nodes have imported that block only optimistically.
    #[must_use]
    pub fn head_block_root(&self) -> Option<Root> {
        match self {
            Self::Attestation(data) => Some(data.beacon_block_root),
            Self::Block(header) => Some(header.parent_root),
            Self::SyncMessage(head) => Some(*head),
            Self::Aggregate(aggregate) => Some(aggregate.data().beacon_block_root),
            Self::Contribution(any) => Some(match &**any {
                Mainnet(one) => one.contribution.beacon_block_root,
                Minimal(one) => one.contribution.beacon_block_root,
            }),
            // These two concern the current slot's payload, which cannot have been verified by the time they
            // must be signed.
            Self::Envelope(_) | Self::PayloadAttestation(_) => None,
            Self::Randao(_)
            | Self::SlotSelection(_)
            | Self::SyncSelection(_)
            | Self::Registration(_)
            | Self::Exit(_)
            | Self::Preferences(_)
            | Self::RequestAuth(_) => None,
        }
    }

    /// Returns `true` if the message also vouches for the payload of its head block, which follows that block
    /// from Gloas on: an attestation or aggregate that claims the payload, or a block, which may build on it.
    #[must_use]
    pub fn vouches_for_payload(&self) -> bool {
        if let Self::Attestation(data) = self {
            data.index.0 != 0
        } else if let Self::Aggregate(aggregate @ VersionedAggregate::Gloas(_)) = self {
            aggregate.data().index.0 != 0
        } else {
            matches!(self, Self::Block(_))
        }
    }

    /// Returns the sync subcommittee of a contribution or of a sync selection proof.
    #[must_use]
    pub fn subcommittee(&self) -> Option<u64> {
        if let Self::SyncSelection(data) = self {
            return Some(data.subcommittee_index);
        }
        let Self::Contribution(any) = self else { return None };
        Some(match &**any {
            Mainnet(one) => one.contribution.subcommittee_index,
            Minimal(one) => one.contribution.subcommittee_index,
        })
    }
}

/// What an attestation aggregator signs: an `AggregateAndProof` in the SSZ layout of its fork.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VersionedAggregate {
    /// Before Electra.
    Phase0(Box<AggregateAndProof>),
    /// Electra and Fulu.
    Electra(Box<AnyAggregateAndProof>),
    /// From Gloas on.
    Gloas(Box<AnyAggregateAndProofGloas>),
}

impl VersionedAggregate {
    /// Returns the data that the aggregated attestations sign.
    #[must_use]
    pub fn data(&self) -> AttestationData {
        match self {
            Self::Phase0(one) => one.aggregate.data,
            Self::Electra(any) => match &**any {
                Mainnet(one) => one.aggregate.data,
                Minimal(one) => one.aggregate.data,
            },
            Self::Gloas(any) => match &**any {
                Mainnet(one) => one.aggregate.data,
                Minimal(one) => one.aggregate.data,
            },
        }
    }
}
