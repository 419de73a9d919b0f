//! The fixed parameters of a committee's duty.

use types::signing::BeaconDomain;
use types::{CommitteeIndex, MessageId, RunnerRole, ValidatorDuty};

use super::beacon_vote::AnyBeaconVote;
use crate::setup::CommonSetup;

/// Which index an attestation's data carries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttestationIndex {
    /// Before Electra: the beacon committee of the duty.
    OfDuty,
    /// In Electra and Fulu: zero, so that all attesters of a slot sign one root.
    Zero,
    /// From Gloas on: the one that was decided with the vote, which is longer by it.
    Decided,
}

impl AttestationIndex {
    /// The index for this duty under a vote.
    #[must_use]
    pub fn of(self, duty: &ValidatorDuty, vote: &AnyBeaconVote) -> CommitteeIndex {
        match self {
            Self::OfDuty => duty.committee_index,
            Self::Zero => CommitteeIndex(0),
            Self::Decided => vote.index.unwrap_or_default(),
        }
    }

    /// Whether the vote carries it.
    pub(super) const fn is_decided(self) -> bool {
        matches!(self, Self::Decided)
    }
}

/// Everything about the committee, the fork and the network that the duty needs.
#[derive(Debug, Clone)]
pub struct Setup {
    /// The SSV fork, the operator committee and the validators' keys.
    pub common: CommonSetup,
    /// The beacon domain of attestations at the duty's epoch.
    pub attester_domain: BeaconDomain,
    /// The beacon domain of sync committee messages at the duty's epoch.
    pub sync_domain: BeaconDomain,
    /// Which index attestations carry at the duty's epoch.
    pub attestation_index: AttestationIndex,
}

impl Setup {
    /// The message id of this committee's duties.
    #[must_use]
    pub fn message_id(&self) -> MessageId {
        MessageId::committee(self.common.domain, RunnerRole::Committee, &self.common.committee_id)
    }
}
