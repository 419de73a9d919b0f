//! The structure of the crates, and the handbook against the code.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod alerts;
mod clock;
mod edges;
mod features;
mod handbook;
mod references;
mod rooms;
mod timetable;
mod words;
