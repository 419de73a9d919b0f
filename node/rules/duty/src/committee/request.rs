//! The signing requests and beacon node submissions of a committee duty.

use types::{BeaconRole, Signable, SignatureBytes, Slot, ValidatorDuty, ValidatorIndex};

use crate::answer::WithholdReason;
use crate::runner::SignTask;

/// A request for all of our partial signatures for one decided beacon vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignRequest {
    /// The slot of the duty.
    pub slot: Slot,
    /// One signing task per validator and role, in the order in which the committee duty lists them.
    pub tasks: Vec<SignTask>,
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
    pub object: Signable,
    /// The validator's signature.
    pub signature: SignatureBytes,
}

/// The result of asking a key share to sign one [`SignTask`]: our partial signature, or the reason why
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
