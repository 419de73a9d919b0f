//! What only the journal has: files of older duties, and a new beginning after damage.

use std::fs;
use std::path::Path;

use migrations::DatabaseFile;

use super::compaction::remove;
use crate::lock::FileLock;
use crate::{Archive, JournalDb, StoreError, archive};

/// Where the last damaged journal is kept, in the data folder.
const ASIDE: &str = "journal.damaged";

impl JournalDb {
    /// The files of older duties.
    #[must_use]
    pub fn archive(&self) -> Archive {
        Archive::inside(&self.shared.path)
    }

    /// As [`JournalDb::open`], but a damaged journal is moved to `journal.damaged` and begun anew, with its [`Archive`]: duties do not need it.
    ///
    /// # Errors
    /// As [`JournalDb::open`].
    pub fn open_or_begin_anew(folder: &Path) -> Result<Self, StoreError> {
        let detail = match Self::open(folder) {
            Err(error) => error.damage().ok_or(error)?,
            opened => return opened,
        };
        let file = DatabaseFile::Journal;
        let (path, aside, lock) =
            (folder.join(file.name()), folder.join(ASIDE), FileLock::take(folder, file)?);
        let set_aside = || {
            remove(&aside)?;
            fs::rename(&path, &aside)?;
            fs::create_dir(&path)?;
            if aside.join(archive::FOLDER).try_exists()? {
                fs::rename(aside.join(archive::FOLDER), path.join(archive::FOLDER))?;
            }
            Ok(())
        };
        set_aside().map_err(|source| StoreError::Io {
            file,
            action: "moving",
            path: path.clone(),
            source,
        })?;
        tracing::error!(detail, moved_to = %aside.display(),
            "the journal is damaged and was begun anew; duties go on. Its events, dead letters and latest duty records are lost: check the disk");
        drop(lock);
        Self::open(folder)
    }
}

#[cfg(test)]
mod tests {
    use migrations::Row;

    use super::*;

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
