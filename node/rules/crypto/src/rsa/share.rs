//! Key shares encrypted to an operator.
//!
//! The plaintext is text: the share as hex digits, which ssv-keys writes with `0x` (66 bytes) and ssv-dkg 3.1
//! without (64 bytes). ssv 2.3 reads it as a number, and so do we: either letter case, leading zeros
//! dropped, a minus sign, white space before it and anything after the next white space. Only the registered
//! public key says whether it is the share.

use super::{OperatorPrivateKey, OperatorPublicKey, RSA_LEN, RsaError};
use crate::bls::{PublicKey, SecretKey};
use crate::field::Scalar;
use types::PublicKeyBytes;
use zeroize::Zeroizing;

/// Why an encrypted share is unusable. A registration with such a share is malformed for this operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ShareError {
    /// The ciphertext was made for another key, or is damaged.
    #[error("the share does not decrypt with this operator's key: it was encrypted for another key")]
    Decrypt,
    /// The plaintext is not the hex form of a BLS secret key.
    #[error("the decrypted share is not a BLS secret key in hex")]
    Plaintext,
    /// The share is a key, but not that of the registered share public key.
    #[error("share public key mismatch: decrypted {found}, registered {registered}")]
    PublicKey {
        /// The decrypted share's public key.
        found: PublicKeyBytes,
        /// The registered public key.
        registered: PublicKeyBytes,
    },
}

/// Encrypts a share to an operator, in ssv-keys' format.
///
/// # Errors
/// [`RsaError::Library`].
pub fn encrypt_share(operator: &OperatorPublicKey, share: &SecretKey) -> Result<[u8; RSA_LEN], RsaError> {
    let mut text = Zeroizing::new([0u8; 66]);
    let (prefix, digits) = text.split_at_mut(2);
    prefix.copy_from_slice(b"0x");
    hex::encode_to_slice(*share.to_be_bytes(), digits).map_err(|_| RsaError::Library)?;
    operator.encrypt(text.as_slice())
}

impl OperatorPrivateKey {
    /// Decrypts our share and checks it against the registered share public key.
    ///
    /// # Errors
    /// [`ShareError`]; each makes the registration malformed for this operator, and is no fault of this key.
    pub fn decrypt_share(
        &self,
        ciphertext: &[u8],
        registered: &PublicKeyBytes,
    ) -> Result<(SecretKey, PublicKey), ShareError> {
        let plaintext = self.decrypt(ciphertext).ok_or(ShareError::Decrypt)?;
        let secret = parse_share(&plaintext).ok_or(ShareError::Plaintext)?;
        let public = secret.public_key();
        if public.to_bytes() == *registered {
            Ok((secret, public))
        } else {
            Err(ShareError::PublicKey { found: public.to_bytes(), registered: *registered })
        }
    }
}

/// Parses a share's hex text.
fn parse_share(text: &[u8]) -> Option<SecretKey> {
    let word = text.split(u8::is_ascii_whitespace).find(|word| !word.is_empty())?;
    let (is_negative, text) = word.strip_prefix(b"-").map_or((false, word), |rest| (true, rest));
    let digits = text.strip_prefix(b"0x").or_else(|| text.strip_prefix(b"0X")).unwrap_or(text);
    let (zeros, digits) = digits.split_at(digits.len().saturating_sub(64));
    if zeros.iter().any(|digit| *digit != b'0') {
        return None;
    }
    let mut padded = Zeroizing::new([b'0'; 64]);
    let start = padded.len().checked_sub(digits.len()).filter(|_| !digits.is_empty())?;
    padded.get_mut(start..)?.copy_from_slice(digits);
    let mut bytes = Zeroizing::new([0u8; 32]);
    hex::decode_to_slice(padded.as_slice(), bytes.as_mut_slice()).ok()?;
    let share = SecretKey::from_be_bytes(&bytes).ok()?;
    if is_negative {
        SecretKey::from_scalar(Scalar::default().minus(*share.to_scalar())).ok()
    } else {
        Some(share)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn share_text_in_all_its_spellings() {
        let digits = "0ef51261f9680caefeafd3a2b19c9a067ba938bb620b7bb2c4e831ff12d58df0";
        let expected = SecretKey::from_be_bytes(&hex::decode(digits).unwrap().try_into().unwrap()).unwrap();
        for text in [
            digits.to_owned(),
            format!("0x{digits}"),
            format!("0X{}", digits.to_uppercase()),
            digits.trim_start_matches('0').to_owned(),
            format!("0x00{digits}"),
            format!("{digits}\n"),
            format!(" \t0x{digits}\r\nmore"),
            // The order of the group, less the share.
            "-64f894f130357099348a046558053dfed8146b479df2e04c3b17cdffed2a7211".to_owned(),
        ] {
            assert_eq!(*parse_share(text.as_bytes()).unwrap().to_be_bytes(), *expected.to_be_bytes());
        }
        for text in ["", "0x", "zz", "0x0", &"f".repeat(64), &format!("1{digits}"), "-", " ", "-0"] {
            assert!(parse_share(text.as_bytes()).is_none(), "{text}");
        }
    }
}
