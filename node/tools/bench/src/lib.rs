//! The benchmarks and their load generators.
//!
//! A speed is judged as a ratio to a [`yardstick`] or a peer that is timed in the same run, so that a goal
//! holds on any machine. `scripts/bench` runs one benchmark, prints its figures beside their [`goals`], and
//! fails ([`verdict`]) if work was not done, something grows without a bound, or a figure is clearly worse
//! than its reference ([`figures`]).

pub mod awake;
pub mod figures;
pub mod goal;
pub mod goals;
pub mod load;
pub mod main_network;
pub mod measure;
pub mod memory;
pub mod steal;
pub mod verdict;
pub mod yardstick;
