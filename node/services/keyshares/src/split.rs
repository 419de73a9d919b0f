//! Splits a validator's secret key among operators.

use alloy_primitives::{Address, Bytes};
use crypto::bls::SecretKey;
use crypto::owner_nonce;
use crypto::rsa::{OperatorPublicKey, RsaError, encrypt_share};
use crypto::shamir::{self, ShamirError};
use crypto::share_proof::ProofSubject;
use rand::CryptoRng;
use types::committee::Thresholds;
use types::rules::ShareLayout;
use types::{OperatorId, PublicKeyBytes};

use super::ShareBlob;
use super::file::{Data, Item, OperatorEntry, Payload};
use super::verify::VerifyError;

/// Why a key cannot be split.
#[derive(Debug, thiserror::Error)]
pub enum SplitError {
    /// Invalid operator ids or threshold.
    #[error(transparent)]
    Shamir(#[from] ShamirError),
    /// A share could not be encrypted.
    #[error("cannot encrypt the share for operator {operator}: {source}")]
    Encrypt {
        /// Its id.
        operator: OperatorId,
        /// Why.
        source: RsaError,
    },
    /// The generated shares failed verification, and are dropped.
    #[error("the generated key shares failed verification ({0}): do not trust this machine with keys")]
    Verify(#[from] VerifyError),
}

/// An operator as the chain knows it.
#[derive(Debug, Clone)]
pub struct RegisteredOperator {
    /// Its id.
    pub id: OperatorId,
    /// Its public key.
    pub key: OperatorPublicKey,
    /// The key as it was registered: base64 of PEM. Other tools compare operators by this text.
    pub text: String,
}

impl RegisteredOperator {
    /// Whether `text` encodes this key, in any wrapping.
    #[must_use]
    pub fn has_key(&self, text: &str) -> bool {
        text == self.text || OperatorPublicKey::from_base64(text).is_ok_and(|key| key == self.key)
    }
}

/// The owner and operators that a key is split for.
#[derive(Debug, Clone, Copy)]
pub struct Committee<'a> {
    /// The account that registers the validator.
    pub owner: Address,
    /// The operators, ascending by id.
    pub operators: &'a [RegisteredOperator],
    /// The layout that the registration's block will require.
    pub layout: ShareLayout,
}

impl Committee<'_> {
    /// Splits a key so that a quorum of the operators can sign, for the owner's registration number `nonce`.
    /// The result is checked before it is returned.
    ///
    /// # Errors
    /// [`SplitError`]
    pub fn split(&self, key: &SecretKey, nonce: u64, rng: &mut dyn CryptoRng) -> Result<Item, SplitError> {
        let ids: Vec<_> = self.operators.iter().map(|operator| operator.id).collect();
        let threshold = Thresholds::of_size(ids.len()).quorum_len();
        let shares = shamir::split(key, &ids, threshold, rng)?;
        let share_keys: Vec<_> = shares.iter().map(|share| share.secret.public_key().to_bytes()).collect();
        let encrypted: Vec<_> = shares
            .iter()
            .zip(self.operators)
            .map(|(share, to)| {
                encrypt_share(&to.key, &share.secret)
                    .map_err(|source| SplitError::Encrypt { operator: to.id, source })
            })
            .collect::<Result<_, _>>()?;
        let signature = owner_nonce::sign(key, &self.owner, nonce);
        let validator = key.public_key().to_bytes();
        let mut shares_data = ShareBlob::join(&signature, &share_keys, &encrypted);
        if let ShareLayout::Proven(deployment) = self.layout {
            let subject = ProofSubject { deployment, owner: self.owner, nonce, validator };
            for (share, ciphertext) in shares.iter().zip(&encrypted) {
                shares_data.extend(subject.prove(share.operator, &share.secret, ciphertext).0);
            }
        }
        let item = self.item(validator, nonce, shares_data.into());
        item.verify()?;
        Ok(item)
    }

    /// Builds a keyshares entry, without verifying it.
    #[must_use]
    pub fn item(&self, public_key: PublicKeyBytes, nonce: u64, shares_data: Bytes) -> Item {
        let entry = |operator: &RegisteredOperator| OperatorEntry {
            id: operator.id,
            operator_key: operator.text.clone(),
        };
        let data = Data {
            owner_nonce: nonce,
            owner_address: self.owner,
            public_key,
            operators: self.operators.iter().map(entry).collect(),
            layout: self.layout,
        };
        let operator_ids = self.operators.iter().map(|operator| operator.id).collect();
        Item { data, payload: Payload { public_key, operator_ids, shares_data } }
    }
}
