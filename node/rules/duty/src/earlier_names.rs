//! Deprecated aliases of public items that have been renamed since a release. The alias of an enum variant
//! constructs it, but cannot be used in a pattern.

#![allow(non_snake_case, non_upper_case_globals, reason = "some aliases stand in for enum variants")]

use qbft::{Controller, ValueRefusal};
use types::consensus_data::ProposerConsensusData;
use types::*;

use crate::collector::{PartialsCollector, SignatureId};
use crate::runner::{Domains, DutySpec, DutyValueCheck, RunnerSetup, SignTask, Signable};
use crate::{AnyBeaconVote, CommitteeSetup, FailureReason, Refusal};

types::renamed_methods! { crate::LocalAttestationData:
    whole => with_all_watermarks(vote: impl Into<crate::AnyBeaconVote>, watermarks: Vec<crate::Watermark>) -> Self;
}

impl CommitteeSetup {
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

types::renamed_methods! { DutySpec:
    entries => validator_duties(self: &Self) -> &[ValidatorDuty];
    [const] pre_type => pre_consensus_type(self: &Self) -> PartialSignatureType;
}

types::renamed_methods! { crate::CommitteeRunner:
    after => with_controller(earlier: Controller, setup: CommitteeSetup, duty: CommitteeDuty) -> Result<Self, Refusal>;
    obstacles => pending_failures(self: &Self) -> impl Iterator<Item = crate::FailureReason>;
}

types::renamed_methods! { crate::WithholdReason:
    [const] reason => failure_reason(self: Self) -> FailureReason;
}

types::renamed_methods! { PartialsCollector:
    count => signer_count(self: &Self, id: SignatureId) -> usize;
    wait_for_more => require_another_partial(self: &mut Self, id: SignatureId);
}

types::renamed_methods! { crate::BeaconVoteCheck:
    judge => check_vote(self: &Self, vote: &AnyBeaconVote) -> Result<(), ValueRefusal>;
}

types::renamed_methods! { crate::AttestationIndex:
    of => index_for(self: Self, duty: &ValidatorDuty, vote: &AnyBeaconVote) -> CommitteeIndex;
}

types::renamed_methods! { crate::BufferQuotas:
    give_back => release(self: &mut Self, message: &SignedSsvMessage);
    take => try_reserve(self: &mut Self, message: &SignedSsvMessage) -> bool;
    [const] of => per_operator(quota: crate::Quota) -> Self;
}

types::renamed_methods! { crate::DutyPhase:
    [const] meaning => description(self: Self) -> &'static str;
}

types::renamed_methods! { FailureReason:
    [const] is_own => is_own_fault(self: Self) -> bool;
    [const] meaning => description(self: Self) -> &'static str;
}

types::renamed_methods! { crate::Warning:
    [const] is_of_chain => is_found_on_chain(self: Self) -> bool;
    [const] meaning => description(self: Self) -> &'static str;
}

types::renamed_methods! { crate::CommitteeKeys:
    verifies => is_valid_partial(self: &Self, validator: ValidatorIndex, signer: OperatorId, root: Root, signature: &SignatureBytes) -> bool;
}

types::renamed_methods! { DutyValueCheck:
    judge => check_consensus_data(self: &Self, data: &ProposerConsensusData) -> Result<(), ValueRefusal>;
}

types::renamed_methods! { crate::runner::Runner:
    [const] plan => duty_spec(self: &Self) -> &DutySpec;
}

types::renamed_methods! { Signable:
    head => head_block_root(self: &Self) -> Option<Root>;
}

types::renamed_methods! { Domains:
    of => domain_for(self: &Self, kind: BeaconDomainType) -> BeaconDomain;
}

types::renamed_methods! { RunnerSetup:
    tasks_of => signing_tasks(self: &Self, plan: &DutySpec, value: &[u8]) -> Result<Vec<(SignTask, BeaconRole)>, Refusal>;
}

types::renamed_methods! { crate::sign_only::SignOnlyRunner:
    renew => update_preferences(self: &mut Self, newer: &Self);
}

types::renamed_methods! { crate::Input:
    Foreseen => EarlierAttestationData(data: crate::LocalAttestationData) -> Self;
    View => AttestationData(data: Option<crate::LocalAttestationData>) -> Self;
    VotesSigned => CommitteeDutySigned(results: Vec<crate::SigningResult>) -> Self;
    Observed => PayloadAttestationData(data: Option<types::beacon::gloas::payload_attestation::PayloadAttestationData>) -> Self;
}

types::renamed_methods! { crate::Effect:
    SignVotes => SignCommitteeDuty(request: crate::SignRequest) -> Self;
    SubmitVotes => SubmitCommitteeDuty(submission: crate::CommitteeSubmission) -> Self;
}

#[doc(hidden)]
impl crate::Effect {
    pub const FetchView: Self = Self::FetchAttestationData;
    pub const Observe: Self = Self::FetchPayloadAttestationData;
}
