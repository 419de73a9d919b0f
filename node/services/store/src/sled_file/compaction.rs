//! Compacts a sled file by rewriting it. sled rarely frees space, and reads the whole file at every open.
//!
//! The new file is built in `draft`, inside the old one's directory. Renaming that to `next` is the commit
//! point: from then on [`finish`], which every open calls, replaces the old file with it. A compaction keeps
//! the same rows and head. A very large commit works the same way, with its changes added to the draft.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::atomic::Ordering;

use super::{Engine, LOCK_ATTEMPTS, LOCK_PAUSE, Shared};
use crate::batch::Changes;
use crate::contain::catch_panic;
use crate::head::Head;
use crate::lock::Witness;
use crate::{Batch, Generation, RegistryDb, RegistryTable, StoreError, room};

/// Name of an unfinished file; copies can skip it.
pub(crate) const DRAFT: &str = "draft";
const NEXT: &str = "next";
/// Compact a file larger than this multiple of its row bytes, plus [`SLACK_BYTES`]. sled always needs about
/// twice its rows.
const SPARSE_FACTOR: u64 = 4;
const SLACK_BYTES: u64 = 16 * 1024 * 1024;

impl RegistryDb {
    /// Commits all the batches atomically, like [`Self::commit`], with only one in memory at a time. Rewrites
    /// the whole file.
    ///
    /// Until a batch ends, the engine keeps a copy of a page for each of its rows: about 6 kB, many times the
    /// row itself.
    ///
    /// # Errors
    /// As [`Self::commit`]. The file must then be reopened, and has all of the changes or none.
    pub fn commit_in_parts(
        &self,
        parts: impl IntoIterator<Item = Batch<RegistryTable>>,
    ) -> Result<Generation, StoreError> {
        let parts = parts.into_iter().map(Batch::into_changes);
        self.shared.stop_on_error(|| self.shared.rewrite(parts)).map(|head| head.generation)
    }
}

impl Shared {
    pub(super) fn compact_if_sparse(&self) -> Result<bool, StoreError> {
        let (engine, _) = self.state.for_writing()?;
        let rows = engine.bytes.load(Ordering::Relaxed);
        let usual = rows.saturating_mul(SPARSE_FACTOR).saturating_add(SLACK_BYTES);
        // The file must double after a compaction, to avoid endless rewrites.
        let is_sparse =
            self.log_bytes()? > usual.max(self.compacted.load(Ordering::Relaxed).saturating_mul(2));
        drop(engine);
        if is_sparse {
            self.compact()?;
        }
        Ok(is_sparse)
    }

    pub(super) fn compact(&self) -> Result<(), StoreError> {
        self.rewrite(std::iter::empty()).map(drop)
    }

    fn rewrite(&self, parts: impl Iterator<Item = Changes>) -> Result<Head, StoreError> {
        let _writing = self.write_lock();
        let (engine, head) = self.state.for_writing()?;
        let draft = self.path.join(DRAFT);
        let drafted = catch_panic(head.file, || self.write_draft(&engine, head, parts, &draft));
        drop(engine);
        // The next compaction or open removes a leftover draft.
        let closed = drafted.and_then(|head| self.state.close().map(|()| head));
        let head = closed.inspect_err(|_| drop(remove(&draft)))?;
        let engine = self.stop_on_error(|| {
            fs::rename(&draft, self.path.join(NEXT)).map_err(|source| self.compaction_error(source))?;
            let engine = Engine::open(&self.path, head.file, self.device.clone())?;
            engine.verify(self.lineage)?.require_not_older(&head)?;
            Ok(engine)
        })?;
        self.state.resume(engine, head);
        self.lock.write_witness(Witness::of(&head));
        self.compacted.store(self.log_bytes()?, Ordering::Relaxed);
        Ok(head)
    }

