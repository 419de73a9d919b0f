//! The arguments of the staking commands.

pub mod args;
mod clients;
mod listener;
pub mod stake_args;

#[cfg(test)]
mod tests;
