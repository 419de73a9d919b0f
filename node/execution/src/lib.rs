//! An execution client, spoken to in JSON-RPC over HTTP or WebSocket.
//!
//! `eth_subscribe("newHeads")` only wakes the follower: what is in a block is always asked for, since no subscription can begin in the past or
//! tells what it lost. Where a client does not have it, or has no `eth_getHeaderByNumber` or `eth_getBlockReceipts`, it is used without.
//!
//! [`Client`] waits out rate limits and learns how much a server takes at once. [`reading`] holds logs against the blocks, for the node;
//! [`ContractLogs`] does so for those who keep no database.

mod client;
mod clients;
mod contract_logs;
mod error;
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
pub use syncing::Syncing;
pub use transfers::{Transfer, Transfers, Withdrawal};
pub use wire::{BlockRef, Header, RawLog, Receipt};
