//! Follows the chain: history first, then each new block; supervises the connection, for ever.
//!
//! One loop serves both: look at the head, read what lies between cursor and target, apply, publish when the target is reached, wait
//! for a new head or the next poll.

mod audit;
mod branches;
pub(crate) mod checkpoints;
mod choice;
mod confirm;
mod crowded;
mod finality;
pub(crate) mod handle;
mod pace;
pub(crate) mod probe;
mod receipts;
pub(crate) mod rehearsal;
pub(crate) mod second_reading;
pub(crate) mod status;
mod survey;
mod tip;
pub(crate) mod unconfirmed;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use common::Backoff;
use common::time::unix_seconds;
use execution::BlockRef;
use execution::Clients;
use execution::reading::ReadError;
use execution::reading::WINDOW;
use execution::{CallError, Client, Header, Heads};
use tokio::sync::{broadcast, watch};

use self::branches::Second;
use self::checkpoints::Checkpoints;
use self::choice::Choice;
use self::pace::Pace;
use self::tip::TipReader;
use crate::error::RegistryError;
use crate::follower::handle::Timing;
use crate::follower::second_reading::SecondReading;
use crate::follower::status::{Completeness, Problem, RegistryStatus};
use crate::keeper::counts::Counter;
use crate::keeper::fetch;
use crate::keeper::proofs::{NextNonces, OwnerNonces};
use crate::keeper::{Keeper, KeeperError, KeeperSetup, Range, Report};
use crate::state::set::{ExitRequest, RecipientChange, ValidatorSet};
use crate::storage::activity::Activity;

/// A result whose error is a [`Trouble`], unless another is named.
type Result<T, E = Trouble> = std::result::Result<T, E>;

/// The channels that the follower publishes to.
pub(crate) struct Senders {
    pub set: watch::Sender<Arc<ValidatorSet>>,
    pub status: watch::Sender<RegistryStatus>,
    pub completeness: watch::Sender<Completeness>,
    pub activity: watch::Sender<Option<Activity>>,
    pub exits: broadcast::Sender<ExitRequest>,
    pub recipients: broadcast::Sender<RecipientChange>,
}

/// Why following stopped, and what to do about it.
enum Trouble {
    /// End: an operator must decide.
    Fatal(RegistryError),
    /// Connect again.
    Client(Problem),
    /// Connect again, to see whether another client serves better: nothing is wrong.
    Elsewhere,
    /// Our own database or vault.
    Internal(KeeperError),
}

impl From<KeeperError> for Trouble {
    fn from(error: KeeperError) -> Self {
        Self::Internal(error)
    }
}

/// The task that follows the chain. Run it once; dropping the future ends it between two commits.
pub struct Follower {
    setup: KeeperSetup,
    keeper: Option<Keeper>,
    clients: Clients,
    timing: Timing,
    senders: Senders,
    pub(crate) counter: Counter,
    backoff: Backoff,
    /// A client passed every check once; from then on a client that does not is passed over.
    has_connected: bool,
    /// The history was read to its end in this process.
    live: bool,
    /// The part of a slot in which crowded blocks wait.
    busy: Duration,
    /// The state changed since the last set was published.
    unpublished: bool,
    /// Clients in whose chain none of our blocks was found, since the first of them.
    diverged: BTreeSet<String>,
    lost_since: Option<Instant>,
    second: Second,
    pace: Pace,
    skipped: u64,
    ahead: Option<Ahead>,
    /// A head, the cursor that was found in its chain, and the cursor's time: while both stand, the client is not asked again.
    confirmed: Option<(BlockRef, BlockRef, u64)>,
    finality_asked_at: Option<BlockRef>,
    /// The log has said that finality is not known.
    lacks_finality: bool,
    tip: TipReader,
    checkpoints: Checkpoints,
}

/// What was read of the client in use, and verified, while the blocks before it were written.
struct Ahead {
    /// The block before it.
    after: BlockRef,
    found: Result<Option<Verified>, ReadError>,
}

