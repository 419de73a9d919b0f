//! Follows the chain: history first, then each new block; always reconnects as needed.
//!
//! One loop serves both: get the head, read the blocks between cursor and target, apply them, publish once
//! the target is reached, wait for a new head or the next poll.

mod audit;
mod branches;
pub(crate) mod checkpoints;
mod choice;
mod confirm;
mod crowded;
mod finality;
pub(crate) mod handle;
mod other_rules;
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

use self::branches::ResyncState;
use self::checkpoints::Checkpoints;
use self::other_rules::Rereading;
use self::pace::Pace;
use self::tip::TipReader;
use crate::error::RegistryError;
use crate::follower::handle::Timing;
use crate::follower::second_reading::Resync;
use crate::follower::status::{Completeness, Problem, RegistryStatus};
use crate::keeper::counts::Counter;
use crate::keeper::fetch;
use crate::keeper::proofs::{NextNonces, Verdicts};
use crate::keeper::{Keeper, KeeperError, KeeperSetup, Range, Report};
use crate::state::set::{ExitRequest, RecipientChange, ValidatorSet};
use crate::storage::activity::Activity;

/// Blocks by which the chain may grow before a read takes a newer target. An epoch: a registry that is
/// further behind is too old to sign with.
const MAX_TARGET_LAG: u64 = 32;

/// A result whose error is a [`FollowError`], unless another is named.
type Result<T, E = FollowError> = std::result::Result<T, E>;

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
enum FollowError {
    /// Needs operator action.
    Fatal(RegistryError),
    /// Client failed.
    Client(Problem),
    /// Nothing failed, but reconnect to see if another client is better.
    SwitchClient,
    /// The database or vault.
    Internal(KeeperError),
}

impl From<KeeperError> for FollowError {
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
    /// A client has passed every check; from then on, unfit clients are skipped, not fatal.
    has_connected: bool,
    /// Whether this process has synced up to the head.
    live: bool,
    /// How long into a slot event-heavy blocks wait.
    busy: Duration,
    /// The state changed since the last set was published.
    unpublished: bool,
    /// Clients whose chain has none of our recent blocks.
    diverged: BTreeSet<String>,
    lost_since: Option<Instant>,
    second: ResyncState,
    rereading: Rereading,
    pace: Pace,
    skipped: u64,
    ahead: Option<Prefetched>,
    /// Cached check that the cursor is in a head's chain: the head, the cursor, and the cursor's timestamp.
    confirmed: Option<(BlockRef, BlockRef, u64)>,
    /// When the head was last compared with those of the spares.
    compared_at: Option<Instant>,
    /// The subscription has told of no head for a whole pause, so it is not relied on until it does.
    is_subscription_silent: bool,
    finality_asked_at: Option<BlockRef>,
    /// Missing finality was already logged.
    lacks_finality: bool,
    tip: TipReader,
    checkpoints: Checkpoints,
}

/// The next block range, prefetched and verified while the previous range is written.
struct Prefetched {
    /// The block before it.
    after: BlockRef,
    found: Result<Option<VerifiedRange>, ReadError>,
}

