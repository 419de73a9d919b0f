//! Error types.

use store::StoreError;

use crate::Cursor;

/// Why the log could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum EventsError {
    /// The journal failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A row is not laid out as this version expects.
    #[error("unreadable row in the event log: {0}")]
    Row(#[from] serde_json::Error),
    /// The cursor was not issued by this log.
    #[error(
        "cursor {0} is from another node, or this node's journal was replaced: read again without a cursor and skip the event ids that you have already seen"
    )]
    ForeignCursor(Cursor),
    /// No subscriber has this name.
    #[error("subscriber {0:?} not found in events.subscribers_file")]
    UnknownSubscriber(String),
    /// The blocking task was lost.
    #[error("the node is stopping")]
    Stopping,
}

/// Invalid input, with the cause and remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(pub String);
