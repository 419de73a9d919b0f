//! The execution client of this benchmark and of `commands`: it has receipts that make up its headers' roots,
//! answers views, and may be pruned.

use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::{Bytes, U64, U256, hex};
use anyhow::Result;
use axum::Router;
use axum::routing::post;
use contracts_abi::view::accounting::{self, Books};
use contracts_abi::{Cluster, ClusterRef, view};
use serde_json::{Value, json};
use test_support::execution::{self, JSON};
use test_support::rpc::RpcError;
use types::receipts::{Log, Receipt};
use types::{Address, Root};
use url::Url;

use super::history::History;
use crate::commands::registry::{chain, client};

/// Of every header, for commands that size a transaction.
const GAS: &str = r#""baseFeePerGas":"0x1","gasLimit":"0x3938700""#;

/// Serves until the runtime ends. Of blocks before the last `kept` it has only the headers, as geth has after
/// it expired its history. Each request takes `delay`.
pub async fn serve(history: Arc<History>, kept: u64, delay: Duration) -> Result<Url> {
    let answer = async move |body: axum::body::Bytes| {
        tokio::time::sleep(delay).await;
        let request = serde_json::from_slice(&body).unwrap_or_default();
        (JSON, execution::answer(&request, |method, parameters| one(&history, kept, method, &parameters[0])))
    };
    Ok(test_support::http::serve(Router::new().route("/", post(answer))).await.parse()?)
}

fn one(history: &History, kept: u64, method: &str, parameter: &Value) -> Result<String, RpcError> {
    let chain = &history.chain;
    let number = |value: &Value| u64::from_str_radix(value.as_str()?.strip_prefix("0x")?, 16).ok();
    let by_hash = |value: &Value| value.as_str()?.parse().ok().map(chain::number_of);
    let block = by_hash(parameter)
        .or(number(parameter))
        .or(number(&parameter["fromBlock"]))
        .or(by_hash(&parameter["blockHash"]))
        .unwrap_or_else(|| chain.head());
    match (method, block.saturating_add(kept) <= chain.head()) {
        ("eth_call", _) => Ok(call(history, parameter)),
        ("eth_estimateGas", _) => Ok("\"0x30000\"".to_owned()),
        ("eth_getTransactionCount", _) => Ok("\"0x0\"".to_owned()),
        ("eth_getStorageAt", _) => Ok(format!("\"{}\"", Root::ZERO)),
        ("eth_getBlockByNumber" | "eth_getBlockReceipts" | "eth_getLogs", true) => {
            Err(RpcError::new(4444, "pruned history unavailable"))
        }
        ("eth_getBlockByNumber" | "eth_getHeaderByNumber", _) => {
            let root = history.receipts_root(block);
            Ok(chain.header(block).replace('}', &format!(",\"receiptsRoot\":\"{root}\",{GAS}}}")))
        }
        ("eth_getBlockReceipts", _) => Ok(receipts(block, &chain.receipts(block)).to_string()),
        _ => client::one(chain, method, parameter),
    }
}

fn receipts(block: u64, receipts: &[Receipt]) -> Value {
    let (number, hash, mut logs) = (U64::from(block), chain::hash(block), 0_u64..);
    let receipt = |(place, receipt): (u64, &Receipt)| {
        let place = U64::from(place);
        let log = |(log, index): (&Log, u64)| {
            json!({
                "address": log.address, "topics": log.topics, "data": Bytes::from(log.data.clone()), "removed": false,
                "blockNumber": number, "blockHash": hash, "transactionIndex": place, "logIndex": U64::from(index)
            })
        };
        json!({
            "type": U64::from(receipt.kind), "status": "0x1", "cumulativeGasUsed": U64::from(receipt.cumulative_gas),
            "blockNumber": number, "blockHash": hash, "transactionIndex": place,
            "logs": receipt.logs.iter().zip(&mut logs).map(log).collect::<Value>()
        })
    };
    (0..).zip(receipts).map(receipt).collect()
}

/// What a registry of the first generation answers. Clusters and validators are all confirmed, as these
/// checkpoints are true.
fn call(history: &History, call: &Value) -> String {
    let data = call["data"]
        .as_str()
        .or(call["input"].as_str())
        .and_then(|text| hex::decode(text).ok())
        .unwrap_or_default();
    let id = data.last_chunk().copied().map_or(0, u64::from_be_bytes);
    let words = if data == view::version_call() {
        vec![U256::from(32), U256::from(6), U256::from_be_bytes(Root::right_padding_from(b"v1.2.0").0)]
    } else if data == view::operator_call(id) && (1..=history.last_operator).contains(&id) {
        let (owner, count) =
            (Address::repeat_byte(0xee).into_word(), history.counts.get(&id).copied().unwrap_or_default());
        [vec![owner.into()], [0, count, 0, 0, 1].map(U256::from).into()].concat()
    } else if history.registered.contains(&data) {
        vec![U256::ONE]
    } else if data == accounting::validator_limit_call() || is_about_a_balance(&data) {
        vec![U256::from(u32::MAX)]
    } else if data == accounting::declared_fee_call(id) {
        vec![U256::ZERO; 4]
    } else {
        vec![U256::ZERO; 6]
    };
    format!(
        "\"{}\"",
        hex::encode_prefixed(words.iter().flat_map(U256::to_be_bytes::<32>).collect::<Vec<_>>())
    )
}

fn is_about_a_balance(data: &[u8]) -> bool {
    let any = ClusterRef { operator_ids: Vec::new(), cluster: Cluster::NEW };
    data.first_chunk::<4>() == Books::Current.balance_call(Address::ZERO, &any).first_chunk()
}
