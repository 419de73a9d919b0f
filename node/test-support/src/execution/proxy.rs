//! An execution client that answers some questions badly, in front of a good one.

use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, OnceLock};

use serde_json::{Value, json};

use crate::rpc::{Rpc, RpcError};

/// How often it still answers badly.
#[derive(Default)]
pub struct Faults {
    /// Questions for a receipt that get an error.
    pub receipts: AtomicU32,
    /// Transactions that it takes without a word.
    pub sent: AtomicU32,
    /// A method whose daily quota is used up.
    pub over_quota: OnceLock<&'static str>,
    /// A block whose logs are missing from its answers for ranges.
    pub omitted: AtomicU32,
    /// It has no receipts any more, and answers as if there had been none.
    pub pruned: AtomicBool,
}

/// Starts one; returns its URL. `hook` sees each call first, and may change its parameters or answer it.
pub fn before(
    behind: Rpc,
    hook: impl Fn(&str, &mut Value) -> Option<Value> + Send + Sync + 'static,
) -> (String, Arc<Faults>) {
    let takes_one = |left: &AtomicU32| left.fetch_update(SeqCst, SeqCst, |left| left.checked_sub(1)).is_ok();
    let faults = Arc::new(Faults::default());
    let switches = Arc::clone(&faults);
    let url = super::serve(move |method, params| {
        let mut params = if params.is_null() { json!([]) } else { params.clone() };
        match (hook(method, &mut params), method) {
            (Some(answer), _) => Ok(answer),
            (None, _) if faults.over_quota.get() == Some(&method) => {
                Err(RpcError::new(-32005, "daily request rate exceeded"))
            }
            (None, "eth_getTransactionReceipt") if takes_one(&faults.receipts) => {
                Err(RpcError::new(-32000, "transaction indexing is in progress"))
            }
            (None, "eth_sendRawTransaction") if takes_one(&faults.sent) => {
                behind.ask(method, &params).map(|_| Value::Null)
            }
            (None, "eth_getLogs" | "eth_getBlockReceipts") if faults.pruned.load(SeqCst) => Ok(json!([])),
            (None, "eth_getLogs") if params[0]["fromBlock"].is_string() => {
                let (mut logs, omitted) =
                    (behind.ask(method, &params)?, format!("{:#x}", faults.omitted.load(SeqCst)));
                logs.as_array_mut().unwrap().retain(|log| log["blockNumber"] != omitted);
                Ok(logs)
            }
            (None, _) => behind.ask(method, &params),
        }
    });
    (url, switches)
}
