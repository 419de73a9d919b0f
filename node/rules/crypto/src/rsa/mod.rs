//! The operator's RSA-2048 identity: it signs network messages and decrypts key shares.
//!
//! Signatures are RSASSA-PKCS1-v1_5 with SHA-256 over the SSZ encoding of an `SSVMessage` (deterministic:
//! equal input, equal bytes). Shares are encrypted with RSAES-PKCS1-v1_5 (`ssv-spec types/encryption.go`).
//!
//! The public key has an unusual encoding: a SubjectPublicKeyInfo in PEM armour that says `RSA PUBLIC KEY`,
//! which elsewhere means PKCS#1. That text, 459 bytes, is what messages carry, and its base64, 612
//! characters, is what the contract registers. Operators are compared by it, so it is reproduced exactly.
//!
//! The network only limits signatures, to 256 bytes, so a modulus has 2,041 to 2,048 bits. `aws-lc-rs` does
//! the work for every key that it accepts; `numbers` and `unusual` handle the other keys
//! (node/decisions/0149).

mod numbers;
#[cfg(test)]
mod parity_tests;
mod pem;
mod private_key;
mod pss;
mod public_key;
mod share;
#[cfg(test)]
mod tests;
mod unusual;

pub use private_key::OperatorPrivateKey;
pub use public_key::OperatorPublicKey;
pub use share::{ShareError, encrypt_share};

/// Length of a signature and of an encrypted share, in bytes.
pub const RSA_LEN: usize = 256;

/// Why text is not an operator key, or why the RSA library failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RsaError {
    /// No PEM armour, or text inside it that is not base64.
    #[error("not PEM text: expected `-----BEGIN ...` armour around base64")]
    Pem,
    /// Not standard base64 without line breaks.
    #[error("not base64 text")]
    Base64,
    /// Armoured, but not a private key in PKCS#1 (`RSA PRIVATE KEY`) or PKCS#8 (`PRIVATE KEY`) form.
    #[error("PEM text is not an RSA private key: expected `RSA PRIVATE KEY` or unencrypted `PRIVATE KEY`")]
    NotPrivate,
    /// Valid PEM armour whose content is not an RSA key.
    #[error("the encoded key is corrupt or not an RSA key")]
    Key,
    /// An RSA key of the wrong size.
    #[error("the key has {0} bits; operator keys have 2048, or 2041 at the least")]
    Size(usize),
    /// The exponent is invalid for RSA, or ssv 2.3 does not accept it.
    #[error("the key's exponent is not an odd number from 3 to 2^63 - 1")]
    Exponent,
    /// The library could not generate, sign or encrypt (out of memory or entropy).
    #[error("the cryptographic library failed: the machine is out of memory or entropy")]
    Library,
}
