//! RSASSA-PSS with SHA-256, with which the members of a key ceremony sign their messages and their proofs.
//!
//! `ssv-dkg` 3.1 signs with the longest salt that fits (222 bytes) and accepts any. `aws-lc-rs` supports only
//! 32-byte salts, so verification is done here: the public operation in `crypto-bigint`, and the encoding of
//! RFC 8017, section 9.1.2. It involves no secret.

use super::private_key::Engine;
use super::public_key::sha256;
use super::{OperatorPrivateKey, OperatorPublicKey, RSA_LEN, RsaError};
use aws_lc_rs::rand::SystemRandom;
use aws_lc_rs::signature::RSA_PSS_SHA256;

/// Length of a SHA-256 digest.
const DIGEST: usize = 32;
/// Length in bytes of the masked padding and salt.
const MASKED: usize = RSA_LEN - DIGEST - 1;

impl OperatorPrivateKey {
    /// Signs a message with a salt of 32 bytes. Two signatures of one message differ.
    ///
    /// # Errors
    /// [`RsaError::Library`].
    pub fn sign_pss(&self, message: &[u8]) -> Result<[u8; RSA_LEN], RsaError> {
        let mut signature = [0; RSA_LEN];
        match &self.engine {
            Engine::Library { signing, .. } => signing
                .sign(&RSA_PSS_SHA256, &SystemRandom::new(), message, &mut signature)
                .map_err(|_| RsaError::Library)?,
            Engine::Unusual(key) => {
                let encoded = encode(&sha256(message), key.public().spare_bits());
                signature =
                    *encoded.and_then(|encoded| key.pow_private(&encoded)).ok_or(RsaError::Library)?;
            }
        }
        Ok(signature)
    }
}

impl OperatorPublicKey {
    /// Whether `signature` is this key's PSS signature of `message`, with a salt of any length.
    #[must_use]
    pub fn verify_pss(&self, message: &[u8], signature: &[u8]) -> bool {
        let (Some(key), Ok(signature)) = (self.numbers(), signature.try_into()) else { return false };
        key.pow_public(signature)
            .is_some_and(|encoded| is_encoding_of(&encoded, &sha256(message), key.spare_bits()))
    }
}

/// Mask of the bits that an encoding uses in its first byte. It is one bit shorter than the modulus, so 0 for
/// 2,041 bits.
const fn first_byte_mask(spare_bits: u32) -> u8 {
    0x7f_u8.wrapping_shr(spare_bits)
}

fn salted_hash(digest: &[u8; DIGEST], salt: &[u8]) -> [u8; DIGEST] {
    sha256(&[&[0; 8], digest.as_slice(), salt].concat())
}

/// Builds a digest's EMSA-PSS block.
fn encode(digest: &[u8; DIGEST], spare_bits: u32) -> Option<[u8; RSA_LEN]> {
    let mut salt = [0; DIGEST];
    aws_lc_rs::rand::fill(&mut salt).ok()?;
    let hash = salted_hash(digest, &salt);
    let plain = [[0; MASKED - DIGEST - 1].as_slice(), &[1], &salt].concat();
    [apply_mask(&plain, &hash, spare_bits).as_slice(), &hash, &[0xbc]].concat().try_into().ok()
}

/// Whether `encoded` is an encoding of the digest.
fn is_encoding_of(encoded: &[u8; RSA_LEN], digest: &[u8; DIGEST], spare_bits: u32) -> bool {
    let (hidden, rest) = encoded.split_at(MASKED);
    let (hash, trailer) = rest.split_at(DIGEST);
    if trailer != [0xbc] || hidden.first().is_none_or(|first| first & !first_byte_mask(spare_bits) != 0) {
        return false;
    }
    let plain = apply_mask(hidden, hash, spare_bits);
    let Some(start) = plain.iter().position(|byte| *byte != 0) else { return false };
    let Some((1, salt)) = plain.get(start..).and_then(<[u8]>::split_first) else { return false };
    salted_hash(digest, salt) == hash
}

/// Applies or removes the MGF1 mask: the SHA-256 of `seed`, stretched to the length of `bytes`.
fn apply_mask(bytes: &[u8], seed: &[u8], spare_bits: u32) -> Vec<u8> {
    let stretched = (0u32..).flat_map(|counter| sha256(&[seed, &counter.to_be_bytes()].concat()));
    let unused = (first_byte_mask(spare_bits) == 0).then_some(0);
    let mask = unused.into_iter().chain(stretched);
    let mut result: Vec<u8> = bytes.iter().zip(mask).map(|(byte, mask)| byte ^ mask).collect();
    if let Some(first) = result.first_mut() {
        *first &= first_byte_mask(spare_bits);
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    const PUBLIC: &str = include_str!("fixtures/public.pem");
    const PRIVATE: &str = include_str!("fixtures/private.pem");
    const MESSAGE: &[u8] = b"The SSZ encoding of a Transport";
    /// Made by OpenSSL's command line with salts of 222, 32 and 0 bytes.
    const SIGNATURES: &str = include_str!("fixtures/pss.hex");

    #[test]
    fn salts_of_every_length_are_read() {
        let key = OperatorPublicKey::from_pem(PUBLIC).unwrap();
        assert_eq!(SIGNATURES.lines().count(), 3);
        for signature in SIGNATURES.lines() {
            let signature = hex::decode(signature).unwrap();
            assert!(key.verify_pss(MESSAGE, &signature));
            assert!(!key.verify_pss(&MESSAGE[1..], &signature));
            assert!(!key.verify_pss(MESSAGE, &signature[1..]));
            for place in 0..RSA_LEN {
                let mut flipped = signature.clone();
                flipped[place] ^= 1;
                assert!(!key.verify_pss(MESSAGE, &flipped), "byte {place}");
            }
        }
        for nonsense in [[0; RSA_LEN], [0xff; RSA_LEN], [1; RSA_LEN]] {
            assert!(!key.verify_pss(MESSAGE, &nonsense));
        }
    }

    #[test]
    fn what_is_signed_here_is_read_by_the_library_too() {
        let key = OperatorPrivateKey::from_pem(PRIVATE).unwrap();
        let signature = key.sign_pss(MESSAGE).unwrap();
        assert_ne!(signature, key.sign_pss(MESSAGE).unwrap());
        assert!(key.public_key().verify_pss(MESSAGE, &signature));
        assert!(!key.public_key().verify(MESSAGE, &signature));
        let theirs = aws_lc_rs::signature::UnparsedPublicKey::new(
            &aws_lc_rs::signature::RSA_PSS_2048_8192_SHA256,
            key.public_key().to_der(),
        );
        assert!(theirs.verify(MESSAGE, &signature).is_ok());
    }
}
