//! The plumbing crate, with the current host's virtual wall clock.

pub use ::common::*;

/// Has only the functions that the simulated code uses, so that no other can read the real clock.
pub mod time {
    pub fn unix_micros() -> u64 {
        crate::world::with(|world| world.wall_clock())
    }

    pub fn unix_millis() -> u64 {
        unix_micros() / 1_000
    }

    pub fn unix_seconds() -> u64 {
        unix_millis() / 1_000
    }
}
