//! Takes a checkpoint where logs cannot be had, and keeps those that this node offers up to date.
//!
//! A checkpoint is tried beside the state in use: the logs after it are read, and the contract is asked at their last block ([`super::confirm`]).
//! Only then does one commit make it the registry, at its own block. The logs after it are then applied as any others, with their exits and events.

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

use super::branches::Second;
use super::confirm::{Contract, Unconfirmed};
use super::receipts::{Seeking, Sought};
use super::{Follower, Result, Trouble, read_trouble};
use crate::error::RegistryError;
use crate::follower::handle::Timing;
use crate::follower::status::Problem;
use crate::keeper::book::{Book, Untrue};
use crate::keeper::candidate::Candidate;
use crate::keeper::{Confirmed, Keeper, archiving, fetch};
use crate::state::word::UnprovenShares;
use crate::storage::basis::Taken;
use crate::storage::origin::Finding;

/// In the data folder, while a checkpoint is tried.
const FETCHED: &str = "checkpoint.new";
/// The pause between two attempts grows to so many times the longest of a connection: a checkpoint is a large download.
const LONGEST_PAUSE: u32 = 32;

/// Where checkpoints come from. It answers for the operator's trust: a digest that he has named, or that sources of his choice agree on.
pub trait CheckpointSource: Send + Sync {
    /// Puts a checkpoint of a block after `newer_than` at `to`, and returns the digest that is vouched for; or says why there is none.
    fn fetch<'a>(
        &'a self,
        newer_than: Option<u64>,
        to: &'a Path,
    ) -> Pin<Box<dyn Future<Output = Result<Root, String>> + Send + 'a>>;

    /// What those are called that may have proofs. They need no trust: a proof is held against the chain.
    fn names(&self) -> Vec<String> {
        Vec::new()
    }

    /// Puts at `to` the proofs that the one with this number has of an operator up to a block; or says why there are none.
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

/// Why no checkpoint is taken.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotTaken {
    /// The sources give none, or the execution client has not reached it.
    #[error("{0}")]
    Unavailable(String),
    /// It is false, too old, or of another chain.
    #[error("checkpoint rejected: {0}")]
    Refused(String),
    /// Somebody who must be asked does not answer.
    #[error("checkpoint cannot be confirmed: {0}")]
    Unconfirmed(String),
}

/// What the follower knows of checkpoints.
pub(super) struct Checkpoints {
    source: Option<(Arc<dyn CheckpointSource>, UnprovenShares)>,
    pauses: Backoff,
    /// Why the last attempt failed, and when the next is due.
    failed: Option<(Problem, Instant)>,
    /// How often the history may still be read to fill the archive.
    pub readings_left: u8,
    tidying: Option<JoinHandle<()>>,
    pub seeking: Seeking,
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
            seeking: Seeking::new(timing),
        }
    }

    pub(super) fn source(&self) -> Option<Arc<dyn CheckpointSource>> {
        self.source.as_ref().map(|(source, _)| Arc::clone(source))
    }

    pub(super) const fn has_source(&self) -> bool {
        self.source.is_some()
    }
}

/// Why no checkpoint was taken.
enum Failure {
    None(String),
    Refused(Untrue),
    Other(Trouble),
}

impl Failure {
    fn of_reading(client: &Client, error: &ReadError) -> Self {
        if let ReadError::Pruned(block) = error {
            return Self::Refused(Untrue(format!(
                "checkpoint too old: no execution client has block {block} any more; use a newer one"
            )));
        }
        Self::Other(read_trouble(client, error))
    }
}

impl Follower {
    /// Takes a checkpoint instead of reading the history: at a first start, when no client has the next logs, and after a reorganisation that is
    /// too deep. `unproven` also holds for one that was taken before.
    #[must_use]
    pub fn with_checkpoints(mut self, source: Arc<dyn CheckpointSource>, unproven: UnprovenShares) -> Self {
        self.checkpoints.source = Some((source, unproven));
        self
    }

    /// Reads the history once more, in the background, if the data folder lacks what checkpoints are written from.
    #[must_use]
    pub fn completing_checkpoints(mut self) -> Self {
        // The first may have been begun by a version that kept no archive.
        self.checkpoints.readings_left = 2;
        self
    }

