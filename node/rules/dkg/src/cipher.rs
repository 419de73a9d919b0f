//! Encrypts a sub-share for one operator, with the ECIES of `kyber` (`encrypt/ecies`).
//!
//! A fresh point `R = k G`, then AES-256-GCM of the 32 bytes under a key and nonce that HKDF-SHA-256 derives
//! from `k PK`. The key is used only once, so a derived nonce is safe.

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::hkdf::{HKDF_SHA256, KeyType, Salt};
use crypto::bls::{PublicKey, SecretKey};
use crypto::field::Scalar;
use rand::CryptoRng;
use types::PublicKeyBytes;
use zeroize::Zeroizing;

/// Point, ciphertext of 32 bytes, tag of 16.
pub const LEN: usize = 96;
const KEY: usize = 32;
const DERIVED: usize = KEY + 12;

struct Derived;

impl KeyType for Derived {
    fn len(&self) -> usize {
        DERIVED
    }
}

/// Encrypts a sub-share to the owner of `to`.
///
/// `None` when the library fails or the random scalar is zero.
pub fn encrypt(to: &PublicKey, share: &Scalar, rng: &mut dyn CryptoRng) -> Option<[u8; LEN]> {
    let ephemeral = SecretKey::from_scalar(*Zeroizing::new(Scalar::random(rng))).ok()?;
    encrypt_with(to, share, &ephemeral)
}

fn encrypt_with(to: &PublicKey, share: &Scalar, ephemeral: &SecretKey) -> Option<[u8; LEN]> {
    let (key, nonce) = derive(&to.times_secret(ephemeral))?;
    let mut text = Zeroizing::new(share.to_be_bytes());
    let tag = key.seal_in_place_separate_tag(nonce, Aad::empty(), text.as_mut_slice()).ok()?;
    let mut out = [0; LEN];
    let parts = [ephemeral.public_key().to_bytes().0.as_slice(), text.as_slice(), tag.as_ref()].concat();
    out.copy_from_slice(parts.get(..LEN)?);
    Some(out)
}

/// Decrypts a sub-share; `None` when it was not made for this key.
pub fn decrypt(own: &SecretKey, encrypted: &[u8]) -> Option<Zeroizing<Scalar>> {
    let encrypted: &[u8; LEN] = encrypted.try_into().ok()?;
    let (point, sealed) = encrypted.split_at(PublicKeyBytes::LEN);
    let point = PublicKey::from_bytes(&PublicKeyBytes::try_from(point).ok()?).ok()?;
    let (key, nonce) = derive(&point.times_secret(own))?;
    let mut text = Zeroizing::new(sealed.to_vec());
    let opened = key.open_in_place(nonce, Aad::empty(), &mut text).ok()?;
    let bytes: Zeroizing<[u8; 32]> = Zeroizing::new((&*opened).try_into().ok()?);
    Scalar::from_be_bytes(&bytes).map(Zeroizing::new)
}

fn derive(shared: &PublicKey) -> Option<(LessSafeKey, Nonce)> {
    let shared = Zeroizing::new(shared.to_bytes().0);
    let mut derived = Zeroizing::new([0; DERIVED]);
    let secret = Salt::new(HKDF_SHA256, &[]).extract(shared.as_slice());
    secret.expand(&[], Derived).ok()?.fill(derived.as_mut_slice()).ok()?;
    let (key, nonce) = derived.split_at(KEY);
    let key = UnboundKey::new(&AES_256_GCM, key).ok()?;
    Some((LessSafeKey::new(key), Nonce::try_assume_unique_for_key(nonce).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloy_primitives::keccak256;

    /// A number below the group order that a word stands for.
    fn scalar(word: &str) -> Scalar {
        let hash = keccak256(word).0;
        let limb = |at: usize| Scalar::from(u64::from_be_bytes(hash[at..at + 8].try_into().unwrap()));
        let shift = Scalar::from(1 << 32).times(Scalar::from(1 << 32));
        [8, 16, 24].iter().fold(limb(0), |sum, at| sum.times(shift).plus(limb(*at)))
    }

    /// Computed with other libraries by the rules of `ssv-dkg` 3.1.
    #[test]
    fn a_published_deal() {
        let receiver = SecretKey::from_scalar(scalar("receiver")).unwrap();
        let share = scalar("sub-share");
        assert_eq!(
            hex::encode(*receiver.to_be_bytes()),
            "5e784e45feb63c375016d4ce5c52a57b0a48b8a170bc2e31463be0d03d1c4db6"
        );
        let ephemeral = SecretKey::from_scalar(scalar("ephemeral")).unwrap();
        let encrypted = encrypt_with(&receiver.public_key(), &share, &ephemeral).unwrap();
        assert_eq!(
            hex::encode(encrypted),
            "b6c98c1b03c6de2d8306dac77f363a52927fff5b88e998471900d7b38f1c41d41d23b058dc80d76081b42843a0924146\
             5645ca5dbe741ea11b56d0dc41e4d0f9f43d32e4b0a388fab1a4b92798ce9634761d3459199c3e5082e11abfd155aec6"
        );
        assert!(*decrypt(&receiver, &encrypted).unwrap() == share);
        for place in 0..LEN {
            let mut changed = encrypted;
            changed[place] ^= 1;
            assert!(decrypt(&receiver, &changed).is_none(), "byte {place}");
        }
        assert!(decrypt(&receiver, &encrypted[1..]).is_none());
        assert!(decrypt(&ephemeral, &encrypted).is_none());
    }
}
