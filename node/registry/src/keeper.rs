//! Applies blocks, synchronously: rows and cursor change in one commit, shares are armed before it and disarmed after it.
//!
//! A range of blocks is applied in this order, so that whatever fails leaves something that can be tried again:
//!
//! 1. apply the events to the state in memory, keeping every change;
//! 2. leave out shares that belong to another validator, arm those that became ours, cancel the exits of validators that were removed, and write down those that were asked for (durable in the
//!    signing history, idempotent);
//! 3. commit rows, cursor, undo rows and the state of the signing history, as one batch;
//! 4. disarm the shares that are not ours any more.
//!
//! A failure in 2 or 3 takes the changes in memory back, and disarms what was armed for them. A failure in 4 is tried again with the next range: the
//! published set does not name the validator any more, so nothing asks for its signature.
//!
//! When a validator is registered again with other shares, both are armed between 2 and 4. The new one waits like that of any other committee
//! ([`ShareToArm::since`]), so it signs nothing before the old one is silent.

pub(crate) mod archiving;
pub(crate) mod book;
pub(crate) mod candidate;
mod change_over;
mod commit;
pub(crate) mod counts;
pub(crate) mod fetch;
mod from_checkpoint;
mod own_shares;
pub(crate) mod proofs;
mod range;
mod tuples;
mod work;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;

use checkpoint::Archive;
use contracts_abi::RegistryEvent;
use execution::BlockRef;
use store::{Batch, RegistryDb};
use types::rules::NetworkRules;
use types::{PublicKeyBytes, Root};

use self::work::Work;
use crate::error::RegistryError;
use crate::keeper::proofs::{NextNonces, OwnerNonces, Verdicts};
use crate::state::apply::{Judge, Malformed, Outcome, apply};
use crate::state::digest::RowsDigest;
use crate::state::faults;
use crate::state::ports::{Armer, ShareKey, ShareOpener, SharePlace, ShareToArm};
use crate::state::set::{ExitRequest, RecipientChange, ValidatorSet, places};
use crate::state::shares::Shares;
use crate::state::{Change, State};
use crate::storage::activity::{Action, Activity, Entry};
use crate::storage::basis::Taken;
use crate::storage::binding;
use crate::storage::db::{self, LogPlace, UndoBlock};
use crate::storage::firsts::Firsts;
use crate::storage::origin::{self, Milestone, Origin};

pub(crate) use change_over::{Difference, Other};
pub(crate) use from_checkpoint::Confirmed;
pub(crate) use range::{EventAt, EventBlock, KeeperError, Range, Report};

/// A result whose error is a [`KeeperError`], unless another is named.
type Result<T, E = KeeperError> = std::result::Result<T, E>;

/// Blocks below the cursor that can be taken back; a deeper reorganisation rebuilds the state.
pub const UNDO_BLOCKS: u64 = 256;
/// Skipped events that are kept with their reason; the oldest are forgotten first.
pub(crate) const SKIPPED_KEPT: usize = 4096;

/// Everything the keeper is built from; it is built anew after its database failed.
#[derive(Clone)]
pub(crate) struct KeeperSetup {
    pub folder: PathBuf,
    pub rules: Arc<NetworkRules>,
    pub own_text: Arc<[u8]>,
    pub decryptor: Arc<dyn ShareOpener>,
    pub armer: Arc<dyn Armer>,
    /// Threads that verify the signatures of a range.
    pub threads: usize,
    /// A block whose digest is remembered when a range ends with it.
    pub milestone: Option<u64>,
    /// It reads the whole history beside a registry that rests on a checkpoint.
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
    shares: Shares,
    rows_digest: Option<RowsDigest>,
    /// The chain is read for the first time: what owners asked for in it is not of the present.
    first_reading: bool,
    /// Every block up to the cursor was held against its header.
    proven: bool,
    /// Our operator was removed once.
    was_removed: bool,
    /// See [`Self::doubts_registration`].
    skipped_own_registration: bool,
    /// The snapshot that it began from.
    origin: Option<Origin>,
    milestone: Option<Milestone>,
    /// The checkpoint that it was last taken from.
    taken: Option<Taken>,
    /// Only an audit has them.
    firsts: Option<Firsts>,
    /// What checkpoints are written from.
    pub(crate) archive: Archive,
    /// What the state rested on when it was last held against the archive's tuples.
    tuples_followed: Option<tuples::Footing>,
    /// Shared with a second reading.
    pub(crate) verdicts: Arc<Verdicts>,
}

