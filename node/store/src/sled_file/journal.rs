//! What only the journal has: files of older duties, and a new beginning after damage.

use std::fs::{self, File};
use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;

use migrations::Row;

use super::compaction::remove;
use super::recovery::ROOM_BYTES;
use crate::archive::{FILE, failed};
use crate::lock::FileLock;
use crate::{Archive, JournalDb, StoreError, archive, page_cache, room};

/// Where the last damaged journal is kept, in the data folder.
const ASIDE: &str = "journal.damaged";

impl JournalDb {
    /// The files of older duties.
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

    /// [`Archive::add`], if the disk has room for all duties of the engine. The engine gives none back until they have all left it, so a move that
    /// stuck half-way would keep the disk full, which the signing history needs too.
    ///
    /// # Errors
    /// The disk refuses, or lacks that room.
    pub fn add_to_archive(&self, first: u64, rows: &[Row]) -> Result<(), StoreError> {
        // A quarter more for what the engine writes meanwhile.
        let needed = (self.duty_bytes()? / 4).saturating_mul(5);
        room::require_spare(self.shared.lock.file(), needed)
            .map_err(failed("archiving", &self.shared.path))?;
        self.archive().add(first, rows)
    }

    /// As [`JournalDb::open`], but a damaged journal is moved to `journal.damaged` and begun anew, with its [`Archive`]: duties do not need it.
    ///
    /// # Errors
    /// As [`JournalDb::open`].
    pub fn open_or_begin_anew(folder: &Path) -> Result<Self, StoreError> {
        Self::open_or_set_aside(folder, Self::open)
    }

    fn open_or_set_aside(
        folder: &Path,
        open: impl Fn(&Path) -> Result<Self, StoreError>,
    ) -> Result<Self, StoreError> {
        let db = match open(folder) {
            Ok(db) => db,
            Err(error) => {
                let detail = error.damage().ok_or(error)?;
                // A bad disk can make a sound file seem damaged. The second error says nothing: an engine that gave up may keep its lock.
                probe(folder)?;
                open(folder).or_else(|_| set_aside(folder, &detail).and_then(|()| open(folder)))?
            }
        };
        if let Err(error) = take_back_archive(folder) {
            tracing::warn!(%error, "cannot move the archived duty records back from {ASIDE}");
        }
        Ok(db)
    }
}

/// Whether the disk has room and takes a sync. The next reads come from it.
fn probe(folder: &Path) -> Result<(), StoreError> {
    let path = folder.join(FILE.name()).join("db");
    let probe = |log: File| {
        room::require(&log, ROOM_BYTES)?;
        log.sync_all().map(|()| page_cache::forget(&log))
    };
    File::open(&path).and_then(probe).map_err(failed("opening", &path))
}

fn set_aside(folder: &Path, detail: &str) -> Result<(), StoreError> {
    let (path, aside, _lock) = (folder.join(FILE.name()), folder.join(ASIDE), FileLock::take(folder, FILE)?);
    remove(&aside).and_then(|()| fs::rename(&path, &aside)).map_err(failed("moving", &path))?;
    tracing::error!(detail, moved_to = %aside.display(),
        "the journal is damaged and was recreated; duties continue. Its events, dead letters and latest duty records are lost: check the disk");
    Ok(())
}

/// At every start: the one that set the journal aside may have ended before this.
fn take_back_archive(folder: &Path) -> io::Result<()> {
    let [from, to] = [ASIDE, FILE.name()].map(|name| folder.join(name).join(archive::FOLDER));
    if from.try_exists()? && !to.try_exists()? { fs::rename(from, to) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use migrations::JournalTable;

    use super::*;
    use crate::Batch;

    fn with_older_duty(folder: &Path) -> (JournalDb, [Row; 1]) {
        let (db, rows) = (JournalDb::open(folder).unwrap(), [(40_u64.to_be_bytes().into(), b"duty".into())]);
        db.archive().add(32, &rows).unwrap();
        (db, rows)
    }

    #[test]
    fn a_copy_has_the_older_duties() {
        let (folder, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let (_running, rows) = with_older_duty(folder.path());
        assert_eq!(
            JournalDb::open_copy(folder.path(), copy.path()).unwrap().archive().rows(40).unwrap(),
            rows
        );
    }

    #[test]
    fn a_move_for_which_the_disk_is_too_small_takes_none_of_it() {
        let folder = tempfile::tempdir().unwrap();
        let (db, rows) = with_older_duty(folder.path());
        let mut batch = Batch::new();
        batch.put(JournalTable::Duties, [1; 17], [2; 1000]);
        batch.put(JournalTable::Events, [1; 8], [2; 1000]);
        db.commit(batch).unwrap();
        assert_eq!(db.duty_bytes().unwrap(), 1017);
        drop(db);
        let db = JournalDb::open(folder.path()).unwrap();
        assert_eq!(db.duty_bytes().unwrap(), 1017);
        db.add_to_archive(32, &rows).unwrap();
        db.shared.for_reading().unwrap().duty_bytes.store(u64::MAX / 2, Ordering::Relaxed);
        assert!(db.add_to_archive(0, &[]).is_err_and(|error| error.may_pass()));
        assert_eq!(db.archive().files().unwrap().len(), 1);
    }

    #[test]
    fn a_journal_that_seems_damaged_once_stays() {
        let (folder, has_failed) = (tempfile::tempdir().unwrap(), Cell::new(false));
        let id = JournalDb::open(folder.path()).unwrap().id();
        let open = |folder: &Path| {
            assert!(has_failed.replace(true), "the engine's sync failed");
            JournalDb::open(folder)
        };
        let open = |folder: &Path| crate::contain::contained(FILE, || open(folder));
        assert_eq!(JournalDb::open_or_set_aside(folder.path(), open).unwrap().id(), id);
        assert!(!folder.path().join(ASIDE).exists());
    }

    #[test]
    fn older_duties_come_back_after_a_start_that_ended_while_it_set_the_journal_aside() {
        let folder = tempfile::tempdir().unwrap();
        let (_, rows) = with_older_duty(folder.path());
        fs::rename(folder.path().join("journal"), folder.path().join(ASIDE)).unwrap();
        assert_eq!(JournalDb::open_or_begin_anew(folder.path()).unwrap().archive().rows(40).unwrap(), rows);
    }

    #[test]
    fn damage_alone_begins_a_journal_anew_and_its_older_duties_stay() {
        let folder = tempfile::tempdir().unwrap();
        let (mut db, rows) = with_older_duty(folder.path());
        assert!(matches!(JournalDb::open_or_begin_anew(folder.path()), Err(StoreError::InUse { .. })));
        for _ in 0..2 {
            let id = db.id();
            db.write_raw("events", b"key", b"no frame");
            drop(db);
            db = JournalDb::open_or_begin_anew(folder.path()).unwrap();
            assert!(db.id() != id && folder.path().join(ASIDE).join("db").exists());
            assert_eq!(db.archive().rows(40).unwrap(), rows);
        }
    }
}
