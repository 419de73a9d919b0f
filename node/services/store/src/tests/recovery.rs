//! A stopped file works again when the disk does, and only if it has every commit that was acknowledged.

use std::fs;
use std::io;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use migrations::{HistoryTable, JournalTable, Row};

use crate::faulty_disk::FaultyDisk;
use crate::{BackendError, Batch, HistoryDb, JournalDb, StorageBackend, StoreError};

/// A disk behind a page cache that behaves as that of Linux: a failed sync drops its writes, and they stay
/// readable.
#[derive(Clone, Debug, Default)]
struct CachedDisk(Arc<Mutex<Cached>>);

#[derive(Debug, Default)]
struct Cached {
    cache: Vec<u8>,
    platter: Vec<u8>,
    dirty: Vec<std::ops::Range<usize>>,
    fails_to_sync: bool,
    is_full: bool,
    bytes_read: usize,
}

impl CachedDisk {
    fn get(&self) -> MutexGuard<'_, Cached> {
        self.0.lock().unwrap()
    }

    fn after_power_cut(&self) -> Self {
        let platter = self.get().platter.clone();
        Self(Arc::new(Mutex::new(Cached { cache: platter.clone(), platter, ..Cached::default() })))
    }
}

impl StorageBackend for CachedDisk {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.get().cache.len().try_into().unwrap())
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let (mut disk, at) = (self.get(), usize::try_from(offset).unwrap());
        disk.bytes_read += out.len();
        out.copy_from_slice(
            disk.cache.get(at..at + out.len()).ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?,
        );
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let (mut disk, len) = (self.get(), usize::try_from(len).unwrap());
        if disk.is_full && len > disk.cache.len() {
            return Err(io::Error::from(io::ErrorKind::StorageFull).into());
        }
        disk.cache.resize(len, 0);
        disk.platter.resize(len, 0);
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let disk = &mut *self.get();
        let dirty = std::mem::take(&mut disk.dirty);
        if disk.fails_to_sync {
            return Err(io::Error::other("input/output error").into());
        }
        for range in dirty.into_iter().filter(|range| range.end <= disk.cache.len()) {
            disk.platter[range.clone()].copy_from_slice(&disk.cache[range]);
        }
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let (mut disk, at) = (self.get(), usize::try_from(offset).unwrap());
        disk.cache[at..at + data.len()].copy_from_slice(data);
        disk.dirty.push(at..at + data.len());
        Ok(())
    }
}

fn put(db: &HistoryDb, table: HistoryTable, value: &[u8]) -> Result<(), StoreError> {
    db.transact(|transaction| transaction.put(table, b"k", value))
}

fn put_watermark(db: &HistoryDb, value: &[u8]) -> Result<(), StoreError> {
    put(db, HistoryTable::Marks, value)
}

/// Stops a history on a real disk, and leaves it sound: a panic of the caller is taken for one of the engine.
fn stop(db: &HistoryDb) {
    db.transact::<(), StoreError>(|_| panic!("stop")).unwrap_err();
    assert!(db.failure().is_some());
}

#[test]
fn a_history_writes_again_after_a_recovery_and_not_before() {
    let (disk, broken) = FaultyDisk::new();
    let db = HistoryDb::open_on(disk).unwrap();
    put_watermark(&db, b"1").unwrap();
    let (id, generation) = (db.id(), db.generation());
    db.recover().unwrap();
    assert_eq!(db.generation(), generation, "one that works is left alone");
    for _ in 0..2 {
        broken.store(true, Ordering::SeqCst);
        put_watermark(&db, b"2").unwrap_err();
        assert!(db.recover().unwrap_err().may_pass());
        assert!(db.failure().unwrap().contains("no space left"));
        assert_eq!(db.rows(HistoryTable::Marks, &[]).unwrap(), [(b"k".to_vec(), b"1".to_vec())]);
        broken.store(false, Ordering::SeqCst);
        assert!(matches!(put_watermark(&db, b"2"), Err(StoreError::Stopped { .. })));
        db.recover().unwrap();
        assert_eq!((db.failure(), db.id()), (None, id));
        put_watermark(&db, b"1").unwrap();
    }
}