impl Keeper {
    /// Opens the database, checks what it is bound to, and arms the shares it knows.
    pub(crate) fn open(setup: &KeeperSetup) -> Result<Self, RegistryError> {
        let db = RegistryDb::open(&setup.folder)?;
        binding::check(&db, &setup.rules, &setup.own_text)?;
        let cursor = db::load_cursor(&db)?;
        let mut keeper = Self {
            setup: setup.clone(),
            state: db::load_state(&db)?,
            cursor,
            activity: Activity::load(&db, cursor)?,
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
            taken: Taken::load(&db)?,
            firsts: if setup.is_audit { Firsts::load(&db, cursor.is_some())? } else { None },
            archive: Archive::open(&setup.folder, &setup.rules),
            tuples_followed: None,
            db,
        };
        if keeper.cursor.is_none() {
            (keeper.first_reading, keeper.proven) = (true, true);
        }
        keeper.explain_shares();
        keeper.resume()?;
        Ok(keeper)
    }

    /// Arms everything we have duties for, as it was before this process began.
    fn resume(&mut self) -> Result<(), RegistryError> {
        let ours = self.places();
        if ours.is_empty() {
            return Ok(());
        }
        binding::check_history(&self.db, self.setup.armer.history_version())?;
        let open = |place: &SharePlace| {
            let secret = self.open_share(place).ok_or(RegistryError::OperatorKey)?;
            Ok(ShareToArm { place: *place, secret, since: None })
        };
        let shares = ours.iter().map(open).collect::<Result<Vec<_>, RegistryError>>()?;
        self.shares.resume(shares).map_err(RegistryError::Arm)
    }

    /// Closes the database, and tells which shares the vault still holds.
    pub(crate) fn close(self) -> BTreeSet<SharePlace> {
        self.shares.into_armed()
    }

    /// Opens the database anew after it failed. The commit that failed may be on disk all the same, so a share that the vault still holds may not be
    /// ours any more.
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

    /// Whether every block up to the cursor was held against its header: a registry of an older version was not, nor was one that has just begun on a long
    /// history.
    pub(crate) const fn is_proven(&self) -> bool {
        self.proven
    }

    /// Whether a registration that names our operator was skipped for its nonce or an unknown operator, while the history rests on a
    /// client's log index. One log that the index lacks can do that to all later registrations.
    pub(crate) fn doubts_registration(&self) -> bool {
        self.skipped_own_registration && !self.proven && !self.is_from_checkpoint()
    }

    /// Whether the chain is read for the first time: there were no duties yet.
    pub(crate) const fn is_first_reading(&self) -> bool {
        self.first_reading
    }

    /// The snapshot that it began from, if it did.
    pub(crate) const fn origin(&self) -> Option<Origin> {
        self.origin
    }

    /// Whether the state is that of a snapshot whose history is not read yet.
    pub(crate) fn is_from_snapshot(&self) -> bool {
        self.origin.is_some_and(|origin| origin.is_in_use()) && !self.is_from_checkpoint()
    }

    /// The shares that should be able to sign.
    pub(crate) const fn ours(&self) -> &BTreeSet<SharePlace> {
        self.shares.ours()
    }

