//! Tracks whether the latest committee duties succeeded. Readiness uses these outcomes, so that it also
//! reflects failures whose cause no specific check detects.
//!
//! A committee duty is the attestations and sync committee messages of one committee in one slot. It counts
//! as failed for this node if it is not submitted when the next slot's duty is due, or if this node took no
//! part in it. The duty ledger would know that only an epoch later. Blocks are too rare to show the current
//! state, and aggregates are the first duties that an overloaded node drops.
//!
//! **Bound**: the last [`KEPT_SLOTS`] slots with committee duties, with one entry for each of our committees.

use std::collections::{BTreeMap, BTreeSet};

use duty::FailureReason;
use journal::Party;
use parking_lot::Mutex;
use types::{CommitteeId, OperatorId, Slot};

use crate::monitor::slowness::SlowDependency;

/// Number of slots with committee duties whose outcomes are kept.
const KEPT_SLOTS: usize = 8;
/// The readiness check reports failing duties only if they failed in at least this many slots. A single
/// failure may be a coincidence.
const MIN_FAILED_SLOTS: usize = 2;
/// The readiness check reports failing duties only if at least one in this many recent duties failed.
const FAILURE_RATE_DIVISOR: u64 = 4;
/// Number of slots for which a failed duty still counts as recent in the readiness check, even if later
/// duties succeed.
const RECENT_SLOTS: u64 = 4;

/// Why a committee duty failed, and who is responsible.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct DutyFailure {
    pub reason: FailureReason,
    /// Whether this node caused the failure.
    pub is_own: bool,
    /// The operators whose messages were missing.
    pub missing: Vec<OperatorId>,
    /// Set to the committee's fault tolerance f if our beacon nodes rejected the head block that the QBFT
    /// leader proposed. If that happens with more than f leaders, one was honest, so our beacon nodes are to
    /// blame.
    pub tolerated_leaders: Option<usize>,
    /// The slow dependency (beacon node, remote signer, disk, etcd or CPU) that explains a failure of this
    /// node.
    pub slow: Option<SlowDependency>,
}

impl DutyFailure {
    /// Creates the record of a duty failure that is this node's own fault.
    pub(crate) const fn own_fault(reason: FailureReason) -> Self {
        Self { reason, is_own: true, missing: Vec::new(), tolerated_leaders: None, slow: None }
    }
}

/// A summary of how many of this node's latest committee duties failed, and why.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DutyOutcomes {
    /// Number of committee duties evaluated: those of the last eight slots that had such a duty.
    pub judged: u64,
    /// Number of recent committee duties that failed or were late because of this node.
    pub failed_here: u64,
    /// Number of recent committee duties that failed or were late because of other operators.
    pub failed_elsewhere: u64,
    /// The most common reason for the duty failures that this node caused. Set only if they are frequent and
    /// recent enough to make the node unready.
    pub reason: Option<FailureReason>,
    /// The dependency (such as the disk) that was slow in at least half of the failures that this node
    /// caused, with its latest measured time. Set only if `reason` is.
    pub slow: Option<SlowDependency>,
    /// The most common reason of the failures that other operators caused, if they are frequent and recent.
    pub reason_elsewhere: Option<FailureReason>,
    /// The operators whose messages were missing in the failures that other operators caused.
    pub missing: Vec<OperatorId>,
    /// The slot of the latest failed duty, regardless of who caused it.
    pub last_failed: Slot,
}

impl DutyOutcomes {
    /// Returns `true` if duties are failing because of this node.
    #[must_use]
    pub const fn is_failing(&self) -> bool {
        self.reason.is_some()
    }
}

type Outcomes = BTreeMap<Slot, BTreeMap<CommitteeId, Option<DutyFailure>>>;

/// Collects the outcomes of the latest committee duties.
#[derive(Debug, Default)]
pub(crate) struct OutcomeTracker(Mutex<Outcomes>);

