//! Loads a checkpoint when logs are unavailable, and keeps the checkpoints this node offers up to date.
//!
//! A checkpoint is checked beside the live state: the logs after it are read, and the contract is queried at
//! their last block ([`super::confirm`]). Only then does one commit make it the registry, at its own block.
//! The later logs are then applied as usual, with their exits and events.

use std::future::Future;
use std::path::Path;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use common::Backoff;
use contracts_abi::{RegistryEvent, operator_key};
use execution::reading::{self, ReadError};
use execution::{BlockRef, CallError, Client, Header, Query};
use tokio::task::{JoinHandle, spawn_blocking};
use types::{OperatorId, Root};

use super::branches::ResyncState;
use super::confirm::{ConfirmError, Contract};
use super::other_rules::Rereading;
use super::receipts::{BackgroundSearch, SearchOutcome};
use super::{FollowError, Follower, Result, read_error};
use crate::error::RegistryError;
use crate::follower::handle::Timing;
use crate::follower::status::Problem;
use crate::keeper::book::{ExpectedState, Mismatch};
use crate::keeper::candidate::{Candidate, Witness};
use crate::keeper::{Confirmed, Keeper, archiving, fetch};
use crate::state::word::UnprovenShares;
use crate::storage::basis::CheckpointRecord;
use crate::storage::origin::Finding;

/// Temporary file of a checkpoint being checked.
const FETCHED: &str = "checkpoint.new";
/// Maximum pause between attempts, as a multiple of the maximum reconnect backoff: a checkpoint is a large
/// download.
const LONGEST_PAUSE: u32 = 32;

/// Supplies checkpoints and decides which to trust: one whose digest the operator configured, or that the
/// configured sources agree on.
pub trait CheckpointSource: Send + Sync {
    /// Writes a checkpoint of a block after `newer_than` to `to`. Returns its trusted digest, or why none is
    /// available.
    fn fetch<'a>(
        &'a self,
        newer_than: Option<u64>,
        to: &'a Path,
    ) -> Pin<Box<dyn Future<Output = Result<Root, String>> + Send + 'a>>;

    /// Names of the sources that may have proofs. They need no trust: proofs are verified on chain.
    fn names(&self) -> Vec<String> {
        Vec::new()
    }

    /// Writes to `to` the proofs that source `number` has for an operator up to a block; or says why there
    /// are none.
    fn proofs<'a>(
        &'a self,
        _number: usize,
        _block: u64,
        _operator: OperatorId,
        _to: &'a Path,
    ) -> Pin<Box<dyn Future<Output = Result<(), String>> + Send + 'a>> {
        Box::pin(std::future::ready(Err("it has no proofs".to_owned())))
    }
}

/// Why no checkpoint loads.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotTaken {
    /// No source has one, or the execution client has not reached it.
    #[error("{0}")]
    Unavailable(String),
    /// It is wrong, too old, or of another chain.
    #[error("checkpoint rejected: {0}")]
    Refused(String),
    /// A request needed to confirm it has failed.
    #[error("checkpoint cannot be confirmed: {0}")]
    Unconfirmed(String),
}

/// The follower's checkpoint state.
pub(super) struct Checkpoints {
    source: Option<(Arc<dyn CheckpointSource>, UnprovenShares)>,
    pauses: Backoff,
    /// Why the last attempt failed, and when the next is due.
    failed: Option<(Problem, Instant)>,
    /// Resyncs that may still be run to fill the archive.
    pub readings_left: u8,
    tidying: Option<JoinHandle<()>>,
    pub seeking: BackgroundSearch,
}

impl Checkpoints {
    pub(super) fn new(timing: &Timing) -> Self {
        let pauses = Backoff::new(timing.backoff_most, timing.backoff_most.saturating_mul(LONGEST_PAUSE));
        Self {
            source: None,
            pauses,
            failed: None,
            readings_left: 0,
            tidying: None,
            seeking: BackgroundSearch::new(timing),
        }
    }

    pub(super) fn source(&self) -> Option<Arc<dyn CheckpointSource>> {
        self.source.as_ref().map(|(source, _)| Arc::clone(source))
    }

    pub(super) const fn has_source(&self) -> bool {
        self.source.is_some()
    }
}

/// Why loading has failed.
enum LoadError {
    None(String),
    Refused(Mismatch),
    Other(FollowError),
}

