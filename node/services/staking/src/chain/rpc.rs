//! A JSON-RPC connection to an execution client or a remote signer, with errors written for the user.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use common::{Backoff, SafeUrl};
use contracts_abi::Revert;
use execution::{BlockRef, CallError, Client, ContractLog, Counter, Limits, Query, Syncing};
use jsonrpsee::core::params::ArrayParams;
use serde::de::DeserializeOwned;
use types::NetworkRules;

use super::error::ChainError;

/// Time limit for a single request.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
/// Backoff and retry limit for transient failures.
const PAUSES: Backoff = Backoff::new(Duration::from_millis(250), Duration::MAX);
const REPEATS: u32 = 4;
/// Blocks per log request, and between two progress reports.
const WINDOW: u64 = 40_000;

/// RPC client.
pub struct Rpc {
    client: Client,
    pub(super) url: SafeUrl,
}

impl Rpc {
    /// Prepares the connection; a WebSocket is opened at once.
    pub async fn connect(url: &str) -> Result<Self, ChainError> {
        Self::connect_with(url, REQUEST_TIMEOUT).await
    }

    /// Connects with this per-request timeout.
    pub(super) async fn connect_with(url: &str, timeout: Duration) -> Result<Self, ChainError> {
        let url: SafeUrl = common::urls::with_scheme(url)
            .parse()
            .map_err(|_| ChainError::Url { url: common::redact::HIDDEN.to_owned() })?;
        let name = url.to_string();
        if execution::check_urls(std::slice::from_ref(url.expose())).is_err() {
            return Err(ChainError::Url { url: name });
        }
        let limits = Arc::new(Limits::for_few_logs());
        let client = Client::connect(url.expose(), name.as_str().into(), limits, Counter::default(), timeout);
        Ok(Self { client: client.await.map_err(|error| to_chain_error(&name, "connect", error))?, url })
    }

    /// Makes a read-only request, and retries after transient failures.
    pub async fn ask<T: DeserializeOwned>(
        &self,
        method: &'static str,
        params: ArrayParams,
    ) -> Result<T, ChainError> {
        self.with_retries(method, || self.client.call(method, params.clone())).await
    }

    /// Makes a request, and repeats it only if it was throttled.
    pub(super) async fn ask_once<T: DeserializeOwned>(
        &self,
        method: &'static str,
        params: ArrayParams,
    ) -> Result<T, ChainError> {
        self.client
            .call(method, params)
            .await
            .map_err(|error| to_chain_error(&self.client.name, method, error))
    }

