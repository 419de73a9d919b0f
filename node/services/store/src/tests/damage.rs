//! Damaged files are explained, never followed: what opens is a state that was once committed, whole.

use std::fs;
use std::io::{Read, Seek, SeekFrom, Write};
use std::path::Path;

use migrations::{HistoryTable, RegistryTable, Row};

use crate::{Batch, DatabaseFile, HistoryDb, RegistryDb, StoreError};

const COMMITS: u8 = 12;

/// The rows after each commit, the empty state first.
fn expected_states() -> Vec<Vec<Row>> {
    let mut rows: Vec<Row> = Vec::new();
    let mut states = vec![rows.clone()];
    for number in 0..COMMITS {
        rows.push((vec![number], vec![number; 300]));
        states.push(rows.clone());
    }
    states
}

fn write_registry(dir: &Path) {
    let db = RegistryDb::open(dir).unwrap();
    for number in 0..COMMITS {
        let mut batch = Batch::new();
        batch.put(RegistryTable::Validators, [number], vec![number; 300]);
        db.commit(batch).unwrap();
    }
    drop(db);
    wait_until_closed(dir);
}

/// sled closes its file from a background thread: blocks until it has.
fn wait_until_closed(dir: &Path) {
    fs::File::open(dir.join("registry/db")).unwrap().lock().unwrap();
}

fn write_history(dir: &Path) {
    let db = HistoryDb::open(dir).unwrap();
    for number in 0..COMMITS {
        db.transact::<_, StoreError>(|transaction| {
            transaction.put(HistoryTable::Marks, &[number], &vec![number; 300])
        })
        .unwrap();
    }
}

fn copy_dir(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap().map(Result::unwrap) {
        let target = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy_dir(&entry.path(), &target);
        } else {
            fs::copy(entry.path(), target).unwrap();
        }
    }
}

/// Overwrites `length` bytes at `offset` by their complement.
fn damage(path: &Path, offset: u64, length: usize) {
    let mut file = fs::OpenOptions::new().read(true).write(true).open(path).unwrap();
    let mut bytes = vec![0; length];
    file.seek(SeekFrom::Start(offset)).unwrap();
    file.read_exact(&mut bytes).unwrap();
    bytes.iter_mut().for_each(|byte| *byte = !*byte);
    file.seek(SeekFrom::Start(offset)).unwrap();
    file.write_all(&bytes).unwrap();
}

/// Offsets of blocks that hold data, about `count` of them, spread over the file.
fn used_offsets(path: &Path, count: usize) -> Vec<u64> {
    let bytes = fs::read(path).unwrap();
    let used: Vec<u64> = (0u64..)
        .step_by(16)
        .zip(bytes.as_chunks::<16>().0)
        .filter(|(_, chunk)| chunk.iter().any(|byte| *byte != 0))
        .map(|(offset, _)| offset)
        .collect();
    used.iter().copied().step_by((used.len() / count).max(1)).collect()
}

/// What opening a damaged copy gave.
enum Found {
    /// These rows, and whether the file knows that it went back.
    Rows(Vec<Row>, bool),
    Error(StoreError),
}

/// Damages a copy of `whole` at each offset. What opens must be a committed state, and an earlier one must
/// not go unnoticed. Returns how many damages were noticed.
fn try_damage(whole: &Path, file: &str, read: impl Fn(&Path) -> Found) -> usize {
    let states = expected_states();
    let mut noticed = 0;
    let offsets = used_offsets(&whole.join(file), 60);
    assert!(offsets.len() >= 40);
    for offset in offsets {
        let copy = tempfile::tempdir().unwrap();
        copy_dir(whole, copy.path());
        damage(&copy.path().join(file), offset, 4);
        match read(copy.path()) {
            Found::Rows(rows, went_back) => {
                let position = states.iter().position(|state| *state == rows);
                let newest = position.expect("a state that was never committed") == states.len() - 1;
                assert_eq!(went_back, !newest, "offset {offset}");
                noticed += usize::from(went_back);
            }
            Found::Error(
                StoreError::Damaged { .. } | StoreError::Engine { .. } | StoreError::OtherKind { .. },
            ) => noticed += 1,
            Found::Error(error) => panic!("offset {offset}: {error:?}"),
        }
    }
    noticed
}