impl LoadError {
    fn of_reading(client: &Client, error: &ReadError) -> Self {
        if let ReadError::Pruned(block) = error {
            return Self::Refused(Mismatch(format!(
                "checkpoint too old: no execution client has block {block} any more; use a newer one"
            )));
        }
        Self::Other(read_error(client, error))
    }
}

impl Follower {
    /// Loads a checkpoint instead of syncing the history: at a first start, when no client has the next logs,
    /// and after a reorg that is too deep. `unproven` also applies to an earlier checkpoint.
    #[must_use]
    pub fn with_checkpoints(mut self, source: Arc<dyn CheckpointSource>, unproven: UnprovenShares) -> Self {
        self.checkpoints.source = Some((source, unproven));
        self
    }

    /// Resyncs the history in the background if the data directory lacks the archive for writing checkpoints.
    #[must_use]
    pub fn completing_checkpoints(mut self) -> Self {
        // The first resync may be from a version that kept no archive.
        self.checkpoints.readings_left = 2;
        self
    }

    /// Whether a resync is needed, to verify the registry or to fill the archive.
    pub(super) fn needs_resync(&self) -> bool {
        let lacks_archive = |keeper: &Keeper| keeper.cursor().is_some() && !keeper.archive.is_whole();
        self.has_other_rules()
            || self.keeper.as_ref().is_some_and(|keeper| {
                !keeper.is_proven()
                    || keeper.is_from_checkpoint()
                    || self.checkpoints.readings_left > 0 && lacks_archive(keeper)
            })
    }

    /// Before reading blocks, loads a checkpoint if there is no state to continue from. Without one, logs are
    /// read as usual.
    pub(super) async fn begin_with_checkpoint(&mut self, client: &Client) -> Result<()> {
        let Some((_, unproven)) = self.checkpoints.source else { return Ok(()) };
        if self.keeper.as_ref().and_then(Keeper::basis).is_some_and(|basis| {
            basis.finding == Finding::Unread && basis.signs_unproven != (unproven == UnprovenShares::Sign)
        }) {
            let report = self.with_keeper(move |keeper| keeper.set_unproven_policy(unproven)).await?;
            self.record_report(&report);
            self.publish_basis();
        }
        if self.checkpoints.failed.is_none() && (self.cursor().is_none() || self.is_from_snapshot()) {
            self.try_any_checkpoint(client).await?;
        }
        Ok(())
    }

    /// Tries to load any checkpoint; `false` means sync the history instead.
    pub(super) async fn try_any_checkpoint(&mut self, client: &Client) -> Result<bool> {
        if !self.checkpoints.has_source() {
            return Ok(false);
        }
        match self.take_checkpoint(client, None).await {
            Err(FollowError::Client(_)) => Ok(false),
            other => other.map(|()| true),
        }
    }

    /// Loads a checkpoint of a block after `newer_than`, unless the last attempt failed a moment ago.
    pub(super) async fn take_checkpoint(&mut self, client: &Client, newer_than: Option<u64>) -> Result<()> {
        if let Some((problem, _)) = self.checkpoints.failed.as_ref().filter(|(_, due)| Instant::now() < *due)
        {
            return Err(FollowError::Client(problem.clone()));
        }
        let problem = match self.attempt_checkpoint(client, newer_than).await {
            Ok(Ok(_)) => {
                self.checkpoints.failed = None;
                self.checkpoints.pauses.reset();
                return Ok(());
            }
            // Each client gets one attempt before the history is read in the checkpoint's place.
            Ok(Err(NotTaken::Unconfirmed(why))) if self.clients.has_other_without_failure(&client.name) => {
                return Err(self.leave(client, why));
            }
            Ok(Err(why)) => Problem::Checkpoint { reason: why.to_string() },
            Err(FollowError::Internal(error)) => {
                let problem = Problem::Internal { reason: error.to_string() };
                self.checkpoints.failed = Some((problem, Instant::now() + self.checkpoints.pauses.failed()));
                return Err(FollowError::Internal(error));
            }
            Err(trouble) => return Err(trouble),
        };
        self.report(problem.clone());
        tracing::error!("{problem}");
        self.checkpoints.failed = Some((problem.clone(), Instant::now() + self.checkpoints.pauses.failed()));
        Err(FollowError::Client(problem))
    }

