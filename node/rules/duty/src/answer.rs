//! Failures reported to a runner: a partial signature was not made, or a submission was not accepted.

use types::failure::{FailureReason, Warning};

/// Why this node withheld a partial signature: its key store or remote signer refused or failed to sign, or a
/// safety check has paused signing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum WithholdReason {
    /// The vault, which holds our key shares, refused to sign, for example because of slashing protection.
    #[error("signing was refused")]
    Refused,
    /// The remote signer refused to sign, or did not answer.
    #[error("the remote signer gave no signature")]
    SignerFailed,
    /// The validator was recently moved to our committee, and we wait before signing for it. Its previous
    /// operators may not have seen the SSV contract event of the move yet, and may still be signing.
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
    /// This node has paused signing for all validators of this owner, because one of them was slashed. This
    /// pause is called the slashing brake.
    #[error("the slashing brake is engaged for this validator's owner")]
    SlashingBrake,
}

impl WithholdReason {
    /// Returns the failure reason to record if the duty fails because we withheld our partial signature.
    #[must_use]
    pub const fn failure_reason(self) -> FailureReason {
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

    /// Returns the warning to store in the duty's record when we withhold our partial signature for this
    /// reason. The warning is stored even if the other operators complete the duty without us.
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
    #[error("no beacon node responded")]
    Unanswered,
}

impl SubmitError {
    /// Returns the reason to record for a duty whose submission failed with this error.
    pub(crate) const fn failure_reason(self) -> FailureReason {
        match self {
            Self::Refused => FailureReason::SubmissionRefused,
            Self::Unanswered => FailureReason::SubmissionUnanswered,
        }
    }
}
