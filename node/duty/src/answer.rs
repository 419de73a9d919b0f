//! Failures reported to a runner: a partial signature was not made, or a submission was not accepted.

use crate::reason::FailureReason;
use crate::warning::Warning;

/// The reason why this node did not produce a partial signature: signing was refused, failed, or is paused
/// for safety.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Withheld {
    /// The vault, which holds our key shares, refused to sign, for example because of slashing protection.
    #[error("signing was refused")]
    Refused,
    /// The remote signer refused to sign, or did not answer.
    #[error("the remote signer gave no signature")]
    SignerFailed,
    /// The validator was recently moved to our committee. Its previous operators may still be signing for it,
    /// if their chain head does not include the contract event that moved it.
    #[error("the moved validator waits for the chain")]
    HeldAfterMove,
    /// The doppelganger check has not finished: the validator may also be running elsewhere.
    #[error("doppelganger check in progress for this validator")]
    Doppelganger,
    /// Our copy of the SSV registry is stale, so the validator may have moved to other operators.
    #[error("the registry is stale: contract event sync is behind")]
    RegistryTooOld,
    /// The chain head is optimistic on our beacon nodes: no execution client has verified its payload.
    #[error("the head is optimistic: no execution client has verified it")]
    HeadUnverified,
    /// This node has paused signing for all validators of this owner, because one of them was slashed. The
    /// pause (called the slashing brake) lasts until it is lifted.
    #[error("the slashing brake is engaged for this validator's owner")]
    SlashingBrake,
}

impl Withheld {
    /// Returns the failure reason to record if the duty fails because we withheld our partial signature.
    #[must_use]
    pub const fn reason(self) -> FailureReason {
        match self {
            Self::Refused => FailureReason::SigningRefused,
            Self::SignerFailed => FailureReason::SignerFailed,
            Self::HeldAfterMove => FailureReason::HeldAfterMove,
            Self::HeadUnverified => FailureReason::HeadUnverified,
            Self::SlashingBrake => FailureReason::SlashingBrake,
            Self::Doppelganger => FailureReason::Doppelganger,
            Self::RegistryTooOld => FailureReason::RegistryTooOld,
        }
    }

    /// Returns the warning to record on a duty for which we withheld our signature. It is recorded even if
    /// the other operators complete the duty.
    #[must_use]
    pub const fn warning(self) -> Option<Warning> {
        match self {
            Self::Refused | Self::SignerFailed | Self::HeadUnverified => None,
            Self::HeldAfterMove => Some(Warning::AfterMove),
            Self::SlashingBrake => Some(Warning::Braked),
            Self::Doppelganger => Some(Warning::UnderObservation),
            Self::RegistryTooOld => Some(Warning::RegistryLag),
        }
    }
}

/// Why a submission to the beacon nodes failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// A beacon node answered, and rejected the submission.
    #[error("the beacon nodes rejected the submission")]
    Refused,
    /// No beacon node answered.
    #[error("no beacon node answered")]
    Unanswered,
}

impl SubmitError {
    /// Returns the reason to record for a duty whose submission failed with this error.
    pub(crate) const fn reason(self) -> FailureReason {
        match self {
            Self::Refused => FailureReason::SubmissionRefused,
            Self::Unanswered => FailureReason::SubmissionUnanswered,
        }
    }
}
