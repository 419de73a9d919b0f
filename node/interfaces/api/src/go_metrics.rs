//! Metrics of ssv 2.3 whose meaning is the same here, with its names and labels, so that its dashboards
//! and alerts serve both clients.

use std::collections::BTreeMap;

use api_client::Status;
use journal::{DutyRecord, DutyRole, Outcome};
use prometheus_client::registry::Registry;
use types::Epoch;
use types::status::ValidatorCondition;
use types::text::printable;

use crate::go_node::{Problems, role_name};
use crate::peers::Peers;
use crate::series::{Labels, by, count, gauge, gauges};

/// Characters of a peer's version that become a label.
const VERSION_LENGTH: usize = 64;

pub(crate) fn register(registry: &mut Registry, status: &Status, peers: &Peers, problems: &Problems) {
    // The published dashboard finds its nodes by this series.
    let rows = by("otel_scope_name", [("github.com/ssvlabs/ssv", 1)]);
    gauges(registry, "otel_scope_info", "The project whose definitions the ssv_ metrics follow", rows);
    register_peers(registry, peers);
    register_clients(registry, status, problems);
    register_validators(registry, status);
}

fn register_peers(registry: &mut Registry, peers: &Peers) {
    let connected = || peers.peers.iter().filter(|peer| peer.is_connected());
    gauge(registry, "ssv_p2p_peers_connected", "Connected peers", count(connected().count()));
    let inbound = connected().filter(|peer| peer.is_inbound()).count();
    let outbound = connected().count().saturating_sub(inbound);
    let rows =
        by("ssv_p2p_connection_direction", [("inbound", count(inbound)), ("outbound", count(outbound))]);
    gauges(registry, "ssv_p2p_connections_active", "Connections, by direction", rows);
    // Untrusted input.
    let label = |version: &str| printable(version, "", VERSION_LENGTH);
    let versions = connected().map(|peer| (label(peer.node_version.as_deref().unwrap_or("unknown")), 1));
    let help = "Connected peers, by reported version";
    gauges(registry, "ssv_p2p_peers_per_version", help, by("ssv_node_version", versions));
    let rows = by("ssv_p2p_topic_name", connected().flat_map(|peer| &peer.mesh).map(|subnet| (subnet, 1)));
    gauges(registry, "ssv_p2p_peers_per_topic", "Peers in the mesh of a subnet", rows);
}

/// One row per client state: 1 if it applies, else 0.
fn state_rows(label: &'static str, address: Option<&str>, all: &[(&str, bool)]) -> Vec<(Labels, u64)> {
    let mut rows = by(label, all.iter().map(|(state, holds)| (state, u64::from(*holds))));
    for (labels, _) in &mut rows {
        labels.extend(address.map(|address| ("server_address", address.to_owned())));
    }
    rows
}

fn register_clients(registry: &mut Registry, status: &Status, problems: &Problems) {
    // An optimistic node waits for its execution client to catch up.
    let is_syncing = status.beacon.syncing == Some(true) || status.beacon.optimistic == Some(true);
    let is_synced = !is_syncing && status.beacon.syncing == Some(false) && problems.beacon.is_none();
    let is_away = !is_syncing && !is_synced;
    let all = [("synced", is_synced), ("syncing", is_syncing), ("unknown", is_away)];
    let mut rows = state_rows("ssv_cl_sync_status", status.beacon.node.as_deref(), &all);
    // The published alert rules call `unknown` `inactive`. The row has no address, so the alert holds while
    // beacon nodes are tried in turn.
    rows.extend(state_rows("ssv_cl_sync_status", None, &[("inactive", is_away)]));
    gauges(registry, "ssv_cl_sync_status", "The state of the beacon node", rows);
    let behind = status.beacon.head_slot.map_or(0, |head| status.slot.saturating_sub(head));
    gauge(
        registry,
        "ssv_cl_sync_distance",
        "Slots between the beacon node's head and the current slot",
        behind,
    );
    let contract = &status.registry;
    let has_failed = problems.execution.is_some();
    let is_syncing = !has_failed && problems.registry.is_some();
    let all = [("ready", !has_failed && !is_syncing), ("syncing", is_syncing), ("failure", has_failed)];
    let rows = state_rows("ssv_el_status", contract.client.as_deref(), &all);
    gauges(registry, "ssv_el_sync_status", "The state of the execution client", rows);
    let help = "Execution blocks that the registry sync is behind";
    gauge(registry, "ssv_el_sync_distance", help, contract.blocks_behind);
    let help = "Last execution block processed by the registry sync";
    let block = contract.block.unwrap_or(0);
    gauge(registry, "ssv_el_sync_last_processed_block", help, block);
    gauge(registry, "ssv_event_syncer_handler_last_processed_block", help, block);
}

/// Submitted duties, counted by epoch and role.
#[derive(Debug, Default)]
pub(crate) struct Submissions(BTreeMap<(Epoch, DutyRole), u64>);

impl Submissions {
    pub(crate) fn add_record(&mut self, record: &DutyRecord) {
        if record.outcome != Outcome::Submitted {
            return;
        }
        let of_role = self.0.entry((record.epoch, record.role)).or_default();
        *of_role = of_role.saturating_add(1);
    }

    /// Registers the last full epoch's submissions. Attestations get a row even at 0: that is when an alert
    /// must fire.
    pub(crate) fn register(&self, registry: &mut Registry, status: &Status) {
        let now = Epoch(status.slot.checked_div(status.slots_per_epoch).unwrap_or(0));
        let before = self.0.iter().filter(|((epoch, _), _)| epoch.next() == now);
        let rows = before.map(|((_, role), submitted)| (*role, *submitted)).chain([(DutyRole::Attester, 0)]);
        let rows = by("ssv_beacon_role", rows.map(|(role, submitted)| (role_name(role), submitted)));
        // The dashboard reads the first name, the alert rules the second.
        for name in ["ssv_runner_submissions", "ssv_validator_submissions"] {
            gauges(registry, name, "Submissions in the previous epoch", rows.clone());
        }
    }
}

/// As in ssv 2.3, the status counts overlap.
fn register_validators(registry: &mut Registry, status: &Status) {
    let of = |state| count(status.validators.count(state));
    let ready = of(ValidatorCondition::Ready);
    let rows = [
        ("attesting", ready),
        ("participating", ready),
        ("active", ready),
        (
            "not_activated",
            of(ValidatorCondition::NotYetActive).saturating_sub(count(status.validators.unknown)),
        ),
        ("unknown", count(status.validators.unknown)),
        ("slashed", count(status.validators.slashed)),
        ("exiting", of(ValidatorCondition::Exiting)),
    ];
    let rows = rows.map(|(name, validators)| (vec![("ssv_validator_status", name.to_owned())], validators));
    gauges(registry, "ssv_validator_validators_per_status", "Validators of this operator, by status", rows);
    if let Some(open) = &status.safety.doppelganger {
        let watched = count(open.under_observation);
        let safe = ready.saturating_sub(watched);
        let label = |is_unsafe: &str| vec![("ssv_doppelganger_validators_unsafe", is_unsafe.to_owned())];
        let rows = [(label("true"), watched), (label("false"), safe)];
        let help = "Validators by doppelganger check state";
        gauges(registry, "ssv_doppelganger_validators_state", help, rows);
    }
}
