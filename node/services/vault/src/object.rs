//! Non-slashable messages. Those of the sync committee are not slashable either, but are handled separately.
//!
//! These objects need no slashing check. Their domain and signing root are computed here, for the vault's
//! chain. Voluntary exits always use Capella's fork version (EIP-7044). Builder registrations and
//! authorisations of builder requests use the genesis fork version and a zero root (builder-specs). All
//! others use the fork at the epoch of the duty's slot (`ssv-spec types/beacon_types.go`); payload
//! attestations and proposer preferences use their own slot instead.
//!
//! There is no variant for blocks, attestations or raw bytes:
//!
//! ```compile_fail
//! # fn forge(header: types::beacon::BeaconBlockHeader) -> vault::NonSlashable {
//! vault::NonSlashable::Block(header)
//! # }
//! ```
//!
//! ```compile_fail
//! # fn forge(data: types::beacon::AttestationData) -> vault::NonSlashable {
//! vault::NonSlashable::Attestation(data)
//! # }
//! ```
//!
//! A signing root cannot be passed instead of an object:
//!
//! ```compile_fail
//! # fn forge(vault: &vault::Vault, signer: vault::SignerId, root: types::Root) {
//! vault.sign_non_slashable(&[vault::NonSlashableRequest { signer, slot: types::Slot(1), object: root }]);
//! # }
//! ```
//!
//! The intended use compiles:
//!
//! ```
//! # fn sign(vault: &vault::Vault, signer: vault::SignerId) {
//! let object = vault::NonSlashable::Randao(types::Epoch(0));
//! vault.sign_non_slashable(&[vault::NonSlashableRequest { signer, slot: types::Slot(1), object }]);
//! # }
//! ```

use types::beacon::gloas::attestation::AnyAggregateAndProofGloas;
use types::beacon::gloas::payload::BlindedEnvelope;
use types::beacon::gloas::payload_attestation::PayloadAttestationData;
use types::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences};
use types::beacon::{
    AggregateAndProof, AnyAggregateAndProof, AnyContributionAndProof, SyncAggregatorSelectionData,
    ValidatorRegistration, VoluntaryExit,
};
use types::rules::ChainRules;
use types::{BeaconDomainType, Epoch, Root, Slot, TreeHash, signing};

use crate::permit::SignerId;

/// A message that is signed without a slashing check, such as a RANDAO reveal, a selection
/// proof or an aggregate. Sync committee messages are handled separately.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NonSlashable {
    /// The epoch, signed as a block's RANDAO reveal.
    Randao(Epoch),
    /// The slot, signed as an attestation aggregator's selection proof.
    SlotSelection(Slot),
    /// The slot and subcommittee, signed as a sync committee aggregator's selection proof.
    SyncSelection(SyncAggregatorSelectionData),
    /// An aggregate and proof before Electra.
    Aggregate(Box<AggregateAndProof>),
    /// An aggregate and proof in Electra and Fulu.
    AggregateElectra(Box<AnyAggregateAndProof>),
    /// An aggregate and proof from Gloas on.
    AggregateGloas(Box<AnyAggregateAndProofGloas>),
    /// A sync committee contribution.
    Contribution(Box<AnyContributionAndProof>),
    /// A builder registration.
    Registration(ValidatorRegistration),
    /// The execution payload envelope for a block that our validator proposed (Gloas).
    Envelope(BlindedEnvelope),
    /// A payload attestation (Gloas). Signing two different ones is not slashable.
    PayloadAttestation(PayloadAttestationData),
    /// A proposer's fee recipient and gas limit preferences, which it publishes for builders (Gloas).
    Preferences(ProposerPreferences),
    /// A proposer's authorisation of a bid request to a builder.
    RequestAuth(BuilderRequestAuth),
    /// A voluntary exit. It is irreversible, so it is signed only if the database holds the owner's request.
    Exit(VoluntaryExit),
}

impl NonSlashable {
    /// Computes the signing root of this non-slashable message, for a duty at `duty_slot`.
    pub(crate) fn signing_root(&self, duty_slot: Slot, chain: &ChainRules) -> Root {
        let epoch = chain.network.epoch_of(self.signing_domain_slot().unwrap_or(duty_slot));
        signing::signing_root(self.message_root(), chain.beacon.domain(self.domain_type(), epoch))
    }

    /// Returns the SSZ hash tree root of the message.
    fn message_root(&self) -> Root {
        match self {
            Self::Randao(epoch) => epoch.tree_hash_root(),
            Self::SlotSelection(slot) => slot.tree_hash_root(),
            Self::SyncSelection(data) => data.tree_hash_root(),
            Self::Aggregate(aggregate) => aggregate.tree_hash_root(),
            Self::AggregateElectra(aggregate) => aggregate.tree_hash_root(),
            Self::AggregateGloas(aggregate) => aggregate.tree_hash_root(),
            Self::Contribution(contribution) => contribution.tree_hash_root(),
            Self::Registration(registration) => registration.tree_hash_root(),
            Self::Envelope(envelope) => envelope.tree_hash_root(),
            Self::PayloadAttestation(data) => data.tree_hash_root(),
            Self::Preferences(preferences) => preferences.tree_hash_root(),
            Self::RequestAuth(auth) => auth.tree_hash_root(),
            Self::Exit(exit) => exit.tree_hash_root(),
        }
    }

    /// Returns the beacon chain signature domain type of the message.
    const fn domain_type(&self) -> BeaconDomainType {
        match self {
            Self::Randao(_) => BeaconDomainType::Randao,
            Self::SlotSelection(_) => BeaconDomainType::SelectionProof,
            Self::SyncSelection(_) => BeaconDomainType::SyncCommitteeSelectionProof,
            Self::Aggregate(_) | Self::AggregateElectra(_) | Self::AggregateGloas(_) => {
                BeaconDomainType::AggregateAndProof
            }
            Self::Contribution(_) => BeaconDomainType::ContributionAndProof,
            Self::Registration(_) => BeaconDomainType::ApplicationBuilder,
            Self::Envelope(_) => BeaconDomainType::BeaconBuilder,
            Self::PayloadAttestation(_) => BeaconDomainType::PtcAttester,
            Self::Preferences(_) => BeaconDomainType::ProposerPreferences,
            Self::RequestAuth(_) => BeaconDomainType::BuilderRequestAuth,
            Self::Exit(_) => BeaconDomainType::VoluntaryExit,
        }
    }

    /// Returns the slot inside the message that selects its fork version, or `None` if the slot of the duty
    /// selects it. For example, proposer preferences are signed in advance, but must use the fork version of
    /// the proposal's slot.
    const fn signing_domain_slot(&self) -> Option<Slot> {
        match self {
            Self::PayloadAttestation(data) => Some(data.slot),
            Self::Preferences(preferences) => Some(preferences.proposal_slot),
            Self::Randao(_)
            | Self::SlotSelection(_)
            | Self::SyncSelection(_)
            | Self::Aggregate(_)
            | Self::AggregateElectra(_)
            | Self::AggregateGloas(_)
            | Self::Contribution(_)
            | Self::Registration(_)
            | Self::Envelope(_)
            | Self::RequestAuth(_)
            | Self::Exit(_) => None,
        }
    }
}

/// A request to sign a message that is not slashable, such as a RANDAO reveal or an aggregate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NonSlashableRequest {
    /// The validator and its share.
    pub signer: SignerId,
    /// The slot of the duty. Its epoch selects the fork version of the signature domain.
    pub slot: Slot,
    /// The object to sign.
    pub object: NonSlashable,
}
