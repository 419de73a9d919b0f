//! Fetching, batching and submitting for the committee duty, which produces attestations and sync committee
//! messages.

pub(crate) mod batches;
pub(crate) mod data;
pub(crate) mod decided;
pub(crate) mod fetch;
pub(crate) mod stalled;
pub(crate) mod submit;
