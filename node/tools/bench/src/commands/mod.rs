//! One module for each thing that `scripts/bench` measures.

pub mod aged;
pub mod bls;
pub mod checkpoint;
pub mod committee;
pub mod flood;
pub mod growth;
pub mod registry;
mod support;
pub mod validation;
pub mod wide;
