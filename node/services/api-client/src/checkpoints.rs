//! All sources are queried, one checkpoint is chosen by its digest or by their agreement, and only that one
//! is downloaded.

mod choice;
mod fetch;
mod http;
mod proofs;
mod source;
#[cfg(test)]
mod tests;

use checkpoint::{Coverage, Head};
pub use choice::{FetchError, Found};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
pub use source::{LEAST_AGREEMENT, MAX_SOURCES, Source, Sources, SourcesError};

/// `GET /v1/checkpoints`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Offers {
    /// The node's peer id, used to detect two URLs of the same node.
    pub node: String,
    /// Newest first. All nodes offer checkpoints at the same blocks.
    pub checkpoints: Vec<Offer>,
}

/// A registry checkpoint, without its content.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Offer {
    /// The chain id.
    pub chain_id: u64,
    /// The contract address, 0x-hex.
    pub contract: String,
    /// The checkpoint holds the registry as of the end of this block.
    pub block: u64,
    /// That block's hash, 0x-hex.
    pub block_hash: String,
    /// The digest of the checkpoint's content, 0x-hex.
    pub digest: String,
    /// The file size in bytes, without proofs.
    pub bytes: u64,
    /// How much of it has a receipt proof. Absent if that is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proofs: Option<Proofs>,
}

/// How much of a registry checkpoint has a receipt proof. Whoever takes it checks the proofs against the
/// chain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Proofs {
    /// Registrations that the contract has.
    pub registrations: usize,
    /// Those with a proof.
    pub proven_registrations: usize,
    /// Owners whose fee recipient is another address.
    pub fee_recipients: usize,
    /// Those with a proof.
    pub proven_fee_recipients: usize,
}

impl From<Coverage> for Proofs {
    fn from(coverage: Coverage) -> Self {
        let Coverage { registrations, proven_registrations, fee_recipients, proven_fee_recipients } =
            coverage;
        Self { registrations, proven_registrations, fee_recipients, proven_fee_recipients }
    }
}

impl std::fmt::Display for Proofs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} of {} registrations, ", self.proven_registrations, self.registrations)?;
        write!(f, "{} of {} fee recipients", self.proven_fee_recipients, self.fee_recipients)
    }
}

impl From<Head> for Offer {
    fn from(head: Head) -> Self {
        Self {
            chain_id: head.chain_id,
            contract: head.contract.to_string(),
            block: head.block,
            block_hash: head.block_hash.to_string(),
            digest: head.digest.to_string(),
            bytes: head.length,
            proofs: None,
        }
    }
}

impl Offer {
    fn head(&self) -> Option<Head> {
        Some(Head {
            chain_id: self.chain_id,
            contract: self.contract.parse().ok()?,
            block: self.block,
            block_hash: self.block_hash.parse().ok()?,
            length: self.bytes,
            digest: self.digest.parse().ok()?,
        })
    }
}

impl std::fmt::Display for Offer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { chain_id, contract, block, block_hash, digest, bytes, proofs } = self;
        writeln!(f, "digest      {digest}\nat block    {block} ({block_hash})")?;
        writeln!(f, "contract    {contract} on chain {chain_id}\nsize        {bytes} bytes without proofs")?;
        match proofs {
            Some(proofs) => write!(f, "proofs      {proofs}"),
            None => write!(f, "proofs      not counted"),
        }
    }
}
