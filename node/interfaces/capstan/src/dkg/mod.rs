//! Key ceremonies, whose I/O is in [`ceremony`].

pub use ceremony::*;
pub use common::tls as trust;
pub use daemon::tasks::ceremonies as endpoint;

#[cfg(test)]
pub(crate) mod tests;
