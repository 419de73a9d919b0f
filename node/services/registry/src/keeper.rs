//! Applies blocks, synchronously: rows and cursor change in one commit, shares are armed before it and
//! disarmed after it.
//!
//! A range of blocks is applied in this order, so that any failure can be retried:
//!
//! 1. apply the events to the state in memory, keeping every change;
//! 2. leave out shares that belong to another validator, arm those that became ours, cancel the exits of
//!    removed validators, and store requested exits (durably in the signing history, idempotent);
//! 3. commit rows, cursor, undo rows and the state of the signing history, as one batch;
//! 4. disarm the shares that are no longer ours.
//!
//! A failure in 2 or 3 reverts the changes in memory, and disarms the shares armed for them. A failure in 4
//! is retried with the next range: the published set no longer lists the validator, so nothing requests its
//! signature.
//!
//! When a validator is registered again with other shares, both are armed between 2 and 4. The new share
//! waits like that of any other committee ([`ShareToArm::since`]), so it signs nothing until the old one has
//! stopped.

pub(crate) mod archiving;
pub(crate) mod book;
pub(crate) mod candidate;
mod change_over;
mod commit;
pub(crate) mod counts;
pub(crate) mod fetch;
mod from_checkpoint;
mod other_rules;
mod own_shares;
pub(crate) mod proofs;
mod range;
mod recipients;
mod threads;
mod tuples;
mod work;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;

use checkpoint::Archive;
use contracts_abi::RegistryEvent;
use execution::BlockRef;
use store::{Batch, RegistryDb};
use types::rules::{LayoutSchedule, NetworkRules};
use types::{PublicKeyBytes, Root};

use self::threads::on_threads;
use self::work::PendingCommit;
use crate::error::RegistryError;
use crate::keeper::proofs::{NextNonces, SignatureCache, Verdicts};
use crate::state::apply::{EventContext, Malformed, Outcome, apply};
use crate::state::digest::RowsDigest;
use crate::state::faults;
use crate::state::ports::{Armer, ShareKey, ShareOpener, SharePlace, ShareToArm};
use crate::state::set::{ExitRequest, RecipientChange, ValidatorSet, places};
use crate::state::shares::Shares;
use crate::state::{Change, State};
use crate::storage::activity::{Action, Activity, Entry};
use crate::storage::basis::CheckpointRecord;
use crate::storage::binding;
use crate::storage::db::{self, LogPlace, UndoBlock};
use crate::storage::firsts::FirstValidators;
use crate::storage::origin::{self, Milestone, Origin};
use crate::storage::reading::Reading;

pub(crate) use change_over::{Difference, ResyncedState};
pub(crate) use from_checkpoint::Confirmed;
pub(crate) use range::{EventAt, EventBlock, KeeperError, Range, Report};

/// A result whose error is a [`KeeperError`], unless another is named.
type Result<T, E = KeeperError> = std::result::Result<T, E>;

/// Number of blocks below the cursor that can be undone; a deeper reorg rebuilds the state.
pub const UNDO_BLOCKS: u64 = 256;
/// How many skipped events are stored with their reason; the oldest go first.
pub(crate) const SKIPPED_KEPT: usize = 4096;

/// Everything needed to build a keeper, or to rebuild it after a database failure.
#[derive(Clone)]
pub(crate) struct KeeperSetup {
    pub dir: PathBuf,
    pub rules: Arc<NetworkRules>,
    pub own_text: Arc<[u8]>,
    pub decryptor: Arc<dyn ShareOpener>,
    pub armer: Arc<dyn Armer>,
    /// Threads that verify the signatures of a range.
    pub threads: usize,
    /// A block whose digest is recorded when a range ends with it.
    pub milestone: Option<u64>,
    /// Whether this keeper resyncs the whole history to audit a checkpoint.
    pub is_audit: bool,
}

