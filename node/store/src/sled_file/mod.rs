//! A database file on sled 0.34, with what that engine lacks added around it.
//!
//! All rows lie in sled's default tree under `table name, 0, key`, because one tree gives one atomic batch. What sled does
//! not promise is contained here:
//!
//! * durability: `flush` ends in `sync_file_range` on Linux, so `write_durably` calls `fdatasync` on an own
//!   handle of `<path>/db` afterwards; the periodic flush is off, nothing is written behind the caller's back;
//! * damaged files panic at open or roll back silently to an earlier commit: see `contain`, the account in `head` and the
//!   witness in `lock`; [`SledFile::rolled_back_from`] tells;
//! * a crash during an open can leave a partial snapshot or partial settings, which the next open takes for corruption: see `remove_partial_files`;
//! * its file lock is released by a background thread some time after a close: opening waits for it, bounded, since our
//!   own lock already proves that no other process has the file.

pub(crate) mod compaction;
mod journal;
mod packing;
mod recovery;

use std::fs::{self, File, OpenOptions};
use std::io;
use std::marker::PhantomData;
use std::path::{Path, PathBuf};
#[cfg(any(test, feature = "faulty-disk"))]
use std::sync::atomic::AtomicBool;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use migrations::{DatabaseFile, JournalTable, Lineage, Row, Rows, RowsError, Table};

use self::recovery::Mender;
use crate::batch::{Batch, Changes};
use crate::contain::contained;
use crate::head::{FileId, Generation, HEAD_KEY, HEAD_TABLE, Head, Tally};
use crate::lock::{FileLock, Witness, create_folder, sync_folder};
use crate::migrate::{is_outdated, refuse_newer, step_failed};
use crate::state::State;
use crate::{StoreError, frame, presence};

/// Page cache of one file, bytes. What is read while a node runs are rows of the last slots; the registry is in memory as a whole.
const CACHE_BYTES: u64 = 16 * 1024 * 1024;
/// How often, and how long apart, an open waits for sled's own lock: two seconds in all.
const LOCK_ATTEMPTS: u32 = 200;
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// An open sled file whose tables are `T`. Reads may come from any thread; commits are made one at a time.
pub struct SledFile<T> {
    shared: Arc<Shared>,
    mending: Option<JoinHandle<()>>,
    rolled_back_from: Option<Generation>,
    was_migrated: bool,
    tables: PhantomData<fn() -> T>,
}

/// What the thread that recovers the file has too.
struct Shared {
    state: State<Engine>,
    /// Held for a commit, and for a recovery.
    writing: Mutex<()>,
    /// The rows of a failed commit as they were before it. The engine may show the new ones; readers get these.
    undo: Mutex<Arc<Changes>>,
    /// The journal's. The registry is opened anew by its owner.
    mender: Option<Mender>,
    /// Bytes of the log after the last compaction.
    compacted: AtomicU64,
    lineage: &'static Lineage,
    path: PathBuf,
    device: Device,
    lock: FileLock,
}

impl Shared {
    /// Runs engine code, and stops the file if it fails. sled writes while it reads, and after a failure refuses everything until it is opened anew.
    fn stopping<R>(&self, work: impl FnOnce() -> Result<R, StoreError>) -> Result<R, StoreError> {
        contained(self.lineage.file, work).inspect_err(|error| {
            if self.state.stop(error)
                && let Some(mender) = &self.mender
            {
                tracing::error!(%error, "the {} is not writable; duties continue, and writes resume when the disk works", self.lineage.file);
                mender.wake();
            }
        })
    }

    /// Waits while a compaction changes the engine, and never for a recovery.
    fn for_reading(&self) -> Result<Arc<Engine>, StoreError> {
        self.state.for_reading().or_else(|_| {
            let _writing = self.state.failure().is_none().then(|| self.writing());
            self.state.for_reading()
        })
    }

