//! Schema 3 of `journal`: older duty records move from the engine, read whole at startup, to archive files,
//! which are not. No row changes here; a running node moves them in the background. Older versions, which
//! would miss the archive, are locked out.
//!
//! New values of `duties` are compressed (`services/store/src/sled_file/packing.rs`); existing ones are
//! read as they are.
//!
//! `journal/duties/N` has the `duties` rows of the 32 slots from N on; N has 20 decimal digits. If a row is
//! also in the table, the table's version wins.
//! Integers are little-endian, and the slot in a checksum is big-endian as in a key.
//!
//! | Part | Bytes |
//! |---|---|
//! | index | the length of each slot's block, 32 times u32 |
//! | block, 32 times | its rows, in key order |
//! | row | key length u32, value length u32, key, value |
//!
//! The index and each block begin with a CRC-32, as a row of the table `index` or `block` would, whose key is
//! the slot.

use crate::lineage::{Step, no_rows_yet};

pub(super) const STEP: Step = Step { number: 3, name: "archive", apply: no_rows_yet };
