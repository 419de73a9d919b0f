//! What Gloas changed or added: the payload leaves the block, and many containers hash progressively.
//!
//! * [`attestation`]: Electra's encoding, other roots;
//! * [`bid`], [`payload`]: a block's payload bid, and the envelope that delivers the payload;
//! * [`body`]: the block that carries a bid;
//! * [`proposal`]: the consensus value of a proposal, and the block contents that a beacon node returns;
//! * [`payload_attestation`], [`preferences`]: the two new duties.
//!
//! Source: consensus-specs v1.7.0-beta.4 `specs/gloas/beacon-chain.md`; builder-specs for the request
//! authorisation; beacon-APIs for the block contents.

pub mod attestation;
pub mod bid;
pub mod body;
pub mod payload;
pub mod payload_attestation;
pub mod preferences;
pub mod proposal;

#[cfg(test)]
mod tests;

/// `BUILDER_INDEX_SELF_BUILD`: the proposer's own beacon node built the payload.
pub const SELF_BUILT: u64 = u64::MAX;