    /// Returns the draft's head.
    fn write_draft(
        &self,
        old: &Engine,
        mut head: Head,
        parts: impl Iterator<Item = Changes>,
        draft: &Path,
    ) -> Result<Head, StoreError> {
        let needed = old.bytes.load(Ordering::Relaxed).saturating_mul(SPARSE_FACTOR);
        let room = remove(draft).and_then(|()| room::require_spare(&old.log, needed));
        room.and_then(|()| fs::create_dir(draft)).map_err(|source| self.compaction_error(source))?;
        let new = Engine::open(draft, head.file, self.device.clone())?;
        for row in old.db.iter() {
            let (key, bytes) = row.map_err(|error| old.engine_error("reading", error))?;
            new.db.insert(key, bytes).map_err(|error| new.engine_error("writing", error))?;
        }
        new.db.flush().map_err(|error| new.engine_error("flushing", error))?;
        // All parts together are one commit.
        let generation = head.generation;
        for changes in parts {
            head = new.write(Head { generation, ..head }, changes, &mut Changes::new())?;
        }
        new.verify(self.lineage)?.require_not_older(&head)?;
        self.device.sync(&new.log).map_err(|source| self.compaction_error(source))?;
        drop(new);
        sync_closed(draft).map(|()| head).map_err(|source| self.compaction_error(source))
    }

    fn log_bytes(&self) -> Result<u64, StoreError> {
        Ok(self.path.join("db").metadata().map_err(|source| self.compaction_error(source))?.len())
    }

    fn compaction_error(&self, source: io::Error) -> StoreError {
        StoreError::Io { file: self.lineage.file, action: "compacting", path: self.path.clone(), source }
    }
}

/// Syncs all files of a closed database. sled closes on its own thread, so first wait for its lock.
fn sync_closed(path: &Path) -> io::Result<()> {
    let log = File::open(path.join("db"))?;
    for _ in 0..LOCK_ATTEMPTS {
        if log.try_lock().is_ok() {
            break;
        }
        std::thread::sleep(LOCK_PAUSE);
    }
    log.try_lock()?;
    log.unlock()?;
    log.sync_all()?;
    for blob in fs::read_dir(path.join("blobs"))? {
        sync(&blob?.path())?;
    }
    sync(&path.join("blobs")).and_then(|()| sync(path))
}

