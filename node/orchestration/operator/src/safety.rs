//! Checks that keep this operator from signing wrongly, and monitors of its committees and its host.

pub(crate) mod arming;
pub(crate) mod clock_check;
pub(crate) mod clock_offset;
pub(crate) mod committee_watch;
pub(crate) mod doppelganger;
pub(crate) mod duplicate_instance;
pub(crate) mod freshness;
pub(crate) mod guards;
pub(crate) mod handover;
pub(crate) mod identity;
pub(crate) mod lag;
pub(crate) mod lease;
pub(crate) mod liveness;
pub(crate) mod quorum_watch;
pub(crate) mod recipients;
pub(crate) mod registration_mismatch;
pub(crate) mod results;
pub(crate) mod slashable;
pub(crate) mod slowness;
pub(crate) mod used_slots;
pub(crate) mod waits;

#[cfg(test)]
mod tests;
