//! Writes a sled file anew. The engine hardly gives space back, and reads all of it at every open.
//!
//! The new file is made in `draft`, inside the folder of the old one. Renaming that to `next` decides: from then on [`finish`], which every open
//! calls, puts it in the place of the old one. After a compaction both have the same rows and the same head. A very large commit takes the same
//! way, with its changes added to the draft.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::atomic::Ordering;

use super::{Engine, LOCK_ATTEMPTS, LOCK_PAUSE, Shared};
use crate::batch::Changes;
use crate::contain::contained;
use crate::head::Head;
use crate::lock::Witness;
use crate::{Batch, Generation, RegistryDb, RegistryTable, StoreError, room};

/// The name of what is being written, and no copy needs.
pub(crate) const DRAFT: &str = "draft";
const NEXT: &str = "next";
/// A file is sparse beyond this many times its rows, and [`SLACK_BYTES`]. The engine needs about twice its rows in any case.
const TIMES: u64 = 4;
const SLACK_BYTES: u64 = 16 * 1024 * 1024;

impl RegistryDb {
    /// As [`Self::commit`] of all these batches as one, with only one of them in memory at a time. It writes the whole file anew.
    ///
    /// Until a batch ends, the engine keeps a copy of a page for each of its rows: about 6 kB, many times the row itself.
    ///
    /// # Errors
    /// As [`Self::commit`]. The file must be opened anew then, and has all of the changes or none.
    pub fn commit_in_parts(
        &self,
        parts: impl IntoIterator<Item = Batch<RegistryTable>>,
    ) -> Result<Generation, StoreError> {
        let parts = parts.into_iter().map(Batch::into_changes);
        self.shared.stopping(|| self.shared.rewrite(parts)).map(|head| head.generation)
    }
}

