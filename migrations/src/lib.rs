//! Numbered, append-only schema steps, one lineage per database file.
//!
//! A lineage is the schema history of one file: `registry`, `history` or `journal`. Its steps are numbered
//! from 1 without gaps, each in its own source file, which documents the table layouts
//! (`registry/0001_rows.rs`, ...). A step that has been released is never edited, reordered or removed: a
//! changed layout is a new step.
//!
//! For every step, `fixtures/NNNN.fixture` holds a small database as a node of that schema left it on disk. A
//! test in `store` opens each with the current code and reads every row after the migration, so upgrades from
//! every released version stay tested.
//!
//! Steps work on plain bytes through the trait [`Rows`]: this crate uses no storage engine and no type of the
//! other crates, because those change and a released step must not.

mod lineage;

#[path = "../history/mod.rs"]
pub mod history;
#[path = "../journal/mod.rs"]
pub mod journal;
#[path = "../registry/mod.rs"]
pub mod registry;

pub use history::HistoryTable;
pub use journal::JournalTable;
pub use lineage::{DatabaseFile, Lineage, Row, Rows, RowsError, Step, StepError, Table};
pub use registry::RegistryTable;

#[cfg(test)]
mod tests;
