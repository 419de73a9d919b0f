//! The one verdict on whether somebody has to look at the node.

use std::collections::BTreeMap;

use api::{CommitteeGroup, Condition};
use health::committee::{Committees, State};
use health::{Code, Report, Urgency};
use types::Open;

/// A machine that stands by has no duties by which to judge committees: the active one does that.
pub(super) fn of(report: &Report, status: &operator::Status, is_standing_by: bool) -> Condition {
    let is_unjudged =
        status.committees.iter().any(|one| one.health.state == State::Unknown && !one.is_excused());
    let is_unlisted = status.own_validators > 0 && status.committees.iter().next().is_none();
    let is_unconfirmed = status.inclusion.iter().any(|role| role.is_unconfirmed);
    let is_open = is_unjudged || is_unlisted || is_unconfirmed || report.has(Code::DuplicateCheck);
    if !report.is_ready() {
        Condition::NotReady
    } else if report.causes.iter().any(|cause| cause.code.urgency() > Urgency::None) {
        Condition::NeedsAttention
    } else if !is_standing_by && is_open {
        Condition::NotKnown
    } else {
        Condition::Well
    }
}

/// The committees with an active validator, by state.
pub(super) fn count_committees(committees: &Committees) -> BTreeMap<Open<CommitteeGroup>, usize> {
    let mut counts = BTreeMap::<_, usize>::new();
    for one in committees.iter().filter(|one| one.health.state != State::Idle) {
        let group = if one.is_excused() {
            CommitteeGroup::Acknowledged
        } else {
            CommitteeGroup::State(one.health.state)
        };
        let count = counts.entry(Open::Known(group)).or_default();
        *count = count.saturating_add(1);
    }
    counts
}

#[cfg(test)]
pub(crate) mod tests {
    use std::sync::Arc;

    use health::committee::{Committee, Health};
    use health::{Reason, Role, judge};
    use types::CommitteeId;

    use super::*;

    /// One committee in each state. Those that work have one operator to spare.
    pub(crate) fn committees(states: &[State]) -> Committees {
        let committee = |(number, state): (u8, &State)| {
            let spare = [(State::Working, 1), (State::NeedsEveryone, 0), (State::NoQuorum, -1)];
            let spare = spare.into_iter().find(|(of, _)| of == state).map(|(_, spare)| spare);
            Committee {
                id: CommitteeId([number; 32]),
                operators: Vec::new(),
                owners: Vec::new(),
                validators: number.into(),
                is_acknowledged: false,
                health: Health { state: *state, spare, ..Health::default() },
            }
        };
        Committees::new((1..).zip(states).map(committee), true)
    }

    #[test]
    fn a_node_is_well_only_once_its_committees_are_judged() {
        let dead_relay = Reason::RelayFailing { detail: String::new() };
        for (states, reason, expected) in [
            (&[State::Working, State::Idle][..], None, Condition::Well),
            (&[State::Working, State::Unknown], None, Condition::NotKnown),
            (&[], None, Condition::NotKnown),
            (&[State::Idle], Some(Reason::DuplicateCheck), Condition::NotKnown),
            (&[State::Unknown], Some(dead_relay), Condition::NeedsAttention),
            (&[State::Working], Some(Reason::NoPeers), Condition::NotReady),
        ] {
            let committees = Arc::new(committees(states));
            let status = operator::Status { own_validators: 1, committees, ..operator::Status::default() };
            let report = judge(Vec::from_iter(reason), Role::Operator);
            assert_eq!(of(&report, &status, false), expected, "{states:?}");
        }
    }

    #[test]
    fn a_node_is_not_well_while_the_chain_has_confirmed_none_of_a_seats_duties() {
        let role = operator::RoleInclusion {
            role: journal::DutyRole::SyncCommittee,
            included: 0,
            missed: 0,
            lost_payloads: Vec::new(),
            unchecked: 21,
            validators: Vec::new(),
            is_unconfirmed: true,
        };
        let committees = Arc::new(committees(&[State::Working]));
        let status = operator::Status { committees, inclusion: [role].into(), ..operator::Status::default() };
        assert_eq!(of(&judge(Vec::new(), Role::Operator), &status, false), Condition::NotKnown);
    }
}
