//! What a committee has signed and submitted, once it has decided.

use types::beacon::AttestationData;
use types::{BeaconRole, PublicKeyBytes, Root, SignatureBytes, Slot, ValidatorDuty, ValidatorIndex};

use crate::answer::Withheld;

/// Everything this operator signs for one decided vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignRequest {
    /// The slot of the duty.
    pub slot: Slot,
    /// What to sign, in duty order.
    pub tasks: Vec<SigningTask>,
}

/// One partial signature to make.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SigningTask {
    /// The validator's public key.
    pub public_key: PublicKeyBytes,
    /// The validator's number.
    pub validator: ValidatorIndex,
    /// What it signs.
    pub object: SigningObject,
}

/// What a share signs after consensus.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SigningObject {
    /// An attestation; slashable, so the signing history decides.
    Attestation(AttestationData),
    /// The block root of a sync committee message.
    SyncMessage(Root),
}

/// Whole, verified signatures to be given to the beacon nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitteeSubmission {
    /// The slot of the duty.
    pub slot: Slot,
    /// The objects: all attestations, or all sync committee messages.
    pub objects: Vec<SignedObject>,
}

/// One signed object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedObject {
    /// The duty it fulfils.
    pub duty: ValidatorDuty,
    /// What was signed.
    pub object: SigningObject,
    /// The validator's signature.
    pub signature: SignatureBytes,
}

/// The vault's answer for one object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Signed {
    /// The validator.
    pub validator: ValidatorIndex,
    /// What kind of object.
    pub role: BeaconRole,
    /// The partial signature.
    pub signature: Result<SignatureBytes, Withheld>,
}
