//! Encrypted secrets: EIP-2335 validator keystores and the operator key file.
//!
//! Both use the same four steps (EIP-2335): a slow KDF turns the password into 32 bytes; the second half and
//! the ciphertext hash to a checksum that tells a wrong password from a damaged file; the first half is the
//! AES-128-CTR key. A validator keystore holds the three modules under `crypto` and a 32-byte secret; an
//! operator key file holds them at top level and the text of an RSA private key (see [`OperatorKeyFile`]).
//!
//! [`decrypt_account_key`] opens the older format of Ethereum accounts.
//!
//! Nothing here touches a file: callers read and write them (mode 0600, atomically).

mod account;
mod module;
mod operator_file;
mod password;
mod validator;

pub use account::decrypt_account_key;
pub use module::{Encrypted, Kdf};
pub use operator_file::{EncryptedOperatorKey, OperatorKeyFile, encrypt_operator_key};
pub use password::Password;
pub use validator::ValidatorKeystore;

use crate::rsa::RsaError;

/// Why a keystore or key file does not open.
#[derive(Debug, thiserror::Error)]
pub enum KeystoreError {
    /// Not the expected JSON.
    #[error("not a keystore: {0}")]
    Json(#[from] serde_json::Error),
    /// A JSON field names an unsupported version or function.
    #[error("unsupported keystore {what}: found {found}, expected {expected}")]
    Unsupported {
        /// Field name.
        what: &'static str,
        /// Value found.
        found: String,
        /// Value expected.
        expected: &'static str,
    },
    /// The parameters ask for more work or memory than an honest keystore does.
    #[error("keystore parameter {0} is out of range: the file is corrupt or malicious")]
    Limits(&'static str),
    /// The checksum does not match.
    #[error(
        "wrong password or corrupt keystore (checksum mismatch): check the password, or copy the keystore again"
    )]
    WrongPassword,
    /// Nothing is left of the password after trimming and normalising.
    #[error("the password is empty: give the keystore's password")]
    EmptyPassword,
    /// Decrypted, but not a BLS secret key.
    #[error("the decrypted keystore is not a BLS secret key")]
    NotASecretKey,
    /// The decrypted key does not match the file's stated public key.
    #[error("keystore public key mismatch: pubkey is {stated}, but the secret key belongs to {found}")]
    PublicKeyMismatch {
        /// The stated key.
        stated: String,
        /// Actual key.
        found: String,
    },
    /// The operator key is not usable.
    #[error("operator key: {0}")]
    OperatorKey(#[from] RsaError),
    /// An encrypted file was opened without a password.
    #[error("the operator key file is encrypted: give its password file")]
    PasswordNeeded,
    /// The library could not derive or encrypt.
    #[error("the cryptographic library failed: the machine is out of memory")]
    Library,
}
