//! Moves records from the table to the archive, and keeps that within its bounds. The journal of an older version, which has all records in
//! the table, is migrated by the same steps.
//!
//! A row is durable in the archive before it leaves the table, and readers look at both. So a step may be cut short anywhere.

use std::sync::atomic::Ordering;

use store::{Archive, Batch, JournalTable, Row, StoreError};
use types::Slot;

use super::{DutyLog, LogError, running, slot_of};

/// Slots after which a record seldom changes. One that does is moved again.
const SETTLED_SLOTS: u64 = 32;
/// Rows that leave the table in one commit. The engine holds about 4 KB for each until the commit ends.
const ROWS_AT_ONCE: usize = 4096;

impl DutyLog {
    /// Does one step of upkeep, and returns whether more may be due in slot `now`. Blocks. For one thread at a time.
    ///
    /// # Errors
    /// [`LogError::Store`]; no record is lost then.
    pub fn tidy(&self, now: Slot) -> Result<bool, LogError> {
        let Some((first, rows)) = self.settled(now)? else {
            if self.has_grown.swap(false, Ordering::Relaxed) {
                self.prune()?;
            }
            self.journal.compact_if_sparse()?;
            return Ok(false);
        };
        self.has_grown.store(true, Ordering::Relaxed);
        if let Err(error) = self.journal.archive().add(first, &rows) {
            // It may lack the room that this makes.
            self.prune()?;
            return Err(error.into());
        }
        for rows in rows.chunks(ROWS_AT_ONCE) {
            let (_writing, mut batch) = (self.writing(), Batch::new());
            for (key, value) in rows {
                if self.journal.get(JournalTable::Duties, key)?.as_ref() == Some(value) {
                    batch.remove(JournalTable::Duties, key.as_slice());
                }
            }
            self.journal.commit(batch)?;
        }
        Ok(true)
    }

    /// The oldest rows that are due for one file, with its first slot. Open duties stay for the next start to end, until they expire.
    fn settled(&self, now: Slot) -> Result<Option<(u64, Vec<Row>)>, StoreError> {
        let end = Archive::first_of(now.get().saturating_sub(SETTLED_SLOTS));
        let (mut file, mut rows) = (None, Vec::new());
        // The visit ends with `None` when it has come far enough.
        let visited = self.journal.visit::<Option<StoreError>>(JournalTable::Duties, &[], |key, value| {
            let Some(slot) = slot_of(key).map(Slot::get) else { return Ok(()) };
            if slot >= end || file.is_some_and(|first| first != Archive::first_of(slot)) {
                return Err(None);
            }
            if self.is_expired(slot) || running(value).is_none() {
                file = Some(Archive::first_of(slot));
                rows.push((key.to_vec(), value.to_vec()));
            }
            Ok(())
        });
        match visited {
            Err(Some(error)) => Err(error),
            Ok(()) | Err(None) => Ok(file.map(|first| (first, rows))),
        }
    }

    fn is_expired(&self, slot: u64) -> bool {
        slot.saturating_add(Self::KEEP_SLOTS) <= self.present.load(Ordering::Relaxed)
    }

    /// Removes the oldest files until the rest is within both bounds.
    fn prune(&self) -> Result<(), StoreError> {
        let archive = self.journal.archive();
        let files = archive.files()?;
        let mut bytes = files.values().fold(0_u64, |sum, bytes| sum.saturating_add(*bytes));
        // Keys and lengths add less than a sixteenth to the records.
        let bound = self.keep_bytes.saturating_add(self.keep_bytes / 16);
        for (first, length) in files {
            if bytes <= bound && !self.is_expired(first.saturating_add(Archive::SLOTS - 1)) {
                break;
            }
            archive.remove(first)?;
            bytes = bytes.saturating_sub(length);
        }
        Ok(())
    }
}
