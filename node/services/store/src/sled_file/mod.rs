//! A database file on sled 0.34, plus the guarantees that sled lacks.
//!
//! All rows are in sled's default tree under `table name, 0, key`, because one tree gives one atomic batch.
//! This module works around these gaps in sled:
//!
//! * durability: `flush` ends in `sync_file_range` on Linux, so `write_durably` then calls `fdatasync` on its
//!   own handle of `<path>/db`; the periodic flush is off, so nothing is written in the background;
//! * damaged files panic at open or roll back silently to an earlier commit: see `contain`, the totals in
//!   `head` and the witness in `lock`; [`SledFile::rolled_back_from`] reports it;
//! * a crash during an open can leave a partial snapshot or partial settings, which the next open takes for
//!   corruption: see `remove_partial_files`;
//! * its file lock is released by a background thread some time after a close: opening waits for it, bounded,
//!   since our own lock already proves that no other process has the file.

pub(crate) mod compaction;
mod journal;
mod packing;
mod recovery;

use std::fs::{self, File, OpenOptions};
use std::io;
use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::sync::Arc;
#[cfg(any(test, feature = "faulty-disk"))]
use std::sync::atomic::AtomicBool;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use migrations::{DatabaseFile, JournalTable, Lineage, Row, Rows, RowsError, Table};
use parking_lot::{Mutex, MutexGuard};

use self::recovery::RecoveryThread;
use crate::batch::{Batch, Changes};
use crate::contain::catch_panic;
use crate::head::{FileId, Generation, HEAD_KEY, HEAD_TABLE, Head, Tally};
use crate::lock::{FileLock, Witness, create_data_dir, sync_dir};
use crate::migrate::{is_outdated, refuse_newer, step_failed};
use crate::state::State;
use crate::{StoreError, frame, presence};

/// Size of sled's cache per file, in bytes. A running node reads only rows of recent slots; the whole
/// registry is in memory.
const CACHE_BYTES: u64 = 16 * 1024 * 1024;
/// Attempts to take sled's own lock at open, and the pause between them: 2 s in all.
const LOCK_ATTEMPTS: u32 = 200;
const LOCK_PAUSE: Duration = Duration::from_millis(10);

/// An open sled file whose tables are `T`. Reads may come from any thread; commits are made one at a time.
pub struct SledFile<T> {
    shared: Arc<Shared>,
    recovery_handle: Option<JoinHandle<()>>,
    rolled_back_from: Option<Generation>,
    was_migrated: bool,
    tables: PhantomData<fn() -> T>,
}

/// State shared with the file's recovery thread.
struct Shared {
    state: State<Engine>,
    /// Held during a commit or recovery.
    writing: Mutex<()>,
    /// Previous values of the rows of a failed commit. Readers get these, since sled may show the new ones.
    undo: Mutex<Arc<Changes>>,
    /// Journal only. The registry is reopened by its owner.
    recovery_thread: Option<RecoveryThread>,
    /// Bytes of the log after the last compaction.
    compacted: AtomicU64,
    lineage: &'static Lineage,
    path: PathBuf,
    device: Device,
    lock: FileLock,
}

impl Shared {
    /// Runs engine code, and stops the file if it fails. sled also writes during reads, and after a failure
    /// refuses everything until it is reopened.
    fn stop_on_error<R>(&self, work: impl FnOnce() -> Result<R, StoreError>) -> Result<R, StoreError> {
        catch_panic(self.lineage.file, work).inspect_err(|error| {
            if self.state.stop(error)
                && let Some(recovery_thread) = &self.recovery_thread
            {
                tracing::error!(%error, "the {} is not writable; duties continue, and writes resume when the disk works", self.lineage.file);
                recovery_thread.wake();
            }
        })
    }

    /// Returns the engine. Waits for a compaction, but never for a recovery.
    fn for_reading(&self) -> Result<Arc<Engine>, StoreError> {
        self.state.for_reading().or_else(|_| {
            let _writing = self.state.failure().is_none().then(|| self.write_lock());
            self.state.for_reading()
        })
    }

    /// Takes the write lock.
    fn write_lock(&self) -> MutexGuard<'_, ()> {
        self.writing.lock()
    }

    fn undo(&self) -> Arc<Changes> {
        Arc::clone(&self.undo.lock())
    }

    fn set_undo(&self, undo: Changes) {
        *self.undo.lock() = Arc::new(undo);
    }
}