/// Blocks whose signatures are verified.
struct Verified {
    range: Range,
    nonces: OwnerNonces,
}

impl Follower {
    pub(crate) fn new(
        setup: KeeperSetup,
        keeper: Keeper,
        clients: Clients,
        timing: Timing,
        senders: Senders,
    ) -> Self {
        Self {
            setup,
            keeper: Some(keeper),
            counter: Counter::new(clients.counter.clone()),
            clients,
            timing,
            senders,
            backoff: Backoff::new(timing.backoff_least, timing.backoff_most),
            has_connected: false,
            live: false,
            busy: Duration::ZERO,
            unpublished: false,
            diverged: BTreeSet::new(),
            lost_since: None,
            second: Second::None,
            pace: Pace::fixed(Some(u32::MAX)),
            skipped: 0,
            ahead: None,
            confirmed: None,
            finality_asked_at: None,
            lacks_finality: false,
            tip: TipReader::default(),
            checkpoints: Checkpoints::new(&timing),
        }
    }

    /// Changes over to other execution clients, between two commits, whenever `urls` changes.
    #[must_use]
    pub fn with_changing_urls(mut self, urls: watch::Receiver<Vec<url::Url>>) -> Self {
        self.clients.changes = Some(urls);
        self
    }

    /// Makes every commit fail until the database is opened anew.
    #[cfg(test)]
    pub(crate) fn break_disk(&mut self) {
        self.keeper.as_mut().unwrap().break_disk();
    }

    /// Follows the chain until an operator must decide.
    ///
    /// # Errors
    /// What must be decided. Trouble outside never ends this.
    pub async fn run(mut self) -> Result<(), RegistryError> {
        loop {
            if self.clients.update() {
                self.diverged.clear();
            }
            let trouble = match self.connect().await {
                Ok(choice) => {
                    let trouble = self.follow(&choice).await;
                    self.tip.leave_client();
                    if matches!(trouble, Trouble::Client(_)) {
                        self.clients.failed(&choice.client.name);
                    }
                    trouble
                }
                Err(trouble) => trouble,
            };
            match trouble {
                Trouble::Fatal(error) => return Err(error),
                Trouble::Elsewhere => continue,
                Trouble::Client(problem) => {
                    // The status first: who reads the log and then looks must find what it says.
                    self.report(problem.clone());
                    tracing::warn!(%problem, "registry sync interrupted: cannot use the execution client");
                }
                Trouble::Internal(error) => self.recover(error).await?,
            }
            tokio::time::sleep(self.backoff.failed()).await;
        }
    }

    async fn follow(&mut self, choice: &Choice) -> Trouble {
        let client = &choice.client;
        let name = client.name.to_string();
        tracing::info!(client = %name, "following the registry");
        self.senders.status.send_modify(|status| status.endpoint = Some(name.clone()));
        let mut heads = match client.heads().await {
            Ok(heads) => heads,
            Err(error) => return Trouble::Client(unreachable(&name, &error)),
        };
        let since = Instant::now();
        (self.ahead, self.confirmed) = (None, None);
        loop {
            let stands_still = match self.advance(client).await {
                Ok(stands_still) => stands_still,
                Err(trouble) => return trouble,
            };
            self.read_tip(client);
            if self.gives_up_tip(client) {
                self.clients.failed(&name);
                return Trouble::Elsewhere;
            }
            if choice.is_second_best && since.elapsed() > self.timing.leave_after {
                self.clients.forgive();
                return Trouble::Elsewhere;
            }
            // It answers and has no new blocks: another client may have some. On a chain with few blocks this is usual.
            if stands_still && !choice.is_second_best && self.clients.count() > 1 {
                tracing::info!(client = %name, "no new block for several slots: trying the other execution clients");
                return Trouble::Elsewhere;
            }
            if self.wait(client, &mut heads).await.is_none() {
                // It ends with the connection, and also when nobody listened for long, as while the history is read.
                tokio::time::sleep(self.timing.poll).await;
                heads = match client.heads().await {
                    Ok(heads) => heads,
                    Err(error) => return Trouble::Client(unreachable(&name, &error)),
                };
            }
        }
    }

