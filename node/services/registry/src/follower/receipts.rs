//! Fetches the receipts that prove our shares and our owners' fee recipients: when a checkpoint is loaded,
//! and in the background while any is missing.
//!
//! Stored proofs are tried first, then the checkpoint sources in order, then the execution clients, for the
//! blocks that the checkpoint names. Every proof is verified against a header from one of `execution.urls`,
//! so a bad one costs only a request.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use alloy_primitives::{Bytes, U64};
use checkpoint::{ProofReader, ProofStore};
use common::Backoff;
use execution::reading::{self, ReadError};
use execution::{BlockRef, CallError, Client, Clients, Header, Query};
use tokio::sync::mpsc;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::timeout;
use types::receipts::ReceiptProof;
use types::rules::NetworkRules;
use types::{Address, OperatorId, Root};

use super::checkpoints::CheckpointSource;
use super::{Follower, Result};
use crate::follower::handle::Timing;
use crate::keeper::Keeper;
use crate::state::receipts::Search;
use crate::state::set::ShareProofs;

/// Temporary file for proofs downloaded from a source.
const STREAM: &str = "checkpoint.proofs";
/// Maximum pause between searches, in multiples of the maximum reconnect backoff: an hour, as each may be a
/// large download.
const LONGEST_PAUSE: u32 = 360;
/// A source's timeout in each round, in maximum backoffs: a minute, eight, and an hour, enough for a whole
/// file's proofs at the slowest rate.
const TURNS: [u32; 3] = [6, 48, 360];
/// Give up on the clients after this many failed calls in a row: each may take a full timeout.
const FAILURES_MOST: u32 = 8;
/// Give up on a source after this many useless proofs, plus one for each missing proof.
const USELESS_MOST: usize = 1024;
/// Offset of the receipts root in header RLP: after the list length, four hashes and an address.
const RAW_RECEIPTS_ROOT: usize = 3 + 4 * 33 + 21;
/// Owners in one request for logs.
const OWNERS_AT_ONCE: usize = 256;

/// The background proof search.
pub(super) struct BackgroundSearch {
    /// At most one task, with its checkpoint's digest; aborts on drop.
    task: JoinSet<(Root, SearchOutcome)>,
    pauses: Backoff,
    due: Instant,
    /// Owners covered by the last search. A new owner triggers a search without the pause.
    owners: BTreeSet<Address>,
    /// The archive was scanned for a checkpoint of an older version.
    has_listed: bool,
}

impl BackgroundSearch {
    pub(super) fn new(timing: &Timing) -> Self {
        let pauses = Backoff::new(timing.backoff_most, timing.backoff_most.saturating_mul(LONGEST_PAUSE));
        Self { task: JoinSet::new(), pauses, due: Instant::now(), owners: BTreeSet::new(), has_listed: false }
    }

    /// Schedules the next search after a pause, which a new owner will cut short.
    pub(super) fn pause_after(&mut self, search: &Search) {
        (self.due, self.owners) = (Instant::now() + self.pauses.failed(), search.unproven_owners().collect());
    }
}

/// A proof search result.
pub(super) struct SearchOutcome {
    pub search: Search,
    /// Why proofs are still missing, and what to do.
    pub missing: Option<String>,
    /// The client failed, so another may find more.
    pub has_client_failed: bool,
}

#[derive(Clone)]
pub(super) struct ProofFetcher {
    search: Search,
    operator: OperatorId,
    /// The newest block of the registry.
    last: BlockRef,
    rules: Arc<NetworkRules>,
    dir: PathBuf,
    source: Option<Arc<dyn CheckpointSource>>,
    turns: [Duration; 3],
    /// Whether to ask execution clients for what sources lack.
    pub asks_clients: bool,
    /// Receipts roots by block; none where the client lacks the header. **Bound**: the proofs that are
    /// missing, and [`USELESS_MOST`] a source.
    roots: BTreeMap<u64, Option<Root>>,
    /// The other clients on the registry's chain, once a header was missing.
    spares: Option<Vec<Arc<Client>>>,
    /// Why each source or client failed.
    troubles: Vec<String>,
}

impl ProofFetcher {
    /// Runs the search.
    pub(super) async fn run(mut self, client: &Client) -> SearchOutcome {
        let before = self.search.clone();
        let asked = Box::pin(self.ask_all(client)).await;
        let mut has_client_failed = asked.is_err();
        self.troubles.extend(asked.err().map(|error| error.to_string()));
        // Check for a reorg meanwhile.
        let header = client.kept_header(self.last.number).await.ok().flatten();
        if header.is_none_or(|header| header.hash != self.last.hash) {
            self.troubles.push(format!("the execution client does not confirm block {}", self.last.number));
            self.search = before;
            has_client_failed = true;
        }
        let missing = (!self.search.is_done()).then(|| self.missing_reason());
        SearchOutcome { search: self.search, missing, has_client_failed }
    }

