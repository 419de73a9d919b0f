//! The newest head block reported by the beacon nodes.

use beacon::NodeId;
use types::{Root, Slot};

/// A head event, with its arrival time and the beacon node that sent it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct SeenHead {
    pub slot: Slot,
    pub block: Root,
    pub first_byte_unix_micros: u64,
    pub head_source: Option<NodeId>,
}
