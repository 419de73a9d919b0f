//! The attestation data and slashing protection watermarks with which this node starts a committee duty.

use types::{Epoch, Root};

use super::beacon_vote::AnyBeaconVote;

/// Our beacon node's attestation data, and our shares' slashing protection watermarks, at the start of a
/// committee duty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalAttestationData {
    /// The beacon vote that this operator proposes when it is the QBFT leader.
    pub vote: AnyBeaconVote,
    /// The slashing protection watermark of each attesting validator's share.
    pub watermarks: Vec<Watermark>,
    /// The root of the block proposed in the duty's slot, if our beacon node has reported one. From Gloas on,
    /// an attestation to a block of its own slot must not mark the payload as present. The QBFT value check
    /// needs this root to enforce that rule.
    pub slot_block: Option<Root>,
}

/// A key share's slashing protection watermark: the highest source and target epochs that it has attested to
/// (EIP-3076, minimal strategy).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Watermark {
    /// Highest source epoch.
    pub source: Epoch,
    /// Highest target epoch.
    pub target: Epoch,
}
