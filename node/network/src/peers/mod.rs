//! Peers: who may connect, whom to dial, who is connected, who left why, and who is kept for the next start.

pub(crate) mod candidates;
pub(crate) mod file;
pub(crate) mod gate;
pub(crate) mod kept;
pub(crate) mod parting;
pub(crate) mod relapses;
pub(crate) mod relevance;
mod saved;
pub(crate) mod table;
pub(crate) mod trim;
pub(crate) mod trusted;
