//! The arguments of the staking commands.

pub mod args;
mod clients;
pub mod stake_args;

#[cfg(test)]
mod tests;
