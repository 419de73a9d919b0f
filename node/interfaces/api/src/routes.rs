//! Every route of the API.

use axum::Json;

use crate::http::node::Node;
use crate::http::params::{IgnoredParams, NoParams};
use crate::http::table::RouteTable;
use crate::view::NodeView;
use crate::{
    checkpoints, clusters, decideds, duties, go_node, metrics, operators, probes, rewards, slots, stakes,
    validators,
};

/// Routes for monitoring and service managers.
pub(crate) fn monitoring<V: NodeView>() -> RouteTable<V> {
    RouteTable::new()
        .get("/livez", "Liveness: whether the process responds", probes::liveness)
        .get("/readyz", "Readiness: whether the node can do its duties, by status code", probes::readiness)
        .get("/metrics", "Metrics for Prometheus", |node, IgnoredParams {}| metrics::answer(node))
}

/// Every API route.
pub(crate) fn all<V: NodeView>() -> RouteTable<V> {
    let decided = "Signers of each duty, in the format of the Go node's exporter";
    monitoring()
        .get("/v1/status", "Node status", async |node: Node<V>, NoParams {}| {
            Ok(Json(node.view.status().await))
        })
        .get("/v1/validators", "Validators with their state and the reason for it", validators::answer)
        .get("/v1/clusters", "Clusters with balance, runway and operator participation", clusters::answer)
        .get("/v1/stakes", "Balances, credentials and queued deposits of up to 64 keys", stakes::answer)
        .get("/v1/operators", "Operators with fee, privacy and participation", operators::answer)
        .get("/v1/checkpoints", "Registry checkpoints that this node serves", checkpoints::list)
        .get(
            "/v1/checkpoint",
            "Download a registry checkpoint file, or an operator's receipt proofs",
            checkpoints::download,
        )
        .get(
            "/v1/committees",
            "The health of each committee, and its operators' participation",
            async |node: Node<V>, NoParams {}| Ok(Json(node.committees().await?)),
        )
        .get("/v1/duties", "The duties of up to 64 slots", duties::answer)
        .get("/v1/slots", "Duty outcome counts for up to 64 slots", slots::answer)
        .get("/v1/rewards", "Earned and ideal rewards, and losses by cause", rewards::answer)
        .get("/v1/reasons", "Why duties fail, and what to do", async |node: Node<V>, NoParams {}| {
            Ok(Json(node.view.reasons()))
        })
        .get("/v1/peers", "Connected and recent peers", async |node: Node<V>, NoParams {}| {
            Ok(Json(node.view.peers().await))
        })
        .get("/v1/node/identity", "Identity, in the Go node's format", async |node: Node<V>, NoParams {}| {
            Ok(Json(go_node::IdentityAnswer::from(node.view.identity())))
        })
        .get("/v1/node/peers", "Peers, in the Go node's format", async |node: Node<V>, NoParams {}| {
            Ok(Json(go_node::peers(node.view.peers().await)))
        })
        .get("/v1/node/topics", "Topics, in the Go node's format", async |node: Node<V>, NoParams {}| {
            Ok(Json(go_node::topics(&node.view.peers().await)))
        })
        .get("/v1/node/health", "Health, in the Go node's format", async |node: Node<V>, NoParams {}| {
            let view = &node.view;
            Ok(Json(go_node::health(view.problems(), &view.peers().await, view.identity())))
        })
        .get("/v1/exporter/decideds", decided, decideds::by_query)
        .post("/v1/exporter/decideds", decided, decideds::by_body)
        .with_events()
        .with_page_and_document()
}
