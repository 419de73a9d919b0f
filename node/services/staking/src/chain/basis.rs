//! Uses a registry checkpoint instead of older events.
//!
//! The checkpoint is fetched on first use, and its block must be canonical. The contract confirms the owner's
//! clusters and, by their counts, that no registration is missing. An operator's key is verified when it is
//! used ([`History::operators`]). Nonces are trusted: the contract has none. A mismatched cluster tuple
//! affects only that cluster, as without a checkpoint: contracts have changed tuples without an event.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufReader, Seek};
use std::sync::Arc;

use alloy_primitives::Address;
use api_client::checkpoints::Sources;
use checkpoint::{CheckpointError, ClusterRow, Operator, Reader, Registration, Row};
use contracts_abi::{RegistryEvent, topic};
use execution::{BlockRef, ContractLog, Query};
use keyshares::nonce;
use parking_lot::Mutex;
use tokio::sync::OnceCell;
use types::{OperatorId, PublicKeyBytes};

use super::error::ChainError;
use super::eth::event;
use super::history::History;
use super::registry::Registry;
use super::share_keys::Summary;

/// The checkpoint's sources and, once fetched, its file.
pub(super) struct CheckpointSource {
    sources: Sources,
    fetched: OnceCell<FetchedCheckpoint>,
}

/// A checkpoint's block and file. The file is unlinked, so an interrupt leaves no litter.
type FetchedCheckpoint = (BlockRef, Arc<Mutex<File>>);

/// A checkpoint's data on one owner and some validator keys. Empty without a checkpoint.
#[derive(Default)]
pub(super) struct CheckpointState {
    /// The checkpoint's block.
    pub block: Option<BlockRef>,
    /// Ascending by id.
    pub operators: Vec<Operator>,
    /// The next nonce of every owner.
    pub nonces: BTreeMap<Address, u64>,
    pub fee_recipient: Option<Address>,
    pub clusters: Vec<ClusterRow>,
    /// Registrations by the owner or of the requested keys, in chain order per key.
    pub registrations: Vec<Registration>,
    /// Of every stored validator, if keys were requested.
    pub summaries: Vec<Summary>,
}

impl CheckpointState {
    fn read(mut file: &File, owner: Address, keys: &[PublicKeyBytes]) -> Result<Self, CheckpointError> {
        let mut before = Self::default();
        file.rewind()?;
        for row in Reader::new(BufReader::new(file))? {
            let row = row?;
            if let Row::Registration(row) = &row
                && row.is_accepted()
                && !keys.is_empty()
            {
                before.summaries.push(Summary::new(row.key, row.members()));
            }
            match row {
                Row::Operator(row) => before.operators.push(row),
                Row::Owner(row) => {
                    before.nonces.insert(row.owner, row.next_nonce.into());
                    before.fee_recipient =
                        before.fee_recipient.or((row.owner == owner).then_some(row.fee_recipient));
                }
                Row::Cluster(row) if row.owner == owner => before.clusters.push(row),
                Row::Registration(row) if row.owner == owner || keys.binary_search(&row.key).is_ok() => {
                    before.registrations.push(row);
                }
                Row::Cluster(_) | Row::Registration(_) => {}
            }
        }
        before.operators.sort_by_key(|row| row.id);
        Ok(before)
    }

    pub fn has_operator(&self, id: OperatorId) -> bool {
        self.operators.binary_search_by_key(&id.get(), |row| row.id).is_ok()
    }

    pub fn next_nonce(&self, owner: Address) -> u64 {
        self.nonces.get(&owner).copied().unwrap_or_default()
    }
}

impl Registry {
    /// Starts reading from a checkpoint of these sources instead of the contract's first block.
    #[must_use]
    pub fn with_checkpoint(self, sources: Sources) -> Self {
        Self { basis: Some(CheckpointSource { sources, fetched: OnceCell::new() }), ..self }
    }

