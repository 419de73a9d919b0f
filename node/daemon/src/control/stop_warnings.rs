//! What a stop of this node would do to its committees. It refuses nothing: a stranger's committee could
//! then block every stop.

use std::cmp::Reverse;

use common::words::plural;
use health::committee::{Committees, State};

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
    let mut needy: Vec<_> = active().filter(|one| one.health.spare.is_some_and(|spare| spare <= 0)).collect();
    needy.sort_by_key(|one| (!one.health.state.works(), Reverse(one.validators)));
    let mut lines = Vec::new();
    for one in needy.iter().take(MAX_NAMED) {
        lines.push(format!("a committee needs this node, and does no duty while it is down{unless}: {one}"));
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
}
