//! All that the contract has said up to a block, in one file, for those whose execution client no longer has the logs.
//!
//! A file is a [`Head`] and then [`Row`]s in one fixed order, so all who read the same chain write the same bytes for a block. [`Reader`] streams
//! one, and [`Archive`] is what a node keeps in order to write them. Nothing here asks a chain: `deploy/manual/CHECKPOINTS.md` tells what a checkpoint
//! is believed for.
//!
//! # Layout
//!
//! Numbers are little-endian.
//!
//! | Part | Bytes |
//! |---|---|
//! | head | `capstan-ckpt` and the version (u32), chain id (u64), contract (20), block (u64), its hash (32), length of head and rows (u64), digest (32) |
//! | each row | kind (u8), length (u32), the row in SSZ |
//! | each proof, in version 2 | length (u32), a [`types::receipts::ReceiptProof`] in SSZ |
//!
//! The digest is SHA-256 of the head without its last two fields, and of all rows. It counts the version as 1 and leaves out the proofs, which
//! speak for themselves: a checkpoint has one digest with any of them and with none.

mod archive;
mod byte_list;
mod error;
mod file;
mod proofs;
mod rows;

pub use archive::{Archive, Fact};
pub use error::CheckpointError;
pub use file::{Head, MAX_BYTES, Reader, verify, write, write_with_proofs};
pub use proofs::{Coverage, ProofReader, ProofStore, Wanted, claimed_events, write_proof};
pub use rows::{ClusterRow, Operator, Owner, Registration, Row, Standing};

#[cfg(test)]
mod tests;
