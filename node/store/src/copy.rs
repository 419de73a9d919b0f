//! A copy of a sled file that another process may be writing.
//!
//! A copy from the middle of a commit is found out when it is opened, since every row and their number are checked then. Another one is taken.

use std::path::Path;
use std::time::Duration;
use std::{fs, io, thread};

use migrations::Table;

use crate::sled_file::compaction::DRAFT;
use crate::{JournalDb, SledFile, StoreError, archive, presence};

/// Copies that are taken before the file counts as damaged, and the pause between them.
const ATTEMPTS: u32 = 8;
const PAUSE: Duration = Duration::from_millis(200);

impl<T: Table + Ord> SledFile<T> {
    /// Copies the file in the data folder `from` into the folder `to`, which has none yet, and opens the copy.
    ///
    /// # Errors
    /// As [`SledFile::open_existing`].
    pub fn open_copy(from: &Path, to: &Path) -> Result<Self, StoreError> {
        Self::open_copy_with(from, to, copy_folder)
    }

    /// `bring` puts the archive into the copy.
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
            copy_folder(&original, &copy).map_err(failed)?;
            match Self::open_existing(to) {
                Err(StoreError::Damaged { .. } | StoreError::Engine { .. }) if attempt < ATTEMPTS => {
                    attempt += 1;
                    thread::sleep(PAUSE);
                    fs::remove_dir_all(&copy).map_err(failed)?;
                }
                Err(error) => return Err(error),
                Ok(opened) => {
                    // Afterwards: a record is in these files before it leaves the engine.
                    let older = original.join(archive::FOLDER);
                    if older.try_exists().map_err(failed)? {
                        bring(&older, &copy.join(archive::FOLDER)).map_err(failed)?;
                    }
                    return Ok(opened);
                }
            }
        }
    }
}

impl JournalDb {
    /// As [`SledFile::open_copy`], but the archive, which may have gigabytes, is read where it is. The copy is for reading only.
    ///
    /// # Errors
    /// As [`SledFile::open_existing`].
    pub fn open_view(from: &Path, to: &Path) -> Result<Self, StoreError> {
        Self::open_copy_with(from, to, link)
    }

    /// The same with nothing but the archive, for a journal whose engine is damaged.
    ///
    /// # Errors
    /// As [`SledFile::open`].
    pub fn open_archive_view(from: &Path, to: &Path) -> Result<Self, StoreError> {
        let (empty, file) = (Self::open(to)?, archive::FILE);
        let [older, path] = [from, to].map(|folder| folder.join(file.name()).join(archive::FOLDER));
        link(&older, &path).map_err(|source| StoreError::Io { file, action: "linking", path, source })?;
        Ok(empty)
    }
}

fn link(original: &Path, name: &Path) -> io::Result<()> {
    std::os::unix::fs::symlink(std::path::absolute(original)?, name)
}

/// The log comes last: a summary of it that is older does no harm, one that is newer does. Files that go away meanwhile are not needed.
fn copy_folder(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir(to)?;
    let mut entries = fs::read_dir(from)?.collect::<io::Result<Vec<_>>>()?;
    entries.retain(|entry| entry.file_name() != archive::FOLDER && entry.file_name() != DRAFT);
    entries.sort_by_key(|entry| entry.file_name() == "db");
    for entry in entries {
        let (path, copy) = (entry.path(), to.join(entry.file_name()));
        let copied = if path.is_dir() { copy_folder(&path, &copy) } else { fs::copy(&path, &copy).map(drop) };
        match copied {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            other => other?,
        }
    }
    Ok(())
}