    /// This client has our blocks and did its work.
    fn found(&mut self, client: &Client) {
        self.clients.worked(&client.name);
        self.diverged.clear();
        self.lost_since = None;
    }

    /// Waits for a new head or the next poll, and publishes the tip when it is read; `None` when the subscription has ended.
    async fn wait(&mut self, client: &Client, heads: &mut Option<Heads>) -> Option<()> {
        // A second reading may end before the next block comes, and a reading of the tip may fail.
        let is_read = self.keeper.as_ref().is_some_and(Keeper::is_proven) || self.is_audit_withheld();
        let is_settled = is_read && !self.tip.is_behind();
        let pause =
            if heads.is_some() && is_settled { self.timing.poll_with_subscription } else { self.timing.poll };
        let mut next = std::pin::pin!(async {
            match heads {
                Some(heads) => tokio::time::timeout(pause, heads.next()).await.unwrap_or(Some(())),
                None => {
                    tokio::time::sleep(pause).await;
                    Some(())
                }
            }
        });
        loop {
            tokio::select! {
                biased;
                Some(read) = self.tip.finished() => self.take_tip(client, read),
                next = &mut next => return next,
            }
        }
    }

    /// Reads and applies everything up to the target; tells whether the client stands still there.
    async fn advance(&mut self, client: &Client) -> Result<bool> {
        loop {
            if self.clients.are_outdated() {
                return Err(Trouble::Elsewhere);
            }
            self.begin_with_checkpoint(client).await?;
            let head = client.head().await.map_err(|error| lost(client, &error))?;
            self.senders.status.send_modify(|status| status.head_block = Some(head.number()));
            if let Some(cursor) = self.cursor().filter(|cursor| cursor.number > head.number()) {
                if self.is_from_snapshot() {
                    // Nobody has seen the block of the snapshot: it may be one that never comes.
                    self.start_over(client).await?;
                    continue;
                }
                if self.is_on_a_shorter_branch(client, &head).await? {
                    self.reorganise(client).await?;
                    continue;
                }
                return self.behind(client, head.number(), cursor.number);
            }
            let Some(target) = head.number().checked_sub(self.setup.rules.follow_distance) else {
                return self.arrived(client, &head, head.timestamp()).await;
            };
            let next = match self.cursor() {
                None => self.setup.rules.deploy_block,
                Some(cursor) if cursor.number >= target => {
                    if let Some(time) = self.time_of(client, cursor, &head).await? {
                        return self.arrived(client, &head, time).await;
                    }
                    self.reorganise(client).await?;
                    continue;
                }
                Some(cursor) => cursor.number.saturating_add(1),
            };
            if next > target {
                return self.arrived(client, &head, head.timestamp()).await;
            }
            self.step(client, next, target, &head).await?;
        }
    }

    /// The client's head is below what was read: another one may be further, a lone one is waited for.
    fn behind(&self, client: &Client, head: u64, read: u64) -> Result<bool> {
        let problem = Problem::ClientBehind { url: client.name.to_string(), head, read };
        if self.clients.count() > 1 {
            return Err(Trouble::Client(problem));
        }
        self.report(problem);
        Ok(false)
    }

