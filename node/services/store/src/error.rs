//! Database errors, with their causes and what the operator should do about them.

use std::error::Error;
use std::io;
use std::path::PathBuf;

use migrations::{DatabaseFile, StepError};

/// Advice to the operator for a damaged or lost file.
#[must_use]
pub const fn remedy(file: DatabaseFile) -> &'static str {
    match file {
        DatabaseFile::Registry => {
            "stop the node, move the directory `registry` out of the data directory and start again: it is rebuilt from the chain"
        }
        DatabaseFile::History => {
            "replace only `history.redb` with its newest copy, or move the damaged file away and run `capstan restore`. Only if there is \
             no copy or backup (or the node refuses the copy as too old), and no other instance of this operator is running, move the \
             damaged `history.redb` and the directory `registry` away and start again: every share is then reactivated at the current \
             epoch"
        }
        DatabaseFile::Journal => {
            "stop the node, move the directory `journal` out of the data directory and start again: only past records are lost"
        }
    }
}

/// Why a database file cannot be opened, read or written.
#[derive(Debug, thiserror::Error)]
pub enum StoreError {
    /// Another process has the file open.
    #[error(
        "the {} database is in use by another process (lock {lock}): stop the other node; two nodes must never share a data directory",
        .file.label()
    )]
    InUse {
        /// The file.
        file: DatabaseFile,
        /// Lockfile.
        lock: PathBuf,
    },
    /// A database that must exist is missing.
    #[error(
        "there is no {} database at {path}: check the data directory",
        .file.label()
    )]
    Missing {
        /// The file.
        file: DatabaseFile,
        /// The expected path.
        path: PathBuf,
    },
    /// A file operation failed.
    #[error(
        "{} database error: {action} failed at {path}: {source}; check disk, space and permissions",
        .file.label()
    )]
    Io {
        /// The file.
        file: DatabaseFile,
        /// The operation.
        action: &'static str,
        /// Path.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The engine failed.
    #[error(
        "{} database error: {action} failed: {source}; check disk, space and permissions",
        .file.label()
    )]
    Engine {
        /// The file.
        file: DatabaseFile,
        /// The operation.
        action: &'static str,
        /// The engine's error.
        source: Box<dyn Error + Send + Sync>,
    },
    /// The database's contents are corrupt.
    #[error(
        "the {} database is damaged ({detail}); {}",
        .file.label(),
        remedy(*.file)
    )]
    Damaged {
        /// The file.
        file: DatabaseFile,
        /// The symptom.
        detail: String,
    },
    /// An archive file of older duty records is corrupt.
    #[error(
        "the duty records for slot {slot} are damaged in {path}: check the disk; removing that file loses only the records in it"
    )]
    DamagedSlot {
        /// The slot that was asked for.
        slot: u64,
        /// The file.
        path: PathBuf,
    },
    /// The file holds another of the node's databases.
    #[error(
        "not a {} database: were files in the data directory swapped?",
        .file.label()
    )]
    OtherKind {
        /// The file that was expected.
        file: DatabaseFile,
    },
    /// A newer version of the node wrote the file.
    #[error(
        "the {} database has schema {found}, but this version supports {known}: run the newer version again; do not delete the file \
         or replace it with an older copy",
        .file.label()
    )]
    NewerSchema {
        /// The file.
        file: DatabaseFile,
        /// Its schema.
        found: u32,
        /// The newest schema of this binary.
        known: u32,
    },
    /// A schema step could not be applied; the file is as it was before the step.
    #[error(
        "migration {number} ({name}) of the {} database failed (the file is unchanged): {source}",
        .file.label()
    )]
    Step {
        /// The file.
        file: DatabaseFile,
        /// Number of the step.
        number: u32,
        /// Name of the step.
        name: &'static str,
        /// The cause.
        source: StepError,
    },
    /// The database file was replaced while it was open.
    #[error(
        "the {} database was replaced while it was open: start again, so that the new file is checked",
        .file.label()
    )]
    Replaced {
        /// The file.
        file: DatabaseFile,
    },
    /// Writes are refused because an earlier write failed.
    #[error(
        "an earlier write to the {} database failed: writes are refused until the disk works again; check disk and space",
        .file.label()
    )]
    Stopped {
        /// The file.
        file: DatabaseFile,
    },
}

impl StoreError {
    pub(crate) fn damaged(file: DatabaseFile, detail: impl Into<String>) -> Self {
        Self::Damaged { file, detail: detail.into() }
    }

    /// Describes the corruption, if this error means a sled file is corrupt.
    pub(crate) fn damage(&self) -> Option<String> {
        use io::ErrorKind::{InvalidData, UnexpectedEof};
        if let Self::Damaged { detail, .. } = self {
            return Some(detail.clone());
        }
        let Self::Engine { source, .. } = self else { return None };
        let is_damage = match source.downcast_ref()? {
            sled::Error::Io(cause) => matches!(cause.kind(), InvalidData | UnexpectedEof),
            sled::Error::Corruption { .. }
            | sled::Error::ReportableBug(_)
            | sled::Error::CollectionNotFound(_)
            | sled::Error::Unsupported(_) => true,
        };
        is_damage.then(|| source.to_string())
    }

    /// True when trying again cannot help and a person must choose (exit code 3 of the commands).
    #[must_use]
    pub const fn operator_must_decide(&self) -> bool {
        match self {
            Self::InUse { .. }
            | Self::Missing { .. }
            | Self::Damaged { .. }
            | Self::DamagedSlot { .. }
            | Self::OtherKind { .. }
            | Self::NewerSchema { .. }
            | Self::Step { .. } => true,
            Self::Io { .. } | Self::Engine { .. } | Self::Replaced { .. } | Self::Stopped { .. } => false,
        }
    }

    /// Returns `true` for a disk failure that may be transient, so a retry can help; `false` if the process
    /// cannot fix the error.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        match self {
            Self::Io { .. } | Self::Stopped { .. } => true,
            Self::Engine { source, .. } => is_disk_failure(source.as_ref()),
            Self::InUse { .. }
            | Self::Missing { .. }
            | Self::Damaged { .. }
            | Self::DamagedSlot { .. }
            | Self::OtherKind { .. }
            | Self::NewerSchema { .. }
            | Self::Step { .. }
            | Self::Replaced { .. } => false,
        }
    }
}

/// Detects disk failures. The engines also report truncated or foreign files as I/O errors.
fn is_disk_failure(error: &(dyn Error + Send + Sync + 'static)) -> bool {
    use io::ErrorKind::{InvalidData, IsADirectory, PermissionDenied, UnexpectedEof};
    match (error.downcast_ref(), error.downcast_ref()) {
        (Some(redb::Error::Io(cause)), _) | (_, Some(sled::Error::Io(cause))) => {
            !matches!(cause.kind(), InvalidData | UnexpectedEof | IsADirectory | PermissionDenied)
        }
        (Some(redb::Error::PreviousIo), _) => true,
        _ => false,
    }
}
