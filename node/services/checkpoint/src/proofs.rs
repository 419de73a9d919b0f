//! Receipt proofs for a checkpoint's rows: their stream format, their storage, and which ones a checkpoint
//! needs.
//!
//! This module never checks a proof against a block header: its callers must.

mod store;
#[cfg(test)]
mod tests;
mod wanted;

use std::io::{self, BufReader, Read, Take, Write};

use contracts_abi::RegistryEvent;
use ssz::Encode;
use types::Address;
use types::receipts::ReceiptProof;

pub use self::store::ProofStore;
pub use self::wanted::{Coverage, Wanted};
use crate::file::MAX_BYTES;

/// Returns the contract's events in a proof's receipt; none if it is malformed or the transaction reverted.
/// They are genuine only if [`ReceiptProof::root`] is the block's receipts root.
#[must_use]
pub fn claimed_events(proof: &ReceiptProof, contract: Address) -> Vec<RegistryEvent> {
    let logs = proof.verify(proof.root()).unwrap_or_default();
    let own = logs.iter().filter(|log| log.address == contract);
    own.filter_map(|log| contracts_abi::decode(&log.topics, &log.data).ok().flatten()).collect()
}

/// Adds a proof to a stream.
///
/// # Errors
/// Writing fails.
pub fn write_proof(proof: &ReceiptProof, to: &mut dyn Write) -> io::Result<()> {
    let bytes = proof.as_ssz_bytes();
    to.write_all(&u32::try_from(bytes.len()).map_err(io::Error::other)?.to_le_bytes())?;
    to.write_all(&bytes)
}

/// Reads proofs from a stream, one at a time, skipping undecodable ones. Ends where the stream is torn or
/// fails, or after [`MAX_BYTES`].
pub struct ProofReader<R>(BufReader<Take<R>>);

impl<R: Read> ProofReader<R> {
    /// Wraps a stream.
    pub fn new(from: R) -> Self {
        Self(BufReader::new(from.take(MAX_BYTES)))
    }

    fn frame(&mut self) -> Option<Vec<u8>> {
        let mut length = [0; 4];
        self.0.read_exact(&mut length).ok()?;
        let length = u32::from_le_bytes(length) as usize;
        // After an invalid length, the next proof cannot be found.
        let mut bytes = (1..=ReceiptProof::MAX_BYTES).contains(&length).then(|| vec![0; length])?;
        self.0.read_exact(&mut bytes).ok().map(|()| bytes)
    }
}

impl<R: Read> Iterator for ProofReader<R> {
    type Item = ReceiptProof;

    fn next(&mut self) -> Option<ReceiptProof> {
        std::iter::from_fn(|| self.frame()).find_map(|bytes| ReceiptProof::from_bytes(&bytes))
    }
}