    /// Retries `ask`, unless the client never responded: its URL may be wrong.
    async fn with_retries<T, F: Future<Output = Result<T, CallError>>>(
        &self,
        method: &'static str,
        ask: impl Fn() -> F,
    ) -> Result<T, ChainError> {
        let mut pauses = PAUSES;
        loop {
            let error = match Box::pin(ask()).await {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            let may_pass = error.is_passing() || matches!(error, CallError::Lost(_));
            if !may_pass || !self.client.has_answered() || pauses.failures() >= REPEATS {
                return Err(to_chain_error(&self.client.name, method, error));
            }
            tokio::time::sleep(pauses.failed()).await;
        }
    }

    /// Returns the client's sync status if it is known to be behind the head.
    pub(super) async fn lag(&self, rules: &NetworkRules) -> Option<Syncing> {
        let (syncing, head) = (self.client.syncing().await.ok()?, self.client.head().await.ok()?);
        syncing.lag(&head, rules)
    }

    /// Whether a block is known to be in the client's chain.
    pub(super) async fn has_block(&self, block: BlockRef) -> bool {
        self.is_in_chain(block).await.unwrap_or(false)
    }

    /// Whether a block is canonical; fails on an RPC error.
    pub(super) async fn is_in_chain(&self, block: BlockRef) -> Result<bool, ChainError> {
        let blocks = [block];
        Ok(self.with_retries("eth_getBlockByNumber", || self.client.newest_of(&blocks)).await?.is_some())
    }

    /// Returns the first block, at or after `from`, with unpruned receipts.
    pub(super) async fn oldest_block(&self, from: u64) -> Result<u64, ChainError> {
        let client = &self.client;
        let oldest =
            || async move { execution::reading::oldest_block(client, from, &client.head().await?).await };
        self.with_retries("eth_getBlockReceipts", oldest).await
    }

    /// Reads the logs of any range of blocks from the client's index. `take` gets the number of blocks done
    /// and the next logs, in order.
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
            let mut logs = self.with_retries("eth_getLogs", || self.client.logs_of(query, from..=to)).await?;
            logs.retain(|log| !log.removed);
            logs.sort_by_key(|log| (log.block().number, log.place()));
            take(to - first, logs.into_iter().map(ContractLog::from).collect());
            next = to.checked_add(1);
        }
        Ok(())
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "all others mean that no usable answer came")]
fn to_chain_error(url: &str, method: &'static str, error: CallError) -> ChainError {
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
    use std::sync::atomic::AtomicU32;
    use std::sync::atomic::Ordering::SeqCst;

    use test_support::execution::chain::Chain;
    use test_support::execution::client::{Backend, Running};
    use test_support::execution::habits::Habits;

    use super::*;
    use crate::chain::fate::{is_known, is_outbid};
    use crate::chain::registry::Registry;

    test_support::with_each_execution_client!(
        its_words_for_a_transaction_are_understood,
        a_client_that_syncs_anew_is_not_blamed_on_the_network_file
    );

    async fn its_words_for_a_transaction_are_understood(habits: Habits) {
        let read = |case| {
            let (code, message, _) = habits.error(&format!("/transactions/{case}")).unwrap();
            let error =
                ChainError::Refused { method: "eth_sendRawTransaction", code, message: message.to_owned() };
            (is_known(&error), is_outbid(&error))
        };
        assert_eq!(["known", "outbid", "mined"].map(read), [(true, true), (false, true), (false, false)]);
    }

    async fn a_client_that_syncs_anew_is_not_blamed_on_the_network_file(habits: Habits) {
        let backend = Backend::of(habits, Chain::new());
        let mut rules = test_support::rules::mainnet();
        let server = Running::start(&backend).await;
        backend.script().chain_id = rules.chain_id;
        backend.script().code = false;
        for (says_so, deploy_block, is_syncing) in [(true, 0, true), (false, 1, true), (false, 0, false)] {
            backend.script().is_syncing = says_so;
            rules.deploy_block = deploy_block;
            let error = Registry::open(server.http().as_str(), &rules).await.err().unwrap();
            assert_eq!(error.to_string().contains("is syncing"), is_syncing, "{error}");
            assert_eq!(error.needs_decision(), !is_syncing);
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn only_a_failure_that_may_pass_is_asked_again() {
        let server = Running::start(&Backend::new(Chain::new())).await;
        let rpc = Rpc::connect(server.http().as_str()).await.unwrap();
        let outlasts = async |error: CallError| {
            let asked = AtomicU32::new(0);
            let ask = || {
                std::future::ready(if asked.fetch_add(1, SeqCst) == 0 { Err(error.clone()) } else { Ok(()) })
            };
            rpc.with_retries("eth_call", ask).await.is_ok()
        };
        let lost = || CallError::Lost("reset".to_owned());
        assert!(!outlasts(lost()).await, "the address may be wrong");
        rpc.chain_id().await.unwrap();
        assert!(outlasts(lost()).await && outlasts(CallError::Status(503)).await);
        assert!(!outlasts(CallError::Status(400)).await);
    }

    #[test]
    fn a_client_that_answered_is_not_suspected_of_being_down() {
        let web_page = CallError::Unreadable("malformed".to_owned());
        for (error, expected) in [
            (web_page, "JSON-RPC URL"),
            (CallError::Status(503), "Try again later"),
            (CallError::Throttled, "Try again later"),
        ] {
            let message = to_chain_error("http://a:1", "eth_chainId", error).to_string();
            assert!(message.contains(expected) && !message.contains("running"), "{message}");
        }
    }
}