    /// Whether a second reading is needed, for the registry's proof or for the archive.
    pub(super) fn needs_second_reading(&self) -> bool {
        let lacks_archive = |keeper: &Keeper| keeper.cursor().is_some() && !keeper.archive.is_whole();
        self.keeper.as_ref().is_some_and(|keeper| {
            !keeper.is_proven()
                || keeper.is_from_checkpoint()
                || self.checkpoints.readings_left > 0 && lacks_archive(keeper)
        })
    }

    /// Before blocks are read: takes a checkpoint if there is no state to go on from. Without one, the logs are read as always.
    pub(super) async fn begin_with_checkpoint(&mut self, client: &Client) -> Result<()> {
        let Some((_, unproven)) = self.checkpoints.source else { return Ok(()) };
        if self.keeper.as_ref().and_then(Keeper::basis).is_some_and(|basis| {
            basis.finding == Finding::Unread && basis.signs_unproven != (unproven == UnprovenShares::Sign)
        }) {
            let report = self.with_keeper(move |keeper| keeper.treat_unproven(unproven)).await?;
            self.note(&report);
            self.publish_basis();
        }
        if self.checkpoints.failed.is_none() && (self.cursor().is_none() || self.is_from_snapshot()) {
            self.takes_any_checkpoint(client).await?;
        }
        Ok(())
    }

    /// Tries a checkpoint of any block, where the history can be read instead.
    pub(super) async fn takes_any_checkpoint(&mut self, client: &Client) -> Result<bool> {
        if !self.checkpoints.has_source() {
            return Ok(false);
        }
        match self.take_checkpoint(client, None).await {
            Err(Trouble::Client(_)) => Ok(false),
            other => other.map(|()| true),
        }
    }

    /// Takes a checkpoint of a block after `newer_than`, unless the last attempt has failed a moment ago.
    pub(super) async fn take_checkpoint(&mut self, client: &Client, newer_than: Option<u64>) -> Result<()> {
        if let Some((problem, _)) = self.checkpoints.failed.as_ref().filter(|(_, due)| Instant::now() < *due)
        {
            return Err(Trouble::Client(problem.clone()));
        }
        let problem = match self.attempt_checkpoint(client, newer_than).await {
            Ok(Ok(_)) => {
                self.checkpoints.failed = None;
                self.checkpoints.pauses.reset();
                return Ok(());
            }
            Ok(Err(why)) => Problem::Checkpoint { reason: why.to_string() },
            Err(Trouble::Internal(error)) => {
                let problem = Problem::Internal { reason: error.to_string() };
                self.checkpoints.failed = Some((problem, Instant::now() + self.checkpoints.pauses.failed()));
                return Err(Trouble::Internal(error));
            }
            Err(trouble) => return Err(trouble),
        };
        self.report(problem.clone());
        tracing::error!("{problem}");
        self.checkpoints.failed = Some((problem.clone(), Instant::now() + self.checkpoints.pauses.failed()));
        Err(Trouble::Client(problem))
    }

    /// One attempt, of a start or of a rehearsal. Returns the time of the checkpoint's block.
    pub(super) async fn attempt_checkpoint(
        &mut self,
        client: &Client,
        newer_than: Option<u64>,
    ) -> Result<Result<u64, NotTaken>> {
        self.report(Problem::Syncing);
        let file = self.setup.folder.join(FETCHED);
        // What a crash has left.
        let _absent = tokio::fs::remove_file(&file).await;
        let taken = Box::pin(self.try_checkpoint(client, newer_than, &file)).await;
        let _moved = tokio::fs::remove_file(&file).await;
        Ok(match taken {
            Ok(time) => Ok(time),
            Err(Failure::None(why)) => Err(NotTaken::Unavailable(why)),
            Err(Failure::Refused(why)) => Err(NotTaken::Refused(why.to_string())),
            Err(Failure::Other(Trouble::Client(problem))) => Err(NotTaken::Unconfirmed(problem.to_string())),
            Err(Failure::Other(trouble)) => return Err(trouble),
        })
    }

