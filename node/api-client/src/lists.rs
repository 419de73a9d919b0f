//! `GET /v1/validators` and `GET /v1/operators`.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One validator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Validator {
    /// Its key, 0x-hex.
    pub public_key: String,
    /// Its number on the beacon chain; none before that knows it.
    pub index: Option<u64>,
    /// Whether the beacon chain has its key; none where this node has not found out.
    #[serde(default)]
    pub on_beacon_chain: Option<bool>,
    /// Who runs it, 0x-hex.
    pub committee_id: String,
    /// `ready`, `share_unusable`, `liquidated`, `not_yet_active`, `exiting` or `removed`.
    pub state: String,
    /// Why, in words.
    pub because: String,
    /// The account that registered it, 0x-hex; none after its removal.
    #[serde(default)]
    pub owner: Option<String>,
    /// Its operators; none after its removal.
    #[serde(default)]
    pub operators: Vec<u64>,
    /// Whether its cluster is liquidated.
    #[serde(default)]
    pub liquidated: bool,
    /// Whether the beacon chain has slashed it; no longer once its stake can be withdrawn.
    #[serde(default)]
    pub slashed: bool,
    /// The block in which its owner asked for its exit, while the beacon chain does not have that exit.
    #[serde(default)]
    pub exit_requested_at_block: Option<u64>,
    /// Its effective balance on the beacon chain, in ETH; none until that was read.
    #[serde(default)]
    pub effective_balance: Option<u64>,
    /// Where it withdraws to, 0x-hex. The first byte is the kind: 0x02 compounds.
    #[serde(default)]
    pub withdrawal_credentials: Option<String>,
}

impl Validator {
    /// Whether it is slashed and still assigned to this operator.
    #[must_use]
    pub fn is_slashed_here(&self) -> bool {
        self.slashed && self.state != "removed"
    }
}

/// `GET /v1/validators`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Validators {
    /// In the order of their keys.
    pub validators: Vec<Validator>,
    /// How many fit the question, on all pages.
    pub total: usize,
    /// `after` of the question for the next page; none on the last one.
    pub next: Option<String>,
}

/// `GET /v1/operators`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Operators {
    /// The current slot.
    pub slot: u64,
    /// Slots of an epoch.
    pub slots_per_epoch: u64,
    /// By id.
    pub operators: Vec<Operator>,
}

/// One operator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Operator {
    /// Its id.
    pub id: u64,
    /// The account that registered it, 0x-hex.
    pub owner: String,
    /// Its validators in clusters that are not liquidated.
    pub validators: usize,
    /// Its fee for a validator and block: a decimal string, in wei or the token's smallest unit. None until it is read.
    pub fee: Option<String>,
    /// What that fee is paid in, `ETH` or `SSV`.
    pub asset: Option<String>,
    /// Whether only whitelisted owners may use it.
    pub is_private: Option<bool>,
    /// The block at which fee and privacy were read.
    pub block: Option<u64>,
    /// The newest slot that it was heard about. A node hears its own subnets only, and an operator without duties says nothing.
    pub last_heard_slot: Option<u64>,
    /// Its duties in this node's committees in the last 64 slots.
    pub duties: u64,
    /// Those in which it was heard.
    pub took_part: u64,
}
