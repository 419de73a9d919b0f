//! `GET /v1/committees`: each committee's health, and its operators' participation and delay.

mod metrics;

use std::collections::{BTreeMap, BTreeSet};

use health::committee::{self as judged, State};
use journal::{DutyRecord, Heard, Outcome};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::failure::FailureReason;
use types::{CommitteeId, Open, OperatorId, Slot, Thresholds, ValidatorIndex};

pub(crate) use self::metrics::register;

/// Statistics window: two epochs.
pub(crate) const SLOTS: u64 = 64;

/// `GET /v1/committees`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Committees {
    /// The first slot covered.
    pub from_slot: u64,
    /// The last slot covered.
    pub to_slot: u64,
    /// Committees with an active validator, or with duties in these slots, sorted by id.
    pub committees: Vec<Committee>,
}

/// One committee.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Committee {
    /// The committee id, 0x-hex.
    pub committee_id: String,
    /// `working`, `needs_everyone`, `no_quorum`, `never_decides`, `not_heard` (this node may be the deaf
    /// one), `unknown` (too few duties so far) or `idle` (no active validator).
    pub state: Open<State>,
    /// The state in a few words.
    pub summary: String,
    /// Operators that take part beyond the quorum, below 0 without one; null if that is not known.
    pub spare: Option<i64>,
    /// The operators that have sent nothing about the last two attestations, and nothing for 8 slots.
    pub silent: Vec<u64>,
    /// The slot since which this node has done no duty in the committee; null unless it fails.
    pub since_slot: Option<u64>,
    /// Whether `committees.acknowledged` names the committee.
    pub acknowledged: bool,
    /// The owners of the committee's validators, 0x-hex; the one with the most is the first.
    pub owners: Vec<String>,
    /// The committee's validators on the contract.
    pub registered_validators: u32,
    /// The committee's validators that had duties.
    pub validators: usize,
    /// The number of operators that a duty needs.
    pub quorum: u64,
    /// `quorum` plus `spare`. Counts all operators while that is not known.
    pub taking_part: u64,
    /// The operators, in committee order.
    pub operators: Vec<Member>,
}

/// One operator of a committee.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Member {
    /// The operator id.
    pub operator: u64,
    /// Whether the operator is this node.
    pub own: bool,
    /// Finished duties in which every operator is expected to send a message.
    pub duties: u64,
    /// Duties in which a message from the operator was seen.
    pub took_part: u64,
    /// Invalid partial signatures from the operator.
    pub bad_signatures: u64,
    /// The last slot with a message from the operator.
    pub last_slot: Option<u64>,
    /// The operator's median delay behind the fastest operator, in milliseconds.
    pub lateness_ms: Option<u64>,
}

#[derive(Default)]
struct MemberTally {
    duties: u64,
    took_part: u64,
    bad_signatures: u64,
    last_slot: Option<Slot>,
    lateness_micros: Vec<u64>,
}

#[derive(Default)]
struct CommitteeTally {
    members: Vec<OperatorId>,
    own: Option<OperatorId>,
    validators: BTreeSet<ValidatorIndex>,
    by_member: BTreeMap<OperatorId, MemberTally>,
}

impl Committees {
    /// Adds the current health verdicts, including committees that have a verdict but no duties.
    pub(crate) fn with_health(&self, verdicts: &judged::Committees, own: Option<u64>) -> Self {
        let mut all: BTreeMap<_, _> =
            self.committees.iter().map(|one| (one.committee_id.clone(), one.clone())).collect();
        for verdict in verdicts.iter() {
            let id = verdict.id.to_string();
            if verdict.health.state != State::Idle || all.contains_key(&id) {
                all.entry(id)
                    .or_insert_with(|| Committee::without_duties(verdict, own))
                    .apply_verdict(verdict);
            }
        }
        Self { committees: all.into_values().collect(), ..*self }
    }
}

impl Committee {
    /// The health state. One that this version lacks is not known.
    #[must_use]
    pub fn health(&self) -> State {
        self.state.known().unwrap_or_default()
    }

    /// Whether acknowledged as dead, and not seen working since.
    #[must_use]
    pub fn is_excused(&self) -> bool {
        self.acknowledged && !self.health().works()
    }

    /// The operators that took part in under `percent` of the duties. Empty if the rest are not a quorum:
    /// then the committee had an outage, or this node missed messages, and the counts do not show the cause.
    #[must_use]
    pub fn unreliable(&self, percent: u64) -> Vec<&Member> {
        let is_weak = |one: &&Member| one.took_part.saturating_mul(100) < one.duties.saturating_mul(percent);
        let weak: Vec<_> = self.operators.iter().filter(is_weak).collect();
        let others = self.operators.len().saturating_sub(weak.len());
        if crate::series::count(others) >= self.quorum { weak } else { Vec::new() }
    }