impl<T> Drop for SledFile<T> {
    /// The lock is free when this returns.
    fn drop(&mut self) {
        if let Some((recovery_thread, recovery_handle)) =
            self.shared.recovery_thread.as_ref().zip(self.recovery_handle.take())
        {
            recovery_thread.dismiss();
            // Any panic was already printed.
            let _ = recovery_handle.join();
        }
    }
}

impl<T: Table + Ord> SledFile<T> {
    /// Opens `<dir>/<name>`, creating it when absent, verifies every row and brings the schema up to date.
    ///
    /// # Errors
    /// Every variant of [`StoreError`] but `Missing`.
    pub fn open(dir: &Path) -> Result<Self, StoreError> {
        Self::open_with(dir, T::LINEAGE)
    }

    /// As [`SledFile::open`], but an absent file is an error: for commands that read.
    ///
    /// # Errors
    /// Every variant of [`StoreError`].
    pub fn open_existing(dir: &Path) -> Result<Self, StoreError> {
        let path = dir.join(T::LINEAGE.file.name());
        if !presence::is_file(&path.join("db"), T::LINEAGE.file)? {
            return Err(StoreError::Missing { file: T::LINEAGE.file, path });
        }
        Self::open(dir)
    }

    /// Whether some process has the database open. Neither opens nor migrates it.
    #[must_use]
    pub fn is_in_use(dir: &Path) -> bool {
        FileLock::is_held(dir, T::LINEAGE.file)
    }

    pub(crate) fn open_with(dir: &Path, lineage: &'static Lineage) -> Result<Self, StoreError> {
        create_data_dir(dir, lineage.file)?;
        let lock = FileLock::take(dir, lineage.file)?;
        let path = dir.join(lineage.file.name());
        let witness = if presence::is_file(&path.join("db"), lineage.file)? { lock.witness() } else { None };
        let device = Device::default();
        let engine = catch_panic(lineage.file, || Engine::open(&path, lineage.file, device.clone()))?;
        sync_dir(&path, lineage.file)?;
        sync_dir(dir, lineage.file)?;
        let (head, found) = catch_panic(lineage.file, || engine.verify_and_migrate(lineage))?;
        let rolled_back_from = witness.and_then(|last| detect_rollback(last, found));
        if let Some(last) = rolled_back_from {
            tracing::warn!(file = %lineage.file, from = last.0, to = found.generation.0,
                "database rollback detected: the file was damaged or replaced by an older copy");
        }
        lock.write_witness(Witness::of(&head));
        let (recovery_thread, calls) =
            (lineage.file == DatabaseFile::Journal).then(RecoveryThread::new).unzip();
        let (state, writing, undo) = (State::new(engine, head), Mutex::default(), Mutex::default());
        let compacted = AtomicU64::default();
        let shared = Arc::new(Shared {
            state,
            writing,
            undo,
            recovery_thread,
            compacted,
            lineage,
            path,
            device,
            lock,
        });
        let recovery_handle =
            calls.map(|calls| RecoveryThread::start(&shared, calls)).transpose().map_err(|source| {
                StoreError::Io { file: lineage.file, action: "opening", path: shared.path.clone(), source }
            })?;
        let was_migrated = is_outdated(lineage, found.schema);
        Ok(Self { shared, recovery_handle, rolled_back_from, was_migrated, tables: PhantomData })
    }

    /// If opening found the file rolled back, the generation that it had reached before. The file is still
    /// consistent: the registry must read some blocks again, and the journal has lost records.
    #[must_use]
    pub fn rolled_back_from(&self) -> Option<Generation> {
        self.rolled_back_from
    }

    /// Whether opening took an existing file to a newer schema, which older versions cannot open.
    #[must_use]
    pub fn was_migrated(&self) -> bool {
        self.was_migrated
    }

    /// Makes a batch durable, as one: after a crash all of it is there or none. Returns the generation of the
    /// commit; an empty batch changes nothing and returns the present one.
    ///
    /// # Errors
    /// [`StoreError::Stopped`] after an earlier failure; otherwise what failed, and the file is stopped.
    pub fn commit(&self, batch: Batch<T>) -> Result<Generation, StoreError> {
        let shared = &self.shared;
        // A stopped file refuses at once, also while a recovery has the lock.
        if shared.state.failure().is_some() {
            return Err(StoreError::Stopped { file: shared.lineage.file });
        }
        let _writing = shared.write_lock();
        let (engine, head) = shared.state.for_writing()?;
        if batch.is_empty() {
            return Ok(head.generation);
        }
        let mut undo = Changes::new();
        let written = shared.stop_on_error(|| engine.write(head, batch.into_changes(), &mut undo));
        let next = written.inspect_err(|_| shared.set_undo(undo))?;
        shared.state.acknowledge(next);
        shared.lock.write_witness(Witness::of(&next));
        Ok(next.generation)
    }

