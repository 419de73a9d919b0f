//! The basic BLS scheme, `BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_NUL_`. The members of a key ceremony sign
//! their deals with it, using a key that lives as long as the ceremony.
//!
//! Validators sign under another ciphersuite, so a signature made here is never valid on the beacon chain.

use super::{PublicKey, SecretKey, Signature};
use types::SignatureBytes;

const DST: &[u8] = b"BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_NUL_";

/// The signature of a ceremony's digest.
pub fn sign(key: &SecretKey, digest: &[u8; 32]) -> SignatureBytes {
    SignatureBytes(key.inner().sign(digest, DST, &[]).compress())
}

/// Verifies `signature` over `digest` under `key`.
#[must_use]
pub fn verify(key: &PublicKey, digest: &[u8; 32], signature: &SignatureBytes) -> bool {
    Signature::from_bytes(signature).is_ok_and(|signature| {
        signature.inner().verify(true, digest, DST, &[], key.inner(), false) == blst::BLST_ERROR::BLST_SUCCESS
    })
}