#[test]
fn what_follows_a_failed_sync_survives_a_power_cut() {
    let disk = CachedDisk::default();
    let db = HistoryDb::open_on(disk.clone()).unwrap();
    put_watermark(&db, b"1").unwrap();
    disk.get().fails_to_sync = true;
    put(&db, HistoryTable::Exits, b"in doubt").unwrap_err();
    db.recover().unwrap_err();
    disk.get().fails_to_sync = false;
    db.recover().unwrap();
    put_watermark(&db, b"2").unwrap();
    let found = HistoryDb::open_on(disk.after_power_cut()).unwrap();
    assert_eq!(found.generation(), db.generation());
    assert_eq!(found.get(HistoryTable::Exits, b"k").unwrap().unwrap(), b"in doubt");
}

#[test]
fn a_history_is_not_read_through_while_it_cannot_grow() {
    let disk = CachedDisk::default();
    let db = HistoryDb::open_on(disk.clone()).unwrap();
    put_watermark(&db, &vec![1; 1 << 20]).unwrap();
    disk.get().is_full = true;
    let large = vec![2; disk.get().cache.len()];
    put(&db, HistoryTable::Exits, &large).unwrap_err();
    disk.get().bytes_read = 0;
    assert!(db.recover().unwrap_err().may_pass());
    assert_eq!(disk.get().bytes_read, 0);
    disk.get().is_full = false;
    db.recover().unwrap();
    put(&db, HistoryTable::Exits, &large).unwrap();
}

#[test]
fn a_history_that_is_not_the_acknowledged_one_stays_stopped() {
    let other = CachedDisk::default();
    let further = HistoryDb::open_on(other.clone()).unwrap();
    (0..9).for_each(|value| put_watermark(&further, &[value]).unwrap());
    for case in ["older", "another", "garbage", "empty"] {
        let disk = CachedDisk::default();
        let db = HistoryDb::open_on(disk.clone()).unwrap();
        let older = disk.get().cache.clone();
        put_watermark(&db, b"1").unwrap();
        disk.get().fails_to_sync = true;
        put_watermark(&db, b"2").unwrap_err();
        let bytes = match case {
            "older" => older,
            "another" => other.get().cache.clone(),
            "garbage" => vec![7; older.len()],
            _ => Vec::new(),
        };
        *disk.get() = Cached { cache: bytes.clone(), platter: bytes, ..Cached::default() };
        for _ in 0..2 {
            let error = db.recover().unwrap_err();
            assert!(!error.may_pass(), "{case}: {error}");
            assert!(matches!(put_watermark(&db, b"3"), Err(StoreError::Stopped { .. })), "{case}");
        }
    }
}

#[test]
fn a_history_keeps_its_lock_and_needs_its_name() {
    let dir = tempfile::tempdir().unwrap();
    let (path, away) = (dir.path().join("history.redb"), dir.path().join("away"));
    let db = HistoryDb::open(dir.path()).unwrap();
    stop(&db);
    db.recover().unwrap();
    assert_eq!(HistoryDb::witnessed(dir.path()), Some((db.id(), db.generation())));
    assert!(matches!(HistoryDb::open(dir.path()), Err(StoreError::InUse { .. })));
    fs::remove_file(dir.path().join("history.lock")).unwrap();
    assert!(HistoryDb::open(dir.path()).is_err(), "the engine has its own lock again");

    stop(&db);
    fs::rename(&path, &away).unwrap();
    assert!(matches!(db.recover(), Err(StoreError::Missing { .. })));
    fs::copy(&away, &path).unwrap();
    assert!(matches!(db.recover(), Err(StoreError::Replaced { .. })));
}

