//! The arguments of the staking commands.

pub mod amounts;
pub mod args;
mod clients;
mod listener;
pub(crate) mod own_operator;
pub mod stake_args;

#[cfg(test)]
mod tests;
