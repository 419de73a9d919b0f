//! The checks of one `ValidatorAdded` event that need no other validator, in the published order.

mod batch;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use crypto::bls::{self, PublicKey, Signature};
use crypto::share_proof::ProofSubject;
use crypto::{owner_nonce, shamir};
use types::committee::Thresholds;
use types::rules::ShareLayout;
use types::{Address, COMMITTEE_SIZES, OperatorId, PublicKeyBytes, SignatureBytes};

use crate::acceptance::Malformed;
use crate::blob::ShareBlob;

/// A registration as the contract logs it, with what the history says about it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Registration<'a> {
    /// The account that made it.
    pub owner: Address,
    /// The nonce that it uses up.
    pub nonce: u64,
    /// The committee, in the event's order.
    pub operator_ids: &'a [u64],
    /// The validator's key, of any length.
    pub public_key: &'a [u8],
    /// The `shares` bytes.
    pub shares: &'a [u8],
    /// The layout that its block requires.
    pub layout: ShareLayout,
}

impl<'a> Registration<'a> {
    /// Checks the committee and the length, which takes no cryptography. Returns the validator's key and the
    /// shares.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn parse(
        &self,
        is_operator: impl Fn(u64) -> bool,
    ) -> Result<(PublicKeyBytes, ShareBlob<'a>), Malformed> {
        let ids = self.operator_ids;
        match ids.len() {
            0 => return Err(Malformed::CommitteeEmpty),
            size if COMMITTEE_SIZES.contains(&size) => {}
            14.. => return Err(Malformed::CommitteeTooLarge),
            _ => return Err(Malformed::CommitteeSize),
        }
        if ids.iter().collect::<BTreeSet<_>>().len() != ids.len() {
            return Err(Malformed::CommitteeDuplicate);
        }
        if !ids.iter().copied().all(is_operator) {
            return Err(Malformed::CommitteeUnknown);
        }
        let blob = ShareBlob::split(self.shares, ids.len()).ok_or(Malformed::SharesLength)?;
        let bad_key = match (self.layout, blob.has_proofs()) {
            (ShareLayout::Plain, false) => Malformed::Signature,
            (ShareLayout::Plain, true) => return Err(Malformed::ProofsTooEarly),
            (ShareLayout::Proven(_), false) => return Err(Malformed::ProofsMissing),
            (ShareLayout::Proven(_), true) => Malformed::Encoding,
        };
        let key = PublicKeyBytes::try_from(self.public_key).map_err(|_| bad_key)?;
        Ok((key, blob))
    }

    /// Makes every check, one signature at a time, and takes all operators for known.
    ///
    /// # Errors
    /// The first rule that it breaks.
    pub fn verify(&self) -> Result<(), Malformed> {
        let (key, blob) = self.parse(|_| true)?;
        if blob.has_proofs() && !is_well_encoded(&key, &blob) {
            return Err(Malformed::Encoding);
        }
        if !owner_nonce::verify(&key, &blob.signature, &self.owner, self.nonce) {
            return Err(Malformed::Signature);
        }
        let shares = self.interpolating_shares(&key, &blob).ok_or(Malformed::ShareKeys)?;
        let ShareLayout::Proven(deployment) = self.layout else { return Ok(()) };
        let subject = ProofSubject { deployment, owner: self.owner, nonce: self.nonce, validator: key };
        for (((operator, share), ciphertext), proof) in
            shares.iter().zip(blob.ciphertexts()).zip(blob.proofs())
        {
            let message = subject.message(*operator, &share.to_bytes(), ciphertext);
            if !Signature::from_bytes(&proof).is_ok_and(|proof| bls::verify(share, message, &proof)) {
                return Err(Malformed::Proof);
            }
        }
        Ok(())
    }

    /// The verdicts of [`Self::verify`], at a fraction of its cost for registrations that are valid.
    #[must_use]
    pub fn verify_many(all: &[Self]) -> Vec<Result<(), Malformed>> {
        let passed = all.chunks(batch::SIZE).flat_map(batch::passed);
        // The batch does not say which rule comes first.
        all.iter()
            .zip(passed)
            .map(|(one, has_passed)| if has_passed { Ok(()) } else { one.verify() })
            .collect()
    }

    /// The share keys, if a quorum of them and no fewer make the validator's key.
    fn interpolating_shares(
        &self,
        key: &PublicKeyBytes,
        blob: &ShareBlob<'_>,
    ) -> Option<Vec<(OperatorId, PublicKey)>> {
        let validator = PublicKey::from_bytes(key).ok()?;
        let parse = |(id, key): (&u64, _)| Some((OperatorId(*id), PublicKey::from_bytes(&key).ok()?));
        let shares: Vec<_> = self.operator_ids.iter().zip(blob.keys()).map(parse).collect::<Option<_>>()?;
        let threshold = Thresholds::of_size(shares.len()).quorum_len();
        let too_few = shamir::interpolate_public_key(shares.get(..threshold - 1)?, 0);
        let is_sound = too_few != Ok(validator)
            && shamir::shares_match_validator(&validator, &shares, threshold) == Ok(true);
        is_sound.then_some(shares)
    }
}

/// Whether every key and signature is a canonical point of its subgroup, and not the identity.
fn is_well_encoded(key: &PublicKeyBytes, blob: &ShareBlob<'_>) -> bool {
    let is_key = |key: PublicKeyBytes| PublicKey::from_bytes(&key).is_ok();
    let is_signature =
        |bytes: SignatureBytes| Signature::from_bytes(&bytes).is_ok_and(|one| one.in_subgroup());
    is_key(*key) && blob.keys().all(is_key) && is_signature(blob.signature) && blob.proofs().all(is_signature)
}