    /// Runs the search with one client after the other, until one does not fail.
    async fn run_with_each(self, clients: &Clients) -> SearchOutcome {
        let mut search = self.search.clone();
        let mut first_reason = None;
        for place in clients.by_failures() {
            let outcome = match clients.connect(place).await {
                Ok(client) => Box::pin(Self { search, ..self.clone() }.run(&client)).await,
                Err(error) => {
                    SearchOutcome { search, missing: Some(error.to_string()), has_client_failed: true }
                }
            };
            if outcome.missing.is_none() || !outcome.has_client_failed {
                return outcome;
            }
            search = outcome.search;
            first_reason = first_reason.or(outcome.missing);
        }
        SearchOutcome { search, missing: first_reason, has_client_failed: true }
    }

    fn missing_reason(&self) -> String {
        if let Some((block, _)) = self.roots.iter().rfind(|(_, root)| root.is_none()) {
            return format!(
                "the execution client lacks the header of block {block}: add a client that keeps all headers to execution.urls, enable its debug API (Besu has none there either), or let the audit run"
            );
        }
        let troubles = match self.troubles.as_slice() {
            [] => "the chain has no such registration or fee recipient, so the checkpoint may be false"
                .to_owned(),
            troubles => troubles.join("; "),
        };
        format!("{troubles}: add a source with proofs to checkpoint.sources, or set execution.history_urls")
    }

    async fn ask_all(&mut self, client: &Client) -> Result<(), ReadError> {
        self.ask_store(client).await?;
        let file = self.dir.join(STREAM);
        let asked = self.ask_sources(client).await;
        let _absent = tokio::fs::remove_file(file).await;
        asked?;
        if self.search.is_done() || !self.asks_clients {
            return Ok(());
        }
        let head = client.head().await?;
        let registrations = self.ask_clients(client, self.missing_blocks(), &head).await;
        let blocks = self.blocks_of_recipients(client, &head).await?;
        registrations.and(self.ask_clients(client, blocks, &head).await)
    }

    /// Searches the proofs stored with this or an earlier checkpoint, which also cover owners that chose us
    /// later.
    async fn ask_store(&mut self, client: &Client) -> Result<(), CallError> {
        if self.search.is_done() {
            return Ok(());
        }
        let store = ProofStore::open(&self.dir, &self.rules);
        let kept = move || {
            let (blocks, unchecked) = (store.blocks(), store.unchecked());
            let checked = blocks.into_iter().rev().flat_map(move |block| store.of_block(block));
            checked.chain(unchecked.into_iter().flatten())
        };
        self.read(client, kept).await.map(drop)
    }

    /// Blocks of the unproven registrations, according to the checkpoint.
    fn missing_blocks(&self) -> BTreeSet<u64> {
        self.search.receipts.unproven().map(|entry| entry.block).collect()
    }

    /// Asks the sources in rounds: a slow source is deferred to the next round, which has a longer timeout.
    async fn ask_sources(&mut self, client: &Client) -> Result<(), CallError> {
        let (Some(source), file) = (self.source.clone(), self.dir.join(STREAM)) else { return Ok(()) };
        let (mut left, [.., longest]): (Vec<_>, _) =
            (source.names().into_iter().enumerate().collect(), self.turns);
        for turn in self.turns {
            let turn = if left.len() == 1 { longest } else { turn };
            for (number, name) in std::mem::take(&mut left) {
                if self.search.is_done() {
                    return Ok(());
                }
                match timeout(turn, source.proofs(number, self.search.block(), self.operator, &file)).await {
                    Err(_) if turn < longest => left.push((number, name)),
                    Ok(Err(why)) => self.troubles.push(format!("{name}: {why}")),
                    // After the last timeout, use what came.
                    Ok(Ok(())) | Err(_) => self.read_source(client, &name, file.clone()).await?,
                }
            }
        }
        Ok(())
    }

    async fn read_source(&mut self, client: &Client, name: &str, file: PathBuf) -> Result<(), CallError> {
        let path = file.clone();
        let refused = self.read(client, || File::open(path).into_iter().flat_map(ProofReader::new)).await?;
        if refused > 0 {
            tracing::warn!(source = %name, refused, "checkpoint source gave proofs that do not match the chain");
            self.troubles.push(format!("{name}: {refused} of its proofs do not match the chain"));
            return Ok(());
        }
        if !self.search.is_done() {
            self.troubles.push(format!("{name}: lacks some proofs"));
        }
        let store = ProofStore::open(&self.dir, &self.rules);
        store_or_warn(move || store.adopt(&file)).await;
        Ok(())
    }

