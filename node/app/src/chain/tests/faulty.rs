//! An execution client that answers some questions badly, in front of a good one.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

use jsonrpsee::core::params::ArrayParams;
use jsonrpsee::server::{RpcModule, Server, ServerHandle};
use jsonrpsee::types::{ErrorObjectOwned, Params};
use serde_json::{Value, json};

use super::super::rpc::Rpc;

/// What the contract commands ask.
const METHODS: [&str; 15] = [
    "eth_blockNumber",
    "eth_call",
    "eth_chainId",
    "eth_estimateGas",
    "eth_gasPrice",
    "eth_getBalance",
    "eth_getBlockByNumber",
    "eth_getBlockReceipts",
    "eth_getCode",
    "eth_getLogs",
    "eth_getTransactionCount",
    "eth_getTransactionReceipt",
    "eth_maxPriorityFeePerGas",
    "eth_sendRawTransaction",
    "eth_syncing",
];

/// How often it still answers badly.
#[derive(Default)]
pub struct Faults {
    /// Questions for a receipt that get an error.
    pub receipts: AtomicU32,
    /// Transactions that it takes without a word.
    pub sent: AtomicU32,
    /// A block whose logs are missing from its answers for ranges.
    pub omitted: AtomicU32,
    /// It has no receipts any more, and answers as if there had been none.
    pub pruned: AtomicBool,
}

fn takes_one(left: &AtomicU32) -> bool {
    left.fetch_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)).is_ok()
}

/// A running proxy; it ends with the value.
pub struct Faulty {
    _handle: ServerHandle,
    pub address: SocketAddr,
    pub faults: Arc<Faults>,
}

impl Faulty {
    pub async fn before(behind: Rpc) -> Self {
        let faults = Arc::new(Faults::default());
        let mut module = RpcModule::new((behind, Arc::clone(&faults)));
        for method in METHODS {
            module
                .register_async_method(method, move |params, context, _| async move {
                    let (behind, faults) = &*context;
                    answer(behind, faults, method, &params).await
                })
                .unwrap();
        }
        let server = Server::builder().build("127.0.0.1:0").await.unwrap();
        let address = server.local_addr().unwrap();
        Self { _handle: server.start(module), address, faults }
    }
}

async fn answer(
    behind: &Rpc,
    faults: &Faults,
    method: &'static str,
    params: &Params<'static>,
) -> Result<Value, ErrorObjectOwned> {
    let mut passed = ArrayParams::new();
    for value in params.parse::<Option<Vec<Value>>>()?.unwrap_or_default() {
        passed.insert(value).unwrap();
    }
    if method == "eth_getTransactionReceipt" && takes_one(&faults.receipts) {
        return Err(ErrorObjectOwned::owned(-32000, "transaction indexing is in progress", None::<()>));
    }
    if method == "eth_sendRawTransaction" && takes_one(&faults.sent) {
        behind.ask::<Value>(method, passed).await.unwrap();
        return Ok(Value::Null);
    }
    if faults.pruned.load(Ordering::SeqCst) && ["eth_getLogs", "eth_getBlockReceipts"].contains(&method) {
        return Ok(json!([]));
    }
    let refused =
        |error: super::super::ChainError| ErrorObjectOwned::owned(-32000, error.to_string(), None::<()>);
    let mut answer: Value = behind.ask(method, passed).await.map_err(refused)?;
    let is_range = params.as_str().is_some_and(|text| text.contains("fromBlock"));
    if let (true, Value::Array(logs)) = (is_range, &mut answer) {
        let omitted = json!(format!("{:#x}", faults.omitted.load(Ordering::SeqCst)));
        logs.retain(|log| log["blockNumber"] != omitted);
    }
    Ok(answer)
}
