//! BLS12-381 in its minimal-public-key form: keys in G1 (48 bytes), signatures in G2 (96 bytes), ciphersuite
//! `BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_`; a message is always a 32-byte signing root.
//!
//! # Secret keys
//!
//! [`sign()`] is the plain signing of `blst`. [`sign_many`] signs one root with many keys by a table of its
//! multiples, in our own unaudited arithmetic: it takes a [`FastArithmetic`], which only a passed self-test
//! provides.
//!
//! # How the work on public data is kept small
//!
//! All validators of a slot sign few distinct roots, so a root is hashed to the curve once ([`HashedRoot`]),
//! and the recombined signatures are verified together ([`verify_many`]): every signature
//! gets a private random coefficient `c`, and one equation is checked for all,
//!
//! ```text
//! product over roots  e(sum c PK, H(root))  =  e(g1, sum c S)
//! ```
//!
//! Only if it fails is the batch bisected to find the bad signatures.
//!
//! # Membership in the subgroup
//!
//! * A [`PublicKey`] is validated when it is read (on the curve, in G1, not infinity) and kept in affine
//!   form.
//! * A [`Signature`] is only known to be on the curve. Every verification checks membership in G2, so a
//!   forgotten check is not possible; recombination of unchecked partial signatures is sound because its
//!   result is verified.
//! * A random combination of unchecked points must not be checked as one point: the cofactor of G2 has the
//!   small factor 13, and a point of order 13 vanishes from a random sum once in 13 times. The bucket sums of
//!   [`windows`] are checked one by one instead; see there.
//!
//! # No unsafe code
//!
//! Everything goes through the safe API of `blst`. The one detour is the hash to the curve, which `blst`
//! exports only raw: signing with the secret key 1 yields the same point. The map `psi` of the G2 curve
//! ([`endomorphism`]), which `blst` does not export at all, and the additions of [`fixed_base`] are done in
//! our own arithmetic of the base field ([`base_field`]).

mod base_field;
pub mod basic;
mod batch;
mod digits;
mod endomorphism;
mod fixed_base;
mod group;
mod hashed_root;
mod pairing;
mod public_key;
mod secret_key;
mod self_test;
mod sharing;
mod sign;
mod signature;
#[cfg(test)]
mod tests;
mod verify;
mod windows;

pub use batch::{RootGroup, SignedBy, verify_distinct, verify_many, verify_until};
pub(crate) use digits::divide_by_u;
pub(crate) use endomorphism::{PARAMETER, negate, psi};
pub use hashed_root::HashedRoot;
pub use public_key::PublicKey;
pub use secret_key::SecretKey;
pub use self_test::{FastArithmetic, SelfTestError};
pub use sharing::{Sharing, verify_sharings};
pub use sign::{sign, sign_many};
pub use signature::Signature;
pub use verify::{verify, verify_hashed};

/// The ciphersuite of Ethereum's validator signatures, proof-of-possession variant.
const DST: &[u8] = b"BLS_SIG_BLS12381G2_XMD:SHA-256_SSWU_RO_POP_";

/// Why bytes are not a key or a signature.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BlsError {
    /// The scalar is zero or not below the group order.
    #[error("not a BLS secret key: the number is zero or not below the group order")]
    SecretKey,
    /// The bytes are not a compressed point of G1, or name the point at infinity.
    #[error("not a BLS public key: the 48 bytes are not a point in the group, or are the point at infinity")]
    PublicKey,
    /// The bytes are not a compressed point of the G2 curve, or name the point at infinity.
    #[error("not a BLS signature: the 96 bytes are not a point on the curve, or are the point at infinity")]
    Signature,
}