    /// Makes one attempt to load a checkpoint. Returns the time of the checkpoint's block.
    pub(super) async fn attempt_checkpoint(
        &mut self,
        client: &Client,
        newer_than: Option<u64>,
    ) -> Result<Result<u64, NotTaken>> {
        self.report(Problem::Syncing);
        let file = self.setup.dir.join(FETCHED);
        // Left over by a crash.
        let _absent = tokio::fs::remove_file(&file).await;
        let taken = Box::pin(self.try_checkpoint(client, newer_than, &file)).await;
        let _moved = tokio::fs::remove_file(&file).await;
        Ok(match taken {
            Ok(time) => Ok(time),
            Err(LoadError::None(why)) => Err(NotTaken::Unavailable(why)),
            Err(LoadError::Refused(why)) => Err(NotTaken::Refused(why.to_string())),
            Err(LoadError::Other(FollowError::Client(problem))) => {
                Err(NotTaken::Unconfirmed(problem.to_string()))
            }
            Err(LoadError::Other(trouble)) => return Err(trouble),
        })
    }

    async fn try_checkpoint(
        &mut self,
        client: &Client,
        newer_than: Option<u64>,
        file: &Path,
    ) -> Result<u64, LoadError> {
        let (source, unproven) =
            self.checkpoints.source.clone().ok_or(LoadError::None("no source".to_owned()))?;
        let digest = source.fetch(newer_than, file).await.map_err(LoadError::None)?;
        let (path, setup) = (file.to_owned(), self.setup.clone());
        let loaded = spawn_blocking(move || Candidate::load(&path, digest, &setup.rules, &setup.own_text));
        let loaded = loaded.await.map_err(|_| LoadError::Other(FollowError::Fatal(RegistryError::Worker)))?;
        let (candidate, book) = loaded.map_err(LoadError::Refused)?;
        let block = candidate.head.block;
        let read = newer_than.unwrap_or(self.setup.rules.deploy_block.saturating_sub(1));
        if block <= read {
            let why =
                format!("checkpoint too old: its block {block} is not after block {read}; use a newer one");
            return Err(LoadError::Refused(Mismatch(why)));
        }
        tracing::info!(block, %digest, "checking a registry checkpoint against the contract's state");
        let confirmed = self.confirm(client, candidate, book).await?;
        let (time, (taken, missing)) =
            (confirmed.time, self.record_with_proofs(client, &confirmed, unproven).await?);

        // Until the head is reached again, nothing slashable is signed.
        self.withdraw_tip();
        self.senders.status.send_modify(|status| (status.block_time, status.digest) = (None, None));
        self.senders.completeness.send_modify(|known| known.proven = None);
        (self.live, self.ahead, self.confirmed, self.second) = (false, None, None, ResyncState::None);
        self.rereading = Rereading::new(&self.timing);
        let path = file.to_owned();
        let taken = self.with_keeper(move |keeper| keeper.take_checkpoint(confirmed, taken, &path));
        let (report, difference) = taken.await.map_err(LoadError::Other)?;
        self.record_report(&report);
        self.record_success(client);
        self.publish_basis();
        let (added, removed, changed) =
            (difference.added.len(), difference.removed.len(), difference.changed.len());
        tracing::info!(block, %digest, added, removed, changed, "registry loaded from a checkpoint; the contract history is not audited yet");
        self.report_proofs(missing);
        if newer_than.is_some() {
            tracing::warn!(
                first = read.saturating_add(1),
                last = block,
                "contract events were skipped: exits requested before the checkpoint must be requested again"
            );
        }
        Ok(time)
    }

    /// Builds the checkpoint's stored record with all proofs available now; also returns why any are missing.
    async fn record_with_proofs(
        &mut self,
        client: &Client,
        confirmed: &Confirmed,
        unproven: UnprovenShares,
    ) -> Result<(CheckpointRecord, Option<String>), LoadError> {
        let keeper =
            self.keeper.as_ref().ok_or(LoadError::Other(FollowError::Fatal(RegistryError::Worker)))?;
        let mut taken = keeper.record_without_proofs(confirmed, unproven);
        // An earlier search is for another checkpoint, and would write to the same file.
        self.checkpoints.seeking = BackgroundSearch::new(&self.timing);
        let Some(operator) = confirmed.candidate.own_operator else { return Ok((taken, None)) };
        let mut seeker = self.seeker(confirmed.search(&taken), operator, taken.basis().block);
        // If trusted, shares don't wait for clients.
        seeker.asks_clients = unproven == UnprovenShares::Hold;
        let SearchOutcome { search, missing, .. } = seeker.run(client).await;
        self.checkpoints.seeking.pause_after(&search);
        taken.add_proofs(search);
        Ok((taken, missing))
    }

