//! Each beacon node, in the status and as metrics.

use api_client::{BeaconNode, Relay, Standing};
use prometheus_client::registry::Registry;

use crate::series::{by, gauges};

/// Registers metrics, leaving out unknown values.
pub(crate) fn register(registry: &mut Registry, nodes: &[BeaconNode]) {
    // Nodes behind one proxy have one name, and rows with equal labels would be added up.
    let label = |place: usize, node: &BeaconNode| match nodes
        .iter()
        .take(place)
        .filter(|other| other.name == node.name)
        .count()
    {
        0 => node.name.clone(),
        before => format!("{} ({})", node.name, before.saturating_add(1)),
    };
    let mut flag = |name, help, of: fn(&BeaconNode) -> Option<bool>| {
        let rows = nodes
            .iter()
            .enumerate()
            .filter_map(|(place, node)| Some((label(place, node), u64::from(of(node)?))));
        gauges(registry, name, help, by("node", rows));
    };
    flag("beacon_node_ready", "Whether a beacon node can serve duties", |node| {
        Some(node.not_ready_because.is_none())
    });
    flag("beacon_node_optimistic", "Whether a beacon node's head is optimistic", |node| node.optimistic);
    flag(
        "beacon_node_wrong_date",
        "Whether a beacon node's Date header disagrees with block arrival times",
        |node| Some(node.wrong_date_millis.is_some()),
    );
    flag(
        "beacon_node_left_out",
        "Whether a beacon node lacks a scheduled fork and is excluded from that fork on",
        |node| Some(node.is_left_out_at_fork),
    );
    flag(
        "beacon_node_fee_recipients_refused",
        "Whether a beacon node refused the fee recipients when it was last told them",
        |node| Some(node.fee_recipients_refused.is_some()),
    );
    let mut states = |name, help, all: &[&str], of: fn(&BeaconNode) -> &str| {
        let rows = nodes.iter().enumerate().flat_map(|(place, node)| {
            all.iter().map(move |state| {
                let labels = vec![("node", label(place, node)), ("state", (*state).to_owned())];
                (labels, u64::from(of(node) == *state))
            })
        });
        gauges(registry, name, help, rows);
    };
    let help = "The state of a beacon node's relay: 1 for one of working, none, failing and unknown";
    states("beacon_node_relay", help, &Relay::ALL.map(Relay::name), |node| node.relay.name());
    let help = "How a beacon node's chain compares with the one in use: 1 for one of in_step, behind, other_branch, unconfirmed and unknown";
    states("beacon_node_standing", help, &Standing::ALL.map(Standing::name), |node| node.standing.name());
    let unanswered = nodes.iter().enumerate().flat_map(|(place, node)| {
        node.unanswered
            .iter()
            .map(move |call| (vec![("node", label(place, node)), ("call", call.clone())], 1_u64))
    });
    let help =
        "1 for each kind of request that a beacon node keeps failing although it reports that it is synced";
    gauges(registry, "beacon_node_unanswered", help, unanswered);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_nodes_behind_one_proxy_have_a_series_each() {
        let (mut registry, mut text) = (Registry::default(), String::new());
        register(
            &mut registry,
            &vec![BeaconNode { name: "http://proxy".to_owned(), ..BeaconNode::default() }; 2],
        );
        prometheus_client::encoding::text::encode(&mut text, &registry).unwrap();
        assert!(
            text.contains("ready{node=\"http://proxy\"} 1")
                && text.contains("ready{node=\"http://proxy (2)\"} 1"),
            "{text}"
        );
    }
}
