//! Verifies one validator's entry offline and without secrets: registered by the stated owner at the stated
//! nonce, it must give the operators usable shares.

use crypto::bls::PublicKey;
use crypto::rsa::OperatorPublicKey;
use types::rules::ShareLayout;
use types::{COMMITTEE_SIZES, OperatorId};

use super::acceptance::Malformed;
use super::file::{Data, Item};
use super::{Registration, ShareBlob};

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
    /// Another rule by which nodes skip a registration, such as a bad proof.
    #[error(transparent)]
    Skipped(Malformed),
}

impl Item {
    /// Checks the entry, in the layout that it states.
    ///
    /// # Errors
    /// The first thing that is wrong.
    pub fn verify(&self) -> Result<(), VerifyError> {
        self.check_members()?;
        self.registration(&self.operator_numbers()).verify().map_err(|why| self.explain(why))
    }

    /// Checks what only the file has.
    fn check_members(&self) -> Result<(), VerifyError> {
        let Self { data, payload } = self;
        if data.public_key != payload.public_key {
            return Err(VerifyError::OtherValidator);
        }
        PublicKey::from_bytes(&data.public_key).map_err(|_| VerifyError::NotAKey)?;
        let ids: Vec<_> = data.operators.iter().map(|operator| operator.id).collect();
        check_operators(data, &ids)?;
        if ids == payload.operator_ids { Ok(()) } else { Err(VerifyError::OtherOperators) }
    }

    fn operator_numbers(&self) -> Vec<u64> {
        self.payload.operator_ids.iter().map(|id| id.get()).collect()
    }

    fn registration<'a>(&'a self, operator_ids: &'a [u64]) -> Registration<'a> {
        Registration {
            owner: self.data.owner_address,
            nonce: self.data.owner_nonce,
            operator_ids,
            public_key: &self.payload.public_key.0,
            shares: &self.payload.shares_data,
            layout: self.data.layout,
        }
    }

    /// Puts a rule that the entry breaks into the file's terms.
    #[expect(clippy::wildcard_enum_match_arm, reason = "the file has nothing to add to the others")]
    fn explain(&self, why: Malformed) -> VerifyError {
        let Self { data, payload } = self;
        match why {
            Malformed::SharesLength | Malformed::ProofsMissing | Malformed::ProofsTooEarly => {
                let expected = shares_len(payload.operator_ids.len(), data.layout);
                VerifyError::Length { expected, found: payload.shares_data.len() }
            }
            Malformed::Signature => VerifyError::Signature {
                owner: data.owner_address.to_checksum(None),
                nonce: data.owner_nonce,
            },
            Malformed::ShareKeys => self.bad_share_key().unwrap_or(VerifyError::OtherKey),
            Malformed::Encoding => self.bad_share_key().unwrap_or(VerifyError::Skipped(why)),
            _ => VerifyError::Skipped(why),
        }
    }

    fn bad_share_key(&self) -> Option<VerifyError> {
        let ids = &self.payload.operator_ids;
        let keys = ShareBlob::split(&self.payload.shares_data, ids.len())?.keys();
        let (id, _) = ids.iter().zip(keys).find(|(_, key)| PublicKey::from_bytes(key).is_err())?;
        Some(VerifyError::ShareKey(*id))
    }
}

/// As [`Item::verify`] for each entry, but checks their signatures together, which is faster.
#[must_use]
pub fn verify_all(items: &[Item]) -> Vec<Result<(), VerifyError>> {
    let ids: Vec<_> = items.iter().map(Item::operator_numbers).collect();
    let registrations: Vec<_> = items.iter().zip(&ids).map(|(item, ids)| item.registration(ids)).collect();
    let verdicts = items.iter().zip(Registration::verify_many(&registrations));
    verdicts
        .map(|(item, verdict)| item.check_members().and(verdict.map_err(|why| item.explain(why))))
        .collect()
}

/// The length of a committee's `sharesData`.
pub(crate) const fn shares_len(operators: usize, layout: ShareLayout) -> usize {
    match layout {
        ShareLayout::Plain => ShareBlob::len_for(operators),
        ShareLayout::Proven(_) => ShareBlob::proven_len_for(operators),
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
