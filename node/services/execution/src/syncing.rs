//! Whether a client is syncing. `eth_syncing` alone does not tell.
//!
//! Reth reports no distance however far behind it is, nor does Geth with an empty database. Geth and
//! Nethermind respond the same at the head, for hours, while they index transactions or fetch old receipts.
//! The age of the head tells these apart. Outside a running download, a new client reports no sync at all.

use std::fmt;

use alloy_primitives::U64;
use common::time::unix_seconds;
use jsonrpsee::rpc_params;
use serde::Deserialize;
use serde_json::Value;
use types::rules::NetworkRules;

use crate::{CallError, Client, Header};

/// A client that reports syncing is believed if its head is over this many slots old.
const OLD_SLOTS: u64 = 8;
/// A local chain may have its contract in block 0, and stay there for a while. No chain does so for a day.
const OLD_GENESIS_SECONDS: u64 = 24 * 3600;

/// The reported sync state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syncing {
    /// Not syncing, or the provider does not support `eth_syncing`.
    No,
    /// This many blocks behind, at least one.
    Behind(u64),
    /// Syncing, with no distance reported.
    Untold,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Progress {
    current_block: U64,
    highest_block: U64,
}

impl Syncing {
    /// Reported blocks behind; 0 if unknown.
    pub const fn blocks(self) -> u64 {
        if let Self::Behind(blocks) = self { blocks } else { 0 }
    }

    /// Whether `head` is behind the chain's head.
    pub fn lags(self, head: &Header, rules: &NetworkRules) -> bool {
        let age = unix_seconds().saturating_sub(head.timestamp());
        let is_empty =
            head.number() < rules.deploy_block || (head.number() == 0 && age > OLD_GENESIS_SECONDS);
        match self {
            Self::No => is_empty,
            Self::Behind(_) => true,
            Self::Untold => {
                is_empty || head.number() == 0 || age > OLD_SLOTS.saturating_mul(rules.seconds_per_slot)
            }
        }
    }

    /// The state of a client that [lags](Self::lags), which is never [`Self::No`].
    pub fn lag(self, head: &Header, rules: &NetworkRules) -> Option<Self> {
        self.lags(head, rules).then_some(if self == Self::No { Self::Untold } else { self })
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
    /// Fetches the client's reported sync state.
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
