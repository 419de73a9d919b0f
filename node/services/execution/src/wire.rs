//! Execution client response types.

use alloy_primitives::{Bloom, Bytes, U64};
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};
use types::{Address, Root};

/// The bloom filter that excludes nothing.
pub(crate) const FULL_FILTER: Bloom = Bloom::repeat_byte(0xff);

/// A block of the execution chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct BlockRef {
    /// Its number.
    pub number: u64,
    /// Its hash.
    pub hash: Root,
}

impl BlockRef {
    /// Encodes the number (little-endian), then the hash.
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
    /// The parent block's hash.
    pub parent_hash: Root,
    timestamp: U64,
    #[serde(default = "full_filter", deserialize_with = "filter")]
    logs_bloom: Bloom,
    receipts_root: Option<Root>,
    gas_used: Option<U64>,
    gas_limit: Option<U64>,
    transactions: Option<Vec<IgnoredAny>>,
}

const fn full_filter() -> Bloom {
    FULL_FILTER
}

/// Parses a bloom; all ones if absent.
fn filter<'de, D: Deserializer<'de>>(text: D) -> Result<Bloom, D::Error> {
    let bytes = Option::<Bytes>::deserialize(text)?.unwrap_or_default();
    Ok(Bloom::try_from(&bytes[..]).unwrap_or(FULL_FILTER))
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

    /// The block's gas limit, if reported.
    pub fn gas_limit(&self) -> Option<u64> {
        self.gas_limit.map(|gas| gas.to())
    }

    /// The root of the block's receipts trie, if reported.
    pub const fn receipts_root(&self) -> Option<Root> {
        self.receipts_root
    }

    /// The block's bloom filter; all ones if the header has none.
    pub fn bloom(&self) -> &Bloom {
        &self.logs_bloom
    }

    /// Whether the bloom filter is all ones (EIP-7668) or all zeros, as on a chain without filters.
    pub(crate) fn lacks_filter(&self) -> bool {
        self.logs_bloom.is_zero() || self.logs_bloom == FULL_FILTER
    }

    /// Whether the block has any receipts.
    pub(crate) fn has_receipts(&self) -> bool {
        match self.gas_used {
            Some(gas) if self.lacks_filter() => !gas.is_zero(),
            Some(_) | None => !self.logs_bloom.is_zero(),
        }
    }

    /// The transaction count, if the response listed them.
    pub(crate) fn transactions(&self) -> Option<usize> {
        self.transactions.as_ref().map(Vec::len)
    }
}

/// The receipt fields that are used here.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Receipt {
    /// The hash of its block.
    pub block_hash: Option<Root>,
    /// In order.
    pub logs: Vec<RawLog>,
}

/// A log, mined.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RawLog {
    /// The emitting contract.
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
    /// The log's index within its block, if it was recounted.
    #[serde(skip)]
    pub(crate) counted: Option<u64>,
    /// Set if undone by a reorg.
    #[serde(default)]
    pub removed: bool,
}

impl RawLog {
    /// Its block.
    pub fn block(&self) -> BlockRef {
        BlockRef { number: self.block_number.to(), hash: self.block_hash }
    }

    /// The transaction index and the reported log index, which is per block or per receipt (EIP-8116). Both
    /// sort alike.
    pub fn place(&self) -> (u64, u64) {
        (self.transaction_index.to(), self.log_index.to())
    }

    /// The log's index within its block. [`crate::reading`] makes it block-wide however a client numbers
    /// logs.
    pub fn index(&self) -> u64 {
        self.counted.unwrap_or_else(|| self.log_index.to())
    }
}
