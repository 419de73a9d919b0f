//! The ledger's sums for the metrics: how duties ended, and how long their steps took.
//!
//! Labels come from closed sets only: roles, outcomes, reasons, warnings, stations, and rounds up to the last
//! one that any role has.

use std::collections::BTreeMap;
use std::time::Duration;

use types::timings::Timings;
use types::{Round, RunnerRole};

use crate::record::{DutyRecord, DutyRole, Outcome};

/// Highest round with its own label; later rounds are counted under it.
const LAST_ROUND: u64 = 16;

/// A phase of a duty that is timed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Interval {
    /// From the start to a quorum of partial signatures before consensus.
    PreConsensus,
    /// From the start of consensus to the decision.
    Consensus,
    /// From the decision to a quorum of partial signatures.
    PostConsensus,
    /// From the start to the accepted submission.
    Duty,
    /// From the start of consensus to the proposal.
    Proposal,
    /// From the proposal to a quorum of prepares.
    Prepare,
    /// From there to the decision.
    Commit,
}

impl Interval {
    /// All intervals.
    pub const ALL: [Self; 7] = [
        Self::PreConsensus,
        Self::Consensus,
        Self::PostConsensus,
        Self::Duty,
        Self::Proposal,
        Self::Prepare,
        Self::Commit,
    ];

    /// The duration in microseconds; `None` if unfinished.
    #[must_use]
    pub fn of(self, record: &DutyRecord) -> Option<u64> {
        let micros = &record.micros;
        let begun = micros.pre_quorum.or(micros.start);
        let (from, to) = match self {
            Self::PreConsensus => (micros.start, micros.pre_quorum),
            Self::Consensus => (begun, micros.decided),
            Self::PostConsensus => (micros.decided, micros.post_quorum),
            Self::Duty => (micros.start, micros.submitted),
            Self::Proposal => (begun, micros.proposal),
            Self::Prepare => (micros.proposal, record.prepared_at()),
            Self::Commit => (record.prepared_at(), micros.decided),
        };
        Some(to?.saturating_sub(from?))
    }
}

types::named_enum! {
    /// A milestone of a duty whose time in the slot is measured; the label `station` of the metrics.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
    pub enum Station {
        /// The duty was scheduled.
        Scheduled => "scheduled",
        /// The duty was started.
        Start => "start",
        /// Our data was ready.
        Data => "data",
        /// A proposal was accepted.
        Proposal => "proposal",
        /// The committee decided.
        Decided => "decided",
        /// A post-consensus quorum was reached.
        PostQuorum => "post_quorum",
        /// The signed object was sent to the beacon nodes.
        Sent => "sent",
        /// A beacon node took the signed object. For a builder's block that includes the relay's time.
        Submitted => "submitted",
    }
}

impl Station {
    /// When the duty reached this step, in microseconds since the slot began.
    #[must_use]
    pub const fn of(self, record: &DutyRecord) -> Option<u64> {
        let micros = &record.micros;
        match self {
            Self::Scheduled => micros.scheduled,
            Self::Start => micros.start,
            Self::Data => micros.data,
            Self::Proposal => micros.proposal,
            Self::Decided => micros.decided,
            Self::PostQuorum => micros.post_quorum,
            Self::Sent => micros.submit_start,
            Self::Submitted => micros.submitted,
        }
    }
}

/// How a duty ended.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct End {
    /// Duty role.
    pub role: DutyRole,
    /// Its outcome.
    pub outcome: &'static str,
    /// Why it failed; empty if it did not.
    pub reason: String,
    /// Whether it failed in a committee that was dead or acknowledged.
    pub in_dead_committee: bool,
}

/// Duty statistics since startup.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Figures {
    /// Duties that ended.
    pub ended: BTreeMap<End, u64>,
    /// Duties that were seen in a block.
    pub included: BTreeMap<DutyRole, u64>,
    /// Warnings, by their names.
    pub warned: BTreeMap<(DutyRole, String), u64>,
    /// Durations of duty phases, once per runner: by phase, runner role and deciding round.
    pub intervals: BTreeMap<(Interval, RunnerRole, u64), Timings>,
    /// Time into the slot of each step, once per runner.
    pub stations: BTreeMap<(Station, RunnerRole), Timings>,
}

impl Figures {
    /// Counts a record that has ended.
    pub fn end(&mut self, record: &DutyRecord) {
        self.end_in(record, false);
    }

