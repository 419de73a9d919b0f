//! Why a call failed, and what may help: a smaller request, time, or another client.

use common::Secrets;
use jsonrpsee::core::client::Error as RpcError;
use jsonrpsee::core::http_helpers::HttpError as BodyError;
use jsonrpsee::http_client::transport::Error as HttpError;
use jsonrpsee::types::ErrorObject;

use crate::refusal::diagnose_url;

/// JSON-RPC: there is no such method.
const METHOD_NOT_FOUND: i32 = -32601;
/// Geth's code for a pruned block. A smaller range would be pruned as well.
const HISTORY_PRUNED: i32 = 4444;
/// Geth and most others: the call was reverted.
const REVERTED: i32 = 3;
/// Older Nethermind: the call failed in the EVM; the error data has the details.
const VM_ERROR: i32 = -32015;
const UNAUTHORIZED: u16 = 401;
const REQUEST_TIMEOUT: u16 = 408;
const TOO_MANY_REQUESTS: u16 = 429;
/// Maximum error message length, in characters.
const MAX_MESSAGE_CHARS: usize = 4_096;

/// Why a call failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CallError {
    /// The client answered with an error.
    #[error("JSON-RPC error {code}: {message}")]
    Refused {
        /// JSON-RPC error code.
        code: i32,
        /// The text.
        message: String,
        /// The revert data, if the contract call reverted.
        revert: Option<Vec<u8>>,
    },
    /// The client, or a proxy in front of it, returned only an HTTP status.
    #[error("HTTP status {0}")]
    Status(u16),
    /// Too many requests in too little time.
    #[error("rate limited")]
    Throttled,
    /// A call timed out.
    #[error("request timed out")]
    Timeout,
    /// The response cannot be parsed.
    #[error("invalid response: {0}")]
    Unreadable(String),
    /// The response contradicts the request or another response. A retry usually succeeds.
    #[error("{0}")]
    Contradiction(String),
    /// The URL serves something else, or denies access. Holds the response and advice.
    #[error("{0}")]
    NotServed(String),
    /// No connection.
    #[error("{0}")]
    Lost(String),
}

impl CallError {
    /// Whether a smaller request may succeed. Providers reject oversized requests in every way: a JSON-RPC
    /// error, any HTTP status, or a timeout.
    pub const fn is_too_much(&self) -> bool {
        match self {
            Self::Refused { code, .. } => *code != HISTORY_PRUNED,
            Self::Status(_) | Self::Timeout | Self::Unreadable(_) => true,
            Self::Throttled | Self::Contradiction(_) | Self::NotServed(_) | Self::Lost(_) => false,
        }
    }

    /// Whether the client understood the request and rejected it, with whatever message.
    pub(crate) const fn is_refusal(&self) -> bool {
        matches!(self, Self::Refused { .. } | Self::Status(400..=499 | 501)) && !self.is_passing()
    }

    /// Whether the error is transient: the client or a gateway is busy or down.
    pub const fn is_passing(&self) -> bool {
        matches!(self, Self::Status(REQUEST_TIMEOUT | 500 | 502..))
    }

    /// Whether this is the JSON-RPC error "method not found".
    pub(crate) const fn is_unknown_method(&self) -> bool {
        matches!(self, Self::Refused { code: METHOD_NOT_FOUND, .. })
    }

    /// Removes `secrets` from the error message.
    pub(crate) fn without_secrets(mut self, secrets: &Secrets) -> Self {
        match &mut self {
            Self::Refused { message: words, .. }
            | Self::Unreadable(words)
            | Self::NotServed(words)
            | Self::Lost(words) => {
                *words = secrets.hide(&words.chars().take(MAX_MESSAGE_CHARS).collect::<String>());
            }
            Self::Status(_) | Self::Throttled | Self::Timeout | Self::Contradiction(_) => {}
        }
        self
    }

    pub(crate) fn from_error_object(answer: &ErrorObject<'_>) -> Self {
        let (code, message, revert) = (answer.code(), answer.message(), revert_data(answer));
        let lower = message.to_lowercase();
        let is_rate = ["too many requests", "rate limit", "request rate", "per second"]
            .iter()
            .any(|words| lower.contains(words));
        // A revert reason can hold any text.
        if revert.is_none() && (code == i32::from(TOO_MANY_REQUESTS) || is_rate) {
            return Self::Throttled;
        }
        Self::Refused { code, message: message.to_owned(), revert }
    }

