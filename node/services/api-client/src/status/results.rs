//! The node's verdict, and what its work came to.

use health::committee::State;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Named;

/// Whether somebody has to look at a node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Condition {
    /// It is ready, its committees are judged, and no cause needs a person.
    Well,
    /// It is ready, and a cause has the urgency `ticket` or `page`.
    NeedsAttention,
    /// It is not ready.
    NotReady,
    /// It is ready and no cause needs a person, but its duties have not begun, a committee is not judged
    /// yet, or the duties of a role are `unconfirmed`.
    #[default]
    #[serde(other)]
    NotKnown,
}

/// What a committee counts as in the status.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitteeGroup {
    /// Its state.
    State(State),
    /// It is acknowledged, and does not work.
    Acknowledged,
}

impl Named for CommitteeGroup {
    fn all() -> impl Iterator<Item = Self> {
        State::all().map(Self::State).chain([Self::Acknowledged])
    }

    fn name(self) -> &'static str {
        match self {
            Self::State(state) => state.name(),
            Self::Acknowledged => "acknowledged",
        }
    }
}

/// What the chain did with the recently submitted duties of one role.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "RoleInclusion")]
pub struct Inclusion {
    /// `attester`, `sync_committee`, `proposer` or `voluntary_exit`. Blocks do not show other duties.
    pub role: String,
    /// Duties that are in a block.
    pub included: u64,
    /// Duties that reached no block.
    pub missed: u64,
    /// Those of `included` that are blocks without their payloads.
    pub without_payload: u64,
    /// Duties for which the node could not look into every block, as when its beacon nodes give none.
    pub unchecked: u64,
    /// Whether a committee or validator has submitted duties of which none is known to be in a block.
    pub unconfirmed: bool,
    /// The first 16 validators behind the cause `duties_not_included`; empty if the role does not have it.
    pub validators: Vec<u64>,
}

/// An operator's fees that are earned and not withdrawn.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Earnings {
    /// The block at which they were read.
    pub block: u64,
    /// One amount for each currency of the contract.
    pub amounts: Vec<Earned>,
}

/// Earnings in one currency.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Earned {
    /// `ETH` or `SSV`.
    pub asset: String,
    /// A decimal string, in wei or the token's smallest unit.
    pub amount: String,
}
