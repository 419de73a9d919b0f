//! A database file on redb: check-and-record in one exclusive transaction, durable when the call returns.
//!
//! redb syncs each commit by default, and that default is kept. This module adds the same row checksums,
//! totals and generation as the other files have, so a reader of the file needs to trust neither the engine
//! nor this crate.
//!
//! After a crash, redb silently rolls back to an earlier commit if the last one is damaged. The node could
//! then sign twice, so the file is checked against the witness in [`crate::lock`], and an older file is
//! refused whatever the cause.

mod disk;
mod engine;
mod recovery;
mod transaction;

use std::fs::{self, File};
use std::marker::PhantomData;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use migrations::{Lineage, Row, Table};
use parking_lot::{Mutex, MutexGuard};
use redb::StorageBackend;
use redb::backends::FileBackend;
use rustix::fs::{CWD, RenameFlags, renameat_with};
use rustix::io::Errno;

use self::disk::Disk;
use self::engine::{Engine, WriteOutcome, builder, open_failed};
pub use self::transaction::Transaction;
use crate::contain::catch_panic;
use crate::head::{FileId, Generation, Head};
use crate::lock::{FileLock, Witness, create_data_dir, sync_dir};
use crate::migrate::is_outdated;
use crate::state::State;
use crate::{DatabaseFile, StoreError, page_cache, presence};

/// An open redb file whose tables are `T`. Transactions are made one at a time, reads from any thread.
pub struct RedbFile<T> {
    state: State<Engine>,
    /// Held during a transaction or recovery.
    writing: Mutex<()>,
    disk: Disk,
    /// `None` on a test disk.
    place: Option<OpenFile>,
    was_migrated: bool,
    tables: PhantomData<fn() -> T>,
}

/// The open file on disk.
struct OpenFile {
    path: PathBuf,
    handle: File,
    /// Device and inode.
    inode: (u64, u64),
    lock: FileLock,
}

/// Creates an empty database under a temporary name, then renames it. redb writes its magic number last, and
/// a file without it looks the same as a damaged one.
pub(crate) fn create(path: &Path, file: DatabaseFile) -> Result<(), StoreError> {
    let draft = path.with_extension("redb.new");
    let failed = |source| StoreError::Io { file, action: "creating", path: draft.clone(), source };
    // Empties the draft of an earlier attempt.
    fs::File::create(&draft).map_err(failed)?;
    catch_panic(file, || builder().create(&draft).map(drop).map_err(|error| open_failed(file, error)))?;
    // Never replace an existing file, even if the earlier lookup missed it.
    match renameat_with(CWD, &draft, CWD, path, RenameFlags::NOREPLACE) {
        // Some file systems do not know the flag.
        Err(Errno::INVAL | Errno::NOSYS | Errno::NOTSUP) => fs::rename(&draft, path).map_err(failed),
        renamed => renamed.map_err(|error| failed(error.into())),
    }
}

/// Opens a file that [`create`] made. An empty file or a dangling symlink means lost data, so it is an error
/// and is not recreated.
fn open_created(path: PathBuf, file: DatabaseFile, lock: FileLock) -> Result<(Disk, OpenFile), StoreError> {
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
    // The previous process may have ended after a failed sync.
    page_cache::reload(&handle);
    let backend = FileBackend::new(handle.try_clone().map_err(failed)?);
    let disk = Disk::new(backend).reserving(handle.try_clone().map_err(failed)?);
    Ok((disk, OpenFile { path, handle, inode: (found.dev(), found.ino()), lock }))
}

impl<T: Table> RedbFile<T> {
    /// Opens `<dir>/<name>.redb`, creating it when absent, verifies it (the engine's own check, then every
    /// row) and brings the schema up to date.
    ///
    /// # Errors
    /// Every variant of [`StoreError`] but `Missing`.
    pub fn open(dir: &Path) -> Result<Self, StoreError> {
        Self::open_with(dir, T::LINEAGE)
    }

    /// As [`RedbFile::open`], but an absent file is an error: for commands that read.
    ///
    /// # Errors
    /// Every variant of [`StoreError`].
    pub fn open_existing(dir: &Path) -> Result<Self, StoreError> {
        let path = dir.join(format!("{}.redb", T::LINEAGE.file));
        if !presence::is_file(&path, T::LINEAGE.file)? {
            return Err(StoreError::Missing { file: T::LINEAGE.file, path });
        }
        Self::open(dir)
    }

    /// Whether the file is missing although a witness in its lock file shows that it existed. An interrupted
    /// creation leaves no witness.
    ///
    /// # Errors
    /// The directory is unreadable, or another process has the lock.
    pub fn is_lost(dir: &Path) -> Result<bool, StoreError> {
        let file = T::LINEAGE.file;
        if presence::is_taken(&dir.join(format!("{file}.redb")), file)? {
            return Ok(false);
        }
        Ok(FileLock::take(dir, file)?.witness().is_some())
    }

