//! Receipts of the execution chain, and the Merkle proof that a block has one.
//!
//! A header's `receiptsRoot` is the root of a Merkle Patricia trie from each transaction's index to its
//! receipt. Execution clients that prune receipts keep headers, so a proof from anyone can verify an old log.

mod rlp;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use alloy_primitives::{Address, Bloom, Bytes, keccak256};
use alloy_rlp::Decodable;
use alloy_trie::nodes::{RlpNode, TrieNode};
use alloy_trie::proof::{ProofNodes, ProofRetainer, verify_proof};
use alloy_trie::{HashBuilder, Nibbles};
use ssz_derive::{Decode, Encode};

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

/// The trie's key for a transaction's index.
fn key_of(index: u32) -> Nibbles {
    Nibbles::unpack(alloy_rlp::encode(index))
}

/// How many nibbles of the key a node uses. `None` if it embeds a child: a receipt is too long for that.
fn nibbles_used(node: &TrieNode) -> Option<usize> {
    match node {
        TrieNode::Branch(branch) => branch.stack.iter().all(RlpNode::is_hash).then_some(1),
        TrieNode::Extension(extension) => extension.child.is_hash().then_some(extension.key.len()),
        TrieNode::Leaf(leaf) => Some(leaf.key.len()),
        TrieNode::EmptyRoot => None,
    }
}

/// All receipts of a block.
pub struct ReceiptTrie {
    root: Root,
    nodes: ProofNodes,
    count: usize,
}

impl ReceiptTrie {
    /// Builds the trie; receipts are in block order.
    #[must_use]
    pub fn new(receipts: &[Receipt]) -> Self {
        // The builder takes keys in ascending order, which is not that of the indices.
        let sorted: BTreeMap<Nibbles, &Receipt> = (0..=u32::MAX).map(key_of).zip(receipts).collect();
        let retainer = ProofRetainer::new(sorted.keys().copied().collect());
        let mut builder = HashBuilder::default().with_proof_retainer(retainer);
        for (key, receipt) in sorted {
            builder.add_leaf(key, &receipt.encode());
        }
        let root = builder.root();
        Self { root, nodes: builder.take_proof_nodes(), count: receipts.len() }
    }

    /// The `receiptsRoot` of the block's header.
    #[must_use]
    pub const fn root(&self) -> Root {
        self.root
    }

    /// The proof of a receipt, if there is one at this index. `block` is the block's number.
    #[must_use]
    pub fn prove(&self, block: u64, index: u32) -> Option<ReceiptProof> {
        if usize::try_from(index).ok()? >= self.count {
            return None;
        }
        let path = self.nodes.matching_nodes_sorted(&key_of(index));
        Some(ReceiptProof { block, index, nodes: path.iter().map(|(_, node)| node.to_vec()).collect() })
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
        let receipt = self.proven_receipt(receipts_root).ok_or(ProofError::Malformed)?;
        let (succeeded, logs) = decode_outcome(&receipt).ok_or(ProofError::Malformed)?;
        succeeded.then_some(logs).ok_or(ProofError::Failed)
    }

    /// The receipt in the last node, if the nodes lead there from `root`.
    fn proven_receipt(&self, root: Root) -> Option<Vec<u8>> {
        let key = key_of(self.index);
        let decoded = self.nodes.iter().map(|node| TrieNode::decode(&mut node.as_slice()).ok());
        let mut decoded = decoded.collect::<Option<Vec<_>>>()?;
        // `verify_proof` panics on a path of over 64 nibbles, which anyone can make under their own root.
        if decoded.iter().map(nibbles_used).sum::<Option<usize>>()? != key.len() {
            return None;
        }
        let TrieNode::Leaf(leaf) = decoded.pop()? else { return None };
        let nodes: Vec<Bytes> = self.nodes.iter().map(|node| Bytes::copy_from_slice(node)).collect();
        verify_proof(root, key, Some(leaf.value.clone()), &nodes).ok()?;
        Some(leaf.value)
    }
}