    /// Like `end`, noting a dead committee.
    pub fn end_in(&mut self, record: &DutyRecord, is_committee_dead: bool) {
        let in_dead_committee = is_committee_dead && record.outcome == Outcome::Failed;
        let reason = record.reason.clone().filter(|_| record.outcome == Outcome::Failed);
        let end = End {
            role: record.role,
            outcome: record.outcome.name(),
            reason: reason.unwrap_or_default(),
            in_dead_committee,
        };
        count(&mut self.ended, end);
    }

    /// Counts a record that was seen in a block.
    pub fn include(&mut self, role: DutyRole) {
        count(&mut self.included, role);
    }

    /// Counts a warning.
    pub fn warn(&mut self, role: DutyRole, warning: &str) {
        count(&mut self.warned, (role, warning.to_owned()));
    }

    /// Records a runner's timings, from one of its records.
    pub fn measure(&mut self, runner: RunnerRole, record: &DutyRecord) {
        let round = record.round.map_or(1, Round::get).min(LAST_ROUND);
        for interval in Interval::ALL {
            if let Some(micros) = interval.of(record) {
                self.intervals
                    .entry((interval, runner, round))
                    .or_default()
                    .observe(Duration::from_micros(micros));
            }
        }
        for station in Station::ALL {
            if let Some(micros) = station.of(record) {
                self.stations.entry((station, runner)).or_default().observe(Duration::from_micros(micros));
            }
        }
    }
}

fn count<K: Ord>(counts: &mut BTreeMap<K, u64>, key: K) {
    let count = counts.entry(key).or_default();
    *count = count.saturating_add(1);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::steps::Micros;
    use types::{
        BeaconRole, CommitteeId, CommitteeIndex, Epoch, OperatorId, PublicKeyBytes, Slot, ValidatorDuty,
        ValidatorIndex,
    };

    fn record() -> DutyRecord {
        let duty = ValidatorDuty::without_committee(
            BeaconRole::Attester,
            PublicKeyBytes([2; 48]),
            ValidatorIndex(7),
            Slot(9),
        );
        let duty = ValidatorDuty { committee_index: CommitteeIndex(1), ..duty };
        let mut record = DutyRecord::open(Epoch(1), CommitteeId([3; 32]), &duty).unwrap();
        record.operators = [1, 2, 3, 4].map(OperatorId).to_vec();
        record
    }

    #[test]
    fn stretches_lie_between_stations() {
        let mut record = record();
        record.round = Some(Round(2));
        record.micros = Micros {
            start: Some(1_000_000),
            proposal: Some(1_010_000),
            decided: Some(1_050_000),
            post_quorum: Some(1_070_000),
            submitted: Some(1_100_000),
            ..Micros::default()
        };
        record.heard.prepares =
            [(OperatorId(1), 1_011_000), (OperatorId(2), 1_015_000), (OperatorId(3), 1_020_000)].into();
        let micros = |interval: Interval| interval.of(&record);
        assert_eq!(micros(Interval::PreConsensus), None);
        assert_eq!(micros(Interval::Consensus), Some(50_000));
        assert_eq!(micros(Interval::PostConsensus), Some(20_000));
        assert_eq!(micros(Interval::Duty), Some(100_000));
        assert_eq!(micros(Interval::Proposal), Some(10_000));
        assert_eq!(micros(Interval::Prepare), Some(10_000));
        assert_eq!(micros(Interval::Commit), Some(30_000));
        let mut figures = Figures::default();
        figures.measure(RunnerRole::Committee, &record);
        let duty = &figures.intervals[&(Interval::Duty, RunnerRole::Committee, 2)];
        assert_eq!(
            (duty.count(), duty.sum_micros, duty.counts[7]),
            (1, 100_000, 1),
            "a bound is of its bucket"
        );
        assert_eq!(figures.stations[&(Station::Start, RunnerRole::Committee)].counts[11], 1);
        record.round = Some(Round(u64::MAX));
        figures.measure(RunnerRole::Committee, &record);
        assert_eq!(figures.intervals[&(Interval::Duty, RunnerRole::Committee, LAST_ROUND)].count(), 1);
    }

    #[test]
    fn ends_are_counted_by_role_outcome_and_reason() {
        let (mut figures, mut record) = (Figures::default(), record());
        record.outcome = Outcome::Submitted;
        figures.end(&record);
        figures.end(&record);
        record.outcome = Outcome::Failed;
        record.reason = Some("not_decided".to_owned());
        figures.end(&record);
        let of = |outcome, reason: &str| End {
            role: DutyRole::Attester,
            outcome,
            reason: reason.to_owned(),
            in_dead_committee: false,
        };
        assert_eq!(figures.ended, [(of("failed", "not_decided"), 1), (of("submitted", ""), 2)].into());
    }
}
