//! Recovers a redb file after an I/O failure.

use std::os::unix::fs::MetadataExt;

use migrations::Table;
use redb::StorageBackend;

use super::engine::{Engine, engine_error};
use super::{OpenFile, RedbFile, Transaction};
use crate::contain::catch_panic;
use crate::head::Head;
use crate::{DatabaseFile, StoreError, page_cache, presence};

impl<T: Table> RedbFile<T> {
    /// Why writes are refused, if they are. Never waits for disk.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.state.failure()
    }

    /// Makes a stopped file writable again; does nothing if it is not stopped. Blocks.
    ///
    /// While the disk is broken, this only retries the failed writes, and reads are served from the engine's
    /// cache. Once they succeed, the file is reopened under the same lock and verified as at startup. It must
    /// have every acknowledged commit, and accept one more. The failed commit is then either fully present or
    /// absent, as after a crash.
    ///
    /// # Errors
    /// The file stays stopped. [`StoreError::may_pass`] tells whether to try again.
    pub fn recover(&self) -> Result<(), StoreError> {
        if self.failure().is_none() {
            return Ok(());
        }
        let _writing = self.write_lock();
        if self.failure().is_none() {
            return Ok(());
        }
        let known = self.state.head();
        let (engine, head) = catch_panic(known.file, || self.reopen(known))
            .inspect_err(|error| self.state.stay_stopped(error))?;
        self.write_witness(&head);
        self.state.resume(engine, head);
        Ok(())
    }

    fn reopen(&self, known: Head) -> Result<(Engine, Head), StoreError> {
        let file = known.file;
        if let Some(place) = &self.place {
            place.require_same_file(file)?;
        }
        if self.disk.len().map_err(|error| engine_error(file, "reading", error))? == 0 {
            return Err(StoreError::damaged(file, "the file is empty"));
        }
        self.disk.repeat_failed().map_err(|error| engine_error(file, "writing", error))?;
        self.state.close()?;
        if let Some(place) = &self.place {
            page_cache::reload(&place.handle);
        }
        let engine = Engine::open(self.disk.clone(), file)?;
        let found = engine.verify(T::LINEAGE)?;
        found.require_not_older(&known)?;
        let written = engine.write(found, |transaction: &mut Transaction<'_, T>| {
            transaction.changed = true;
            Ok::<(), StoreError>(())
        })?;
        Ok((engine, written.head))
    }
}

impl OpenFile {
    /// Fails if the file was deleted or replaced: writes to it would be lost.
    fn require_same_file(&self, file: DatabaseFile) -> Result<(), StoreError> {
        if !presence::is_file(&self.path, file)? {
            return Err(StoreError::Missing { file, path: self.path.clone() });
        }
        let named = self.path.metadata().map_err(|error| engine_error(file, "opening", error))?;
        if (named.dev(), named.ino()) != self.inode {
            return Err(StoreError::Replaced { file });
        }
        Ok(())
    }
}
