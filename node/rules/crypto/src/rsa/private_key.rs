//! The operator's private key.

use super::numbers::signed_block;
use super::public_key::sha256;
use super::unusual::UnusualKey;
use super::{OperatorPublicKey, RSA_LEN, RsaError, pem};
use aws_lc_rs::digest;
use aws_lc_rs::encoding::{AsDer, Pkcs8V1Der};
use aws_lc_rs::rsa::{KeySize, Pkcs1PrivateDecryptingKey, PrivateDecryptingKey};
use aws_lc_rs::signature::{KeyPair as _, RSA_PKCS1_SHA256, RsaKeyPair};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use pkcs8::der::asn1::{AnyRef, OctetStringRef};
use pkcs8::der::{Decode as _, Encode as _, SliceReader};
use pkcs8::{AlgorithmIdentifierRef, ObjectIdentifier, PrivateKeyInfoRef};
use zeroize::Zeroizing;

/// The PEM label of PKCS#1, which all SSV clients read.
const PKCS1_LABEL: &str = "RSA PRIVATE KEY";
/// The PEM label of PKCS#8 keys.
const PKCS8_LABEL: &str = "PRIVATE KEY";
/// The algorithm that PKCS#8 names for an RSA key.
const RSA_ENCRYPTION: AlgorithmIdentifierRef<'static> = AlgorithmIdentifierRef {
    oid: ObjectIdentifier::new_unwrap("1.2.840.113549.1.1.1"),
    parameters: Some(AnyRef::NULL),
};

/// An operator's RSA-2048 private key. No `Debug`, no `Clone`; the key bytes are wiped on drop.
pub struct OperatorPrivateKey {
    pub(super) engine: Engine,
    public: OperatorPublicKey,
    pkcs1: Zeroizing<Vec<u8>>,
}

/// The RSA backend for a key.
pub(super) enum Engine {
    /// `aws-lc-rs`, for every key it accepts.
    Library { signing: RsaKeyPair, decrypting: Pkcs1PrivateDecryptingKey },
    /// Our own arithmetic.
    Unusual(Box<UnusualKey>),
}

impl OperatorPrivateKey {
    /// Generates a key with exponent 65537, from the library's own generator.
    ///
    /// # Errors
    /// [`RsaError::Library`].
    pub fn generate() -> Result<Self, RsaError> {
        let key = PrivateDecryptingKey::generate(KeySize::Rsa2048).map_err(|_| RsaError::Library)?;
        let pkcs8 = AsDer::<Pkcs8V1Der<'_>>::as_der(&key).map_err(|_| RsaError::Library)?;
        Self::from_pkcs8(pkcs8.as_ref())
    }

    /// Reads PEM text, PKCS#1 under `RSA PRIVATE KEY` or PKCS#8 under `PRIVATE KEY`.
    ///
    /// # Errors
    /// [`RsaError`].
    pub fn from_pem(text: &str) -> Result<Self, RsaError> {
        let (label, bytes) = pem::unwrap(text)?;
        match label {
            PKCS1_LABEL => Self::from_pkcs1(bytes),
            PKCS8_LABEL => Self::from_pkcs8(&bytes),
            _ => Err(RsaError::NotPrivate),
        }
    }

    /// Reads the configuration form of the other clients: base64 of the PEM text.
    ///
    /// # Errors
    /// [`RsaError`].
    pub fn from_base64(text: &str) -> Result<Self, RsaError> {
        let pem = Zeroizing::new(STANDARD.decode(text).map_err(|_| RsaError::Base64)?);
        Self::from_pem(str::from_utf8(&pem).map_err(|_| RsaError::Pem)?)
    }

    fn from_pkcs8(der: &[u8]) -> Result<Self, RsaError> {
        // Bytes after the key are ignored, as in OpenSSL.
        let info = SliceReader::new(der).and_then(|mut reader| PrivateKeyInfoRef::decode(&mut reader));
        let info = info.ok().filter(|info| info.algorithm == RSA_ENCRYPTION);
        Self::from_pkcs1(Zeroizing::new(info.ok_or(RsaError::Key)?.private_key.as_bytes().to_vec()))
    }

    fn from_pkcs1(pkcs1: Zeroizing<Vec<u8>>) -> Result<Self, RsaError> {
        let Ok(signing) = RsaKeyPair::from_der(&pkcs1) else {
            let key = Box::new(UnusualKey::from_pkcs1(&pkcs1)?);
            return Ok(Self {
                public: OperatorPublicKey::from_numbers(key.public())?,
                engine: Engine::Unusual(key),
                pkcs1,
            });
        };
        let public = OperatorPublicKey::from_der(signing.public_key().as_ref())?;
        let octets = OctetStringRef::new(&pkcs1).map_err(|_| RsaError::Key)?;
        let der = PrivateKeyInfoRef::new(RSA_ENCRYPTION, octets).to_der().map_err(|_| RsaError::Key)?;
        let decrypting = PrivateDecryptingKey::from_pkcs8(&Zeroizing::new(der))
            .map_err(|_| RsaError::Key)
            .and_then(|key| Pkcs1PrivateDecryptingKey::new(key).map_err(|_| RsaError::Key))?;
        Ok(Self { engine: Engine::Library { signing, decrypting }, public, pkcs1 })
    }

    /// The PEM text, PKCS#1 under `RSA PRIVATE KEY`: the secret of an encrypted operator key file.
    pub fn to_pem(&self) -> Zeroizing<String> {
        pem::wrap(PKCS1_LABEL, &self.pkcs1)
    }

    /// The public key.
    pub fn public_key(&self) -> &OperatorPublicKey {
        &self.public
    }

    /// Signs a message (about 200 microseconds).
    ///
    /// # Errors
    /// [`RsaError::Library`].
    pub fn sign(&self, message: &[u8]) -> Result<[u8; RSA_LEN], RsaError> {
        self.sign_digest(&sha256(message))
    }

    /// Signs the SHA-256 digest of a message.
    ///
    /// # Errors
    /// [`RsaError::Library`].
    pub fn sign_digest(&self, digest: &[u8; 32]) -> Result<[u8; RSA_LEN], RsaError> {
        let signing = match &self.engine {
            Engine::Library { signing, .. } => signing,
            Engine::Unusual(key) => {
                return key.pow_private(&signed_block(digest)).map(|root| *root).ok_or(RsaError::Library);
            }
        };
        let mut signature = [0; RSA_LEN];
        let digest =
            digest::Digest::import_less_safe(digest, &digest::SHA256).map_err(|_| RsaError::Library)?;
        signing.sign_digest(&RSA_PKCS1_SHA256, &digest, &mut signature).map_err(|_| RsaError::Library)?;
        Ok(signature)
    }

    /// Decrypts a ciphertext; `None` if it was not made for this key, which is no fault of the key.
    pub(super) fn decrypt(&self, ciphertext: &[u8]) -> Option<Zeroizing<Vec<u8>>> {
        let decrypting = match &self.engine {
            Engine::Library { decrypting, .. } => decrypting,
            Engine::Unusual(key) => return key.decrypt(ciphertext),
        };
        let mut buffer = Zeroizing::new([0u8; RSA_LEN]);
        let plaintext = decrypting.decrypt(ciphertext, buffer.as_mut_slice()).ok()?;
        Some(Zeroizing::new(plaintext.to_vec()))
    }
}
