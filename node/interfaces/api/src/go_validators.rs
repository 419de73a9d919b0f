//! Validators as ssv 2.3's `GET /v1/validators` lists them under `data`.

use schemars::JsonSchema;
use serde::Serialize;
use types::{Address, PublicKeyBytes};

/// A validator on the contract, of this node or not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RegisteredValidator {
    /// Its key.
    pub public_key: PublicKeyBytes,
    /// The account that registered it.
    pub owner: Address,
    /// Its operators.
    pub operators: Vec<u64>,
    /// Whether its cluster is liquidated.
    pub liquidated: bool,
    /// The graffiti that this node gives its blocks; empty for the validators of others.
    pub graffiti: String,
    /// Known only for validators on our subnets.
    pub on_chain: Option<OnChain>,
}

/// What the beacon chain knows of a validator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct OnChain {
    /// Its index.
    pub index: u64,
    /// Its status in the Beacon API.
    pub status: &'static str,
    /// Its first epoch.
    pub activation_epoch: u64,
    /// The validator's exit epoch.
    pub exit_epoch: u64,
}

/// A validator in the Go node's form: hex without `0x`, the beacon chain's numbers as strings, zero or empty
/// while unknown.
#[derive(Serialize, JsonSchema)]
pub(crate) struct GoValidator {
    public_key: String,
    index: String,
    status: &'static str,
    activation_epoch: String,
    exit_epoch: String,
    owner: String,
    committee: Vec<u64>,
    /// Always 0, as in the Go node.
    quorum: u64,
    /// Always 0, as in the Go node.
    partial_quorum: u64,
    graffiti: String,
    liquidated: bool,
}

impl From<RegisteredValidator> for GoValidator {
    fn from(validator: RegisteredValidator) -> Self {
        let on_chain = validator.on_chain.unwrap_or_default();
        Self {
            public_key: hex::encode(validator.public_key.0),
            index: on_chain.index.to_string(),
            status: on_chain.status,
            activation_epoch: on_chain.activation_epoch.to_string(),
            exit_epoch: on_chain.exit_epoch.to_string(),
            owner: hex::encode(validator.owner),
            committee: validator.operators,
            quorum: 0,
            partial_quorum: 0,
            graffiti: validator.graffiti,
            liquidated: validator.liquidated,
        }
    }
}