    async fn confirm(
        &self,
        client: &Client,
        candidate: Candidate,
        mut book: ExpectedState,
    ) -> Result<Confirmed, LoadError> {
        let failed = |error: CallError| LoadError::of_reading(client, &error.into());
        let block = BlockRef { number: candidate.head.block, hash: candidate.head.block_hash };
        let head = client.head().await.map_err(failed)?;
        if block.number > head.number().saturating_sub(self.setup.rules.follow_distance) {
            return Err(LoadError::None(format!(
                "the execution client has not passed the checkpoint's block {} yet",
                block.number
            )));
        }
        let header = reading::old_header(client, block.number, &head).await.map_err(failed)?;
        let header = header.ok_or_else(|| LoadError::of_reading(client, &ReadError::Pruned(block.number)))?;
        if header.hash != block.hash {
            return Err(LoadError::Refused(Mismatch(format!(
                "the checkpoint's block {} is not in the chain",
                block.number
            ))));
        }
        self.check_layouts(client, &candidate, header.timestamp(), &head).await?;
        let (last, registered) = self.read_after(client, block, head, &mut book).await?;
        let contract = Contract { client, address: self.setup.rules.contract, block: last.number };
        let confirmed = async {
            if let Some(own) = candidate.own_operator {
                contract.confirm_own_id(own.get(), &self.setup.own_text).await?;
            }
            contract.confirm(&book).await
        };
        let confirmed = Box::pin(confirmed).await;
        let is_operator_new = match (candidate.own_operator, registered) {
            (Some(_), _) => false,
            (None, Some(place)) => self.is_first_registration(client, place).await.map_err(failed)?,
            (None, None) => contract.has_key(&self.setup.own_text).await.map_err(failed)? == Some(false),
        };
        // Only warn: an operator may have encoded its key differently. A wrong key costs duties.
        for row in candidate.committee_operators().iter().filter(|_| confirmed.is_ok()) {
            if matches!(contract.has_key(&row.public_text).await, Ok(Some(false))) {
                tracing::warn!(operator = %row.id, "the checkpoint's key for this operator is not registered in the contract");
            }
        }
        // Detect a reorg: calls went by number.
        if client.header(last.number).await.map_err(failed)?.is_none_or(|header| header.hash != last.hash) {
            return Err(LoadError::of_reading(client, &ReadError::Reorganised));
        }
        match confirmed {
            Ok(odd) => Ok(Confirmed { candidate, time: header.timestamp(), is_operator_new, odd }),
            Err(ConfirmError::Mismatch(why)) => Err(LoadError::Refused(why)),
            Err(ConfirmError::Call(error)) => Err(failed(error)),
        }
    }

    /// Refuses a checkpoint whose writer had another time of the fork, where that has made a difference.
    /// `time` is that of its block.
    async fn check_layouts(
        &self,
        client: &Client,
        candidate: &Candidate,
        time: u64,
        head: &Header,
    ) -> Result<(), LoadError> {
        let fork = self.keeper.as_ref().and_then(|keeper| keeper.reading().proofs_from);
        for Witness { block, is_after_fork } in candidate.witnesses() {
            let is_after = match fork.filter(|fork| *fork <= time) {
                None => Some(false),
                Some(fork) => {
                    let header = reading::old_header(client, block, head).await;
                    let header = header.map_err(|error| LoadError::of_reading(client, &error.into()))?;
                    // Without the header no share of that block is proven, and the audit decides.
                    header.map(|header| header.timestamp() >= fork)
                }
            };
            if is_after == Some(!is_after_fork) {
                return Err(LoadError::Refused(Mismatch(format!(
                    "it was written under other rules of the fork Glamsterdam, as a registration in block {block} shows: take one \
                     from an up-to-date node"
                ))));
            }
        }
        Ok(())
    }

