//! Partial signatures, and their recombination into full signatures.

pub(crate) mod recombiner;
pub(crate) mod signer;
