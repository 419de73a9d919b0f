//! The answers of an execution client.

use alloy_primitives::{Bloom, Bytes, U64};
use serde::Deserialize;
use types::{Address, Root};

/// A block of the execution chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct BlockRef {
    /// Its number.
    pub number: u64,
    /// Its hash.
    pub hash: Root,
}

impl BlockRef {
    /// As it is stored: the number (little-endian), then the hash.
    pub fn to_bytes(self) -> Vec<u8> {
        [&self.number.to_le_bytes()[..], self.hash.as_slice()].concat()
    }

    /// Reads [`Self::to_bytes`].
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let (number, hash) = bytes.split_first_chunk::<8>()?;
        Some(Self { number: u64::from_le_bytes(*number), hash: Root::try_from(hash).ok()? })
    }
}

/// The header of a block.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Header {
    number: U64,
    /// Its hash.
    pub hash: Root,
    /// That of the block before.
    pub parent_hash: Root,
    timestamp: U64,
    logs_bloom: Bloom,
}

impl Header {
    /// Its number and hash.
    pub fn block(&self) -> BlockRef {
        BlockRef { number: self.number.to(), hash: self.hash }
    }

    /// Its number.
    pub fn number(&self) -> u64 {
        self.number.to()
    }

    /// Unix seconds.
    pub fn timestamp(&self) -> u64 {
        self.timestamp.to()
    }

    /// The bloom filter of its logs.
    pub fn bloom(&self) -> &Bloom {
        &self.logs_bloom
    }
}

/// The part of a receipt that counts here.
#[derive(Clone, Debug, Deserialize)]
pub struct Receipt {
    /// In order.
    pub logs: Vec<RawLog>,
}

/// A log, mined.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RawLog {
    /// The contract that wrote it.
    pub address: Address,
    /// Its topics.
    pub topics: Vec<Root>,
    /// Its data.
    pub data: Bytes,
    block_number: U64,
    /// The hash of its block.
    pub block_hash: Root,
    transaction_index: U64,
    log_index: U64,
    /// A reorg has taken it back.
    #[serde(default)]
    pub removed: bool,
}

impl RawLog {
    /// Its block.
    pub fn block(&self) -> BlockRef {
        BlockRef { number: self.block_number.to(), hash: self.block_hash }
    }

    /// Its place within its block. The log index runs through the whole block; the transaction index leads, as the rule says.
    pub fn place(&self) -> (u64, u64) {
        (self.transaction_index.to(), self.log_index.to())
    }
}

/// The answer of `eth_syncing`, when it is not `false`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct SyncProgress {
    current_block: U64,
    highest_block: U64,
}

impl SyncProgress {
    /// Blocks it is behind.
    pub(crate) fn behind(&self) -> u64 {
        self.highest_block.to::<u64>().saturating_sub(self.current_block.to())
    }
}