    async fn fetch_checkpoint(&self) -> Result<Option<&FetchedCheckpoint>, ChainError> {
        let Some(CheckpointSource { sources, fetched }) = &self.basis else { return Ok(None) };
        let fetch = async || {
            let file = tempfile::NamedTempFile::new().map_err(checkpoint_io_error)?.into_temp_path();
            let found = Box::pin(sources.fetch(&self.rules, None, &file)).await?;
            found.warnings.iter().for_each(|warning| self.out.warn(warning));
            let block = BlockRef { number: found.head.block, hash: found.head.block_hash };
            self.out.note(format_args!(
                "starting from the registry checkpoint at block {}, digest {}",
                block.number, found.head.digest
            ));
            let oldest = self.coverage(block.number.saturating_add(1)).await?.first;
            if oldest > block.number.saturating_add(1) {
                return Err(ChainError::OldCheckpoint { block: block.number });
            }
            Ok((block, Arc::new(Mutex::new(File::open(file).map_err(checkpoint_io_error)?))))
        };
        fetched.get_or_try_init(fetch).await.map(Some)
    }

    /// Returns the checkpoint's block, if any; fails if it is not canonical.
    pub(super) async fn checkpoint_block(&self) -> Result<Option<BlockRef>, ChainError> {
        let Some((block, _)) = Box::pin(self.fetch_checkpoint()).await? else { return Ok(None) };
        if Box::pin(self.rpc.is_in_chain(*block)).await? {
            Ok(Some(*block))
        } else {
            Err(ChainError::CheckpointNotInChain { block: block.number })
        }
    }

    /// Reads checkpoint rows for this owner and these keys.
    pub(super) async fn read_checkpoint(
        &self,
        owner: Address,
        keys: &[PublicKeyBytes],
    ) -> Result<CheckpointState, ChainError> {
        let Some((block, file)) = Box::pin(self.fetch_checkpoint()).await? else {
            return Ok(CheckpointState::default());
        };
        let (file, mut keys) = (Arc::clone(file), keys.to_vec());
        keys.sort_unstable();
        let read = tokio::task::spawn_blocking(move || CheckpointState::read(&file.lock(), owner, &keys));
        Ok(CheckpointState {
            block: Some(*block),
            ..read.await.map_err(checkpoint_io_error)?.map_err(checkpoint_io_error)?
        })
    }

