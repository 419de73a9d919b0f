//! Encodes the contract's view calls (`eth_call`) and decodes their results.

pub mod accounting;

use alloy_primitives::{Address, U256};
use ethers_core::abi::{ParamType, Token};

use crate::abi::{SHARED, V2};
use crate::convert::{from_ethers_address, from_ethers_u256};
use crate::read::{self, Fault};

/// The result of `getOperatorById` or `getOperatorByIdSSV`. Neither reverts: an unknown id gives zeros; a
/// removed operator keeps its owner.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorView {
    /// The account that registered it.
    pub owner: Address,
    /// Per block and validator.
    pub fee: U256,
    /// Validators it has now.
    pub validator_count: u32,
    /// The contract that admits accounts besides the whitelist; for operators from before v1.2.0 possibly a
    /// plain account.
    pub whitelisting_contract: Option<Address>,
    /// Only whitelisted accounts may assign validators.
    pub is_private: bool,
    /// With v1: registered and not removed. With v2 each view covers only clusters of its own asset, so a
    /// registered v1 operator that no cluster has paid in ether yet is inactive in `getOperatorById`: use
    /// [`OperatorView::is_registered`].
    pub is_active: bool,
}

impl OperatorView {
    /// Whether the operator is registered and not removed. With v2 this takes both views, `legacy` being the
    /// answer to [`legacy_operator_call`]; v1 has the first one only.
    #[must_use]
    pub const fn is_registered(&self, legacy: Option<&Self>) -> bool {
        match legacy {
            Some(legacy) => self.is_active || legacy.is_active,
            None => self.is_active,
        }
    }
}

/// Calldata of `getVersion()`.
#[must_use]
pub fn version_call() -> Vec<u8> {
    SHARED.calldata("getVersion", &[])
}

/// Decodes `getVersion()`.
///
/// # Errors
/// The result is not one ABI-encoded string: this is another contract.
pub fn read_version(answer: &[u8]) -> Result<String, Fault> {
    decode_one(ParamType::String, answer)?.into_string().ok_or(Fault::UnknownType)
}

/// Calldata of `getOperatorById(uint64)`.
#[must_use]
pub fn operator_call(operator_id: u64) -> Vec<u8> {
    SHARED.calldata("getOperatorById", &[&operator_id])
}

/// Calldata of `getOperatorByIdSSV(uint64)`, which v2 has: the operator as clusters that pay in the SSV token
/// see it.
#[must_use]
pub fn legacy_operator_call(operator_id: u64) -> Vec<u8> {
    V2.calldata("getOperatorByIdSSV", &[&operator_id])
}

/// Decodes an operator view.
///
/// # Errors
/// The result is not an operator tuple: this is another contract.
pub fn read_operator(answer: &[u8]) -> Result<OperatorView, Fault> {
    let kinds = [
        ParamType::Address,
        ParamType::Uint(256),
        ParamType::Uint(32),
        ParamType::Address,
        ParamType::Bool,
        ParamType::Bool,
    ];
    match read::values(&kinds, answer)?.as_slice() {
        [
            Token::Address(owner),
            Token::Uint(fee),
            Token::Uint(count),
            Token::Address(contract),
            Token::Bool(private),
            Token::Bool(active),
        ] => Ok(OperatorView {
            owner: from_ethers_address(*owner),
            fee: from_ethers_u256(*fee),
            validator_count: count.low_u32(),
            whitelisting_contract: (!contract.is_zero()).then(|| from_ethers_address(*contract)),
            is_private: *private,
            is_active: *active,
        }),
        _ => Err(Fault::UnknownType),
    }
}

/// Calldata of `getValidator(address,bytes)`.
#[must_use]
pub fn validator_call(owner: Address, public_key: &[u8]) -> Vec<u8> {
    SHARED.calldata("getValidator", &[&owner, &public_key.to_vec()])
}

/// Decodes `getValidator(address,bytes)`: whether this owner has registered it.
///
/// # Errors
/// The result is not a boolean: this is another contract.
pub fn read_validator(answer: &[u8]) -> Result<bool, Fault> {
    decode_one(ParamType::Bool, answer)?.into_bool().ok_or(Fault::UnknownType)
}

fn decode_one(kind: ParamType, answer: &[u8]) -> Result<Token, Fault> {
    read::values(&[kind], answer)?.pop().ok_or(Fault::UnknownType)
}
