//! An execution client that answers some questions badly, in front of a good one.

use std::sync::atomic::Ordering::SeqCst;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::sync::{Arc, Mutex, OnceLock};

use alloy_primitives::{Bloom, U64};
use serde_json::{Value, json};

use super::pruning::{self, Pruning};
use crate::rpc::{Rpc, RpcError, number};

/// How often it still answers badly.
#[derive(Default)]
pub struct Faults {
    /// Questions for a receipt that get an error.
    pub receipts: AtomicU32,
    /// Transactions that it takes without a word.
    pub sent: AtomicU32,
    /// It takes transactions, and then answers with this error: a provider has handed them over twice.
    pub refuses_taken: Mutex<Option<RpcError>>,
    /// A method whose daily quota is used up.
    pub over_quota: OnceLock<&'static str>,
    /// A block whose logs are missing from its answers for ranges.
    pub omitted: AtomicU32,
    /// It has no receipts any more, and answers as if there had been none.
    pub pruned: AtomicBool,
    /// It has dropped the blocks below this one, and answers for them in this manner.
    pub pruned_below: Mutex<Option<(Pruning, u64)>>,
    /// Every bit of its bloom filters is set (EIP-7668).
    pub filters_of_ones: AtomicBool,
    /// Each receipt numbers its logs from 0 (EIP-8116).
    pub numbers_by_receipt: AtomicBool,
}

impl Faults {
    /// The answer of the client behind, as one with these faults gives it.
    fn pass_on(&self, behind: Rpc, method: &str, params: &Value) -> Result<Value, RpcError> {
        let (manner, oldest) = self.pruned_below.lock().unwrap().unwrap_or_default();
        let by_hash = || {
            let hash = params[0].get("blockHash").filter(|_| oldest > 0)?;
            behind.ask("eth_getBlockByHash", &json!([hash, false])).ok()?.get("number").map(number)
        };
        let is_dropped =
            pruning::first_block(method, params).or_else(by_hash).is_some_and(|block| block < oldest);
        if is_dropped && let Some(answer) = manner.answer(method) {
            return answer.map_err(|(code, words)| RpcError::new(code, words));
        }
        let mut answer = behind.ask(method, params)?;
        if is_dropped {
            manner.strip(&mut answer);
        }
        if let Some(filter) = answer.get_mut("logsBloom").filter(|_| self.filters_of_ones.load(SeqCst)) {
            *filter = json!(Bloom::repeat_byte(0xff));
        }
        let renumber = |logs: &mut Value| {
            for log in
                logs.as_array_mut().into_iter().flatten().filter(|_| self.numbers_by_receipt.load(SeqCst))
            {
                let receipt = behind.call("eth_getTransactionReceipt", &json!([log["transactionHash"]]));
                log["logIndex"] =
                    json!(U64::from(number(&log["logIndex"]) - number(&receipt["logs"][0]["logIndex"])));
            }
        };
        match (method, answer.as_array_mut()) {
            ("eth_getBlockReceipts", Some(receipts)) => {
                receipts.iter_mut().for_each(|receipt| renumber(&mut receipt["logs"]));
            }
            ("eth_getLogs", Some(logs)) => {
                logs.retain(|log| number(&log["blockNumber"]) >= oldest);
                renumber(&mut answer);
            }
            _ => {}
        }
        Ok(answer)
    }
}

/// Starts one; returns its URL. `hook` sees each call first, and may change its parameters or answer it.
pub fn before(
    behind: Rpc,
    hook: impl Fn(&str, &mut Value) -> Option<Value> + Send + Sync + 'static,
) -> (String, Arc<Faults>) {
    let takes_one = |left: &AtomicU32| left.try_update(SeqCst, SeqCst, |left| left.checked_sub(1)).is_ok();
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
            (None, "eth_sendRawTransaction") => {
                let hash = behind.ask(method, &params)?;
                faults.refuses_taken.lock().unwrap().clone().map_or(Ok(hash), Err)
            }
            (None, "eth_getLogs" | "eth_getBlockReceipts") if faults.pruned.load(SeqCst) => Ok(json!([])),
            (None, "eth_getLogs") if params[0]["fromBlock"].is_string() => {
                let (mut logs, omitted) =
                    (faults.pass_on(behind, method, &params)?, format!("{:#x}", faults.omitted.load(SeqCst)));
                logs.as_array_mut().unwrap().retain(|log| log["blockNumber"] != omitted);
                Ok(logs)
            }
            (None, _) => faults.pass_on(behind, method, &params),
        }
    });
    (url, switches)
}
