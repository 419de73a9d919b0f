//! A call's result: sent, shown for signing elsewhere, or written to a Safe batch file.

use std::fmt;
use std::path::PathBuf;

use alloy_primitives::{Address, B256, hex};
use contracts_abi::Call;
use schemars::JsonSchema;
use serde::Serialize;

/// The result of a call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum Outcome {
    /// It was mined.
    Sent {
        /// The transaction.
        #[schemars(with = "api_client::schema::Hash")]
        transaction_hash: B256,
        /// Its block.
        block: u64,
    },
    /// Nothing was sent; here is the call.
    Shown(ShownCall),
    /// Nothing was sent; the call is in a file.
    Written {
        /// The file for the Safe's Transaction Builder.
        safe_batch: PathBuf,
    },
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sent { transaction_hash, block } => {
                write!(f, "block {block}, transaction {transaction_hash}")
            }
            Self::Shown(call) => write!(f, "\n{call}"),
            Self::Written { safe_batch } => write!(f, "not sent, written to {}", safe_batch.display()),
        }
    }
}

/// An unsent call, for a wallet or a multisig to sign.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ShownCall {
    /// The chain.
    pub chain_id: u64,
    /// The contract.
    #[schemars(with = "api_client::schema::Address")]
    pub to: Address,
    /// What to pay, in wei, as decimal text.
    pub value: String,
    /// Selector and arguments.
    pub calldata: String,
    /// Why the registry would refuse the call if it were made now, if it would.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused_now: Option<String>,
    /// The token approval that must come first, if one is missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub approval: Option<Box<ShownCall>>,
}

impl ShownCall {
    pub(super) fn new(chain_id: u64, to: Address, call: &Call) -> Self {
        let (value, calldata) = (call.value.to_string(), hex::encode_prefixed(&call.calldata));
        Self { chain_id, to, value, calldata, refused_now: None, approval: None }
    }
}

impl fmt::Display for ShownCall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { chain_id, to, value, calldata, refused_now: _, approval } = self;
        if let Some(approval) = approval {
            writeln!(f, "first approve the tokens:\n{approval}\nthen:")?;
        }
        write!(f, "chain     {chain_id}\nto        {to}\nvalue     {value} wei\ncalldata  {calldata}")
    }
}
