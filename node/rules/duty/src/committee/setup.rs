//! The fixed parameters of a committee duty.

use types::beacon::AttestationData;
use types::{BeaconRole, CommitteeIndex, Domains, MessageId, RunnerRole, Signable, Slot, ValidatorDuty};

use super::beacon_vote::AnyBeaconVote;
use crate::setup::CommonSetup;

/// How the `index` field of attestation data is filled, which depends on the beacon fork.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttestationIndex {
    /// Before Electra, `index` is the index of the validator's beacon committee.
    OfDuty,
    /// In Electra and Fulu, `index` is zero, so that all attesters of a slot sign the same root.
    Zero,
    /// From Gloas on, `index` is the payload status, which QBFT decides as part of the beacon vote.
    Decided,
}

impl AttestationIndex {
    /// Returns the `index` field of the attestation data that the validator of `duty` signs: its beacon
    /// committee index, zero, or the payload status in `vote`, depending on the fork.
    #[must_use]
    pub fn index_for(self, duty: &ValidatorDuty, vote: &AnyBeaconVote) -> CommitteeIndex {
        match self {
            Self::OfDuty => duty.committee_index,
            Self::Zero => CommitteeIndex(0),
            Self::Decided => vote.index.unwrap_or_default(),
        }
    }

    /// Returns the attestation or sync committee message that `duty` signs in `slot` for the decided `vote`.
    #[must_use]
    pub fn object_for(self, duty: &ValidatorDuty, slot: Slot, vote: &AnyBeaconVote) -> Signable {
        if duty.role == BeaconRole::SyncCommittee {
            return Signable::SyncMessage(vote.beacon.block_root);
        }
        Signable::Attestation(AttestationData::of_vote(&vote.beacon, slot, self.index_for(duty, vote)))
    }

    /// Returns `true` if the attestation data `index` is part of the decided beacon vote (from Gloas on).
    pub(super) const fn is_in_beacon_vote(self) -> bool {
        matches!(self, Self::Decided)
    }
}

/// The fixed parameters of a committee duty: forks, operators, keys and signing domains.
#[derive(Debug, Clone)]
pub struct CommitteeSetup {
    /// The SSV fork, the operator committee and the validators' keys.
    pub common: CommonSetup,
    /// The fork versions and genesis validators root for signing at the duty's epoch.
    pub domains: Domains,
    /// How the attestation data `index` is filled at the duty's epoch.
    pub attestation_index: AttestationIndex,
}

impl CommitteeSetup {
    /// Returns the SSV message id of this committee's attestation and sync committee duties.
    #[must_use]
    pub fn message_id(&self) -> MessageId {
        MessageId::committee(self.common.domain, RunnerRole::Committee, &self.common.committee_id)
    }
}
