//! A database file on redb: check-and-record in one exclusive transaction, durable when the call returns.
//!
//! redb syncs each commit by default and that default is not touched. On top of it lie the same row checksums, account and
//! generation as in the other files, so that a reader of the file needs to trust neither the engine nor this crate.
//!
//! After a crash the engine goes back to an earlier commit when the last one is damaged, and says nothing. What was signed since would be signed
//! again, so the file is held against the witness in [`crate::lock`], and one that is older is refused, for whatever reason it is.

mod disk;
mod engine;
mod recovery;
mod transaction;

use std::fs::{self, File};
use std::marker::PhantomData;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use migrations::{Lineage, Row, Table};
use redb::StorageBackend;
use redb::backends::FileBackend;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;

use self::disk::Disk;
use self::engine::{Engine, Written, builder, open_failed};
pub use self::transaction::Transaction;
use crate::contain::contained;
use crate::head::{FileId, Generation, Head};
use crate::lock::{FileLock, Witness, create_folder, sync_folder};
use crate::migrate::is_outdated;
use crate::state::State;
use crate::{DatabaseFile, StoreError, page_cache, presence};

/// An open redb file whose tables are `T`. Transactions are made one at a time, reads from any thread.
pub struct RedbFile<T> {
    state: State<Engine>,
    /// Held for a transaction, and for a recovery.
    writing: Mutex<()>,
    disk: Disk,
    /// `None` on a given disk.
    place: Option<Place>,
    was_migrated: bool,
    tables: PhantomData<fn() -> T>,
}

/// Where an open file lies.
struct Place {
    path: PathBuf,
    handle: File,
    /// Device and number.
    inode: (u64, u64),
    lock: FileLock,
}

/// Makes an empty file. The engine writes its magic number last, and a file without it cannot be told from a damaged one. So the file
/// gets its name only when it is whole.
pub(crate) fn create(path: &Path, file: DatabaseFile) -> Result<(), StoreError> {
    let draft = path.with_extension("redb.new");
    let failed = |source| StoreError::Io { file, action: "creating", path: draft.clone(), source };
    // Empties the draft of an earlier attempt.
    fs::File::create(&draft).map_err(failed)?;
    contained(file, || builder().create(&draft).map(drop).map_err(|error| open_failed(file, error)))?;
    // Should the lookup before this have been wrong, the file that is there stays.
    match renameat_with(CWD, &draft, CWD, path, RenameFlags::NOREPLACE) {
        // Some file systems do not know the flag.
        Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP) => fs::rename(&draft, path).map_err(failed),
        renamed => renamed.map_err(|error| failed(error.into())),
    }
}

/// Opens a file that [`create`] made. One that is empty, or a link that leads nowhere, has lost its content and is not begun anew.
fn open_created(path: PathBuf, file: DatabaseFile, lock: FileLock) -> Result<(Disk, Place), StoreError> {
    let found = path.metadata().map_err(|source| StoreError::Io {
        file,
        action: "opening",
        path: path.clone(),
        source,
    })?;
    if found.len() == 0 {
        return Err(StoreError::damaged(file, "the file is empty"));
    }
    let failed = |error: std::io::Error| open_failed(file, error.into());
    let handle = File::options().read(true).write(true).open(&path).map_err(failed)?;
    // The process before this one may have ended after a failed sync.
    page_cache::reload(&handle);
    let backend =
        FileBackend::new(handle.try_clone().map_err(failed)?).map_err(|error| open_failed(file, error))?;
    let disk = Disk::new(backend).reserving(handle.try_clone().map_err(failed)?);
    Ok((disk, Place { path, handle, inode: (found.dev(), found.ino()), lock }))
}

impl<T: Table> RedbFile<T> {
    /// Opens `<folder>/<name>.redb`, creating it when absent, verifies it (the engine's own check, then every row) and
    /// brings the schema up to date.
    ///
    /// # Errors
    /// Every variant of [`StoreError`] but `Missing`.
    pub fn open(folder: &Path) -> Result<Self, StoreError> {
        Self::open_with(folder, T::LINEAGE)
    }

    /// As [`RedbFile::open`], but an absent file is an error: for commands that read.
    ///
    /// # Errors
    /// Every variant of [`StoreError`].
    pub fn open_existing(folder: &Path) -> Result<Self, StoreError> {
        let path = folder.join(format!("{}.redb", T::LINEAGE.file));
        if !presence::is_file(&path, T::LINEAGE.file)? {
            return Err(StoreError::Missing { file: T::LINEAGE.file, path });
        }
        Self::open(folder)
    }

    /// Whether the file is absent although the witness in its lock file shows that there was one. A creation that was killed leaves no witness.
    ///
    /// # Errors
    /// The folder cannot be read, or another process has the lock.
    pub fn is_lost(folder: &Path) -> Result<bool, StoreError> {
        let file = T::LINEAGE.file;
        if presence::is_taken(&folder.join(format!("{file}.redb")), file)? {
            return Ok(false);
        }
        Ok(FileLock::take(folder, file)?.witness().is_some())
    }

    /// Identity and last commit of the file in `folder` as its lock file has them, also while another process has it open. The file may be
    /// further on.
    #[must_use]
    pub fn witnessed(folder: &Path) -> Option<(FileId, Generation)> {
        let lock = File::open(folder.join(format!("{}.lock", T::LINEAGE.file))).ok()?;
        Witness::read(&lock).map(|last| (last.id, last.generation))
    }

