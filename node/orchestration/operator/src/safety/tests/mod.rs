//! The guards as the rest of the crate uses them. `scripts/mutants` judges the guards by the tests below
//! `safety` alone.

mod clocks;
mod detector;
mod handovers;
pub(super) mod lease;
pub(crate) mod log;
mod watches;
