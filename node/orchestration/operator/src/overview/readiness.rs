//! Derives from the node's [`Status`] the problems ([`Reason`]s) that the readiness check reports. [`health`]
//! defines what each one means, and which ones cause others.

use duty::{DutyPhase, FailureReason};
use health::{Failures, Reason};
use journal::Party;

use super::Status;
use crate::ledger::recent_inclusion::RoleInclusion;
use crate::monitor::slowness::SlowDependency;
use crate::safety::doppelganger::DoppelgangerStatus;

impl Status {
    /// Returns every problem that the readiness check reports, whether or not it makes the node unready.
    /// `peers` is the number of connected peers.
    #[must_use]
    pub fn readiness_problems(&self, peers: usize) -> Vec<Reason> {
        let mut reasons = self.key_share_problems();
        reasons.extend(self.beacon_data_problems());
        reasons.extend(self.clock_problems());
        reasons.extend(self.registry_age.reason());
        reasons.extend(self.lag.readiness_problem().or_else(|| self.overload_problem()));
        reasons.extend(self.network_problems(peers));
        reasons.extend(self.slow_service_problem());
        reasons.extend(self.own_failures_problem());
        reasons.extend(self.peer_failures_problem());
        reasons.extend(self.inclusion.iter().filter_map(RoleInclusion::reason));
        reasons.extend(self.inclusion.iter().filter_map(RoleInclusion::payload_reason));
        reasons.extend(self.committee_problems());
        reasons
    }

    /// Returns the readiness problems that keep key shares from signing.
    fn key_share_problems(&self) -> Vec<Reason> {
        let DoppelgangerStatus { watched, after_start, alive, elsewhere, first_elsewhere, is_unanswered } =
            self.observation.unwrap_or_default();
        let is_checking = after_start > self.watched_newcomers;
        let (waiting, blocked) = (self.waiting_shares, self.blocked_shares);
        // Estimate how many key shares cannot sign. Take the maximum rather than the sum, because a share in
        // the doppelganger check may also be blocked by slashing protection.
        let silent = waiting.saturating_add(blocked).max(if is_checking { watched } else { 0 });
        let are_most_silent = silent > self.own_validators / 2;
        let found = [
            (self.stopped_shares > 0 || self.history_failure.is_some())
                .then(|| Reason::HistoryFailed { why: self.history_failure.clone() }),
            (waiting > 0).then_some(Reason::SharesWaiting { count: waiting, are_most_silent }),
            (blocked > 0).then_some(if blocked <= self.open_sources {
                Reason::JustifiedEpochUnknown { count: blocked, are_most_silent }
            } else {
                Reason::WatermarksAhead { count: blocked, are_most_silent }
            }),
            (self.open_sources > 0).then_some(Reason::JustifiedEpochAwaited { count: self.open_sources }),
            self.sits_out.then_some(Reason::SittingOut),
            (watched > 0).then_some(if is_checking {
                Reason::DoppelgangerCheck { watched, alive, are_most_silent }
            } else {
                Reason::DoppelgangerNewcomers { watched, alive }
            }),
            (watched > 0 && is_unanswered).then_some(if is_checking {
                Reason::LivenessUnknown
            } else {
                Reason::NewcomersLivenessUnknown
            }),
            first_elsewhere.map(|first| Reason::SecondSigner { first: first.get(), count: elsewhere }),
            (self.held_after_moves > 0)
                .then_some(Reason::MovedValidatorsWait { count: self.held_after_moves }),
        ];
        found.into_iter().flatten().collect()
    }

    /// Returns the problems to report if the beacon nodes fail to provide our validators' statuses or duties.
    fn beacon_data_problems(&self) -> Vec<Reason> {
        let mut reasons = Vec::new();
        match (self.unknown_validators, self.validators_failure.clone()) {
            (count @ 1.., Some(why)) => return vec![Reason::ValidatorsUnknown { count, why }],
            (_, why) => reasons.extend(why.map(|why| Reason::ValidatorsNotRefreshed { why })),
        }
        reasons.extend(self.unknown_duties.map(|kind| Reason::DutiesRefused { kind }));
        reasons.extend((!self.duties_known && !self.was_just_idle).then_some(Reason::DutiesUnknown));
        reasons
    }