    /// Why writes are refused, if they are. Never waits for disk.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.shared.state.failure()
    }

    /// Makes a stopped file writable again; does nothing if it is not stopped. Blocks. The journal calls this
    /// by itself.
    ///
    /// Once the disk has room and accepts a write, the file is reopened under the same lock and verified as
    /// at startup. It must have every acknowledged commit, and accept one more, which undoes the failed
    /// commit.
    ///
    /// # Errors
    /// The file stays stopped. [`StoreError::may_pass`] tells whether to try again.
    pub fn recover(&self) -> Result<(), StoreError> {
        self.shared.recover()
    }

    /// Compacts the file if it is many times larger than its rows, and returns whether it did. Commits wait
    /// meanwhile.
    ///
    /// # Errors
    /// The disk fails or is nearly full. No row is lost then.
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
        self.shared.stop_on_error(|| Ok(engine.get(table.name(), key)?.map(|(value, _)| value)))
    }

    /// Calls `visitor` with key and value of every row of `table` whose key starts with `prefix`, in key
    /// order.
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
            let next = self.shared.stop_on_error(|| engine.decode_next(rows.next()))?;
            let mut is_undone = false;
            while let Some((key, before)) =
                undone.next_if(|(key, _)| next.as_ref().is_none_or(|row| **key <= row.key))
            {
                is_undone = next.as_ref().is_some_and(|row| row.key == *key);
                before.iter().try_for_each(|value| visitor(key, value))?;
            }
            let Some(VerifiedRow { key, value, .. }) = next else { return Ok(()) };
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
        // Block commits: a failed one's rows would have to be hidden.
        let _writing = self.shared.write_lock();
        let (engine, _) = self.shared.state.for_writing()?;
        let mut rows = engine.db.scan_prefix(full_key(table.name(), &[]));
        while let Some(row) = self.shared.stop_on_error(|| engine.decode_next(rows.next_back()))?
            && visitor(&row.value)
        {}
        Ok(())
    }

    /// All rows of `table` whose key starts with `prefix`, in key order. For tables that are known to be
    /// small.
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

    /// Overwrites a row, bypassing checksum and totals, to simulate damage.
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

/// A sled database, and a handle to sync its log.
struct Engine {
    db: sled::Db,
    log: File,
    /// Total size of keys and values: counted during verification, updated by writes.
    bytes: AtomicU64,
    /// The part of `bytes` that is duty records.
    duty_bytes: AtomicU64,
    device: Device,
    path: PathBuf,
    file: DatabaseFile,
}

/// A row that passed its checksum.
struct VerifiedRow {
    key: Vec<u8>,
    value: Vec<u8>,
    sum: u32,
}

