//! Reads again, beside the duties, what was read under other rules (`node/decisions/0168`).
//!
//! Two quick steps put nearly all of it right, and need no old logs: the blocks since the disputed time of
//! the fork are fetched, and the stored share keys are checked. A resync follows if either has found
//! anything.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Instant;

use checkpoint::{Archive, Row, Standing};
use common::Backoff;
use execution::reading::{self, ReadError};
use execution::{BlockRef, Client};
use tokio::task::{JoinSet, spawn_blocking};
use types::rules::NetworkRules;
use types::{OperatorId, PublicKeyBytes};

use super::handle::Timing;
use super::{Follower, Result};
use crate::keeper::{EventBlock, Keeper, fetch};
use crate::state::rows::{Member, ValidatorRow};
use crate::state::share_keys;

/// Validators whose share keys are checked at a time: a stop waits for so many.
const KEYS_AT_ONCE: usize = 1024;
/// Most events that are held in memory. If the disputed blocks have more, only a resync reads them again.
const MAX_EVENTS: usize = 100_000;
/// Maximum pause between attempts, as a multiple of the maximum reconnect backoff.
const LONGEST_PAUSE: u32 = 32;

/// The background tasks; they end when this is dropped.
pub(super) struct Rereading {
    blocks: JoinSet<Result<Window, WindowError>>,
    pauses: Backoff,
    /// When the blocks are tried again, if they have failed.
    retry_at: Option<Instant>,
    keys: JoinSet<Option<KeyCheck>>,
}

impl Rereading {
    pub(super) fn new(timing: &Timing) -> Self {
        let pauses = Backoff::new(timing.backoff_least, timing.backoff_most.saturating_mul(LONGEST_PAUSE));
        Self { blocks: JoinSet::new(), pauses, retry_at: None, keys: JoinSet::new() }
    }

    pub(super) fn is_running(&self) -> bool {
        !self.blocks.is_empty() || !self.keys.is_empty()
    }

    /// Whether the disputed blocks could not be read.
    pub(super) const fn has_failed(&self) -> bool {
        self.retry_at.is_some()
    }
}

#[derive(Debug, thiserror::Error)]
enum WindowError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error("they have too many events, so the registry audit reads them")]
    TooLarge,
}

/// The blocks with events from a time on.
struct Window {
    blocks: Vec<EventBlock>,
    /// The last block that was looked at.
    end: BlockRef,
    /// Its time, in Unix seconds.
    time: u64,
}

impl Window {
    /// Reads the blocks from the Unix time `from` up to block `last`.
    async fn read(client: &Client, rules: &NetworkRules, from: u64, last: u64) -> Result<Self, WindowError> {
        let head = client.head().await.map_err(ReadError::from)?;
        let mut open = rules.deploy_block..last.saturating_add(1);
        let mut before = None;
        // Mostly the last block is before that time, and then all are.
        let mut middle = last;
        while !open.is_empty() {
            let header = reading::old_header(client, middle, &head).await.map_err(ReadError::from)?;
            if header.as_ref().is_some_and(|header| header.timestamp() >= from) {
                open.end = middle;
            } else {
                before = Some(header.ok_or(ReadError::Pruned(middle)));
                open.start = middle + 1;
            }
            middle = open.start.midpoint(open.end);
        }
        let mut window = match before.transpose()? {
            Some(header) => Self { blocks: Vec::new(), end: header.block(), time: header.timestamp() },
            None => {
                let range = fetch::range(client, rules, None, rules.deploy_block..=last, None, &head).await?;
                Self { blocks: range.blocks, end: range.end, time: range.end_time }
            }
        };
        window.extend(client, rules, last).await?;
        Ok(window)
    }

    async fn extend(&mut self, client: &Client, rules: &NetworkRules, last: u64) -> Result<(), WindowError> {
        while self.end.number < last {
            let head = client.head().await.map_err(ReadError::from)?;
            let range =
                fetch::range(client, rules, Some(self.end), self.end.number + 1..=last, None, &head).await?;
            self.blocks.extend(range.blocks);
            self.end = range.end;
            self.time = range.end_time;
            if self.blocks.iter().map(|block| block.events.len()).sum::<usize>() > MAX_EVENTS {
                return Err(WindowError::TooLarge);
            }
        }
        Ok(())
    }

    /// Adds the blocks that were applied meanwhile.
    async fn up_to(
        mut self,
        client: &Client,
        rules: &NetworkRules,
        cursor: BlockRef,
    ) -> Result<Self, WindowError> {
        self.extend(client, rules, cursor.number).await?;
        if self.end == cursor { Ok(self) } else { Err(ReadError::Reorganised.into()) }
    }
}

/// What the rules for share keys say about the stored validators.
struct KeyCheck {
    unsound: Vec<Arc<ValidatorRow>>,
    /// These rules would never have skipped a registration.
    is_exact: bool,
}

/// `history` is the archive with its last block, if it has every registration. `None` if a thread has died.
async fn check_keys(stored: Vec<Arc<ValidatorRow>>, history: Option<(Archive, u64)>) -> Option<KeyCheck> {
    let unsound = unsound_among(stored).await?;
    let mut is_exact = false;
    if let Some((archive, block)) = history.filter(|_| unsound.is_empty())
        && let Some(removed) =
            spawn_blocking(move || removed_unless_keys_recur(&archive, block)).await.ok()?
    {
        is_exact = unsound_among(removed).await?.is_empty();
    }
    Some(KeyCheck { unsound, is_exact })
}

