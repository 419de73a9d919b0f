//! Schema 3 of `journal`: older duty records leave the engine, which a start reads whole, for files that it does not read. No row changes here; a
//! running node moves them in the background. An older version would show the journal without those files, and is locked out.
//!
//! Values of `duties` are packed from now on (`store/src/sled_file/packing.rs`); those that are there are read as they are.
//!
//! `journal/duties/N` has rows of `duties` of the 32 slots from N on; N has 20 decimal digits. A row that is in the table too counts as it is there.
//! Integers are little-endian, and the slot in a checksum is big-endian as in a key.
//!
//! | Part | Bytes |
//! |---|---|
//! | index | the length of each slot's block, 32 times u32 |
//! | block, 32 times | its rows, in key order |
//! | row | key length u32, value length u32, key, value |
//!
//! The index and each block begin with a CRC-32, as a row of the table `index` or `block` would, whose key is the slot.

use crate::lineage::{Step, no_rows_yet};

pub(super) const STEP: Step = Step { number: 3, name: "archive", apply: no_rows_yet };
