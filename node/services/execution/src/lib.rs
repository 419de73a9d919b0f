//! Talks JSON-RPC to execution clients, over HTTP or WebSocket.
//!
//! `eth_subscribe("newHeads")` only wakes the follower: block contents are always requested, since a
//! subscription can neither start in the past nor report gaps. Clients that lack it, `eth_getHeaderByNumber`
//! or `eth_getBlockReceipts` work too.
//!
//! [`Client`] waits out rate limits and learns the request sizes that a server accepts. [`reading`] verifies
//! logs against the blocks for the node; [`ContractLogs`] does so for commands without a database.

mod client;
mod clients;
mod contract_logs;
mod error;
mod failures;
mod hosted;
mod limits;
mod pacer;
mod parts;
mod pool;
mod portion;
mod query;
pub mod reading;
mod refusal;
mod retention;
mod socket;
mod spares;
mod syncing;
#[cfg(test)]
mod tests;
mod transfers;
mod wire;

pub use client::{Client, Counter, Heads};
pub use clients::{Clients, check_urls};
pub use contract_logs::{CompleteLogs, ContractLog, ContractLogs, LogsError, Progress};
pub use error::CallError;
pub use hosted::is_hosted;
pub use limits::{Has, Limits};
pub use pacer::{IsBusy, Pacer};
pub use query::Query;
pub use spares::SpareBlock;
pub use syncing::Syncing;
pub use transfers::{Transfer, Transfers, Withdrawal};
pub use wire::{BlockRef, Header, RawLog, Receipt};
