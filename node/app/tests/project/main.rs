//! The structure of the crates, and the handbook against the code.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod edges;
mod features;
mod handbook;
mod references;
mod rooms;