/// Completes a committed compaction, and removes an uncommitted one. Idempotent.
pub(super) fn finish(path: &Path) -> io::Result<()> {
    let next = path.join(NEXT);
    if next.join("db").try_exists()? {
        sync(path)?;
        // These snapshots describe the old log. The new log is read in full.
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            if entry.file_name().as_encoded_bytes().starts_with(b"snap.") {
                fs::remove_file(entry.path())?;
            }
        }
        if next.join("blobs").try_exists()? {
            remove(&path.join("blobs"))?;
            fs::rename(next.join("blobs"), path.join("blobs"))?;
        }
        sync(path)?;
        fs::rename(next.join("db"), path.join("db"))?;
        sync(path)?;
    }
    remove(&next).and_then(|()| remove(&path.join(DRAFT)))
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// Removes a directory if it exists.
pub(super) fn remove(dir: &Path) -> io::Result<()> {
    match fs::remove_dir_all(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicBool;

    use migrations::{JournalTable, Row};

    use super::*;
    use crate::{Batch, JournalDb};

    /// With a row so large that the engine keeps it in `blobs`, and a summary from a second open.
    fn journal(dir: &Path) -> (JournalDb, Vec<Row>) {
        let rows: Vec<Row> =
            (0..100).map(|key| (vec![key], vec![key; if key == 7 { 1 << 20 } else { 500 }])).collect();
        let mut batch = Batch::new();
        rows.iter().for_each(|(key, value)| batch.put(JournalTable::Events, key.clone(), value.clone()));
        JournalDb::open(dir).unwrap().commit(batch).unwrap();
        (JournalDb::open(dir).unwrap(), rows)
    }

    #[test]
    fn a_file_that_lost_most_of_its_rows_shrinks_once_and_its_readers_notice_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let (db, rows) = journal(dir.path());
        let keys = || (0..20_000_u32).map(u32::to_be_bytes);
        let (mut written, mut removed) = (Batch::new(), Batch::new());
        keys().for_each(|key| written.put(JournalTable::Duties, key, [1; 1000]));
        keys().for_each(|key| removed.remove(JournalTable::Duties, key));
        db.commit(written).unwrap();
        assert!(!db.compact_if_sparse().unwrap());
        let (generation, id, is_done) = (db.commit(removed).unwrap(), db.id(), AtomicBool::new(false));
        std::thread::scope(|scope| {
            scope.spawn(|| {
                while !is_done.load(Ordering::Relaxed) {
                    assert_eq!(db.rows(JournalTable::Events, &[]).unwrap(), rows);
                }
            });
            let compacted = db.compact_if_sparse();
            is_done.store(true, Ordering::Relaxed);
            assert!(compacted.unwrap());
        });
        assert!(db.shared.log_bytes().unwrap() < 4 << 20 && !db.compact_if_sparse().unwrap());
        let mut later = Batch::new();
        later.put(JournalTable::States, *b"later", *b"row");
        assert!(db.commit(later).unwrap() > generation);
        drop(db);
        let db = JournalDb::open(dir.path()).unwrap();
        assert_eq!((db.id(), db.rolled_back_from()), (id, None));
        assert_eq!(db.rows(JournalTable::Events, &[]).unwrap(), rows);
        assert!(db.get(JournalTable::States, b"later").unwrap().is_some());
    }

    /// Writes the row with this key, and removes the one before.
    fn part(key: u8) -> Batch<RegistryTable> {
        let mut batch = Batch::new();
        batch.put(RegistryTable::Owners, [key], [key]);
        batch.remove(RegistryTable::Owners, [key - 1]);
        batch
    }

    fn owners(db: &RegistryDb) -> Vec<u8> {
        db.rows(RegistryTable::Owners, &[]).unwrap().into_iter().flat_map(|(_, value)| value).collect()
    }

    #[test]
    fn the_parts_of_a_commit_come_as_one_and_a_crash_between_them_leaves_none() {
        let dir = tempfile::tempdir().unwrap();
        let db = RegistryDb::open(dir.path()).unwrap();
        db.commit(part(1)).unwrap();
        let (before, id) = (db.commit(part(9)).unwrap(), db.id());
        let parts = [2, 3, 5].into_iter().map(|key| {
            let crashed = tempfile::tempdir().unwrap();
            let crashed = RegistryDb::open_copy(dir.path(), crashed.path()).unwrap();
            assert_eq!((owners(&crashed), crashed.generation()), (vec![1, 9], before));
            part(key)
        });
        assert_eq!(db.commit_in_parts(parts).unwrap(), Generation(before.0 + 1));
        assert_eq!(owners(&db), [3, 5, 9]);
        db.commit(part(6)).unwrap();
        drop(db);
        let db = RegistryDb::open(dir.path()).unwrap();
        assert_eq!((owners(&db), db.id(), db.rolled_back_from()), (vec![3, 6, 9], id, None));
    }

    #[test]
    fn a_commit_whose_later_part_fails_stops_the_file_and_leaves_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let db = RegistryDb::open(dir.path()).unwrap();
        let (before, is_broken) = (db.commit(part(1)).unwrap(), db.disk_switch());
        let parts = [2, 3].into_iter().inspect(|key| is_broken.store(*key == 3, Ordering::SeqCst)).map(part);
        assert!(matches!(db.commit_in_parts(parts), Err(StoreError::Io { .. })));
        assert!(matches!(db.commit(part(7)), Err(StoreError::Stopped { .. })));
        assert!(!dir.path().join("registry").join(DRAFT).exists());
        drop(db);
        let db = RegistryDb::open(dir.path()).unwrap();
        assert_eq!((owners(&db), db.generation()), (vec![1], before));
    }

    #[test]
    fn a_compaction_that_ends_after_any_step_loses_nothing_in_the_file_or_a_copy() {
        let steps: [fn(&Path) -> io::Result<()>; 4] = [
            |path| fs::rename(path.join(DRAFT), path.join(NEXT)),
            |path| fs::remove_dir_all(path.join("blobs")),
            |path| fs::rename(path.join("next/blobs"), path.join("blobs")),
            |path| finish(path).and_then(|()| fs::create_dir(path.join(NEXT))),
        ];
        for done in 0..=steps.len() {
            let (dir, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
            let (path, (db, rows)) = (dir.path().join("journal"), journal(dir.path()));
            let (engine, head) = db.shared.state.for_writing().unwrap();
            db.shared.write_draft(&engine, head, std::iter::empty(), &path.join(DRAFT)).unwrap();
            drop((engine, db));
            steps[..done].iter().for_each(|step| step(&path).unwrap());
            for db in [JournalDb::open_copy(dir.path(), copy.path()), JournalDb::open(dir.path())] {
                let db = db.unwrap();
                assert_eq!(db.generation(), head.generation, "{done} steps");
                assert!(db.rows(JournalTable::Events, &[]).unwrap() == rows, "{done} steps");
            }
            assert!(!path.join(DRAFT).exists() && !path.join(NEXT).exists());
        }
    }
}