    async fn try_checkpoint(
        &mut self,
        client: &Client,
        newer_than: Option<u64>,
        file: &Path,
    ) -> Result<u64, Failure> {
        let (source, unproven) =
            self.checkpoints.source.clone().ok_or(Failure::None("no source".to_owned()))?;
        let digest = source.fetch(newer_than, file).await.map_err(Failure::None)?;
        let (path, setup) = (file.to_owned(), self.setup.clone());
        let loaded = spawn_blocking(move || Candidate::load(&path, digest, &setup.rules, &setup.own_text));
        let loaded = loaded.await.map_err(|_| Failure::Other(Trouble::Fatal(RegistryError::Worker)))?;
        let (candidate, book) = loaded.map_err(Failure::Refused)?;
        let block = candidate.head.block;
        let read = newer_than.unwrap_or(self.setup.rules.deploy_block.saturating_sub(1));
        if block <= read {
            let why =
                format!("checkpoint too old: its block {block} is not after block {read}; use a newer one");
            return Err(Failure::Refused(Untrue(why)));
        }
        tracing::info!(block, %digest, "checking a registry checkpoint against the contract's state");
        let confirmed = self.confirm(client, candidate, book).await?;
        let (time, (taken, missing)) =
            (confirmed.time, self.with_proofs(client, &confirmed, unproven).await?);

        // Until the head is reached again, nothing is signed that could be slashed.
        self.withdraw_tip();
        self.senders.status.send_modify(|status| (status.block_time, status.digest) = (None, None));
        self.senders.completeness.send_modify(|known| known.proven = None);
        (self.live, self.ahead, self.confirmed, self.second) = (false, None, None, Second::None);
        let path = file.to_owned();
        let taken = self.with_keeper(move |keeper| keeper.take_checkpoint(confirmed, taken, &path));
        let (report, difference) = taken.await.map_err(Failure::Other)?;
        self.note(&report);
        self.found(client);
        self.publish_basis();
        let (added, removed, changed) =
            (difference.added.len(), difference.removed.len(), difference.changed.len());
        tracing::info!(block, %digest, added, removed, changed, "registry loaded from a checkpoint; its history is not audited yet");
        self.tell_proofs(missing);
        if newer_than.is_some() {
            tracing::warn!(
                first = read.saturating_add(1),
                last = block,
                "contract events were skipped: exits requested before the checkpoint must be requested again"
            );
        }
        Ok(time)
    }

    /// What is to be stored of a checkpoint, with all the proofs that can be had now; and why others are missing.
    async fn with_proofs(
        &mut self,
        client: &Client,
        confirmed: &Confirmed,
        unproven: UnprovenShares,
    ) -> Result<(Taken, Option<String>), Failure> {
        let keeper = self.keeper.as_ref().ok_or(Failure::Other(Trouble::Fatal(RegistryError::Worker)))?;
        let mut taken = keeper.before_proofs(confirmed, unproven);
        // An earlier search is about another checkpoint, and would write to the same file.
        self.checkpoints.seeking = Seeking::new(&self.timing);
        let Some(operator) = confirmed.candidate.own_operator else { return Ok((taken, None)) };
        let mut seeker = self.seeker(confirmed.search(&taken), operator, taken.basis().block);
        // Trusted shares do not wait for the clients.
        seeker.asks_clients = unproven == UnprovenShares::Hold;
        let Sought { search, missing } = seeker.run(client).await;
        self.checkpoints.seeking.pause_after(&search);
        taken.add_proofs(search);
        Ok((taken, missing))
    }

