//! The registry of a node that may be running: its files are copied, and the copy is opened.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use store::RegistryDb;
use tempfile::TempDir;

use super::{Result, SnapshotError};

/// Opens a copy of the registry and reads from it.
pub(super) fn with<R>(data: &Path, read: impl Fn(&RegistryDb) -> Result<R>) -> Result<R> {
    let copy = temporary_dir()?;
    read(&RegistryDb::open_copy(data, copy.path())?)
}

/// Creates a private directory that is removed on drop.
pub(super) fn temporary_dir() -> Result<TempDir> {
    let made = tempfile::Builder::new()
        .prefix("capstan-registry-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir();
    made.map_err(|source| SnapshotError::Copy { to: std::env::temp_dir().display().to_string(), source })
}
