//! Schema 2 of `history`: exits in flight. Every other table is as [schema 1](super::step_0001) lays it out.
//!
//! | Table | Key | Value |
//! |---|---|---|
//! | `exits` | validator key 48 | slot of the duty u64 (little-endian) |
//!
//! A row exists from when the contract event is seen until the exit reaches a beacon node or is given up.

use crate::lineage::{Step, no_rows_yet};

pub(super) const STEP: Step = Step { number: 2, name: "exits", apply: no_rows_yet };
