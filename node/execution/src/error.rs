//! Why a call failed, and what may help: less at once, more time, or another client.

use jsonrpsee::core::client::Error as RpcError;
use jsonrpsee::http_client::transport::Error as HttpError;

use crate::refusal::refusal;

/// JSON-RPC: there is no such method.
const METHOD_NOT_FOUND: i32 = -32601;
/// Geth: the block is older than the history it keeps. Fewer such blocks are as old.
const HISTORY_PRUNED: i32 = 4444;
const TOO_MANY_REQUESTS: u16 = 429;

/// Why a call failed.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CallError {
    /// The client answered with an error.
    #[error("it answered with error {code}: {message}")]
    Refused {
        /// JSON-RPC error code.
        code: i32,
        /// Its words.
        message: String,
    },
    /// The client, or what stands before it, answered with an HTTP status alone.
    #[error("it answered with HTTP status {0}")]
    Status(u16),
    /// Too many requests in too little time.
    #[error("it limits the number of requests")]
    Throttled,
    /// No answer in time.
    #[error("it did not answer in time")]
    Timeout,
    /// The answer cannot be understood.
    #[error("its answer cannot be understood: {0}")]
    Unreadable(String),
    /// The answer does not fit the question, or another answer; asked again it usually does.
    #[error("{0}")]
    Contradiction(String),
    /// No connection.
    #[error("{0}")]
    Lost(String),
}

impl CallError {
    /// Whether less at once may be answered. Providers refuse what is too much in every way there is: by an error, under any status, or by
    /// silence.
    pub const fn is_too_much(&self) -> bool {
        match self {
            Self::Refused { code, .. } => *code != HISTORY_PRUNED,
            Self::Status(_) | Self::Timeout | Self::Unreadable(_) => true,
            Self::Throttled | Self::Contradiction(_) | Self::Lost(_) => false,
        }
    }

    /// Whether the client does not know the method. Some say so in words of their own.
    pub fn is_unknown_method(&self) -> bool {
        let Self::Refused { code, message } = self else { return false };
        let message = message.to_lowercase();
        *code == METHOD_NOT_FOUND
            || ["unsupported method", "not supported", "does not exist", "not available", "disabled"]
                .iter()
                .any(|words| message.contains(words))
    }

    pub(crate) fn of_answer(code: i32, message: &str) -> Self {
        let lower = message.to_lowercase();
        let is_rate = ["too many requests", "rate limit", "request rate", "per second"]
            .iter()
            .any(|words| lower.contains(words));
        if code == i32::from(TOO_MANY_REQUESTS) || is_rate {
            return Self::Throttled;
        }
        Self::Refused { code, message: message.to_owned() }
    }
}

impl From<RpcError> for CallError {
    fn from(error: RpcError) -> Self {
        if let Some(why) = refusal(&error) {
            return Self::Lost(why);
        }
        if let RpcError::Transport(cause) = &error
            && let Some(HttpError::Rejected { status_code }) = cause.downcast_ref()
        {
            return if *status_code == TOO_MANY_REQUESTS {
                Self::Throttled
            } else {
                Self::Status(*status_code)
            };
        }
        match error {
            RpcError::Call(error) => Self::of_answer(error.code(), error.message()),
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
            | RpcError::ServiceDisconnect) => Self::Lost(in_full(&error)),
        }
    }
}

/// An error with its causes: the first one alone mostly says "transport".
fn in_full(error: &dyn std::error::Error) -> String {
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