pub(crate) struct Keeper {
    setup: KeeperSetup,
    db: RegistryDb,
    state: State,
    cursor: Option<BlockRef>,
    undo: BTreeMap<u64, Root>,
    skipped: VecDeque<LogPlace>,
    activity: Activity,
    reading: Reading,
    shares: Shares,
    rows_digest: Option<RowsDigest>,
    /// Whether this is the initial sync, in which owners' requests are outdated.
    first_reading: bool,
    /// All blocks up to the cursor are verified by headers.
    proven: bool,
    /// Our operator was removed once.
    was_removed: bool,
    /// See [`Self::doubts_registration`].
    skipped_own_registration: bool,
    /// The restored snapshot, if any.
    origin: Option<Origin>,
    milestone: Option<Milestone>,
    /// The last loaded checkpoint, if any.
    taken: Option<CheckpointRecord>,
    /// Only set for audits.
    firsts: Option<FirstValidators>,
    /// The source of our checkpoints.
    pub(crate) archive: Archive,
    /// The state's checkpoint when it was last compared with the archive's tuples.
    tuples_followed: Option<tuples::CheckpointVersion>,
    /// Shared with a resync.
    pub(crate) verdicts: Arc<SignatureCache>,
}

impl Keeper {
    /// Opens the database, checks its network and operator, and arms known shares.
    pub(crate) fn open(setup: &KeeperSetup) -> Result<Self, RegistryError> {
        let db = RegistryDb::open(&setup.dir)?;
        binding::check(&db, &setup.rules, &setup.own_text)?;
        let cursor = db::load_cursor(&db)?;
        let activity = Activity::load(&db, cursor)?;
        let mut reading = Reading::load(&db, cursor, &activity)?;
        // Without the time of the fork the state can be inspected, but the follower reads nothing.
        if let Ok(layouts) = setup.rules.layouts() {
            reading.adopt(layouts.proofs_from, cursor);
        }
        let mut keeper = Self {
            setup: setup.clone(),
            state: db::load_state(&db)?,
            cursor,
            activity,
            reading,
            undo: db::load_undo_index(&db)?,
            skipped: db::load_skipped(&db)?.into(),
            shares: Shares::new(Arc::clone(&setup.armer)),
            rows_digest: None,
            verdicts: Arc::default(),
            first_reading: db::load_first_reading(&db)?,
            proven: db::load_proven(&db)?,
            was_removed: binding::was_removed(&db)?,
            skipped_own_registration: binding::skipped_own_registration(&db)?,
            origin: origin::load_origin(&db)?,
            milestone: origin::load_milestone(&db)?,
            taken: CheckpointRecord::load(&db)?,
            firsts: if setup.is_audit { FirstValidators::load(&db, cursor.is_some())? } else { None },
            archive: Archive::open(&setup.dir, &setup.rules),
            tuples_followed: None,
            db,
        };
        if keeper.cursor.is_none() {
            (keeper.first_reading, keeper.proven) = (true, true);
        }
        keeper.recompute_share_faults();
        keeper.resume()?;
        Ok(keeper)
    }

    /// Arms all shares that we had duties for before this process began.
    fn resume(&mut self) -> Result<(), RegistryError> {
        let ours = self.places();
        if ours.is_empty() {
            return Ok(());
        }
        binding::check_history(&self.db, self.setup.armer.history_version())?;
        let ours: Vec<_> = ours.into_iter().collect();
        let open = |place: &SharePlace| {
            Some(ShareToArm { place: *place, secret: self.open_share(place)?, since: None })
        };
        let opened = on_threads(&ours, self.setup.threads, |part| part.iter().map(open).collect());
        let shares = opened.into_iter().collect::<Option<Vec<_>>>().ok_or(RegistryError::OperatorKey)?;
        self.shares.resume(shares).map_err(RegistryError::Arm)
    }

    /// Closes the database, and returns the shares that are still armed.
    pub(crate) fn close(self) -> BTreeSet<SharePlace> {
        self.shares.into_armed()
    }

    /// Reopens the database after a failure. The failed commit may be on disk anyway, so a share that the
    /// vault still holds may no longer be ours.
    pub(crate) fn reopen(setup: &KeeperSetup, armed: BTreeSet<SharePlace>) -> Result<Self, RegistryError> {
        let mut keeper = Self::open(setup)?;
        keeper.shares.take_over(armed);
        Ok(keeper)
    }

    /// Makes every later commit fail.
    #[cfg(test)]
    pub(crate) fn break_disk(&mut self) {
        self.db.break_disk().unwrap();
    }