    /// Returns the problems with our clock. Three sources can show that it is wrong: the beacon nodes'
    /// clocks, the chain head and our committees' messages. Only the strongest evidence is reported.
    fn clock_problems(&self) -> impl Iterator<Item = Reason> {
        let behind = (self.chain_ahead.map(|slot| Reason::ClockBehindChain { slot }))
            .or_else(|| self.committee_ahead.map(|slot| Reason::ClockBehindCommittee { slot }))
            .filter(|_| !self.clock.exceeds_gossip_disparity());
        let silent = self.silent_until.map(|slot| Reason::SilentUntil { slot });
        [self.clock.readiness_problem(self.slot_millis), behind, silent].into_iter().flatten()
    }

    /// Returns the problems to report if the node has no peers, or is still searching for a duplicate
    /// instance.
    fn network_problems(&self, peers: usize) -> impl Iterator<Item = Reason> {
        // While the node searches for a duplicate instance of its operator, it connects under a temporary
        // peer id. Take the peers of those connections into account.
        let peers = self.searching.map_or(peers, |heard| peers.max(heard));
        // Peers are discovered by subnet, so a node without validators needs none.
        let needs_peers = self.own_validators > 0;
        let is_in_vain = needs_peers && peers > 0 && self.searches_in_vain && self.silent_until.is_none();
        let is_starting = self.searching.is_some() && !self.searches_in_vain;
        let is_seeking = (is_starting && !self.has_worked) || self.has_just_searched;
        let alone = if is_seeking { Reason::SeekingPeers } else { Reason::NoPeers };
        // The first validator makes the node leave its peers for a search, before it has any duty to lose.
        // An idle node needs no peers, so its search may be overdue already.
        let found = [
            (needs_peers && peers == 0 && !self.was_just_idle).then_some(alone),
            is_in_vain.then_some(Reason::DuplicateCheckInconclusive),
            is_starting.then_some(Reason::DuplicateCheck),
        ];
        found.into_iter().flatten()
    }

    /// Returns `Reason::Overloaded` if recent duty failures were attributed to tasks waiting for the CPU.
    /// This applies even if the average wait is too short to count as overload on its own.
    fn overload_problem(&self) -> Option<Reason> {
        let slow = self.results.slow.filter(|slow| slow.party == Party::Cpu)?;
        Some(Reason::Overloaded { millis: slow.millis })
    }

    /// Returns the problem to report if a slow beacon node, remote signer, disk or etcd makes duties fail.
    fn slow_service_problem(&self) -> Option<Reason> {
        let SlowDependency { party, millis } = self.results.slow?;
        match party {
            Party::BeaconNode => Some(Reason::BeaconNodeSlow { millis }),
            Party::RemoteSigner => Some(Reason::SignerSlow { millis }),
            Party::Disk => Some(Reason::DiskSlow { millis }),
            Party::Etcd => Some(Reason::EtcdSlow { millis }),
            Party::Cpu => None,
        }
    }

    /// Builds the summary of recent duty failures for a readiness report.
    fn failure_summary(&self, failed: u64, commonest: FailureReason) -> Failures {
        let (judged, last) = (self.results.judged, self.results.last_failed);
        Failures { failed, judged, commonest: commonest.name(), last }
    }

    /// Returns the problem to report if recent committee duties failed because of this node.
    fn own_failures_problem(&self) -> Option<Reason> {
        let reason = self.results.reason?;
        let failures = self.failure_summary(self.results.failed_here, reason);
        let advice = match (reason.is_own_fault(), self.results.slow) {
            (true, _) => format!("{} {}", reason.description(), reason.advice()),
            (false, Some(_)) => "This node was slow: `capstan duty` shows the measured times.".to_owned(),
            (false, None) => {
                "What delayed them is not known: `capstan duty` shows the measured times.".to_owned()
            }
        };
        Some(if matches!(reason.phase(), DutyPhase::Beacon | DutyPhase::Submission) {
            Reason::BeaconNodeFailsDuties { failures, advice }
        } else if reason == FailureReason::SignerFailed {
            Reason::SignerFailsDuties { failures, advice }
        } else {
            Reason::DutiesFailing { failures, advice }
        })
    }

    /// Returns the problem to report if recent committee duties failed because of other operators.
    fn peer_failures_problem(&self) -> Option<Reason> {
        let failures = self.failure_summary(self.results.failed_elsewhere, self.results.reason_elsewhere?);
        Some(if self.results.missing.is_empty() {
            Reason::DutiesHeldUp { failures }
        } else {
            Reason::OthersHoldUpDuties { failures, operators: self.results.missing.clone() }
        })
    }
}

