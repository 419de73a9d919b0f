//! The `eth_` methods that the commands call, with typed results.

use std::collections::BTreeMap;

use alloy_primitives::{Address, B256, Bytes, U64, U128, U256};
use contracts_abi::{Call, Fees, RegistryEvent, decode};
use execution::{ContractLog, Query, RawLog};
use jsonrpsee::core::params::ArrayParams;
use jsonrpsee::rpc_params;
use serde::Deserialize;
use serde::de::IgnoredAny;
use serde_json::json;

use super::error::ChainError;
use super::rpc::Rpc;

/// A mined transaction's result.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Receipt {
    pub status: U64,
    pub block_hash: B256,
    pub block_number: U64,
    pub logs: Vec<RawLog>,
}

/// A transaction in a block or in the client's pool.
#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Seen {
    pub hash: B256,
    pub from: Address,
    pub nonce: U256,
    pub to: Option<Address>,
    #[serde(default)]
    pub value: U256,
    #[serde(default)]
    pub input: Bytes,
    gas_price: Option<U128>,
    max_fee_per_gas: Option<U128>,
    max_priority_fee_per_gas: Option<U128>,
}

impl Seen {
    /// Its gas price offer.
    pub fn fees(&self) -> Option<Fees> {
        match self.max_fee_per_gas.zip(self.max_priority_fee_per_gas) {
            Some((price, tip)) => {
                Some(Fees::Dynamic { max_fee_wei: price.to(), max_priority_fee_wei: tip.to() })
            }
            None => Some(Fees::Legacy { gas_price_wei: self.gas_price?.to() }),
        }
    }
}

#[derive(Deserialize)]
struct Body {
    transactions: Vec<Seen>,
}

#[derive(Deserialize)]
struct Pool {
    pending: BTreeMap<String, Seen>,
}

/// Decodes a log into a registry event. Returns `None` for a malformed log, which nodes ignore as well.
pub fn event(log: &ContractLog) -> Option<RegistryEvent> {
    decode(&log.topics, &log.data).ok().flatten()
}

/// The fields of a block header that are used.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Header {
    base_fee_per_gas: Option<U128>,
    /// Only commands that send need it.
    gas_limit: Option<U64>,
    timestamp: U64,
    /// Only blocks from Gloas on have it (EIP-7843).
    slot_number: Option<IgnoredAny>,
}

/// A log filter: the accepted topics for each position.
pub type Topics = Vec<Vec<B256>>;

impl Rpc {
    pub async fn chain_id(&self) -> Result<u64, ChainError> {
        self.number("eth_chainId", rpc_params![]).await
    }

    pub async fn block_number(&self) -> Result<u64, ChainError> {
        self.number("eth_blockNumber", rpc_params![]).await
    }

    pub async fn code(&self, address: Address) -> Result<Bytes, ChainError> {
        self.ask("eth_getCode", rpc_params![address, "latest"]).await
    }

    /// Returns logs from a block up to the responding client's head.
    pub async fn logs_from(&self, query: &Query, from: u64) -> Result<Vec<RawLog>, ChainError> {
        let mut filter = query.filter();
        (filter["fromBlock"], filter["toBlock"]) = (json!(U64::from(from)), json!("latest"));
        self.ask("eth_getLogs", rpc_params![filter]).await
    }

    /// Calls a view.
    pub async fn view(&self, to: Address, calldata: Vec<u8>) -> Result<Bytes, ChainError> {
        let request = json!({ "to": to, "data": Bytes::from(calldata) });
        self.ask("eth_call", rpc_params![request, "latest"]).await
    }

    /// Calls a view of an untrusted contract, with a gas limit.
    pub async fn view_within(&self, to: Address, calldata: Vec<u8>, gas: u64) -> Result<Bytes, ChainError> {
        let request = json!({ "to": to, "data": Bytes::from(calldata), "gas": U64::from(gas) });
        self.ask("eth_call", rpc_params![request, "latest"]).await
    }

    /// Runs a call without sending it, at the end of a block.
    pub async fn try_call(
        &self,
        from: Address,
        to: Address,
        call: &Call,
        block: u64,
    ) -> Result<Bytes, ChainError> {
        self.ask("eth_call", rpc_params![call_object(from, to, call), U64::from(block)]).await
    }

    /// Runs a call on the latest block without sending it.
    pub async fn simulate(&self, from: Address, to: Address, call: &Call) -> Result<(), ChainError> {
        self.ask::<Bytes>("eth_call", rpc_params![call_object(from, to, call), "latest"]).await.map(drop)
    }

    pub async fn balance(&self, of: Address) -> Result<U256, ChainError> {
        self.ask("eth_getBalance", rpc_params![of, "latest"]).await
    }

    pub async fn storage(&self, of: Address, slot: U256) -> Result<U256, ChainError> {
        self.ask("eth_getStorageAt", rpc_params![of, slot, "latest"]).await
    }

    async fn head(&self) -> Result<Header, ChainError> {
        self.ask("eth_getBlockByNumber", rpc_params!["latest", false]).await
    }

