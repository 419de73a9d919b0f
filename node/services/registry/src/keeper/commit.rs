//! What must be done before blocks count as applied: shares armed, exits stored, rows and cursor committed.

use std::collections::BTreeSet;
use std::sync::Arc;

use checkpoint::Withheld;
use execution::BlockRef;
use store::{Batch, RegistryTable};
use types::PublicKeyBytes;

use super::work::{PendingCommit, activated_validators, lost_share};
use super::{Keeper, KeeperError, Result, SKIPPED_KEPT, UNDO_BLOCKS, archiving};
use crate::error::RegistryError;
use crate::state::digest::RowsDigest;
use crate::state::faults::ShareFault;
use crate::state::ports::{Arming, SharePlace, ShareToArm};
use crate::state::rows::ShareRow;
use crate::state::set::ExitRequest;
use crate::state::{Change, Changed};
use crate::storage::binding;
use crate::storage::db::{self, UndoBlock};
use crate::storage::origin::{self, Milestone};

impl Keeper {
    /// Arms, updates exits, commits, and disarms.
    pub(super) fn commit(&mut self, work: &mut PendingCommit, end: BlockRef) -> Result<()> {
        self.update_proven_shares(work)?;
        self.disable_foreign_shares(work)?;
        work.taken = self.checkpoint_record_at(work, end);
        let reading = self.reading_at(work, end);
        let is_settled = reading.disputed != self.reading.disputed;
        work.report.changed = !work.changes.is_empty() || work.taken.is_some() || is_settled;
        let reading_before = std::mem::replace(&mut self.reading, reading);
        let taken_before = work.taken.clone().map(|taken| self.taken.replace(taken));
        let ours = if work.report.changed { self.places() } else { self.shares.ours().clone() };
        let answer = self.write(&ours, work, end);
        if answer.is_ok() {
            self.update_memory(work, end);
            self.shares.settle(ours);
            if self.reading.disputed.is_none() {
                archiving::warn_on_error(self.archive.release(Withheld::Disputed));
            }
        } else {
            self.reading = reading_before;
            if let Some(taken) = taken_before {
                self.taken = taken;
            }
        }
        self.shares.disarm_stale();
        answer
    }

    /// Disables shares that belong to another validator. Shares are public and an attestation does not name
    /// its validator, so a copied share would make us sign for the original validator, which may have moved
    /// to other operators.
    fn disable_foreign_shares(&mut self, work: &mut PendingCommit) -> Result<()> {
        if work.given.is_empty() {
            return Ok(());
        }
        for place in self.claim(&work.given)? {
            // It may have been removed since, or registered again with a share of its own.
            let now = self.set().own_share(&place.validator).is_some_and(|own| own.key == place.share);
            let Some(before) = self.state.shares.get(&place.validator).filter(|_| now).cloned() else {
                continue;
            };
            tracing::warn!(
                name: common::NEVER_FOLDED, validator = %place.validator,
                "duplicate share, not signing: the share belongs to another validator; the owner must create new key shares"
            );
            let after = Some(Arc::new(ShareRow {
                usable: false,
                fault: Some(ShareFault::OtherValidator),
                ..ShareRow::clone(&before)
            }));
            let change = Change::Share(Changed { key: place.validator, before: Some(before), after });
            self.state.apply_change(&change);
            work.changes.push(change);
        }
        Ok(())
    }

    /// Writes all that must be on disk before the blocks count as applied.
    fn write(&mut self, ours: &BTreeSet<SharePlace>, work: &mut PendingCommit, end: BlockRef) -> Result<()> {
        if work.report.changed || !work.again.is_empty() {
            self.arm(ours, work)?;
            self.remove_exits(&work.changes)?;
        }
        self.keep_exits(&work.report.exits)?;
        if self.setup.milestone == Some(end.number) {
            let digest = RowsDigest::of(&self.state).at(end.number);
            work.milestone = Some(Milestone { block: end, digest });
        }
        let mut batch = self.batch(work, end, !ours.is_empty());
        let mut activity = work.activity.take().unwrap_or_else(|| self.activity.clone());
        activity.unknown = work.unknown.or(activity.unknown);
        activity.move_to(end.number, std::mem::take(&mut work.entries));
        activity.put(&self.activity, &mut batch)?;
        self.reading.put(end, &mut batch)?;
        work.taken.iter().try_for_each(|taken| taken.put(&mut batch))?;
        let has_new_firsts = self.cursor.is_none() || !work.given.is_empty();
        self.firsts.iter().filter(|_| has_new_firsts).try_for_each(|firsts| firsts.put(&mut batch))?;
        self.archive_blocks(work, end);
        db::commit(&self.db, &work.changes, batch, self.state.validators.len())?;
        self.activity = activity;
        Ok(())
    }