    /// A committee known only by its operators.
    fn of(id: CommitteeId, operators: Vec<Member>) -> Self {
        let health = judged::Health::default();
        Self {
            committee_id: id.to_string(),
            state: health.state.into(),
            summary: health.to_string(),
            quorum: Thresholds::of_size(operators.len()).quorum(),
            taking_part: crate::series::count(operators.len()),
            operators,
            ..Self::default()
        }
    }

    fn without_duties(verdict: &judged::Committee, own: Option<u64>) -> Self {
        let member =
            |id: &OperatorId| Member { operator: id.get(), own: own == Some(id.get()), ..Member::default() };
        Self::of(verdict.id, verdict.operators.iter().map(member).collect())
    }

    fn apply_verdict(&mut self, verdict: &judged::Committee) {
        let health = &verdict.health;
        self.state = health.state.into();
        self.summary = health.to_string();
        self.spare = health.spare;
        self.silent = health.silent.keys().map(|operator| operator.get()).collect();
        self.since_slot = health.state.is_failing().then_some(health.since.get());
        self.acknowledged = verdict.is_acknowledged;
        self.owners = verdict.owners.iter().map(|owner| format!("{owner:#x}")).collect();
        self.registered_validators = verdict.validators;
        if let Some(spare) = health.spare {
            self.taking_part = self.quorum.saturating_add_signed(spare);
        }
    }
}

/// Participation counts by committee, summed over duty records. A committee duty has one record per
/// validator, each with the same operator data.
#[derive(Default)]
pub(crate) struct ParticipationCounts(BTreeMap<CommitteeId, CommitteeTally>);

fn add(count: &mut u64, one: bool) {
    *count = count.saturating_add(u64::from(one));
}

impl ParticipationCounts {
    /// Adds a duty, in which its operators were `heard` at these times.
    pub(crate) fn add_record(&mut self, record: &DutyRecord, heard: &Heard) {
        if record.operators.is_empty() {
            return;
        }
        let committee = self.0.entry(record.committee_id).or_default();
        committee.members.clone_from(&record.operators);
        committee.own = record.own_operator;
        committee.validators.insert(record.validator_index);
        let first = record.operators.iter().filter_map(|member| time_heard(heard, *member)).min();
        // Count only finished duties with work to do, and skip those in which an operator did not even
        // hear itself: it was not listening. An observer sends nothing, so for it a failed duty without
        // messages is one that nobody took part in.
        let is_deserted = record.own_operator.is_none()
            && record.reason.is_some()
            && record.failure() != Some(FailureReason::NodeStopped);
        let counts = matches!(record.outcome, Outcome::Submitted | Outcome::Failed)
            && (is_deserted || first.is_some());
        for member in &record.operators {
            let tally = committee.by_member.entry(*member).or_default();
            add(&mut tally.bad_signatures, record.bad_partial_signatures.contains(member));
            let time = time_heard(heard, *member);
            if time.is_some() {
                tally.last_slot = tally.last_slot.max(Some(record.slot));
            }
            if !counts {
                continue;
            }
            add(&mut tally.duties, true);
            add(&mut tally.took_part, time.is_some());
            tally.lateness_micros.extend(time.zip(first).map(|(time, first)| time.saturating_sub(first)));
        }
    }

    pub(crate) fn summarize(self, from: Slot, to: Slot) -> Committees {
        let committees = self.0.into_iter().map(|(id, committee)| committee.summarize(id)).collect();
        Committees { from_slot: from.get(), to_slot: to.get(), committees }
    }
}

/// When an operator was heard in a duty: by its post-consensus signature, or else its consensus message or
/// its pre-consensus signature.
fn time_heard(heard: &Heard, operator: OperatorId) -> Option<u64> {
    let steps =
        [&heard.post_signatures, &heard.commits, &heard.prepares, &heard.proposals, &heard.pre_signatures];
    steps.into_iter().find_map(|times| times.get(&operator).copied())
}

impl CommitteeTally {
    fn summarize(mut self, id: CommitteeId) -> Committee {
        let own = self.own;
        let operators = self.members.iter().map(|operator| {
            let mut tally = self.by_member.remove(operator).unwrap_or_default();
            Member {
                operator: operator.get(),
                own: own == Some(*operator),
                duties: tally.duties,
                took_part: tally.took_part,
                bad_signatures: tally.bad_signatures,
                last_slot: tally.last_slot.map(Slot::get),
                lateness_ms: median(&mut tally.lateness_micros).map(|micros| micros / 1_000),
            }
        });
        let operators = operators.collect();
        Committee { validators: self.validators.len(), ..Committee::of(id, operators) }
    }
}

