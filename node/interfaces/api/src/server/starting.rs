//! Responses served until the node has opened its keys and databases.

use std::time::Duration;

use api_client::ErrorCode;
use axum::Json;
use axum::response::{IntoResponse, Response};

use crate::http::answer::Refusal;
use crate::probes::{Liveness, Readiness, is_probe};

const STARTING: &str = "the node is starting (opening keys and databases): try again in a moment";

/// How long a request waits for startup. That is usually enough, so a script that finds the port open gets
/// its response.
pub(super) fn max_wait(path: &str) -> Duration {
    if is_probe(path) { Duration::ZERO } else { Duration::from_secs(2) }
}

pub(super) fn answer(path: &str) -> Response {
    match path {
        "/livez" => Json(Liveness { alive: true }).into_response(),
        "/readyz" => Readiness {
            ready: false,
            not_ready_because: vec![STARTING.to_owned()],
            not_ready_codes: vec![health::Code::Starting.into()],
        }
        .into_response(),
        _ => Refusal::unavailable(ErrorCode::NodeStarting, STARTING).into_response(),
    }
}
