//! The outside world as the product sees it here. Each module stands in for the library or crate of its name, and replaces only what touches
//! a clock, a thread, a socket, a file or a source of randomness, or is too slow.

pub mod beacon;
mod beacon_nodes;
pub mod common;
pub mod crypto;
pub mod journal;
pub mod network;
mod publishers;
pub mod rand;
pub mod registry;
mod requests;
pub mod std;
pub mod store;
pub mod tokio;
pub mod tokio_util;
