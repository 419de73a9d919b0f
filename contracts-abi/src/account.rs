//! Signed messages: by an account's key (EIP-191), or as a contract account validates them (EIP-1271).

use alloy_primitives::{Address, B256};
use ethers_core::abi::{Token, encode};
use ethers_core::types::{H256, Signature, U256};
use ethers_core::utils::hash_message;

use crate::convert::from_ethers_address;
use crate::transaction::{SignError, Signer};

/// The selector of `isValidSignature(bytes32,bytes)`, also its result for a valid signature.
const MAGIC: [u8; 4] = [0x16, 0x26, 0xba, 0x7e];

/// Whether a plain account signed this hash. The last of the 65 bytes has many conventions (0, 27, with the
/// chain id) and is ignored: it only selects one of two keys, and both are compared with the account.
#[must_use]
pub fn is_signed_by(account: Address, hash: B256, signature: &[u8]) -> bool {
    let Some((numbers, [_])) = signature.split_at_checked(64) else { return false };
    let (r, s) = numbers.split_at(32);
    let (r, s) = (U256::from_big_endian(r), U256::from_big_endian(s));
    let recovers = |v| {
        let signer = Signature { r, s, v }.recover(H256(hash.0));
        signer.is_ok_and(|signer| from_ethers_address(signer) == account)
    };
    recovers(27) || recovers(28)
}

/// Calldata of `isValidSignature(bytes32,bytes)`.
#[must_use]
pub fn is_valid_signature_call(hash: B256, signature: &[u8]) -> Vec<u8> {
    let arguments = encode(&[Token::FixedBytes(hash.to_vec()), Token::Bytes(signature.to_vec())]);
    [MAGIC.as_slice(), &arguments].concat()
}

/// Whether the contract found it valid.
#[must_use]
pub fn read_is_valid_signature(answer: &[u8]) -> bool {
    answer.len() == 32 && answer.starts_with(&MAGIC)
}

impl Signer {
    /// Signs a text as wallets do (`personal_sign`, EIP-191).
    ///
    /// # Errors
    /// The signing library failed.
    pub fn sign_text(&self, text: &str) -> Result<[u8; 65], SignError> {
        let signature = self.sign_hash(hash_message(text), 27)?;
        Ok((&signature).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_primitives::keccak256;

    #[test]
    fn texts_are_signed_by_their_account_whatever_the_last_byte_is() {
        let signer = Signer::from_key(&[0x46; 32]).unwrap();
        let text = "e0075d3f5b230551120218738cb8b1af976434dd41145524c55f22bfde0c186b";
        let hash = keccak256(format!("\x19Ethereum Signed Message:\n64{text}"));
        let signature = signer.sign_text(text).unwrap();
        for last in [0, 1, 27, 28, 37, 38, 131, 132] {
            let mut signature = signature;
            signature[64] = last;
            assert!(is_signed_by(signer.address(), hash, &signature), "{last}");
        }
        assert!(!is_signed_by(signer.address(), keccak256("other"), &signature));
        assert!(!is_signed_by(Address::ZERO, hash, &signature));
        for nonsense in [&signature[..64], &[], &[0; 65], &[0xff; 65], &[1; 66]] {
            assert!(!is_signed_by(signer.address(), hash, nonsense));
        }
    }

    #[test]
    fn contracts_are_asked_as_the_standard_says() {
        let call = is_valid_signature_call(B256::repeat_byte(7), &[1, 2, 3]);
        assert_eq!(call.len(), 4 + 4 * 32);
        assert_eq!(call[..5], [0x16, 0x26, 0xba, 0x7e, 7]);
        assert_eq!((call[4 + 63], call[4 + 95], &call[4 + 96..4 + 100]), (64, 3, &[1, 2, 3, 0][..]));
        let mut answer = [0; 32];
        assert!(!read_is_valid_signature(&answer));
        answer[..4].copy_from_slice(&MAGIC);
        assert!(read_is_valid_signature(&answer) && !read_is_valid_signature(&answer[..4]));
    }
}