#[cfg(test)]
mod tests {
    use health::Fitness::{Barred, Eligible, Impaired, Unable};
    use health::{Code, Report, Role, judge};
    use types::{OperatorId, Slot};

    use super::*;
    use crate::monitor::lag::CpuLag;
    use crate::monitor::results::DutyOutcomes;
    use crate::safety::clock_offset::ClockState;
    use crate::safety::freshness::RegistryAge;

    fn ready() -> Status {
        let registry_age = RegistryAge { seconds: Some(1), limit_seconds: 384, ..RegistryAge::default() };
        Status {
            duties_known: true,
            own_validators: 4,
            registry_age,
            slot_millis: 12_000,
            ..Status::default()
        }
    }

    fn report(status: &Status, peers: usize) -> Report {
        judge(status.readiness_problems(peers), Role::Operator)
    }

    fn failing(reason: FailureReason, slow: Option<Party>) -> Status {
        let slow = slow.map(|party| SlowDependency { party, millis: 1_500 });
        let results =
            DutyOutcomes { judged: 8, failed_here: 4, reason: Some(reason), slow, ..DutyOutcomes::default() };
        Status { results, ..ready() }
    }

    fn clock(ahead: i64) -> Status {
        Status { clock: ClockState { ahead_millis: Some(ahead), error_millis: 5, is_off: true }, ..ready() }
    }

    fn watching(watched: usize, is_unanswered: bool) -> Status {
        let status = DoppelgangerStatus {
            watched,
            after_start: watched,
            is_unanswered,
            ..DoppelgangerStatus::default()
        };
        Status { observation: Some(status), ..ready() }
    }

    #[test]
    fn each_cause_of_its_own_makes_the_node_not_ready_is_its_only_root_and_has_its_fitness() {
        use FailureReason::{NoAttestationData, NotDecided, OwnValueRefused, SignerFailed};
        assert_eq!(report(&ready(), 3), Report::default());
        let (refused, starved) =
            (Some("405".to_owned()), CpuLag { millis: 900, is_strained: true, is_starved: true });
        for (status, code, fitness) in [
            (failing(OwnValueRefused, None), Code::DutiesFailing, Impaired),
            (failing(NotDecided, None), Code::DutiesFailing, Impaired),
            (failing(NoAttestationData, None), Code::BeaconNodeFailsDuties, Impaired),
            (failing(SignerFailed, None), Code::SignerFailsDuties, Impaired),
            (failing(NoAttestationData, Some(Party::BeaconNode)), Code::BeaconNodeSlow, Impaired),
            (failing(NotDecided, Some(Party::RemoteSigner)), Code::SignerSlow, Impaired),
            (failing(NotDecided, Some(Party::Disk)), Code::DiskSlow, Impaired),
            (failing(NotDecided, Some(Party::Etcd)), Code::EtcdSlow, Impaired),
            (failing(NotDecided, Some(Party::Cpu)), Code::Overloaded, Impaired),
            (Status { lag: starved, ..failing(NotDecided, Some(Party::Cpu)) }, Code::Overloaded, Impaired),
            (
                Status { unknown_validators: 2, validators_failure: refused, ..ready() },
                Code::ValidatorsUnknown,
                Unable,
            ),
            (Status { unknown_duties: Some("proposer"), ..ready() }, Code::DutiesRefused, Impaired),
            (
                Status { unknown_duties: Some("attester"), duties_known: false, ..ready() },
                Code::DutiesRefused,
                Unable,
            ),
            (Status { duties_known: false, ..ready() }, Code::DutiesUnknown, Unable),
            (Status { blocked_shares: 2, ..ready() }, Code::WatermarksAhead, Impaired),
            (Status { blocked_shares: 3, ..ready() }, Code::WatermarksAhead, Unable),
            (Status { blocked_shares: 2, open_sources: 2, ..ready() }, Code::JustifiedEpochUnknown, Impaired),
            (Status { sits_out: true, ..ready() }, Code::SittingOut, Eligible),
            (Status { waiting_shares: 1, ..ready() }, Code::SharesWaiting, Impaired),
            (Status { history_failure: Some("full".to_owned()), ..ready() }, Code::HistoryFailed, Unable),
            (Status { stopped_shares: 1, ..ready() }, Code::HistoryFailed, Unable),
            (watching(1, false), Code::DoppelgangerCheck, Impaired),
            (watching(4, false), Code::DoppelgangerCheck, Unable),
            (watching(4, true), Code::LivenessUnknown, Unable),
            (Status { chain_ahead: Some(Slot(78)), ..clock(-30_000) }, Code::ClockOff, Unable),
            (clock(12_001), Code::ClockOff, Barred),
            (Status { chain_ahead: Some(Slot(78)), ..ready() }, Code::ClockBehindChain, Unable),
            (Status { committee_ahead: Some(Slot(78)), ..ready() }, Code::ClockBehindCommittee, Eligible),
            (
                Status { silent_until: Some(Slot(77)), searches_in_vain: true, ..ready() },
                Code::SilentUntil,
                Unable,
            ),
            (Status { searches_in_vain: true, ..ready() }, Code::DuplicateCheckInconclusive, Unable),
            (Status { registry_age: RegistryAge::default(), ..ready() }, Code::RegistryTooOld, Unable),
        ] {
            let report = report(&status, 3);
            let roots = report.causes.iter().filter(|cause| cause.explained_by.is_none());
            let roots: Vec<_> = roots.map(|cause| cause.code).collect();
            assert_eq!(
                (report.is_ready(), roots, report.fitness()),
                (false, vec![code], fitness),
                "{report:?}"
            );
        }
    }