    pub async fn gas_limit(&self) -> Result<u64, ChainError> {
        let missing =
            ChainError::Answer { method: "eth_getBlockByNumber", what: "a block without a gas limit" };
        Ok(self.head().await?.gas_limit.ok_or(missing)?.to())
    }

    /// The latest block's time, in Unix seconds.
    pub async fn head_time(&self) -> Result<u64, ChainError> {
        Ok(self.head().await?.timestamp.to())
    }

    /// The latest block's time, if that block is from before Gloas.
    pub(super) async fn head_time_before_gloas(&self) -> Result<Option<u64>, ChainError> {
        let head = self.head().await?;
        Ok(head.slot_number.is_none().then(|| head.timestamp.to()))
    }

    /// A block's time, in Unix seconds.
    pub async fn block_time(&self, block: u64) -> Result<u64, ChainError> {
        let header: Header = self.ask("eth_getBlockByNumber", rpc_params![U64::from(block), false]).await?;
        Ok(header.timestamp.to())
    }

    /// The number of the account's transactions up to a recent block.
    pub async fn nonce_at(&self, of: Address, block: u64) -> Result<u64, ChainError> {
        self.number("eth_getTransactionCount", rpc_params![of, U64::from(block)]).await
    }

    /// The number of the account's transactions that are in blocks.
    pub async fn mined_nonce(&self, of: Address) -> Result<u64, ChainError> {
        self.number("eth_getTransactionCount", rpc_params![of, "latest"]).await
    }

    pub async fn estimate_gas(&self, from: Address, to: Address, call: &Call) -> Result<u64, ChainError> {
        self.number("eth_estimateGas", rpc_params![call_object(from, to, call)]).await
    }

    /// Estimates gas on the latest block: by default some clients include their transaction pool.
    pub async fn estimate_gas_without_pool(
        &self,
        from: Address,
        to: Address,
        call: &Call,
    ) -> Result<u64, ChainError> {
        self.number("eth_estimateGas", rpc_params![call_object(from, to, call), "latest"]).await
    }

    /// The account's next nonce, counting pending transactions.
    pub async fn next_nonce(&self, of: Address) -> Result<u64, ChainError> {
        self.number("eth_getTransactionCount", rpc_params![of, "pending"]).await
    }

    /// The latest block's base fee in wei; `None` on a chain without one.
    pub async fn base_fee(&self) -> Result<Option<u128>, ChainError> {
        Ok(self.head().await?.base_fee_per_gas.map(|fee| fee.to()))
    }

    pub async fn gas_price(&self) -> Result<u128, ChainError> {
        Ok(self.ask::<U128>("eth_gasPrice", rpc_params![]).await?.to())
    }

    pub async fn max_priority_fee(&self) -> Result<u128, ChainError> {
        Ok(self.ask::<U128>("eth_maxPriorityFeePerGas", rpc_params![]).await?.to())
    }

    pub async fn send_raw(&self, transaction: &[u8]) -> Result<B256, ChainError> {
        self.ask_once("eth_sendRawTransaction", rpc_params![Bytes::copy_from_slice(transaction)]).await
    }

    /// Returns `None` until the transaction is mined. Does not retry: callers poll.
    pub async fn receipt(&self, hash: B256) -> Result<Option<Receipt>, ChainError> {
        self.ask_once("eth_getTransactionReceipt", rpc_params![hash]).await
    }

    /// Whether the client has the transaction, in its pool or in a block.
    pub async fn has_transaction(&self, hash: B256) -> Result<bool, ChainError> {
        Ok(self.ask::<Option<IgnoredAny>>("eth_getTransactionByHash", rpc_params![hash]).await?.is_some())
    }

    /// The transactions of a block; none if the client does not have it.
    pub async fn transactions_of(&self, block: u64) -> Result<Vec<Seen>, ChainError> {
        let body: Option<Body> =
            self.ask("eth_getBlockByNumber", rpc_params![U64::from(block), true]).await?;
        Ok(body.map(|body| body.transactions).unwrap_or_default())
    }

    /// The account's pending transaction with this nonce, if the client exposes its pool. Many do not.
    pub async fn pending(&self, of: Address, nonce: u64) -> Option<Seen> {
        let pool: Pool = self.ask("txpool_contentFrom", rpc_params![of]).await.ok()?;
        pool.pending.into_values().find(|one| one.nonce == U256::from(nonce))
    }

    async fn number(&self, method: &'static str, params: ArrayParams) -> Result<u64, ChainError> {
        let number: U256 = self.ask(method, params).await?;
        u64::try_from(number)
            .map_err(|_| ChainError::Answer { method, what: "a number of more than 64 bits" })
    }
}

pub fn call_object(from: Address, to: Address, call: &Call) -> serde_json::Value {
    json!({ "from": from, "to": to, "data": Bytes::from(call.calldata.clone()), "value": call.value })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_without_a_gas_limit_still_tells_its_time() {
        let header: Header = serde_json::from_value(json!({ "timestamp": "0x10" })).unwrap();
        assert_eq!((header.timestamp.to::<u64>(), header.gas_limit), (16, None));
    }
}
