//! The signing requests and beacon node submissions of a committee duty.

use types::beacon::AttestationData;
use types::{BeaconRole, PublicKeyBytes, Root, SignatureBytes, Slot, ValidatorDuty, ValidatorIndex};

use crate::answer::WithholdReason;

/// A request for all of our partial signatures for one decided beacon vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignRequest {
    /// The slot of the duty.
    pub slot: Slot,
    /// One signing task per validator and role, in the order in which the committee duty lists them.
    pub tasks: Vec<SigningTask>,
}

/// A request for one partial signature of an attestation or a sync committee message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SigningTask {
    /// The validator's public key.
    pub public_key: PublicKeyBytes,
    /// The validator's index.
    pub validator: ValidatorIndex,
    /// What it signs.
    pub object: SigningObject,
}

/// The data that a key share signs in a committee duty: attestation data, or the block root of a sync
/// committee message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SigningObject {
    /// Attestation data. It is slashable, so slashing protection must approve the signature.
    Attestation(AttestationData),
    /// The block root of a sync committee message.
    SyncMessage(Root),
}

/// Signed and verified attestations or sync committee messages, ready for submission to the beacon nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitteeSubmission {
    /// The slot of the duty.
    pub slot: Slot,
    /// The messages to submit: either only attestations, or only sync committee messages.
    pub objects: Vec<SignedObject>,
}

/// An attestation or a sync committee message with the validator's recombined signature.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedObject {
    /// The duty it fulfils.
    pub duty: ValidatorDuty,
    /// What was signed.
    pub object: SigningObject,
    /// The validator's signature.
    pub signature: SignatureBytes,
}

/// The result of asking a key share to sign one [`SigningTask`]: our partial signature, or the reason why
/// this node did not sign.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SigningResult {
    /// The validator.
    pub validator: ValidatorIndex,
    /// The role: attester or sync committee member.
    pub role: BeaconRole,
    /// The partial signature.
    pub signature: Result<SignatureBytes, WithholdReason>,
}