    /// Verifies and applies the useful proofs in a stream on disk; returns how many were invalid.
    async fn read<I: Iterator<Item = ReceiptProof>>(
        &mut self,
        client: &Client,
        open: impl FnOnce() -> I + Send + 'static,
    ) -> Result<usize, CallError> {
        let (wanted, (sender, mut proofs)) = (self.search.clone(), mpsc::channel(1));
        spawn_blocking(move || {
            let mut of_use = open().take_while(|_| !sender.is_closed()).filter(|proof| wanted.wants(proof));
            of_use.all(|proof| sender.blocking_send(proof).is_ok())
        });
        let mut useless_left = USELESS_MOST.saturating_add(self.search.receipts.unproven().count());
        let mut refused = 0_usize;
        while useless_left > 0
            && let Some(proof) = proofs.recv().await
        {
            if self.search.wants(&proof) {
                let verdict = self.verify_and_apply(client, proof).await?;
                useless_left = useless_left.saturating_sub((verdict != Some(true)).into());
                refused = refused.saturating_add((verdict == Some(false)).into());
            }
        }
        Ok(refused)
    }

    async fn root(&mut self, client: &Client, block: u64) -> Result<Option<Root>, CallError> {
        if let Some(root) = self.roots.get(&block) {
            return Ok(*root);
        }
        let mut root = receipts_root(client, block).await?;
        if root.is_none() {
            // A pruned Besu has no old headers at all.
            if self.spares.is_none() {
                self.spares = Some(client.spares_with(self.last).await);
            }
            for spare in self.spares.iter().flatten() {
                root = receipts_root(spare, block).await.ok().flatten();
                if root.is_some() {
                    break;
                }
            }
        }
        self.roots.insert(block, root);
        Ok(root)
    }

    /// Applies a proof if valid; `None` if it can't be checked.
    async fn verify_and_apply(
        &mut self,
        client: &Client,
        proof: ReceiptProof,
    ) -> Result<Option<bool>, CallError> {
        let Some(root) = self.root(client, proof.block).await? else { return Ok(None) };
        let is_true = self.search.take(&proof, root);
        if is_true {
            let store = ProofStore::open(&self.dir, &self.rules);
            store_or_warn(move || store.put(&proof)).await;
        }
        Ok(Some(is_true))
    }

    /// Requests receipts, newest block first. Continues after a failed block: anybody can make a block's
    /// receipts too large for a provider.
    async fn ask_clients(
        &mut self,
        client: &Client,
        blocks: BTreeSet<u64>,
        head: &Header,
    ) -> Result<(), ReadError> {
        let (query, mut outcome, mut failures) = (Query::all(self.rules.contract), Ok(()), 0_u32);
        for block in blocks.into_iter().rev() {
            if failures >= FAILURES_MOST || self.root(client, block).await?.is_none() {
                break;
            }
            let answer = Box::pin(reading::prove(client, &query, block, head)).await;
            failures = if matches!(answer, Err(ReadError::Call(_))) { failures.saturating_add(1) } else { 0 };
            match answer {
                Ok((_, proofs)) => {
                    for proof in proofs {
                        if self.search.wants(&proof) {
                            self.verify_and_apply(client, proof).await?;
                        }
                    }
                }
                Err(error) => outcome = outcome.and(Err(error)),
            }
        }
        outcome
    }

    /// Finds the blocks in which the owners last set a fee recipient. Checkpoints omit them, so the log index
    /// is searched.
    async fn blocks_of_recipients(
        &mut self,
        client: &Client,
        head: &Header,
    ) -> Result<BTreeSet<u64>, ReadError> {
        let owners: Vec<Root> = self.search.unproven_owners().map(|owner| owner.into_word()).collect();
        let (mut newest, mut oldest) = (BTreeMap::new(), self.rules.deploy_block);
        if !owners.is_empty() && !reading::can_read(client, oldest, head).await? {
            oldest = Box::pin(reading::oldest_block(client, oldest, head)).await?;
        }
        for owners in owners.chunks(OWNERS_AT_ONCE) {
            let kind = contracts_abi::topic("FeeRecipientAddressUpdated").into_iter().collect();
            let query = Query { contract: self.rules.contract, topics: vec![kind, owners.to_vec()] };
            let mut first = oldest;
            while first <= self.last.number {
                let found = reading::read_index(client, &query, None, first..=self.last.number, head).await?;
                for block in &found.blocks {
                    let owners = block.logs.iter().filter_map(|log| log.topics.get(1));
                    newest.extend(owners.map(|owner| (*owner, block.block.number)));
                }
                first = found.end.number().max(first).saturating_add(1);
            }
        }
        if newest.len() < owners.len() && oldest > self.rules.deploy_block {
            self.troubles.push(format!("no execution client has the logs before block {oldest}"));
        }
        Ok(newest.into_values().collect())
    }
}

