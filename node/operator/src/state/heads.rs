//! The newest head of the chain.

use beacon::NodeId;
use types::{Root, Slot};

/// The newest head, and who told of it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct SeenHead {
    pub slot: Slot,
    pub block: Root,
    pub first_byte_unix_micros: u64,
    pub head_source: Option<NodeId>,
}