impl Shared {
    pub(super) fn compact_if_sparse(&self) -> Result<bool, StoreError> {
        let (engine, _) = self.state.for_writing()?;
        let rows = engine.bytes.load(Ordering::Relaxed);
        let usual = rows.saturating_mul(TIMES).saturating_add(SLACK_BYTES);
        // Whatever the engine makes of its rows, it is not written again and again.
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
        let _writing = self.writing();
        let (engine, head) = self.state.for_writing()?;
        let draft = self.path.join(DRAFT);
        let drafted = contained(head.file, || self.write_draft(&engine, head, parts, &draft));
        drop(engine);
        // A draft that stays is removed by the next one, or the next open.
        let closed = drafted.and_then(|head| self.state.close().map(|()| head));
        let head = closed.inspect_err(|_| drop(remove(&draft)))?;
        let engine = self.stopping(|| {
            fs::rename(&draft, self.path.join(NEXT)).map_err(|source| self.not_compacted(source))?;
            let engine = Engine::open(&self.path, head.file, self.device.clone())?;
            engine.verify(self.lineage)?.require_all_of(&head)?;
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
        let needed = old.bytes.load(Ordering::Relaxed).saturating_mul(TIMES);
        let room = remove(draft).and_then(|()| room::require_spare(&old.log, needed));
        room.and_then(|()| fs::create_dir(draft)).map_err(|source| self.not_compacted(source))?;
        let new = Engine::open(draft, head.file, self.device.clone())?;
        for row in old.db.iter() {
            let (key, bytes) = row.map_err(|error| old.failed("reading", error))?;
            new.db.insert(key, bytes).map_err(|error| new.failed("writing", error))?;
        }
        new.db.flush().map_err(|error| new.failed("flushing", error))?;
        // All parts together are one commit.
        let generation = head.generation;
        for changes in parts {
            head = new.write(Head { generation, ..head }, changes, &mut Changes::new())?;
        }
        new.verify(self.lineage)?.require_all_of(&head)?;
        self.device.sync(&new.log).map_err(|source| self.not_compacted(source))?;
        drop(new);
        settle(draft).map(|()| head).map_err(|source| self.not_compacted(source))
    }

    fn log_bytes(&self) -> Result<u64, StoreError> {
        Ok(self.path.join("db").metadata().map_err(|source| self.not_compacted(source))?.len())
    }

    fn not_compacted(&self, source: io::Error) -> StoreError {
        StoreError::Io { file: self.lineage.file, action: "compacting", path: self.path.clone(), source }
    }
}

/// Makes all of a closed file durable. The engine closes on a thread of its own, and holds a lock until it has.
fn settle(path: &Path) -> io::Result<()> {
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

/// Ends a compaction that was decided, and removes one that was not. Each step may be repeated.
pub(super) fn finish(path: &Path) -> io::Result<()> {
    let next = path.join(NEXT);
    if next.join("db").try_exists()? {
        sync(path)?;
        // They summarise the old log. The new one is read from its beginning.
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

/// Removes a folder, if it is there.
pub(super) fn remove(folder: &Path) -> io::Result<()> {
    match fs::remove_dir_all(folder) {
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
    fn journal(folder: &Path) -> (JournalDb, Vec<Row>) {
        let rows: Vec<Row> =
            (0..100).map(|key| (vec![key], vec![key; if key == 7 { 1 << 20 } else { 500 }])).collect();
        let mut batch = Batch::new();
        rows.iter().for_each(|(key, value)| batch.put(JournalTable::Events, key.clone(), value.clone()));
        JournalDb::open(folder).unwrap().commit(batch).unwrap();
        (JournalDb::open(folder).unwrap(), rows)
    }

    #[test]
    fn a_file_that_lost_most_of_its_rows_shrinks_once_and_its_readers_notice_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let (db, rows) = journal(folder.path());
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
        let db = JournalDb::open(folder.path()).unwrap();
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
        let folder = tempfile::tempdir().unwrap();
        let db = RegistryDb::open(folder.path()).unwrap();
        db.commit(part(1)).unwrap();
        let (before, id) = (db.commit(part(9)).unwrap(), db.id());
        let parts = [2, 3, 5].into_iter().map(|key| {
            let crashed = tempfile::tempdir().unwrap();
            let crashed = RegistryDb::open_copy(folder.path(), crashed.path()).unwrap();
            assert_eq!((owners(&crashed), crashed.generation()), (vec![1, 9], before));
            part(key)
        });
        assert_eq!(db.commit_in_parts(parts).unwrap(), Generation(before.0 + 1));
        assert_eq!(owners(&db), [3, 5, 9]);
        db.commit(part(6)).unwrap();
        drop(db);
        let db = RegistryDb::open(folder.path()).unwrap();
        assert_eq!((owners(&db), db.id(), db.rolled_back_from()), (vec![3, 6, 9], id, None));
    }

    #[test]
    fn a_commit_whose_later_part_fails_stops_the_file_and_leaves_nothing() {
        let folder = tempfile::tempdir().unwrap();
        let db = RegistryDb::open(folder.path()).unwrap();
        let (before, is_broken) = (db.commit(part(1)).unwrap(), db.disk_switch());
        let parts = [2, 3].into_iter().inspect(|key| is_broken.store(*key == 3, Ordering::SeqCst)).map(part);
        assert!(matches!(db.commit_in_parts(parts), Err(StoreError::Io { .. })));
        assert!(matches!(db.commit(part(7)), Err(StoreError::Stopped { .. })));
        assert!(!folder.path().join("registry").join(DRAFT).exists());
        drop(db);
        let db = RegistryDb::open(folder.path()).unwrap();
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
            let (folder, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
            let (path, (db, rows)) = (folder.path().join("journal"), journal(folder.path()));
            let (engine, head) = db.shared.state.for_writing().unwrap();
            db.shared.write_draft(&engine, head, std::iter::empty(), &path.join(DRAFT)).unwrap();
            drop((engine, db));
            steps[..done].iter().for_each(|step| step(&path).unwrap());
            for db in [JournalDb::open_copy(folder.path(), copy.path()), JournalDb::open(folder.path())] {
                let db = db.unwrap();
                assert_eq!(db.generation(), head.generation, "{done} steps");
                assert!(db.rows(JournalTable::Events, &[]).unwrap() == rows, "{done} steps");
            }
            assert!(!path.join(DRAFT).exists() && !path.join(NEXT).exists());
        }
    }
}
