//! An execution client, spoken to in JSON-RPC over HTTP or WebSocket.
//!
//! `eth_subscribe("newHeads")` only wakes the follower: what is in a block is always asked for, since no subscription can begin in the past or
//! tells what it lost. Where a client does not have it, or has no `eth_getHeaderByNumber` or `eth_getBlockReceipts`, it is used without.

mod client;
mod error;
mod limits;
mod parts;
mod query;
mod refusal;
mod wire;

pub(crate) use client::{Client, Heads, redacted};
pub(crate) use error::CallError;
pub(crate) use limits::{Has, Kind, Limits};
pub(crate) use parts::AT_ONCE;
pub(crate) use query::{Query, is_sparse};
pub use refusal::refusal;
pub(crate) use wire::{Header, RawLog};
