//! The arguments of the staking commands, and the parts of [`staking`] that they are made of.

pub mod args;
pub mod stake_args;

pub use keyshares::{self, nonce};
pub use staking::chain::*;

/// What running nodes say.
pub mod nodes {
    pub use super::args::ListenerArgs;
    pub use staking::chain::nodes::*;
}

/// Validators by keyshares files or keys.
pub mod selection {
    pub use super::args::SelectionArgs;
    pub use staking::Selected;
}

#[cfg(test)]
mod tests;
