//! Partial signatures, and their recombination into full signatures.

pub(crate) mod batchers;
pub(crate) mod recombine;
pub(crate) mod recombiner;
pub(crate) mod requests;
pub(crate) mod signer;