    /// Reads the database's id and last commit from its lock file, even while another process has it open.
    /// The database itself may be newer.
    #[must_use]
    pub fn witnessed(dir: &Path) -> Option<(FileId, Generation)> {
        let lock = File::open(dir.join(format!("{}.lock", T::LINEAGE.file))).ok()?;
        Witness::read(&lock).map(|last| (last.id, last.generation))
    }

    /// Opens a database on the given backend, without a lock: for tests with a failing disk.
    ///
    /// # Errors
    /// As [`RedbFile::open`].
    pub fn open_on(disk: impl StorageBackend) -> Result<Self, StoreError> {
        catch_panic(T::LINEAGE.file, || Self::from_disk(Disk::new(disk), None, T::LINEAGE))
    }

    pub(crate) fn open_with(dir: &Path, lineage: &'static Lineage) -> Result<Self, StoreError> {
        let file = lineage.file;
        create_data_dir(dir, file)?;
        let lock = FileLock::take(dir, file)?;
        let path = dir.join(format!("{file}.redb"));
        if !presence::is_taken(&path, file)? {
            create(&path, file)?;
        }
        let (disk, place) = open_created(path, file, lock)?;
        sync_dir(dir, file)?;
        // Closing a file that was found damaged may panic too.
        catch_panic(file, || Self::from_disk(disk, Some(place), lineage))
    }

    fn from_disk(disk: Disk, place: Option<OpenFile>, lineage: &'static Lineage) -> Result<Self, StoreError> {
        let file = lineage.file;
        let engine = Engine::open(disk.clone(), file)?;
        let witness = place.as_ref().and_then(|place| place.lock.witness());
        let (head, found) = catch_panic(file, || engine.verify_and_migrate::<T>(lineage, witness))?;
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

    /// Records the last commit in the lock file, for the next open.
    fn write_witness(&self, head: &Head) {
        if let Some(place) = &self.place {
            place.lock.write_witness(Witness::of(head));
        }
    }

    /// Runs `work` in one exclusive transaction and makes its changes durable before returning. When `work`
    /// fails nothing of it stays; when it changes nothing nothing is written.
    ///
    /// # Errors
    /// What `work` returns; [`StoreError::Stopped`] after an earlier failed write; otherwise what failed, and
    /// the file is stopped.
    pub fn transact<R, E: From<StoreError>>(
        &self,
        work: impl FnOnce(&mut Transaction<'_, T>) -> Result<R, E>,
    ) -> Result<R, E> {
        // A stopped file refuses at once, also while a recovery has the lock.
        self.state.for_writing()?;
        let _writing = self.write_lock();
        let (engine, before) = self.state.for_writing()?;
        let WriteOutcome { head, failure, answer } =
            self.stop_on_error(&engine, || engine.write(before, work))?;
        if head.generation != before.generation {
            self.write_witness(&head);
        }
        self.state.acknowledge(head);
        if let Some(failure) = failure {
            self.state.stop(&failure);
        }
        answer
    }

    /// Runs engine code, and stops the file if it fails: even after a failed read, redb refuses everything
    /// until it is reopened.
    fn stop_on_error<R>(
        &self,
        engine: &Engine,
        work: impl FnOnce() -> Result<R, StoreError>,
    ) -> Result<R, StoreError> {
        catch_panic(engine.file, work).inspect_err(|error| {
            self.state.stop(error);
        })
    }

    /// The value of a row.
    ///
    /// # Errors
    /// The engine failed, or the row is damaged.
    pub fn get(&self, table: T, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let engine = self.state.for_reading()?;
        self.stop_on_error(&engine, || engine.read(table.name(), key))
    }

    /// Calls `visitor` with key and value of every row of `table` whose key starts with `prefix`, in key
    /// order.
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
        self.stop_on_error(&engine, || engine.visit(table.name(), prefix, visitor))?
    }

    /// All rows of `table` whose key starts with `prefix`, in key order. For tables that are known to be
    /// small.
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

    /// Number of the last commit. Waits for a commit in progress, which lets a standby group detect a hung
    /// disk.
    #[must_use]
    pub fn generation(&self) -> Generation {
        let _writing = self.write_lock();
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

    /// Takes the write lock.
    fn write_lock(&self) -> MutexGuard<'_, ()> {
        self.writing.lock()
    }

    /// Overwrites a row, bypassing checksum and totals, to simulate damage.
    #[cfg(test)]
    pub(crate) fn write_raw(&self, table: &str, key: &[u8], bytes: &[u8]) {
        let engine = self.state.for_reading().unwrap().database.begin_write().unwrap();
        engine.open_table(engine::definition(table)).unwrap().insert(key, bytes).unwrap();
        engine.commit().unwrap();
    }
}
