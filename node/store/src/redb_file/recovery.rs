//! The way back for a redb file that is stopped.

use std::os::unix::fs::MetadataExt;

use migrations::Table;
use redb::StorageBackend;

use super::engine::{Engine, failed};
use super::{Place, RedbFile, Transaction};
use crate::contain::contained;
use crate::head::Head;
use crate::{DatabaseFile, StoreError, page_cache, presence};

impl<T: Table> RedbFile<T> {
    /// Why the file takes no writes now. Never waits for the disk.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.state.failure()
    }

    /// Lets a stopped file take writes again; does nothing to one that works. Blocks.
    ///
    /// While the disk is broken it only repeats the writes that failed, and reads go on from the engine's cache. Once these succeed, the file is
    /// opened anew under the same lock and verified as at a start. It must have every commit that was acknowledged, and take one more. The commit
    /// that failed is then in it as a whole or not at all, as after a crash.
    ///
    /// # Errors
    /// The file stays stopped. [`StoreError::may_pass`] tells whether to try again.
    pub fn recover(&self) -> Result<(), StoreError> {
        if self.failure().is_none() {
            return Ok(());
        }
        let _writing = self.writing();
        if self.failure().is_none() {
            return Ok(());
        }
        let known = self.state.head();
        let (engine, head) = contained(known.file, || self.reopen(known))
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
        if self.disk.len().map_err(|error| failed(file, "reading", error))? == 0 {
            return Err(StoreError::damaged(file, "the file is empty"));
        }
        self.disk.repeat_failed().map_err(|error| failed(file, "writing", error))?;
        self.state.close()?;
        if let Some(place) = &self.place {
            page_cache::reload(&place.handle);
        }
        let engine = Engine::open(self.disk.clone(), file)?;
        let found = engine.verify(T::LINEAGE)?;
        found.require_all_of(&known)?;
        let written = engine.write(found, |transaction: &mut Transaction<'_, T>| {
            transaction.changed = true;
            Ok::<(), StoreError>(())
        })?;
        Ok((engine, written.head))
    }
}

impl Place {
    /// What is written to a file that has lost its name is gone at the next start.
    fn require_same_file(&self, file: DatabaseFile) -> Result<(), StoreError> {
        if !presence::is_file(&self.path, file)? {
            return Err(StoreError::Missing { file, path: self.path.clone() });
        }
        let named = self.path.metadata().map_err(|error| failed(file, "opening", error))?;
        if (named.dev(), named.ino()) != self.inode {
            return Err(StoreError::Replaced { file });
        }
        Ok(())
    }
}
