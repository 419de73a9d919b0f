//! The terms on which operators take validators, by the registry's views.

use alloy_primitives::{Address, U256};
use contracts_abi::{Generation, view};
use types::OperatorId;

use super::error::ChainError;
use super::funds::Asset;
use super::registry::Registry;

/// An operator at the latest block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorTerms {
    /// Its id.
    pub id: OperatorId,
    /// The account that registered it.
    pub owner: Address,
    /// What a new cluster pays it per block and validator.
    pub fee: U256,
    /// What the fee is paid in.
    pub asset: Asset,
    /// It takes validators of whitelisted accounts only.
    pub is_private: bool,
    /// The contract that admits accounts besides its list.
    pub whitelisting_contract: Option<Address>,
    /// Its validators in active clusters that pay in `asset`. These count towards the registry's limit.
    pub validators: u32,
    /// With v2, its validators in clusters that still pay in SSV.
    pub legacy_validators: u32,
    /// It has left for good.
    pub is_removed: bool,
}

impl Registry {
    /// The terms of an operator, also of a removed one.
    ///
    /// # Errors
    /// [`ChainError::UnknownOperator`] if the id was never given out; any other [`ChainError`].
    pub async fn operator_terms(&self, id: OperatorId) -> Result<OperatorTerms, ChainError> {
        let current = self.view(view::operator_call(id.get()), view::read_operator).await?;
        if current.owner.is_zero() {
            return Err(ChainError::UnknownOperator { id });
        }
        let legacy = match self.generation {
            Generation::V1 => None,
            Generation::V2 => {
                Some(self.view(view::legacy_operator_call(id.get()), view::read_operator).await?)
            }
        };
        Ok(OperatorTerms {
            id,
            owner: current.owner,
            fee: current.fee,
            asset: self.asset(),
            is_private: current.is_private,
            whitelisting_contract: current.whitelisting_contract,
            validators: current.validator_count,
            legacy_validators: legacy.as_ref().map_or(0, |legacy| legacy.validator_count),
            is_removed: !current.is_registered(legacy.as_ref()),
        })
    }
}
