//! The contract's signatures, from human-readable ABI files: one shared, and one for each contract version.

use std::sync::LazyLock;

use alloy_primitives::{Address, B256, U256};
use ethers_core::abi::{Abi, Token, parse_abi_str};

use crate::convert::{to_ethers_address, to_ethers_u256};

pub(crate) static SHARED: AbiFile = AbiFile(LazyLock::new(|| parse(include_str!("../abi/shared.abi"))));
pub(crate) static V1: AbiFile = AbiFile(LazyLock::new(|| parse(include_str!("../abi/v1.2.0.abi"))));
pub(crate) static V2: AbiFile = AbiFile(LazyLock::new(|| parse(include_str!("../abi/v2.0.0.abi"))));
pub(crate) static TOKEN: AbiFile = AbiFile(LazyLock::new(|| parse(include_str!("../abi/token.abi"))));

/// The three ABIs of the registry, without that of the token.
pub(crate) fn all() -> [&'static Abi; 3] {
    [&SHARED.0, &V1.0, &V2.0]
}

/// The signatures of one file.
pub(crate) struct AbiFile(LazyLock<Abi>);

impl AbiFile {
    /// Encodes a call of the function with this name.
    #[expect(clippy::expect_used, reason = "depends on no argument's value, and a test makes every call")]
    pub(crate) fn calldata(&self, name: &'static str, arguments: &[&dyn Argument]) -> Vec<u8> {
        let tokens: Vec<_> = arguments.iter().map(|argument| argument.token()).collect();
        let calldata = self.0.function(name).and_then(|function| function.encode_input(&tokens));
        calldata.expect("a call has the name and the types of its signature")
    }
}

#[expect(clippy::expect_used, reason = "the files are compiled in, and the tests read each")]
fn parse(text: &str) -> Abi {
    parse_abi_str(text).expect("an ABI file holds only signatures")
}

/// A value that can be passed to a function of the contract.
pub(crate) trait Argument {
    fn token(&self) -> Token;
}

impl Argument for bool {
    fn token(&self) -> Token {
        Token::Bool(*self)
    }
}

impl Argument for u64 {
    fn token(&self) -> Token {
        Token::Uint((*self).into())
    }
}

impl Argument for U256 {
    fn token(&self) -> Token {
        Token::Uint(to_ethers_u256(*self))
    }
}

impl Argument for Address {
    fn token(&self) -> Token {
        Token::Address(to_ethers_address(*self))
    }
}

impl Argument for B256 {
    fn token(&self) -> Token {
        Token::FixedBytes(self.to_vec())
    }
}

impl Argument for Vec<u8> {
    fn token(&self) -> Token {
        Token::Bytes(self.clone())
    }
}

impl<T: Argument> Argument for Vec<T> {
    fn token(&self) -> Token {
        Token::Array(self.iter().map(T::token).collect())
    }
}

#[cfg(test)]
mod tests;
