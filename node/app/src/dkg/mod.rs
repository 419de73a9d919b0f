//! Key ceremonies, whose I/O is in [`ceremony`].

pub mod endpoint;

pub use ceremony::*;
pub use common::tls as trust;

#[cfg(test)]
pub(crate) mod tests;
