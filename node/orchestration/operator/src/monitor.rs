//! What observes this operator's committees and its host. Nothing here allows or withholds a signature.

pub(crate) mod committee_watch;
pub(crate) mod lag;
pub(crate) mod quorum_watch;
pub(crate) mod recipients;
pub(crate) mod registration_mismatch;
pub(crate) mod results;
pub(crate) mod slowness;
pub(crate) mod state;
pub(crate) mod waits;

#[cfg(test)]
pub(crate) mod tests;