    /// Before the commit: the archive may be ahead of the cursor, but never behind.
    fn archive_blocks(&self, work: &PendingCommit, end: BlockRef) {
        if self.reading.disputed.is_some() {
            archiving::warn_on_error(self.archive.withhold(Withheld::Disputed));
        }
        if work.may_lack_events {
            archiving::warn_on_error(self.archive.clear());
        } else if !work.has_own_archive {
            let kept = self.cursor.map(|cursor| cursor.number.min(end.number));
            let first = kept.map_or(self.setup.rules.deploy_block, |kept| kept.saturating_add(1));
            archiving::warn_on_error(self.archive.append(first, &work.facts, (end.number, end.hash)));
        }
    }

    fn arm(&mut self, ours: &BTreeSet<SharePlace>, work: &mut PendingCommit) -> Result<()> {
        let mut returned = activated_validators(&work.changes);
        returned.append(&mut work.again);
        let wanted =
            |place: &&SharePlace| !self.shares.is_armed(place) || returned.contains(&place.validator);
        let mut shares = Vec::new();
        for place in ours.iter().filter(wanted) {
            let secret = work.secrets.remove(place).or_else(|| self.open_share(place));
            let secret = secret.ok_or(RegistryError::OperatorKey)?;
            let since = work.returned.get(&place.validator).copied();
            shares.push(ShareToArm { place: *place, secret, since });
        }
        self.shares.arm(shares, Arming::Anew).map_err(KeeperError::Arm)
    }

    /// Cancels the exits of removed validators: a request applies to one registration only. Removals seen in
    /// the initial sync are old, and cancel nothing.
    fn remove_exits(&self, changes: &[Change]) -> Result<()> {
        let removed: Vec<PublicKeyBytes> = changes.iter().filter_map(lost_share).collect();
        if removed.is_empty() || self.first_reading {
            return Ok(());
        }
        self.setup.armer.remove_exits(&removed).map_err(KeeperError::Exits)
    }

    fn keep_exits(&self, exits: &[ExitRequest]) -> Result<()> {
        let own: Vec<ExitRequest> = exits.iter().filter(|exit| exit.own).copied().collect();
        if own.is_empty() {
            return Ok(());
        }
        self.setup.armer.keep_exits(&own).map_err(KeeperError::Exits)
    }

    /// Builds a commit's bookkeeping rows, and prunes old undo rows and skipped events in the same batch.
    fn batch(&self, work: &mut PendingCommit, end: BlockRef, has_shares: bool) -> Batch<RegistryTable> {
        let mut batch = Batch::new();
        db::put_cursor(&mut batch, end, self.proven);
        if self.first_reading {
            db::put_first_reading(&mut batch, true);
        }
        let oldest = end.number.checked_sub(UNDO_BLOCKS);
        work.undo.retain(|number, _| Some(*number) > oldest);
        if !self.undo.contains_key(&end.number) {
            work.undo.entry(end.number).or_insert_with(|| UndoBlock { hash: end.hash, rows: Vec::new() });
        }
        if let Some(oldest) = oldest {
            work.forgotten.extend(self.undo.range(..=oldest).map(|(number, _)| *number));
        }
        work.undo.iter().for_each(|(number, block)| db::put_undo(&mut batch, *number, block));
        work.forgotten.iter().for_each(|number| db::remove_undo(&mut batch, *number));
        // After a rollback, drop events of undone blocks.
        let undone = self.skipped.iter().filter(|place| place.block > end.number);
        undone.for_each(|place| db::remove_skipped(&mut batch, *place));
        for (place, reason, topic) in &work.skipped {
            db::put_skipped(&mut batch, *place, *reason, *topic);
        }
        let kept = self.skipped.len().saturating_add(work.skipped.len());
        let oldest_first = self.skipped.iter().chain(work.skipped.iter().map(|(place, _, _)| place));
        let surplus = oldest_first.take(kept.saturating_sub(SKIPPED_KEPT));
        surplus.for_each(|place| db::remove_skipped(&mut batch, *place));
        if work.skipped_own_registration {
            binding::note_skipped_registration(&mut batch);
        }
        if let Some(is_removed) = work.removal {
            binding::note_removal(&mut batch, is_removed);
        }
        if let Some(origin) = &work.origin {
            origin::put_origin(&mut batch, origin);
        }
        if let Some(milestone) = &work.milestone {
            origin::put_milestone(&mut batch, milestone);
        }
        if has_shares {
            binding::note_history(&mut batch, self.setup.armer.history_version());
        }
        batch
    }

    /// Updates in-memory state after a commit.
    fn update_memory(&mut self, work: &mut PendingCommit, end: BlockRef) {
        self.cursor = Some(end);
        self.skipped_own_registration |= work.skipped_own_registration;
        self.was_removed = work.removal.unwrap_or(self.was_removed);
        self.origin = work.origin.or(self.origin);
        self.milestone = work.milestone.or(self.milestone);
        self.skipped.retain(|place| place.block <= end.number);
        for number in &work.forgotten {
            self.undo.remove(number);
        }
        self.undo.extend(work.undo.iter().map(|(number, block)| (*number, block.hash)));
        self.skipped.extend(work.skipped.iter().map(|(place, _, _)| *place));
        let surplus = self.skipped.len().saturating_sub(SKIPPED_KEPT);
        self.skipped.drain(..surplus);
        if work.report.changed {
            self.rows_digest = None;
        }
    }
}
