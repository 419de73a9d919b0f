//! The earlier names of public items, kept so that code outside this repository still finds them.

use qbft::Controller;
use types::CommitteeDuty;

use crate::{Refusal, Setup};

pub(crate) mod collector {
    /// Earlier name of [`SignatureId`](crate::collector::SignatureId).
    pub use crate::collector::SignatureId as SignatureSlot;
}

pub(crate) mod committee {
    /// Earlier name of [`AnyBeaconVote`](crate::committee::AnyBeaconVote).
    pub use crate::committee::AnyBeaconVote as Vote;
    /// Earlier name of [`BeaconVoteCheck`](crate::committee::BeaconVoteCheck).
    pub use crate::committee::BeaconVoteCheck as VoteCheck;
    /// Earlier name of [`CommitteeSubmission`](crate::committee::CommitteeSubmission).
    pub use crate::committee::CommitteeSubmission as VoteSubmission;
    /// Earlier name of [`LocalAttestationData`](crate::committee::LocalAttestationData).
    pub use crate::committee::LocalAttestationData as OwnView;
}

pub(crate) mod runner {
    /// Earlier name of [`StoredSignature`](crate::runner::StoredSignature).
    #[cfg(feature = "restore")]
    pub use crate::runner::StoredSignature as Held;
    /// Earlier names of the types of aggregator selection.
    pub use crate::runner::{Candidate as Claim, SelectionScope as Subject, SpecSelection as ByProof};
    /// Earlier names of the types with which a runner is set up.
    pub use crate::runner::{PreviousDuty as Past, ValueCheckContext as Facts};
}

pub(crate) mod sign_only {
    /// Earlier name of [`MAX_AUTHORISATIONS`](crate::sign_only::MAX_AUTHORISATIONS).
    pub use crate::sign_only::MAX_AUTHORISATIONS as MOST_AUTHORISATIONS;
    /// Earlier name of [`MAX_PREFERENCES`](crate::sign_only::MAX_PREFERENCES).
    pub use crate::sign_only::MAX_PREFERENCES as MOST_PREFERENCES;
}

impl crate::LocalAttestationData {
    /// Earlier name of [`Self::with_all_watermarks`], kept for compatibility. Pairs a beacon vote with all
    /// the given slashing protection watermarks.
    #[doc(hidden)]
    pub fn whole(vote: impl Into<crate::AnyBeaconVote>, watermarks: Vec<crate::Watermark>) -> Self {
        Self::with_all_watermarks(vote, watermarks)
    }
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

#[doc(hidden)]
impl crate::Runner {
    /// Deprecated alias of [`Self::into_previous_duty`], kept for compatibility with earlier releases.
    pub fn into_past(self) -> crate::runner::PreviousDuty {
        self.into_previous_duty()
    }
}

#[doc(hidden)]
impl crate::runner::Plan {
    /// Deprecated alias of [`Self::pre_consensus_type`], kept for compatibility with earlier releases.
    pub const fn pre_type(&self) -> types::PartialSignatureType {
        self.pre_consensus_type()
    }
}

#[doc(hidden)]
impl crate::CommitteeRunner {
    /// Deprecated alias of [`Self::new_reusing`], kept for compatibility with earlier releases.
    pub fn after(earlier: Controller, setup: Setup, duty: CommitteeDuty) -> Result<Self, Refusal> {
        Self::new_reusing(earlier, setup, duty)
    }

    /// Deprecated alias of [`Self::pending_failures`], kept for compatibility with earlier releases.
    pub fn obstacles(&self) -> impl Iterator<Item = crate::FailureReason> {
        self.pending_failures()
    }
}
