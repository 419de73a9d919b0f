//! What the node shows of its beacon nodes.

use api::{BeaconNode, BeaconStatus, Relay};
use beacon::{Note, RelayState, Trouble};
use health::Reason;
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
        latency_micros: node.latency_micros,
    }
}

/// Too few can serve duties, or what is wrong with single ones.
pub(super) fn reasons(all: &beacon::Status) -> Vec<Reason> {
    let mut reasons: Vec<_> = all.notes().into_iter().map(noted).collect();
    // A node whose calls time out answers the probe a moment later: it fails duties, and is not gone again in every slot.
    let is_down = |node: &&beacon::NodeStatus| node.not_ready_because.is_some() && !node.is_doubted;
    let up = all.nodes.iter().filter(|node| !is_down(node)).count();
    if let Some(obstacle) = obstacle(all).filter(|_| up < all.agreement) {
        reasons.push(obstacle);
        return reasons;
    }
    // Those that are outdated or optimistic have their note.
    let spares = all
        .nodes
        .iter()
        .filter(is_down)
        .filter(|node| !node.is_awaited && node.outdated.is_none() && node.optimistic != Some(true));
    reasons.extend(spares.filter_map(|node| {
        Some(Reason::SpareBeaconNodeDown {
            name: node.name.to_string(),
            why: node.not_ready_because.clone()?,
        })
    }));
    reasons
}

fn noted(Note { trouble, text: detail }: Note) -> Reason {
    match trouble {
        Trouble::Outdated => Reason::BeaconNodeOutdated { detail },
        Trouble::Optimistic => Reason::BeaconNodeOptimistic { detail },
        Trouble::WrongDate => Reason::BeaconNodeWrongDate { detail },
        Trouble::FutureBlock => Reason::BeaconNodeFutureBlock { detail },
        Trouble::NoEvents => Reason::BeaconNodeNoEvents { detail },
        Trouble::NoRelay => Reason::RelayMissing { detail },
        Trouble::RelayFailing => Reason::RelayFailing { detail },
        Trouble::RecipientsRefused => Reason::FeeRecipientsRefused { detail },
    }
}

pub(super) fn obstacle(all: &beacon::Status) -> Option<Reason> {
    if all.is_ready() {
        return None;
    }
    let reasons = all
        .nodes
        .iter()
        .filter_map(|node| Some(format!("{}: {}", node.name, node.not_ready_because.as_ref()?)));
    let reasons = reasons.collect::<Vec<_>>().join("; ");
    let detail = match all.agreement {
        0 | 1 => format!(
            "no beacon node can serve duties ({reasons}): check that a node in beacon.urls is running, reachable and synced"
        ),
        needed => format!(
            "too few beacon nodes can serve duties ({reasons}): check that {needed} nodes in beacon.urls (beacon.agreement) are running, reachable and synced"
        ),
    };
    // A node that syncs is optimistic as well, and that is not its execution client's fault.
    let lacks_execution =
        |node: &beacon::NodeStatus| node.optimistic == Some(true) && node.syncing == Some(false);
    let unready = || all.nodes.iter().filter(|node| node.not_ready_because.is_some());
    Some(if unready().all(|node| node.is_awaited) {
        Reason::Connecting { detail }
    } else if unready().all(lacks_execution) {
        Reason::BeaconOptimistic { detail }
    } else {
        Reason::BeaconUnavailable { detail }
    })
}
