//! What holds only of several crates together.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::wildcard_enum_match_arm,
    reason = "a failing test panics; a test waits for one event among many"
)]

mod gossip;
mod gossip_validation;
mod listener;
mod rules_are_pure;
