//! A checkpoint in place of the events up to its block.
//!
//! It is fetched when it is first needed, and its block must be in the client's chain. The contract confirms the owner's clusters, and by their
//! counts that none of their registrations is left out. It knows neither nonces nor operators' keys: those rest on the sources. A tuple that
//! differs costs only its own cluster, as it would without a checkpoint: contracts have changed tuples without an event.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{BufReader, Seek};
use std::sync::Arc;

use alloy_primitives::Address;
use api_client::checkpoints::Sources;
use checkpoint::{CheckpointError, ClusterRow, Operator, Reader, Registration, Row};
use common::sync::Mutex;
use contracts_abi::{RegistryEvent, topic};
use execution::{BlockRef, ContractLog, Query};
use keyshares::nonce;
use tokio::sync::OnceCell;
use types::{OperatorId, PublicKeyBytes};

use super::error::ChainError;
use super::eth::event;
use super::history::History;
use super::registry::Registry;

/// Where a registry gets its checkpoint, and the one that it got.
pub(super) struct Basis {
    sources: Sources,
    fetched: OnceCell<Fetched>,
}

/// Its block and its file. That has no name, so an interrupted command leaves nothing behind.
type Fetched = (BlockRef, Arc<Mutex<File>>);

/// What a checkpoint says of one owner and of some keys. Without a checkpoint it is empty.
#[derive(Default)]
pub(super) struct Before {
    /// The checkpoint's block.
    pub block: Option<BlockRef>,
    pub operators: Vec<Operator>,
    /// The next nonce of every owner.
    pub nonces: BTreeMap<Address, u64>,
    /// The owner's.
    pub fee_recipient: Option<Address>,
    /// The owner's.
    pub clusters: Vec<ClusterRow>,
    /// The owner's, and all of those keys. Those of one key are in the order of the chain.
    pub registrations: Vec<Registration>,
}

impl Before {
    fn read(mut file: &File, owner: Address, keys: &[PublicKeyBytes]) -> Result<Self, CheckpointError> {
        let mut before = Self::default();
        file.rewind()?;
        for row in Reader::new(BufReader::new(file))? {
            match row? {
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
        Ok(before)
    }

    pub fn next_nonce(&self, owner: Address) -> u64 {
        self.nonces.get(&owner).copied().unwrap_or_default()
    }
}

impl Registry {
    /// The same, beginning from a checkpoint of these sources instead of the contract's first block.
    #[must_use]
    pub fn with_checkpoint(self, sources: Sources) -> Self {
        Self { basis: Some(Basis { sources, fetched: OnceCell::new() }), ..self }
    }

    async fn fetched(&self) -> Result<Option<&Fetched>, ChainError> {
        let Some(Basis { sources, fetched }) = &self.basis else { return Ok(None) };
        let fetch = async || {
            let file = tempfile::NamedTempFile::new().map_err(unreadable)?.into_temp_path();
            let found = Box::pin(sources.fetch(&self.rules, None, &file)).await?;
            found.warnings.iter().for_each(|warning| self.out.warn(warning));
            let block = BlockRef { number: found.head.block, hash: found.head.block_hash };
            self.out.note(format_args!(
                "starting from the checkpoint at block {}, digest {}",
                block.number, found.head.digest
            ));
            let oldest = self.rpc.oldest_block(block.number.saturating_add(1)).await?;
            if oldest > block.number.saturating_add(1) {
                return Err(ChainError::OldCheckpoint { block: block.number });
            }
            Ok((block, Arc::new(Mutex::new(File::open(file).map_err(unreadable)?))))
        };
        fetched.get_or_try_init(fetch).await.map(Some)
    }

    /// The block of the checkpoint, if there is one. It is in the client's chain now.
    pub(super) async fn checkpoint_block(&self) -> Result<Option<BlockRef>, ChainError> {
        let Some((block, _)) = Box::pin(self.fetched()).await? else { return Ok(None) };
        if Box::pin(self.rpc.is_in_chain(*block)).await? {
            Ok(Some(*block))
        } else {
            Err(ChainError::CheckpointNotInChain { block: block.number })
        }
    }

    /// What the checkpoint says of this owner and these keys.
    pub(super) async fn before(&self, owner: Address, keys: &[PublicKeyBytes]) -> Result<Before, ChainError> {
        let Some((block, file)) = Box::pin(self.fetched()).await? else { return Ok(Before::default()) };
        let (file, mut keys) = (Arc::clone(file), keys.to_vec());
        keys.sort_unstable();
        let read = tokio::task::spawn_blocking(move || Before::read(&file.lock(), owner, &keys));
        Ok(Before { block: Some(*block), ..read.await.map_err(unreadable)?.map_err(unreadable)? })
    }

    /// The removals of these keys by these owners from block `first` to the checkpoint's, as far as the client still has their logs: each one's
    /// block, and whether its cluster was active. Also tells whether it is certain that the others are older.
    pub(crate) async fn removals_before(
        &self,
        owners: &BTreeMap<PublicKeyBytes, Address>,
        first: u64,
    ) -> Result<(BTreeMap<PublicKeyBytes, (u64, bool)>, bool), ChainError> {
        let mut found = BTreeMap::new();
        let Some((last, _)) = Box::pin(self.fetched()).await?.filter(|_| !owners.is_empty()) else {
            return Ok((found, true));
        };
        let first = first.max(self.rules.deploy_block);
        let oldest = self.rpc.oldest_block(first).await?;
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
        self.rpc.each_log(&query, oldest..=last.number, take).await?;
        let mut is_certain = found.len() == owners.len();
        // A removal that is not listed is older, or the client has left it out.
        if !is_certain
            && oldest <= first
            && let Ok(logs) = self.verified_since(&query.topics, first).await
        {
            found.extend(logs.into_iter().filter_map(removal));
            is_certain = true;
        }
        Ok((found, is_certain))
    }

    /// Holds a history that begins from a checkpoint against the contract as it is now.
    pub(super) async fn confirm(&self, history: &History, keys: &[PublicKeyBytes]) -> Result<(), ChainError> {
        let (owner, before) = (history.owner, &history.before);
        let refuse = |what: String| Err(ChainError::FalseCheckpoint { what });
        let registrations = history.registrations();
        let mut counts = BTreeMap::<&[OperatorId], u32>::new();
        registrations.values().for_each(|one| *counts.entry(&one.operators).or_default() += 1);
        let clusters = history.clusters();
        for ids in &clusters {
            let (cluster, name) = (history.cluster(ids), common::words::listed(ids));
            if counts.remove(ids.as_slice()).unwrap_or_default() != cluster.cluster.validator_count {
                return refuse(format!("the cluster of operators {name} has a different validator count"));
            }
            // A tuple from the logs needs no confirmation, and may be outdated by the next block.
            if before
                .clusters
                .iter()
                .any(|row| row.operators == cluster.operator_ids && row.tuple == cluster.cluster)
            {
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
        // Ignored registrations that were removed leave no row, so the nonce may be ahead of the rows, but never behind them.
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

fn unreadable(error: impl std::error::Error + Send + Sync + 'static) -> ChainError {
    api_client::checkpoints::FetchError::Store(std::io::Error::other(error)).into()
}