    /// Applies the next range. Meanwhile the one after it is read and verified: on a long history neither network nor disk keep the processors waiting.
    async fn step(&mut self, client: &Client, from: u64, target: u64, head: &Header) -> Result<()> {
        if !self.live && from.saturating_add(WINDOW) <= target {
            self.report(Problem::Syncing);
        }
        let (contract, threads, cursor) = (self.setup.rules.contract, self.setup.threads, self.cursor());
        let nonces = self.keeper.as_ref().ok_or(Trouble::Fatal(RegistryError::Worker))?.next_nonces();
        let unproven = self.read_unproven(target);
        let is_at_head = self.live && target.saturating_sub(from) < crowded::BEHIND;
        let busy = if is_at_head { self.busy } else { Duration::ZERO };
        let read = async |after: Option<BlockRef>, from: u64, nonces: NextNonces| {
            let range = fetch::range(client, contract, after, from..=target, unproven, head).await?;
            crowded::give_way(&range, head, busy).await;
            Ok(verify(range, nonces, threads).await)
        };
        let found = match self.ahead.take().filter(|ahead| Some(ahead.after) == cursor) {
            Some(ahead) => ahead.found,
            None => read(cursor, from, nonces.clone()).await,
        };
        match found {
            Ok(Some(Verified { range, nonces: verified })) => {
                self.backoff.reset();
                let after = range.end;
                let next = after.number.saturating_add(1);
                let nonces = nonces.after(&range);
                let ahead = async {
                    let found =
                        if next > target { return None } else { read(Some(after), next, nonces).await };
                    Some(Ahead { after, found })
                };
                let (applied, ahead) = tokio::join!(self.apply(client, range, verified), ahead);
                self.ahead = ahead;
                applied
            }
            Ok(None) => Err(Trouble::Fatal(RegistryError::Worker)),
            Err(ReadError::Reorganised) => self.reorganise(client).await,
            Err(ReadError::Pruned(_)) if self.checkpoints.has_source() => {
                self.take_checkpoint(client, cursor.map(|cursor| cursor.number)).await
            }
            Err(error) => Err(read_trouble(client, &error)),
        }
    }

    /// On a first start with a long history, the last block that is proven later: duties do not wait for that.
    fn read_unproven(&self, target: u64) -> Option<u64> {
        // After a checkpoint no second reading may ever come.
        let is_first = self
            .keeper
            .as_ref()
            .is_some_and(|keeper| keeper.is_first_reading() && !keeper.is_from_checkpoint());
        target.checked_sub(self.timing.proven_first).filter(|_| is_first)
    }

    async fn apply(&mut self, client: &Client, range: Range, nonces: OwnerNonces) -> Result<()> {
        self.count_holes(u64::try_from(range.holes).unwrap_or(u64::MAX));
        let report = self.with_keeper(move |keeper| keeper.apply_verified(&range, &nonces)).await?;
        self.note(&report);
        self.found(client);
        for exit in report.exits {
            // Nobody may be listening.
            let _unheard = self.senders.exits.send(exit);
        }
        // What happened while the node was away, the other operators have registered without it.
        for change in report.recipients.into_iter().filter(|_| self.live) {
            let _unheard = self.senders.recipients.send(change);
        }
        Ok(())
    }

    fn count_holes(&self, holes: u64) {
        if holes > 0 {
            self.senders.completeness.send_modify(|known| known.holes = known.holes.saturating_add(holes));
        }
    }

    fn note(&mut self, report: &Report) {
        self.unpublished |= report.changed;
        self.counter.events(&report.tally);
        self.skipped = self.skipped.saturating_add(report.skipped);
        let (cursor, skipped, live) = (self.cursor(), self.skipped, self.live);
        let proven = self.keeper.as_ref().filter(|keeper| keeper.is_proven()).and_then(Keeper::cursor);
        if let Some(block) = proven {
            self.senders.completeness.send_modify(|known| known.proven = Some(block.number));
        }
        let doubts = self.keeper.as_ref().is_some_and(Keeper::doubts_registration);
        self.senders
            .completeness
            .send_if_modified(|known| std::mem::replace(&mut known.doubts_registration, doubts) != doubts);
        self.senders.status.send_modify(|status| {
            status.skipped = skipped;
            // At the head, block and digest change together when the target is reached.
            if !live {
                (status.block, status.digest) = (cursor, None);
            }
        });
    }

