//! Moves records from the table to the archive, and prunes the archive. An older version's journal, which has
//! all records in the table, is migrated the same way.
//!
//! A row is durable in the archive before it leaves the table, and readers look at both. So a step may be
//! interrupted anywhere.

use std::sync::atomic::Ordering;

use store::{Archive, Batch, JournalTable, Row, StoreError};
use types::Slot;

use super::{DutyLog, LogError, decode_if_running, slot_of};

/// Slots after which a record seldom changes. One that does is moved again.
const SETTLED_SLOTS: u64 = 32;
/// Rows deleted from the table per commit. The database holds about 4 KB per row until the commit ends.
const ROWS_AT_ONCE: usize = 4096;

impl DutyLog {
    /// Does one archiving step; returns whether more may be due in slot `now`. Blocking. One thread at a
    /// time.
    ///
    /// # Errors
    /// [`LogError::Store`]; no record within the bounds is lost then.
    pub fn tidy(&self, now: Slot) -> Result<bool, LogError> {
        let Some((first, rows)) = self.rows_to_archive(now)? else {
            if self.has_grown.swap(false, Ordering::Relaxed) {
                self.prune(0)?;
            }
            self.journal.compact_if_sparse()?;
            return Ok(false);
        };
        self.has_grown.store(true, Ordering::Relaxed);
        if let Err(error) = self.journal.add_to_archive(first, &rows) {
            // The table grows meanwhile, so count it against the size limit. Pruning may free the needed
            // space.
            let waiting = self.journal.duty_bytes()?;
            if waiting > self.size_limit() {
                self.remove(&rows)?;
            }
            self.prune(waiting)?;
            return Err(error.into());
        }
        self.remove(&rows)?;
        Ok(true)
    }

    /// Removes from the table those of `rows` that have not changed.
    fn remove(&self, rows: &[Row]) -> Result<(), StoreError> {
        for rows in rows.chunks(ROWS_AT_ONCE) {
            let (_writing, mut batch) = (self.writing(), Batch::new());
            for (key, value) in rows {
                if self.journal.get(JournalTable::Duties, key)?.as_ref() == Some(value) {
                    batch.remove(JournalTable::Duties, key.as_slice());
                }
            }
            self.journal.commit(batch)?;
        }
        Ok(())
    }

    /// The oldest rows due for one archive file, with its first slot. Open duties stay until they expire, for
    /// a restart to end.
    fn rows_to_archive(&self, now: Slot) -> Result<Option<(u64, Vec<Row>)>, StoreError> {
        let end = Archive::first_of(now.get().saturating_sub(SETTLED_SLOTS));
        let (mut file, mut rows) = (None, Vec::new());
        // `Err(None)` stops the visit early, without an error.
        let visited = self.journal.visit::<Option<StoreError>>(JournalTable::Duties, &[], |key, value| {
            let Some(slot) = slot_of(key).map(Slot::get) else { return Ok(()) };
            if slot >= end || file.is_some_and(|first| first != Archive::first_of(slot)) {
                return Err(None);
            }
            if self.is_expired(slot) || decode_if_running(value).is_none() {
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

    /// Size limit: keys and lengths add under 1/16 to records.
    const fn size_limit(&self) -> u64 {
        self.keep_bytes.saturating_add(self.keep_bytes / 16)
    }

    /// Deletes the oldest files until age and size limits hold, counting `waiting` bytes too.
    fn prune(&self, waiting: u64) -> Result<(), StoreError> {
        let archive = self.journal.archive();
        let files = archive.files()?;
        let mut bytes = files.values().fold(waiting, |sum, bytes| sum.saturating_add(*bytes));
        for (first, length) in files {
            if bytes <= self.size_limit() && !self.is_expired(first.saturating_add(Archive::SLOTS - 1)) {
                break;
            }
            archive.remove(first)?;
            bytes = bytes.saturating_sub(length);
        }
        Ok(())
    }
}
