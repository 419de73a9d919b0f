//! What a duty is: the beacon chain's roles, the runners that carry them out, and the fork that maps them.
//!
//! Source: `ssv-spec types/beacon_types.go`, `types/runner_role.go`; `SIPs forks/boole.md`.

use std::fmt;

use crate::open_enum::{open_enum, ssz_as_u64};
use crate::rules::SlotForks;

crate::named_enum! {
    /// A version of the SSV protocol. The order is the order of activation; the names are those in
    /// topics and files.
    ///
    /// A duty belongs to the fork at the epoch of its slot and never changes it midway
    /// (`SIPs sips/fork_support.md`).
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
    #[serde(rename_all = "lowercase")]
    pub enum SsvFork {
        /// Active on the main network since beacon epoch 327 375.
        Alan => "alan",
        /// The next fork; not scheduled anywhere.
        Boole => "boole",
    }
}

open_enum! {
    /// The runner that carries out a duty: an `i32` inside the [`crate::MessageId`].
    ///
    /// The set is open because later forks add roles, and because a message may carry any number.
    RunnerRole: i32, Other {
        /// Attestation and sync committee message of a whole committee.
        Committee = 0,
        /// Alan only.
        Aggregator = 1,
        /// Block proposal.
        Proposer = 2,
        /// Alan only.
        SyncCommitteeContribution = 3,
        /// Builder registration, without consensus.
        ValidatorRegistration = 4,
        /// Voluntary exit, without consensus.
        VoluntaryExit = 5,
        /// Boole only: aggregation and sync committee contribution of a whole committee.
        AggregatorCommittee = 6,
        /// From Gloas on: a payload attestation, without consensus.
        PayloadAttester = 7,
        /// From Gloas on: a proposer's preferences for builders, without consensus.
        ProposerPreferences = 8,
    }
}

impl RunnerRole {
    /// The role of a duty that no runner carries out (-1 in ssv-spec).
    pub const UNKNOWN: Self = Self::Other(-1);

    /// Whether the duty executor in the message id is a committee id (otherwise a validator key).
    #[must_use]
    pub const fn is_committee_role(self) -> bool {
        match self {
            Self::Committee | Self::AggregatorCommittee => true,
            Self::Aggregator
            | Self::Proposer
            | Self::SyncCommitteeContribution
            | Self::ValidatorRegistration
            | Self::VoluntaryExit
            | Self::PayloadAttester
            | Self::ProposerPreferences
            | Self::Other(_) => false,
        }
    }

    /// Whether messages of this role exist under these forks.
    #[must_use]
    pub const fn exists_in(self, forks: SlotForks) -> bool {
        match self {
            Self::Committee | Self::Proposer | Self::VoluntaryExit => true,
            Self::Aggregator | Self::SyncCommitteeContribution => matches!(forks.ssv, SsvFork::Alan),
            Self::AggregatorCommittee => matches!(forks.ssv, SsvFork::Boole),
            // Preferences took the place of registrations.
            Self::ValidatorRegistration => !forks.beacon.is_gloas(),
            Self::PayloadAttester | Self::ProposerPreferences => forks.beacon.is_gloas(),
            Self::Other(_) => false,
        }
    }

    /// ssv-spec's name, for logs.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Committee => "COMMITTEE_RUNNER",
            Self::Aggregator => "AGGREGATOR_RUNNER",
            Self::Proposer => "PROPOSER_RUNNER",
            Self::SyncCommitteeContribution => "SYNC_COMMITTEE_CONTRIBUTION_RUNNER",
            Self::ValidatorRegistration => "VALIDATOR_REGISTRATION_RUNNER",
            Self::VoluntaryExit => "VOLUNTARY_EXIT_RUNNER",
            Self::AggregatorCommittee => "AGGREGATOR_COMMITTEE_RUNNER",
            Self::PayloadAttester => "PTC_ATTESTER_RUNNER",
            Self::ProposerPreferences => "PROPOSER_PREFERENCES_RUNNER",
            Self::Other(_) => "UNDEFINED",
        }
    }
}

impl fmt::Display for RunnerRole {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Other(number) => write!(f, "UNDEFINED({number})"),
            Self::Committee
            | Self::Aggregator
            | Self::Proposer
            | Self::SyncCommitteeContribution
            | Self::ValidatorRegistration
            | Self::VoluntaryExit
            | Self::AggregatorCommittee
            | Self::PayloadAttester
            | Self::ProposerPreferences => f.write_str(self.name()),
        }
    }
}

