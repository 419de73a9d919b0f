//! Verifies one validator's entry offline and without secrets: registered by the stated owner at the stated
//! nonce, it must give the operators usable shares.

use crypto::bls::PublicKey;
use crypto::owner_nonce;
use crypto::rsa::OperatorPublicKey;
use crypto::shamir::{ShamirError, shares_match_validator};
use types::committee::Thresholds;
use types::{COMMITTEE_SIZES, OperatorId, PublicKeyBytes};

use super::ShareBlob;
use super::acceptance::{self, Malformed};
use super::file::{Data, Item};

/// What is wrong with an entry.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VerifyError {
    /// `data` and `payload` name different validators.
    #[error("`data` and `payload` have different validator keys")]
    OtherValidator,
    /// Bad key.
    #[error("the validator's public key is not a BLS public key")]
    NotAKey,
    /// `data` and `payload` name different operators.
    #[error("`data` and `payload` have different operators")]
    OtherOperators,
    /// Not ascending, or repeated.
    #[error("operator ids must be unique and in ascending order")]
    NotAscending,
    /// Invalid size.
    #[error("a committee must have 4, 7, 10 or 13 operators, not {0}")]
    Size(usize),
    /// An invalid operator key.
    #[error("the key of operator {0} is not an RSA-2048 public key")]
    OperatorKey(OperatorId),
    /// Two operators with one key.
    #[error("operators {0} and {1} have the same key")]
    SameOperatorKey(OperatorId, OperatorId),
    /// Wrong length of the shares.
    #[error("sharesData has {found} bytes instead of {expected}")]
    Length {
        /// The required length.
        expected: usize,
        /// Actual length.
        found: usize,
    },
    /// The signature is not the validator's for this owner and nonce.
    #[error("invalid validator signature for owner {owner} and nonce {nonce}")]
    Signature {
        /// In EIP-55 form.
        owner: String,
        /// The nonce.
        nonce: u64,
    },
    /// An invalid share public key.
    #[error("invalid share public key for operator {0}: not a BLS public key")]
    ShareKey(OperatorId),
    /// The share public keys do not interpolate to the validator's key, or not all of them.
    #[error("share public keys do not match the validator public key")]
    OtherKey,
}

impl Item {
    /// Checks the entry.
    ///
    /// # Errors
    /// The first thing that is wrong.
    pub fn verify(&self) -> Result<(), VerifyError> {
        let Self { data, payload } = self;
        if data.public_key != payload.public_key {
            return Err(VerifyError::OtherValidator);
        }
        let validator = PublicKey::from_bytes(&data.public_key).map_err(|_| VerifyError::NotAKey)?;
        let ids: Vec<_> = data.operators.iter().map(|operator| operator.id).collect();
        check_operators(data, &ids)?;
        if ids != payload.operator_ids {
            return Err(VerifyError::OtherOperators);
        }
        let (owner, nonce) = (&data.owner_address, data.owner_nonce);
        let numbers: Vec<_> = ids.iter().map(|id| id.get()).collect();
        let is_signed = |key: &_, signature: &_| owner_nonce::verify(key, signature, owner, nonce);
        match acceptance::registration(
            &numbers,
            &data.public_key.0,
            &payload.shares_data,
            |_| true,
            is_signed,
        ) {
            Ok((_, shares)) => check_shares(&validator, &ids, &shares.keys().collect::<Vec<_>>()),
            Err(Malformed::Signature) => {
                Err(VerifyError::Signature { owner: owner.to_checksum(None), nonce })
            }
            Err(Malformed::SharesLength) => Err(VerifyError::Length {
                expected: ShareBlob::len_for(ids.len()),
                found: payload.shares_data.len(),
            }),
            Err(_) => Err(VerifyError::Size(ids.len())),
        }
    }
}

fn check_operators(data: &Data, ids: &[OperatorId]) -> Result<(), VerifyError> {
    if ids.first().is_some_and(|first| first.get() == 0) || ids.windows(2).any(|pair| pair[0] >= pair[1]) {
        return Err(VerifyError::NotAscending);
    }
    if !COMMITTEE_SIZES.contains(&ids.len()) {
        return Err(VerifyError::Size(ids.len()));
    }
    let mut keys: Vec<(OperatorId, OperatorPublicKey)> = Vec::with_capacity(ids.len());
    for operator in &data.operators {
        let key = OperatorPublicKey::from_base64(&operator.operator_key)
            .map_err(|_| VerifyError::OperatorKey(operator.id))?;
        if let Some((other, _)) = keys.iter().find(|(_, earlier)| *earlier == key) {
            return Err(VerifyError::SameOperatorKey(*other, operator.id));
        }
        keys.push((operator.id, key));
    }
    Ok(())
}

fn check_shares(
    validator: &PublicKey,
    ids: &[OperatorId],
    keys: &[PublicKeyBytes],
) -> Result<(), VerifyError> {
    let mut shares = Vec::with_capacity(ids.len());
    for (id, key) in ids.iter().zip(keys) {
        shares.push((*id, PublicKey::from_bytes(key).map_err(|_| VerifyError::ShareKey(*id))?));
    }
    let threshold = Thresholds::of_size(ids.len()).quorum_len();
    match shares_match_validator(validator, &shares, threshold) {
        Ok(true) => Ok(()),
        Ok(false)
        | Err(
            ShamirError::ZeroId
            | ShamirError::DuplicateId(_)
            | ShamirError::Threshold { .. }
            | ShamirError::ZeroShare,
        ) => Err(VerifyError::OtherKey),
    }
}
