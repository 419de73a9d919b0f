//! The guards as the rest of the crate uses them. `scripts/mutants` judges the guards by the tests below
//! `safety` alone.

mod clocks;
mod committees;
mod detector;
mod handovers;
mod lag;
pub(super) mod lease;
pub(super) mod log;
mod slowness;
pub(super) mod watches;
