//! What this operator would vote for.

use types::{Epoch, Root};

use super::beacon_vote::AnyBeaconVote;

/// What the own beacon node says, and what the own signing history allows, at the start of the duty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LocalAttestationData {
    /// The vote this operator proposes when it leads.
    pub vote: AnyBeaconVote,
    /// The watermark of each attesting validator's share.
    pub watermarks: Vec<Watermark>,
    /// The block of the duty's own slot, if the own beacon node told of one; of use from Gloas on.
    pub slot_block: Option<Root>,
}

/// The highest epochs a share has signed (EIP-3076, minimal form).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Watermark {
    /// Highest source epoch.
    pub source: Epoch,
    /// Highest target epoch.
    pub target: Epoch,
}