    /// Panics are contained inside the lock, so a poisoned one still guards a sound state.
    fn writing(&self) -> MutexGuard<'_, ()> {
        self.writing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn undo(&self) -> Arc<Changes> {
        Arc::clone(&self.undo.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn set_undo(&self, undo: Changes) {
        *self.undo.lock().unwrap_or_else(PoisonError::into_inner) = Arc::new(undo);
    }
}

impl<T> Drop for SledFile<T> {
    /// The lock is free when this returns.
    fn drop(&mut self) {
        if let Some((mender, mending)) = self.shared.mender.as_ref().zip(self.mending.take()) {
            mender.dismiss();
            // A panic there has been printed.
            let _ = mending.join();
        }
    }
}

impl<T: Table + Ord> SledFile<T> {
    /// Opens `<folder>/<name>`, creating it when absent, verifies every row and brings the schema up to date.
    ///
    /// # Errors
    /// Every variant of [`StoreError`] but `Missing`.
    pub fn open(folder: &Path) -> Result<Self, StoreError> {
        Self::open_with(folder, T::LINEAGE)
    }

    /// As [`SledFile::open`], but an absent file is an error: for commands that read.
    ///
    /// # Errors
    /// Every variant of [`StoreError`].
    pub fn open_existing(folder: &Path) -> Result<Self, StoreError> {
        let path = folder.join(T::LINEAGE.file.name());
        if !presence::is_file(&path.join("db"), T::LINEAGE.file)? {
            return Err(StoreError::Missing { file: T::LINEAGE.file, path });
        }
        Self::open(folder)
    }

    /// Whether some process has the file in `folder` open. Neither opens nor migrates it.
    #[must_use]
    pub fn is_in_use(folder: &Path) -> bool {
        FileLock::is_held(folder, T::LINEAGE.file)
    }

    pub(crate) fn open_with(folder: &Path, lineage: &'static Lineage) -> Result<Self, StoreError> {
        create_folder(folder, lineage.file)?;
        let lock = FileLock::take(folder, lineage.file)?;
        let path = folder.join(lineage.file.name());
        let witness = if presence::is_file(&path.join("db"), lineage.file)? { lock.witness() } else { None };
        let device = Device::default();
        let engine = contained(lineage.file, || Engine::open(&path, lineage.file, device.clone()))?;
        sync_folder(&path, lineage.file)?;
        sync_folder(folder, lineage.file)?;
        let (head, found) = contained(lineage.file, || engine.adopt(lineage))?;
        let rolled_back_from = witness.and_then(|last| went_back(last, found));
        if let Some(last) = rolled_back_from {
            tracing::warn!(file = %lineage.file, from = last.0, to = found.generation.0,
                "database rollback detected: the file was damaged or replaced by an older copy");
        }
        lock.write_witness(Witness::of(&head));
        let (mender, calls) = (lineage.file == DatabaseFile::Journal).then(Mender::new).unzip();
        let (state, writing, undo) = (State::new(engine, head), Mutex::default(), Mutex::default());
        let compacted = AtomicU64::default();
        let shared =
            Arc::new(Shared { state, writing, undo, mender, compacted, lineage, path, device, lock });
        let mending = calls.map(|calls| Mender::start(&shared, calls)).transpose().map_err(|source| {
            StoreError::Io { file: lineage.file, action: "opening", path: shared.path.clone(), source }
        })?;
        let was_migrated = is_outdated(lineage, found.schema);
        Ok(Self { shared, mending, rolled_back_from, was_migrated, tables: PhantomData })
    }

    /// The commit that this file had reached before, when it was found at an earlier one at open. Rows and head are of one
    /// commit all the same: for the registry it means more blocks to read again, for the journal that records are lost.
    #[must_use]
    pub fn rolled_back_from(&self) -> Option<Generation> {
        self.rolled_back_from
    }

    /// Whether opening took an existing file to a newer schema, which older versions cannot open.
    #[must_use]
    pub fn was_migrated(&self) -> bool {
        self.was_migrated
    }

    /// Makes a batch durable, as one: after a crash all of it is there or none. Returns the generation of the commit; an
    /// empty batch changes nothing and returns the present one.
    ///
    /// # Errors
    /// [`StoreError::Stopped`] after an earlier failure; otherwise what failed, and the file is stopped.
    pub fn commit(&self, batch: Batch<T>) -> Result<Generation, StoreError> {
        let shared = &self.shared;
        // A stopped file refuses at once, also while a recovery has the lock.
        if shared.state.failure().is_some() {
            return Err(StoreError::Stopped { file: shared.lineage.file });
        }
        let _writing = shared.writing();
        let (engine, head) = shared.state.for_writing()?;
        if batch.is_empty() {
            return Ok(head.generation);
        }
        let mut undo = Changes::new();
        let written = shared.stopping(|| engine.write(head, batch.into_changes(), &mut undo));
        let next = written.inspect_err(|_| shared.set_undo(undo))?;
        shared.state.acknowledge(next);
        shared.lock.write_witness(Witness::of(&next));
        Ok(next.generation)
    }

    /// Why the file takes no writes now. Never waits for the disk.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.shared.state.failure()
    }

    /// Lets a stopped file take writes again; does nothing to one that works. Blocks. The journal calls it by itself.
    ///
    /// Once the disk has room and takes a write, the file is opened anew under the same lock and verified as at a start. It must have every commit
    /// that was acknowledged, and take one more, which takes back the commit that failed.
    ///
    /// # Errors
    /// The file stays stopped. [`StoreError::may_pass`] tells whether to try again.
    pub fn recover(&self) -> Result<(), StoreError> {
        self.shared.recover()
    }

    /// Writes the file anew if it has many times the bytes of its rows, and returns whether it did. Commits wait meanwhile.
    ///
    /// # Errors
    /// The disk refuses, or is nearly full. No row is lost then.
    pub fn compact_if_sparse(&self) -> Result<bool, StoreError> {
        self.shared.compact_if_sparse()
    }

    /// The value of a row.
    ///
    /// # Errors
    /// The engine failed, or the row is damaged.
    pub fn get(&self, table: T, key: &[u8]) -> Result<Option<Vec<u8>>, StoreError> {
        let engine = self.shared.for_reading()?;
        let undo = self.shared.undo();
        if !undo.is_empty()
            && let Some(before) = undo.get(&(table.name().to_owned(), key.to_vec()))
        {
            return Ok(before.clone());
        }
        self.shared.stopping(|| Ok(engine.get(table.name(), key)?.map(|(value, _)| value)))
    }

    /// Calls `visitor` with key and value of every row of `table` whose key starts with `prefix`, in key order.
    ///
    /// # Errors
    /// As [`SledFile::get`], or what `visitor` returns, which ends the visit.
    pub fn visit<E: From<StoreError>>(
        &self,
        table: T,
        prefix: &[u8],
        mut visitor: impl FnMut(&[u8], &[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        let (engine, undo, name) = (self.shared.for_reading()?, self.shared.undo(), table.name());
        let undone = undo.iter().filter(|((of, key), _)| of == name && key.starts_with(prefix));
        let mut undone = undone.map(|((_, key), before)| (key, before)).peekable();
        let mut rows = engine.db.scan_prefix(full_key(name, prefix));
        loop {
            let next = self.shared.stopping(|| engine.open_next(rows.next()))?;
            let mut is_undone = false;
            while let Some((key, before)) =
                undone.next_if(|(key, _)| next.as_ref().is_none_or(|row| **key <= row.key))
            {
                is_undone = next.as_ref().is_some_and(|row| row.key == *key);
                before.iter().try_for_each(|value| visitor(key, value))?;
            }
            let Some(OpenRow { key, value, .. }) = next else { return Ok(()) };
            if !is_undone {
                visitor(&key, &value)?;
            }
        }
    }

    /// Calls `visitor` with the values of `table`, from the last key backwards, while it returns true.
    ///
    /// # Errors
    /// As [`SledFile::get`], and while the file is stopped.
    pub fn visit_back(&self, table: T, mut visitor: impl FnMut(&[u8]) -> bool) -> Result<(), StoreError> {
        // No commit fails meanwhile, whose rows would have to be hidden.
        let _writing = self.shared.writing();
        let (engine, _) = self.shared.state.for_writing()?;
        let mut rows = engine.db.scan_prefix(full_key(table.name(), &[]));
        while let Some(row) = self.shared.stopping(|| engine.open_next(rows.next_back()))?
            && visitor(&row.value)
        {}
        Ok(())
    }

    /// All rows of `table` whose key starts with `prefix`, in key order. For tables that are known to be small.
    ///
    /// # Errors
    /// As [`SledFile::get`].
    pub fn rows(&self, table: T, prefix: &[u8]) -> Result<Vec<Row>, StoreError> {
        let mut rows = Vec::new();
        self.visit::<StoreError>(table, prefix, |key, value| {
            rows.push((key.to_vec(), value.to_vec()));
            Ok(())
        })?;
        Ok(rows)
    }

    /// Number of the last commit.
    #[must_use]
    pub fn generation(&self) -> Generation {
        self.shared.state.head().generation
    }

    /// Identity of the file.
    #[must_use]
    pub fn id(&self) -> FileId {
        self.shared.state.head().id
    }

    /// Schema of the file.
    #[must_use]
    pub fn schema(&self) -> u32 {
        self.shared.state.head().schema
    }

    /// Puts bytes in the place of a row past checksum and account, as damage would.
    #[cfg(test)]
    pub(crate) fn write_raw(&self, table: &str, key: &[u8], bytes: &[u8]) {
        let engine = self.shared.state.for_reading().unwrap();
        engine.db.insert(full_key(table, key), bytes).unwrap();
        engine.db.flush().unwrap();
    }

    /// Makes every later sync fail.
    #[cfg(any(test, feature = "faulty-disk"))]
    pub fn break_disk(&mut self) -> io::Result<()> {
        self.disk_switch().store(true, Ordering::SeqCst);
        Ok(())
    }

    /// Syncs fail while this switch is on.
    #[cfg(any(test, feature = "faulty-disk"))]
    #[must_use]
    pub fn disk_switch(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.shared.device.is_broken)
    }
}

/// Syncs files; tests can break it.
#[derive(Clone, Default)]
struct Device {
    #[cfg(any(test, feature = "faulty-disk"))]
    is_broken: Arc<AtomicBool>,
}

impl Device {
    fn sync(&self, file: &File) -> io::Result<()> {
        #[cfg(any(test, feature = "faulty-disk"))]
        if self.is_broken.load(Ordering::SeqCst) {
            return Err(io::Error::other("input/output error"));
        }
        file.sync_data()
    }
}

/// sled and the handle that makes its log durable.
struct Engine {
    db: sled::Db,
    log: File,
    /// Of all keys and values: counted when the file is verified, and kept up by writes.
    bytes: AtomicU64,
    /// Those of the journal's duty records among them.
    duty_bytes: AtomicU64,
    device: Device,
    path: PathBuf,
    file: DatabaseFile,
}

/// A row whose checksum was right.
struct OpenRow {
    key: Vec<u8>,
    value: Vec<u8>,
    sum: u32,
}

/// The generation of the witness when the file found is older. A file of another identity was put there on purpose; one
/// without any commit (generation 0) in a place where commits were made has lost them.
fn went_back(last: Witness, found: Head) -> Option<Generation> {
    (last.is_beyond(&found) || found.generation == Generation(0)).then_some(last.generation)
}

fn full_key(table: &str, key: &[u8]) -> Vec<u8> {
    let mut full = Vec::with_capacity(table.len().saturating_add(key.len()).saturating_add(1));
    full.extend_from_slice(table.as_bytes());
    full.push(0);
    full.extend_from_slice(key);
    full
}

fn row_bytes(key: &[u8], value: Option<&[u8]>) -> u64 {
    value.map_or(0, |value| u64::try_from(key.len().saturating_add(value.len())).unwrap_or(u64::MAX))
}

fn is_lock_error(error: &sled::Error) -> bool {
    matches!(error, sled::Error::Io(cause) if cause.to_string().contains("could not acquire lock"))
}

/// At every open sled writes a snapshot of its page table to `snap.<position>.generating` and renames it. It does not skip that name when it
/// looks for the newest snapshot. Nothing is lost with such a file: the snapshot before it is removed only after the rename, and the log has the rest.
///
/// sled writes its settings (`conf`) in two steps, and before it makes the log (`db`). Without a log they may be partial, and describe nothing.
fn remove_partial_files(path: &Path) -> io::Result<()> {
    if !path.is_dir() {
        return Ok(());
    }
    for entry in fs::read_dir(path)? {
        let entry = entry?.path();
        let is_snapshot = entry.extension().is_some_and(|extension| extension == "generating");
        if is_snapshot || (entry.ends_with("conf") && !path.join("db").try_exists()?) {
            fs::remove_file(entry)?;
        }
    }
    Ok(())
}

impl Engine {
    fn open(path: &Path, file: DatabaseFile, device: Device) -> Result<Self, StoreError> {
        compaction::finish(path)
            .and_then(|()| remove_partial_files(path))
            .map_err(|source| StoreError::Io { file, action: "opening", path: path.to_owned(), source })?;
        let config = sled::Config::new().path(path).cache_capacity(CACHE_BYTES).flush_every_ms(None);
        let mut attempt = 1;
        let db = loop {
            match config.open() {
                Ok(db) => break db,
                Err(error) if attempt < LOCK_ATTEMPTS && is_lock_error(&error) => {
                    attempt += 1;
                    thread::sleep(LOCK_PAUSE);
                }
                Err(error) => return Err(failed(file, "opening", error)),
            }
        };
        let log_path = path.join("db");
        let log = OpenOptions::new().write(true).open(&log_path).map_err(|source| StoreError::Io {
            file,
            action: "opening",
            path: log_path,
            source,
        })?;
        let (bytes, duty_bytes) = (AtomicU64::default(), AtomicU64::default());
        Ok(Self { db, log, bytes, duty_bytes, device, path: path.to_owned(), file })
    }

    /// Holds every row against the head, and returns that; a new one for an empty file.
    fn verify(&self, lineage: &Lineage) -> Result<Head, StoreError> {
        let head = match self.head()? {
            Some(head) => head,
            None if self.db.is_empty() => Head::new(self.file),
            None => return Err(self.damaged("the head record is missing")),
        };
        refuse_newer(lineage, head.schema)?;
        self.tally()?.compare(&head).map_err(|detail| self.damaged(detail))?;
        Ok(head)
    }

    /// Verifies the file and brings it to the newest schema; an empty file gets its first head. Returns the head that stands
    /// now and the one that was found.
    fn adopt(&self, lineage: &'static Lineage) -> Result<(Head, Head), StoreError> {
        let mut head = self.verify(lineage)?;
        let found = head;
        for step in lineage.after(head.schema) {
            let mut rows = Overlay { engine: self, changes: Changes::new() };
            (step.apply)(&mut rows).map_err(|source| step_failed(self.file, step, source))?;
            let changes = rows.changes;
            head.schema = step.number;
            head = self.write(head, changes, &mut Changes::new())?;
            tracing::info!(file = %self.file, schema = step.number, step = step.name, "schema migration applied");
        }
        Ok((head, found))
    }

    fn head(&self) -> Result<Option<Head>, StoreError> {
        let stored =
            self.db.get(full_key(HEAD_TABLE, HEAD_KEY)).map_err(|error| self.failed("reading", error))?;
        stored
            .map(|bytes| Head::unseal(self.file, &bytes).map_err(|error| error.in_file(self.file)))
            .transpose()
    }

    /// Reads every row once.
    fn tally(&self) -> Result<Tally, StoreError> {
        let head_key = full_key(HEAD_TABLE, HEAD_KEY);
        let duties = full_key(JournalTable::Duties.name(), &[]);
        let (mut tally, mut size, mut of_duties) = (Tally::default(), 0_u64, 0_u64);
        for row in self.db.iter() {
            let (full, bytes) = row.map_err(|error| self.failed("reading", error))?;
            if full != head_key {
                let row = self.open_row(&full, &bytes)?;
                tally.add(row.sum);
                let length = row_bytes(&row.key, Some(&row.value));
                size = size.saturating_add(length);
                if full.starts_with(&duties) {
                    of_duties = of_duties.saturating_add(length);
                }
            }
        }
        self.bytes.store(size, Ordering::Relaxed);
        self.duty_bytes.store(of_duties, Ordering::Relaxed);
        Ok(tally)
    }

    fn open_next(
        &self,
        next: Option<sled::Result<(sled::IVec, sled::IVec)>>,
    ) -> Result<Option<OpenRow>, StoreError> {
        let next = next.transpose().map_err(|error| self.failed("reading", error))?;
        next.map(|(full, bytes)| self.open_row(&full, &bytes)).transpose()
    }

    fn open_row(&self, full: &[u8], bytes: &[u8]) -> Result<OpenRow, StoreError> {
        let split = full.iter().position(|byte| *byte == 0);
        let parts = split.and_then(|at| full.split_at_checked(at));
        let (table, rest) = parts.ok_or_else(|| self.damaged("a row belongs to no table"))?;
        let name = std::str::from_utf8(table).map_err(|_| self.damaged("a row belongs to no table"))?;
        let key = rest.get(1..).unwrap_or_default();
        let (value, sum) = frame::unseal(name, key, bytes)
            .ok_or_else(|| self.damaged(format!("a row of table `{name}` fails its checksum")))?;
        let value = if self.packs(name) { packing::unpack(value) } else { Some(value.to_vec()) };
        let value =
            value.ok_or_else(|| self.damaged(format!("a row of table `{name}` cannot be decompressed")))?;
        Ok(OpenRow { key: key.to_vec(), value, sum })
    }

    fn packs(&self, table: &str) -> bool {
        self.file == DatabaseFile::Journal && table == JournalTable::Duties.name()
    }

    fn get(&self, table: &str, key: &[u8]) -> Result<Option<(Vec<u8>, u32)>, StoreError> {
        let full = full_key(table, key);
        let stored = self.db.get(&full).map_err(|error| self.failed("reading", error))?;
        stored.map(|bytes| self.open_row(&full, &bytes).map(|row| (row.value, row.sum))).transpose()
    }

    /// Writes changes and the head that accounts for them, durably. Returns the new head; `undo` gets the rows as they were.
    fn write(&self, head: Head, changes: Changes, undo: &mut Changes) -> Result<Head, StoreError> {
        let mut head = head.advanced();
        let mut batch = sled::Batch::default();
        for ((table, key), value) in changes {
            let (old, before) = self.get(&table, &key)?.unzip();
            for bytes in std::iter::once(&self.bytes).chain(self.packs(&table).then_some(&self.duty_bytes)) {
                bytes.fetch_add(row_bytes(&key, value.as_deref()), Ordering::Relaxed);
                bytes.fetch_sub(row_bytes(&key, old.as_deref()), Ordering::Relaxed);
            }
            let value = value.map(|value| if self.packs(&table) { packing::pack(&value) } else { value });
            let sealed = value.map(|value| frame::seal(&table, &key, &value));
            head.account(before, sealed.as_ref().map(|(_, sum)| *sum));
            match sealed {
                Some((bytes, _)) => batch.insert(full_key(&table, &key), bytes),
                None => batch.remove(full_key(&table, &key)),
            }
            undo.insert((table, key), old);
        }
        batch.insert(full_key(HEAD_TABLE, HEAD_KEY), head.seal());
        self.write_durably(batch)?;
        Ok(head)
    }

    /// The only place where a sled file in use is written: batch, flush, `fdatasync`, and only then the return.
    fn write_durably(&self, batch: sled::Batch) -> Result<(), StoreError> {
        self.db.apply_batch(batch).map_err(|error| self.failed("writing", error))?;
        self.db.flush().map_err(|error| self.failed("flushing", error))?;
        self.device.sync(&self.log).map_err(|source| StoreError::Io {
            file: self.file,
            action: "syncing",
            path: self.path.join("db"),
            source,
        })
    }

    fn failed(&self, action: &'static str, error: sled::Error) -> StoreError {
        failed(self.file, action, error)
    }

    fn damaged(&self, detail: impl Into<String>) -> StoreError {
        StoreError::damaged(self.file, detail)
    }
}

fn failed(file: DatabaseFile, action: &'static str, error: sled::Error) -> StoreError {
    if matches!(error, sled::Error::Corruption { .. }) {
        return StoreError::damaged(file, error.to_string());
    }
    StoreError::Engine { file, action, source: Box::new(error) }
}

/// The rows a schema step sees: the file, and over it what the step changed so far.
struct Overlay<'a> {
    engine: &'a Engine,
    changes: Changes,
}

impl Rows for Overlay<'_> {
    fn get(&mut self, table: &str, key: &[u8]) -> Result<Option<Vec<u8>>, RowsError> {
        match self.changes.get(&(table.to_owned(), key.to_vec())) {
            Some(change) => Ok(change.clone()),
            None => Ok(self.engine.get(table, key)?.map(|(value, _)| value)),
        }
    }

    fn scan(&mut self, table: &str) -> Result<Vec<Row>, RowsError> {
        let mut rows = std::collections::BTreeMap::new();
        for row in self.engine.db.scan_prefix(full_key(table, &[])) {
            let (full, bytes) = row.map_err(|error| self.engine.failed("reading", error))?;
            let OpenRow { key, value, .. } = self.engine.open_row(&full, &bytes)?;
            rows.insert(key, value);
        }
        for ((_, key), change) in self.changes.iter().filter(|((name, _), _)| name == table) {
            match change {
                Some(value) => rows.insert(key.clone(), value.clone()),
                None => rows.remove(key),
            };
        }
        Ok(rows.into_iter().collect())
    }

    fn put(&mut self, table: &str, key: &[u8], value: &[u8]) -> Result<(), RowsError> {
        self.changes.insert((table.to_owned(), key.to_vec()), Some(value.to_vec()));
        Ok(())
    }

    fn remove(&mut self, table: &str, key: &[u8]) -> Result<(), RowsError> {
        self.changes.insert((table.to_owned(), key.to_vec()), None);
        Ok(())
    }
}
