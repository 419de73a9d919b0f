//! What a share signs outside a committee's vote, and under which domain.

use types::beacon::gloas::attestation::AnyAggregateAndProofGloas;
use types::beacon::gloas::payload::BlindedEnvelope;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences};
use types::beacon::{
    AggregateAndProof, AnyAggregateAndProof, AnyContributionAndProof, BeaconBlockHeader,
    SyncAggregatorSelectionData, ValidatorRegistration, VoluntaryExit,
};
use types::signing::{compute_domain, signing_root};
use types::{BeaconDomain, BeaconDomainType, BeaconRole, Epoch, ForkVersion, Root, Slot, TreeHash};

/// An aggregate in the layout of its fork.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AggregateObject {
    /// Before Electra.
    Phase0(Box<AggregateAndProof>),
    /// Electra and Fulu.
    Electra(Box<AnyAggregateAndProof>),
    /// From Gloas on.
    Gloas(Box<AnyAggregateAndProofGloas>),
}

impl AggregateObject {
    fn root(&self) -> Root {
        match self {
            Self::Phase0(aggregate) => aggregate.tree_hash_root(),
            Self::Electra(aggregate) => aggregate.tree_hash_root(),
            Self::Gloas(aggregate) => aggregate.tree_hash_root(),
        }
    }
}

/// What a share signs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ShareObject {
    /// The epoch, for a block's randomness.
    Randao(Epoch),
    /// A block; slashable, so the signing history decides.
    Block(BeaconBlockHeader),
    /// The slot, to become an aggregator.
    SlotSelection(Slot),
    /// A subcommittee, to become its aggregator.
    SyncSelection(SyncAggregatorSelectionData),
    /// An aggregate.
    Aggregate(AggregateObject),
    /// A sync committee contribution.
    Contribution(Box<AnyContributionAndProof>),
    /// A builder registration.
    Registration(ValidatorRegistration),
    /// A voluntary exit.
    Exit(VoluntaryExit),
    /// The envelope of the payload that belongs to the block.
    Envelope(BlindedEnvelope),
    /// A vote on the payload of the slot.
    PayloadAttestation(PayloadAttestationData),
    /// A proposer's preferences for builders.
    Preferences(ProposerPreferences),
    /// A proposer's authorisation to ask a builder for a bid.
    RequestAuth(BuilderRequestAuth),
}

impl ShareObject {
    /// The block that it votes for or builds on.
    #[must_use]
    pub fn head(&self) -> Option<Root> {
        use types::preset::ByPreset::{Mainnet, Minimal};
        Some(match self {
            Self::Block(header) => header.parent_root,
            Self::Aggregate(AggregateObject::Phase0(one)) => one.aggregate.data.beacon_block_root,
            Self::Aggregate(AggregateObject::Electra(any)) => match &**any {
                Mainnet(one) => one.aggregate.data.beacon_block_root,
                Minimal(one) => one.aggregate.data.beacon_block_root,
            },
            Self::Aggregate(AggregateObject::Gloas(any)) => match &**any {
                Mainnet(one) => one.aggregate.data.beacon_block_root,
                Minimal(one) => one.aggregate.data.beacon_block_root,
            },
            Self::Contribution(any) => match &**any {
                Mainnet(one) => one.contribution.beacon_block_root,
                Minimal(one) => one.contribution.beacon_block_root,
            },
            // The payload of the slot's own block cannot have been verified before it is signed or voted on.
            Self::Envelope(_)
            | Self::PayloadAttestation(_)
            | Self::Randao(_)
            | Self::SlotSelection(_)
            | Self::SyncSelection(_)
            | Self::Registration(_)
            | Self::Exit(_)
            | Self::Preferences(_)
            | Self::RequestAuth(_) => return None,
        })
    }