/// A range with verified signatures.
struct VerifiedRange {
    range: Range,
    verdicts: Verdicts,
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
            second: ResyncState::None,
            rereading: Rereading::new(&timing),
            pace: Pace::fixed(Some(u32::MAX)),
            skipped: 0,
            ahead: None,
            confirmed: None,
            compared_at: None,
            is_subscription_silent: false,
            finality_asked_at: None,
            lacks_finality: false,
            tip: TipReader::default(),
            checkpoints: Checkpoints::new(&timing),
        }
    }

    /// Switches to new execution clients, between two commits, whenever `urls` changes.
    #[must_use]
    pub fn with_changing_urls(mut self, urls: watch::Receiver<Vec<url::Url>>) -> Self {
        self.clients.changes = Some(urls);
        self
    }

    /// Makes every commit fail until the database is reopened.
    #[cfg(test)]
    pub(crate) fn break_disk(&mut self) {
        self.keeper.as_mut().unwrap().break_disk();
    }

    /// Follows the chain until a fatal error.
    ///
    /// # Errors
    /// An operator must act. External failures are always retried.
    pub async fn run(mut self) -> Result<(), RegistryError> {
        loop {
            if self.clients.update() {
                self.diverged.clear();
                self.senders.status.send_modify(|status| status.failures.clear());
            }
            let trouble = match self.connect().await {
                Ok(client) => {
                    let trouble = self.follow(&client).await;
                    self.tip.leave_client();
                    if let FollowError::Client(problem) = &trouble {
                        self.note_problem(&client.name, problem);
                    }
                    trouble
                }
                Err(trouble) => trouble,
            };
            match trouble {
                FollowError::Fatal(error) => return Err(error),
                FollowError::SwitchClient => continue,
                FollowError::Client(problem) => {
                    // Update the status first, so it already agrees with the log line.
                    self.report(problem.clone());
                    tracing::warn!(%problem, "registry sync interrupted: cannot use the execution client");
                }
                FollowError::Internal(error) => self.recover(error).await?,
            }
            tokio::time::sleep(self.backoff.failed()).await;
        }
    }

    async fn follow(&mut self, client: &Arc<Client>) -> FollowError {
        let name = client.name.to_string();
        tracing::info!(client = %name, "following the registry");
        self.senders.status.send_modify(|status| status.endpoint = Some(name.clone()));
        let mut heads = match client.heads().await {
            Ok(heads) => heads,
            Err(error) => return FollowError::Client(unreachable_problem(&name, &error)),
        };
        let since = Instant::now();
        self.ahead = None;
        self.confirmed = None;
        self.finality_asked_at = None;
        loop {
            let stands_still = match self.advance(client).await {
                Ok(stands_still) => stands_still,
                Err(trouble) => return trouble,
            };
            self.read_tip(client);
            if let Err(trouble) = self.read_again(client).await {
                return trouble;
            }
            if let Some(why) = self.lasting_tip_failure(client) {
                return self.leave(client, why);
            }
            // The client's name may point at another machine by now.
            if stands_still && since.elapsed() > self.timing.leave_after {
                return FollowError::SwitchClient;
            }
            if self.wait(client, &mut heads).await.is_none() {
                // The subscription ends with the connection, or if left unread for long, as during the
                // initial sync.
                tokio::time::sleep(self.timing.poll).await;
                heads = match client.heads().await {
                    Ok(heads) => heads,
                    Err(error) => return FollowError::Client(unreachable_problem(&name, &error)),
                };
            }
        }
    }

    /// Records that `client` delivered blocks of our chain.
    fn record_success(&mut self, client: &Client) {
        self.clients.worked(&client.name);
        self.record_same_chain();
    }

    fn record_same_chain(&mut self) {
        self.diverged.clear();
        self.lost_since = None;
    }

    /// Waits for a new head or the next poll, and publishes the tip when it is read; `None` when the
    /// subscription has ended.
    async fn wait(&mut self, client: &Client, heads: &mut Option<Heads>) -> Option<()> {
        // Poll often: a resync may finish before the next block, and a tip read may fail.
        let is_read = self.keeper.as_ref().is_some_and(Keeper::is_proven) || self.is_audit_withheld();
        let is_settled =
            is_read && !self.tip.is_behind() && !self.rereading.is_running() && !self.unpublished;
        let trusts_heads = heads.is_some() && is_settled && !self.is_subscription_silent;
        let pause = if trusts_heads { self.timing.poll_with_subscription } else { self.timing.poll };
        let mut next = std::pin::pin!(tokio::time::timeout(pause, async {
            match heads {
                Some(heads) => heads.next().await,
                None => std::future::pending().await,
            }
        }));
        let told = loop {
            tokio::select! {
                biased;
                Some(read) = self.tip.finished() => self.take_tip(client, read),
                told = &mut next => break told,
            }
        };
        self.is_subscription_silent = told.is_err() && (trusts_heads || self.is_subscription_silent);
        told.unwrap_or(Some(()))
    }

    /// Reads and applies all blocks up to the target; returns whether the client has stalled.
    async fn advance(&mut self, client: &Client) -> Result<bool> {
        let mut kept_target = None;
        loop {
            if self.clients.are_outdated() {
                return Err(FollowError::SwitchClient);
            }
            self.begin_with_checkpoint(client).await?;
            let head = client.head().await.map_err(|error| connection_error(client, &error))?;
            self.senders.status.send_modify(|status| status.head_block = Some(head.number()));
            if let Some(cursor) = self.cursor().filter(|cursor| cursor.number > head.number()) {
                if self.is_from_snapshot() {
                    // The snapshot's block is unverified, and may never appear on chain.
                    self.handle_deep_reorg(client).await?;
                    continue;
                }
                if self.is_on_a_shorter_branch(client, &head).await? {
                    self.reorganise(client).await?;
                    continue;
                }
                return self.handle_lagging_client(client, head.number(), cursor.number);
            }
            let Some(newest) = head.number().checked_sub(self.setup.rules.follow_distance) else {
                return self.publish_at_target(client, &head, head.timestamp()).await;
            };
            let target = kept_target.filter(|kept| keeps_target(*kept, newest)).unwrap_or(newest);
            kept_target = Some(target);
            let next = match self.cursor() {
                None => self.setup.rules.deploy_block,
                Some(cursor) if cursor.number >= target => {
                    if let Some(time) = self.cursor_time(client, cursor, &head).await? {
                        return self.publish_at_target(client, &head, time).await;
                    }
                    self.reorganise(client).await?;
                    continue;
                }
                Some(cursor) => cursor.number.saturating_add(1),
            };
            if next > target {
                return self.publish_at_target(client, &head, head.timestamp()).await;
            }
            self.step(client, next, target, &head).await?;
        }
    }

    /// Handles a client whose head is below the cursor: tries another client, or waits if alone, as for one
    /// that stands still.
    fn handle_lagging_client(&self, client: &Client, head: u64, read: u64) -> Result<bool> {
        let problem = Problem::ClientBehind { url: client.name.to_string(), head, read };
        if self.clients.count() > 1 {
            return Err(FollowError::Client(problem));
        }
        self.report(problem);
        Ok(true)
    }

    /// Applies the next block range while prefetching and verifying the one after, so that CPUs do not wait
    /// for network or disk in a long sync.
    async fn step(&mut self, client: &Client, from: u64, target: u64, head: &Header) -> Result<()> {
        if !self.live && from.saturating_add(WINDOW) <= target {
            self.report(Problem::Syncing);
        }
        let rules = Arc::clone(&self.setup.rules);
        let threads = self.setup.threads;
        let cursor = self.cursor();
        let nonces = self.keeper.as_ref().ok_or(FollowError::Fatal(RegistryError::Worker))?.next_nonces();
        let unproven = self.last_deferred_block(target);
        let is_at_head = self.live && target.saturating_sub(from) < crowded::BEHIND;
        let busy = if is_at_head { self.busy } else { Duration::ZERO };
        let read = async |after: Option<BlockRef>, from: u64, nonces: NextNonces| {
            let range = fetch::range(client, &rules, after, from..=target, unproven, head).await?;
            crowded::delay_if_crowded(&range, head, busy).await;
            Ok(verify(range, nonces, threads).await)
        };
        let found = match self.ahead.take().filter(|ahead| Some(ahead.after) == cursor) {
            Some(ahead) => ahead.found,
            None => read(cursor, from, nonces.clone()).await,
        };
        match found {
            Ok(Some(VerifiedRange { range, verdicts })) => {
                self.backoff.reset();
                let after = range.end;
                let next = after.number.saturating_add(1);
                let nonces = nonces.after(&range);
                let ahead = async {
                    let found =
                        if next > target { return None } else { read(Some(after), next, nonces).await };
                    Some(Prefetched { after, found })
                };
                let (applied, ahead) = tokio::join!(self.apply(client, range, verdicts), ahead);
                self.ahead = ahead;
                applied
            }
            Ok(None) => Err(FollowError::Fatal(RegistryError::Worker)),
            Err(ReadError::Reorganised) => self.reorganise(client).await,
            Err(ReadError::Pruned(_)) if self.checkpoints.has_source() => {
                self.take_checkpoint(client, cursor.map(|cursor| cursor.number)).await
            }
            Err(error) => Err(read_error(client, &error)),
        }
    }

    /// In a long initial sync, the last block whose verification is deferred, so that duties start sooner.
    fn last_deferred_block(&self, target: u64) -> Option<u64> {
        // After a checkpoint, a resync may never happen.
        let is_first = self
            .keeper
            .as_ref()
            .is_some_and(|keeper| keeper.is_first_reading() && !keeper.is_from_checkpoint());
        target.checked_sub(self.timing.proven_first).filter(|_| is_first)
    }

    async fn apply(&mut self, client: &Client, range: Range, verdicts: Verdicts) -> Result<()> {
        self.count_holes(u64::try_from(range.holes).unwrap_or(u64::MAX));
        let report = self.with_keeper(move |keeper| keeper.apply_verified(&range, &verdicts)).await?;
        self.record_report(&report);
        self.record_success(client);
        for exit in report.exits {
            // Nobody may be listening.
            let _unheard = self.senders.exits.send(exit);
        }
        // Skip changes made while offline: other operators have registered those without us.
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

    fn record_report(&mut self, report: &Report) {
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
            // Once synced, block and digest change together, on reaching the target.
            if !live {
                (status.block, status.digest) = (cursor, None);
            }
        });
    }

    /// Returns the cursor block's time in Unix seconds; `None` if that block is no longer in the chain of
    /// `head`.
    async fn cursor_time(&mut self, client: &Client, cursor: BlockRef, head: &Header) -> Result<Option<u64>> {
        if let Some((known_head, known_cursor, time)) = self.confirmed
            && (known_head.hash, known_cursor) == (head.hash, cursor)
        {
            return Ok(Some(time));
        }
        let header = match cursor.number == head.number() {
            true => head.clone(),
            false => client
                .existing_header(cursor.number)
                .await
                .map_err(|error| connection_error(client, &error))?,
        };
        let time = (header.hash == cursor.hash).then(|| header.timestamp());
        self.confirmed = time.map(|time| (head.block(), cursor, time));
        Ok(time)
    }

    /// Publishes the state on reaching the target. `time` is the cursor's. Returns whether the client has
    /// stalled.
    async fn publish_at_target(&mut self, client: &Client, head: &Header, time: u64) -> Result<bool> {
        // A client that stands still on our branch does not show that the chain is still there.
        if !self.is_late(head) {
            self.record_same_chain();
        }
        // Publish the state even if verification fails, or it would become too old to sign with.
        let proven = self.prove(client, head).await;
        self.follow_tuples(time).await?;
        let proven = proven.and(self.seek_proofs(time).await);
        let publish = self.unpublished || !self.live;
        let left_over = (!self.live && !self.needs_resync()).then(|| self.setup.dir.clone());
        let (set, moves, block, digest) = self
            .with_keeper(move |keeper| {
                keeper.finish_sync()?;
                if let Some(dir) = left_over {
                    Resync::discard(&dir);
                }
                let set = publish.then(|| Arc::new(keeper.set()));
                let moves = publish.then(|| Arc::new(keeper.activity().moves()));
                Ok((set, moves, keeper.cursor(), keeper.digest()))
            })
            .await?;
        self.publish_activity();
        // Publish before the set, so no validator appears without its move.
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
            tracing::info!(?block, "contract history synced");
            self.live = true;
        }
        let problem = staleness(client, head, self.timing.stale_after);
        let problem = problem.or_else(|| self.is_from_snapshot().then_some(Problem::FromSnapshot));
        let recipients = Arc::new(self.keeper.as_ref().map(Keeper::recipients).unwrap_or_default());
        self.senders.status.send_if_modified(|status| {
            let before = status.clone();
            (status.block, status.digest, status.problem) = (block, digest, problem);
            status.block_time = Some(time);
            status.recipients = recipients;
            *status != before
        });
        self.compare_heads(client, head).await?;
        self.follow_finality(client).await?;
        self.offer_checkpoints(client).await;
        proven.map(|()| staleness(client, head, self.timing.leave_after).is_some())
    }

    /// See [`Keeper::follow_tuples`].
    async fn follow_tuples(&mut self, time: u64) -> Result<()> {
        if self.keeper.as_ref().is_some_and(Keeper::has_unread_tuples) {
            let report = self.with_keeper(move |keeper| keeper.follow_tuples(time)).await?;
            self.record_report(&report);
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

    /// Handles a database or vault failure: reopens a failed database; anything else is retried.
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
                    // The checkpoint server shares this archive.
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

    /// Runs `work` on the keeper in a blocking thread.
    async fn with_keeper<R: Send + 'static>(
        &mut self,
        work: impl FnOnce(&mut Keeper) -> Result<R, KeeperError> + Send + 'static,
    ) -> Result<R> {
        let mut keeper = self.keeper.take().ok_or(FollowError::Fatal(RegistryError::Worker))?;
        let done = tokio::task::spawn_blocking(move || {
            let answer = work(&mut keeper);
            (keeper, answer)
        });
        let (keeper, answer) = done.await.map_err(|_| FollowError::Fatal(RegistryError::Worker))?;
        self.keeper = Some(keeper);
        Ok(answer?)
    }

    /// Whether the state is still a snapshot's.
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

/// Whether a read that aims at block `kept` finishes before it turns to `newest`. A target that moved with
/// every block would never be reached through a client that needs more than a slot for a round of requests.
fn keeps_target(kept: u64, newest: u64) -> bool {
    newest.checked_sub(kept).is_some_and(|lag| lag <= MAX_TARGET_LAG)
}

/// Verifies signatures on threads; `None` on a panic.
async fn verify(range: Range, nonces: NextNonces, threads: usize) -> Option<VerifiedRange> {
    let work = move || VerifiedRange { verdicts: Verdicts::verify(nonces, &range.blocks, threads), range };
    tokio::task::spawn_blocking(work).await.ok()
}

/// Reports a problem if the client's head is older than `limit`.
fn staleness(client: &Client, head: &Header, limit: Duration) -> Option<Problem> {
    let age_seconds = unix_seconds().saturating_sub(head.timestamp());
    let is_stale = age_seconds > limit.as_secs();
    is_stale.then(|| Problem::HeadStale { url: client.name.to_string(), age_seconds })
}

fn unreachable_problem(url: &str, error: &CallError) -> Problem {
    Problem::Unreachable { url: url.to_owned(), reason: error.to_string() }
}

fn connection_error(client: &Client, error: &CallError) -> FollowError {
    FollowError::Client(unreachable_problem(&client.name, error))
}

/// Classifies an error in reading from an execution client.
fn read_error(client: &Client, error: &ReadError) -> FollowError {
    let url = client.name.to_string();
    match error {
        ReadError::Pruned(_) => {
            let reason = format!(
                "{error}: set `execution.history_urls` or `checkpoint.sources`, or use a client that keeps old receipts (`capstan doctor` lists the flags)"
            );
            FollowError::Client(Problem::NotUsable { url, reason })
        }
        ReadError::Call(error) if !matches!(error, CallError::Contradiction(_)) => {
            connection_error(client, error)
        }
        ReadError::Call(_) | ReadError::Reorganised | ReadError::Inconsistent(_) => {
            FollowError::Client(Problem::Inconsistent { url, reason: error.to_string() })
        }
    }
}