    /// Converts an error of a client known to work. Providers reject methods or old blocks with any status.
    pub(crate) fn from_working_client(error: RpcError) -> Self {
        if let RpcError::Transport(cause) = &error
            && let Some(HttpError::Rejected { status_code }) = cause.downcast_ref()
        {
            return match *status_code {
                TOO_MANY_REQUESTS => Self::Throttled,
                UNAUTHORIZED => {
                    Self::NotServed("HTTP status 401: the login or API key is no longer accepted".to_owned())
                }
                status => Self::Status(status),
            };
        }
        if let RpcError::Transport(cause) = &error
            && let Some(HttpError::Http(body @ (BodyError::TooLarge | BodyError::Malformed))) =
                cause.downcast_ref()
        {
            return Self::Unreadable(body.to_string());
        }
        match error {
            RpcError::Call(error) => Self::from_error_object(&error),
            RpcError::RequestTimeout => Self::Timeout,
            RpcError::ParseError(error) => Self::Unreadable(error.to_string()),
            error @ RpcError::InvalidRequestId(_) => Self::Unreadable(error.to_string()),
            error @ (RpcError::Transport(_)
            | RpcError::RestartNeeded(_)
            | RpcError::InvalidSubscriptionId
            | RpcError::Custom(_)
            | RpcError::HttpNotImplemented
            | RpcError::EmptyBatchRequest(_)
            | RpcError::RegisterMethod(_)
            | RpcError::ServiceDisconnect) => Self::Lost(common::tls::with_advice(with_causes(&error))),
        }
    }
}

/// Converts a first call's error.
impl From<RpcError> for CallError {
    fn from(error: RpcError) -> Self {
        diagnose_url(&error).map_or_else(|| Self::from_working_client(error), Self::NotServed)
    }
}

/// Returns the revert data if the error is a revert. It is hex, which some clients wrap in an object or
/// prefix.
fn revert_data(error: &ErrorObject<'_>) -> Option<Vec<u8>> {
    let data = error.data().and_then(|data| serde_json::from_str::<serde_json::Value>(data.get()).ok());
    let text = data
        .as_ref()
        .and_then(|data| data.as_str().or_else(|| data.get("data")?.as_str()))
        .unwrap_or_default();
    let bytes =
        text.split(' ').take(2).find_map(|word| alloy_primitives::hex::decode(word.strip_prefix("0x")?).ok());
    let is_named = [error.message(), text].iter().any(|words| words.to_lowercase().contains("revert"));
    let is_revert = error.code() == REVERTED || is_named || (error.code() == VM_ERROR && bytes.is_some());
    is_revert.then(|| bytes.unwrap_or_default())
}

/// Formats an error with its causes: alone it mostly says "transport".
fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut next = error.source();
    while let Some(cause) = next {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text.push_str(": ");
            text.push_str(&cause_text);
        }
        next = cause.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn answered(code: i32, message: &str, data: Value) -> CallError {
        RpcError::Call(ErrorObject::owned(code, message.to_owned(), Some(data))).into()
    }

    #[test]
    fn the_reason_of_a_revert_is_found_wherever_clients_put_it() {
        for (code, message, data, expected) in [
            (3, "execution reverted", json!("0x961e"), Some(vec![0x96, 0x1e])),
            (-32000, "reverted", json!({ "data": "0x961e" }), Some(vec![0x96, 0x1e])),
            (3, "execution reverted: rate limit", Value::Null, Some(Vec::new())),
            (-32015, "VM execution error.", json!("err: revert (supplied gas 36000000)"), Some(Vec::new())),
            (-32015, "VM execution error.", json!("Out of gas"), None),
            (-32000, "nonce too low", Value::Null, None),
            (-32000, "not processed in time", json!("0x961e"), None),
        ] {
            let error = answered(code, message, data);
            assert!(matches!(&error, CallError::Refused { revert, .. } if *revert == expected), "{error:?}");
        }
    }

    #[test]
    fn the_reason_of_a_revert_is_found_with_each_client() {
        for habits in test_support::execution::habits::Habits::all() {
            for answer in habits.get("/revert").unwrap().as_array().unwrap() {
                let error = CallError::from_error_object(&serde_json::from_str(&answer.to_string()).unwrap());
                let reason = [0x96, 0x1e, 0x3e, 0x8c];
                assert!(
                    matches!(&error, CallError::Refused { revert: Some(data), .. } if *data == reason),
                    "{answer}"
                );
            }
        }
    }

    /// Besu answers 408 when a call takes too long.
    #[test]
    fn a_busy_client_has_refused_nothing() {
        assert_eq!([408, 500, 503].map(|status| CallError::Status(status).is_refusal()), [false; 3]);
    }

    #[test]
    fn a_rate_limit_is_known_by_every_wording() {
        for words in [
            "Rate limit reached",
            "too many requests",
            "request rate exceeded",
            "at most 10 calls per second",
        ] {
            assert!(matches!(answered(-32005, words, Value::Null), CallError::Throttled), "{words}");
        }
    }

    /// Providers say "too much" in every way there is.
    #[test]
    fn less_is_asked_for_however_a_request_is_refused() {
        let is_too_much = |error: HttpError| {
            CallError::from_working_client(RpcError::Transport(error.into())).is_too_much()
        };
        let status = |status_code| is_too_much(HttpError::Rejected { status_code });
        assert_eq!([400, 403, 413, 422, 500, 502, 504].map(status), [true; 7]);
        assert_eq!([401, 429].map(status), [false; 2]);
        assert!(is_too_much(HttpError::Http(BodyError::TooLarge)));
        assert!(CallError::from(RpcError::RequestTimeout).is_too_much());
    }
}
