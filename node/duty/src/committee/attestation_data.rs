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
    /// the QBFT value check refuses a beacon vote that marks this block's payload as present.
    pub slot_block: Option<Root>,
}

/// The highest source and target epochs that a share has attested to (EIP-3076, minimal strategy).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Watermark {
    /// Highest source epoch.
    pub source: Epoch,
    /// Highest target epoch.
    pub target: Epoch,
}
