//! What a duty has signed, fetched and submitted.

use types::beacon::gloas::proposal::{OwnPayload, SignedEnvelopeContents};
use types::beacon::{AnyAttestation, AnyContribution, AnyProposedBlock, AnySignedProposal, Attestation};
use types::{CommitteeIndex, PublicKeyBytes, SignatureBytes, Slot, ValidatorDuty, ValidatorIndex};

use super::object::ShareObject;
use crate::collector::SignatureId;
use crate::step::Stage;

/// Partial signatures to make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareRequest {
    /// To be given back.
    pub stage: Stage,
    /// The slot of the duty.
    pub slot: Slot,
    /// What to sign.
    pub tasks: Vec<ShareTask>,
}

/// One partial signature to make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ShareTask {
    /// The validator's public key.
    pub public_key: PublicKeyBytes,
    /// The validator's number.
    pub validator: ValidatorIndex,
    /// What it signs.
    pub object: ShareObject,
}

impl ShareTask {
    /// A signature by the validator of this duty.
    pub(crate) const fn of(duty: &ValidatorDuty, object: ShareObject) -> Self {
        Self { public_key: duty.public_key, validator: duty.validator_index, object }
    }
}

/// What consensus will be about, to be had from the own beacon node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fetch {
    /// A block, at once or after the operator's configured delay.
    Block {
        /// When.
        slot: Slot,
        /// The randomness it must carry.
        randao_reveal: SignatureBytes,
    },
    /// Aggregates and contributions, not before two thirds of the slot.
    Aggregates {
        /// When.
        slot: Slot,
        /// Beacon committees to have the aggregate of.
        committees: Vec<CommitteeIndex>,
        /// Subcommittees to have the contribution of.
        subcommittees: Vec<u64>,
    },
}

/// What the own beacon node gave.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fetched {
    /// A block to propose.
    Block(Box<AnyProposedBlock>),
    /// A block to propose whose payload the own beacon node built, from Gloas on.
    SelfBuilt(Box<AnyProposedBlock>, Box<OwnPayload>),
    /// Aggregates by beacon committee, and contributions: as many as could be had.
    Aggregates {
        /// One aggregate for each committee asked for.
        aggregates: Vec<(CommitteeIndex, Aggregate)>,
        /// One contribution for each subcommittee asked for.
        contributions: Vec<AnyContribution>,
    },
}

/// An aggregate attestation in the layout of its fork.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Aggregate {
    /// Before Electra.
    Phase0(Attestation),
    /// From Electra on.
    Electra(AnyAttestation),
}

/// Whole, verified signatures to be given to the beacon nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Submission {
    /// A block, full or blinded: its kind decides the endpoint.
    Block {
        /// To be given back.
        id: SignatureId,
        /// The block.
        proposal: Box<AnySignedProposal>,
        /// The same as it was decided: as a rule blinded, so that its root costs no hashing of transactions.
        decided: Box<AnyProposedBlock>,
    },
    /// The envelope of an own payload with its blobs, after its block: a beacon node that does not know the block refuses it.
    Envelope {
        /// To be given back.
        id: SignatureId,
        /// The envelope.
        contents: Box<SignedEnvelopeContents>,
    },
    /// Objects of one kind: aggregates, contributions, a registration or an exit; what a validator only signs, from Gloas on.
    Objects(Vec<SignedShareObject>),
}

/// One signed object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedShareObject {
    /// To be given back.
    pub id: SignatureId,
    /// What was signed.
    pub object: ShareObject,
    /// The validator's signature.
    pub signature: SignatureBytes,
}
