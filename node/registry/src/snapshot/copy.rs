//! The registry of a node that may be running: its files are copied, and the copy is opened.

use std::fs;
use std::path::{Path, PathBuf};

use store::RegistryDb;

use super::SnapshotError;

/// Opens a copy of the registry and reads from it.
pub(super) fn with<R>(
    data: &Path,
    read: impl Fn(&RegistryDb) -> Result<R, SnapshotError>,
) -> Result<R, SnapshotError> {
    let copy = TemporaryFolder::new()?;
    read(&RegistryDb::open_copy(data, &copy.0)?)
}

/// A folder of ours that only we may enter, removed in the end.
pub(super) struct TemporaryFolder(pub PathBuf);

impl TemporaryFolder {
    pub(super) fn new() -> Result<Self, SnapshotError> {
        use std::os::unix::fs::DirBuilderExt;
        let path = std::env::temp_dir().join(format!("capstan-registry-{:032x}", rand::random::<u128>()));
        let made = fs::DirBuilder::new().mode(0o700).create(&path);
        made.map_err(|source| SnapshotError::Copy { to: path.display().to_string(), source })?;
        Ok(Self(path))
    }
}

impl Drop for TemporaryFolder {
    fn drop(&mut self) {
        // The system clears this place as well.
        let _ = fs::remove_dir_all(&self.0);
    }
}
