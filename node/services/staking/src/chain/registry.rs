//! A connection to a network's registry contract, via an execution client.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use alloy_primitives::{Address, U256};
use common::Reporter;
use common::words::plural;
use contracts_abi::{Fault, Generation, view};
use execution::{BlockRef, CompleteLogs, ContractLog, ContractLogs, LogsError, Query};
use futures::{StreamExt, stream};
use tokio::sync::{Mutex, OnceCell};
use types::{NetworkRules, PublicKeyBytes};
use url::Url;

use super::basis::CheckpointSource;
use super::claims::CachedLogs;
use super::error::ChainError;
use super::eth::Topics;
use super::nodes::Listener;
use super::rpc::{REQUEST_TIMEOUT, Rpc};
use super::weight::Sources;

/// Maximum number of concurrent view calls.
pub(super) const VIEWS_AT_ONCE: usize = 8;
/// Progress is shown for work that takes longer.
pub(super) const PROGRESS_AFTER: Duration = Duration::from_secs(3);

/// How far logs are verified against their blocks: an execution client may leave some out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proof {
    /// No verification. Only where the contract rejects stale input, missing logs are harmless, or the user
    /// opts out (decision 0160).
    None,
    /// Verify for at most this long.
    Within(Duration),
    /// Verify all logs, however long it takes: an irreversible step depends on them.
    Whole,
}

impl Proof {
    /// Full verification, unless the user trusts the logs.
    pub(crate) const fn unless_trusted(trust_logs: bool) -> Self {
        if trust_logs { Self::None } else { Self::Whole }
    }

    const fn time_limit(self) -> Duration {
        match self {
            Self::None => Duration::ZERO,
            Self::Within(time_limit) => time_limit,
            Self::Whole => Duration::MAX,
        }
    }
}

/// Logs of the registry.
pub struct Found {
    /// In the order of the chain.
    pub logs: Vec<ContractLog>,
    /// Blocks whose logs were not verified.
    pub unchecked: u64,
    /// The last block that was read.
    pub last_block: u64,
    /// The last block that was verified.
    pub verified: Option<BlockRef>,
}

/// A checked connection to a network's registry contract.
pub struct Registry {
    pub(super) rpc: Rpc,
    /// The contract.
    pub address: Address,
    /// The chain it is on.
    pub chain_id: u64,
    /// Contract version.
    pub generation: Generation,
    /// Its network.
    pub rules: Arc<NetworkRules>,
    pub(crate) out: Output,
    pub(super) sources: Sources,
    /// Cached logs that an identical read extends: a move rereads them while its validators are offline.
    pub(super) latest: Mutex<Option<CachedLogs>>,
    pub(super) basis: Option<CheckpointSource>,
    /// Clients for the blocks that this one has pruned.
    pub(super) history_urls: Vec<Url>,
    /// First block whose logs the client has not pruned.
    pub(super) oldest: OnceCell<u64>,
    /// The node that is asked which operators it hears.
    pub(crate) listener: Option<Listener>,
}

/// Where notes and warnings go: to the user's [`Reporter`], or else to `tracing`.
pub(crate) struct Output(Option<Arc<dyn Reporter>>);

impl Output {
    pub(crate) fn warn(&self, text: impl std::fmt::Display) {
        match &self.0 {
            Some(reporter) => reporter.note(format_args!("warning: {text}")),
            None => tracing::warn!("{text}"),
        }
    }

    /// Shows the progress of `total` steps, if they are slow. Call the result once for each.
    pub(crate) fn steps(&self, what: &'static str, total: usize) -> impl FnMut() + Send + '_ {
        let mut show = delayed_progress(&**self, what, u64::try_from(total).unwrap_or(u64::MAX));
        let mut done = 0;
        move || {
            done += 1;
            show(done);
        }
    }
}

impl std::ops::Deref for Output {
    type Target = dyn Reporter;

