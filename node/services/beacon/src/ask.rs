//! Sends one request or submission to several nodes.

pub(crate) mod bids;
pub(crate) mod broadcast;
pub(crate) mod hold;
pub(crate) mod panel;
pub(crate) mod parts;
pub(crate) mod publication;