    pub(crate) const fn cursor(&self) -> Option<BlockRef> {
        self.cursor
    }

    /// Whether all blocks up to the cursor were verified against their headers. Not so for a registry of an
    /// older version, or just after a long initial sync.
    pub(crate) const fn is_proven(&self) -> bool {
        self.proven
    }

    /// Whether a registration that names our operator was skipped for its nonce or an unknown operator, while
    /// the history relies on a client's log index. One missing log can cause that for all later
    /// registrations.
    pub(crate) fn doubts_registration(&self) -> bool {
        self.skipped_own_registration && !self.proven && !self.is_from_checkpoint()
    }

    /// Whether this is the initial sync, before any duties.
    pub(crate) const fn is_first_reading(&self) -> bool {
        self.first_reading
    }

    /// The snapshot restored from, if any.
    pub(crate) const fn origin(&self) -> Option<Origin> {
        self.origin
    }

    /// Whether the state comes from a snapshot that is not yet verified.
    pub(crate) fn is_from_snapshot(&self) -> bool {
        self.origin.is_some_and(|origin| origin.is_in_use()) && !self.is_from_checkpoint()
    }

    /// The shares that should be able to sign.
    pub(crate) const fn ours(&self) -> &BTreeSet<SharePlace> {
        self.shares.ours()
    }

    /// Shares that are no longer ours, but failed to be disarmed.
    pub(crate) fn not_disarmed(&self) -> impl Iterator<Item = &SharePlace> {
        self.shares.stale()
    }

    /// The newest events as of the cursor.
    pub(crate) const fn activity(&self) -> &Activity {
        &self.activity
    }

    /// The set as of the cursor.
    pub(crate) fn set(&self) -> ValidatorSet {
        let block = self.cursor.unwrap_or(BlockRef { number: 0, hash: Root::ZERO });
        let mut set = ValidatorSet::of(&self.state, block, &self.setup.own_text);
        // Shares without our operator are left over from an unrecorded removal.
        set.was_removed = set.own_operator.is_none() && (self.was_removed || !self.state.shares.is_empty());
        set.unconfirmed = self.taken.as_ref().map(|taken| taken.odd.clone()).unwrap_or_default();
        self.hold_disputed(&mut set);
        self.hold_back(&mut set);
        set
    }

    fn recompute_share_faults(&mut self) {
        let own = self.state.operator_with(&self.setup.own_text);
        let must_combine = self.is_from_checkpoint();
        faults::recompute(&mut self.state, own, &*self.setup.decryptor, must_combine);
    }

    /// The digest at the cursor.
    pub(crate) fn digest(&mut self) -> Option<Root> {
        let cursor = self.cursor?;
        let rows = self.rows_digest.get_or_insert_with(|| RowsDigest::of(&self.state));
        Some(rows.at(cursor.number))
    }

    /// The possible rollback targets, newest first.
    pub(crate) fn known_blocks(&self) -> Vec<BlockRef> {
        self.undo.iter().rev().map(|(number, hash)| BlockRef { number: *number, hash: *hash }).collect()
    }

    /// The nonces of the registrations after the cursor.
    pub(crate) fn next_nonces(&self) -> NextNonces {
        NextNonces::of(&self.state, self.layouts(), &self.verdicts)
    }

    fn layouts(&self) -> LayoutSchedule {
        LayoutSchedule { deployment: self.setup.rules.deployment(), proofs_from: self.reading.proofs_from }
    }

    fn seconds_of(&self, epochs: u64) -> u64 {
        let rules = &self.setup.rules;
        rules.seconds_per_slot.saturating_mul(rules.slots_per_epoch()).saturating_mul(epochs)
    }

    /// Applies blocks after the cursor.
    pub(crate) fn apply(&mut self, range: &Range) -> Result<Report> {
        let verdicts = Verdicts::verify(self.next_nonces(), &range.blocks, self.setup.threads);
        self.apply_verified(range, &verdicts)
    }

