//! The contract's logs for commands that have no registry database: all of them, or an error.

use std::sync::Arc;
use std::time::{Duration, Instant};

use alloy_primitives::Bytes;
use types::rules::NetworkRules;
use types::{Address, Root};
use url::Url;

use crate::BlockRef;
use crate::clients::{Clients, check_urls};
use crate::reading::{self, FoundBlock, ReadError, WINDOW};
use crate::{CallError, Client, Header, Query, RawLog};

/// Failed attempts allowed per client before the read is abandoned.
const ATTEMPTS: u32 = 3;
/// Delay before a retry.
const PAUSE: Duration = Duration::from_millis(500);

/// A log of the contract.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContractLog {
    /// Its block.
    pub block: BlockRef,
    /// The index of its transaction in the block.
    pub transaction: u64,
    /// The log index as reported: per block, or per receipt (EIP-8116).
    pub index: u64,
    /// Its topics.
    pub topics: Vec<Root>,
    /// Its data.
    pub data: Bytes,
}

impl ContractLog {
    /// Block number, transaction index and log index: a unique key in chain order.
    pub const fn place(&self) -> (u64, u64, u64) {
        (self.block.number, self.transaction, self.index)
    }
}

impl From<RawLog> for ContractLog {
    fn from(log: RawLog) -> Self {
        let (transaction, index) = log.place();
        Self { block: log.block(), transaction, index, topics: log.topics, data: log.data }
    }
}

/// All requested logs up to some block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CompleteLogs {
    /// The logs, in chain order.
    pub logs: Vec<ContractLog>,
    /// The last block read; `None` if the chain has not reached the contract's first block.
    pub end: Option<BlockRef>,
    /// Timestamp of the last block read, in Unix seconds. Later logs are missing, so an old timestamp means
    /// that the execution clients are stalled.
    pub time: u64,
    /// Blocks whose logs a client omitted from a range query, and that were read from the blocks themselves.
    pub holes: Vec<u64>,
}

/// Log read progress.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// The last block that was read.
    pub block: u64,
    /// The last block to read.
    pub last: u64,
}

/// Why logs could not be read completely.
#[derive(Debug, thiserror::Error)]
pub enum LogsError {
    /// The URLs are unusable.
    #[error("`execution.urls`: {0}")]
    Urls(&'static str),
    /// Every client has pruned a required block.
    #[error("no execution client has the receipts of block {block}")]
    Pruned {
        /// The first such block.
        block: u64,
    },
    /// No client gave a full response.
    #[error("execution client {url}: {reason}")]
    Client {
        /// URL, redacted.
        url: String,
        /// The last error.
        reason: String,
    },
}

/// Reads the contract's logs from the configured execution clients. If the logs cannot be proven complete, it
/// returns an error, never a shorter list.
pub struct ContractLogs {
    clients: Clients,
    rules: Arc<NetworkRules>,
}

impl ContractLogs {
    /// Takes `http(s)` or `ws(s)` URLs and a per-call `timeout`.
    ///
    /// # Errors
    /// [`LogsError::Urls`]
    pub fn new(urls: &[Url], rules: Arc<NetworkRules>, timeout: Duration) -> Result<Self, LogsError> {
        check_urls(urls).map_err(LogsError::Urls)?;
        Ok(Self { clients: Clients::new(urls, timeout), rules })
    }

    /// Adds history clients, asked only for blocks that all the other clients lack.
    #[must_use]
    pub fn with_history(self, urls: &[Url]) -> Self {
        Self { clients: self.clients.with_history(urls), ..self }
    }

    /// Reads all of the contract's logs about an owner's clusters, validators and fee recipient. The owner's
    /// registration nonce is counted from them.
    ///
    /// # Errors
    /// As [`ContractLogs::read`].
    pub async fn of_owner(
        &mut self,
        owner: Address,
        progress: impl FnMut(Progress),
    ) -> Result<CompleteLogs, LogsError> {
        self.read(&[Vec::new(), vec![owner.into_word()]], progress).await
    }