async fn unsound_among(rows: Vec<Arc<ValidatorRow>>) -> Option<Vec<Arc<ValidatorRow>>> {
    let mut unsound = Vec::new();
    for part in rows.chunks(KEYS_AT_ONCE) {
        let owned = part.to_vec();
        let check = move || share_keys::interpolate(&owned.iter().map(Arc::as_ref).collect::<Vec<_>>());
        let are_sound = spawn_blocking(check).await.ok()?;
        unsound.extend(
            part.iter().zip(are_sound).filter(|(_, is_sound)| !is_sound).map(|(row, _)| Arc::clone(row)),
        );
    }
    Some(unsound)
}

/// The validators that were removed; `None` if an operator ever had one share key for two validators, or if
/// the archive cannot be read. Blocking.
fn removed_unless_keys_recur(archive: &Archive, block: u64) -> Option<Vec<Arc<ValidatorRow>>> {
    let mut removed = Vec::new();
    let mut recurs = false;
    // Rows are sorted by validator, so a number can stand for it. A false match of a key's end costs a
    // resync.
    let mut validator = (0_u32, PublicKeyBytes([0; 48]));
    let mut firsts = HashMap::new();
    let read = archive.each_row(block, |row| {
        let Row::Registration(row) = row else { return };
        if row.standing == Standing::Ignored {
            return;
        }
        validator = (validator.0 + u32::from(validator.1 != row.key), row.key);
        for (operator, PublicKeyBytes(share)) in row.members() {
            let first = firsts.entry((operator, share.last_chunk::<8>().copied())).or_insert(validator.0);
            recurs |= *first != validator.0;
        }
        if row.standing == Standing::Removed {
            let committee =
                row.members().map(|(id, share)| Member { operator: OperatorId(id), share }).collect();
            removed.push(Arc::new(ValidatorRow {
                key: row.key,
                owner: row.owner,
                committee,
                liquidated: false,
            }));
        }
    });
    (read.is_ok() && !recurs).then_some(removed)
}

impl Follower {
    /// At the head: starts the steps that are due, and applies those that have finished.
    pub(super) async fn read_again(&mut self, client: &Arc<Client>) -> Result<()> {
        // A snapshot is replaced as a whole.
        if self.live && !self.is_from_snapshot() {
            self.read_disputed_blocks(client).await?;
            self.check_stored_keys().await?;
            self.publish_rules();
        }
        Ok(())
    }

    async fn read_disputed_blocks(&mut self, client: &Arc<Client>) -> Result<()> {
        let disputed = self.keeper.as_ref().and_then(|keeper| keeper.reading().disputed);
        let Some((disputed, cursor)) = disputed.zip(self.cursor()) else { return Ok(()) };
        let rules = Arc::clone(&self.setup.rules);
        let Some(Ok(read)) = self.rereading.blocks.try_join_next() else {
            if self.rereading.blocks.is_empty()
                && self.rereading.retry_at.is_none_or(|at| at <= Instant::now())
            {
                let client = Arc::clone(client);
                let read = async move {
                    Box::pin(Window::read(&client, &rules, disputed.from, cursor.number)).await
                };
                self.rereading.blocks.spawn(read);
            }
            return Ok(());
        };
        self.rereading.retry_at = Some(Instant::now() + self.rereading.pauses.failed());
        match Box::pin(async { read?.up_to(client, &rules, cursor).await }).await {
            Ok(Window { blocks, time, .. }) => {
                let report = self.with_keeper(move |keeper| keeper.judge_again(&blocks, time)).await?;
                self.rereading.retry_at = None;
                self.record_report(&report);
            }
            Err(error) => tracing::warn!(
                %error,
                "cannot read the blocks since the fork Glamsterdam again: if this lasts, add a client with their logs to `execution.history_urls`"
            ),
        }
        Ok(())
    }

    async fn check_stored_keys(&mut self) -> Result<()> {
        let Some(keeper) = self.keeper.as_ref().filter(|keeper| !keeper.reading().has_checked_keys) else {
            return Ok(());
        };
        if let Some(Ok(Some(KeyCheck { unsound, is_exact }))) = self.rereading.keys.try_join_next() {
            if !unsound.is_empty() {
                tracing::warn!(
                    validators = unsound.len(),
                    "registry repaired: share keys do not interpolate, so nodes skip these registrations"
                );
            }
            let report = self.with_keeper(move |keeper| keeper.drop_unsound(&unsound, is_exact)).await?;
            self.record_report(&report);
        } else if self.rereading.keys.is_empty() {
            let stored = keeper.validators().values().cloned().collect();
            let last = keeper.cursor().filter(|_| keeper.is_proven());
            self.rereading
                .keys
                .spawn(check_keys(stored, last.map(|last| (keeper.archive.clone(), last.number))));
        }
        Ok(())
    }

    /// Whether only a resync can say what today's rules make of the history.
    pub(super) fn has_other_rules(&self) -> bool {
        self.keeper.as_ref().map(Keeper::reading).is_some_and(|reading| {
            (reading.has_checked_keys && !reading.is_exact)
                || (reading.disputed.is_some() && self.rereading.has_failed())
        })
    }

    pub(super) fn publish_rules(&self) {
        let is_disputed = self.keeper.as_ref().is_some_and(|keeper| keeper.reading().disputed.is_some());
        self.senders.completeness.send_if_modified(|known| {
            let before = *known;
            known.has_other_rules = self.has_other_rules();
            known.lacks_fork_blocks = is_disputed && self.rereading.has_failed();
            before != *known
        });
    }
}