/// Fetches a block's receipts root. Some clients serve headers of blocks with pruned bodies only through the
/// `debug` API.
pub(super) async fn receipts_root(client: &Client, block: u64) -> Result<Option<Root>, CallError> {
    if let Some(header) = client.kept_header(block).await? {
        return Ok(header.receipts_root());
    }
    let header: Option<Bytes> = match client.call("debug_getRawHeader", (U64::from(block),)).await {
        Err(CallError::Refused { .. }) => None,
        answer => answer?,
    };
    let field = header.as_ref().and_then(|header| header.get(RAW_RECEIPTS_ROOT..)?.strip_prefix(&[0xa0]));
    Ok(field.and_then(<[u8]>::first_chunk).map(|root| Root::new(*root)))
}

/// Stores proofs for other nodes. No duty depends on it.
async fn store_or_warn(store: impl FnOnce() -> std::io::Result<()> + Send + 'static) {
    if let Ok(Err(error)) = spawn_blocking(store).await {
        tracing::warn!(%error, "cannot store checkpoint proofs: check the data directory's disk");
    }
}

impl Follower {
    /// A search for a registry whose newest block is `last`.
    pub(super) fn seeker(&self, search: Search, operator: OperatorId, last: BlockRef) -> ProofFetcher {
        ProofFetcher {
            search,
            operator,
            last,
            rules: Arc::clone(&self.setup.rules),
            dir: self.setup.dir.clone(),
            source: self.checkpoints.source(),
            turns: TURNS.map(|turn| self.timing.backoff_most.saturating_mul(turn)),
            asks_clients: true,
            roots: BTreeMap::new(),
            spares: None,
            troubles: Vec::new(),
        }
    }

    /// Prepares a search for missing proofs; also returns the checkpoint digest.
    pub(super) fn next_seeker(&self) -> Option<(Root, ProofFetcher)> {
        let keeper = self.keeper.as_ref()?;
        let (search, operator) = keeper.search()?;
        Some((keeper.basis()?.digest, self.seeker(search, operator, keeper.cursor()?)))
    }

    /// At the head: applies the last proof search's result, and starts the next when due.
    pub(super) async fn seek_proofs(&mut self, time: u64) -> Result<()> {
        if !self.checkpoints.seeking.has_listed && self.keeper.as_ref().is_some_and(Keeper::lacks_listing) {
            let report = self.with_keeper(Keeper::list_from_archive).await?;
            self.checkpoints.seeking.has_listed = true;
            self.record_report(&report);
        }
        let seeking = &mut self.checkpoints.seeking;
        if let Some(done) = seeking.task.try_join_next() {
            seeking.due = Instant::now() + seeking.pauses.failed();
            if let Ok((digest, sought)) = done {
                self.take_proofs(digest, sought, time).await?;
            }
        }
        let Some(recipients) = self.keeper.as_ref().and_then(Keeper::lacks_proofs) else {
            self.checkpoints.seeking.task.abort_all();
            self.senders.status.send_if_modified(|status| status.proofs_missing.take().is_some());
            return Ok(());
        };
        let seeking = &mut self.checkpoints.seeking;
        let is_new = recipients.keys().any(|owner| !seeking.owners.contains(owner));
        if !seeking.task.is_empty() || !is_new && Instant::now() < seeking.due {
            return Ok(());
        }
        if is_new {
            seeking.pauses.reset();
        }
        seeking.owners = recipients.into_keys().collect();
        let Some((digest, seeker)) = self.next_seeker() else { return Ok(()) };
        let clients = self.clients.clone();
        self.checkpoints.seeking.task.spawn(async move { (digest, seeker.run_with_each(&clients).await) });
        Ok(())
    }

    /// Arms the shares a search proved; `time` is the cursor's.
    pub(super) async fn take_proofs(&mut self, digest: Root, sought: SearchOutcome, time: u64) -> Result<()> {
        let SearchOutcome { search, missing, .. } = sought;
        let report = self.with_keeper(move |keeper| keeper.take_proofs(digest, search, time)).await?;
        self.record_report(&report);
        if report.changed || missing != self.senders.status.borrow().proofs_missing {
            self.report_proofs(missing);
        }
        Ok(())
    }

    /// Logs how many shares are proven, and why the others wait.
    pub(super) fn report_proofs(&self, missing: Option<String>) {
        let proofs = self.keeper.as_ref().map(|keeper| keeper.set().proofs).unwrap_or_default();
        let ShareProofs { proven, waiting, unproven_recipients } = proofs;
        let fee_recipients = unproven_recipients.len();
        if let Some(why) = &missing {
            tracing::warn!(proven, waiting, fee_recipients, "checkpoint proofs are missing: {why}");
        } else if proven > 0 {
            tracing::info!(proven, waiting, "this operator's shares are proven by their receipts");
        }
        self.senders.status.send_modify(|status| status.proofs_missing = missing);
    }
}
