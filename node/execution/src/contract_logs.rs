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

/// How often each client may fail in a row before the reading is given up.
const ATTEMPTS: u32 = 3;
/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(500);

/// A log of the contract.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContractLog {
    /// Its block.
    pub block: BlockRef,
    /// The index of its transaction in the block.
    pub transaction: u64,
    /// The client's number for it, within the block or within the receipt (EIP-8116).
    pub index: u64,
    /// Its topics.
    pub topics: Vec<Root>,
    /// Its data.
    pub data: Bytes,
}

impl ContractLog {
    /// Block, transaction and index: logs sort by it as in the chain, and no two share it.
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

/// Every log that was asked for, up to a block.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CompleteLogs {
    /// In the order of the chain.
    pub logs: Vec<ContractLog>,
    /// The last block that was read; `None` when the contract's first block is still to come.
    pub end: Option<BlockRef>,
    /// When that block was made, in Unix seconds. What the contract said since is not among the logs: an old block means that the clients
    /// stand still.
    pub time: u64,
    /// Blocks whose logs a client had left out of its answers, and that were read from the blocks themselves.
    pub holes: Vec<u64>,
}

/// How far a reading is.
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
    /// No URL that can be used.
    #[error("`execution.urls`: {0}")]
    Urls(&'static str),
    /// Every client has dropped a block that is needed.
    #[error("no execution client has the receipts of block {block}")]
    Pruned {
        /// The first such block.
        block: u64,
    },
    /// No client gave a complete answer.
    #[error("execution client {url}: {reason}")]
    Client {
        /// Without credentials.
        url: String,
        /// What happened last.
        reason: String,
    },
}

/// Reads the contract's logs from the execution clients of a configuration. An answer that cannot be proven complete is an error
/// and never a shorter list.
pub struct ContractLogs {
    clients: Clients,
    rules: Arc<NetworkRules>,
}

impl ContractLogs {
    /// Over these clients, `http(s)` or `ws(s)`; `timeout` is for one call.
    ///
    /// # Errors
    /// [`LogsError::Urls`]
    pub fn new(urls: &[Url], rules: Arc<NetworkRules>, timeout: Duration) -> Result<Self, LogsError> {
        check_urls(urls).map_err(LogsError::Urls)?;
        Ok(Self { clients: Clients::new(urls, timeout), rules })
    }

    /// The same, with clients that are asked only for blocks which none of the others has.
    #[must_use]
    pub fn with_history(self, urls: &[Url]) -> Self {
        Self { clients: self.clients.with_history(urls), ..self }
    }

    /// Everything that the contract logged about an owner's clusters, validators and fee recipient: whoever signs a registration counts the owner's nonce
    /// from it.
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

    /// Every log of the contract up to the newest block that has one of `topics` at each place; no topics at a place mean any, as in
    /// `eth_getLogs`. `progress` is told after each part.
    ///
    /// # Errors
    /// No client answers and serves this chain ([`LogsError::Client`]), or has all receipts ([`LogsError::Pruned`]).
    pub async fn read(
        &mut self,
        topics: &[Vec<Root>],
        progress: impl FnMut(Progress),
    ) -> Result<CompleteLogs, LogsError> {
        self.read_within(Duration::MAX, topics, Some, CompleteLogs::default(), progress).await
    }

    /// The same, up to the block that is reached in this time, keeping of each log what `keep` returns. It goes on from `found`, an
    /// earlier reading of the same logs whose last block is still in the chain.
    ///
    /// # Errors
    /// As [`ContractLogs::read`].
    pub async fn read_within(
        &mut self,
        patience: Duration,
        topics: &[Vec<Root>],
        keep: impl Fn(ContractLog) -> Option<ContractLog>,
        mut found: CompleteLogs,
        mut progress: impl FnMut(Progress),
    ) -> Result<CompleteLogs, LogsError> {
        let began = Instant::now();
        let is_over = || began.elapsed() >= patience;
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
                // What was read is of another branch: from the start, which hardly ever happens.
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

    /// The head of a client that serves this chain and is not syncing.
    async fn checked_head(&self, client: &Client) -> Result<Header, CallError> {
        let (found, expected) = (client.chain_id().await?, self.rules.chain_id);
        if found != expected {
            return Err(CallError::Lost(format!(
                "it serves chain {found}, this network is on chain {expected}"
            )));
        }
        let (syncing, head) = (client.syncing().await?, client.head().await?);
        if syncing.lags(&head, &self.rules) {
            return Err(CallError::Lost(format!("it is {syncing}")));
        }
        Ok(head)
    }
}
