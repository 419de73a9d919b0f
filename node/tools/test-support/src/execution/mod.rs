//! Execution clients for tests: a scripted one with a chain in memory, and a proxy that spoils the answers of a real one.

pub mod abi;
pub mod chain;
#[cfg(feature = "websocket")]
pub mod client;
pub mod events;
pub mod habits;
pub mod illness;
pub mod proxy;
pub mod pruning;

use std::fmt::Display;
use std::sync::Arc;

use axum::Router;
use serde_json::{Value, json};

use crate::rpc::RpcError;

/// Of every answer.
pub const JSON: [(&str, &str); 1] = [("content-type", "application/json")];

/// The answer to a call, or to a batch of calls. `one` gives the result for a method and its parameters, as JSON.
pub fn answer<T: Display>(asked: &Value, mut one: impl FnMut(&str, &Value) -> Result<T, RpcError>) -> String {
    let mut shown = |call: &Value| match one(call["method"].as_str().unwrap_or_default(), &call["params"]) {
        Ok(result) => format!(r#"{{"jsonrpc":"2.0","id":{},"result":{result}}}"#, call["id"]),
        Err(RpcError { code, message, data }) => {
            let error =
                json!({ "code": code, "message": message, "data": data.map(alloy_primitives::Bytes::from) });
            json!({ "jsonrpc": "2.0", "id": call["id"], "error": error }).to_string()
        }
    };
    match asked.as_array() {
        Some(calls) => format!("[{}]", calls.iter().map(shown).collect::<Vec<_>>().join(",")),
        None => shown(asked),
    }
}

/// Answers every call so, until the process ends; returns the URL. `one` may block.
pub fn serve(one: impl Fn(&str, &Value) -> Result<Value, RpcError> + Send + Sync + 'static) -> String {
    let one = Arc::new(one);
    let handler = move |axum::Json(asked): axum::Json<Value>| {
        std::future::ready((JSON, tokio::task::block_in_place(|| answer(&asked, &*one))))
    };
    crate::http::background(crate::http::serve(Router::new().fallback(handler)))
}
