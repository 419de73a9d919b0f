//! What the tests of several crates need. It is never part of a release.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

pub mod anvil;
pub mod fixture;
pub mod npm;
pub mod rpc;
pub mod seeded;
pub mod vectors;