impl OutcomeTracker {
    /// Records the outcome of a committee duty; `None` is success. A failure stays recorded even if the duty
    /// is submitted later. A failure caused by this node replaces one caused by other operators.
    pub(crate) fn record(&self, slot: Slot, committee: CommitteeId, failure: Option<DutyFailure>) {
        let mut all = self.0.lock();
        let outcome = all.entry(slot).or_default().entry(committee).or_default();
        let weight = |failure: &Option<DutyFailure>| failure.as_ref().map(|failure| failure.is_own);
        if weight(&failure) > weight(outcome) {
            *outcome = failure;
        }
        while all.len() > KEPT_SLOTS {
            all.pop_first();
        }
    }

    /// Drops all but the most recent duty outcomes; called while this node is on standby. A standby node
    /// performs no duties, so old failures would otherwise keep it unready and unable to take over.
    pub(crate) fn prune_while_standby(&self, now: Slot) {
        self.0.lock().retain(|slot, _| slot.saturating_add(RECENT_SLOTS) >= now);
    }

    /// Summarises the recent duty outcomes as of slot `now`. Outcomes older than two epochs are dropped: an
    /// active validator attests in every epoch, so they no longer reflect the node's state.
    pub(crate) fn summarise(&self, now: Slot, slots_per_epoch: u64) -> DutyOutcomes {
        let mut all = self.0.lock();
        // Outcomes for future slots were recorded before the clock was set back, and are dropped too.
        all.retain(|slot, _| (now.saturating_sub(slots_per_epoch.saturating_mul(2))..=now).contains(slot));
        let judged = count_as_u64(all.values().flat_map(BTreeMap::values));
        let failures = |are_own: bool| {
            let duties = all.iter().flat_map(|(slot, duties)| duties.iter().map(move |duty| (*slot, duty)));
            let failures =
                duties.filter_map(|(slot, (committee, failure))| Some((slot, committee, failure.as_ref()?)));
            let wanted =
                failures.filter(|(_, committee, failure)| is_our_fault(&all, committee, failure) == are_own);
            wanted.map(|(slot, _, failure)| (slot, failure)).collect::<Vec<_>>()
        };
        let reason = |failures: &[(Slot, &DutyFailure)]| {
            let slots: BTreeSet<_> = failures.iter().map(|(slot, _)| *slot).collect();
            let last = *slots.last()?;
            let is_recent = last.saturating_add(RECENT_SLOTS) >= now || all.keys().next_back() == Some(&last);
            let are_many = slots.len() >= MIN_FAILED_SLOTS
                && count_as_u64(failures.iter()).saturating_mul(FAILURE_RATE_DIVISOR) >= judged;
            (is_recent && are_many).then(|| most_common_reason(failures)).flatten()
        };
        let here = failures(true);
        let elsewhere = failures(false);
        let missing: BTreeSet<_> =
            elsewhere.iter().flat_map(|(_, failure)| &failure.missing).copied().collect();
        DutyOutcomes {
            judged,
            failed_here: count_as_u64(here.iter()),
            failed_elsewhere: count_as_u64(elsewhere.iter()),
            reason: reason(&here),
            slow: reason(&here).and_then(|_| most_often_slow_dependency(&here)),
            reason_elsewhere: reason(&elsewhere),
            missing: missing.into_iter().collect(),
            last_failed: here.iter().chain(&elsewhere).map(|(slot, _)| *slot).max().unwrap_or_default(),
        }
    }
}

/// Returns `true` if this node is responsible for a failed committee duty, taking the other recent outcomes
/// into account.
fn is_our_fault(all: &Outcomes, committee: &CommitteeId, failure: &DutyFailure) -> bool {
    let Some(tolerated) = failure.tolerated_leaders else { return failure.is_own };
    let others = all.values().filter_map(|duties| duties.get(committee)?.as_ref());
    let leaders: BTreeSet<_> =
        others.filter(|other| other.tolerated_leaders.is_some()).flat_map(|other| &other.missing).collect();
    // Our beacon nodes rejected the head block in a QBFT leader's proposal. If that happened with more than f
    // different leaders, one of them was honest, so our beacon nodes are at fault. Blame them too if every
    // recent duty failed, since the few duties that we remember may not include f + 1 leaders of one
    // committee.
    leaders.len() > tolerated
        || (all.len() >= MIN_FAILED_SLOTS && all.values().flat_map(BTreeMap::values).all(Option::is_some))
}

