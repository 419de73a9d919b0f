//! Agreeing on the gas limit of validator registrations, when none is configured.

pub(crate) mod follow;
pub(crate) mod poll;
pub(crate) mod search;
