//! `GET /v1/validators` and `GET /v1/operators`.

use health::committee::State;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use types::Open;
use types::status::ValidatorCondition;

/// One validator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Validator {
    /// The validator's public key, 0x-hex.
    pub public_key: String,
    /// The validator index; null until the beacon chain has assigned one.
    pub index: Option<u64>,
    /// Whether the beacon chain knows the key; null if this node has not checked yet.
    pub on_beacon_chain: Option<bool>,
    /// The id of the validator's committee, 0x-hex.
    pub committee_id: String,
    /// The `state` of that committee, as in `/v1/committees`; null after removal.
    pub committee_state: Option<Open<State>>,
    /// `ready`, `share_unusable`, `liquidated`, `not_yet_active`, `exiting` or `removed`.
    pub state: Open<ValidatorCondition>,
    /// The reason for the state, as text.
    pub because: String,
    /// The account that registered the validator, 0x-hex; null after removal.
    pub owner: Option<String>,
    /// The validator's operators; none after removal.
    pub operators: Vec<u64>,
    /// Whether the validator's cluster is liquidated.
    pub liquidated: bool,
    /// Whether the validator is slashed; false again once its stake is withdrawable.
    pub slashed: bool,
    /// The block in which the owner requested an exit, until the beacon chain has that exit.
    pub exit_requested_at_block: Option<u64>,
    /// The effective balance on the beacon chain, in ETH; null until fetched.
    pub effective_balance: Option<u64>,
    /// The withdrawal credentials, 0x-hex. The first byte is the type: 0x02 is compounding.
    pub withdrawal_credentials: Option<String>,
}

impl Validator {
    /// Whether it is slashed and still assigned to this operator.
    #[must_use]
    pub fn is_slashed_here(&self) -> bool {
        self.slashed && self.state != ValidatorCondition::Removed
    }
}

/// `GET /v1/validators`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Validators {
    /// Sorted by public key.
    pub validators: Vec<Validator>,
    /// The number of matching validators, across all pages.
    pub total: usize,
    /// The `after` value for the next page; null on the last page.
    pub next: Option<String>,
}

/// `GET /v1/operators`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Operators {
    /// The current slot.
    pub slot: u64,
    /// Slots per epoch.
    pub slots_per_epoch: u64,
    /// Sorted by id.
    pub operators: Vec<Operator>,
}

/// One operator.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Operator {
    /// The operator id.
    pub id: u64,
    /// The account that registered the operator, 0x-hex.
    pub owner: String,
    /// The operator's validators in clusters that are not liquidated.
    pub validators: usize,
    /// The fee per validator and block: a decimal string, in wei or the token's smallest unit. Null until
    /// fetched.
    pub fee: Option<String>,
    /// The fee's currency, `ETH` or `SSV`.
    pub asset: Option<String>,
    /// Whether only whitelisted owners may use the operator.
    pub is_private: Option<bool>,
    /// The block at which fee and privacy were read.
    pub block: Option<u64>,
    /// The latest slot with a message from the operator. A node sees only its own subnets, and an operator
    /// without duties sends nothing.
    pub last_heard_slot: Option<u64>,
    /// The operator's duties in this node's committees in the last 64 slots.
    pub duties: u64,
    /// The duties in which the operator took part.
    pub took_part: u64,
}
