//! The SSV token of a registry.

use alloy_primitives::{Address, U256};
use contracts_abi::view::accounting::read_number;
use contracts_abi::{Revert, token};

use super::error::ChainError;
use super::registry::Registry;

/// An account's tokens.
pub(super) struct Tokens {
    /// The token contract.
    pub address: Address,
    pub balance: U256,
    /// The registry's allowance.
    pub allowance: U256,
}

impl Registry {
    /// The token contract, from the registry's own storage.
    ///
    /// # Errors
    /// [`ChainError`]
    pub async fn token(&self) -> Result<Address, ChainError> {
        let address = Address::from_word(self.rpc.storage(self.address, token::address_slot()).await?.into());
        if address.is_zero() { Err(ChainError::NoToken) } else { Ok(address) }
    }

    pub(super) async fn tokens_of(&self, account: Address) -> Result<Tokens, ChainError> {
        let address = self.token().await?;
        let ask = async |calldata| {
            read_number(&self.rpc.view(address, calldata).await?).map_err(|_| ChainError::NoToken)
        };
        let balance = ask(token::balance_call(account)).await?;
        Ok(Tokens { address, balance, allowance: ask(token::allowance_call(account, self.address)).await? })
    }
}

/// Whether a call reverted only for lack of an approval. The registry transfers tokens last, so all other
/// checks passed.
pub(super) fn lacks_approval(reason: &Revert) -> bool {
    matches!(reason, Revert::Message(text) if text.contains("allowance"))
        || matches!(reason, Revert::Registry { name: "TokenTransferFailed", .. })
}