    /// When the block at the cursor was made, in Unix seconds; `None` if it is not in the chain of this head any more.
    async fn time_of(&mut self, client: &Client, cursor: BlockRef, head: &Header) -> Result<Option<u64>> {
        if let Some((known_head, known_cursor, time)) = self.confirmed
            && (known_head.hash, known_cursor) == (head.hash, cursor)
        {
            return Ok(Some(time));
        }
        let header = match cursor.number == head.number() {
            true => Some(head.clone()),
            false => client.header(cursor.number).await.map_err(|error| lost(client, &error))?,
        };
        let time = header.filter(|header| header.hash == cursor.hash).map(|header| header.timestamp());
        self.confirmed = time.map(|time| (head.block(), cursor, time));
        Ok(time)
    }

    /// The target is reached: publish. `time` is that of the block at the cursor. Tells whether the client stands still.
    async fn arrived(&mut self, client: &Client, head: &Header, time: u64) -> Result<bool> {
        self.found(client);
        // What becomes of the proof, the state in use is published first: it would grow too old to sign by.
        let proven = self.prove(client, head).await;
        self.follow_tuples(time).await?;
        let proven = proven.and(self.seek_proofs(client, time).await);
        let publish = self.unpublished || !self.live;
        let left_over = (!self.live && !self.needs_second_reading()).then(|| self.setup.folder.clone());
        let (set, moves, block, digest) = self
            .with_keeper(move |keeper| {
                keeper.arrive()?;
                if let Some(folder) = left_over {
                    SecondReading::discard(&folder);
                }
                let set = publish.then(|| Arc::new(keeper.set()));
                let moves = publish.then(|| Arc::new(keeper.activity().moves()));
                Ok((set, moves, keeper.cursor(), keeper.digest()))
            })
            .await?;
        self.publish_activity();
        // Before the set: whoever finds a validator there must find its move.
        if let Some(moves) = moves {
            self.senders
                .status
                .send_if_modified(|status| std::mem::replace(&mut status.moves, moves) != status.moves);
        }
        self.move_tip(head, set.as_deref());
        if let Some(set) = set {
            self.senders.set.send_replace(set);
            self.unpublished = false;
        }
        if !self.live {
            tracing::info!(?block, "registry history synced");
            self.live = true;
        }
        let problem = staleness(client, head, self.timing.stale_after);
        let problem = problem.or_else(|| self.is_from_snapshot().then_some(Problem::FromSnapshot));
        self.senders.status.send_if_modified(|status| {
            let before = status.clone();
            (status.block, status.digest, status.problem) = (block, digest, problem);
            status.block_time = Some(time);
            *status != before
        });
        self.follow_finality(client).await;
        self.offer_checkpoints(client).await;
        proven.map(|()| staleness(client, head, self.timing.leave_after).is_some())
    }

    /// See [`Keeper::follow_tuples`].
    async fn follow_tuples(&mut self, time: u64) -> Result<()> {
        if self.keeper.as_ref().is_some_and(Keeper::has_unread_tuples) {
            let report = self.with_keeper(move |keeper| keeper.follow_tuples(time)).await?;
            self.note(&report);
        }
        Ok(())
    }

    /// Events on top of a snapshot are not published: they are judged by a state that may be wrong.
    fn publish_activity(&self) {
        let Some(keeper) = self.keeper.as_ref().filter(|keeper| !keeper.is_from_snapshot()) else { return };
        self.senders.activity.send_if_modified(|published| {
            let finalized = published.as_ref().and_then(|activity| activity.finalized);
            let before = published.replace(Activity {
                finalized,
                is_proven: keeper.is_proven(),
                ..keeper.activity().clone()
            });
            before != *published
        });
    }

