//! The manners in which execution clients answer for blocks that they have dropped.

use serde_json::{Value, json};

/// A manner, named after a client of which some version has it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Pruning {
    /// It has headers, and answers as if there had been no receipts and no logs. Recorded from Reth 2.1.0 with pruned receipts.
    #[default]
    Silent,
    /// It refuses all but `eth_getHeaderByNumber`, with code 4444.
    Geth,
    /// It refuses receipts in words that sound like a missing method, and has no logs.
    Erigon,
    /// It has headers, no receipts (`null`), and refuses logs.
    Nethermind,
    /// Blocks and receipts are `null`, and it has no logs.
    Besu,
    /// It refuses everything, headers too, in words that say nothing.
    Headless,
    /// Its blocks have true headers and seem to have no transactions and no receipts; it refuses logs. Recorded from Reth 2.1.0 with pruned
    /// bodies.
    Reth,
}

impl Pruning {
    /// Each of them.
    pub const ALL: [Self; 7] =
        [Self::Silent, Self::Geth, Self::Erigon, Self::Nethermind, Self::Besu, Self::Headless, Self::Reth];

    /// The result, or code and words of the error, for a call about a dropped block. `None` if it is answered as for any block, but without
    /// its logs.
    pub fn answer(self, method: &str) -> Option<Result<Value, (i32, &'static str)>> {
        match (self, method) {
            (Self::Geth, "eth_getHeaderByNumber") | (Self::Besu, "eth_getLogs") => None,
            (Self::Geth, _) | (Self::Reth, "eth_getLogs") => Some(Err((4444, "pruned history unavailable"))),
            (Self::Headless, _) => Some(Err((-32603, "internal error"))),
            (Self::Silent | Self::Reth, "eth_getBlockReceipts") => Some(Ok(json!([]))),
            (Self::Erigon, "eth_getBlockReceipts") => {
                Some(Err((-32000, "old data not available due to pruning")))
            }
            (Self::Nethermind, "eth_getLogs") => Some(Err((-32001, "Receipt not available for From block"))),
            (Self::Nethermind, "eth_getBlockReceipts") | (Self::Besu, _) => Some(Ok(Value::Null)),
            (Self::Silent | Self::Erigon | Self::Nethermind | Self::Reth, _) => None,
        }
    }

    /// Makes the usual answer about a dropped block that of this manner.
    pub(super) fn strip(self, answer: &mut Value) {
        if let Some(transactions) = answer.get_mut("transactions").filter(|_| self == Self::Reth) {
            *transactions = json!([]);
        }
    }
}

/// The first block that a call names by its number.
pub(super) fn first_block(method: &str, parameters: &Value) -> Option<u64> {
    let name = match method {
        "eth_getLogs" => &parameters[0]["fromBlock"],
        "eth_getBlockByNumber" | "eth_getHeaderByNumber" | "eth_getBlockReceipts" => &parameters[0],
        _ => return None,
    };
    u64::from_str_radix(name.as_str()?.strip_prefix("0x")?, 16).ok()
}
