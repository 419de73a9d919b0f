//! Receipts of the execution chain, and the Merkle proof that a block has one.
//!
//! A header's `receiptsRoot` is the root of a Merkle Patricia trie from each transaction's index to its
//! receipt. Execution clients that prune receipts keep headers, so a proof from anyone can verify an old log.

mod rlp;
#[cfg(test)]
mod tests;
mod trie;

use alloy_primitives::{Address, Bloom, keccak256};
use ssz_derive::{Decode, Encode};

use self::trie::Trie;
use crate::Root;

/// Maximum topics per log.
const MAX_TOPICS: usize = 4;
/// Bytes of a log without topics and data.
const SHORTEST_LOG: usize = 24;
/// Transaction types are below this byte; the RLP of a legacy receipt starts at or above it (EIP-2718).
const UNTYPED: u8 = 0x80;

/// A log's consensus fields.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Log {
    /// The contract that wrote it.
    pub address: Address,
    /// Its topics.
    pub topics: Vec<Root>,
    /// Its data.
    pub data: Vec<u8>,
}

impl Log {
    fn encode(&self) -> Vec<u8> {
        let topics = rlp::list(self.topics.iter().map(|topic| rlp::string(topic.as_slice())));
        rlp::list([rlp::string(self.address.as_slice()), topics, rlp::string(&self.data)])
    }

    fn decode(item: &[u8]) -> Option<Self> {
        let &[address, topics, data] = rlp::items(item, 3)?.as_slice() else { return None };
        let topic = |item: &[u8]| Root::try_from(rlp::bytes(item)?).ok();
        Some(Self {
            address: Address::try_from(rlp::bytes(address)?).ok()?,
            topics: rlp::items(topics, MAX_TOPICS)?.into_iter().map(topic).collect::<Option<_>>()?,
            data: rlp::bytes(data)?.to_vec(),
        })
    }
}

/// A receipt's consensus fields. Its bloom filter follows from its logs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Receipt {
    /// The type of its transaction; 0 for a legacy one.
    pub kind: u8,
    /// The transaction was not reverted.
    pub succeeded: bool,
    /// Gas used in the block up to and including this receipt.
    pub cumulative_gas: u64,
    /// Its logs.
    pub logs: Vec<Log>,
}

impl Receipt {
    fn encode(&self) -> Vec<u8> {
        let mut bloom = Bloom::ZERO;
        self.logs.iter().for_each(|log| bloom.accrue_raw_log(log.address, &log.topics));
        let fields = rlp::list([
            alloy_rlp::encode(u8::from(self.succeeded)),
            alloy_rlp::encode(self.cumulative_gas),
            rlp::string(bloom.as_slice()),
            rlp::list(self.logs.iter().map(Log::encode)),
        ]);
        if self.kind == 0 { fields } else { [&[self.kind], fields.as_slice()].concat() }
    }
}

/// Decodes a receipt into its success flag and its logs.
fn decode_outcome(receipt: &[u8]) -> Option<(bool, Vec<Log>)> {
    let fields = receipt.split_first().filter(|(kind, _)| **kind < UNTYPED).map_or(receipt, |(_, rest)| rest);
    let &[status, _gas, _bloom, logs] = rlp::items(fields, 4)?.as_slice() else { return None };
    let logs =
        rlp::items(logs, logs.len() / SHORTEST_LOG)?.into_iter().map(Log::decode).collect::<Option<_>>()?;
    Some((rlp::bytes(status)? == [1], logs))
}

/// All receipts of a block.
pub struct ReceiptTrie(Trie);

impl ReceiptTrie {
    /// Builds the trie; receipts are in block order.
    #[must_use]
    pub fn new(receipts: &[Receipt]) -> Self {
        let entry = |(index, receipt): (usize, &Receipt)| (alloy_rlp::encode(index), receipt.encode());
        Self(Trie::new(receipts.iter().enumerate().map(entry)))
    }

    /// The `receiptsRoot` of the block's header.
    #[must_use]
    pub const fn root(&self) -> Root {
        self.0.root
    }

    /// The proof of a receipt, if there is one at this index. `block` is the block's number.
    #[must_use]
    pub fn prove(&self, block: u64, index: u32) -> Option<ReceiptProof> {
        Some(ReceiptProof { block, index, nodes: self.0.path(&alloy_rlp::encode(index))? })
    }
}

/// Why a proof is rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ProofError {
    /// The proof is forged, or for another block.
    #[error("the proof does not match the block's receipts root")]
    OtherRoot,
    /// The proof's nodes do not lead to a receipt at its index.
    #[error("the proof is malformed")]
    Malformed,
    /// The proof is valid, but the transaction reverted.
    #[error("the proven transaction was reverted")]
    Failed,
}

/// The Merkle proof of one receipt of a block.
#[derive(Clone, Debug, PartialEq, Eq, Encode, Decode)]
pub struct ReceiptProof {
    /// The block's number.
    pub block: u64,
    /// The transaction's index.
    pub index: u32,
    /// The nodes of the trie in RLP, from the root to the one that holds the receipt.
    pub nodes: Vec<Vec<u8>>,
}

impl ReceiptProof {
    /// Largest proof accepted. A transaction has gas for 2 MiB of logs (EIP-7825); earlier blocks had gas for
    /// less than this limit.
    pub const MAX_BYTES: usize = 8 << 20;
    /// A node for each nibble of the longest index in RLP, and a leaf.
    const MAX_NODES: u32 = 11;

    /// Decodes an untrusted proof from SSZ.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        // The first offset gives the number of nodes, so check it before allocating them.
        let offsets = u32::from_le_bytes(*bytes.get(16..)?.first_chunk()?);
        let is_bounded = bytes.len() <= Self::MAX_BYTES && offsets / 4 <= Self::MAX_NODES;
        is_bounded.then(|| ssz::Decode::from_ssz_bytes(bytes).ok()).flatten()
    }

    /// The claimed receipts root.
    #[must_use]
    pub fn root(&self) -> Root {
        self.nodes.first().map_or(Root::ZERO, keccak256)
    }

    /// The logs of the receipt, given the receipts root of [its block](Self::block) in a chain that the
    /// caller trusts.
    ///
    /// # Errors
    /// [`ProofError`]
    pub fn verify(&self, receipts_root: Root) -> Result<Vec<Log>, ProofError> {
        if self.root() != receipts_root {
            return Err(ProofError::OtherRoot);
        }
        let receipt = trie::verify_proof(receipts_root, &alloy_rlp::encode(self.index), &self.nodes);
        let (succeeded, logs) = receipt.and_then(decode_outcome).ok_or(ProofError::Malformed)?;
        succeeded.then_some(logs).ok_or(ProofError::Failed)
    }
}
