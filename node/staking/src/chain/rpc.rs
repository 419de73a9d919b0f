//! The connection to an execution client or a remote signer, with errors that speak to whoever gave its address.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use common::SafeUrl;
use contracts_abi::Revert;
use execution::{BlockRef, CallError, Client, ContractLog, Counter, Limits, Query};
use jsonrpsee::core::params::ArrayParams;
use serde::de::DeserializeOwned;

use super::error::ChainError;

/// A request that takes longer is given up.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Blocks whose logs are held at once, and between two reports of progress.
const WINDOW: u64 = 40_000;

/// A connection.
pub struct Rpc {
    client: Client,
    pub(super) url: SafeUrl,
}

impl Rpc {
    /// Prepares the connection; a WebSocket is opened at once.
    pub async fn connect(url: &str) -> Result<Self, ChainError> {
        let url: SafeUrl =
            url.parse().map_err(|_| ChainError::Url { url: common::redact::HIDDEN.to_owned() })?;
        let name = url.to_string();
        if execution::check_urls(std::slice::from_ref(url.expose())).is_err() {
            return Err(ChainError::Url { url: name });
        }
        let limits = Arc::new(Limits::for_few_logs());
        let client =
            Client::connect(url.expose(), name.as_str().into(), limits, Counter::default(), REQUEST_TIMEOUT);
        Ok(Self { client: client.await.map_err(|error| explained(&name, "connect", error))?, url })
    }

    /// Makes one request, and retries it while the client rate-limits.
    pub async fn ask<T: DeserializeOwned>(
        &self,
        method: &'static str,
        params: ArrayParams,
    ) -> Result<T, ChainError> {
        self.client.call(method, params).await.map_err(|error| explained(&self.client.name, method, error))
    }

    /// Whether a block is known to be in the client's chain.
    pub(super) async fn has_block(&self, block: BlockRef) -> bool {
        self.client.newest_of(&[block]).await.is_ok_and(|found| found.is_some())
    }

    /// The same, where a client that does not answer is an error.
    pub(super) async fn is_in_chain(&self, block: BlockRef) -> Result<bool, ChainError> {
        let found = self.client.newest_of(&[block]).await;
        Ok(found.map_err(|error| explained(&self.client.name, "eth_getBlockByNumber", error))?.is_some())
    }

    /// The first block from this one on after which the client has all receipts.
    pub(super) async fn oldest_block(&self, from: u64) -> Result<u64, ChainError> {
        let oldest =
            async { execution::reading::oldest_block(&self.client, from, &self.client.head().await?).await };
        Box::pin(oldest).await.map_err(|error| explained(&self.client.name, "eth_getBlockReceipts", error))
    }

    /// Reads the logs of any range of blocks from the client's index. `take` gets the number of blocks done and the next logs, in order.
    pub(super) async fn each_log(
        &self,
        query: &Query,
        blocks: RangeInclusive<u64>,
        mut take: impl FnMut(u64, Vec<ContractLog>),
    ) -> Result<(), ChainError> {
        let (first, last) = blocks.into_inner();
        let mut next = Some(first);
        while let Some(from) = next.filter(|from| *from <= last) {
            let to = from.saturating_add(WINDOW - 1).min(last);
            // One request at a time: hosted clients limit how many may be under way.
            let logs = self.client.logs_of(query, from..=to).await;
            let mut logs = logs.map_err(|error| explained(&self.client.name, "eth_getLogs", error))?;
            logs.retain(|log| !log.removed);
            logs.sort_by_key(|log| (log.block().number, log.place()));
            take(to - first, logs.into_iter().map(ContractLog::from).collect());
            next = to.checked_add(1);
        }
        Ok(())
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "all others mean that no usable answer came")]
fn explained(url: &str, method: &'static str, error: CallError) -> ChainError {
    let url = url.to_owned();
    match error {
        CallError::NotServed(why) => ChainError::NotServed { url, why },
        CallError::Refused { revert: Some(data), .. } => ChainError::Reverted(Revert::decode(&data)),
        CallError::Refused { code, message, revert: None } => ChainError::Refused { method, code, message },
        cause => ChainError::Unreachable { url, method, cause },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_that_answered_is_not_suspected_of_being_down() {
        let web_page = CallError::Unreadable("malformed".to_owned());
        for (error, expected) in [
            (web_page, "JSON-RPC address"),
            (CallError::Status(503), "Try again later"),
            (CallError::Throttled, "Try again later"),
        ] {
            let message = explained("http://a:1", "eth_chainId", error).to_string();
            assert!(message.contains(expected) && !message.contains("running"), "{message}");
        }
    }
}