    /// Our own database or vault failed: a failed database is opened anew, the rest is tried again.
    async fn recover(&mut self, error: KeeperError) -> Result<(), RegistryError> {
        self.report(Problem::Internal { reason: error.to_string() });
        tracing::error!(%error, "registry sync failed: cannot apply contract events");
        let KeeperError::Registry(error) = error else { return Ok(()) };
        if error.operator_must_decide() {
            return Err(error);
        }
        let archive = self.keeper.as_ref().map(|keeper| keeper.archive.clone());
        let armed = self.keeper.take().map(Keeper::close).unwrap_or_default();
        loop {
            let (setup, armed) = (self.setup.clone(), armed.clone());
            let opened = tokio::task::spawn_blocking(move || Keeper::reopen(&setup, armed)).await;
            match opened.map_err(|_| RegistryError::Worker)? {
                Ok(mut keeper) => {
                    // Whoever serves checkpoints holds this one.
                    keeper.archive = archive.unwrap_or(keeper.archive);
                    self.keeper = Some(keeper);
                    self.publish_basis();
                    self.unpublished = true;
                    return Ok(());
                }
                Err(error) if error.operator_must_decide() => return Err(error),
                Err(error) => {
                    self.report(Problem::Internal { reason: error.to_string() });
                    tokio::time::sleep(self.timing.backoff_most).await;
                }
            }
        }
    }

    /// Runs blocking work of the keeper on a thread of its own.
    async fn with_keeper<R: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut Keeper) -> Result<R, KeeperError> + Send + 'static,
    ) -> Result<R> {
        let mut keeper = self.keeper.take().ok_or(Trouble::Fatal(RegistryError::Worker))?;
        let done = tokio::task::spawn_blocking(move || {
            let answer = work(&mut keeper);
            (keeper, answer)
        });
        let (keeper, answer) = done.await.map_err(|_| Trouble::Fatal(RegistryError::Worker))?;
        self.keeper = Some(keeper);
        Ok(answer?)
    }

    /// Whether the state is that of a snapshot still.
    fn is_from_snapshot(&self) -> bool {
        self.keeper.as_ref().is_some_and(Keeper::is_from_snapshot)
    }

    fn cursor(&self) -> Option<BlockRef> {
        self.keeper.as_ref().and_then(Keeper::cursor)
    }

    fn report(&self, problem: Problem) {
        self.senders.status.send_if_modified(|status| {
            let changed = status.problem.as_ref() != Some(&problem);
            status.problem = Some(problem);
            changed
        });
    }
}

/// Verifies on threads of its own; `None` when they died.
async fn verify(range: Range, nonces: NextNonces, threads: usize) -> Option<Verified> {
    let work = move || Verified { nonces: OwnerNonces::verify(nonces, &range, threads), range };
    tokio::task::spawn_blocking(work).await.ok()
}

/// The problem with a client whose newest block is older than this.
fn staleness(client: &Client, head: &Header, limit: Duration) -> Option<Problem> {
    let age_seconds = unix_seconds().saturating_sub(head.timestamp());
    let is_stale = age_seconds > limit.as_secs();
    is_stale.then(|| Problem::HeadStale { url: client.name.to_string(), age_seconds })
}

fn unreachable(url: &str, error: &CallError) -> Problem {
    Problem::Unreachable { url: url.to_owned(), reason: error.to_string() }
}

fn lost(client: &Client, error: &CallError) -> Trouble {
    Trouble::Client(unreachable(&client.name, error))
}

/// What it means for this client that it could not be read from.
fn read_trouble(client: &Client, error: &ReadError) -> Trouble {
    let url = client.name.to_string();
    match error {
        ReadError::Pruned(_) => {
            let reason = format!(
                "{error}: set `execution.history_urls` or `checkpoint.sources`, or use a client that keeps old receipts (`capstan doctor` lists the flags)"
            );
            Trouble::Client(Problem::NotUsable { url, reason })
        }
        ReadError::Call(error) if !matches!(error, CallError::Contradiction(_)) => lost(client, error),
        ReadError::Call(_) | ReadError::Reorganised | ReadError::Inconsistent(_) => {
            Trouble::Client(Problem::Inconsistent { url, reason: error.to_string() })
        }
    }
}
