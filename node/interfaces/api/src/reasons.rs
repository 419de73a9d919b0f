//! `GET /v1/reasons`: the meaning of each duty failure reason, and what to do.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// `GET /v1/reasons`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reasons {
    /// Keyed by the reason's name in duty records.
    pub reasons: BTreeMap<String, Reason>,
}

/// Why a duty fails.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reason {
    /// The phase in which the duty fails; `room` in duty records.
    pub phase: String,
    /// What happened, in a sentence.
    pub meaning: String,
    /// What the operator of this node can do.
    pub advice: String,
}