fn median(times: &mut [u64]) -> Option<u64> {
    let middle = times.len() / 2;
    (!times.is_empty()).then(|| *times.select_nth_unstable(middle).1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use types::{BeaconRole, CommitteeIndex, Epoch, PublicKeyBytes, ValidatorDuty};

    const MEMBERS: [u64; 4] = [2, 3, 5, 9];

    /// A committee of these four. Without a quorum it lacks operators 5 and 9.
    pub(super) fn verdict(number: u8, state: State) -> judged::Committee {
        let lacking = if state == State::NoQuorum { &MEMBERS[2..] } else { &[] };
        let silent = lacking.iter().map(|id| (OperatorId(*id), Slot(1))).collect();
        let spare = Some(if state == State::NoQuorum { -1 } else { 0 });
        judged::Committee {
            id: CommitteeId([number; 32]),
            operators: MEMBERS.map(OperatorId).to_vec(),
            owners: vec![types::Address::repeat_byte(0xab)],
            validators: 1,
            is_acknowledged: false,
            health: judged::Health { state, silent, spare, ..judged::Health::default() },
        }
    }

    /// A duty of operators 2, 3, 5 and 9 in which these were heard, each so many milliseconds into the slot.
    fn record(slot: u64, outcome: Outcome, heard: &[(u64, u64)]) -> DutyRecord {
        let duty = ValidatorDuty::without_committee(
            BeaconRole::Attester,
            PublicKeyBytes([1; 48]),
            ValidatorIndex(7),
            Slot(slot),
        );
        let duty = ValidatorDuty { committee_index: CommitteeIndex(1), ..duty };
        let mut record = DutyRecord::open(Epoch(slot / 32), CommitteeId([2; 32]), &duty).unwrap();
        record.operators = MEMBERS.map(OperatorId).to_vec();
        record.own_operator = Some(OperatorId(3));
        record.outcome = outcome;
        record.heard.post_signatures =
            heard.iter().map(|(operator, millis)| (OperatorId(*operator), millis * 1_000)).collect();
        record
    }

    fn add_all(tallies: &mut ParticipationCounts, records: &[DutyRecord]) {
        records.iter().for_each(|record| tallies.add_record(record, &record.heard));
    }

    #[test]
    fn who_takes_part_and_how_late() {
        let mut tallies = ParticipationCounts::default();
        for slot in 1..=64 {
            // The fifth left in the second half, and the ninth is always late.
            let mut heard = vec![(2, 100), (3, 110), (9, 400)];
            if slot <= 32 {
                heard.push((5, 120));
            }
            let mut records = vec![record(slot, Outcome::Submitted, &heard)];
            records.push(record(slot, Outcome::NotSelected, &[]));
            add_all(&mut tallies, &records);
        }
        add_all(&mut tallies, &[record(65, Outcome::Running, &[(2, 1)])]);
        let mut answer = tallies.summarize(Slot(1), Slot(65));
        let committee = answer.committees.remove(0);
        assert_eq!((committee.validators, committee.quorum, committee.health()), (1, 3, State::Unknown));
        let told: Vec<_> = committee
            .operators
            .iter()
            .map(|one| (one.operator, one.own, one.duties, one.took_part, one.last_slot, one.lateness_ms))
            .collect();
        assert_eq!(
            told,
            [
                (2, false, 64, 64, Some(65), Some(0)),
                (3, true, 64, 64, Some(64), Some(10)),
                (5, false, 64, 32, Some(32), Some(20)),
                (9, false, 64, 64, Some(64), Some(300)),
            ]
        );
    }

    #[test]
    fn the_verdict_outweighs_the_statistics_and_a_committee_needs_no_duty_to_be_listed() {
        let mut tallies = ParticipationCounts::default();
        add_all(&mut tallies, &[record(1, Outcome::Submitted, &MEMBERS.map(|id| (id, 1)))]);
        let all = [(1, State::NoQuorum), (2, State::NoQuorum), (3, State::Idle)];
        let verdicts = judged::Committees::new(all.map(|(number, state)| verdict(number, state)), false);
        let answer = tallies.summarize(Slot(1), Slot(64)).with_health(&verdicts, Some(3));
        let told = answer.committees.iter().map(|one| {
            assert!(one.operators[1].own && one.summary.starts_with("no quorum"), "{one:?}");
            (one.health(), one.taking_part, one.silent.clone(), one.operators[0].took_part)
        });
        assert_eq!(
            told.collect::<Vec<_>>(),
            [0, 1].map(|took_part| (State::NoQuorum, 2, vec![5, 9], took_part))
        );
    }

    #[test]
    fn an_observer_counts_failed_duties_in_which_it_hears_nobody() {
        for (reason, duties) in [("no_proposal", 1), ("node_stopped", 0)] {
            let missed = DutyRecord {
                own_operator: None,
                reason: Some(reason.to_owned()),
                ..record(1, Outcome::Failed, &[])
            };
            let mut tallies = ParticipationCounts::default();
            add_all(&mut tallies, &[missed]);
            assert_eq!(tallies.summarize(Slot(1), Slot(1)).committees[0].operators[0].duties, duties);
        }
    }

    #[test]
    fn records_of_versions_that_noted_no_operators_are_left_out() {
        let mut tallies = ParticipationCounts::default();
        let mut old = record(1, Outcome::Submitted, &[(2, 1)]);
        old.operators.clear();
        add_all(&mut tallies, &[old]);
        assert!(tallies.summarize(Slot(1), Slot(1)).committees.is_empty());
    }
}