#[test]
fn a_damaged_registry_is_reported_or_known_to_be_an_earlier_commit() {
    let whole = tempfile::tempdir().unwrap();
    write_registry(whole.path());
    let noticed = try_damage(whole.path(), "registry/db", |dir| {
        let db = match RegistryDb::open(dir) {
            Ok(db) => db,
            Err(error) => return Found::Error(error),
        };
        match db.rows(RegistryTable::Validators, b"") {
            Ok(rows) => Found::Rows(rows, db.rolled_back_from().is_some()),
            Err(error) => Found::Error(error),
        }
    });
    assert!(noticed > 0);
}

#[test]
fn a_damaged_history_is_reported() {
    let whole = tempfile::tempdir().unwrap();
    write_history(whole.path());
    let noticed = try_damage(whole.path(), "history.redb", |dir| {
        match HistoryDb::open(dir).and_then(|db| db.rows(HistoryTable::Marks, b"")) {
            Ok(rows) => Found::Rows(rows, false),
            Err(error) => Found::Error(error),
        }
    });
    assert!(noticed > 0);
}

#[test]
fn a_registry_put_away_on_purpose_is_no_damage() {
    let dir = tempfile::tempdir().unwrap();
    write_registry(dir.path());
    fs::remove_dir_all(dir.path().join("registry")).unwrap();
    assert_eq!(RegistryDb::open(dir.path()).unwrap().rolled_back_from(), None);
}

#[test]
fn a_file_that_is_no_database_is_explained() {
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("history.redb"), vec![0x5a; 8192]).unwrap();
    let error = HistoryDb::open(dir.path()).err().unwrap();
    assert!(matches!(error, StoreError::Damaged { .. } | StoreError::Engine { .. }), "{error:?}");

    fs::create_dir_all(dir.path().join("registry/blobs")).unwrap();
    fs::write(dir.path().join("registry/conf"), b"not a configuration").unwrap();
    fs::write(dir.path().join("registry/db"), vec![0x5a; 8192]).unwrap();
    let error = RegistryDb::open(dir.path()).err().unwrap();
    assert!(matches!(error, StoreError::Damaged { .. } | StoreError::Engine { .. }), "{error:?}");
}

#[test]
fn a_history_that_was_emptied_or_is_out_of_reach_is_not_begun_anew() {
    let dir = tempfile::tempdir().unwrap();
    let (path, target) = (dir.path().join("history.redb"), dir.path().join("on another volume"));
    fs::write(&path, []).unwrap();
    assert!(matches!(HistoryDb::open(dir.path()), Err(StoreError::Damaged { .. })));

    fs::remove_file(&path).unwrap();
    std::os::unix::fs::symlink(&target, &path).unwrap();
    assert!(matches!(HistoryDb::open(dir.path()), Err(StoreError::Io { .. })));
    assert!(!target.exists());
}

#[test]
fn creating_a_history_never_replaces_one() {
    let dir = tempfile::tempdir().unwrap();
    write_history(dir.path());
    let path = dir.path().join("history.redb");
    let before = fs::read(&path).unwrap();
    assert!(crate::redb_file::create(&path, DatabaseFile::History).is_err());
    assert!(fs::read(&path).unwrap() == before);
}

#[test]
fn the_message_says_what_to_do() {
    let damaged = |file| StoreError::Damaged { file, detail: "x".to_owned() }.to_string();
    assert!(damaged(DatabaseFile::Registry).contains("rebuilt from the chain"));
    assert!(damaged(DatabaseFile::History).contains("`history.redb` with its newest copy"));
    assert!(damaged(DatabaseFile::Journal).contains("only past records are lost"));
}

/// One way to spoil a row behind the account's back, as (key, stored bytes).
fn spoilt_rows() -> Vec<(&'static [u8], Vec<u8>)> {
    let sealed = |key: &[u8], value: &[u8]| crate::frame::seal("marks", key, value).0;
    vec![
        (b"k", b"no frame".to_vec()),
        // Right in itself, but of another key, an older value, or never committed.
        (b"k", sealed(b"other", b"value")),
        (b"k", sealed(b"k", b"older value")),
        (b"extra", sealed(b"extra", b"value")),
    ]
}

