//! `GET /v1/committees`: who of each committee takes part in its duties, and how soon.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use journal::{DutyRecord, Outcome};
use prometheus_client::registry::Registry;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::{CommitteeId, OperatorId, Slot, Thresholds, ValidatorIndex};

use crate::clusters::Cluster;
use crate::series::{by, gauges, signed, signed_gauges};

/// Slots that are looked at: two epochs.
pub(crate) const SLOTS: u64 = 64;

/// `GET /v1/committees`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Committees {
    /// The first slot covered.
    pub from_slot: u64,
    /// The last slot covered.
    pub to_slot: u64,
    /// Committees with duties in these slots, sorted by id.
    pub committees: Vec<Committee>,
}

/// One committee.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Committee {
    /// The committee id, 0x-hex.
    pub committee_id: String,
    /// The committee's validators that had duties.
    pub validators: usize,
    /// The number of operators that a duty needs.
    pub quorum: u64,
    /// Operators that took part in at least half of the duties in the later half of the slot range (or in the whole range, if that half
    /// had none). Counts all operators while there is no data.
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
    newer_duties: u64,
    newer_took_part: u64,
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

/// Committees and operators that the metrics name at most; those that need somebody's attention come first, and of those the established and the large.
const NAMED: usize = 200;

/// How many operators each committee can still lose, and how much each operator takes part.
pub(crate) fn register(registry: &mut Registry, all: &Committees, clusters: &[Cluster]) {
    let spare =
        |committee: &Committee| signed(committee.taking_part).saturating_sub_unsigned(committee.quorum);
    let mut committees: Vec<_> = all.committees.iter().filter(|one| one.has_ended_duties()).collect();
    let established: BTreeSet<_> =
        clusters.iter().filter(|one| !one.is_behind()).map(|one| &one.committee_id).collect();
    committees.sort_by_key(|one| {
        (spare(one).max(0), !established.contains(&one.committee_id), Reverse(one.validators), spare(one))
    });
    let rows = committees.iter().take(NAMED).map(|committee| {
        let members: Vec<_> = committee.operators.iter().map(|member| member.operator.to_string()).collect();
        let labels = vec![("committee", committee.committee_id.clone()), ("operators", members.join(","))];
        (labels, spare(committee))
    });
    let help =
        "Participating operators of a committee above the quorum; at 0, one more failure stops the committee";
    signed_gauges(registry, "committee_spare_operators", help, rows);

    let mut operators: BTreeMap<u64, (u64, u64)> = BTreeMap::new();
    for member in committees.iter().flat_map(|committee| &committee.operators).filter(|member| !member.own) {
        let (took_part, duties) = operators.entry(member.operator).or_default();
        *took_part = took_part.saturating_add(member.took_part);
        *duties = duties.saturating_add(member.duties);
    }
    let share = |(took_part, duties): (u64, u64)| took_part.saturating_mul(100) / duties.max(1);
    let mut shares: Vec<_> =
        operators.into_iter().map(|(operator, counts)| (share(counts), operator)).collect();
    shares.sort_unstable();
    let rows = shares.into_iter().take(NAMED).map(|(percent, operator)| (operator, percent));
    let help =
        "An operator's participation in duties shared with this node over the last two epochs, in percent";
    gauges(registry, "operator_participation_percent", help, by("operator", rows));
}

impl Committee {
    /// Whether anything can be said of its operators.
    fn has_ended_duties(&self) -> bool {
        self.operators.iter().any(|member| member.duties > 0)
    }
}

/// Adds up the records of slots. A committee's duty of one slot has a record for each validator, and all of them tell the same of
/// the operators; so does each record that is alone.
#[derive(Default)]
pub(crate) struct Tallies(BTreeMap<CommitteeId, CommitteeTally>);

fn add(count: &mut u64, one: bool) {
    *count = count.saturating_add(u64::from(one));
}

impl Tallies {
    /// Takes the records of one slot; `is_newer` says whether it lies in the newer half.
    pub(crate) fn take(&mut self, slot: Slot, records: &[DutyRecord], is_newer: bool) {
        for record in records.iter().filter(|record| !record.operators.is_empty()) {
            let committee = self.0.entry(record.committee_id).or_default();
            committee.members.clone_from(&record.operators);
            committee.own = record.own_operator;
            committee.validators.insert(record.validator_index);
            let heard = first_heard(record);
            // What was not to be done needs nobody, what is not over may still be heard of, and an operator that has not even heard itself did not listen.
            // An observer listens without a word: a failed duty of which it heard nothing is one that nobody took part in.
            let is_deserted = record.own_operator.is_none()
                && record.reason.as_ref().is_some_and(|reason| reason != "node_stopped");
            let counts = matches!(record.outcome, Outcome::Submitted | Outcome::Failed)
                && (is_deserted || !heard.is_empty());
            let first = heard.values().copied().min().unwrap_or_default();
            for member in &record.operators {
                let tally = committee.by_member.entry(*member).or_default();
                add(&mut tally.bad_signatures, record.bad_partial_signatures.contains(member));
                let time = heard.get(member);
                if time.is_some() {
                    tally.last_slot = tally.last_slot.max(Some(slot));
                }
                if !counts {
                    continue;
                }
                add(&mut tally.duties, true);
                add(&mut tally.took_part, time.is_some());
                add(&mut tally.newer_duties, is_newer);
                add(&mut tally.newer_took_part, is_newer && time.is_some());
                tally.lateness_micros.extend(time.map(|time| time.saturating_sub(first)));
            }
        }
    }