    #[test]
    fn neither_the_first_validator_nor_the_end_of_a_search_is_an_alarm() {
        let first = Status { was_just_idle: true, has_worked: true, duties_known: false, ..ready() };
        for searching in [None, Some(0)] {
            assert!(report(&Status { searching, ..first.clone() }, 0).is_ready());
        }
        let alone = Status { searches_in_vain: true, ..first };
        assert!(report(&alone, 0).is_ready());
        assert!(report(&Status { was_just_idle: false, ..alone }, 0).has(Code::NoPeers));
        let searched = Status { has_just_searched: true, has_worked: true, ..ready() };
        assert_eq!(report(&searched, 0).causes[0].code, Code::SeekingPeers);
    }

    #[test]
    fn duties_that_reach_no_block_are_a_cause_that_leaves_the_node_ready() {
        let validators = vec![types::ValidatorIndex(7)];
        let seat = RoleInclusion {
            role: journal::DutyRole::SyncCommittee,
            included: 0,
            missed: 9,
            lost_payloads: Vec::new(),
            unchecked: 0,
            validators,
            is_unconfirmed: true,
        };
        let report = report(&Status { inclusion: [seat].into(), ..ready() }, 3);
        assert!(report.is_ready() && report.has(Code::DutiesNotIncluded), "{report:?}");
    }

    #[test]
    fn peers_are_needed_for_validators_and_count_while_the_node_searches() {
        assert!(report(&ready(), 0).has(Code::NoPeers));
        assert!(report(&Status { own_validators: 0, ..ready() }, 0).is_ready());
        let searching = |peers| report(&Status { searching: Some(peers), ..ready() }, 0);
        assert_eq!(searching(0).causes[0].code, Code::SeekingPeers);
        let cut_off = report(&Status { searching: Some(0), has_worked: true, ..ready() }, 0);
        assert_eq!(cut_off.causes[0].code, Code::NoPeers, "a node that has lost its peers searches anew");
        assert!(
            report(&Status { searching: Some(0), searches_in_vain: true, ..ready() }, 0).has(Code::NoPeers)
        );
        assert!(searching(1).is_ready() && searching(1).has(Code::DuplicateCheck));
    }

    #[test]
    fn what_other_operators_or_owners_cause_is_a_note() {
        let failures_by_others_reason = |missing| {
            let results = DutyOutcomes {
                reason_elsewhere: Some(FailureReason::NoProposal),
                missing,
                ..DutyOutcomes::default()
            };
            Status { results, ..ready() }
        };
        for (status, code) in [
            (failures_by_others_reason(vec![OperatorId(3)]), Code::OthersHoldUpDuties),
            (failures_by_others_reason(Vec::new()), Code::DutiesHeldUp),
            (Status { watched_newcomers: 3, ..watching(3, false) }, Code::DoppelgangerNewcomers),
            (Status { watched_newcomers: 3, ..watching(3, true) }, Code::NewcomersLivenessUnknown),
            (Status { held_after_moves: 1, ..ready() }, Code::MovedValidatorsWait),
            (clock(200), Code::ClockDrifting),
        ] {
            let report = report(&status, 3);
            assert_eq!((report.is_ready(), report.causes[0].code, report.fitness()), (true, code, Eligible));
        }
    }
}