open_enum! {
    /// The beacon chain's name for a duty: a `u64` in [`crate::ValidatorDuty`].
    BeaconRole: u64, Other {
        /// Attestation.
        Attester = 0,
        /// Aggregation of attestations.
        Aggregator = 1,
        /// Block proposal.
        Proposer = 2,
        /// Sync committee message.
        SyncCommittee = 3,
        /// Aggregation of sync committee messages.
        SyncCommitteeContribution = 4,
        /// Builder registration.
        ValidatorRegistration = 5,
        /// Voluntary exit.
        VoluntaryExit = 6,
        /// Payload attestation, from Gloas on.
        PayloadAttester = 7,
        /// A proposer's preferences for builders, from Gloas on.
        ProposerPreferences = 8,
    }
}

ssz_as_u64!(BeaconRole);

impl BeaconRole {
    /// The runner that carries out a duty of this role in `fork`; [`RunnerRole::UNKNOWN`] for an unknown
    /// role.
    #[must_use]
    pub const fn runner(self, fork: SsvFork) -> RunnerRole {
        match (self, fork) {
            (Self::Attester | Self::SyncCommittee, SsvFork::Alan | SsvFork::Boole) => RunnerRole::Committee,
            (Self::Aggregator, SsvFork::Alan) => RunnerRole::Aggregator,
            (Self::SyncCommitteeContribution, SsvFork::Alan) => RunnerRole::SyncCommitteeContribution,
            (Self::Aggregator | Self::SyncCommitteeContribution, SsvFork::Boole) => {
                RunnerRole::AggregatorCommittee
            }
            (Self::Proposer, SsvFork::Alan | SsvFork::Boole) => RunnerRole::Proposer,
            (Self::ValidatorRegistration, SsvFork::Alan | SsvFork::Boole) => {
                RunnerRole::ValidatorRegistration
            }
            (Self::VoluntaryExit, SsvFork::Alan | SsvFork::Boole) => RunnerRole::VoluntaryExit,
            (Self::PayloadAttester, SsvFork::Alan | SsvFork::Boole) => RunnerRole::PayloadAttester,
            (Self::ProposerPreferences, SsvFork::Alan | SsvFork::Boole) => RunnerRole::ProposerPreferences,
            (Self::Other(_), SsvFork::Alan | SsvFork::Boole) => RunnerRole::UNKNOWN,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::beacon::BeaconFork;

    #[test]
    fn numbers_are_those_of_ssv_spec_and_one_to_one() {
        for (number, role) in RunnerRole::KNOWN.iter().enumerate() {
            assert_eq!(role.number(), i32::try_from(number).unwrap());
        }
        for number in [-2, -1, 0, 1, 5, 6, 7, 8, 9, i32::MIN, i32::MAX] {
            assert_eq!(RunnerRole::from_number(number).number(), number);
        }
        assert_eq!(RunnerRole::from_number(-1), RunnerRole::UNKNOWN);
        assert_eq!(BeaconRole::from_number(u64::MAX).runner(SsvFork::Boole), RunnerRole::UNKNOWN);
    }

    fn exists(role: RunnerRole, ssv: SsvFork, beacon: BeaconFork) -> bool {
        role.exists_in(SlotForks { ssv, beacon })
    }

    #[test]
    fn boole_merges_the_two_aggregation_runners() {
        for beacon in [BeaconFork::Fulu, BeaconFork::Gloas] {
            for role in [BeaconRole::Aggregator, BeaconRole::SyncCommitteeContribution] {
                assert_eq!(role.runner(SsvFork::Boole), RunnerRole::AggregatorCommittee);
                assert!(!exists(role.runner(SsvFork::Alan), SsvFork::Boole, beacon));
                assert!(exists(role.runner(SsvFork::Alan), SsvFork::Alan, beacon));
            }
            assert!(!exists(RunnerRole::AggregatorCommittee, SsvFork::Alan, beacon));
        }
    }

    #[test]
    fn gloas_ends_registrations_and_brings_two_roles_whatever_the_ssv_fork() {
        let roles = |ssv, beacon| -> Vec<i32> {
            let known = RunnerRole::KNOWN.iter().copied();
            known.filter(|role| exists(*role, ssv, beacon)).map(RunnerRole::number).collect()
        };
        assert_eq!(roles(SsvFork::Alan, BeaconFork::Fulu), [0, 1, 2, 3, 4, 5]);
        assert_eq!(roles(SsvFork::Boole, BeaconFork::Fulu), [0, 2, 4, 5, 6]);
        assert_eq!(roles(SsvFork::Alan, BeaconFork::Gloas), [0, 1, 2, 3, 5, 7, 8]);
        assert_eq!(roles(SsvFork::Boole, BeaconFork::Gloas), [0, 2, 5, 6, 7, 8]);
        assert!(!exists(RunnerRole::Other(9), SsvFork::Boole, BeaconFork::Gloas));
    }
}
