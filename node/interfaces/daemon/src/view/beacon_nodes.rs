//! Beacon node status, in the API's form.

use api::{BeaconNode, BeaconStatus, Relay};
use beacon::RelayState;
use types::Slot;

pub(super) fn status(all: &beacon::Status, genesis_validators_root: Option<String>) -> BeaconStatus {
    let first = all.nodes.first();
    BeaconStatus {
        head_slot: all.head_slot().map(Slot::get),
        syncing: first.and_then(|node| node.syncing),
        optimistic: first.and_then(|node| node.optimistic),
        genesis_validators_root,
        node: first.map(|node| node.name.to_string()),
        nodes: all.nodes.iter().map(node).collect(),
    }
}

fn node(node: &beacon::NodeStatus) -> BeaconNode {
    let (relay, relay_problem) = match &node.relay {
        RelayState::Unknown => (Relay::Unknown, None),
        RelayState::Working => (Relay::Working, None),
        RelayState::None => (Relay::None, None),
        RelayState::Failing(problem) => (Relay::Failing, Some(problem.clone())),
    };
    let calls = node.unanswered.iter().map(|one| one.call);
    let withholds_events = node.lacks_events && node.syncing == Some(false);
    let unanswered = calls.chain(withholds_events.then_some(beacon::Call::Events));
    BeaconNode {
        name: node.name.to_string(),
        not_ready_because: node.not_ready_because.clone(),
        optimistic: node.optimistic,
        wrong_date_millis: node.wrong_date.map(|offset| offset.ahead_micros / 1_000),
        is_left_out_at_fork: node.outdated.is_some(),
        relay,
        relay_problem,
        fee_recipients_refused: node.fee_recipients_refused.clone(),
        version: node.version.clone(),
        head_slot: node.head_slot.map(Slot::get),
        standing: node.standing,
        unanswered: unanswered.map(|call| call.name().to_owned()).collect(),
        latency_micros: node.latency_micros,
    }
}
