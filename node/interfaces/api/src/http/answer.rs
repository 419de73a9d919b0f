//! Responses and errors.

use api_client::ErrorCode;
use axum::Json;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use schemars::{JsonSchema, SchemaGenerator};
use serde::Serialize;
use serde_json::{Value, json};

use crate::view::ViewError;

/// A result whose error is a [`Refusal`], unless another is named.
pub(crate) type Result<T, E = Refusal> = std::result::Result<T, E>;

/// A response with an OpenAPI schema.
pub(crate) trait Answer: IntoResponse + Send + 'static {
    /// Its OpenAPI responses, by status code.
    fn responses(schemas: &mut SchemaGenerator) -> Vec<(&'static str, Value)>;
}

impl<T: Serialize + JsonSchema + Send + 'static> Answer for Json<T> {
    fn responses(schemas: &mut SchemaGenerator) -> Vec<(&'static str, Value)> {
        vec![("200", json_response::<T>("Success", schemas))]
    }
}

/// The OpenAPI response of a JSON body.
pub(crate) fn json_response<T: JsonSchema>(description: &str, schemas: &mut SchemaGenerator) -> Value {
    let schema = schemas.subschema_for::<T>();
    json!({ "description": description, "content": { "application/json": { "schema": schema } } })
}

/// An error response.
#[derive(Debug, Serialize, JsonSchema, thiserror::Error)]
#[error("{error}")]
pub(crate) struct Refusal {
    #[serde(skip)]
    http: StatusCode,
    code: ErrorCode,
    /// Whether the same request may succeed later.
    retryable: bool,
    /// The text of the HTTP status.
    status: &'static str,
    /// What is wrong and what to do.
    error: String,
}

impl Refusal {
    pub(crate) fn new(http: StatusCode, code: ErrorCode, why: impl Into<String>) -> Self {
        let status = http.canonical_reason().unwrap_or_default();
        Self { http, code, retryable: code.is_retryable(), status, error: why.into() }
    }

    /// A 503, for what may pass.
    pub(crate) fn unavailable(code: ErrorCode, why: impl Into<String>) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, code, why)
    }

    pub(crate) fn stopping() -> Self {
        Self::unavailable(ErrorCode::NodeStopping, "the node is stopping")
    }

    pub(crate) fn bad_request(why: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, ErrorCode::InvalidArgument, why)
    }

    pub(crate) fn internal(error: impl std::fmt::Display) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, ErrorCode::Failed, error.to_string())
    }
}

impl From<ViewError> for Refusal {
    fn from(error: ViewError) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, ErrorCode::StorageFailed, error.to_string())
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let challenge = (self.http == StatusCode::UNAUTHORIZED).then_some([("www-authenticate", "Bearer")]);
        (self.http, challenge, Json(self)).into_response()
    }
}