fn count_as_u64<T>(all: impl Iterator<Item = T>) -> u64 {
    u64::try_from(all.count()).unwrap_or(u64::MAX)
}

/// Returns the dependency (such as the disk) that was slow in at least half of these failed duties, with its
/// latest measured time.
fn most_often_slow_dependency(failures: &[(Slot, &DutyFailure)]) -> Option<SlowDependency> {
    let of = |party| {
        failures.iter().filter_map(|(_, failure)| failure.slow).filter(move |slow| slow.party == party)
    };
    let party = Party::ALL.into_iter().max_by_key(|party| of(*party).count())?;
    of(party).next_back().filter(|_| of(party).count().saturating_mul(2) >= failures.len())
}

/// Returns the failure reason that occurs most often among these failed duties.
fn most_common_reason(failures: &[(Slot, &DutyFailure)]) -> Option<FailureReason> {
    let times =
        |reason: &FailureReason| failures.iter().filter(|(_, failure)| failure.reason == *reason).count();
    FailureReason::ALL.into_iter().max_by_key(times)
}

#[cfg(test)]
mod tests {
    use super::*;
    use FailureReason::{NoAttestationData, NotDecided, OwnValueRefused};

    const COMMITTEE: CommitteeId = CommitteeId([1; 32]);

    fn watch(verdicts: impl IntoIterator<Item = (u64, Option<FailureReason>)>) -> OutcomeTracker {
        let watch = OutcomeTracker::default();
        for (slot, reason) in verdicts {
            let failure = reason.map(|reason| DutyFailure {
                reason,
                is_own: reason.is_own_fault(),
                missing: vec![OperatorId(3)],
                tolerated_leaders: None,
                slow: None,
            });
            watch.record(Slot(slot), COMMITTEE, failure);
        }
        watch
    }

    #[test]
    fn one_failure_is_bad_luck_and_two_are_not() {
        let watch = watch((100..108).map(|slot| (slot, (slot == 107).then_some(OwnValueRefused))));
        assert!(!watch.summarise(Slot(108), 32).is_failing());
        watch.record(Slot(108), COMMITTEE, Some(DutyFailure::own_fault(OwnValueRefused)));
        watch.record(Slot(109), COMMITTEE, Some(DutyFailure::own_fault(NoAttestationData)));
        let results = watch.summarise(Slot(110), 32);
        assert_eq!((results.judged, results.failed_here, results.reason), (8, 3, Some(OwnValueRefused)));
    }

    #[test]
    fn a_party_is_called_slow_if_it_was_in_half_of_the_failures() {
        let slow = |millis| Some(SlowDependency { party: Party::Disk, millis });
        let watch = watch((100..103).map(|slot| (slot, Some(OwnValueRefused))));
        for (slot, millis, named) in [(103, 1_500, None), (104, 1_600, None), (105, 1_700, slow(1_700))] {
            watch.record(
                Slot(slot),
                COMMITTEE,
                Some(DutyFailure { slow: slow(millis), ..DutyFailure::own_fault(NotDecided) }),
            );
            assert_eq!(watch.summarise(Slot(slot), 32).slow, named);
        }
    }

    #[test]
    fn the_party_that_was_slow_most_often_is_named_and_not_the_latest() {
        let watch = watch([]);
        for (slot, party) in (100..).zip([Party::Disk, Party::Disk, Party::Disk, Party::Cpu]) {
            let slow = Some(SlowDependency { party, millis: 1_500 });
            watch.record(
                Slot(slot),
                COMMITTEE,
                Some(DutyFailure { slow, ..DutyFailure::own_fault(NotDecided) }),
            );
        }
        assert_eq!(watch.summarise(Slot(103), 32).slow.unwrap().party, Party::Disk);
    }

