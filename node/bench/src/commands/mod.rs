//! One module for each thing that `scripts/bench` measures.

pub mod bls;
pub mod committee;
pub mod dkg;
pub mod flood;
pub mod registry;
pub mod signer;
mod support;
pub mod transport;
pub mod validation;
