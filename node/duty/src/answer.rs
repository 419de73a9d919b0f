//! Why the vault gave no signature, or the beacon nodes did not take an object.

use crate::reason::FailureReason;
use crate::warning::Warning;

/// Why there is no partial signature of ours.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Withheld {
    /// The vault refused it.
    #[error("signing was refused")]
    Refused,
    /// The remote signer refused it, or did not answer.
    #[error("the remote signer gave no signature")]
    SignerFailed,
    /// The validator came from other operators, who may still be signing on another branch.
    #[error("the moved validator waits for the chain")]
    HeldAfterMove,
    /// The validator is under observation, because it may be running elsewhere too.
    #[error("doppelganger check in progress for this validator")]
    Doppelganger,
    /// The registry is not recent enough: the validator may have other operators by now.
    #[error("the registry is stale: contract event sync is behind")]
    RegistryTooOld,
    /// The own beacon nodes know the head only as optimistic: no execution client has verified it.
    #[error("the head is optimistic: no execution client has verified it")]
    HeadUnverified,
    /// A validator of its owner was slashed, and nobody has released the brake.
    #[error("the slashing brake is engaged for this validator's owner")]
    SlashingBrake,
}

impl Withheld {
    /// What a duty failed for when this signature was missing.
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

    /// What is to be said of the duty, whether the others complete it or not.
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

/// How a submission failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// A beacon node answered, and refused.
    #[error("the beacon nodes rejected the submission")]
    Refused,
    /// No beacon node answered.
    #[error("no beacon node answered")]
    Unanswered,
}

impl SubmitError {
    /// What a duty fails for that was submitted like this.
    pub(crate) const fn reason(self) -> FailureReason {
        match self {
            Self::Refused => FailureReason::SubmissionRefused,
            Self::Unanswered => FailureReason::SubmissionUnanswered,
        }
    }
}
