//! One module for each thing that `scripts/bench` measures.

pub mod aged;
pub mod bls;
pub mod checkpoint;
pub mod committee;
pub mod dkg;
pub mod flood;
pub mod registry;
pub mod signer;
mod support;
pub mod transport;
pub mod validation;
pub mod wide;
