//! Peer management: admission, dialling, the peer table, disconnect reasons, and saving across restarts.

pub(crate) mod candidates;
pub(crate) mod file;
pub(crate) mod gate;
pub(crate) mod kept;
pub(crate) mod parting;
pub(crate) mod reception;
pub(crate) mod relapses;
pub(crate) mod relevance;
mod saved;
pub(crate) mod table;
pub(crate) mod trim;
pub(crate) mod trusted;
