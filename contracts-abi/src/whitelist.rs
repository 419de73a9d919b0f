//! Private operators' whitelists. A view checks one account; only the events list all accounts.

use alloy_primitives::Address;
use ethers_core::abi::{ParamType, Token};

use crate::abi::SHARED;
use crate::convert::from_ethers_address;
use crate::read::{self, Fault, ids};

/// Calldata of `getWhitelistedOperators`: which of these operators (ascending) admit the account, by list or
/// by contract.
#[must_use]
pub fn admitting_call(operator_ids: Vec<u64>, account: Address) -> Vec<u8> {
    SHARED.calldata("getWhitelistedOperators", &[&operator_ids, &account])
}

/// Decodes [`admitting_call`].
///
/// # Errors
/// The result is not a list of ids.
pub fn read_admitting(answer: &[u8]) -> Result<Vec<u64>, Fault> {
    ids(read::values(&[list_of(ParamType::Uint(64))], answer)?.pop()).ok_or(Fault::UnknownType)
}

/// The operators and accounts in the data of `OperatorMultipleWhitelistUpdated` or
/// `OperatorMultipleWhitelistRemoved`.
///
/// # Errors
/// The data are not these two lists.
pub fn read_change(data: &[u8]) -> Result<(Vec<u64>, Vec<Address>), Fault> {
    let mut lists = read::values(&[list_of(ParamType::Uint(64)), list_of(ParamType::Address)], data)?;
    let accounts = lists.pop().and_then(Token::into_array).ok_or(Fault::UnknownType)?;
    let accounts = accounts.into_iter().filter_map(Token::into_address).map(from_ethers_address).collect();
    Ok((ids(lists.pop()).ok_or(Fault::UnknownType)?, accounts))
}

fn list_of(kind: ParamType) -> ParamType {
    ParamType::Array(Box::new(kind))
}