#[test]
fn a_row_changed_alone_is_found_at_open() {
    for (key, bytes) in spoilt_rows() {
        let dir = tempfile::tempdir().unwrap();
        let db = HistoryDb::open(dir.path()).unwrap();
        db.transact::<_, StoreError>(|transaction| transaction.put(HistoryTable::Marks, b"k", b"value"))
            .unwrap();
        db.write_raw("marks", key, &bytes);
        drop(db);
        assert!(matches!(HistoryDb::open(dir.path()), Err(StoreError::Damaged { .. })), "{bytes:?}");
    }
}

#[test]
fn a_sled_row_changed_alone_is_found_at_open() {
    let row = |key: &[u8], value: &[u8]| crate::frame::seal("owners", key, value).0;
    let spoilt = [row(b"other", b"value"), row(b"k", b"older value"), b"no frame".to_vec()];
    for bytes in spoilt {
        let dir = tempfile::tempdir().unwrap();
        let db = RegistryDb::open(dir.path()).unwrap();
        let mut batch = Batch::new();
        batch.put(RegistryTable::Owners, b"k", b"value");
        db.commit(batch).unwrap();
        db.write_raw("owners", b"k", &bytes);
        drop(db);
        assert!(matches!(RegistryDb::open(dir.path()), Err(StoreError::Damaged { .. })), "{bytes:?}");
    }
}

/// A history of twelve commits whose process was killed, and what the last one changed: the file before and
/// after it, and the lock file.
struct Killed {
    before: Vec<u8>,
    after: Vec<u8>,
    lock: Vec<u8>,
}

const PAGE: usize = 4096;

impl Killed {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let db = HistoryDb::open(dir.path()).unwrap();
        let put = |number: u8| {
            db.transact::<_, StoreError>(|rows| rows.put(HistoryTable::Marks, b"share", &[number; 73]))
                .unwrap();
        };
        let read = |name| fs::read(dir.path().join(name)).unwrap();
        (1..=11).for_each(put);
        let before = read("history.redb");
        put(12);
        // The file is still open, as it is when a process dies.
        Self { before, after: read("history.redb"), lock: read("history.lock") }
    }

    /// Pages that the last commit changed.
    fn changed(&self) -> Vec<std::ops::Range<usize>> {
        let pages = (0..self.after.len() / PAGE).map(|page| page * PAGE..(page + 1) * PAGE);
        pages.filter(|page| self.before.get(page.clone()) != Some(&self.after[page.clone()])).collect()
    }

    /// The last number that is found in such a file.
    fn open(bytes: &[u8], lock: &[u8]) -> Result<u8, StoreError> {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("history.redb"), bytes).unwrap();
        fs::write(dir.path().join("history.lock"), lock).unwrap();
        let row = HistoryDb::open(dir.path())?.get(HistoryTable::Marks, b"share")?;
        Ok(row.unwrap()[0])
    }
}

/// The engine goes back to the commit before, without a word.
#[test]
fn a_last_commit_that_is_damaged_after_a_crash_is_not_lost_silently() {
    let killed = Killed::new();
    assert_eq!(Killed::open(&killed.after, &killed.lock).unwrap(), 12, "a crash alone harms nothing");
    let mut went_back = 0;
    for page in killed.changed() {
        let mut lost = killed.after.clone();
        lost[page.clone()].copy_from_slice(&killed.before[page.clone()]);
        let mut spoilt = killed.after.clone();
        let byte = page.clone().rev().find(|at| spoilt[*at] != 0).unwrap_or(page.start);
        spoilt[byte] ^= 0xff;
        for bytes in [lost, spoilt] {
            match Killed::open(&bytes, &killed.lock) {
                Ok(last) => assert_eq!(last, 12, "page at {}", page.start),
                Err(error) => assert!(error.operator_must_decide(), "{error}"),
            }
            went_back += usize::from(matches!(Killed::open(&bytes, b""), Ok(11)));
        }
    }
    assert!(went_back > 0, "without the witness nobody would notice");
}

#[test]
fn an_older_copy_of_the_history_is_refused_and_another_file_is_not() {
    let killed = Killed::new();
    let refused = Killed::open(&killed.before, &killed.lock).unwrap_err().to_string();
    assert!(refused.contains("the file is an older copy") && refused.contains("history.redb"), "{refused}");
    assert_eq!(Killed::open(&killed.before, b"").unwrap(), 11, "a folder that no witness came with");
    // A history that was begun anew has another identity: whether it may take the place of the old one is for
    // the registry to say.
    let other = Killed::new();
    assert_eq!(Killed::open(&other.before, &killed.lock).unwrap(), 11);
}
