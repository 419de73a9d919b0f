//! How one question or submission goes to several nodes.

pub(crate) mod bids;
pub(crate) mod broadcast;
pub(crate) mod cache;
pub(crate) mod choice;
pub(crate) mod failover;
pub(crate) mod gather;
pub(crate) mod hold;
pub(crate) mod parts;