    fn deref(&self) -> &Self::Target {
        self.0.as_deref().unwrap_or(&Log)
    }
}

/// Reports notes to `tracing`.
struct Log;

impl Reporter for Log {
    fn note(&self, text: std::fmt::Arguments<'_>) {
        tracing::info!("{text}");
    }
}

impl Registry {
    /// Connects, and checks that the client is on the network's chain and that a registry is at its address.
    ///
    /// # Errors
    /// [`ChainError`]; the last three checks are for a person to decide.
    pub async fn open(url: &str, network: &NetworkRules) -> Result<Self, ChainError> {
        let rpc = Rpc::connect(url).await?;
        let (address, expected) = (network.contract, network.chain_id);
        let found = rpc.chain_id().await?;
        if found != expected {
            return Err(ChainError::OtherChain { network: network.name.clone(), expected, found });
        }
        let no_contract = ChainError::NoContract { address, chain_id: found };
        if let Some(error) =
            rpc.code(address).await.map_or_else(Some, |code| code.is_empty().then_some(no_contract))
        {
            // A syncing client lacks current state.
            let lag =
                if matches!(error, ChainError::Unreachable { .. }) { None } else { rpc.lag(network).await };
            return Err(lag.map_or(error, ChainError::Syncing));
        }
        let generation = detect_generation(&rpc, address).await?;
        Ok(Self {
            rpc,
            address,
            chain_id: found,
            generation,
            rules: Arc::new(network.clone()),
            out: Output(None),
            sources: Sources::default(),
            latest: Mutex::default(),
            basis: None,
            history_urls: Vec::new(),
            oldest: OnceCell::new(),
            listener: None,
        })
    }

    /// Sends reports to `out`.
    #[must_use]
    pub fn with_reporter(self, out: Arc<dyn Reporter>) -> Self {
        Self { out: Output(Some(out)), ..self }
    }

    /// Asks this node which operators it hears.
    #[must_use]
    pub fn with_listener(self, listener: Listener) -> Self {
        Self { listener: Some(listener), ..self }
    }

    /// For each of these validators, whether `owner` has it registered now.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn has_validators(
        &self,
        owner: Address,
        keys: &[PublicKeyBytes],
    ) -> Result<Vec<bool>, ChainError> {
        let views: Vec<_> = keys
            .iter()
            .map(|key| self.view(view::validator_call(owner, &key.0), view::read_validator))
            .collect();
        self.ask_all("looking up the validators", views).await
    }

    /// Makes these requests, several at a time, and returns the answers in order.
    pub(crate) async fn ask_all<T>(
        &self,
        what: &'static str,
        views: Vec<impl Future<Output = Result<T, ChainError>>>,
    ) -> Result<Vec<T>, ChainError> {
        let mut step = self.out.steps(what, views.len());
        let mut answers = Vec::with_capacity(views.len());
        let mut asked = stream::iter(views).buffered(VIEWS_AT_ONCE);
        while let Some(answer) = asked.next().await {
            answers.push(answer?);
            step();
        }
        Ok(answers)
    }

