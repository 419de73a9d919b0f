//! The checks and messages around opening a database.

use std::fs::{self, File};
use std::io;
use std::path::Path;

use api_client::ErrorCode;
use common::Reporter;
use registry::{HistoryVersion, RegistryError};
use store::{DatabaseFile, FileId, Generation, HistoryDb, RegistryDb, RegistryTable, StoreError};

use crate::errors::decide_as;
use crate::lock_wait::when_free;

pub(crate) const LOST_HISTORY_REMEDY: &str = "put the newest copy of `history.redb` there, or run `capstan restore`. Only if there is no copy or backup, and no other instance of \
 this operator is running, move `registry` and `history.lock` away: every share is then reactivated at the current epoch. A machine in a \
 standby group starts with a new data directory instead; keep the old one for its rewards and events";

/// Reports on standard error if opening migrated the database `file` in `dir`. Commands do not print the
/// store's log.
pub fn note_migration(was_migrated: bool, file: DatabaseFile, dir: &Path, out: impl Reporter + Copy) {
    if was_migrated {
        out.note(format_args!(
            "note: the {} database in {} was migrated to a newer schema: older versions of Capstan can no longer open it",
            file.label(),
            dir.display()
        ));
    }
}

/// The signing history that the shares of this registry were armed in (layout: `migrations/registry`). `None`
/// if it has no shares.
pub fn bound_history(registry: &RegistryDb) -> anyhow::Result<Option<HistoryVersion>> {
    let Some(row) = registry.get(RegistryTable::Binding, b"history")? else { return Ok(None) };
    if registry.rows(RegistryTable::Shares, &[])?.is_empty() {
        return Ok(None);
    }
    let history_version = row.split_first_chunk().and_then(|(id, generation)| {
        let generation = Generation(u64::from_le_bytes(generation.try_into().ok()?));
        Some(HistoryVersion { id: FileId(*id), generation })
    });
    Ok(Some(history_version.ok_or(RegistryError::Layout { table: "binding" })?))
}

/// Whether the history is missing from `dir` though its lock file or registry expects it.
fn is_history_lost(dir: &Path) -> anyhow::Result<bool> {
    if when_free(dir, HistoryDb::is_lost)? {
        return Ok(true);
    }
    if dir.join("history.redb").symlink_metadata().is_ok() {
        return Ok(false);
    }
    match when_free(dir, RegistryDb::open_existing) {
        Err(StoreError::Missing { .. }) => Ok(false),
        registry => Ok(bound_history(&registry?)?.is_some()),
    }
}

/// Fails if the signing history was lost: a new, empty one would erase the record of the last commit, and be
/// saved by the next backup.
pub fn refuse_lost_history(dir: &Path, remedy: &str) -> anyhow::Result<()> {
    if is_history_lost(dir)? { Err(lost_history_error(dir, remedy)) } else { Ok(()) }
}

/// Opens the slashing protection database for a service. Blocks while a command has it open.
pub fn open_history(dir: &Path) -> anyhow::Result<HistoryDb> {
    when_free(dir, HistoryDb::open).map_err(unopened)
}

fn lost_history_error(dir: &Path, remedy: &str) -> anyhow::Error {
    decide_as(
        ErrorCode::DataUnusable,
        format!("the slashing protection database is missing from {}: {remedy}", dir.display()),
    )
}

fn is_absent(path: &Path) -> bool {
    path.symlink_metadata().is_err_and(|error| error.kind() == io::ErrorKind::NotFound)
}

/// An operator opts for a new history by moving the registry away too.
pub(crate) fn has_registry(dir: &Path) -> bool {
    !is_absent(&dir.join(DatabaseFile::Registry.name()))
}

/// Checks whether startup would find the slashing protection database missing. Opens and locks nothing, so
/// returns a warning where only the registry could tell.
///
/// # Errors
/// The lock file records commits to a database that is gone.
pub fn look_for_history(dir: &Path) -> anyhow::Result<Option<&'static str>> {
    if !has_registry(dir) || !is_absent(&dir.join("history.redb")) {
        return Ok(None);
    }
    if HistoryDb::witnessed(dir).is_some() {
        return Err(lost_history_error(dir, LOST_HISTORY_REMEDY));
    }
    Ok(Some(
        "the data directory has a registry but no history.redb; the node refuses to start if that registry has shares",
    ))
}

/// Copies the history from data directory `from` to `to`, and opens the copy. Needs no lock and changes
/// nothing.
///
/// # Errors
/// As [`HistoryDb::open_existing`]. A copy from the middle of a commit fails its verification.
pub fn open_history_copy(from: &Path, to: &Path) -> Result<HistoryDb, StoreError> {
    let copy = |name: &str| io::copy(&mut File::open(from.join(name))?, &mut File::create(to.join(name))?);
    // The lock file names the last commit. It is copied first, so that a copy which lacks that commit is
    // refused.
    if copy("history.lock").is_err() {
        let _absent = fs::remove_file(to.join("history.lock"));
    }
    let (file, path) = (DatabaseFile::History, from.join("history.redb"));
    match copy("history.redb") {
        Ok(_) => HistoryDb::open_existing(to),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(StoreError::Missing { file, path }),
        Err(source) => Err(StoreError::Io { file, action: "copying", path, source }),
    }
}

/// Classifies a failure to open the history. A full or failing disk may work at the next start. Any other
/// engine error may mean that the file is damaged; it is irreplaceable, so an operator must look at it.
pub fn unopened(error: StoreError) -> anyhow::Error {
    if !matches!(error, StoreError::Engine { .. }) || error.may_pass() {
        return error.into();
    }
    decide_as(
        ErrorCode::DataUnusable,
        format!("{error}. If those are fine, the file is damaged: {}", store::remedy(DatabaseFile::History)),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug)]
    struct FullDisk;

    impl store::StorageBackend for FullDisk {
        fn len(&self) -> Result<u64, store::BackendError> {
            Ok(0)
        }

        fn read(&self, _: u64, _: &mut [u8]) -> Result<(), store::BackendError> {
            Ok(())
        }

        fn set_len(&self, _: u64) -> Result<(), store::BackendError> {
            Err(io::Error::from(io::ErrorKind::StorageFull).into())
        }

        fn sync_data(&self) -> Result<(), store::BackendError> {
            Ok(())
        }

        fn write(&self, _: u64, _: &[u8]) -> Result<(), store::BackendError> {
            Err(io::Error::from(io::ErrorKind::StorageFull).into())
        }
    }

    #[test]
    fn a_start_on_a_full_disk_is_tried_again_and_one_on_a_foreign_file_is_not() {
        assert!(
            unopened(HistoryDb::open_on(FullDisk).err().unwrap())
                .downcast_ref()
                .is_some_and(|error: &StoreError| !error.operator_must_decide())
        );
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("history.redb"), [7; 8192]).unwrap();
        assert!(unopened(HistoryDb::open(dir.path()).err().unwrap()).is::<crate::errors::Decision>());
    }
}