    pub(crate) fn answer(self, from: Slot, to: Slot) -> Committees {
        let committees = self.0.into_iter().map(|(id, committee)| committee.answer(id)).collect();
        Committees { from_slot: from.get(), to_slot: to.get(), committees }
    }
}

/// When the part that every operator has in a duty was heard: its partial signature after consensus, or else its word in consensus or its signature
/// before it.
fn first_heard(record: &DutyRecord) -> BTreeMap<OperatorId, u64> {
    let heard = &record.heard;
    let mut times = BTreeMap::new();
    for said in
        [&heard.post_signatures, &heard.commits, &heard.prepares, &heard.proposals, &heard.pre_signatures]
    {
        for (operator, time) in said {
            times.entry(*operator).or_insert(*time);
        }
    }
    times
}

impl CommitteeTally {
    fn answer(mut self, id: CommitteeId) -> Committee {
        let takes_part = |tally: &&MemberTally| match (tally.newer_duties, tally.duties) {
            (0, duties) => tally.took_part.saturating_mul(2) >= duties,
            (newer, _) => tally.newer_took_part.saturating_mul(2) >= newer,
        };
        let taking_part = self.by_member.values().filter(takes_part).count();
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
        Committee {
            committee_id: id.to_string(),
            validators: self.validators.len(),
            quorum: Thresholds::of_size(self.members.len()).quorum(),
            taking_part: u64::try_from(taking_part).unwrap_or_default(),
            operators: operators.collect(),
        }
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

    #[test]
    fn hundreds_of_dead_committees_do_not_push_an_established_one_out_of_the_metrics() {
        let committee = |(number, taking_part): (u64, u64)| Committee {
            committee_id: format!("0x{number}"),
            validators: 1,
            quorum: 3,
            taking_part,
            operators: vec![Member { duties: 1, ..Member::default() }],
        };
        let committees: Vec<_> =
            (0..500).map(|number| (number, 1)).chain([(500, 3)]).map(committee).collect();
        let cluster = |one: &Committee| Cluster {
            committee_id: one.committee_id.clone(),
            rank: Some(if one.taking_part == 3 { "established" } else { "unproven" }.into()),
            ..Cluster::default()
        };
        let clusters: Vec<_> = committees.iter().map(cluster).collect();
        let (mut registry, mut text) = (Registry::default(), String::new());
        register(&mut registry, &Committees { committees, ..Committees::default() }, &clusters);
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        assert!(text.contains("\"0x500\"") && text.matches("committee=").count() == NAMED, "{text}");
    }

    #[test]
    fn who_takes_part_and_how_late() {
        let mut tallies = Tallies::default();
        for slot in 1..=64 {
            // The fifth left in the second half, and the ninth is always late.
            let mut heard = vec![(2, 100), (3, 110), (9, 400)];
            if slot <= 32 {
                heard.push((5, 120));
            }
            let mut records = vec![record(slot, Outcome::Submitted, &heard)];
            records.push(record(slot, Outcome::NotSelected, &[]));
            tallies.take(Slot(slot), &records, slot > 32);
        }
        tallies.take(Slot(65), &[record(65, Outcome::Running, &[(2, 1)])], true);
        let mut answer = tallies.answer(Slot(1), Slot(65));
        let committee = answer.committees.remove(0);
        assert_eq!((committee.validators, committee.quorum, committee.taking_part), (1, 3, 3));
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
    fn a_committee_without_new_duties_is_judged_by_its_older_ones() {
        let mut tallies = Tallies::default();
        tallies.take(Slot(1), &[record(1, Outcome::Submitted, &[(2, 1), (3, 1), (9, 1)])], false);
        tallies.take(Slot(64), &[record(64, Outcome::Running, &[])], true);
        assert_eq!(tallies.answer(Slot(1), Slot(64)).committees[0].taking_part, 3);
        let mut tallies = Tallies::default();
        tallies.take(Slot(64), &[record(64, Outcome::Running, &[]), record(64, Outcome::Failed, &[])], true);
        assert_eq!(tallies.answer(Slot(1), Slot(64)).committees[0].taking_part, 4);
    }

    #[test]
    fn an_observer_that_hears_nobody_in_failed_duties_knows_that_the_committee_is_down() {
        for (reason, taking_part) in [("no_proposal", 0), ("node_stopped", 4)] {
            let missed = DutyRecord {
                own_operator: None,
                reason: Some(reason.to_owned()),
                ..record(1, Outcome::Failed, &[])
            };
            let mut tallies = Tallies::default();
            tallies.take(Slot(1), &[missed], true);
            assert_eq!(tallies.answer(Slot(1), Slot(1)).committees[0].taking_part, taking_part);
        }
    }

    #[test]
    fn records_of_versions_that_noted_no_operators_are_left_out() {
        let mut tallies = Tallies::default();
        let mut old = record(1, Outcome::Submitted, &[(2, 1)]);
        old.operators.clear();
        tallies.take(Slot(1), &[old], true);
        assert!(tallies.answer(Slot(1), Slot(1)).committees.is_empty());
    }
}
