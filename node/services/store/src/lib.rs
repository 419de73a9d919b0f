//! The embedded databases: open, lock, version, migrate, transact.
//!
//! A node keeps three files, each with its own lock, engine and lineage of schema steps (`migrations`):
//!
//! | Type | Engine | A commit costs | If lost |
//! |---|---|---|---|
//! | [`RegistryDb`] | sled | one batch, one flush, one `fdatasync` | rebuilt from the chain |
//! | [`HistoryDb`] | redb | one transaction, synced by the engine | irreplaceable |
//! | [`JournalDb`] | sled | as the registry | past records are lost |
//!
//! Guarantees for all three:
//!
//! 1. **A commit is durable when the call returns.** sled's own `flush` ends in `sync_file_range`, which
//!    loses acknowledged writes in a power cut; [`SledFile`] therefore has one commit function that calls
//!    `fdatasync` on the log after every flush. `tests/sync_trace.rs` watches the system calls.
//! 2. **A failed write or read stops the file.** The state on disk is then unknown, so every later commit is
//!    refused with [`StoreError::Stopped`] until the file is reopened and verified. For the history, the
//!    caller must trigger that ([`RedbFile::recover`]); the journal does it by itself
//!    ([`SledFile::recover`]).
//! 3. **Damage is found at open, not in the middle of a duty.** Every row carries a CRC-32 over table, key
//!    and value; the head record carries the number of rows and the sum of their checksums. Opening reads
//!    everything once and compares, so a row that was lost, doubled, changed or rolled back alone is found. A
//!    panic inside an engine is caught and reported as damage.
//! 4. **Every commit has a generation**, and every file an id, both in the head record: a reader of two files
//!    can tell that one of them is older than the other expects. The latest values are also in the lock file,
//!    so lost commits are detected: a history is then refused, the other files report it
//!    ([`SledFile::rolled_back_from`]).
//! 5. **A schema newer than this binary knows is refused**, an older one is migrated step by step, each step
//!    one commit.
//!
//! Opening reads every row, so the journal keeps its older duty records outside the engine, in an
//! [`Archive`].
//!
//! Keys and values are plain bytes: the crates above own their encodings.

mod archive;
mod batch;
mod contain;
mod copy;
mod error;
#[cfg(any(test, feature = "faulty-disk"))]
pub mod faulty_disk;
mod frame;
mod head;
mod lock;
mod migrate;
mod page_cache;
mod presence;
mod redb_file;
mod room;
mod sled_file;
mod state;

pub use archive::Archive;
pub use batch::Batch;
pub use error::{StoreError, remedy};
pub use head::{FileId, Generation};
pub use migrations::{DatabaseFile, HistoryTable, JournalTable, RegistryTable, Row, Table};
pub use redb::{BackendError, StorageBackend};
pub use redb_file::{RedbFile, Transaction};
pub use sled_file::SledFile;

/// Cluster state from the contract.
pub type RegistryDb = SledFile<RegistryTable>;
/// Slashing protection data.
pub type HistoryDb = RedbFile<HistoryTable>;
/// Duty records and the event log.
pub type JournalDb = SledFile<JournalTable>;

#[cfg(test)]
mod tests;
