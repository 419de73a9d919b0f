//! The proof of possession that each share of a registration needs from SSV's fork Glamsterdam on.
//!
//! A share signs the registration that it belongs to, so nobody can register share keys whose secrets others
//! hold (`ssv eth/sharepop`).

use crate::bls::{self, SecretKey};
use alloy_primitives::{Keccak256, keccak256};
use types::rules::Deployment;
use types::{Address, OperatorId, PublicKeyBytes, Root, SignatureBytes};

const TAG: &[u8; 16] = b"SSV_SHARE_POP_V1";

/// What all proofs of one registration name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProofSubject {
    /// The contract that it is made with.
    pub deployment: Deployment,
    /// The account that makes it.
    pub owner: Address,
    /// The owner's nonce, of which the low 16 bits count.
    pub nonce: u64,
    /// The validator's key.
    pub validator: PublicKeyBytes,
}

impl ProofSubject {
    /// The digest that an operator's share signs.
    pub fn message(&self, operator: OperatorId, share_key: &PublicKeyBytes, ciphertext: &[u8]) -> Root {
        let [.., nonce_high, nonce_low] = self.nonce.to_be_bytes();
        let mut hasher = Keccak256::new();
        hasher.update(TAG);
        hasher.update(self.deployment.chain_id.to_be_bytes());
        hasher.update(self.deployment.contract);
        hasher.update(self.owner);
        hasher.update([nonce_high, nonce_low]);
        hasher.update(self.validator.0);
        hasher.update(share_key.0);
        hasher.update(operator.get().to_be_bytes());
        hasher.update(keccak256(ciphertext));
        hasher.finalize()
    }

    /// The proof of an operator's share, which is registered as this ciphertext.
    pub fn prove(&self, operator: OperatorId, share: &SecretKey, ciphertext: &[u8]) -> SignatureBytes {
        bls::sign(share, self.message(operator, &share.public_key().to_bytes(), ciphertext))
    }
}
