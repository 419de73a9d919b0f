//! Collects the receipt proofs that a checkpoint needs, for a node that serves or writes one.
//!
//! The store is the only state: a run fetches the missing proofs, newest first, and so resumes where the last
//! run ended. Only blocks with a registration or a wanted fee recipient are read, one request at a time, at
//! the given clients' rate limit.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::sync::Arc;

use checkpoint::{Coverage, Head, ProofStore, Wanted};
use common::Reporter;
use contracts_abi::RegistryEvent;
use execution::reading::{self, ReadError};
use execution::{CallError, Client, Clients, Header, Query};
use parking_lot::Mutex;
use types::receipts::ReceiptProof;
use types::{Address, Root};

/// After this many unavailable blocks in a row, older blocks are not requested: clients prune the oldest
/// first.
const MISSES: u32 = 3;
/// Give up on a stream after this many invalid proofs, to save header requests.
const FALSE_PROOFS: u32 = 1_000;
/// Blocks per search for fee recipient changes; fewer near a client's oldest block.
const SEARCH: RangeInclusive<u64> = 64..=65_536;

/// Why proofs are missing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MissingProofs {
    /// Receipts are pruned.
    #[error(
        "no execution client has their receipts: add one that keeps old receipts to execution.history_urls"
    )]
    Pruned,
    /// A retry may succeed.
    #[error("{0}: check the execution client and the data directory")]
    Failed(String),
}

impl From<ReadError> for MissingProofs {
    fn from(error: ReadError) -> Self {
        if matches!(error, ReadError::Pruned(_)) { Self::Pruned } else { Self::Failed(error.to_string()) }
    }
}

impl From<CallError> for MissingProofs {
    fn from(error: CallError) -> Self {
        Self::Failed(error.to_string())
    }
}

/// Fetches receipt proofs.
pub struct Collector {
    store: ProofStore,
    checkpoint: Head,
    /// First block whose receipts are to be read.
    first: u64,
    wanted: Arc<Mutex<Wanted>>,
}

/// A client whose chain has the checkpoint's block.
struct Chain {
    client: Client,
    head: Header,
}

impl Chain {
    async fn of(clients: &Clients, place: usize, checkpoint: &Head) -> Result<Self, MissingProofs> {
        let client = clients.connect(place).await?;
        let chain = Self { head: client.head().await?, client };
        if chain.has_block((checkpoint.block, checkpoint.block_hash)).await? {
            return Ok(chain);
        }
        Err(MissingProofs::Failed(format!("the checkpoint's block {} is not in its chain", checkpoint.block)))
    }

    async fn has_block(&self, (number, hash): (u64, Root)) -> Result<bool, CallError> {
        let header = reading::old_header(&self.client, number, &self.head).await?;
        Ok(header.is_some_and(|header| header.hash == hash))
    }

    async fn receipts_root(&self, number: u64) -> Result<Option<Root>, CallError> {
        let header = reading::old_header(&self.client, number, &self.head).await?;
        Ok(header.and_then(|header| header.receipts_root()))
    }
}

impl Collector {
    /// Creates a collector. Receipts are read from block `first` on: the contract's first, or the one after
    /// an earlier run's.
    #[must_use]
    pub fn new(store: ProofStore, checkpoint: Head, wanted: Wanted, first: u64) -> Self {
        Self { store, checkpoint, first, wanted: Arc::new(Mutex::new(wanted)) }
    }

    /// Fills the store. Returns the coverage, and why any proofs are still missing.
    pub async fn run(self, clients: &Clients, reporter: &dyn Reporter) -> (Coverage, Option<MissingProofs>) {
        if self.wanted.lock().coverage().is_complete() {
            return (Coverage::default(), None);
        }
        let collected = Box::pin(self.collect(clients, reporter)).await;
        let coverage = self.wanted.lock().coverage();
        (coverage, (!coverage.is_complete()).then(|| collected.err().unwrap_or(MissingProofs::Pruned)))
    }

    /// Asks one client after the other for what is still missing, until one does not fail.
    async fn collect(&self, clients: &Clients, reporter: &dyn Reporter) -> Result<(), MissingProofs> {
        let mut failures = Vec::new();
        for place in clients.by_failures() {
            match Box::pin(self.collect_from(clients, place, reporter)).await {
                Err(MissingProofs::Failed(why)) => failures.push(format!("{}: {why}", clients.name(place))),
                outcome => return outcome,
            }
        }
        if failures.is_empty() {
            self.take_stored().await?;
            failures.push("none is configured".to_owned());
        }
        Err(MissingProofs::Failed(failures.join("; ")))
    }

