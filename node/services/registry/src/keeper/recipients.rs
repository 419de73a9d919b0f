//! Records the fee recipients that events replace.

use std::sync::Arc;

use execution::BlockRef;

use super::work::PendingCommit;
use super::{EventBlock, Keeper};
use crate::state::recipients::{RecipientHistory, Replaced};
use crate::state::word::UnprovenShares;
use crate::state::{Change, Changed};
use crate::storage::basis::CheckpointRecord;
use crate::storage::reading::Reading;

/// A cutoff is asked for during little over two epochs, and a reorg can take the registry back.
const KEPT_EPOCHS: u64 = 8;

impl Keeper {
    /// The fee recipients up to the cursor. Nothing is known from a snapshot.
    pub(crate) fn recipients(&self) -> RecipientHistory {
        if self.is_from_snapshot() {
            return RecipientHistory::default();
        }
        RecipientHistory::new(Arc::clone(&self.state.owners), self.reading.recipients.clone())
    }

    /// Notes the fee recipient that an event's changes replace, if any.
    pub(super) fn notice_replaced(&self, changes: &[Change], block: &EventBlock, work: &mut PendingCommit) {
        let [Change::Owner(Changed { key: owner, before, after: Some(after) })] = changes else { return };
        let recipient = before.map_or(*owner, |row| row.fee_recipient);
        if recipient == after.fee_recipient {
            return;
        }
        // The new recipient lets shares sign that waited for the proof of the old one.
        let word = work.taken.as_ref().or(self.taken.as_ref()).and_then(CheckpointRecord::word);
        let is_proven = word
            .is_none_or(|word| word.unproven == UnprovenShares::Sign || word.has_chosen(*owner, recipient));
        let recipient = (is_proven && !work.may_lack_events).then_some(recipient);
        work.replaced.push(Replaced {
            block: block.block.number,
            time: block.timestamp,
            owner: *owner,
            recipient,
        });
    }

    /// The record of the reading to store as of block `end`.
    pub(super) fn reading_at(&self, work: &mut PendingCommit, end: BlockRef) -> Reading {
        let mut reading = work.reading.take().unwrap_or_else(|| self.reading.clone());
        reading.recipients.move_to(end.number, std::mem::take(&mut work.replaced));
        if let Some(now) = reading.newest_time {
            reading.recipients.prune(now, self.seconds_of(KEPT_EPOCHS), self.own_owners());
        }
        reading
    }
}