    /// Applies blocks after the cursor whose signatures were verified before.
    pub(crate) fn apply_verified(&mut self, range: &Range, verdicts: &Verdicts) -> Result<Report> {
        if let Some(cursor) = self.cursor.filter(|cursor| range.end.number <= cursor.number) {
            return Err(KeeperError::NotAfter { end: range.end.number, cursor: cursor.number });
        }
        let may_lack_events = !range.is_proven || self.is_from_snapshot();
        let newest_time = self.reading.newest_time.max(Some(range.end_time));
        let reading = Some(Reading { newest_time, ..self.reading.clone() });
        let mut work = PendingCommit { may_lack_events, reading, ..PendingCommit::default() };
        self.recompute_share_faults();
        let applied = range.blocks.iter().try_for_each(|block| self.apply_block(block, verdicts, &mut work));
        let was_proven = self.proven;
        self.proven &= range.is_proven;
        let answer = applied.and_then(|()| self.commit(&mut work, range.end));
        if let Err(error) = answer {
            self.proven = was_proven;
            self.revert_changes(work.changes);
            return Err(error);
        }
        Ok(work.report)
    }

    fn apply_block(
        &mut self,
        block: &EventBlock,
        verdicts: &Verdicts,
        work: &mut PendingCommit,
    ) -> Result<()> {
        let (first, number, mut position) = (work.changes.len(), block.block.number, 0);
        for at in &block.events {
            let own_text = Arc::clone(&self.setup.own_text);
            let own_text = (!self.is_from_snapshot()).then_some(&*own_text);
            let judge = EventContext {
                own_text,
                decryptor: &*self.setup.decryptor,
                layout: self.layouts().at(block.timestamp),
                verify: &|registration| verdicts.of(registration),
            };
            let applied = at.event.as_ref().map(|event| apply(&self.state, event, &judge));
            let outcome =
                applied.as_ref().map_or(Outcome::Skipped(Malformed::Undecodable), |done| done.outcome);
            let mut action = None;
            if let Some((done, event)) = applied.zip(at.event.as_ref()) {
                action =
                    Action::of(event, &done).or_else(|| tuples::unannounced_action(event, outcome, block));
                if !work.may_lack_events {
                    let facts = archiving::facts(&self.state, event, &done.changes, number, &mut position);
                    work.facts.extend(facts.into_iter().map(|fact| (number, fact)));
                }
                self.notice_rival(event, outcome, block, work);
                self.notice_replaced(&done.changes, block, work);
                self.notice_recipient(event, work);
                work.record_changes(&done.changes, done.secret.map_err(KeeperError::Arm)?, block.timestamp);
                work.notice_removal(&done.changes, &self.setup.own_text);
                done.changes.iter().for_each(|change| self.state.apply_change(change));
                work.changes.extend(done.changes);
            }
            if let Some(action) = action {
                let entry = Entry { block_hash: block.block.hash, time: block.timestamp, action };
                work.entries.push((LogPlace { block: number, index: at.index }, Arc::new(entry)));
            }
            self.record_outcome(outcome, block, at, work);
        }
        work.unknown = block.unknown.map(|topic| (topic, number)).or(work.unknown);
        let rows = db::undo_rows(work.changes.get(first..).unwrap_or_default());
        work.undo.insert(block.block.number, UndoBlock { hash: block.block.hash, rows });
        Ok(())
    }

    fn record_outcome(&self, outcome: Outcome, block: &EventBlock, at: &EventAt, work: &mut PendingCommit) {
        let count = work.report.tally.entry((at.topic, matches!(outcome, Outcome::Skipped(_)))).or_default();
        *count = count.saturating_add(1);
        match outcome {
            Outcome::Skipped(reason) => {
                let number = block.block.number;
                tracing::warn!(block = number, log = at.index, %reason, "a registry event was skipped");
                if reason == Malformed::OwnShare {
                    self.log_unusable_share(at);
                }
                if let (Malformed::Signature | Malformed::CommitteeUnknown, Some((_, operators, _))) =
                    (reason, at.event.as_ref().and_then(RegistryEvent::cluster))
                {
                    let own = self.state.operator_with(&self.setup.own_text);
                    work.skipped_own_registration |= own.is_some_and(|own| operators.contains(&own.get()));
                }
                work.skipped.push((LogPlace { block: number, index: at.index }, reason, at.topic));
                work.report.skipped = work.report.skipped.saturating_add(1);
            }
            Outcome::Exit { .. } if self.is_past(block) => {}
            Outcome::Exit { validator } => {
                let own = self.state.shares.get(&validator).is_some_and(|share| share.usable);
                let request = ExitRequest { validator, own, block: block.block, timestamp: block.timestamp };
                work.report.exits.push(request);
            }
            Outcome::Applied => work.report.recipients.extend(self.recipient_change(block, at)),
            Outcome::Unchanged | Outcome::Ignored => {}
        }
    }