/// Returns the witness's generation if the file was rolled back. A file with another id was put there on
/// purpose, but one without any commit (generation 0) has lost the witnessed commits.
fn detect_rollback(last: Witness, found: Head) -> Option<Generation> {
    (last.is_ahead_of(&found) || found.generation == Generation(0)).then_some(last.generation)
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

/// At every open sled writes a snapshot of its page table to `snap.<position>.generating` and renames it. It
/// does not skip that name when it looks for the newest snapshot. Nothing is lost with such a file: the
/// snapshot before it is removed only after the rename, and the log has the rest.
///
/// sled writes its settings (`conf`) in two steps, and before it makes the log (`db`). Without a log they may
/// be partial, and describe nothing.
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
                Err(error) => return Err(engine_error(file, "opening", error)),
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

    /// Checks all rows against the head record and returns it (a new one if empty).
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

    /// Verifies and migrates the file; an empty file gets its first head record. Returns the head after and
    /// before migrating.
    fn verify_and_migrate(&self, lineage: &'static Lineage) -> Result<(Head, Head), StoreError> {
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
        let stored = self
            .db
            .get(full_key(HEAD_TABLE, HEAD_KEY))
            .map_err(|error| self.engine_error("reading", error))?;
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
            let (full, bytes) = row.map_err(|error| self.engine_error("reading", error))?;
            if full != head_key {
                let row = self.decode_row(&full, &bytes)?;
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

    fn decode_next(
        &self,
        next: Option<sled::Result<(sled::IVec, sled::IVec)>>,
    ) -> Result<Option<VerifiedRow>, StoreError> {
        let next = next.transpose().map_err(|error| self.engine_error("reading", error))?;
        next.map(|(full, bytes)| self.decode_row(&full, &bytes)).transpose()
    }

    fn decode_row(&self, full: &[u8], bytes: &[u8]) -> Result<VerifiedRow, StoreError> {
        let split = full.iter().position(|byte| *byte == 0);
        let parts = split.and_then(|at| full.split_at_checked(at));
        let (table, rest) = parts.ok_or_else(|| self.damaged("a row belongs to no table"))?;
        let name = std::str::from_utf8(table).map_err(|_| self.damaged("a row belongs to no table"))?;
        let key = rest.get(1..).unwrap_or_default();
        let (value, sum) = frame::unseal(name, key, bytes)
            .ok_or_else(|| self.damaged(format!("a row of table `{name}` fails its checksum")))?;
        let value = if self.is_packed(name) { packing::unpack(value) } else { Some(value.to_vec()) };
        let value =
            value.ok_or_else(|| self.damaged(format!("a row of table `{name}` cannot be decompressed")))?;
        Ok(VerifiedRow { key: key.to_vec(), value, sum })
    }

    fn is_packed(&self, table: &str) -> bool {
        self.file == DatabaseFile::Journal && table == JournalTable::Duties.name()
    }

    fn get(&self, table: &str, key: &[u8]) -> Result<Option<(Vec<u8>, u32)>, StoreError> {
        let full = full_key(table, key);
        let stored = self.db.get(&full).map_err(|error| self.engine_error("reading", error))?;
        stored.map(|bytes| self.decode_row(&full, &bytes).map(|row| (row.value, row.sum))).transpose()
    }

    /// Durably writes the changes and the updated head record, and returns that head. `undo` receives the
    /// rows' old values.
    fn write(&self, head: Head, changes: Changes, undo: &mut Changes) -> Result<Head, StoreError> {
        let mut head = head.advanced();
        let mut batch = sled::Batch::default();
        for ((table, key), value) in changes {
            let (old, before) = self.get(&table, &key)?.unzip();
            for bytes in
                std::iter::once(&self.bytes).chain(self.is_packed(&table).then_some(&self.duty_bytes))
            {
                bytes.fetch_add(row_bytes(&key, value.as_deref()), Ordering::Relaxed);
                bytes.fetch_sub(row_bytes(&key, old.as_deref()), Ordering::Relaxed);
            }
            let value = value.map(|value| if self.is_packed(&table) { packing::pack(&value) } else { value });
            let sealed = value.map(|value| frame::seal(&table, &key, &value));
            head.update_totals(before, sealed.as_ref().map(|(_, sum)| *sum));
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

    /// The only place where a sled file in use is written: batch, flush, `fdatasync`, and only then the
    /// return.
    fn write_durably(&self, batch: sled::Batch) -> Result<(), StoreError> {
        self.db.apply_batch(batch).map_err(|error| self.engine_error("writing", error))?;
        self.db.flush().map_err(|error| self.engine_error("flushing", error))?;
        self.device.sync(&self.log).map_err(|source| StoreError::Io {
            file: self.file,
            action: "syncing",
            path: self.path.join("db"),
            source,
        })
    }

    fn engine_error(&self, action: &'static str, error: sled::Error) -> StoreError {
        engine_error(self.file, action, error)
    }

    fn damaged(&self, detail: impl Into<String>) -> StoreError {
        StoreError::damaged(self.file, detail)
    }
}

fn engine_error(file: DatabaseFile, action: &'static str, error: sled::Error) -> StoreError {
    if matches!(error, sled::Error::Corruption { .. }) {
        return StoreError::damaged(file, error.to_string());
    }
    StoreError::Engine { file, action, source: Box::new(error) }
}

/// A schema step's view of the rows: the file, overlaid with the step's changes.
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
            let (full, bytes) = row.map_err(|error| self.engine.engine_error("reading", error))?;
            let VerifiedRow { key, value, .. } = self.engine.decode_row(&full, &bytes)?;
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
