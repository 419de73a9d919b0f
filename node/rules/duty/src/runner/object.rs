//! The beacon chain messages that our key shares sign, such as blocks, aggregates and exits, and their
//! signing domains. Attestations and sync committee messages are in [`crate::committee`].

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

/// The object that an attestation aggregator signs: an `AggregateAndProof` in the SSZ layout of its fork.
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
    /// Returns the hash tree root of the `AggregateAndProof`.
    fn root(&self) -> Root {
        match self {
            Self::Phase0(aggregate) => aggregate.tree_hash_root(),
            Self::Electra(aggregate) => aggregate.tree_hash_root(),
            Self::Gloas(aggregate) => aggregate.tree_hash_root(),
        }
    }
}

/// A message that a validator's key share signs, such as a block, an aggregate or an exit. Attestations and
/// sync committee messages have a separate type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Signable {
    /// The epoch, signed to produce the RANDAO reveal.
    Randao(Epoch),
    /// A block header. It is slashable, so slashing protection must approve the signature.
    Block(BeaconBlockHeader),
    /// The slot, signed to produce an attestation aggregator's selection proof.
    SlotSelection(Slot),
    /// A slot and sync subcommittee, signed to produce a sync aggregator's selection proof.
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
    /// A payload attestation for the slot (from Gloas on).
    PayloadAttestation(PayloadAttestationData),
    /// A proposer's preferences for builders.
    Preferences(ProposerPreferences),
    /// A proposer's authorisation to ask a builder for a bid.
    RequestAuth(BuilderRequestAuth),
}

impl Signable {
    /// Returns `true` if this message also vouches for the payload of its head block, which follows that
    /// block from Gloas on: an aggregate that claims the payload, or a block, which may build on it.
    #[must_use]
    pub fn vouches_for_payload(&self) -> bool {
        use types::preset::ByPreset::{Mainnet, Minimal};
        if let Self::Aggregate(VersionedAggregate::Gloas(any)) = self {
            return match &**any {
                Mainnet(one) => one.aggregate.data.index.0 != 0,
                Minimal(one) => one.aggregate.data.index.0 != 0,
            };
        }
        matches!(self, Self::Block(_))
    }

    /// Returns the root of the head block that this message refers to: the `beacon_block_root` of an
    /// aggregate or sync contribution, or a block's parent root. Returns `None` for other messages. We do not
    /// sign the message if our beacon nodes have imported that block only optimistically.
    #[must_use]
    pub fn head_block_root(&self) -> Option<Root> {
        use types::preset::ByPreset::{Mainnet, Minimal};
        Some(match self {
            Self::Block(header) => header.parent_root,
            Self::Aggregate(VersionedAggregate::Phase0(one)) => one.aggregate.data.beacon_block_root,
            Self::Aggregate(VersionedAggregate::Electra(any)) => match &**any {
                Mainnet(one) => one.aggregate.data.beacon_block_root,
                Minimal(one) => one.aggregate.data.beacon_block_root,
            },
            Self::Aggregate(VersionedAggregate::Gloas(any)) => match &**any {
                Mainnet(one) => one.aggregate.data.beacon_block_root,
                Minimal(one) => one.aggregate.data.beacon_block_root,
            },
            Self::Contribution(any) => match &**any {
                Mainnet(one) => one.contribution.beacon_block_root,
                Minimal(one) => one.contribution.beacon_block_root,
            },
            // Payload envelopes and payload attestations are exempt from the check for an optimistic head.
            // They concern the current slot's execution payload, which cannot have been verified by the time
            // they must be signed.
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

    /// Returns the hash tree root of the message to sign. The signing root is computed from this root and the
    /// signing domain.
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

    /// If the signature over this message is a selection proof, returns the role that it selects for:
    /// attestation aggregator or sync committee aggregator.
    pub(super) const fn selection_proof_role(&self) -> Option<BeaconRole> {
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

    /// Returns the sync subcommittee index of a contribution or of a sync selection proof.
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

    /// Returns the beacon domain type under which this message is signed, such as `DOMAIN_RANDAO`.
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

/// The fork versions and genesis validators root from which a duty's beacon signing domains are computed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Domains {
    /// The fork version at the epoch of the duty's slot.
    pub current: ForkVersion,
    /// The Capella fork version, under which all voluntary exits are signed (EIP-7044).
    pub capella: ForkVersion,
    /// The genesis fork version, under which all builder registrations are signed.
    pub genesis: ForkVersion,
    /// The chain's genesis validators root.
    pub genesis_validators_root: Root,
}

impl Domains {
    /// Returns the beacon signing domain of the domain type `kind`, computed with the fork version that
    /// applies to that type (ssv-spec `types/beacon_types.go`, EIP-7044, builder-specs).
    #[must_use]
    pub fn domain_for(&self, kind: BeaconDomainType) -> BeaconDomain {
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

    /// Computes the signing root of a message from its hash tree root and its beacon signing domain.
    #[must_use]
    pub fn signing_root(&self, object: &Signable) -> Root {
        signing_root(object.root(), self.domain_for(object.domain()))
    }
}