    /// Logs a validator that was registered with a share which we cannot use.
    fn log_unusable_share(&self, at: &EventAt) {
        let Some(RegistryEvent::ValidatorAdded { public_key, .. }) = &at.event else { return };
        let Ok(validator) = PublicKeyBytes::try_from(public_key.as_slice()) else { return };
        let Some(why) = self.state.shares.get(&validator).and_then(|row| row.fault) else { return };
        tracing::warn!(
            name: common::NEVER_FOLDED, %validator, %why,
            "this operator's share of the validator cannot be used: the owner must remove the validator and register it again with new key shares"
        );
    }

    /// Whether a block's requests are outdated: during the initial sync, or if the block has no timestamp.
    const fn is_past(&self, block: &EventBlock) -> bool {
        self.first_reading || block.timestamp == 0
    }

    /// The fee recipient change for our validators in an event, unless outdated.
    fn recipient_change(&self, block: &EventBlock, at: &EventAt) -> Option<RecipientChange> {
        let Some(RegistryEvent::FeeRecipientAddressUpdated { owner, .. }) = at.event else { return None };
        let is_of_owner =
            |validator| self.state.validators.get(validator).is_some_and(|row| row.owner == owner);
        let mut usable = self.state.shares.iter().filter(|(_, share)| share.usable);
        let is_told = !self.is_past(block) && usable.any(|(validator, _)| is_of_owner(validator));
        is_told.then_some(RecipientChange { owner, block: block.block, timestamp: block.timestamp })
    }

    /// Rolls back to `ancestor`, undoing the changes of all later blocks.
    pub(crate) fn roll_back(&mut self, ancestor: BlockRef) -> Result<Report> {
        let mut work = PendingCommit::default();
        let later: Vec<u64> =
            self.undo.range(ancestor.number.saturating_add(1)..).map(|(at, _)| *at).collect();
        let gone = self.undo_blocks(&later, &mut work);
        let answer = gone.and_then(|()| {
            work.forgotten.extend(later);
            self.commit(&mut work, ancestor)
        });
        if let Err(error) = answer {
            self.revert_changes(work.changes);
            return Err(error);
        }
        self.recompute_share_faults();
        Ok(work.report)
    }

    fn undo_blocks(&mut self, numbers: &[u64], work: &mut PendingCommit) -> Result<()> {
        for number in numbers.iter().rev() {
            let block = db::load_undo(&self.db, *number)?;
            for row in block.rows.iter().rev() {
                let change = db::undo_change(&self.state, row)?;
                work.notice_removal(std::slice::from_ref(&change), &self.setup.own_text);
                self.state.apply_change(&change);
                work.changes.push(change);
            }
        }
        // If these blocks changed our operator, it was not yet removed before them.
        work.removal = work.removal.map(|_| false);
        Ok(())
    }

    /// Ends the initial sync.
    pub(crate) fn finish_sync(&mut self) -> Result<()> {
        if self.proven {
            self.verdicts.forget();
        }
        if self.first_reading {
            let mut batch = Batch::new();
            db::put_first_reading(&mut batch, false);
            self.db.commit(batch)?;
            self.first_reading = false;
        }
        Ok(())
    }

    fn revert_changes(&mut self, changes: Vec<Change>) {
        changes.into_iter().rev().for_each(|change| self.state.revert(change));
    }

    fn places(&self) -> BTreeSet<SharePlace> {
        places(&self.set()).collect()
    }

    fn open_share(&self, place: &SharePlace) -> Option<ShareKey> {
        let row = self.state.shares.get(&place.validator)?;
        self.setup.decryptor.reopen(&row.ciphertext, &place.share)
    }
}