    /// Applies every row of the checkpoint, if there is one, to `state`.
    pub(super) async fn fold_checkpoint<T: Send + 'static>(
        &self,
        mut state: T,
        apply: fn(&mut T, Row),
    ) -> Result<T, ChainError> {
        let Some((_, file)) = Box::pin(self.fetch_checkpoint()).await? else { return Ok(state) };
        let file = Arc::clone(file);
        let read = move || -> Result<T, CheckpointError> {
            let mut file = file.lock();
            file.rewind()?;
            for row in Reader::new(BufReader::new(&*file))? {
                apply(&mut state, row?);
            }
            Ok(state)
        };
        tokio::task::spawn_blocking(read).await.map_err(checkpoint_io_error)?.map_err(checkpoint_io_error)
    }

    /// Finds these owners' removals of these keys in the unpruned logs from block `first` to the checkpoint.
    /// Returns each removal's block and whether its cluster was active, and whether all other removals are
    /// certainly older.
    pub(crate) async fn removals_before(
        &self,
        owners: &BTreeMap<PublicKeyBytes, Address>,
        first: u64,
    ) -> Result<(BTreeMap<PublicKeyBytes, (u64, bool)>, bool), ChainError> {
        let mut found = BTreeMap::new();
        let Some((last, _)) = Box::pin(self.fetch_checkpoint()).await?.filter(|_| !owners.is_empty()) else {
            return Ok((found, true));
        };
        let first = first.max(self.rules.deploy_block);
        let coverage = self.coverage(first).await?;
        let topics = vec![topic("ValidatorRemoved").into_iter().collect()];
        let removal = |log: ContractLog| {
            let Some(RegistryEvent::ValidatorRemoved { owner, public_key, cluster, .. }) = event(&log) else {
                return None;
            };
            let key = PublicKeyBytes::try_from(public_key.as_slice()).ok()?;
            (owners.get(&key) == Some(&owner) && log.block.number <= last.number)
                .then_some((key, (log.block.number, cluster.active)))
        };
        let query = Query { contract: self.address, topics };
        let take = |_, logs: Vec<ContractLog>| found.extend(logs.into_iter().filter_map(removal));
        self.each_log(&coverage, &query, last.number, take).await?;
        let mut is_certain = found.len() == owners.len();
        // A missing removal is either older, or the client omitted its log.
        if !is_certain
            && coverage.first <= first
            && let Ok(logs) = self.verified_since(&query.topics, first).await
        {
            found.extend(logs.into_iter().filter_map(removal));
            is_certain = true;
        }
        Ok((found, is_certain))
    }

    /// Verifies a checkpoint-based history against the contract's current state.
    pub(super) async fn verify_checkpoint(
        &self,
        history: &History,
        keys: &[PublicKeyBytes],
    ) -> Result<(), ChainError> {
        let (owner, before) = (history.owner, &history.before);
        let refuse = |what: String| Err(ChainError::FalseCheckpoint { what });
        let registrations = history.registrations();
        let mut counts = BTreeMap::<&[OperatorId], u32>::new();
        registrations.values().for_each(|one| *counts.entry(&one.operators).or_default() += 1);
        let clusters = history.clusters();
        let tuples: BTreeMap<_, _> = before.clusters.iter().map(|row| (&row.operators, row.tuple)).collect();
        let mut step = self.out.steps("comparing the checkpoint with the contract", clusters.len());
        for ids in &clusters {
            step();
            let (cluster, name) = (history.cluster(ids), common::words::listed(ids));
            if counts.remove(ids.as_slice()).unwrap_or_default() != cluster.cluster.validator_count {
                return refuse(format!("the cluster of operators {name} has a different validator count"));
            }
            // A tuple from the logs needs no confirmation, and may be outdated by the next block.
            if tuples.get(&cluster.operator_ids) == Some(&cluster.cluster) {
                match self.funds(owner, &cluster).await {
                    Err(ChainError::Reverted(_)) => {
                        let keys = history.validators_of(ids);
                        if self.has_validators(owner, &keys).await?.contains(&false) {
                            return refuse(format!(
                                "the cluster of operators {name} has different validators"
                            ));
                        }
                        self.out.warn(format_args!(
                            "the cluster of operators {name} has a different state in the contract than in the checkpoint, so \
                             the contract refuses calls for it. If the account has just sent a transaction, run the command again; \
                             otherwise try other checkpoint sources (ODD-CLUSTERS.md)"
                        ));
                    }
                    funds => drop(funds?),
                }
            }
        }
        if !counts.is_empty() {
            return refuse("a validator belongs to no cluster".to_owned());
        }
        // An ignored, then removed registration leaves no row, so the nonce may be ahead of the rows, but
        // never behind them.
        let own = before.registrations.iter().filter(|row| row.owner == owner);
        if let Some(last) = own.max_by_key(|row| (row.block, row.position))
            && nonce::registrations_before(nonce::later(last.nonce.into(), 1), before.next_nonce(owner))
                .is_none()
        {
            return refuse(format!("the checkpoint's next nonce for {owner} is already used"));
        }
        let known = self.has_validators(owner, keys).await?;
        match keys.iter().zip(known).find(|(key, is_known)| registrations.contains_key(*key) != *is_known) {
            Some((key, _)) => refuse(format!("the registration status of validator {key} differs")),
            None => Ok(()),
        }
    }
}

fn checkpoint_io_error(error: impl std::error::Error + Send + Sync + 'static) -> ChainError {
    api_client::checkpoints::FetchError::Store(std::io::Error::other(error)).into()
}
