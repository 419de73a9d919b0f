//! Whether a client is syncing. `eth_syncing` alone does not tell.
//!
//! Reth names no distance however far behind it is, and neither does Geth with an empty database. Geth and Nethermind give the same answer at the
//! head, for hours, while they index transactions or fetch old receipts. The age of the head tells these apart.

use std::fmt;

use alloy_primitives::U64;
use common::time::unix_seconds;
use jsonrpsee::rpc_params;
use serde::Deserialize;
use serde_json::Value;
use types::rules::NetworkRules;

use crate::{CallError, Client, Header};

/// A client that says it is syncing is believed if its head is older than so many slots.
const OLD_SLOTS: u64 = 8;

/// What a client says of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syncing {
    /// It is not syncing, or its provider does not pass the question on.
    No,
    /// It is so many blocks behind, at least one.
    Behind(u64),
    /// It is syncing, and names no distance.
    Untold,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Progress {
    current_block: U64,
    highest_block: U64,
}

impl Syncing {
    /// The distance that it names; 0 for none.
    pub const fn blocks(self) -> u64 {
        if let Self::Behind(blocks) = self { blocks } else { 0 }
    }

    /// Whether this head is not yet that of the chain.
    pub fn lags(self, head: &Header, rules: &NetworkRules) -> bool {
        let age = unix_seconds().saturating_sub(head.timestamp());
        match self {
            Self::No => false,
            Self::Behind(_) => true,
            Self::Untold => head.number() == 0 || age > OLD_SLOTS.saturating_mul(rules.seconds_per_slot),
        }
    }
}

impl fmt::Display for Syncing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::No => f.write_str("not syncing"),
            Self::Untold => f.write_str("syncing"),
            Self::Behind(blocks) => write!(f, "syncing, {} behind", common::words::plural(*blocks, "block")),
        }
    }
}

impl Client {
    /// Whether it is syncing, by its own account.
    pub async fn syncing(&self) -> Result<Syncing, CallError> {
        let progress = match self.call::<Value>("eth_syncing", rpc_params![]).await {
            Ok(Value::Bool(false)) => return Ok(Syncing::No),
            Err(error) if error.is_refusal() => return Ok(Syncing::No),
            answer => Progress::deserialize(answer?),
        };
        Ok(match progress.map(|told| told.highest_block.saturating_sub(told.current_block).to::<u64>()) {
            Ok(0) | Err(_) => Syncing::Untold,
            Ok(blocks) => Syncing::Behind(blocks),
        })
    }
}
