//! The beacon nodes change the date of Gloas while the node runs. Glamsterdam moves with it, so a node
//! without duties restarts too: it reads the registry and gossips by that date.

use test_support::beacon_node::{FakeNode, PATH_SPEC, SPEC, changed};
use test_support::http::background;

use super::Node;
use crate::node::epoch_in;
use crate::run::place;

const NEVER: u64 = u64::MAX;

/// An epoch that begins within two epochs, when every node has had its turn to restart.
fn soon() -> u64 {
    epoch_in(48)
}

fn next_month() -> u64 {
    epoch_in(30 * 86_400)
}

/// The node has no execution client, so it never learns whether its operator is registered.
fn assert_exits_for_a_restart(before: u64, after: u64) {
    let beacon = background(FakeNode::start());
    let schedule = |epoch: u64| beacon.on(PATH_SPEC, changed(SPEC, "GLOAS_FORK_EPOCH", &epoch.to_string()));
    schedule(before);
    let place = place(&beacon.url);
    let mut node = Node::start(&place);
    node.until("registry sync interrupted");

    beacon.set_down(true);
    node.until("beacon node is not ready");
    schedule(after);
    beacon.set_down(false);
    let said = node.until("The node is exiting so that its service manager restarts it");
    assert!(said.contains("have changed the fork gloas"), "{said}");
    assert_eq!(node.end().0, 1);
}

#[test]
fn a_fork_that_is_postponed_restarts_the_node_by_its_old_date() {
    assert_exits_for_a_restart(soon(), next_month());
}

#[test]
fn a_fork_that_is_brought_forward_restarts_the_node_by_its_new_date() {
    assert_exits_for_a_restart(next_month(), soon());
}

#[test]
fn a_fork_that_is_newly_scheduled_restarts_the_node() {
    assert_exits_for_a_restart(NEVER, soon());
}

#[test]
fn a_fork_that_is_withdrawn_restarts_the_node() {
    assert_exits_for_a_restart(soon(), NEVER);
}
