//! `GET /metrics`: everything that the node counts, as OpenMetrics text.

use api_client::Status;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use prometheus_client::encoding::text::encode;
use prometheus_client::registry::Registry;
use schemars::SchemaGenerator;
use serde_json::{Value, json};

use crate::http::answer::{Answer, Refusal, Result};
use crate::http::node::Node;
use crate::series::{by, count, gauge, gauges};
use crate::view::NodeView;
use crate::{
    beacon_nodes, clusters, committees, counters, events, figures, forks, go_metrics, health, owners,
    rewards, safety, score, signer, standby, validators,
};

const CONTENT_TYPE: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

pub(crate) struct Metrics(String);

impl IntoResponse for Metrics {
    fn into_response(self) -> Response {
        ([(header::CONTENT_TYPE, CONTENT_TYPE)], self.0).into_response()
    }
}

impl Answer for Metrics {
    fn responses(_: &mut SchemaGenerator) -> Vec<(&'static str, Value)> {
        // Generators of clients do not know OpenMetrics, and would read the answer as an error in JSON.
        let text = json!({ "schema": { "type": "string" } });
        let content = json!({ CONTENT_TYPE: text, "text/plain": text });
        vec![("200", json!({ "description": "The metrics", "content": content }))]
    }
}

/// Renders current metrics.
pub(crate) async fn answer<V: NodeView>(node: Node<V>) -> Result<Metrics> {
    let (status, peers, counted) =
        (node.view.status().await, node.view.peers().await, node.view.counters().await);
    // On error, still serve other metrics.
    let recent = node.recent(status.slot).await.unwrap_or_default();
    node.read(move |view| {
        let mut all = Registry::default();
        figures::register(&mut all, &view.figures());
        counters::register(&mut all, &counted);
        go_metrics::register(&mut all, &status, &peers, &view.problems());
        recent.submissions.register(&mut all, &status);
        let registry = all.sub_registry_with_prefix("capstan");
        register_status(registry, &status);
        crate::peers::register(registry, &status.peers, &counted.parted);
        recent.proposals.register(registry, &status, &counted);
        let assigned = view.validators();
        validators::register(registry, &assigned);
        let clusters = view.clusters();
        clusters::register(registry, &clusters);
        owners::register(registry, view.owners());
        rewards::register(registry, view.newest_rewards());
        events::register(registry, view.events());
        let judged = recent.committees.with_health(&view.committees(), status.operator.id);
        committees::register(registry, &judged.committees, &clusters, &assigned);
        let mut text = String::new();
        encode(&mut text, &all).map_err(|_| Refusal::internal("cannot encode the metrics"))?;
        Ok(Metrics(text))
    })
    .await
}

fn register_status(registry: &mut Registry, status: &Status) {
    let sums = [
        ("scheduled", status.duties.scheduled),
        ("submitted", status.duties.submitted),
        ("failed", status.duties.failed),
        ("running", status.duties.running),
        ("not_selected", status.duties.not_selected),
    ];
    let help = "Duties since the node started; scheduled = submitted + failed + running, and not_selected is counted separately";
    gauges(registry, "duties", help, by("outcome", sums));
    let by_reason = [
        ("gossip_refused", "Gossip messages refused, by validation rule", &status.refused),
        (
            "dropped",
            "Items dropped at a queue or cache limit, by component (room) and reason",
            &status.dropped,
        ),
    ];
    for (name, help, counts) in by_reason {
        gauges(registry, name, help, by("reason", counts.clone()));
    }
    let completeness = &status.registry.completeness;
    let basis = completeness.checkpoint.as_ref();
    let in_use = basis.filter(|basis| basis.is_in_use());
    let single = [
        ("ready", "Whether the node can do its duties", u64::from(status.ready)),
        (
            "registry_block",
            "Last execution block processed by the registry sync",
            status.registry.block.unwrap_or(0),
        ),
        (
            "registry_proven_block",
            "Last block up to which the registry is verified to be complete",
            completeness.proven_block.unwrap_or(0),
        ),
        (
            "registry_holes",
            "Blocks whose registry events an execution client omitted, since the node started",
            completeness.holes,
        ),
        (
            "registry_repaired",
            "Repairs of missing events in the stored registry, since the node started",
            completeness.repaired,
        ),
        (
            "registry_checkpoint_block",
            "Block of the registry checkpoint in use; 0 if synced from the contract's history",
            in_use.map_or(0, |basis| basis.block),
        ),
        (
            "registry_audited_percent",
            "Audited percentage of the contract history before the registry checkpoint; 100 without one",
            in_use.map_or(100, |basis| basis.audited_percent),
        ),
        (
            "registry_checkpoint_wrong",
            "Whether the audit found the registry checkpoint to be wrong",
            u64::from(basis.is_some_and(api_client::Basis::is_wrong)),
        ),
        ("beacon_head_slot", "Latest head slot seen", status.beacon.head_slot.unwrap_or(0)),
        ("peers_connected", "Peers that completed the handshake", count(status.peers.connected)),
        (
            "trusted_peers_missing",
            "Trusted peers that are not connected",
            count(status.peers.trusted.iter().filter(|peer| !peer.is_connected).count()),
        ),
        ("validators_mine", "Validators assigned to this operator", count(status.validators.mine)),
        ("shares_ready", "Shares that can sign", count(status.validators.ready)),
        ("observer", "Whether the node runs as an observer", u64::from(status.is_observer)),
        ("slot", "The current slot", status.slot),
    ];
    for (name, help, value) in single {
        gauge(registry, name, help, value);
    }
    health::register(registry, status);
    beacon_nodes::register(registry, &status.beacon.nodes);
    safety::register(registry, &status.safety);
    score::register(registry, status.score.as_ref());
    signer::register(registry, status.signer.as_ref());
    standby::register(registry, status.standby.as_ref());
    forks::register(registry, &status.forks);
}
