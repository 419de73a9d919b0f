//! The library against a real execution client with the local registry.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod example;
mod fork;
mod registering;
mod sending;
mod world;
