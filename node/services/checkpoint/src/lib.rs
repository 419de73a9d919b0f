//! The contract's state up to a block, in one file, for nodes whose execution client no longer has the logs.
//!
//! A file is a [`Head`] and then [`Row`]s in a fixed order, so all nodes on the same chain write the same
//! bytes for a block. [`Reader`] streams a file, and [`Archive`] is the data from which a node writes them.
//! This crate never queries the chain: `deploy/manual/CHECKPOINTS.md` says how far a checkpoint is trusted.
//!
//! # Layout
//!
//! Numbers are little-endian.
//!
//! | Part | Bytes |
//! |---|---|
//! | head | `capstan-ckpt`, version (u32), chain id (u64), contract (20), block (u64), its hash (32) |
//! | head, continued | length of head and rows (u64), digest (32) |
//! | each row | kind (u8), length (u32), the row in SSZ |
//! | each proof, in version 2 | length (u32), a [`types::receipts::ReceiptProof`] in SSZ |
//!
//! The digest is SHA-256 of the head without its last two fields, and of all rows. It counts the version as 1
//! and omits the proofs, which are verified separately, so they never change a checkpoint's digest.

mod archive;
mod byte_list;
mod error;
mod file;
mod proofs;
mod rows;

pub use archive::{Archive, Fact, Withheld};
pub use error::CheckpointError;
pub use file::{Head, MAX_BYTES, Reader, verify, write, write_with_proofs};
pub use proofs::{Coverage, ProofReader, ProofStore, Wanted, claimed_events, write_proof};
pub use rows::{ClusterRow, Operator, Owner, Registration, Row, Standing};

#[cfg(test)]
mod tests;