    async fn confirm(
        &self,
        client: &Client,
        candidate: Candidate,
        mut book: Book,
    ) -> Result<Confirmed, Failure> {
        let failed = |error: CallError| Failure::of_reading(client, &error.into());
        let block = BlockRef { number: candidate.head.block, hash: candidate.head.block_hash };
        let head = client.head().await.map_err(failed)?;
        if block.number > head.number().saturating_sub(self.setup.rules.follow_distance) {
            return Err(Failure::None(format!(
                "the execution client has not passed the checkpoint's block {} yet",
                block.number
            )));
        }
        let header = reading::old_header(client, block.number, &head).await.map_err(failed)?;
        let header = header.ok_or_else(|| Failure::of_reading(client, &ReadError::Pruned(block.number)))?;
        if header.hash != block.hash {
            return Err(Failure::Refused(Untrue(format!(
                "the checkpoint's block {} is not in the chain",
                block.number
            ))));
        }
        let (last, registered) = self.read_after(client, block, head, &mut book).await?;
        let contract = Contract { client, address: self.setup.rules.contract, block: last.number };
        let confirmed = contract.confirm(&book).await;
        let is_operator_new = match (candidate.own_operator, registered) {
            (Some(_), _) => false,
            (None, Some(place)) => self.is_first_registration(client, place).await.map_err(failed)?,
            (None, None) => contract.has_key(&self.setup.own_text).await.map_err(failed)? == Some(false),
        };
        // An operator may have encoded its key in another way, so this refuses nothing. A false key costs duties.
        for row in candidate.fellows().iter().filter(|_| confirmed.is_ok()) {
            if matches!(contract.has_key(&row.public_text).await, Ok(Some(false))) {
                tracing::warn!(operator = %row.id, "the checkpoint's key for this operator is not registered in the contract");
            }
        }
        // The contract was asked by block number.
        if client.header(last.number).await.map_err(failed)?.is_none_or(|header| header.hash != last.hash) {
            return Err(Failure::of_reading(client, &ReadError::Reorganised));
        }
        match confirmed {
            Ok(odd) => Ok(Confirmed { candidate, time: header.timestamp(), is_operator_new, odd }),
            Err(Unconfirmed::Untrue(why)) => Err(Failure::Refused(why)),
            Err(Unconfirmed::Call(error)) => Err(failed(error)),
        }
    }

    /// Brings a book to a block whose state the client has. Returns that block, and block and id of the first operator with our key on the way.
    async fn read_after(
        &self,
        client: &Client,
        mut last: BlockRef,
        mut head: Header,
        book: &mut Book,
    ) -> Result<(BlockRef, Option<(u64, u64)>), Failure> {
        let (rules, mut registered) = (&self.setup.rules, None);
        while last.number < head.number().saturating_sub(rules.follow_distance) {
            let numbers = last.number.saturating_add(1)..=head.number().saturating_sub(rules.follow_distance);
            let (target, read) =
                (*numbers.end(), fetch::range(client, rules.contract, Some(last), numbers, None, &head));
            let range = read.await.map_err(|error| Failure::of_reading(client, &error))?;
            for block in &range.blocks {
                for event in block.events.iter().filter_map(|at| at.event.as_ref()) {
                    book.follow(event).map_err(Failure::Refused)?;
                    if let RegistryEvent::OperatorAdded { operator_id, public_key, .. } = event
                        && **public_key == *self.setup.own_text
                    {
                        registered.get_or_insert((block.block.number, *operator_id));
                    }
                }
            }
            last = range.end;
            if last.number < target {
                head = client.head().await.map_err(|error| Failure::of_reading(client, &error.into()))?;
            }
        }
        Ok((last, registered))
    }

    /// The contract takes each encoding of a key once. So only the usual one shows that our operator is not an older one, registered again by
    /// somebody else.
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
        // Its data: where the key begins, the fee, and the key with its length.
        let key = [word(wrapped.len()).as_slice(), &wrapped].concat();
        let logs = client.logs(&query, block, block).await?;
        let mut data = logs.iter().filter(|log| query.takes(log)).map(|log| &log.data);
        Ok(data.any(|data| data.starts_with(word(64).as_slice()) && data.get(64..) == Some(&key)))
    }

    /// Says which checkpoint the registry was taken from, and logs what its audit has found.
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
                tracing::error!(block, %digest, finding, "checkpoint audit failed: wrong checkpoint replaced; do not trust its sources again");
            }
        }
    }

    /// At the head: offers the checkpoints that are due. What fails is tried again with the next block.
    pub(super) async fn offer_checkpoints(&mut self, client: &Client) {
        let Some(archive) = self.keeper.as_ref().map(|keeper| keeper.archive.clone()) else { return };
        if self.checkpoints.tidying.as_ref().is_some_and(|task| !task.is_finished()) {
            return;
        }
        let mut blocks = Vec::new();
        for number in archive.without_hash() {
            // The next block must not wait for it.
            if let Ok(Ok(Some(header))) =
                tokio::time::timeout(self.timing.request / 5, client.header(number)).await
            {
                blocks.push(header.block());
            }
        }
        if !blocks.is_empty() {
            self.checkpoints.tidying = Some(spawn_blocking(move || {
                let noted = blocks.iter().try_for_each(|block| archive.note_hash(block.number, block.hash));
                archiving::tell(noted.and_then(|()| archive.tidy()));
            }));
        }
    }
}
