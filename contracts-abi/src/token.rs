//! The SSV token (ERC-20), from which a v1 registry draws deposits.

use alloy_primitives::{Address, U256, keccak256};

use crate::abi::TOKEN;
use crate::call::Call;

/// The registry's storage slot that holds the token's address. No view returns it.
#[must_use]
pub fn address_slot() -> U256 {
    // The main storage starts one below this hash, and seven mappings precede the token.
    U256::from_be_bytes(keccak256("ssv.network.storage.main").0).wrapping_add(U256::from(6))
}

/// Lets `spender` draw up to `amount` from the caller. Replaces an earlier approval.
#[must_use]
pub fn approve(spender: Address, amount: U256) -> Call {
    Call::unpaid(TOKEN.calldata("approve", &[&spender, &amount]))
}

/// Calldata of `allowance(address,address)`, which returns a number.
#[must_use]
pub fn allowance_call(owner: Address, spender: Address) -> Vec<u8> {
    TOKEN.calldata("allowance", &[&owner, &spender])
}

/// Calldata of `balanceOf(address)`, which returns a number.
#[must_use]
pub fn balance_call(account: Address) -> Vec<u8> {
    TOKEN.calldata("balanceOf", &[&account])
}
