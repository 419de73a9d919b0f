//! Agreeing on the gas limit of validator registrations and proposer preferences, when none is configured.

pub(crate) mod follow;
pub(crate) mod poll;
pub(crate) mod search;
