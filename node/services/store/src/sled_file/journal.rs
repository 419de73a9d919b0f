//! Journal-only features: the archive of older duties, and recreation after damage.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;

use migrations::Row;

use super::compaction::remove;
use super::recovery::ROOM_BYTES;
use crate::archive::{FILE, io_error};
use crate::lock::FileLock;
use crate::{Archive, JournalDb, StoreError, archive, page_cache, room};

/// Where in the data directory a damaged journal is moved to.
const ASIDE: &str = "journal.damaged";

impl JournalDb {
    /// Archive of older duties.
    #[must_use]
    pub fn archive(&self) -> Archive {
        Archive::inside(&self.shared.path)
    }

    /// Bytes of the keys and records of the duties in the engine.
    ///
    /// # Errors
    /// The file is being recovered.
    pub fn duty_bytes(&self) -> Result<u64, StoreError> {
        Ok(self.shared.for_reading()?.duty_bytes.load(Ordering::Relaxed))
    }

    /// Calls [`Archive::add`] if the disk has room for all duty records in the engine. sled frees no space
    /// until all have left, so a move stuck half-way would keep the disk full and endanger signing.
    ///
    /// # Errors
    /// A disk operation fails, or the space is lacking.
    pub fn add_to_archive(&self, first: u64, rows: &[Row]) -> Result<(), StoreError> {
        // A quarter more for what the engine writes meanwhile.
        let needed = (self.duty_bytes()? / 4).saturating_mul(5);
        room::require_spare(self.shared.lock.file(), needed)
            .map_err(io_error("archiving", &self.shared.path))?;
        self.archive().add(first, rows)
    }

    /// As [`JournalDb::open`], but moves a damaged journal to `journal.damaged` and recreates it, keeping its
    /// [`Archive`]. No duty needs it.
    ///
    /// # Errors
    /// As [`JournalDb::open`].
    pub fn open_or_begin_anew(dir: &Path) -> Result<Self, StoreError> {
        Self::open_or_set_aside(dir, Self::open)
    }

    fn open_or_set_aside(
        dir: &Path,
        open: impl Fn(&Path) -> Result<Self, StoreError>,
    ) -> Result<Self, StoreError> {
        let db = match open(dir) {
            Ok(db) => db,
            Err(error) => {
                let detail = error.damage().ok_or(error)?;
                // A bad disk can make a sound file seem damaged. Ignore the second error: an engine that
                // failed may still hold its lock.
                probe(dir)?;
                open(dir).or_else(|_| set_aside(dir, &detail).and_then(|()| open(dir)))?
            }
        };
        if let Err(error) = restore_archive(dir) {
            tracing::warn!(%error, "cannot move the archived duty records back from {ASIDE}");
        }
        Ok(db)
    }
}

/// Checks that the disk has room and syncs, and drops the cached pages.
fn probe(dir: &Path) -> Result<(), StoreError> {
    let path = dir.join(FILE.name()).join("db");
    let probe = |log: File| {
        room::require(&log, ROOM_BYTES)?;
        log.sync_all().map(|()| page_cache::drop_cached(&log))
    };
    File::open(&path).and_then(probe).map_err(io_error("opening", &path))
}

fn set_aside(dir: &Path, detail: &str) -> Result<(), StoreError> {
    let (path, aside, _lock) = (dir.join(FILE.name()), dir.join(ASIDE), FileLock::take(dir, FILE)?);
    remove(&aside).and_then(|()| fs::rename(&path, &aside)).map_err(io_error("moving", &path))?;
    tracing::error!(detail, moved_to = %aside.display(),
        "the journal is damaged and was recreated; duties continue. Its events, dead letters and latest duty records are lost: check the disk");
    Ok(())
}

/// Runs at every startup, in case an earlier run crashed before this step.
fn restore_archive(dir: &Path) -> io::Result<()> {
    let [from, to] = [ASIDE, FILE.name()].map(|name| dir.join(name).join(archive::DIRECTORY));
    if from.try_exists()? && !to.try_exists()? { fs::rename(from, to) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use migrations::JournalTable;

    use super::*;
    use crate::Batch;

    fn with_older_duty(dir: &Path) -> (JournalDb, [Row; 1]) {
        let (db, rows) = (JournalDb::open(dir).unwrap(), [(40_u64.to_be_bytes().into(), b"duty".into())]);
        db.archive().add(32, &rows).unwrap();
        (db, rows)
    }

    #[test]
    fn a_copy_has_the_older_duties() {
        let (dir, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (_running, rows) = with_older_duty(dir.path());
        assert_eq!(JournalDb::open_copy(dir.path(), copy.path()).unwrap().archive().rows(40).unwrap(), rows);
    }

    #[test]
    fn a_move_for_which_the_disk_is_too_small_takes_none_of_it() {
        let dir = tempfile::tempdir().unwrap();
        let (db, rows) = with_older_duty(dir.path());
        let mut batch = Batch::new();
        batch.put(JournalTable::Duties, [1; 17], [2; 1000]);
        batch.put(JournalTable::Events, [1; 8], [2; 1000]);
        db.commit(batch).unwrap();
        assert_eq!(db.duty_bytes().unwrap(), 1017);
        drop(db);
        let db = JournalDb::open(dir.path()).unwrap();
        assert_eq!(db.duty_bytes().unwrap(), 1017);
        db.add_to_archive(32, &rows).unwrap();
        db.shared.for_reading().unwrap().duty_bytes.store(u64::MAX / 2, Ordering::Relaxed);
        assert!(db.add_to_archive(0, &[]).is_err_and(|error| error.may_pass()));
        assert_eq!(db.archive().files().unwrap().len(), 1);
    }

    #[test]
    fn a_journal_that_seems_damaged_once_stays() {
        let (dir, has_failed) = (tempfile::tempdir().unwrap(), Cell::new(false));
        let id = JournalDb::open(dir.path()).unwrap().id();
        let open = |dir: &Path| {
            assert!(has_failed.replace(true), "the engine's sync failed");
            JournalDb::open(dir)
        };
        let open = |dir: &Path| crate::contain::catch_panic(FILE, || open(dir));
        assert_eq!(JournalDb::open_or_set_aside(dir.path(), open).unwrap().id(), id);
        assert!(!dir.path().join(ASIDE).exists());
    }

    #[test]
    fn older_duties_come_back_after_a_start_that_ended_while_it_set_the_journal_aside() {
        let dir = tempfile::tempdir().unwrap();
        let (_, rows) = with_older_duty(dir.path());
        fs::rename(dir.path().join("journal"), dir.path().join(ASIDE)).unwrap();
        assert_eq!(JournalDb::open_or_begin_anew(dir.path()).unwrap().archive().rows(40).unwrap(), rows);
    }

    #[test]
    fn damage_alone_begins_a_journal_anew_and_its_older_duties_stay() {
        let dir = tempfile::tempdir().unwrap();
        let (mut db, rows) = with_older_duty(dir.path());
        assert!(matches!(JournalDb::open_or_begin_anew(dir.path()), Err(StoreError::InUse { .. })));
        for _ in 0..2 {
            let id = db.id();
            db.write_raw("events", b"key", b"no frame");
            drop(db);
            db = JournalDb::open_or_begin_anew(dir.path()).unwrap();
            assert!(db.id() != id && dir.path().join(ASIDE).join("db").exists());
            assert_eq!(db.archive().rows(40).unwrap(), rows);
        }
    }
}
