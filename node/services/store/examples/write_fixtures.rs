//! Writes the fixture of the newest schema of each database file, where it is missing:
//! `cargo run -p store --example write_fixtures`. A fixture that exists is never written again.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test stops at the first surprise")]

#[path = "../tests/fixtures/samples.rs"]
mod samples;

use std::fs;
use std::path::Path;

use store::{HistoryDb, JournalDb, RegistryDb, StoreError};
use test_support::fixture;

fn main() {
    let dir = tempfile::tempdir().unwrap();
    let registry = RegistryDb::open(dir.path()).unwrap();
    registry.commit(samples::batch(samples::registry())).unwrap();
    let journal = JournalDb::open(dir.path()).unwrap();
    journal.commit(samples::batch(samples::journal())).unwrap();
    journal.archive().add(32, &[samples::older_duty()]).unwrap();
    let history = HistoryDb::open(dir.path()).unwrap();
    history
        .transact::<_, StoreError>(|transaction| {
            for (table, key, value) in samples::history() {
                transaction.put(table, &key, &value)?;
            }
            Ok(())
        })
        .unwrap();
    let schemas = [registry.schema(), journal.schema(), history.schema()];
    drop((registry, journal, history));
    for (name, schema) in ["registry", "journal", "history"].into_iter().zip(schemas) {
        write(dir.path(), name, schema);
    }
}

fn write(dir: &Path, name: &str, schema: u32) {
    let path = fixture::path(name, schema);
    if path.exists() {
        return;
    }
    let text = fixture::pack(dir, name);
    let copy = tempfile::tempdir().unwrap();
    fixture::unpack(&text, copy.path());
    assert_eq!(fixture::pack(copy.path(), name), text, "the text does not hold the whole file");
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}
