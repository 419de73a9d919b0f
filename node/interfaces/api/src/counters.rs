//! The node's counters since startup, exported under ssv 2.3's metric names.

use std::collections::BTreeMap;

use prometheus_client::registry::Registry;
use types::RunnerRole;
use types::timings::Timings;

use crate::figures::role;
use crate::series::{by, counter, counters, histograms};

/// Counts by label, from a closed set.
pub type Counts = BTreeMap<&'static str, u64>;

/// The counters of all components since startup.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Counters {
    /// Peers that finished the handshake, by direction.
    pub connected: Counts,
    /// Peers that left later.
    pub disconnected: Counts,
    /// Peers that left or were dropped before it.
    pub refused: Counts,
    /// Peers lost, by reason.
    pub parted: Counts,
    /// Node records that became candidates for dialling.
    pub records_accepted: u64,
    /// Skipped, by reason.
    pub records_skipped: Counts,
    /// Gossip messages.
    pub messages: Exchanged,
    /// Handshake requests.
    pub requests: Exchanged,
    /// Handshake responses.
    pub responses: Exchanged,
    /// Gossip messages accepted, by role.
    pub accepted: BTreeMap<RunnerRole, u64>,
    /// Ignored, by rule.
    pub ignored: Counts,
    /// Rejected, by rule.
    pub rejected: Counts,
    /// Gossip validation durations.
    pub validations: Timings,
    /// Requests to beacon nodes.
    pub beacon_requests: Vec<BeaconRequests>,
    /// Requests to execution clients, by method.
    pub execution_requests: BTreeMap<&'static str, Timings>,
    /// Contract events that were applied, by name.
    pub events_applied: Counts,
    /// Malformed contract events, by name.
    pub events_skipped: Counts,
    /// Validators of this node that were removed.
    pub validators_removed: u64,
    /// Validators of this node whose share turned out to be unusable.
    pub shares_unusable: u64,
    /// Proposals that turned out to be lost only in the finalized chain.
    pub lost_at_finality: u64,
    /// API requests that were refused for their token, by reason.
    pub refused_requests: Counts,
}

/// Counts by direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Exchanged {
    /// From this node.
    pub sent: u64,
    /// To it.
    pub received: u64,
}

/// Requests of one kind to one beacon node.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BeaconRequests {
    /// Name, without credentials.
    pub node: String,
    /// The name of the call.
    pub call: &'static str,
    /// The HTTP method.
    pub method: &'static str,
    /// The HTTP status of a failure, 0 if it had none; `None` for a success.
    pub failure: Option<u16>,
    /// Request durations.
    pub took: Timings,
}

pub(crate) fn register(registry: &mut Registry, all: &Counters) {
    register_network(registry.sub_registry_with_prefix("ssv_p2p"), all);
    let rows = all.beacon_requests.iter().map(|one| {
        let mut labels = vec![
            ("server_address", one.node.clone()),
            ("http_request_method", one.method.to_owned()),
            ("http_route_name", one.call.to_owned()),
        ];
        labels.extend(one.failure.map(|status| ("http_response_error_status_code", status.to_string())));
        (labels, &one.took)
    });
    histograms(registry, "ssv_cl_request_duration", "Requests to beacon nodes", rows);
    let rows = by("rpc_route_name", &all.execution_requests);
    histograms(registry, "ssv_el_request_duration", "Requests to execution clients", rows);
    let event = "ssv_event_syncer_event_name";
    let rows = by(event, all.events_applied.clone());
    counters(registry, "ssv_event_syncer_handler_events_processed", "Contract events applied", rows);
    // Start each series at 0, so `rate` sees the first error.
    let rows = by(event, all.events_applied.keys().map(|name| (*name, 0)).chain(all.events_skipped.clone()));
    counters(registry, "ssv_event_syncer_handler_events_failed", "Malformed contract events", rows);
    counter(registry, "ssv_validator_validators_removed", "Validators removed", all.validators_removed);
    counter(registry, "ssv_validator_errors", "Validators whose share cannot sign", all.shares_unusable);
    let help = "API requests that were refused for a missing or wrong token";
    counters(registry, "capstan_api_refused", help, by("reason", all.refused_requests.clone()));
}

fn register_network(registry: &mut Registry, all: &Counters) {
    let (direction, rule) = ("ssv_p2p_connection_direction", "ssv_p2p_message_validation_discard_reason");
    for (name, help, label, counts) in [
        ("connections_connected", "Peers that completed the handshake", direction, &all.connected),
        (
            "connections_disconnected",
            "Peers that disconnected after the handshake",
            direction,
            &all.disconnected,
        ),
        (
            "connections_filtered",
            "Peers that disconnected or were rejected before the handshake",
            direction,
            &all.refused,
        ),
        (
            "discovery_peers_skipped",
            "Discovered node records (ENRs) that were skipped",
            "ssv_p2p_discovery_skip_reason",
            &all.records_skipped,
        ),
        ("message_validations_ignored", "Gossip messages ignored, by rule", rule, &all.ignored),
        ("message_validations_rejected", "Gossip messages rejected, by rule", rule, &all.rejected),
    ] {
        counters(registry, name, help, by(label, counts.clone()));
    }
    let records = all.records_skipped.values().copied().fold(all.records_accepted, u64::saturating_add);
    for (name, help, value) in [
        ("discovery_peers", "Node records (ENRs) discovered", records),
        (
            "discovery_peers_accepted",
            "Discovered node records (ENRs) accepted for dialling",
            all.records_accepted,
        ),
        ("messages_in", "Gossip messages received", all.messages.received),
        ("messages_out", "Gossip messages published", all.messages.sent),
        ("stream_requests_sent", "Outbound handshake requests", all.requests.sent),
        ("stream_requests_received", "Inbound handshake requests", all.requests.received),
        ("stream_responses_sent", "Handshake responses sent", all.responses.sent),
        ("stream_responses_received", "Handshake responses received", all.responses.received),
    ] {
        counter(registry, name, help, value);
    }
    let rows = all.accepted.iter().map(|(runner, count)| (vec![role(*runner)], *count));
    counters(registry, "message_validations_accepted", "Gossip messages accepted", rows);
    let help = "Gossip message validation time";
    histograms(registry, "message_validations_duration", help, [(Vec::new(), &all.validations)]);
}
