//! The guards that keep this operator from signing wrongly. What only observes is in [`crate::monitor`].

pub(crate) mod clock_check;
pub(crate) mod clock_offset;
pub(crate) mod doppelganger;
pub(crate) mod duplicate_instance;
pub(crate) mod freshness;
pub(crate) mod handover;
pub(crate) mod identity;
pub(crate) mod lease;
pub(crate) mod liveness;
pub(crate) mod share_loader;
pub(crate) mod signing_guards;
pub(crate) mod used_slots;

#[cfg(test)]
pub(crate) mod tests;
