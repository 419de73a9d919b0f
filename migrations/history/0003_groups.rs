//! Schema 3 of `history`: standby groups. No row changes.
//!
//! | Table | Key | Value |
//! |---|---|---|
//! | `binding` | `group` | group number, fencing number and sequence number, each u64 (little-endian) |
//!
//! A version that does not know this row would sign beside the group. The schema number makes it refuse the
//! file.

use crate::lineage::{Step, no_rows_yet};

pub(super) const STEP: Step = Step { number: 3, name: "groups", apply: no_rows_yet };
