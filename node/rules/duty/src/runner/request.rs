//! The signing requests, beacon node queries and submissions of all duties other than attestations and sync
//! committee messages.

use types::beacon::gloas::proposal::{OwnPayload, SignedEnvelopeContents};
use types::beacon::{AnyAttestation, AnyContribution, AnyProposedBlock, AnySignedProposal, Attestation};
use types::{
    BeaconRole, CommitteeIndex, PublicKeyBytes, Signable, SignatureBytes, Slot, ValidatorDuty, ValidatorIndex,
};

use crate::collector::SignatureId;
use crate::step::Stage;

/// A request to sign with our key shares, for the pre-consensus or post-consensus stage of a duty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareSignRequest {
    /// Pre-consensus or post-consensus. The caller passes it back with the signatures.
    pub stage: Stage,
    /// The slot of the duty.
    pub slot: Slot,
    /// What to sign.
    pub tasks: Vec<SignTask>,
}

/// A task for one key share: the validator whose share is to sign, and the message to sign.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignTask {
    /// The validator's public key.
    pub public_key: PublicKeyBytes,
    /// The validator's index.
    pub validator: ValidatorIndex,
    /// What it signs.
    pub object: Signable,
}

impl SignTask {
    /// Creates a signing task for the validator of `duty`.
    #[must_use]
    pub const fn new(duty: &ValidatorDuty, object: Signable) -> Self {
        Self { public_key: duty.public_key, validator: duty.validator_index, object }
    }

    /// Returns `true` if the signature is a selection proof for `role`.
    pub(super) const fn selects_for(&self, role: BeaconRole) -> bool {
        matches!(
            (&self.object, role),
            (Signable::SlotSelection(_), BeaconRole::Aggregator)
                | (Signable::SyncSelection(_), BeaconRole::SyncCommitteeContribution)
        )
    }
}

/// A request to our beacon node for a block, or for aggregates and sync contributions, to use as our QBFT
/// input value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FetchRequest {
    /// Fetch a block, at once or after the operator's configured proposer delay.
    Block {
        /// The slot of the block.
        slot: Slot,
        /// The RANDAO reveal that the block must contain.
        randao_reveal: SignatureBytes,
    },
    /// Fetch aggregates and sync contributions, no earlier than two thirds into the slot.
    Aggregates {
        /// The slot of the duty.
        slot: Slot,
        /// The beacon committees for which to fetch an aggregate.
        committees: Vec<CommitteeIndex>,
        /// The sync subcommittees for which to fetch a contribution.
        subcommittees: Vec<u64>,
    },
}

/// The block, or the aggregates and sync contributions, that our beacon node returned for a [`FetchRequest`]
/// request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FetchedData {
    /// A block to propose.
    Block(Box<AnyProposedBlock>),
    /// A block to propose, with the execution payload that our beacon node built for it (from Gloas on).
    SelfBuilt(Box<AnyProposedBlock>, Box<OwnPayload>),
    /// The requested aggregates and sync contributions that the beacon node could supply.
    Aggregates {
        /// The aggregates, each with the index of its beacon committee.
        aggregates: Vec<(CommitteeIndex, Aggregate)>,
        /// The sync contributions, one per subcommittee.
        contributions: Vec<AnyContribution>,
    },
}

/// An aggregate attestation in the SSZ layout of its fork.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Aggregate {
    /// Before Electra.
    Phase0(Attestation),
    /// From Electra on.
    Electra(AnyAttestation),
}

/// A submission to the beacon nodes: a block, payload envelope or other messages, with verified validator
/// signatures.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Submission {
    /// A signed block. Whether it is full or blinded determines the beacon API endpoint.
    Block {
        /// Identifies the signature. The caller passes it back with the result of the submission.
        id: SignatureId,
        /// The block.
        proposal: Box<AnySignedProposal>,
        /// The block in the form that QBFT decided. It is usually blinded, so the caller can compute the
        /// block root from it more cheaply than from the full block.
        decided: Box<AnyProposedBlock>,
    },
    /// The signed envelope and blobs of an execution payload that our beacon node built. It must be submitted
    /// after its block, because a beacon node rejects an envelope whose block it does not know.
    Envelope {
        /// Identifies the signature. The caller passes it back with the result of the submission.
        id: SignatureId,
        /// The envelope.
        contents: Box<SignedEnvelopeContents>,
    },
    /// Signed messages, all of one kind: aggregates, sync contributions, a builder registration, a voluntary
    /// exit, a payload attestation, proposer preferences or builder request authorisations.
    Objects(Vec<SignedDutyMessage>),
}

/// A message that the operators' key shares have signed (a [`Signable`], such as an aggregate), with the
/// validator's recombined signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedDutyMessage {
    /// Identifies the signature. The caller passes it back with the result of the submission.
    pub id: SignatureId,
    /// What was signed.
    pub object: Signable,
    /// The validator's signature.
    pub signature: SignatureBytes,
}
