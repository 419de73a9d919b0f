//! One lock file per database, so that two processes never share one, whatever the engine does.
//!
//! The lock file also holds a witness: the file id and generation of the last commit, written after it and
//! not synced. It can be older than the database, but newer only if the database was rolled back.

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use migrations::DatabaseFile;

use crate::StoreError;
use crate::head::{FileId, Generation, Head};

const WITNESS_LEN: usize = 16 + 8 + 4;

/// Held while the database is open; the OS releases the lock when the process ends, even in a crash.
#[derive(Debug)]
pub(crate) struct FileLock {
    file: File,
}

/// The last commit, as recorded in the lock file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Witness {
    pub id: FileId,
    pub generation: Generation,
}

impl Witness {
    pub(crate) const fn of(head: &Head) -> Self {
        Self { id: head.id, generation: head.generation }
    }

    /// Reads the witness; `None` if absent or incomplete.
    pub(crate) fn read(lock: &File) -> Option<Self> {
        let mut bytes = [0; WITNESS_LEN];
        lock.read_exact_at(&mut bytes, 0).ok()?;
        let (body, sum) = bytes.split_last_chunk::<4>()?;
        let (id, generation) = body.split_first_chunk::<16>()?;
        if crc32fast::hash(body).to_le_bytes() != *sum {
            return None;
        }
        let generation = Generation(u64::from_le_bytes(generation.try_into().ok()?));
        Some(Self { id: FileId(*id), generation })
    }

    /// Whether the same file, as `found`, has lost commits.
    pub(crate) fn is_ahead_of(&self, found: &Head) -> bool {
        self.id == found.id && self.generation > found.generation
    }
}

impl FileLock {
    /// Locks `<dir>/<name>.lock`, or fails if it is in use.
    pub(crate) fn take(dir: &Path, file: DatabaseFile) -> Result<Self, StoreError> {
        let path = dir.join(format!("{file}.lock"));
        let io = |source: io::Error| StoreError::Io { file, action: "locking", path: path.clone(), source };
        let handle =
            OpenOptions::new().create(true).truncate(false).read(true).write(true).open(&path).map_err(io)?;
        match handle.try_lock() {
            Ok(()) => Ok(Self { file: handle }),
            Err(TryLockError::WouldBlock) => Err(StoreError::InUse { file, lock: path }),
            Err(TryLockError::Error(source)) => Err(io(source)),
        }
    }

    /// Whether some process has the lock. Creates nothing.
    pub(crate) fn is_held(dir: &Path, file: DatabaseFile) -> bool {
        File::open(dir.join(format!("{file}.lock")))
            .is_ok_and(|handle| matches!(handle.try_lock_shared(), Err(TryLockError::WouldBlock)))
    }

    pub(crate) const fn file(&self) -> &File {
        &self.file
    }

    /// Reads the witness, if it is intact.
    pub(crate) fn witness(&self) -> Option<Witness> {
        Witness::read(&self.file)
    }

    /// Writes the witness. A failure is only logged: it merely costs a chance to detect a rollback.
    pub(crate) fn write_witness(&self, witness: Witness) {
        if let Err(error) = self.try_write_witness(witness) {
            tracing::warn!(%error, "cannot write the database's latest revision number to its lock file");
        }
    }

    pub(crate) fn try_write_witness(&self, witness: Witness) -> io::Result<()> {
        let mut bytes = [&witness.id.0[..], &witness.generation.0.to_le_bytes()].concat();
        bytes.extend_from_slice(&crc32fast::hash(&bytes).to_le_bytes());
        self.file.write_all_at(&bytes, 0)
    }
}

impl Drop for FileLock {
    /// Unlocks explicitly, since a child process being spawned has a copy of the file descriptor.
    fn drop(&mut self) {
        // If this fails, the last close releases the lock.
        let _ = self.file.unlock();
    }
}

/// Syncs a directory's entries: a new file is lost in a power cut if only its content was synced.
pub(crate) fn sync_dir(dir: &Path, file: DatabaseFile) -> Result<(), StoreError> {
    File::open(dir).and_then(|handle| handle.sync_all()).map_err(|source| StoreError::Io {
        file,
        action: "syncing the directory",
        path: dir.to_owned(),
        source,
    })
}

/// Creates the data directory if missing.
pub(crate) fn create_data_dir(dir: &Path, file: DatabaseFile) -> Result<(), StoreError> {
    std::fs::create_dir_all(dir).map_err(|source| StoreError::Io {
        file,
        action: "creating the data directory",
        path: dir.to_owned(),
        source,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_ends_although_a_copy_of_its_descriptor_is_open() {
        let dir = tempfile::tempdir().unwrap();
        let take = || FileLock::take(dir.path(), DatabaseFile::Journal);
        let lock = take().unwrap();
        let _inherited = lock.file.try_clone().unwrap();
        assert!(matches!(take(), Err(StoreError::InUse { .. })));
        drop(lock);
        take().unwrap();
    }
}
