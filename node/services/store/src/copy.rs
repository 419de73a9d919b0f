//! Copies a sled database that another process may be writing.
//!
//! A copy taken in the middle of a commit is detected on opening, which checks every row and the row count.
//! The copy is then retried.

use std::path::Path;
use std::time::Duration;
use std::{fs, io, thread};

use migrations::Table;

use crate::sled_file::compaction::DRAFT;
use crate::{JournalDb, SledFile, StoreError, archive, presence};

/// Copy attempts before the file counts as damaged, and the pause between them.
const ATTEMPTS: u32 = 8;
const PAUSE: Duration = Duration::from_millis(200);

impl<T: Table + Ord> SledFile<T> {
    /// Copies the database from data directory `from` to `to`, which has none yet, and opens the copy.
    ///
    /// # Errors
    /// As [`SledFile::open_existing`].
    pub fn open_copy(from: &Path, to: &Path) -> Result<Self, StoreError> {
        Self::open_copy_with(from, to, copy_dir)
    }

    /// `bring` copies or links the archive.
    fn open_copy_with(
        from: &Path,
        to: &Path,
        bring: fn(&Path, &Path) -> io::Result<()>,
    ) -> Result<Self, StoreError> {
        let file = T::LINEAGE.file;
        let (original, copy) = (from.join(file.name()), to.join(file.name()));
        if !presence::is_file(&original.join("db"), file)? {
            return Err(StoreError::Missing { file, path: original });
        }
        let failed = |source| StoreError::Io { file, action: "copying", path: copy.clone(), source };
        let mut attempt = 1;
        loop {
            copy_dir(&original, &copy).map_err(failed)?;
            match Self::open_existing(to) {
                Err(StoreError::Damaged { .. } | StoreError::Engine { .. }) if attempt < ATTEMPTS => {
                    attempt += 1;
                    thread::sleep(PAUSE);
                    fs::remove_dir_all(&copy).map_err(failed)?;
                }
                Err(error) => return Err(error),
                Ok(opened) => {
                    // Archive last: records reach it before they leave the engine.
                    let older = original.join(archive::DIRECTORY);
                    if older.try_exists().map_err(failed)? {
                        bring(&older, &copy.join(archive::DIRECTORY)).map_err(failed)?;
                    }
                    return Ok(opened);
                }
            }
        }
    }
}

impl JournalDb {
    /// As [`SledFile::open_copy`], but links the archive, which may be gigabytes, instead of copying it. For
    /// reading only.
    ///
    /// # Errors
    /// As [`SledFile::open_existing`].
    pub fn open_view(from: &Path, to: &Path) -> Result<Self, StoreError> {
        Self::open_copy_with(from, to, link)
    }

    /// Opens a view of only the archive, for a journal whose engine is damaged.
    ///
    /// # Errors
    /// As [`SledFile::open`].
    pub fn open_archive_view(from: &Path, to: &Path) -> Result<Self, StoreError> {
        let (empty, file) = (Self::open(to)?, archive::FILE);
        let [older, path] = [from, to].map(|dir| dir.join(file.name()).join(archive::DIRECTORY));
        link(&older, &path).map_err(|source| StoreError::Io { file, action: "linking", path, source })?;
        Ok(empty)
    }
}

fn link(original: &Path, name: &Path) -> io::Result<()> {
    std::os::unix::fs::symlink(std::path::absolute(original)?, name)
}

/// Copies sled's log last: a snapshot older than the log is harmless, a newer one is not. Files that vanish
/// meanwhile are not needed.
fn copy_dir(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    let mut entries = fs::read_dir(from)?.collect::<io::Result<Vec<_>>>()?;
    entries.retain(|entry| entry.file_name() != archive::DIRECTORY && entry.file_name() != DRAFT);
    entries.sort_by_key(|entry| entry.file_name() == "db");
    for entry in entries {
        let (path, copy) = (entry.path(), to.join(entry.file_name()));
        let copied = if path.is_dir() { copy_dir(&path, &copy) } else { fs::copy(&path, &copy).map(drop) };
        match copied {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            other => other?,
        }
    }
    Ok(())
}
