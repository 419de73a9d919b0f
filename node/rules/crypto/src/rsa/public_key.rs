//! An operator's public key, parsed once.

use super::numbers::{self, Numbers};
use super::unusual::MIN_PADDING;
use super::{RSA_LEN, RsaError, pem};
use aws_lc_rs::digest;
use aws_lc_rs::rsa::{Pkcs1PublicEncryptingKey, PublicEncryptingKey};
use aws_lc_rs::signature::{ParsedPublicKey, RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::str::FromStr;
use types::OperatorKeyPem;
use zeroize::Zeroizing;

/// The label that every SSV client writes, although the content is a SubjectPublicKeyInfo.
const LABEL: &str = "RSA PUBLIC KEY";

/// An RSA-2048 public key, parsed and ready to verify (12 microseconds a signature). Cheap to clone.
#[derive(Clone)]
pub struct OperatorPublicKey {
    /// Absent for an exponent above 33 bits, which the library refuses.
    verifying: Option<ParsedPublicKey>,
    /// `None` also for a modulus below 2,048 bits.
    encrypting: Option<PublicEncryptingKey>,
    /// SubjectPublicKeyInfo; 294 bytes for the usual exponent.
    der: Box<[u8]>,
}

impl OperatorPublicKey {
    /// Reads a SubjectPublicKeyInfo, or failing that a PKCS#1 key.
    ///
    /// # Errors
    /// [`RsaError::Key`], [`RsaError::Size`] or [`RsaError::Exponent`].
    pub fn from_der(der: &[u8]) -> Result<Self, RsaError> {
        Self::from_numbers(match Numbers::from_spki(der) {
            Err(RsaError::Key) => Numbers::read(&mut numbers::sequence(der)?)?,
            read => read?,
        })
    }

    pub(super) fn from_numbers(numbers: Numbers) -> Result<Self, RsaError> {
        let der: Box<[u8]> = numbers.to_spki()?.into();
        // The same algorithm as for 2,048 bits and more, but for the sizes that it allows; the size is
        // checked already.
        let verifying = ParsedPublicKey::new(&RSA_PKCS1_1024_8192_SHA256_FOR_LEGACY_USE_ONLY, &der).ok();
        Ok(Self { verifying, encrypting: PublicEncryptingKey::from_der(&der).ok(), der })
    }

    /// Reads PEM text; the label does not matter.
    ///
    /// # Errors
    /// [`RsaError`].
    pub fn from_pem(text: &str) -> Result<Self, RsaError> {
        Self::from_der(&pem::unwrap(text)?.1)
    }

    /// Parses a key as registered in the contract, as ssv 2.3 does. Use only this function for such keys.
    ///
    /// # Errors
    /// [`RsaError`].
    pub fn from_registered(text: &[u8]) -> Result<Self, RsaError> {
        Self::from_numbers(Numbers::from_spki(&pem::unwrap_registered(text)?)?)
    }

    /// Parses user-supplied base64 of PEM text: the registered form, and other forms that are unambiguous.
    ///
    /// # Errors
    /// [`RsaError`].
    pub fn from_base64(text: &str) -> Result<Self, RsaError> {
        if let Ok(key) = Self::from_registered(text.as_bytes()) {
            return Ok(key);
        }
        let pem = STANDARD.decode(text).map_err(|_| RsaError::Base64)?;
        Self::from_pem(str::from_utf8(&pem).map_err(|_| RsaError::Pem)?)
    }

    /// The SubjectPublicKeyInfo.
    pub fn to_der(&self) -> &[u8] {
        &self.der
    }

    /// The PEM text as the network knows it: 459 bytes for the usual exponent.
    pub fn to_pem(&self) -> String {
        pem::wrap(LABEL, &self.der).to_string()
    }

    /// The registered form: base64 of the PEM text, 612 characters for the usual exponent.
    pub fn to_base64(&self) -> String {
        STANDARD.encode(self.to_pem())
    }

    /// The PEM text as messages carry it; `None` for a key whose text has another length (an unusual
    /// exponent).
    pub fn to_key_pem(&self) -> Option<OperatorKeyPem> {
        OperatorKeyPem::try_from(self.to_pem().as_bytes()).ok()
    }

    /// SHA-256 of the SubjectPublicKeyInfo: the short name under which people compare keys.
    pub fn fingerprint(&self) -> [u8; 32] {
        sha256(&self.der)
    }

    /// Whether `signature` is this operator's signature of `message`.
    #[must_use]
    pub fn verify(&self, message: &[u8], signature: &[u8]) -> bool {
        self.verify_digest(&sha256(message), signature)
    }

    /// As [`Self::verify`], for the SHA-256 digest of the message: several signers of one message share it.
    #[must_use]
    pub fn verify_digest(&self, digest: &[u8; 32], signature: &[u8]) -> bool {
        let Ok(signature) = <&[u8; RSA_LEN]>::try_from(signature) else { return false };
        match &self.verifying {
            Some(key) => digest::Digest::import_less_safe(digest, &digest::SHA256)
                .is_ok_and(|digest| key.verify_digest_sig(&digest, signature).is_ok()),
            None => {
                self.numbers().and_then(|key| key.pow_public(signature))
                    == Some(numbers::signed_block(digest))
            }
        }
    }

    /// Modulus and exponent, parsed on demand since most keys never need them.
    pub(super) fn numbers(&self) -> Option<Numbers> {
        Numbers::from_spki(&self.der).ok()
    }

    /// Encrypts up to 245 bytes to this operator. Two encryptions of one text differ.
    ///
    /// # Errors
    /// [`RsaError::Library`], also for a longer text.
    pub fn encrypt(&self, plaintext: &[u8]) -> Result<[u8; RSA_LEN], RsaError> {
        let Some(key) = &self.encrypting else {
            let encrypted =
                self.numbers().zip(padded(plaintext)).and_then(|(key, block)| key.pow_public(&block));
            return encrypted.ok_or(RsaError::Library);
        };
        let key = Pkcs1PublicEncryptingKey::new(key.clone()).map_err(|_| RsaError::Library)?;
        let mut ciphertext = [0; RSA_LEN];
        let written = key.encrypt(plaintext, &mut ciphertext).map_err(|_| RsaError::Library)?.len();
        if written == RSA_LEN { Ok(ciphertext) } else { Err(RsaError::Library) }
    }
}

/// RSAES-PKCS1-v1_5 padding: 0, 2, non-zero random bytes, 0, the text.
fn padded(plaintext: &[u8]) -> Option<Zeroizing<[u8; RSA_LEN]>> {
    let mut block = Zeroizing::new([0; RSA_LEN]);
    let (head, text) = block.split_at_mut(RSA_LEN.checked_sub(plaintext.len())?);
    text.copy_from_slice(plaintext);
    let [_, kind, padding @ .., _] = head else { return None };
    *kind = 2;
    aws_lc_rs::rand::fill(padding).ok()?;
    for byte in &mut *padding {
        while *byte == 0 {
            aws_lc_rs::rand::fill(std::slice::from_mut(byte)).ok()?;
        }
    }
    (padding.len() >= MIN_PADDING).then_some(block)
}

/// SHA-256, the digest that operators sign.
pub(super) fn sha256(bytes: &[u8]) -> [u8; 32] {
    let mut out = [0; 32];
    out.copy_from_slice(digest::digest(&digest::SHA256, bytes).as_ref());
    out
}

impl TryFrom<&OperatorKeyPem> for OperatorPublicKey {
    type Error = RsaError;

    fn try_from(pem: &OperatorKeyPem) -> Result<Self, RsaError> {
        Self::from_pem(str::from_utf8(pem.as_ref()).map_err(|_| RsaError::Pem)?)
    }
}

/// The registered form: base64 of the PEM text.
impl FromStr for OperatorPublicKey {
    type Err = RsaError;

    fn from_str(text: &str) -> Result<Self, RsaError> {
        Self::from_base64(text)
    }
}

impl PartialEq for OperatorPublicKey {
    fn eq(&self, other: &Self) -> bool {
        self.der == other.der
    }
}

impl Eq for OperatorPublicKey {}

impl Hash for OperatorPublicKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.der.hash(state);
    }
}

impl fmt::Debug for OperatorPublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "OperatorPublicKey({})", hex::encode(self.fingerprint()))
    }
}
