//! Deprecated aliases of renamed public items, kept for compatibility with earlier releases.

use qbft::Controller;
use types::CommitteeDuty;

use crate::{Refusal, Setup};

pub(crate) mod collector {
    /// Deprecated alias of [`SignatureId`](crate::collector::SignatureId), kept for compatibility with
    /// earlier releases.
    pub use crate::collector::SignatureId as SignatureSlot;
}

pub(crate) mod committee {
    /// Deprecated alias of [`AnyBeaconVote`](crate::committee::AnyBeaconVote), kept for compatibility with
    /// earlier releases.
    pub use crate::committee::AnyBeaconVote as Vote;
    /// Deprecated alias of [`BeaconVoteCheck`](crate::committee::BeaconVoteCheck), kept for compatibility
    /// with earlier releases.
    pub use crate::committee::BeaconVoteCheck as VoteCheck;
    /// Deprecated alias of [`CommitteeSubmission`](crate::committee::CommitteeSubmission), kept for
    /// compatibility with earlier releases.
    pub use crate::committee::CommitteeSubmission as VoteSubmission;
    /// Deprecated alias of [`LocalAttestationData`](crate::committee::LocalAttestationData), kept for
    /// compatibility with earlier releases.
    pub use crate::committee::LocalAttestationData as OwnView;
}

pub(crate) mod runner {
    /// Deprecated alias of [`StoredSignature`](crate::runner::StoredSignature), kept for compatibility with
    /// earlier releases.
    #[cfg(feature = "restore")]
    pub use crate::runner::StoredSignature as Held;
    /// Deprecated aliases of the aggregator selection types, kept for compatibility with earlier releases.
    pub use crate::runner::{Candidate as Claim, SelectionScope as Subject, SpecSelection as ByProof};
    /// Deprecated aliases of the runner's setup types, kept for compatibility with earlier releases.
    pub use crate::runner::{DutySpec as Plan, PreviousDuty as Past, ValueCheckContext as Facts};
    /// Deprecated aliases of the types of signed messages, kept for compatibility with earlier releases.
    pub use crate::runner::{Signable as ShareObject, SignedDutyMessage as SignedShareObject};
}

pub(crate) mod sign_only {
    /// Deprecated alias of [`MAX_AUTHORISATIONS`](crate::sign_only::MAX_AUTHORISATIONS), kept for
    /// compatibility with earlier releases.
    pub use crate::sign_only::MAX_AUTHORISATIONS as MOST_AUTHORISATIONS;
    /// Deprecated alias of [`MAX_PREFERENCES`](crate::sign_only::MAX_PREFERENCES), kept for compatibility
    /// with earlier releases.
    pub use crate::sign_only::MAX_PREFERENCES as MOST_PREFERENCES;
    /// Deprecated alias of the runner's type, kept for compatibility with earlier releases.
    pub use crate::sign_only::SignOnlyRunner as SignOnly;
}

types::renamed_methods! { crate::LocalAttestationData:
    whole => with_all_watermarks(vote: impl Into<crate::AnyBeaconVote>, watermarks: Vec<crate::Watermark>) -> Self;
}

impl Setup {
    /// Returns the configuration of the duty's QBFT controller. Kept for compatibility: use
    /// [`CommonSetup::qbft_config`](crate::CommonSetup::qbft_config).
    #[doc(hidden)]
    pub fn qbft_config(&self) -> qbft::Config {
        self.common.qbft_config()
    }
}

impl crate::runner::RunnerSetup {
    /// Returns the configuration of the duty's QBFT controller. Kept for compatibility: use
    /// [`CommonSetup::qbft_config`](crate::CommonSetup::qbft_config).
    #[doc(hidden)]
    pub fn qbft_config(&self) -> qbft::Config {
        self.common.qbft_config()
    }
}

#[cfg(feature = "restore")]
types::renamed_methods! { crate::Runner:
    into_past => into_previous_duty(self: Self) -> crate::runner::PreviousDuty;
}

#[doc(hidden)]
impl crate::runner::DutySpec {
    /// Deprecated alias of [`Self::pre_consensus_type`], kept for compatibility with earlier releases.
    pub const fn pre_type(&self) -> types::PartialSignatureType {
        self.pre_consensus_type()
    }
}

types::renamed_methods! { crate::CommitteeRunner:
    after => new_reusing(earlier: Controller, setup: Setup, duty: CommitteeDuty) -> Result<Self, Refusal>;
    obstacles => pending_failures(self: &Self) -> impl Iterator<Item = crate::FailureReason>;
}
