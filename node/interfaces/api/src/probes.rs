//! `GET /livez` and `GET /readyz`, for service managers and load balancers: the status code is the answer.

use api_client::Status;
use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use health::Code;
use schemars::{JsonSchema, SchemaGenerator};
use serde::Serialize;
use types::Open;

use crate::http::answer::{Answer, Refusal, json_response};
use crate::http::node::Node;
use crate::http::params::IgnoredParams;
use crate::view::NodeView;

/// Whether this route is served without a token.
pub(crate) fn is_probe(path: &str) -> bool {
    matches!(path, "/livez" | "/readyz")
}

/// Strips the reasons from `/readyz` for callers with no token: they name clients, operators and owners.
pub(crate) fn without_reasons(answer: Response) -> Response {
    if answer.status().is_client_error() {
        return answer;
    }
    let ready = answer.status().is_success();
    Readiness { ready, not_ready_because: Vec::new(), not_ready_codes: Vec::new() }.into_response()
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Liveness {
    pub alive: bool,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Readiness {
    pub ready: bool,
    /// Empty for a caller that lacks a required token, or uses a foreign host name.
    pub not_ready_because: Vec<String>,
    /// The code of each entry of `not_ready_because`, in the same order.
    pub not_ready_codes: Vec<Open<Code>>,
}

pub(crate) async fn liveness<V>(_: Node<V>, _: IgnoredParams) -> Result<Json<Liveness>, Refusal> {
    Ok(Json(Liveness { alive: true }))
}

pub(crate) async fn readiness<V: NodeView>(node: Node<V>, _: IgnoredParams) -> Result<Readiness, Refusal> {
    let Status { ready, not_ready_because, not_ready_codes, .. } = node.view.status().await;
    Ok(Readiness { ready, not_ready_because, not_ready_codes })
}

impl IntoResponse for Readiness {
    fn into_response(self) -> Response {
        let code = if self.ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        (code, Json(self)).into_response()
    }
}

impl Answer for Readiness {
    fn responses(schemas: &mut SchemaGenerator) -> Vec<(&'static str, serde_json::Value)> {
        vec![
            ("200", json_response::<Self>("Ready", schemas)),
            ("503", json_response::<Self>("Not ready", schemas)),
        ]
    }
}
