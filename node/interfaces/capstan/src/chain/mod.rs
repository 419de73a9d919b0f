//! The arguments of the staking commands, and the parts of [`staking`] that they are made of.

pub mod args;
mod clients;
pub mod stake_args;

pub use keyshares::{self, nonce};
pub use staking::chain::*;

/// Queries to nodes' APIs.
pub mod nodes {
    pub use super::args::ListenerArgs;
    pub use staking::chain::nodes::*;
}

/// Validator selection by file or key.
pub mod selection {
    pub use super::args::SelectionArgs;
    pub use staking::Selected;
}

#[cfg(test)]
mod tests;
