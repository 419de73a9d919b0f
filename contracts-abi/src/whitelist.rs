//! Which accounts a private operator admits. A view answers for one account; only the events list them.

use alloy_primitives::Address;
use ethers_core::abi::{AbiEncode, ParamType, Token};

use crate::abi::shared;
use crate::convert::{from_ethers_address, to_ethers_address};
use crate::read::{self, Fault};

/// Calldata of `getWhitelistedOperators`: which of these operators (ascending) admit the account, by list or by contract.
#[must_use]
pub fn admitting_call(operator_ids: Vec<u64>, account: Address) -> Vec<u8> {
    shared::GetWhitelistedOperatorsCall { operator_ids, account: to_ethers_address(account) }.encode()
}

/// The answer of [`admitting_call`].
///
/// # Errors
/// The answer is not a list of ids.
pub fn read_admitting(answer: &[u8]) -> Result<Vec<u64>, Fault> {
    ids(read::values(&[list_of(ParamType::Uint(64))], answer)?.pop()).ok_or(Fault::UnknownType)
}

/// The operators and accounts in the data of `OperatorMultipleWhitelistUpdated` or `OperatorMultipleWhitelistRemoved`.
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

fn ids(list: Option<Token>) -> Option<Vec<u64>> {
    list?.into_array()?.into_iter().map(|id| Some(id.into_uint()?.low_u64())).collect()
}
