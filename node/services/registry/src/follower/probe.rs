//! Tests one execution client for what the registry needs of it.

use std::time::{Duration, Instant};

use execution::Clients;
use execution::reading;
use execution::{CallError, Client, Has, Query, Syncing};
use types::rules::NetworkRules;
use url::Url;

use crate::error::RegistryError;

/// Why a client failed the test.
#[derive(Debug, thiserror::Error)]
pub enum ProbeError {
    /// It serves another chain, or one without the contract.
    #[error(transparent)]
    Unfit(RegistryError),
    /// The request failed.
    #[error("{0}")]
    Failed(String),
}

/// An execution client that answers and is on the network's chain.
pub struct Probe {
    client: Client,
    /// Its address without credentials.
    pub name: String,
    /// Its sync status: as it reports it, unless its head says otherwise.
    pub syncing: Syncing,
    /// It is behind the chain's head, so missing data proves nothing yet.
    pub lags: bool,
    /// Its head number.
    pub head: u64,
    /// The head's time, in Unix seconds.
    pub head_time: u64,
    /// The head's gas limit, if reported.
    pub gas_limit: Option<u64>,
    /// Duration of the head request.
    pub latency: Duration,
}

impl Probe {
    /// Connects; `timeout` is for one call.
    ///
    /// # Errors
    /// [`ProbeError`]
    pub async fn connect(url: &Url, rules: &NetworkRules, timeout: Duration) -> Result<Self, ProbeError> {
        let clients = Clients::new(std::slice::from_ref(url), timeout);
        let name = clients.name(0).to_string();
        let failed = |error: CallError| ProbeError::Failed(format!("{name}: {error}"));
        let client = clients.connect(0).await.map_err(failed)?;
        let (found, expected) = (client.chain_id().await.map_err(failed)?, rules.chain_id);
        if found != expected {
            return Err(ProbeError::Unfit(RegistryError::OtherChain { url: name, found, expected }));
        }
        let syncing = client.syncing().await.map_err(failed)?;
        let began = Instant::now();
        let head = client.head().await.map_err(failed)?;
        let latency = began.elapsed();
        let lag = syncing.lag(&head, rules);
        let lags = lag.is_some();
        let syncing = lag.unwrap_or(syncing);
        if !lags
            && head.number() >= rules.deploy_block
            && !client.has_code(rules.contract).await.map_err(failed)?
        {
            return Err(ProbeError::Unfit(RegistryError::NoContract { url: name, contract: rules.contract }));
        }
        let (head_time, gas_limit) = (head.timestamp(), head.gas_limit());
        Ok(Self { client, name, syncing, lags, head: head.number(), head_time, gas_limit, latency })
    }

    /// Tests a history client, which need not be at the head; returns its address without credentials.
    ///
    /// # Errors
    /// It does not answer, serves another chain, or lacks the contract's first block.
    pub async fn history(url: &Url, rules: &NetworkRules, timeout: Duration) -> Result<String, ProbeError> {
        let clients = Clients::new(std::slice::from_ref(url), timeout);
        let name = clients.name(0).to_string();
        let failed = |error: CallError| ProbeError::Failed(format!("{name}: {error}"));
        let client = clients.connect(0).await.map_err(failed)?;
        let (found, expected, first) =
            (client.chain_id().await.map_err(failed)?, rules.chain_id, rules.deploy_block);
        if found != expected {
            return Err(ProbeError::Failed(format!("{name}: it serves chain {found}, not {expected}")));
        }
        if !Box::pin(reading::has_history(client, first)).await.map_err(failed)? {
            if let Ok(Self { lags: true, head, .. }) = Box::pin(Self::connect(url, rules, timeout)).await {
                return Err(ProbeError::Failed(format!(
                    "{name}: lacks the contract's first block, {first}, as it is still syncing, at block {head}"
                )));
            }
            return Err(ProbeError::Failed(format!("{name}: lacks the contract's first block, {first}")));
        }
        Ok(name)
    }

    /// Returns the version string of the client at `url`, on any chain.
    ///
    /// # Errors
    /// The request failed.
    pub async fn version(url: &Url, timeout: Duration) -> Result<String, String> {
        let clients = Clients::new(std::slice::from_ref(url), timeout);
        let client = clients.connect(0).await.map_err(|error| error.to_string())?;
        client.version().await.map_err(|error| error.to_string())
    }

    /// Chain id of the client at `url`.
    ///
    /// # Errors
    /// The request failed.
    pub async fn chain_id(url: &Url, timeout: Duration) -> Result<u64, String> {
        let clients = Clients::new(std::slice::from_ref(url), timeout);
        let client = clients.connect(0).await.map_err(|error| error.to_string())?;
        client.chain_id().await.map_err(|error| error.to_string())
    }

    /// The oldest block from which the client has all logs, at the earliest the contract's first block.
    ///
    /// # Errors
    /// A request failed.
    pub async fn oldest_block(&self, rules: &NetworkRules) -> Result<u64, ProbeError> {
        let find = async {
            reading::oldest_block(&self.client, rules.deploy_block, &self.client.head().await?).await
        };
        Box::pin(find).await.map_err(|error| ProbeError::Failed(format!("{}: {error}", self.name)))
    }

    /// Checks that the client gives the header, logs and receipts of a recent block.
    ///
    /// # Errors
    /// It does not.
    pub async fn check_serves_blocks(&self) -> Result<(), ProbeError> {
        let check = async { reading::check_serves_blocks(&self.client, &self.client.head().await?).await };
        Box::pin(check).await.map_err(|error| ProbeError::Failed(format!("{}: {error}", self.name)))
    }

    /// Advice, with this client's flags, if it lacks the contract's first block.
    pub async fn advice_on_history(&self) -> &'static str {
        self.client.advice_on_history().await
    }

    /// Reads the contract's first block as a first start does.
    ///
    /// # Errors
    /// Its header, logs or receipts are missing.
    pub async fn read_first_block(&self, rules: &NetworkRules) -> Result<(), ProbeError> {
        let read = async {
            let (head, first) = (self.client.head().await?, rules.deploy_block);
            reading::read(&self.client, &Query::all(rules.contract), None, first..=first, &head).await
        };
        read.await.map(drop).map_err(|error| ProbeError::Failed(format!("{}: {error}", self.name)))
    }

    /// Whether the client has a block's header in any form; `None` if it fails or has not reached that block.
    pub async fn has_header(&self, block: u64) -> Option<bool> {
        let root =
            super::receipts::receipts_root(&self.client, block).await.ok().filter(|_| block <= self.head)?;
        Some(root.is_some())
    }

    /// The time of its latest fork, in Unix seconds, if it tells.
    pub async fn last_fork_time(&self) -> Option<u64> {
        self.client.last_fork_time().await.ok().flatten()
    }

    /// Whether it answers `eth_getBlockReceipts`.
    pub async fn has_receipts(&self) -> bool {
        self.client.limits.receipts() == Has::Yes
            || matches!(self.client.receipts(self.head).await, Ok(Some(_)))
    }
}
