//! A client that fails in part: which questions it fails, and how.

use std::time::Duration;

use serde_json::{Value, json};

use super::habits::Refused;

/// A kind of request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    /// The chain id, the syncing state and the contract's code.
    Greeting,
    /// The newest block.
    Head,
    /// The finalized block.
    Finalized,
    /// A block or header by its number.
    Header,
    /// Logs, of a range or of one block.
    Logs,
    /// A block's receipts.
    Receipts,
}

impl Question {
    /// Every kind.
    pub const ALL: &[Self] =
        &[Self::Greeting, Self::Head, Self::Finalized, Self::Header, Self::Logs, Self::Receipts];

    fn of(method: &str, parameters: &Value) -> Self {
        match (method, parameters[0].as_str()) {
            ("eth_getBlockByNumber", Some("latest")) => Self::Head,
            ("eth_getBlockByNumber", Some("finalized")) => Self::Finalized,
            ("eth_getBlockByNumber" | "eth_getHeaderByNumber", _) => Self::Header,
            ("eth_getLogs", _) => Self::Logs,
            ("eth_getBlockReceipts", _) => Self::Receipts,
            _ => Self::Greeting,
        }
    }
}

/// How a question is failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Symptom {
    /// A JSON-RPC error.
    Error,
    /// The right answer, so much later.
    Delay(Duration),
    /// "Too many requests".
    RateLimit,
    /// `null`.
    Null,
    /// An empty list.
    Empty,
    /// A value that is no answer to anything.
    Garbage,
}

impl Symptom {
    /// No answer within any test's time.
    pub const HANG: Self = Self::Delay(Duration::from_secs(3600));

    /// What is answered in place of the right answer.
    pub fn answer(self) -> Option<Result<Value, Refused>> {
        Some(match self {
            Self::Delay(_) => return None,
            Self::Error => Err((-32603, "internal error", 200)),
            Self::RateLimit => Err((-32005, "too many requests", 200)),
            Self::Null => Ok(Value::Null),
            Self::Empty => Ok(json!([])),
            Self::Garbage => Ok(json!("<html>")),
        })
    }
}

/// One symptom, for some kinds of request.
#[derive(Clone, Copy, Debug)]
pub struct Illness {
    /// All other questions are answered well.
    pub questions: &'static [Question],
    /// What these get.
    pub symptom: Symptom,
}

impl Illness {
    /// The symptom that this call meets.
    pub fn symptom_of(self, method: &str, parameters: &Value) -> Option<Symptom> {
        self.questions.contains(&Question::of(method, parameters)).then_some(self.symptom)
    }
}