    /// Hash tree root of the object.
    #[must_use]
    pub fn root(&self) -> Root {
        match self {
            Self::Randao(epoch) => epoch.tree_hash_root(),
            Self::Block(header) => header.tree_hash_root(),
            Self::SlotSelection(slot) => slot.tree_hash_root(),
            Self::SyncSelection(data) => data.tree_hash_root(),
            Self::Aggregate(aggregate) => aggregate.root(),
            Self::Contribution(contribution) => contribution.tree_hash_root(),
            Self::Registration(registration) => registration.tree_hash_root(),
            Self::Exit(exit) => exit.tree_hash_root(),
            Self::Envelope(envelope) => envelope.tree_hash_root(),
            Self::PayloadAttestation(data) => data.tree_hash_root(),
            Self::Preferences(preferences) => preferences.tree_hash_root(),
            Self::RequestAuth(auth) => auth.tree_hash_root(),
        }
    }

    /// The kind of duty that this selects for, if it is a selection proof.
    pub(super) const fn selects_for(&self) -> Option<BeaconRole> {
        match self {
            Self::SlotSelection(_) => Some(BeaconRole::Aggregator),
            Self::SyncSelection(_) => Some(BeaconRole::SyncCommitteeContribution),
            Self::Randao(_)
            | Self::Block(_)
            | Self::Aggregate(_)
            | Self::Contribution(_)
            | Self::Registration(_)
            | Self::Exit(_)
            | Self::Envelope(_)
            | Self::PayloadAttestation(_)
            | Self::Preferences(_)
            | Self::RequestAuth(_) => None,
        }
    }

    /// The subcommittee of a contribution.
    pub(super) fn subcommittee(&self) -> Option<u64> {
        match self {
            Self::Contribution(signed) => Some(match signed.as_ref() {
                AnyContributionAndProof::Mainnet(signed) => signed.contribution.subcommittee_index,
                AnyContributionAndProof::Minimal(signed) => signed.contribution.subcommittee_index,
            }),
            Self::SyncSelection(data) => Some(data.subcommittee_index),
            Self::Randao(_)
            | Self::Block(_)
            | Self::SlotSelection(_)
            | Self::Aggregate(_)
            | Self::Registration(_)
            | Self::Exit(_)
            | Self::Envelope(_)
            | Self::PayloadAttestation(_)
            | Self::Preferences(_)
            | Self::RequestAuth(_) => None,
        }
    }

    /// The kind of its domain.
    #[must_use]
    pub const fn domain(&self) -> BeaconDomainType {
        match self {
            Self::Randao(_) => BeaconDomainType::Randao,
            Self::Block(_) => BeaconDomainType::Proposer,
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
}

/// What the domains of a duty are made of.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Domains {
    /// The fork at the epoch of the duty's slot.
    pub current: ForkVersion,
    /// Capella, under which all exits are signed (EIP-7044).
    pub capella: ForkVersion,
    /// Genesis, under which all builder registrations are signed.
    pub genesis: ForkVersion,
    /// The chain.
    pub genesis_validators_root: Root,
}

impl Domains {
    /// The domain of a kind of object (`ssv-spec types/beacon_types.go`, EIP-7044, builder-specs).
    #[must_use]
    pub fn of(&self, kind: BeaconDomainType) -> BeaconDomain {
        match kind {
            BeaconDomainType::VoluntaryExit => {
                compute_domain(kind, self.capella, self.genesis_validators_root)
            }
            BeaconDomainType::ApplicationBuilder | BeaconDomainType::BuilderRequestAuth => {
                compute_domain(kind, self.genesis, Root::ZERO)
            }
            BeaconDomainType::Proposer
            | BeaconDomainType::Attester
            | BeaconDomainType::Randao
            | BeaconDomainType::Deposit
            | BeaconDomainType::SelectionProof
            | BeaconDomainType::AggregateAndProof
            | BeaconDomainType::SyncCommittee
            | BeaconDomainType::SyncCommitteeSelectionProof
            | BeaconDomainType::ContributionAndProof
            | BeaconDomainType::BeaconBuilder
            | BeaconDomainType::PtcAttester
            | BeaconDomainType::ProposerPreferences => {
                compute_domain(kind, self.current, self.genesis_validators_root)
            }
        }
    }

    /// The root that a share signs for an object.
    #[must_use]
    pub fn signing_root(&self, object: &ShareObject) -> Root {
        signing_root(object.root(), self.of(object.domain()))
    }
}
