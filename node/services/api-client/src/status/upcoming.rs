//! The duties that are worth planning a restart around.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Proposals and sync committee duties of this node's validators that have not passed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Upcoming {
    /// Proposals from the current slot on, the nearest first.
    pub proposals: Vec<UpcomingProposal>,
    /// The last slot up to which all proposers are known; null while those of the current epoch are not.
    pub proposals_known_until: Option<u64>,
    /// The sync committee periods whose members are known: the current one and the next.
    pub sync_committees: Vec<SyncPeriod>,
}

/// A block that one of this node's validators is to propose.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UpcomingProposal {
    /// The block's slot.
    pub slot: u64,
    /// The proposer.
    pub validator_index: u64,
    /// The proposer's committee, 0x-hex.
    pub committee_id: String,
}

/// A sync committee period.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SyncPeriod {
    /// The period's first slot.
    pub from_slot: u64,
    /// The period's last slot.
    pub to_slot: u64,
    /// The indices of this node's validators that have a seat, ascending; empty if none has.
    pub validators: Vec<u64>,
}
