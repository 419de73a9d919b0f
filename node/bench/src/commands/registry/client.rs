//! An execution client that answers from memory, as slowly as it is told to.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use axum::Router;
use axum::body::Bytes;
use axum::extract::State;
use axum::routing::post;
use serde_json::Value;
use url::Url;

use super::chain::{Chain, number_of};
use crate::commands::support;

/// How long a client takes.
#[derive(Clone, Copy, Default)]
pub struct Pace {
    /// For each request, of one call or of many.
    pub request: Duration,
    /// For each block whose logs or receipts are asked for by themselves.
    pub block: Duration,
}

/// Serves until the runtime ends.
pub async fn serve(chain: Arc<Chain>, pace: Pace) -> Result<Url> {
    support::serve(Router::new().route("/", post(answer)).with_state((chain, pace))).await
}

async fn answer(
    State((chain, pace)): State<(Arc<Chain>, Pace)>,
    body: Bytes,
) -> ([(&'static str, &'static str); 1], String) {
    let questions: Value = serde_json::from_slice(&body).unwrap_or_default();
    let (text, blocks) = if let Some(all) = questions.as_array() {
        let answers: Vec<String> = all.iter().map(|question| one(&chain, question)).collect();
        (format!("[{}]", answers.join(",")), all.iter().filter(|question| reads_receipts(question)).count())
    } else {
        (one(&chain, &questions), usize::from(reads_receipts(&questions)))
    };
    let time =
        pace.request.saturating_add(pace.block.saturating_mul(u32::try_from(blocks).unwrap_or(u32::MAX)));
    if !time.is_zero() {
        tokio::time::sleep(time).await;
    }
    ([("content-type", "application/json")], text)
}

/// Whether a client looks into the receipts of a block for it.
fn reads_receipts(question: &Value) -> bool {
    question["method"] == "eth_getBlockReceipts" || question["params"][0]["blockHash"].is_string()
}

fn one(chain: &Chain, question: &Value) -> String {
    let (id, parameter) = (&question["id"], &question["params"][0]);
    let number = |value: &Value| {
        let digits = value.as_str().and_then(|text| text.strip_prefix("0x"));
        digits.and_then(|digits| u64::from_str_radix(digits, 16).ok())
    };
    let result = match question["method"].as_str().unwrap_or_default() {
        "eth_chainId" => "\"0x7a69\"".to_owned(),
        "eth_syncing" => "false".to_owned(),
        "eth_getCode" => "\"0x01\"".to_owned(),
        "eth_getBlockByNumber" | "eth_getHeaderByNumber" => {
            chain.header(number(parameter).unwrap_or_else(|| chain.head()))
        }
        "eth_getBlockReceipts" => {
            format!("[{{\"logs\":[{}]}}]", chain.all_logs(number(parameter).unwrap_or_default()))
        }
        "eth_getLogs" => {
            let of_block = parameter["blockHash"].as_str().and_then(|hash| hash.parse().ok()).map(number_of);
            let bound =
                |name: &str| of_block.or_else(|| number(&parameter[name])).unwrap_or_else(|| chain.head());
            format!("[{}]", chain.logs(bound("fromBlock")..=bound("toBlock")))
        }
        _ => {
            return format!(
                "{{\"jsonrpc\":\"2.0\",\"id\":{id},\"error\":{{\"code\":-32601,\"message\":\"no such method\"}}}}"
            );
        }
    };
    format!("{{\"jsonrpc\":\"2.0\",\"id\":{id},\"result\":{result}}}")
}