    /// A file on a given disk instead of a path, without a lock: for tests with a disk that fails.
    ///
    /// # Errors
    /// As [`RedbFile::open`].
    pub fn open_on(disk: impl StorageBackend) -> Result<Self, StoreError> {
        contained(T::LINEAGE.file, || Self::adopt(Disk::new(disk), None, T::LINEAGE))
    }

    pub(crate) fn open_with(folder: &Path, lineage: &'static Lineage) -> Result<Self, StoreError> {
        let file = lineage.file;
        create_folder(folder, file)?;
        let lock = FileLock::take(folder, file)?;
        let path = folder.join(format!("{file}.redb"));
        if !presence::is_taken(&path, file)? {
            create(&path, file)?;
        }
        let (disk, place) = open_created(path, file, lock)?;
        sync_folder(folder, file)?;
        // Closing a file that was found damaged may panic too.
        contained(file, || Self::adopt(disk, Some(place), lineage))
    }

    fn adopt(disk: Disk, place: Option<Place>, lineage: &'static Lineage) -> Result<Self, StoreError> {
        let file = lineage.file;
        let engine = Engine::open(disk.clone(), file)?;
        let witness = place.as_ref().and_then(|place| place.lock.witness());
        let (head, found) = contained(file, || engine.adopt::<T>(lineage, witness))?;
        let (state, was_migrated) = (State::new(engine, head), is_outdated(lineage, found.schema));
        let opened =
            Self { state, writing: Mutex::default(), disk, place, was_migrated, tables: PhantomData };
        opened.write_witness(&head);
        Ok(opened)
    }

    /// Whether opening took an existing file to a newer schema, which older versions cannot open.
    #[must_use]
    pub fn was_migrated(&self) -> bool {
        self.was_migrated
    }

    /// Notes the last commit in the lock file, for whoever opens the file next.
    fn write_witness(&self, head: &Head) {
        if let Some(place) = &self.place {
            place.lock.write_witness(Witness::of(head));
        }
    }

    /// Runs `work` in one exclusive transaction and makes its changes durable before returning. When `work` fails nothing of
    /// it stays; when it changes nothing nothing is written.
    ///
    /// # Errors
    /// What `work` returns; [`StoreError::Stopped`] after an earlier failed write; otherwise what failed, and the file is
    /// stopped.
    pub fn transact<R, E: From<StoreError>>(
        &self,
        work: impl FnOnce(&mut Transaction<'_, T>) -> Result<R, E>,
    ) -> Result<R, E> {
        // A stopped file refuses at once, also while a recovery has the lock.
        self.state.for_writing()?;
        let _writing = self.writing();
        let (engine, before) = self.state.for_writing()?;
        let Written { head, failure, answer } = self.stopping(&engine, || engine.write(before, work))?;
        if head.generation != before.generation {
            self.write_witness(&head);
        }
        self.state.acknowledge(head);
        if let Some(failure) = failure {
            self.state.stop(&failure);
        }
        answer
    }

    /// Runs engine code, and stops the file if it fails: after a failed read too the engine refuses everything until it is opened anew.
    fn stopping<R>(
        &self,
        engine: &Engine,
        work: impl FnOnce() -> Result<R, StoreError>,
    ) -> Result<R, StoreError> {
        contained(engine.file, work).inspect_err(|error| {
            self.state.stop(error);
        })
    }

    /// The value of a row.
    ///
    /// # Errors
    /// The engine failed, or the row is damaged.
    pub fn get(&self, table: T, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let engine = self.state.for_reading()?;
        self.stopping(&engine, || engine.read(table.name(), key))
    }

    /// Calls `visitor` with key and value of every row of `table` whose key starts with `prefix`, in key order.
    ///
    /// # Errors
    /// As [`RedbFile::get`], or what `visitor` returns, which ends the visit.
    pub fn visit<E: From<StoreError>>(
        &self,
        table: T,
        prefix: &[u8],
        visitor: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let engine = self.state.for_reading()?;
        self.stopping(&engine, || engine.visit(table.name(), prefix, visitor))?
    }

    /// All rows of `table` whose key starts with `prefix`, in key order. For tables that are known to be small.
    ///
    /// # Errors
    /// As [`RedbFile::get`].
    pub fn rows(&self, table: T, prefix: &[u8]) -> Result<Vec<Row>, StoreError> {
        let mut rows = Vec::new();
        self.visit::<StoreError>(table, prefix, |key, value| {
            rows.push((key.to_vec(), value.to_vec()));
            Ok(())
        })?;
        Ok(rows)
    }

    /// Number of the last commit. Waits for one that is under way, by which a standby group notices a disk that hangs.
    #[must_use]
    pub fn generation(&self) -> Generation {
        let _writing = self.writing();
        self.state.head().generation
    }

    /// Identity of the file.
    #[must_use]
    pub fn id(&self) -> FileId {
        self.state.head().id
    }

    /// Schema of the file.
    #[must_use]
    pub fn schema(&self) -> u32 {
        self.state.head().schema
    }

    /// Panics are contained inside the lock, so a poisoned one still guards a sound state.
    fn writing(&self) -> MutexGuard<'_, ()> {
        self.writing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Puts bytes in the place of a row past checksum and account, as damage would.
    #[cfg(test)]
    pub(crate) fn write_raw(&self, table: &str, key: &[u8], bytes: &[u8]) {
        let engine = self.state.for_reading().unwrap().database.begin_write().unwrap();
        engine.open_table(engine::definition(table)).unwrap().insert(key, bytes).unwrap();
        engine.commit().unwrap();
    }
}