    /// Advances `book` to a block whose state the client has. Returns that block, and block and id of the
    /// first operator added with our key.
    async fn read_after(
        &self,
        client: &Client,
        mut last: BlockRef,
        mut head: Header,
        book: &mut ExpectedState,
    ) -> Result<(BlockRef, Option<(u64, u64)>), LoadError> {
        let (rules, mut registered) = (&self.setup.rules, None);
        while last.number < head.number().saturating_sub(rules.follow_distance) {
            let numbers = last.number.saturating_add(1)..=head.number().saturating_sub(rules.follow_distance);
            let (target, read) =
                (*numbers.end(), fetch::range(client, rules, Some(last), numbers, None, &head));
            let range = read.await.map_err(|error| LoadError::of_reading(client, &error))?;
            for block in &range.blocks {
                for event in block.decoded() {
                    book.follow(event).map_err(LoadError::Refused)?;
                    if let RegistryEvent::OperatorAdded { operator_id, public_key, .. } = event
                        && **public_key == *self.setup.own_text
                    {
                        registered.get_or_insert((block.block.number, *operator_id));
                    }
                }
            }
            last = range.end;
            if last.number < target {
                head = client.head().await.map_err(|error| LoadError::of_reading(client, &error.into()))?;
            }
        }
        Ok((last, registered))
    }

    /// Whether our key was registered in the standard encoding. The contract accepts each encoding once, so
    /// any other could duplicate an older operator.
    async fn is_first_registration(
        &self,
        client: &Client,
        (block, id): (u64, u64),
    ) -> Result<bool, CallError> {
        let word = |number: usize| Root::left_padding_from(&number.to_be_bytes());
        let wrapped = operator_key::wrap(&String::from_utf8_lossy(&self.setup.own_text));
        let kind = contracts_abi::topic("OperatorAdded").into_iter().collect();
        let topics = vec![kind, vec![Root::left_padding_from(&id.to_be_bytes())]];
        let query = Query { contract: self.setup.rules.contract, topics };
        // Event data: key offset, fee, then the key with its length.
        let key = [word(wrapped.len()).as_slice(), &wrapped].concat();
        let logs = client.logs(&query, block, block).await?;
        let mut data = logs.iter().filter(|log| query.takes(log)).map(|log| &log.data);
        Ok(data.any(|data| data.starts_with(word(64).as_slice()) && data.get(64..) == Some(&key)))
    }

    /// Publishes which checkpoint the registry was loaded from, and logs the audit's result.
    pub(super) fn publish_basis(&self) {
        let Some(basis) = self.keeper.as_ref().and_then(Keeper::basis) else { return };
        let is_news = |known: &mut super::Completeness| known.checkpoint.replace(basis) != Some(basis);
        if !self.senders.completeness.send_if_modified(is_news) {
            return;
        }
        let (block, digest) = (basis.block.number, basis.digest);
        match basis.finding {
            Finding::Unread => {}
            Finding::Same => {
                tracing::info!(block, %digest, "checkpoint audit passed: the checkpoint matches the contract's history");
            }
            Finding::OtherBlock | Finding::OtherState => {
                let finding = basis.finding.name();
                tracing::error!(block, %digest, finding, "checkpoint audit failed: wrong checkpoint replaced; do not trust its sources again, unless a version from before the fork Glamsterdam wrote it");
            }
        }
    }

    /// At the head: offers the checkpoints that are due. Failures are retried with the next block.
    pub(super) async fn offer_checkpoints(&mut self, client: &Client) {
        let Some(archive) = self.keeper.as_ref().map(|keeper| keeper.archive.clone()) else { return };
        if self.checkpoints.tidying.as_ref().is_some_and(|task| !task.is_finished()) {
            return;
        }
        let mut blocks = Vec::new();
        for number in archive.without_hash() {
            // Keep the next block from waiting.
            if let Ok(Ok(Some(header))) =
                tokio::time::timeout(self.timing.request / 5, client.header(number)).await
            {
                blocks.push(header.block());
            }
        }
        if !blocks.is_empty() {
            self.checkpoints.tidying = Some(spawn_blocking(move || {
                let noted = blocks.iter().try_for_each(|block| archive.note_hash(block.number, block.hash));
                archiving::warn_on_error(noted.and_then(|()| archive.tidy()));
            }));
        }
    }
}
