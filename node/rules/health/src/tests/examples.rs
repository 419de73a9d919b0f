//! One reason of each code, with particulars under which it explains all that its code can.

use std::sync::Arc;

use types::{Address, CommitteeId, OperatorId, Slot};

use crate::committee::{Committee, Health, State};
use crate::{Awaited, ClockOffset, Code, Disk, Failures, Reason, RegistryAge, Space};

pub(super) fn operators(ids: &[u64]) -> Vec<OperatorId> {
    ids.iter().copied().map(OperatorId).collect()
}

/// Of the operators 1 to 4, of which 3 and 4 are silent.
pub(super) fn committee(number: u8, state: State) -> Arc<Committee> {
    let silent = operators(&[3, 4]).into_iter().map(|operator| (operator, Slot(10))).collect();
    Arc::new(Committee {
        id: CommitteeId([number; 32]),
        operators: operators(&[1, 2, 3, 4]),
        owners: vec![Address::repeat_byte(7)],
        validators: 2,
        is_acknowledged: false,
        health: Health { state, silent, since: Slot(9), ..Health::default() },
    })
}

pub(super) fn disk(free_mib: u64) -> Disk {
    let space = Some(Space { free_bytes: free_mib << 20, total_bytes: 50 << 30 });
    Disk { path: "/data".to_owned(), space, holds_data: true, holds_history: true }
}

pub(super) const fn age(awaited: Awaited) -> RegistryAge {
    RegistryAge { seconds: Some(400), limit_seconds: 384, awaited }
}

pub(super) const fn offset(ahead_millis: i64) -> ClockOffset {
    ClockOffset { ahead_millis, error_millis: 5 }
}

pub(super) const FAILURES: Failures =
    Failures { failed: 4, judged: 8, commonest: "no_proposal", last: Slot(70) };

