//! An operator's public key on chain is the base64 text of its PEM form, ABI-encoded once more as one dynamic
//! value: offset word 0x20, length word, text, padding. The contract does not validate it, so it can be any
//! bytes.

use alloy_primitives::{U256, keccak256};
use ethers_core::abi::{ParamType, Token};

use crate::read::{self, Fault};

/// Wraps the text for the `publicKey` argument of a registration.
#[must_use]
pub fn wrap(text: &str) -> Vec<u8> {
    ethers_core::abi::encode(&[Token::Bytes(text.as_bytes().to_vec())])
}

/// The registry's storage slot that holds the id of the operator with this key, or 0. No view returns it.
///
/// The registry hashes the `publicKey` argument, so this finds only a key that was wrapped as by [`wrap`].
/// An id stays when its operator is removed.
#[must_use]
pub fn id_slot(text: &[u8]) -> U256 {
    // The main storage starts one below this hash, and `operatorsPKs` is its third mapping.
    let mapping = U256::from_be_bytes(keccak256("ssv.network.storage.main").0).wrapping_add(U256::ONE);
    let key = keccak256(ethers_core::abi::encode(&[Token::Bytes(text.to_vec())]));
    keccak256([key.0, mapping.to_be_bytes()].concat()).into()
}

/// The text inside a wrapped key, as bytes: it need not be UTF-8, nor a key at all.
///
/// # Errors
/// The bytes are not one ABI-encoded dynamic value in whole words. ssv 2.3 decodes them as a call result,
/// which requires padding, and we must skip every operator that it skips.
pub fn unwrap(wrapped: &[u8]) -> Result<Vec<u8>, Fault> {
    let value = read::values(&[ParamType::Bytes], wrapped)?.pop();
    let (len, at) = (wrapped.len(), wrapped.len().next_multiple_of(32));
    match value {
        _ if len != at => Err(Fault::TooShort { at, len }),
        Some(Token::Bytes(text)) => Ok(text),
        _ => Err(Fault::UnknownType),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wraps_a_612_character_text_into_704_bytes() {
        let text = "L".repeat(612);
        let wrapped = wrap(&text);
        assert_eq!(wrapped.len(), 704);
        assert_eq!(wrapped[31], 0x20);
        assert_eq!(wrapped[62..64], [0x02, 0x64]);
        assert_eq!(unwrap(&wrapped).unwrap(), text.as_bytes());
    }

    /// Computed apart from this crate, for `operatorsPKs` in `SSVStorage.sol` of v1.0.0 to v2.0.0.
    #[test]
    fn an_id_is_in_the_slot_of_the_real_registry() {
        let slot = "0x868dcbde4bb1eee91a3689999d26cf6ce4c8a56d05203c90461a0050fa6c90c4";
        assert_eq!(id_slot(b"key"), slot.parse::<U256>().unwrap());
    }

    #[test]
    fn a_wrapped_key_has_whole_words() {
        let wrapped = wrap(&"L".repeat(612));
        assert_eq!(unwrap(&wrapped[..64 + 612]), Err(Fault::TooShort { at: 704, len: 676 }));
        assert!(unwrap(&[wrapped.as_slice(), &[0]].concat()).is_err());
        assert_eq!(unwrap(&[wrapped.as_slice(), &[7; 32]].concat()), unwrap(&wrapped));
    }

    #[test]
    fn refuses_a_key_that_is_not_wrapped() {
        assert!(unwrap("L".repeat(612).as_bytes()).is_err());
        assert!(unwrap(&[]).is_err());
    }
}