fn change(db: &JournalDb, rows: &[(&str, Option<&str>)]) -> Result<(), StoreError> {
    let mut batch = Batch::new();
    for (key, value) in rows {
        match value {
            Some(value) => batch.put(JournalTable::Events, *key, *value),
            None => batch.remove(JournalTable::Events, *key),
        }
    }
    db.commit(batch).map(drop)
}

fn events(db: &JournalDb) -> Vec<Row> {
    db.rows(JournalTable::Events, &[]).unwrap()
}

/// A journal whose last commit changed, removed and added rows and could not be synced; and the rows before
/// that commit.
fn stopped_journal(dir: &Path) -> (JournalDb, Vec<Row>) {
    let db = JournalDb::open(dir).unwrap();
    change(&db, &["b", "c", "d", "f"].map(|key| (key, Some("old")))).unwrap();
    let acknowledged = events(&db);
    db.disk_switch().store(true, Ordering::SeqCst);
    change(&db, &[("a", Some("new")), ("b", Some("new")), ("c", None), ("e", Some("new")), ("f", None)])
        .unwrap_err();
    (db, acknowledged)
}

#[test]
fn a_failed_commit_of_the_journal_is_never_seen() {
    let dir = tempfile::tempdir().unwrap();
    let (db, acknowledged) = stopped_journal(dir.path());
    assert!(db.recover().unwrap_err().may_pass());
    assert_eq!(events(&db), acknowledged);
    assert_eq!(db.get(JournalTable::Events, b"a").unwrap(), None);
    db.disk_switch().store(false, Ordering::SeqCst);
    db.recover().unwrap();
    assert_eq!(events(&db), acknowledged);
    drop(db);
    assert_eq!(events(&JournalDb::open(dir.path()).unwrap()), acknowledged);
}

#[test]
fn the_journal_recovers_without_being_asked_or_written() {
    let dir = tempfile::tempdir().unwrap();
    let (db, _) = stopped_journal(dir.path());
    for _ in 0..2 {
        assert!(db.failure().unwrap().contains("input/output error"));
        db.disk_switch().store(false, Ordering::SeqCst);
        let began = Instant::now();
        while let Some(failure) = db.failure() {
            assert!(began.elapsed() < Duration::from_secs(120), "{failure}");
            std::thread::sleep(Duration::from_millis(10));
        }
        change(&db, &[("a", Some("1"))]).unwrap();
        db.disk_switch().store(true, Ordering::SeqCst);
        change(&db, &[("a", Some("2"))]).unwrap_err();
    }
}

#[test]
fn a_journal_that_is_damaged_or_gone_is_not_begun_anew() {
    let dir = tempfile::tempdir().unwrap();
    let (db, _) = stopped_journal(dir.path());
    db.write_raw("events", b"d", b"no frame");
    db.disk_switch().store(false, Ordering::SeqCst);
    assert!(!db.recover().unwrap_err().may_pass());
    assert!(db.failure().unwrap().contains("move the directory `journal`"));

    let dir = tempfile::tempdir().unwrap();
    let (db, _) = stopped_journal(dir.path());
    fs::remove_dir_all(dir.path().join("journal")).unwrap();
    db.disk_switch().store(false, Ordering::SeqCst);
    assert!(matches!(db.recover(), Err(StoreError::Missing { .. })));
    assert!(!dir.path().join("journal").exists());
}

#[cfg(target_os = "linux")]
#[test]
fn a_history_has_no_holes_that_a_full_disk_would_refuse() {
    use std::os::unix::fs::MetadataExt;
    let dir = tempfile::tempdir().unwrap();
    let db = HistoryDb::open(dir.path()).unwrap();
    db.transact(|rows| {
        (0..600_u32).try_for_each(|key| rows.put(HistoryTable::Marks, &key.to_be_bytes(), &[1; 4000]))
    })
    .unwrap();
    let file = fs::metadata(dir.path().join("history.redb")).unwrap();
    assert!(file.blocks() * 512 > file.len(), "{} blocks for {} bytes", file.blocks(), file.len());
}
