//! Whether a database exists. A lookup that fails is an error and never means "absent", because an absent
//! database is created anew.

use std::fs::Metadata;
use std::io::{self, ErrorKind};
use std::path::Path;

use crate::{DatabaseFile, StoreError};

/// Whether `path` is a file, or a link to one.
pub(crate) fn is_file(path: &Path, file: DatabaseFile) -> Result<bool, StoreError> {
    Ok(metadata_if_present(path.metadata(), path, file)?.is_some_and(|found| found.is_file()))
}

/// Whether anything exists at `path`, even a dangling symlink.
pub(crate) fn is_taken(path: &Path, file: DatabaseFile) -> Result<bool, StoreError> {
    Ok(metadata_if_present(path.symlink_metadata(), path, file)?.is_some())
}

fn metadata_if_present(
    lookup: io::Result<Metadata>,
    path: &Path,
    file: DatabaseFile,
) -> Result<Option<Metadata>, StoreError> {
    match lookup {
        Ok(metadata) => Ok(Some(metadata)),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(source) => Err(StoreError::Io { file, action: "opening", path: path.to_owned(), source }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_that_cannot_be_looked_up_is_not_free() {
        let dir = tempfile::tempdir().unwrap();
        let is_taken = |name: &str| is_taken(&dir.path().join(name), DatabaseFile::History);
        assert!(!is_taken("history.redb").unwrap());
        assert!(matches!(is_taken(&"long".repeat(100)), Err(StoreError::Io { .. })));
    }
}