    /// What the contract's `getVersion` returns now.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn present_version(&self) -> Result<String, ChainError> {
        read_version(&self.rpc, self.address).await
    }

    /// The number of the latest block.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn block_number(&self) -> Result<u64, ChainError> {
        self.rpc.block_number().await
    }

    /// A block's time, in Unix seconds.
    pub(crate) async fn block_time(&self, block: u64) -> Result<u64, ChainError> {
        self.rpc.block_time(block).await
    }

    /// Whether an account is a contract, such as a Safe. One with a delegation (EIP-7702) still has its key.
    pub(crate) async fn is_contract(&self, account: Address) -> Result<bool, ChainError> {
        Ok(self.rpc.code(account).await?.first().is_some_and(|first| *first != 0xef))
    }

    /// The wei that an account holds, and what a unit of gas costs now.
    pub(crate) async fn balance_and_gas_price(&self, account: Address) -> Result<(U256, U256), ChainError> {
        Ok((self.rpc.balance(account).await?, U256::from(self.rpc.gas_price().await?)))
    }

    /// Calls a view and decodes its answer.
    pub(super) async fn view<T>(
        &self,
        calldata: Vec<u8>,
        read: fn(&[u8]) -> Result<T, Fault>,
    ) -> Result<T, ChainError> {
        read(&self.rpc.view(self.address, calldata).await?).map_err(|_| ChainError::Answer {
            method: "eth_call",
            what: "malformed result from the registry's view contract",
        })
    }

    /// Calls a view that returns one number.
    pub(super) async fn number(&self, calldata: Vec<u8>) -> Result<U256, ChainError> {
        self.view(calldata, view::accounting::read_number).await
    }

    /// Gives `take` the unpruned logs with these topics, unverified, for events (`what`) that checkpoints
    /// omit. Warns if some are pruned.
    pub(crate) async fn each_unpruned_log(
        &self,
        topics: Topics,
        what: &str,
        mut take: impl FnMut(ContractLog),
    ) -> Result<(), ChainError> {
        let coverage = self.coverage(self.rules.deploy_block).await?;
        let first = coverage.first;
        let latest = self.rpc.block_number().await?;
        if first > self.rules.deploy_block {
            self.out.warn(format_args!(
                "{what} from before block {first} are missing: the execution client has pruned them"
            ));
        }
        let mut read =
            delayed_progress(&*self.out, "reading the registry's events", latest.saturating_sub(first));
        let take_all = |done, listed: Vec<ContractLog>| {
            listed.into_iter().for_each(&mut take);
            read(done);
        };
        self.each_log(&coverage, &Query { contract: self.address, topics }, latest, take_all).await
    }

    /// Gives `take` the logs with these topics from the checkpoint, or else the contract's first block, on.
    /// They are neither verified nor kept. Returns the last block.
    pub(super) async fn each_log_since_checkpoint(
        &self,
        topics: Topics,
        mut take: impl FnMut(ContractLog),
    ) -> Result<u64, ChainError> {
        let checkpoint = self.checkpoint_block().await?;
        let first = checkpoint.map_or(self.rules.deploy_block, |block| block.number.saturating_add(1));
        let coverage = self.coverage(first).await?;
        if coverage.first > first {
            return Err(ChainError::Pruned { block: first });
        }
        let latest = self.rpc.block_number().await?;
        let mut read =
            delayed_progress(&*self.out, "reading the operators' validators", latest.saturating_sub(first));
        let take_all = |done, listed: Vec<ContractLog>| {
            listed.into_iter().for_each(&mut take);
            read(done);
        };
        self.each_log(&coverage, &Query { contract: self.address, topics }, latest, take_all).await?;
        Ok(latest)
    }

    /// The reader that verifies logs against the blocks.
    fn verifying_reader(&self, rules: Arc<NetworkRules>) -> Result<ContractLogs, LogsError> {
        let reader = ContractLogs::new(std::slice::from_ref(self.rpc.url.expose()), rules, REQUEST_TIMEOUT)?;
        Ok(reader.with_history(&self.history_urls))
    }

    /// Returns verified logs with these topics from block `first` on, ignoring any checkpoint.
    pub(super) async fn verified_since(
        &self,
        topics: &Topics,
        first: u64,
    ) -> Result<Vec<ContractLog>, ChainError> {
        let mut rules = NetworkRules::clone(&self.rules);
        rules.deploy_block = first;
        let mut complete = self.verifying_reader(Arc::new(rules))?;
        let reading = complete.read_within(Duration::MAX, topics, Some, CompleteLogs::default(), drop);
        Ok(Box::pin(reading).await?.logs)
    }

    /// All logs with these topics from the contract's first block, or from the checkpoint on, to the latest.
    pub async fn logs(&self, topics: &Topics, proof: Proof) -> Result<Found, ChainError> {
        self.logs_where(topics, Some, CompleteLogs::default(), proof).await
    }

    /// Reads logs, filtered and mapped by `keep`. Verification resumes at the end of `earlier`.
    pub(super) async fn logs_where(
        &self,
        topics: &Topics,
        keep: impl Fn(ContractLog) -> Option<ContractLog>,
        mut earlier: CompleteLogs,
        mut proof: Proof,
    ) -> Result<Found, ChainError> {
        let (out, mut first) = (&*self.out, self.rules.deploy_block);
        let checkpoint = self.checkpoint_block().await?;
        if let Some(block) = checkpoint {
            // Always verify the few later blocks.
            (first, proof) = (block.number.saturating_add(1), Proof::Whole);
            earlier.end = earlier.end.or(checkpoint);
        }
        let coverage = if proof == Proof::Whole { None } else { Some(self.coverage(first).await?) };
        // A pruned client may just return no events.
        if coverage.as_ref().is_some_and(|coverage| coverage.first > first) {
            return Err(ChainError::Pruned { block: first });
        }
        let mut latest = self.rpc.block_number().await?;
        let query = Query { contract: self.address, topics: topics.clone() };
        let total = latest.saturating_sub(first);
        let (mut logs, placed) = (BTreeMap::new(), |log: ContractLog| (log.place(), log));
        if let Some(coverage) = &coverage {
            let mut read = delayed_progress(out, "reading the registry's events", total);
            let take = |done, listed: Vec<_>| {
                logs.extend(listed.into_iter().filter_map(&keep).map(placed));
                read(done);
            };
            self.each_log(coverage, &query, latest, take).await?;
        }
        let mut verified = None;
        if proof != Proof::None {
            let mut checked = delayed_progress(
                out,
                "reading the registry's events and verifying them against the blocks",
                total,
            );
            let progress = |read: execution::Progress| checked(read.block.saturating_sub(first));
            let mut complete = self.verifying_reader(Arc::clone(&self.rules))?;
            let found =
                Box::pin(complete.read_within(proof.time_limit(), topics, &keep, earlier, progress)).await;
            let mut found = found.map_err(|error| match (error, checkpoint) {
                (LogsError::Pruned { block }, None) => ChainError::Pruned { block },
                (LogsError::Pruned { block }, Some(_)) if block >= first => {
                    ChainError::OldCheckpoint { block: first.saturating_sub(1) }
                }
                (error, _) => error.into(),
            })?;
            // After a reorg, the reader restarts from the contract's first block.
            found.logs.retain(|log| log.block.number >= first);
            self.checkpoint_block().await?;
            if !found.holes.is_empty() {
                self.out.warn(format_args!(
                    "the execution client omitted the logs of {}; recovered them from the blocks. The client's log \
                     index is broken or not built yet",
                    plural(found.holes.len(), "block")
                ));
            }
            logs.extend(found.logs.into_iter().map(placed));
            verified = found.end;
            // The time ran out on old blocks. Meanwhile a new one may have changed a cluster or the nonce.
            if coverage.is_some() && verified.is_none_or(|end| end.number < latest) {
                let next = latest.saturating_add(1);
                latest = self.rpc.block_number().await?.max(latest);
                let take = |_, listed: Vec<_>| logs.extend(listed.into_iter().filter_map(&keep).map(placed));
                self.rpc.each_log(&query, next..=latest, take).await?;
            }
        }
        let checked_to = verified.map(|end| end.number);
        let next = checked_to.map_or(first, |block| block.saturating_add(1));
        let unchecked = latest.saturating_add(1).saturating_sub(next);
        let listed_to = (proof != Proof::Whole).then_some(latest);
        let last_block = checked_to.max(listed_to).unwrap_or_default();
        Ok(Found { logs: logs.into_values().collect(), unchecked, last_block, verified })
    }
}

/// Shows progress only if the work is slow.
fn delayed_progress(out: &dyn Reporter, what: &'static str, total: u64) -> impl FnMut(u64) + Send {
    let (began, mut shown) = (Instant::now(), None);
    move |done| {
        if began.elapsed() > PROGRESS_AFTER {
            shown.get_or_insert_with(|| out.begin(what, total))(done);
        }
    }
}

/// Empty if the contract tells none.
async fn read_version(rpc: &Rpc, address: Address) -> Result<String, ChainError> {
    match rpc.view(address, view::version_call()).await {
        Ok(answer) => Ok(view::read_version(&answer).unwrap_or_default()),
        Err(ChainError::Reverted(_)) => Ok(String::new()),
        Err(error) => Err(error),
    }
}

async fn detect_generation(rpc: &Rpc, address: Address) -> Result<Generation, ChainError> {
    let version = read_version(rpc, address).await?;
    Generation::from_version(&version).ok_or(ChainError::OtherContract { address, version })
}