    async fn take_stored(&self) -> Result<(), MissingProofs> {
        self.blocking(|store, wanted| store.give(wanted, &mut io::sink())).await.map(drop)
    }

    async fn collect_from(
        &self,
        clients: &Clients,
        place: usize,
        reporter: &dyn Reporter,
    ) -> Result<(), MissingProofs> {
        let chain = self.connect(clients, place).await;
        self.take_stored().await?;
        let chain = chain?;
        self.check_adopted(&chain).await?;
        let registrations = self.prove_registrations(&chain, reporter).await;
        let recipients = self.prove_recipients(&chain).await;
        // Report failures first: they are retried.
        if registrations == Err(MissingProofs::Pruned) { recipients } else { registrations.and(recipients) }
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&ProofStore, &mut Wanted) -> io::Result<T> + Send + 'static,
    ) -> Result<T, MissingProofs> {
        let (store, wanted) = (self.store.clone(), Arc::clone(&self.wanted));
        let done = tokio::task::spawn_blocking(move || work(&store, &mut wanted.lock())).await;
        done.map_err(io::Error::other)
            .and_then(|done| done)
            .map_err(|error| MissingProofs::Failed(format!("cannot store receipt proofs: {error}")))
    }

    /// Connects to a client; drops proofs of other branches.
    async fn connect(&self, clients: &Clients, place: usize) -> Result<Chain, MissingProofs> {
        let chain = Chain::of(clients, place, &self.checkpoint).await?;
        self.drop_orphans(&chain).await?;
        Ok(chain)
    }

    /// Verifies the proofs after the store's anchor against their headers, or all if a reorg removed the
    /// anchor. The checkpoint's block becomes the anchor, so the next run detects any later reorg.
    async fn drop_orphans(&self, chain: &Chain) -> Result<(), MissingProofs> {
        let (anchor, blocks) = self.blocking(|store, _| Ok((store.anchor(), store.blocks()))).await?;
        let checked = match anchor {
            Some(anchor) if chain.has_block(anchor).await? => Some(anchor.0),
            Some(_) | None => None,
        };
        let (Head { block: last, block_hash, .. }, mut misses) = (self.checkpoint, 0);
        if checked >= Some(last) {
            return Ok(());
        }
        let doubtful: Vec<u64> =
            blocks.into_iter().filter(|block| Some(*block) > checked && *block <= last).collect();
        for block in doubtful.into_iter().rev() {
            if let Some(root) = chain.receipts_root(block).await? {
                self.blocking(move |store, _| store.keep_only(block, root)).await?;
            } else if count_miss(&mut misses) {
                break;
            }
        }
        self.blocking(move |store, _| store.set_anchor((last, block_hash))).await
    }

    /// Stores the valid, wanted proofs that came with a checkpoint. Their file is kept while the client lacks
    /// some headers.
    async fn check_adopted(&self, chain: &Chain) -> Result<(), MissingProofs> {
        let Some(mut stream) = self.blocking(|store, _| Ok(store.unchecked())).await? else { return Ok(()) };
        let (mut known, mut misses, mut false_proofs) = (None, 0, 0_u32);
        while false_proofs < FALSE_PROOFS {
            let next = self.blocking(move |_, wanted| Ok((stream.find(|proof| wanted.needs(proof)), stream)));
            let (Some(proof), rest) = next.await? else { break };
            stream = rest;
            let root = match known {
                Some((block, root)) if block == proof.block => root,
                Some(_) | None => chain.receipts_root(proof.block).await?,
            };
            known = Some((proof.block, root));
            match root {
                Some(root) if root == proof.root() => self.store_wanted(vec![proof]).await?,
                Some(_) => false_proofs = false_proofs.saturating_add(1),
                None if count_miss(&mut misses) => break,
                None => {}
            }
        }
        self.blocking(move |store, _| if misses == 0 { store.drop_unchecked() } else { Ok(()) }).await
    }

    /// Stores a block's verified proofs, if they are wanted.
    async fn store_wanted(&self, mut proofs: Vec<ReceiptProof>) -> Result<(), MissingProofs> {
        self.blocking(move |store, wanted| {
            proofs.retain(|proof| wanted.needs(proof));
            store.put_all(&proofs)?;
            for proof in &proofs {
                wanted.tick_off(proof);
            }
            Ok(())
        })
        .await
    }

    async fn prove(&self, chain: &Chain, block: u64) -> Result<Vec<ReceiptProof>, ReadError> {
        let query = Query::all(self.checkpoint.contract);
        Ok(Box::pin(reading::prove(&chain.client, &query, block, &chain.head)).await?.1)
    }

    async fn prove_registrations(&self, chain: &Chain, reporter: &dyn Reporter) -> Result<(), MissingProofs> {
        let blocks = self.wanted.lock().blocks().split_off(&self.first);
        if blocks.is_empty() {
            return Ok(());
        }
        let mut progress = reporter.begin("reading the receipts of registrations", blocks.len() as u64);
        let (mut outcome, mut misses) = (Ok(()), 0);
        for (done, block) in (1..).zip(blocks.into_iter().rev()) {
            match self.prove(chain, block).await {
                Ok(proofs) => {
                    misses = 0;
                    self.store_wanted(proofs).await?;
                }
                Err(error) => {
                    outcome = outcome.and(Err(error.into()));
                    if count_miss(&mut misses) {
                        break;
                    }
                }
            }
            progress(done);
        }
        outcome
    }

    /// Rows do not say when a fee recipient was set, so search the client's log index backwards. A gap in it
    /// only costs a proof.
    async fn prove_recipients(&self, chain: &Chain) -> Result<(), MissingProofs> {
        let (mut end, mut width) = (Some(self.checkpoint.block), *SEARCH.end());
        let (mut outcome, mut misses) = (Ok(()), 0);
        while let Some(last) = end.filter(|last| *last >= self.first && self.wanted.lock().lacks_recipients())
        {
            let first = last.saturating_sub(width.saturating_sub(1)).max(self.first);
            let mut blocks = match self.last_recipient_changes(chain, first..=last).await {
                Err(ReadError::Pruned(_)) if width > *SEARCH.start() => {
                    width = width.min(last.saturating_sub(first)) / 2 + 1;
                    continue;
                }
                Err(error) => return outcome.and(Err(error.into())),
                Ok(found) => found,
            };
            blocks.sort_unstable();
            blocks.dedup();
            // Newest first, or an owner's earlier change to the same address, in a shared block, would pass
            // for its last.
            for block in blocks.into_iter().rev() {
                match self.prove(chain, block).await {
                    Ok(proofs) => {
                        misses = 0;
                        self.store_wanted(proofs).await?;
                    }
                    Err(error) => {
                        outcome = outcome.and(Err(error.into()));
                        if count_miss(&mut misses) {
                            return outcome;
                        }
                    }
                }
            }
            end = first.checked_sub(1);
        }
        outcome
    }

    /// For each owner, the last of `blocks` in which it set the wanted fee recipient.
    async fn last_recipient_changes(
        &self,
        chain: &Chain,
        blocks: RangeInclusive<u64>,
    ) -> Result<Vec<u64>, ReadError> {
        let topics = vec![contracts_abi::topic("FeeRecipientAddressUpdated").into_iter().collect()];
        let (query, (mut first, last)) =
            (Query { contract: self.checkpoint.contract, topics }, blocks.into_inner());
        let mut chosen = BTreeMap::<Address, u64>::new();
        while first <= last {
            let found = reading::read_index(&chain.client, &query, None, first..=last, &chain.head).await?;
            for log in found.blocks.iter().flat_map(|block| &block.logs) {
                if let Ok(Some(RegistryEvent::FeeRecipientAddressUpdated { owner, recipient })) =
                    contracts_abi::decode(&log.topics, &log.data)
                    && self.wanted.lock().needs_recipient(owner, recipient)
                {
                    chosen.insert(owner, log.block().number);
                }
            }
            first = found.end.number().saturating_add(1);
        }
        Ok(chosen.into_values().collect())
    }
}

/// Counts a miss; true at the limit.
const fn count_miss(misses: &mut u32) -> bool {
    *misses = misses.saturating_add(1);
    *misses >= MISSES
}

#[cfg(test)]
mod tests;