    /// Reads the contract's logs up to the head, filtered by `topics` as in `eth_getLogs` (an empty list
    /// matches any topic). Calls `progress` after each chunk.
    ///
    /// # Errors
    /// [`LogsError::Client`] if no client responds on this chain; [`LogsError::Pruned`] if none has all
    /// receipts.
    pub async fn read(
        &mut self,
        topics: &[Vec<Root>],
        progress: impl FnMut(Progress),
    ) -> Result<CompleteLogs, LogsError> {
        self.read_within(Duration::MAX, topics, Some, CompleteLogs::default(), progress).await
    }

    /// Reads logs for about `max_duration` at most, and keeps what `keep` returns for each. Resumes from
    /// `found`, an earlier read of the same logs whose last block is still in the chain.
    ///
    /// # Errors
    /// As [`ContractLogs::read`].
    pub async fn read_within(
        &mut self,
        max_duration: Duration,
        topics: &[Vec<Root>],
        keep: impl Fn(ContractLog) -> Option<ContractLog>,
        mut found: CompleteLogs,
        mut progress: impl FnMut(Progress),
    ) -> Result<CompleteLogs, LogsError> {
        let began = Instant::now();
        let is_over = || began.elapsed() >= max_duration;
        let query = Query { contract: self.rules.contract, topics: topics.to_vec() };
        let mut attempts = ATTEMPTS.saturating_mul(u32::try_from(self.clients.count()).unwrap_or(u32::MAX));
        loop {
            let place = self.clients.by_failures().first().copied().unwrap_or_default();
            let (name, before) = (self.clients.name(place), found.end);
            let Err(error) = self.read_from(place, (&query, &keep), &mut found, &mut progress, is_over).await
            else {
                return Ok(found);
            };
            if let ReadError::Pruned(block) = error {
                return Err(LogsError::Pruned { block });
            }
            self.clients.failed(&name);
            let is_reorganised = matches!(error, ReadError::Reorganised);
            if is_reorganised || found.end == before {
                attempts = attempts.saturating_sub(1);
            }
            if attempts == 0 {
                return Err(LogsError::Client { url: name.to_string(), reason: error.to_string() });
            }
            if is_reorganised {
                // The logs so far are from another branch, so start over. This is rare.
                found = CompleteLogs::default();
            }
            tokio::time::sleep(PAUSE).await;
        }
    }

    async fn read_from(
        &self,
        place: usize,
        (query, keep): (&Query, &impl Fn(ContractLog) -> Option<ContractLog>),
        found: &mut CompleteLogs,
        progress: &mut impl FnMut(Progress),
        is_over: impl Fn() -> bool,
    ) -> Result<(), ReadError> {
        let client = self.clients.connect(place).await?;
        let head = self.checked_head(&client).await?;
        loop {
            let first = found.end.map_or(self.rules.deploy_block, |end| end.number.saturating_add(1));
            if first > head.number() || is_over() {
                return Ok(());
            }
            let last = head.number().min(first.saturating_add(WINDOW.saturating_sub(1)));
            let part = reading::read(&client, query, found.end, first..=last, &head).await?;
            for FoundBlock { logs, .. } in part.blocks {
                found.logs.extend(logs.into_iter().map(ContractLog::from).filter_map(keep));
            }
            found.holes.extend(part.holes);
            (found.end, found.time) = (Some(part.end.block()), part.end.timestamp());
            progress(Progress { block: part.end.number(), last: head.number() });
        }
    }

    /// Fetches the head; fails if on another chain or still syncing.
    async fn checked_head(&self, client: &Client) -> Result<Header, CallError> {
        let (found, expected) = (client.chain_id().await?, self.rules.chain_id);
        if found != expected {
            return Err(CallError::Lost(format!(
                "it serves chain {found}, this network is on chain {expected}"
            )));
        }
        let (syncing, head) = (client.syncing().await?, client.head().await?);
        if let Some(syncing) = syncing.lag(&head, &self.rules) {
            return Err(CallError::Lost(format!("it is {syncing}")));
        }
        Ok(head)
    }
}