    /// Shares that are ours no more, and could not be disarmed yet.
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
        // Shares without an operator of ours are left of a removal that nobody has noted.
        set.was_removed = set.own_operator.is_none() && (self.was_removed || !self.state.shares.is_empty());
        set.unconfirmed = self.taken.as_ref().map(|taken| taken.odd.clone()).unwrap_or_default();
        self.hold_back(&mut set);
        set
    }

    fn explain_shares(&mut self) {
        let own = self.state.operator_with(&self.setup.own_text);
        let must_combine = self.is_from_checkpoint();
        faults::explain(&mut self.state, own, &*self.setup.decryptor, must_combine);
    }

    /// The digest at the cursor.
    pub(crate) fn digest(&mut self) -> Option<Root> {
        let cursor = self.cursor?;
        let rows = self.rows_digest.get_or_insert_with(|| RowsDigest::of(&self.state));
        Some(rows.at(cursor.number))
    }

    /// Blocks that can be taken back to, newest first.
    pub(crate) fn known_blocks(&self) -> Vec<BlockRef> {
        self.undo.iter().rev().map(|(number, hash)| BlockRef { number: *number, hash: *hash }).collect()
    }

    /// The nonces of the registrations after the cursor.
    pub(crate) fn next_nonces(&self) -> NextNonces {
        NextNonces::of(&self.state, &self.verdicts)
    }

    /// Applies blocks after the cursor.
    pub(crate) fn apply(&mut self, range: &Range) -> Result<Report> {
        let nonces = OwnerNonces::verify(self.next_nonces(), range, self.setup.threads);
        self.apply_verified(range, &nonces)
    }

    /// Applies blocks after the cursor whose signatures were verified before.
    pub(crate) fn apply_verified(&mut self, range: &Range, nonces: &OwnerNonces) -> Result<Report> {
        if let Some(cursor) = self.cursor.filter(|cursor| range.end.number <= cursor.number) {
            return Err(KeeperError::NotAfter { end: range.end.number, cursor: cursor.number });
        }
        let may_lack_events = !range.is_proven || self.is_from_snapshot();
        let mut work = Work { may_lack_events, ..Work::default() };
        self.explain_shares();
        let applied = range.blocks.iter().try_for_each(|block| self.apply_block(block, nonces, &mut work));
        let was_proven = self.proven;
        self.proven &= range.is_proven;
        let answer = applied.and_then(|()| self.commit(&mut work, range.end));
        if let Err(error) = answer {
            self.proven = was_proven;
            self.take_back(work.changes);
            return Err(error);
        }
        Ok(work.report)
    }

    fn apply_block(&mut self, block: &EventBlock, nonces: &OwnerNonces, work: &mut Work) -> Result<()> {
        let (first, number, mut position) = (work.changes.len(), block.block.number, 0);
        for at in &block.events {
            let own_text = Arc::clone(&self.setup.own_text);
            let owner_nonce =
                |key: &_, signature: &_, owner: &_, nonce| nonces.holds(key, signature, owner, nonce);
            let own_text = (!self.is_from_snapshot()).then_some(&*own_text);
            let judge = Judge { own_text, decryptor: &*self.setup.decryptor, owner_nonce: &owner_nonce };
            let applied = at.event.as_ref().map(|event| apply(&self.state, event, &judge));
            let outcome =
                applied.as_ref().map_or(Outcome::Skipped(Malformed::Undecodable), |done| done.outcome);
            if let Some((done, event)) = applied.zip(at.event.as_ref()) {
                if !work.may_lack_events {
                    let facts = archiving::facts(&self.state, event, &done.changes, number, &mut position);
                    work.facts.extend(facts.into_iter().map(|fact| (number, fact)));
                }
                self.notice_rival(event, outcome, block, work);
                self.notice_recipient(event, work);
                work.notice(&done.changes, done.secret.map_err(KeeperError::Arm)?, block.timestamp);
                work.notice_removal(&done.changes, &self.setup.own_text);
                done.changes.iter().for_each(|change| self.state.absorb(change));
                work.changes.extend(done.changes);
            }
            self.note(outcome, block, at, work);
        }
        let rows = db::undo_rows(work.changes.get(first..).unwrap_or_default());
        work.undo.insert(block.block.number, UndoBlock { hash: block.block.hash, rows });
        Ok(())
    }

    fn note(&self, outcome: Outcome, block: &EventBlock, at: &EventAt, work: &mut Work) {
        let count = work.report.tally.entry((at.topic, matches!(outcome, Outcome::Skipped(_)))).or_default();
        *count = count.saturating_add(1);
        let action = at.event.as_ref().and_then(|event| {
            Action::of(event, outcome).or_else(|| tuples::unannounced(event, outcome, block))
        });
        if let Some(action) = action {
            let entry = Entry { block_hash: block.block.hash, time: block.timestamp, action };
            work.entries.push((LogPlace { block: block.block.number, index: at.index }, Arc::new(entry)));
        }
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

    /// Names the validator that is registered with a share which we cannot use.
    fn log_unusable_share(&self, at: &EventAt) {
        let Some(RegistryEvent::ValidatorAdded { public_key, .. }) = &at.event else { return };
        let Ok(validator) = PublicKeyBytes::try_from(public_key.as_slice()) else { return };
        let Some(why) = self.state.shares.get(&validator).and_then(|row| row.fault) else { return };
        tracing::warn!(
            name: common::NEVER_FOLDED, %validator, %why,
            "this operator's share of the validator cannot be used: the owner must remove the validator and register it again with new key shares"
        );
    }

    /// In a chain that is read for the first time, what was asked for is long past; so is a block without a time.
    const fn is_past(&self, block: &EventBlock) -> bool {
        self.first_reading || block.timestamp == 0
    }

    /// What an event says of the fees of validators of ours, unless it is long past.
    fn recipient_change(&self, block: &EventBlock, at: &EventAt) -> Option<RecipientChange> {
        let Some(RegistryEvent::FeeRecipientAddressUpdated { owner, .. }) = at.event else { return None };
        let is_of_owner =
            |validator| self.state.validators.get(validator).is_some_and(|row| row.owner == owner);
        let mut usable = self.state.shares.iter().filter(|(_, share)| share.usable);
        let is_told = !self.is_past(block) && usable.any(|(validator, _)| is_of_owner(validator));
        is_told.then_some(RecipientChange { owner, block: block.block, timestamp: block.timestamp })
    }

    /// Goes back to a block that is kept, taking back what was changed after it.
    pub(crate) fn roll_back(&mut self, ancestor: BlockRef) -> Result<Report> {
        let mut work = Work::default();
        let later: Vec<u64> =
            self.undo.range(ancestor.number.saturating_add(1)..).map(|(at, _)| *at).collect();
        let gone = self.undo_blocks(&later, &mut work);
        let answer = gone.and_then(|()| {
            work.forgotten.extend(later);
            self.commit(&mut work, ancestor)
        });
        if let Err(error) = answer {
            self.take_back(work.changes);
            return Err(error);
        }
        self.explain_shares();
        Ok(work.report)
    }

    fn undo_blocks(&mut self, numbers: &[u64], work: &mut Work) -> Result<()> {
        for number in numbers.iter().rev() {
            let block = db::load_undo(&self.db, *number)?;
            for row in block.rows.iter().rev() {
                let change = db::undoing(&self.state, row)?;
                work.notice_removal(std::slice::from_ref(&change), &self.setup.own_text);
                self.state.absorb(&change);
                work.changes.push(change);
            }
        }
        // Whatever became of our operator in these blocks, it was not removed before them.
        work.removal = work.removal.map(|_| false);
        Ok(())
    }

    /// The newest block is reached.
    pub(crate) fn arrive(&mut self) -> Result<()> {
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

    fn take_back(&mut self, changes: Vec<Change>) {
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
