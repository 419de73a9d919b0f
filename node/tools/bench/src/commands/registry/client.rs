//! An execution client that answers from memory.

use std::sync::Arc;

use anyhow::Result;
use axum::Router;
use axum::body::Bytes;
use axum::routing::post;
use serde_json::Value;
use test_support::execution::{self, JSON};
use test_support::rpc::RpcError;
use types::Root;
use url::Url;

use super::chain::{CONTRACT, Chain, number_of};

/// Serves until the runtime ends.
pub async fn serve(chain: Arc<Chain>) -> Result<Url> {
    let route = post(async move |body: Bytes| {
        let request = serde_json::from_slice(&body).unwrap_or_default();
        (JSON, execution::answer(&request, |method, parameters| one(&chain, method, &parameters[0])))
    });
    Ok(test_support::http::serve(Router::new().route("/", route)).await.parse()?)
}

/// The answer to one call.
pub fn one(chain: &Chain, method: &str, parameter: &Value) -> Result<String, RpcError> {
    let number = |value: &Value| {
        let digits = value.as_str().and_then(|text| text.strip_prefix("0x"));
        digits.and_then(|digits| u64::from_str_radix(digits, 16).ok())
    };
    Ok(match method {
        "eth_chainId" => "\"0x7a69\"".to_owned(),
        "eth_blockNumber" => format!("\"{:#x}\"", chain.head()),
        "eth_syncing" => "false".to_owned(),
        "eth_getCode" => "\"0x01\"".to_owned(),
        "eth_getBlockByNumber" | "eth_getHeaderByNumber" => {
            chain.header(number(parameter).unwrap_or_else(|| chain.head()))
        }
        "eth_getBlockReceipts" => {
            format!("[{{\"logs\":[{}]}}]", chain.all_logs(number(parameter).unwrap_or_default()))
        }
        // A node tries the index with any address that it has seen in a block.
        "eth_getLogs"
            if parameter["address"].as_str().and_then(|text| text.parse().ok()) != Some(CONTRACT) =>
        {
            format!("[{}]", chain.all_logs(number(&parameter["fromBlock"]).unwrap_or_default()))
        }
        "eth_getLogs" => {
            let of_block = parameter["blockHash"].as_str().and_then(|hash| hash.parse().ok()).map(number_of);
            let bound =
                |name: &str| of_block.or_else(|| number(&parameter[name])).unwrap_or_else(|| chain.head());
            let is_wanted = |topics: &[Root]| fits(&parameter["topics"], topics);
            format!("[{}]", chain.logs(bound("fromBlock")..=bound("toBlock"), is_wanted))
        }
        _ => return Err(RpcError::new(-32601, "no such method")),
    })
}

/// Each place of a filter has nothing, a topic, or a list of them.
fn fits(filter: &Value, topics: &[Root]) -> bool {
    topics.iter().enumerate().all(|(place, topic)| {
        let is_it = |wanted: &Value| wanted.as_str().and_then(|text| text.parse().ok()) == Some(*topic);
        let wanted = &filter[place];
        wanted.is_null() || is_it(wanted) || wanted.as_array().is_some_and(|any| any.iter().any(is_it))
    })
}