pub(super) fn example(code: Code) -> Reason {
    use {Code as C, Reason as R};
    let (detail, why, advice) = ("DETAIL".to_owned(), "WHY".to_owned(), "ADVICE".to_owned());
    let (name, first, named) =
        ("http://b:1".to_owned(), "0x01".to_owned(), vec!["0x01".to_owned(), "0x02".to_owned()]);
    let (count, more, millis, slot, failures) = (3, 2, 900, Slot(78), FAILURES);
    let (watched, alive, are_most_silent, has_begun) = (3, 1, true, true);
    match code {
        C::Stopping => R::Stopping,
        C::DiskFull => R::DiskFull { disk: disk(1) },
        C::HistoryFailed => R::HistoryFailed { why: Some(why) },
        C::RegistryStorageFailed => R::RegistryStorageFailed { detail },
        C::ClockOff => R::ClockOff { offset: offset(30_000), slot_millis: 12_000 },
        C::ClockBehindChain => R::ClockBehindChain { slot },
        C::ClockBehindCommittee => R::ClockBehindCommittee { slot },
        C::SilentUntil => R::SilentUntil { slot },
        C::ForkUnsupported => R::ForkUnsupported { detail, has_begun },
        C::ForkDisputed => R::ForkDisputed { detail, has_begun },
        C::BeaconUnavailable => R::BeaconUnavailable { detail },
        C::ExecutionUnavailable => R::ExecutionUnavailable { detail },
        C::ExecutionBehind => R::ExecutionBehind { detail },
        C::ExecutionInconsistent => R::ExecutionInconsistent { detail },
        C::ExecutionStalled => R::ExecutionStalled { age: age(Awaited::StalledClient) },
        C::BeaconOptimistic => R::BeaconOptimistic { detail },
        C::ChainHalted => R::ChainHalted { age: age(Awaited::Block) },
        C::NoNewBlocks => R::NoNewBlocks { detail },
        C::SignerDown => R::SignerDown { address: name, problem: why },
        C::Connecting => R::Connecting { detail },
        C::Starting => R::Starting,
        C::CheckpointMissing => R::CheckpointMissing { detail },
        C::RegistrySyncing => R::RegistrySyncing { detail },
        C::CheckpointAudit => R::CheckpointAudit,
        C::RegistrationsInDoubt => R::RegistrationsInDoubt { detail },
        C::RegistryTooOld => R::RegistryTooOld { age: age(Awaited::Storage) },
        C::OperatorRemoved => R::OperatorRemoved,
        C::OperatorUnregistered => R::OperatorUnregistered,
        C::Preparing => R::Preparing,
        C::Overloaded => R::Overloaded { millis },
        C::NoPeers => R::NoPeers,
        C::SeekingPeers => R::SeekingPeers,
        C::DuplicateCheckInconclusive => R::DuplicateCheckInconclusive,
        C::SharesWaiting => R::SharesWaiting { count, are_most_silent },
        C::JustifiedEpochUnknown => R::JustifiedEpochUnknown { count, are_most_silent },
        C::WatermarksAhead => R::WatermarksAhead { count, are_most_silent },
        C::ValidatorsUnknown => R::ValidatorsUnknown { count, why },
        C::DutiesRefused => R::DutiesRefused { kind: "proposer" },
        C::DutiesUnknown => R::DutiesUnknown,
        C::LivenessUnknown => R::LivenessUnknown,
        C::DoppelgangerCheck => R::DoppelgangerCheck { watched, alive, are_most_silent },
        C::SittingOut => R::SittingOut,
        C::SubnetDeaf => R::SubnetDeaf { detail },
        C::EtcdUnavailable => R::EtcdUnavailable { detail },
        C::StandbyGroupUnusable => R::StandbyGroupUnusable { detail },
        C::StandbyNoLease => R::StandbyNoLease { why: None },
        C::StandbyNotLoaded => R::StandbyNotLoaded,
        C::StandbyStarting => R::StandbyStarting,
        C::StandbyStuck => R::StandbyStuck,
        C::StandbyClockJumped => R::StandbyClockJumped,
        C::StandbyCutOff => R::StandbyCutOff,
        C::StandbySameKey => R::StandbySameKey,
        C::StandbyJoining => R::StandbyJoining,
        C::Recovering => R::Recovering { after: C::NoPeers, until: slot },
        C::BeaconNodeSlow => R::BeaconNodeSlow { millis },
        C::SignerSlow => R::SignerSlow { millis },
        C::DiskSlow => R::DiskSlow { millis },
        C::EtcdSlow => R::EtcdSlow { millis },
        C::BeaconNodeFailsDuties => R::BeaconNodeFailsDuties { failures, advice },
        C::SignerFailsDuties => R::SignerFailsDuties { failures, advice },
        C::DutiesFailing => R::DutiesFailing { failures, advice },
        C::CommitteeNoQuorum => R::CommitteeNoQuorum { committee: committee(1, State::NoQuorum) },
        C::CommitteeNeverDecides => R::CommitteeNeverDecides { committee: committee(2, State::NeverDecides) },
        C::CommitteeAcknowledged => R::CommitteeAcknowledged { committee: committee(3, State::NoQuorum) },
        C::NoCommitteeWorks => R::NoCommitteeWorks { committee: committee(1, State::NoQuorum) },
        C::CommitteeNotHeard => R::CommitteeNotHeard { committee: committee(4, State::NotHeard) },
        C::CommitteeNeedsEveryone => {
            R::CommitteeNeedsEveryone { committee: committee(5, State::NeedsEveryone) }
        }
        C::AcknowledgedCommitteeWorks => {
            R::AcknowledgedCommitteeWorks { committee: committee(6, State::NeedsEveryone) }
        }
        C::JournalFailed => R::JournalFailed { why },
        C::ValidatorSlashed => R::ValidatorSlashed { first, more },
        C::SlashingBrake => R::SlashingBrake { owner: first, validators: 1, until: Some(77) },
        C::SecondSigner => R::SecondSigner { first: 7, count: 3 },
        C::SlashingUnconfirmed => R::SlashingUnconfirmed { first, count },
        C::DiskLow => R::DiskLow { disk: disk(900) },
        C::DiskUnmeasured => R::DiskUnmeasured { path: "/data".to_owned() },
        C::ClockDrifting => R::ClockDrifting { offset: offset(-200) },
        C::ForkAhead => R::ForkAhead { detail },
        C::CertificateExpiring => {
            R::CertificateExpiring { file: "api.pem".to_owned(), date: "DATE".to_owned(), has_expired: false }
        }
        C::NetworkKeyShared => R::NetworkKeyShared { detail },
        C::SpareBeaconNodeDown => R::SpareBeaconNodeDown { name, why },
        C::BeaconNodeOutdated => R::BeaconNodeOutdated { detail },
        C::BeaconNodeOptimistic => R::BeaconNodeOptimistic { detail },
        C::BeaconNodeOtherBranch => R::BeaconNodeOtherBranch { detail },
        C::BeaconNodeFailing => R::BeaconNodeFailing { detail, last: Slot(7) },
        C::BeaconNodeUnconfirmed => R::BeaconNodeUnconfirmed { detail },
        C::BeaconNodeBehind => R::BeaconNodeBehind { detail },
        C::BeaconNodeWrongDate => R::BeaconNodeWrongDate { detail },
        C::BeaconNodeFutureBlock => R::BeaconNodeFutureBlock { detail },
        C::BeaconNodeNoEvents => R::BeaconNodeNoEvents { detail },
        C::RelayFailing => R::RelayFailing { detail },
        C::RelayMissing => R::RelayMissing { detail },
        C::OutOfDate => R::OutOfDate {
            signs: vec![
                crate::Outdated::Registrations { count: 9, owners: 3, since_block: 77 },
                crate::Outdated::ContractVersion { version: "v2.1.0".into() },
            ],
        },
        C::BuildersMissing => R::BuildersMissing,
        C::FeeRecipientsRefused => R::FeeRecipientsRefused { detail },
        C::SpareExecutionClientDown => R::SpareExecutionClientDown { name, why },
        C::ValidatorsNotRefreshed => R::ValidatorsNotRefreshed { why },
        C::JustifiedEpochAwaited => R::JustifiedEpochAwaited { count },
        C::SharesUnproven => R::SharesUnproven { waiting: 2, proven: 5, detail },
        C::FeeRecipientUnproven => R::FeeRecipientUnproven { owners: 1 },
        C::CheckpointWrong => R::CheckpointWrong { detail },
        C::CheckpointUnconfirmed => R::CheckpointUnconfirmed { named, more },
        C::CheckpointWarning => R::CheckpointWarning { detail },
        C::RegistryInDoubt => R::RegistryInDoubt { detail },
        C::AuditNotRunning => R::AuditNotRunning { detail },
        C::AddressProblem => R::AddressProblem { detail },
        C::TrustedPeersMissing => R::TrustedPeersMissing { named, missing: 9, trusted: 10 },
        C::SubnetSilent => R::SubnetSilent { detail, operators: operators(&[2, 3, 4]) },
        C::SubnetNoMesh => R::SubnetNoMesh { detail },
        C::OthersHoldUpDuties => R::OthersHoldUpDuties { failures, operators: operators(&[3, 4]) },
        C::DutiesHeldUp => R::DutiesHeldUp { failures },
        C::DutiesNotIncluded => {
            R::DutiesNotIncluded { duties: "attestations", missed: 7, judged: 9, validators: vec![4, 5] }
        }
        C::PayloadsNotIncluded => R::PayloadsNotIncluded {
            missed: 1,
            judged: 2,
            validators: vec![4],
            slot: types::Slot(70),
            why,
            leaders: operators(&[3]),
        },
        C::MovedValidatorsWait => R::MovedValidatorsWait { count },
        C::NewcomersLivenessUnknown => R::NewcomersLivenessUnknown,
        C::DoppelgangerNewcomers => R::DoppelgangerNewcomers { watched, alive },
        C::ShareUnusable => R::ShareUnusable { named, more: 0, first_because: why },
        C::ClusterLiquidated => R::ClusterLiquidated { named, more, first_because: why },
        C::StandbyLongLease => R::StandbyLongLease { granted_seconds: 8, asked_seconds: 4 },
        C::DuplicateCheck => R::DuplicateCheck,
        C::ContractReplaced => R::ContractReplaced,
        C::NoValidators => R::NoValidators,
        C::NothingObserved => R::NothingObserved,
    }
}
