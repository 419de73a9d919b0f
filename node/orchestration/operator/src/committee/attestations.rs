//! Fetching, batching and submitting for the committee duty, which produces attestations and sync committee
//! messages, and the data of payload attestations.

pub(crate) mod batches;
pub(crate) mod data;
pub(crate) mod decided;
pub(crate) mod fetch;
pub(crate) mod payload_data;
pub(crate) mod stalled;
pub(crate) mod submit;
