//! Why there is no snapshot.

use std::io;

use store::StoreError;
use types::Root;

use crate::error::RegistryError;

/// Why a snapshot can't be read, written or restored.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The database.
    #[error(transparent)]
    Registry(#[from] RegistryError),
    /// Copying the database failed.
    #[error(
        "the registry in the data directory could not be copied to {to}: {source}; check space and permissions"
    )]
    Copy {
        /// Target.
        to: String,
        /// Why.
        source: io::Error,
    },
    /// Syncing from the execution clients failed.
    #[error("the contract's history could not be read from the execution clients: {reason}")]
    Clients {
        /// The last problem.
        reason: String,
    },
    /// Nothing is synced.
    #[error("the registry has not synced any blocks yet")]
    Empty,
    /// The block is out of reach.
    #[error("block {wanted} is out of range: the data directory covers blocks {oldest} to {newest}")]
    Block {
        /// Requested.
        wanted: u64,
        /// Oldest available.
        oldest: u64,
        /// Newest available.
        newest: u64,
    },
    /// The file cannot be read or written.
    #[error("{0}")]
    Io(#[from] io::Error),
    /// Not a snapshot, or damaged.
    #[error("invalid or damaged registry snapshot: {0}")]
    File(&'static str),
    /// The snapshot is of another network.
    #[error("the snapshot belongs to {found}, but the configuration says {expected}")]
    OtherRegistry {
        /// In the file.
        found: String,
        /// In the configuration.
        expected: String,
    },
    /// A registry already exists.
    #[error(
        "{path} already exists: a snapshot can only be restored on a node that has not synced yet. To start over, stop the node and move that directory away"
    )]
    Present {
        /// Its path.
        path: String,
    },
    /// Rows and digest contradict each other.
    #[error("snapshot digest mismatch: computed {found}, the file states {named}")]
    Digest {
        /// Computed.
        found: Root,
        /// In the file.
        named: Root,
    },
}

impl From<StoreError> for SnapshotError {
    fn from(error: StoreError) -> Self {
        Self::Registry(error.into())
    }
}

impl SnapshotError {
    /// True if the file or block on the command line is unusable (exit code 2 of the commands).
    #[must_use]
    pub const fn is_of_the_file(&self) -> bool {
        matches!(self, Self::Block { .. } | Self::File(_) | Self::Digest { .. })
    }

    /// True when an operator must decide (exit code 3 of the commands).
    #[must_use]
    pub const fn operator_must_decide(&self) -> bool {
        match self {
            Self::Registry(error) => error.operator_must_decide(),
            Self::OtherRegistry { .. } | Self::Present { .. } => true,
            Self::Copy { .. }
            | Self::Clients { .. }
            | Self::Empty
            | Self::Block { .. }
            | Self::Io(_)
            | Self::File(_)
            | Self::Digest { .. } => false,
        }
    }
}
