//! What a server answers until the node has opened its keys and databases.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};

use crate::http::answer::Refusal;
use crate::probes::{Liveness, Readiness};

const STARTING: &str = "the node is starting: it opens its keys and databases; ask again in a moment";

pub(super) fn answer(path: &str) -> Response {
    match path {
        "/livez" => Json(Liveness { alive: true }).into_response(),
        "/readyz" => Readiness { ready: false, not_ready_because: vec![STARTING.to_owned()] }.into_response(),
        _ => Refusal::new(StatusCode::SERVICE_UNAVAILABLE, STARTING).into_response(),
    }
}
