//! What a stop of this node would do to its committees. It refuses nothing: a stranger's committee could
//! then block every stop.

use std::cmp::Reverse;

use common::words::{by_count, listed, plural};
use health::committee::{Committee, Committees, State};

use crate::node::RunningNode;

/// Committees that are named; strangers can register hundreds.
const MAX_NAMED: usize = 5;

pub(super) fn of(node: &RunningNode) -> Vec<String> {
    let takes_part = node.fingerprint.is_some() && !node.is_standing_by();
    let Some(overview) = node.overview.load_full().filter(|_| takes_part) else { return Vec::new() };
    let unless = if node.standby.is_some() { ", unless a standby machine takes over" } else { "" };
    warnings(&overview.committee_health().1, unless)
}

fn warnings(committees: &Committees, unless: &str) -> Vec<String> {
    let active = || committees.iter().filter(|one| one.health.state != State::Idle && !one.is_excused());
    let mut needy: Vec<_> = active().filter(|one| needs_this_node(one)).collect();
    needy.sort_by_key(|one| (!one.health.state.works(), Reverse(one.validators)));
    let mut lines = Vec::new();
    for one in needy.iter().take(MAX_NAMED) {
        let why = why_needed(one);
        lines.push(format!("a committee needs this node, and does no duty while it is down{unless}: {why}"));
    }
    if let more @ 1.. = needy.len().saturating_sub(MAX_NAMED) {
        lines
            .push(format!("this node is needed by {}: see `capstan status`", plural(more, "more committee")));
    }
    if let count @ 1.. = active().filter(|one| one.health.spare.is_none()).count() {
        lines.push(format!("a quorum without this node is not known yet for {}", plural(count, "committee")));
    }
    lines
}

/// On the day of an upgrade, another operator may have stopped too lately to count as silent.
fn needs_this_node(committee: &Committee) -> bool {
    let absent = i64::try_from(committee.health.absent.len()).unwrap_or(i64::MAX);
    committee.health.spare.is_some_and(|spare| spare <= absent)
}

fn why_needed(committee: &Committee) -> String {
    let Committee { id, validators, health, .. } = committee;
    if health.state != State::Working {
        return committee.to_string();
    }
    let noun = by_count(health.absent.len(), "operator", "operators");
    let absent = listed(&health.absent);
    format!("{noun} {absent} missed the last duty of committee {id} ({validators} validators)")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::view::condition::tests::committees;

    #[test]
    fn a_stop_names_the_committees_that_need_this_node_and_counts_those_not_known() {
        assert_eq!(warnings(&committees(&[State::Working, State::Idle]), ""), [""; 0]);
        let states = [State::NeedsEveryone, State::NoQuorum, State::Unknown, State::NotHeard];
        let lines = warnings(&committees(&states), "");
        assert!(
            lines[0].contains("needs this node") && lines[0].contains("no operator to spare"),
            "{lines:?}"
        );
        assert!(lines[1].contains("no quorum") && lines[2].ends_with("for 2 committees"), "{lines:?}");
        let lines = warnings(&committees(&[State::NeedsEveryone; 9]), "");
        assert_eq!(lines[MAX_NAMED..], ["this node is needed by 4 more committees: see `capstan status`"]);
    }

    #[test]
    fn an_operator_that_has_just_stopped_is_none_to_spare() {
        let mut committee = committees(&[State::Working]).iter().next().unwrap().clone();
        committee.health.absent = vec![types::OperatorId(4)];
        let lines = warnings(&Committees::new([committee], true), "");
        assert!(lines[0].contains("is down: operator 4 missed the last duty of committee"), "{lines:?}");
    }
}
