//! Typed access to the SSV registry contract.
//!
//! Two generations of the contract matter: v1.2.0 (fees in the SSV token) and v2.0.0 (fees in ether). All
//! events a node acts upon are byte for byte the same in both; the calls that carry a deposit differ
//! ([`Generation`]).
//!
//! * [`decode`] turns a log into a [`RegistryEvent`]; it tells a log that is none of the registry's events
//!   (`None`) from one whose topics or data do not fit ([`DecodeError`]).
//! * [`call`] builds the calldata of operators' and stakers' calls; [`view`] encodes and decodes view calls.
//! * [`Revert`] explains why the contract rejected a call.
//! * [`Signer`] signs a [`Transaction`] with a 32-byte key; [`account`] handles signed messages. There is no
//!   network I/O.
//! * `solidity/` beside the sources holds the registry of local networks; [`dev_registry`] its compiled code.
//!
//! The signatures are in `abi/*.abi`, in human-readable form, and are parsed by `ethers-core` at first use.
//! No `ethers` type appears in this crate's API.

#![expect(
    clippy::needless_pass_by_value,
    reason = "callers hand over their lists, which encoding only reads"
)]

mod abi;
pub mod account;
pub mod call;
mod cluster;
mod convert;
mod decode;
pub mod dev_registry;
mod event;
pub mod operator_key;
mod read;
mod revert;
pub mod token;
mod transaction;
mod version;
pub mod view;
pub mod whitelist;

pub use call::{Call, ClusterRef, Generation};
pub use cluster::{Cluster, cluster_id};
pub use decode::{DecodeError, decode, is_known_topic, known_topics, topic, topics_with_cluster};
pub use event::RegistryEvent;
pub use read::Fault;
pub use revert::Revert;
pub use transaction::{Fees, SignError, SignedTransaction, Signer, Transaction};
pub use version::is_known_version;
