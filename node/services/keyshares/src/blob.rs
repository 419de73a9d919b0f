//! The `shares` bytes of a registration: signature, share public keys, encrypted shares, and from Glamsterdam
//! on a proof for each share.

use types::{PublicKeyBytes, SignatureBytes};

/// Bytes of the owner-nonce signature, before the shares.
pub const SHARES_PREFIX_LEN: usize = 96;
const KEY_LEN: usize = 48;
const CIPHERTEXT_LEN: usize = 256;
const PROOF_LEN: usize = 96;

/// A registration's parsed `shares` bytes; the i-th key, ciphertext and proof belong to the i-th operator id
/// of the event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareBlob<'a> {
    /// Validator's signature of owner and nonce.
    pub signature: SignatureBytes,
    keys: &'a [u8],
    ciphertexts: &'a [u8],
    proofs: &'a [u8],
}

impl<'a> ShareBlob<'a> {
    /// Length without proofs for a committee of `operators`: 1312 for 4, 2224 for 7, 3136 for 10, 4048 for
    /// 13.
    #[must_use]
    pub const fn len_for(operators: usize) -> usize {
        SHARES_PREFIX_LEN.saturating_add(operators.saturating_mul(KEY_LEN + CIPHERTEXT_LEN))
    }

    /// Length with proofs: 1696 for 4, 2896 for 7, 4096 for 10, 5296 for 13.
    #[must_use]
    pub const fn proven_len_for(operators: usize) -> usize {
        Self::len_for(operators).saturating_add(operators.saturating_mul(PROOF_LEN))
    }

    /// Joins the parts; `keys` and `encrypted` are in operator id order. Proofs are appended in that order.
    pub fn join(
        signature: &SignatureBytes,
        keys: &[PublicKeyBytes],
        encrypted: &[[u8; CIPHERTEXT_LEN]],
    ) -> Vec<u8> {
        let mut data = signature.0.to_vec();
        keys.iter().for_each(|key| data.extend_from_slice(&key.0));
        encrypted.iter().for_each(|share| data.extend_from_slice(share));
        data
    }

    /// Splits the bytes; `None` when their length fits neither layout.
    #[must_use]
    pub fn split(bytes: &'a [u8], operators: usize) -> Option<Self> {
        if ![Self::len_for(operators), Self::proven_len_for(operators)].contains(&bytes.len()) {
            return None;
        }
        let (signature, rest) = bytes.split_first_chunk::<SHARES_PREFIX_LEN>()?;
        let (keys, rest) = rest.split_at_checked(operators.checked_mul(KEY_LEN)?)?;
        let (ciphertexts, proofs) = rest.split_at_checked(operators.checked_mul(CIPHERTEXT_LEN)?)?;
        Some(Self { signature: SignatureBytes(*signature), keys, ciphertexts, proofs })
    }

    /// Whether this is the layout of Glamsterdam.
    #[must_use]
    pub const fn has_proofs(&self) -> bool {
        !self.proofs.is_empty()
    }

    /// The proofs of possession; none in the layout from before Glamsterdam.
    pub fn proofs(&self) -> impl Iterator<Item = SignatureBytes> + use<'a> {
        let (proofs, _) = self.proofs.as_chunks::<PROOF_LEN>();
        proofs.iter().map(|proof| SignatureBytes(*proof))
    }

    /// The share public keys.
    pub fn keys(&self) -> impl Iterator<Item = PublicKeyBytes> + use<'a> {
        let (keys, _) = self.keys.as_chunks::<KEY_LEN>();
        keys.iter().map(|key| PublicKeyBytes(*key))
    }

    /// The encrypted shares.
    pub fn ciphertexts(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let (ciphertexts, _) = self.ciphertexts.as_chunks::<CIPHERTEXT_LEN>();
        ciphertexts.iter().map(|ciphertext| ciphertext.as_slice())
    }
}

#[cfg(test)]
mod tests {
    use super::ShareBlob;

    #[test]
    fn published_lengths() {
        assert_eq!([4, 7, 10, 13].map(ShareBlob::len_for), [1312, 2224, 3136, 4048]);
        assert_eq!([4, 7, 10, 13].map(ShareBlob::proven_len_for), [1696, 2896, 4096, 5296]);
    }

    #[test]
    fn parts_stand_in_the_order_of_the_operators() {
        let mut bytes = vec![9; 96];
        (1..=4).for_each(|operator| bytes.extend([operator; 48]));
        (5..=8).for_each(|operator| bytes.extend([operator; 256]));
        let blob = ShareBlob::split(&bytes, 4).unwrap();
        assert_eq!(blob.signature.0, [9; 96]);
        assert_eq!(blob.keys().map(|key| key.0[0]).collect::<Vec<_>>(), [1, 2, 3, 4]);
        assert_eq!(blob.ciphertexts().map(|text| (text[0], text.len())).last(), Some((8, 256)));
        assert_eq!(ShareBlob::split(&bytes[1..], 4), None);
        assert_eq!(ShareBlob::split(&bytes, 7), None);
        assert!(!blob.has_proofs());
        (10..=13).for_each(|operator| bytes.extend([operator; 96]));
        let proven = ShareBlob::split(&bytes, 4).unwrap();
        assert_eq!(proven.ciphertexts().count(), 4);
        assert_eq!(proven.proofs().map(|proof| proof.0[0]).collect::<Vec<_>>(), [10, 11, 12, 13]);
    }
}
