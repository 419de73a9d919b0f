//! Operators' calls. The same in both contract versions, unless stated otherwise.

use alloy_primitives::{Address, U256};

use super::Call;
use crate::abi::{SHARED, V2};
use crate::operator_key;

/// Registers an operator. `key_text` is the base64 of its PEM public key, wrapped here; `fee` is per block
/// and validator; a `private` operator serves whitelisted accounts only.
#[must_use]
pub fn register(key_text: &str, fee: U256, private: bool) -> Call {
    Call::unpaid(SHARED.calldata("registerOperator", &[&operator_key::wrap(key_text), &fee, &private]))
}

/// Removes the operator for good; its id and key are never reused.
#[must_use]
pub fn remove(operator_id: u64) -> Call {
    Call::unpaid(SHARED.calldata("removeOperator", &[&operator_id]))
}

/// Starts a fee change; [`execute_fee`] completes it within the contract's window.
#[must_use]
pub fn declare_fee(operator_id: u64, fee: U256) -> Call {
    Call::unpaid(SHARED.calldata("declareOperatorFee", &[&operator_id, &fee]))
}

/// Completes a declared fee change.
#[must_use]
pub fn execute_fee(operator_id: u64) -> Call {
    Call::unpaid(SHARED.calldata("executeOperatorFee", &[&operator_id]))
}

/// Drops a declared fee change.
#[must_use]
pub fn cancel_fee(operator_id: u64) -> Call {
    Call::unpaid(SHARED.calldata("cancelDeclaredOperatorFee", &[&operator_id]))
}

/// Lowers the fee at once.
#[must_use]
pub fn reduce_fee(operator_id: u64, fee: U256) -> Call {
    Call::unpaid(SHARED.calldata("reduceOperatorFee", &[&operator_id, &fee]))
}

/// Withdraws `amount` of the earnings; `None` withdraws all.
#[must_use]
pub fn withdraw_earnings(operator_id: u64, amount: Option<U256>) -> Call {
    match amount {
        Some(amount) => Call::unpaid(SHARED.calldata("withdrawOperatorEarnings", &[&operator_id, &amount])),
        None => Call::unpaid(SHARED.calldata("withdrawAllOperatorEarnings", &[&operator_id])),
    }
}

/// v2 only: [`withdraw_earnings`] for what was earned in SSV.
#[must_use]
pub fn withdraw_legacy_earnings(operator_id: u64, amount: Option<U256>) -> Call {
    match amount {
        Some(amount) => Call::unpaid(V2.calldata("withdrawOperatorEarningsSSV", &[&operator_id, &amount])),
        None => Call::unpaid(V2.calldata("withdrawAllOperatorEarningsSSV", &[&operator_id])),
    }
}

/// v2 only: takes all earnings, in ether and in SSV.
#[must_use]
pub fn withdraw_both_earnings(operator_id: u64) -> Call {
    Call::unpaid(V2.calldata("withdrawAllVersionOperatorEarnings", &[&operator_id]))
}

/// Makes the operators private, or public again.
#[must_use]
pub fn set_privacy(operator_ids: Vec<u64>, private: bool) -> Call {
    if private {
        Call::unpaid(SHARED.calldata("setOperatorsPrivateUnchecked", &[&operator_ids]))
    } else {
        Call::unpaid(SHARED.calldata("setOperatorsPublicUnchecked", &[&operator_ids]))
    }
}

/// Whitelists accounts for these operators, while private.
#[must_use]
pub fn set_whitelists(operator_ids: Vec<u64>, addresses: &[Address]) -> Call {
    Call::unpaid(SHARED.calldata("setOperatorsWhitelists", &[&operator_ids, &addresses.to_vec()]))
}

/// Removes whitelisted accounts.
#[must_use]
pub fn remove_whitelists(operator_ids: Vec<u64>, addresses: &[Address]) -> Call {
    Call::unpaid(SHARED.calldata("removeOperatorsWhitelists", &[&operator_ids, &addresses.to_vec()]))
}

/// Sets a contract that whitelists more accounts; `None` removes it.
#[must_use]
pub fn set_whitelisting_contract(operator_ids: Vec<u64>, contract: Option<Address>) -> Call {
    match contract {
        Some(contract) => {
            Call::unpaid(SHARED.calldata("setOperatorsWhitelistingContract", &[&operator_ids, &contract]))
        }
        None => Call::unpaid(SHARED.calldata("removeOperatorsWhitelistingContract", &[&operator_ids])),
    }
}
