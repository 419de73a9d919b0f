//! The beacon nodes of the crate against real HTTP servers that say what the test tells them to.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod aggregation;
mod blocks;
mod choice;
mod clock;
mod connect;
mod events;
mod forks;
mod gloas;
mod justified;
mod optimistic;
mod reads;
mod registrations;
mod submit;
mod support;
mod thin_chain;
mod validators;
mod votes;
