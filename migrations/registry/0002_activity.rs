//! Schema 2 of `registry`: the newest contract events. Every other table is as [schema 1](super::step_0001)
//! lays it out.
//!
//! | Table | Key | Value, JSON |
//! |---|---|---|
//! | `activity` | block u64, log index u64 | block hash, time, and what the event did |
//! | `cursor` | `activity` | first and highest block covered; if absent, it begins after the cursor |
//! | `cursor` | `repair` | the latest correction made by a resync |

use crate::lineage::{Step, no_rows_yet};

pub(super) const STEP: Step = Step { number: 2, name: "activity", apply: no_rows_yet };