    #[test]
    fn duties_that_go_well_end_it() {
        let watch = watch((100..112).map(|slot| (slot, (slot < 108).then_some(OwnValueRefused))));
        assert!(watch.summarise(Slot(111), 32).is_failing());
        assert!(!watch.summarise(Slot(112), 32).is_failing());
    }

    #[test]
    fn with_one_validator_the_last_word_holds_until_its_next_duty() {
        let watch = watch([(100, Some(OwnValueRefused)), (130, Some(OwnValueRefused))]);
        assert!(watch.summarise(Slot(160), 32).is_failing());
        watch.record(Slot(161), COMMITTEE, None);
        assert!(!watch.summarise(Slot(161), 32).is_failing());
    }

    #[test]
    fn a_machine_that_stands_by_is_soon_eligible_again() {
        let watch = watch([(100, Some(OwnValueRefused)), (101, Some(OwnValueRefused))]);
        watch.prune_while_standby(Slot(104));
        assert!(watch.summarise(Slot(104), 32).is_failing());
        watch.prune_while_standby(Slot(105));
        assert!(!watch.summarise(Slot(105), 32).is_failing());
    }

    #[test]
    fn failures_of_others_are_named_and_leave_the_node_ready() {
        let results = watch((100..108).map(|slot| (slot, Some(NotDecided)))).summarise(Slot(109), 32);
        assert!(!results.is_failing());
        assert_eq!((results.reason_elsewhere, results.missing), (Some(NotDecided), vec![OperatorId(3)]));
    }

    #[test]
    fn one_leader_with_a_head_that_nobody_has_is_named_and_all_leaders_are_not() {
        let led_by = |leader| DutyFailure {
            reason: FailureReason::SubmissionRefused,
            is_own: false,
            missing: vec![OperatorId(leader)],
            tolerated_leaders: Some(1),
            slow: None,
        };
        let watch = watch((100..108).map(|slot| (slot, None)));
        [103, 107].into_iter().for_each(|slot| watch.record(Slot(slot), COMMITTEE, Some(led_by(4))));
        let results = watch.summarise(Slot(108), 32);
        assert_eq!((results.is_failing(), results.missing), (false, vec![OperatorId(4)]));
        watch.record(Slot(106), COMMITTEE, Some(led_by(3)));
        assert!(watch.summarise(Slot(108), 32).is_failing());
    }

    #[test]
    fn a_node_whose_every_duty_is_refused_blames_no_leader() {
        let watch = OutcomeTracker::default();
        let failure = DutyFailure {
            reason: FailureReason::SubmissionRefused,
            is_own: false,
            missing: vec![OperatorId(4)],
            tolerated_leaders: Some(1),
            slow: None,
        };
        [100, 132].into_iter().for_each(|slot| watch.record(Slot(slot), COMMITTEE, Some(failure.clone())));
        let results = watch.summarise(Slot(140), 32);
        assert_eq!((results.is_failing(), results.failed_elsewhere), (true, 0));
        watch.record(Slot(131), CommitteeId([2; 32]), None);
        assert!(!watch.summarise(Slot(140), 32).is_failing(), "the beacon nodes take other duties");
    }

    #[test]
    fn a_duty_that_the_others_complete_without_this_node_has_failed_here() {
        let watch =
            watch([100, 101].into_iter().flat_map(|slot| [(slot, Some(OwnValueRefused)), (slot, None)]));
        assert!(watch.summarise(Slot(102), 32).is_failing());
    }

    #[test]
    fn verdicts_of_a_clock_that_was_ahead_hide_nothing() {
        let watch = watch((400..408).map(|slot| (slot, None)));
        assert_eq!(watch.summarise(Slot(100), 32).judged, 0);
        [100, 101].into_iter().for_each(|slot| {
            watch.record(Slot(slot), COMMITTEE, Some(DutyFailure::own_fault(OwnValueRefused)));
        });
        assert!(watch.summarise(Slot(102), 32).is_failing());
    }
}
