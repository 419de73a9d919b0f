//! A database's schema history: its file, its steps, and the trait with which steps rewrite rows.

use std::error::Error;
use std::fmt;

/// The three database files of a node (one engine, one lock and one lineage each).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DatabaseFile {
    /// Cluster state from the contract: rebuilt from the chain when lost.
    Registry,
    /// Slashing protection data: irreplaceable.
    History,
    /// Duty records and the event log: only past records are lost with it.
    Journal,
}

impl DatabaseFile {
    /// Name of the file inside the data directory, in log fields and in the file's own head record.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Registry => "registry",
            Self::History => "history",
            Self::Journal => "journal",
        }
    }

    /// The words before "database" in messages. File names and log fields use [`Self::name`], as `Display`
    /// does.
    #[must_use]
    pub const fn label(self) -> &'static str {
        match self {
            Self::History => "slashing protection",
            Self::Registry | Self::Journal => self.name(),
        }
    }
}

impl fmt::Display for DatabaseFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// One numbered schema step. Applying it to a file of schema `number - 1` gives schema `number`.
pub struct Step {
    /// Position in the lineage, from 1.
    pub number: u32,
    /// Short name, as in the step's file name.
    pub name: &'static str,
    /// Rewrites the rows. Everything it does becomes durable in one commit together with the new schema
    /// number.
    pub apply: fn(&mut dyn Rows) -> Result<(), StepError>,
}

/// A file's schema steps, in order.
pub struct Lineage {
    /// The file that the steps apply to.
    pub file: DatabaseFile,
    /// The steps; the i-th has number i + 1.
    pub steps: &'static [Step],
}

impl Lineage {
    /// The newest schema this binary knows; 0 when the lineage is empty.
    #[must_use]
    pub fn newest(&self) -> u32 {
        self.steps.last().map_or(0, |step| step.number)
    }

    /// The steps that a file of schema `schema` still needs, in order.
    pub fn after(&self, schema: u32) -> impl Iterator<Item = &'static Step> + use<> {
        self.steps.iter().filter(move |step| step.number > schema)
    }
}

/// The tables of one database in the current schema. Steps name tables by string, since a table may be
/// dropped.
pub trait Table: Copy + fmt::Debug + Send + Sync + 'static {
    /// The schema history of these tables.
    const LINEAGE: &'static Lineage;
    /// Every table of the newest schema.
    const ALL: &'static [Self];
    /// Name on disk: lower-case ASCII, not empty, never reused for another layout.
    fn name(self) -> &'static str;
}

/// Key and value of one row.
pub type Row = (Vec<u8>, Vec<u8>);

/// A storage engine error that a migration step ran into.
pub type RowsError = Box<dyn Error + Send + Sync>;

/// Row access for a migration step. Reads see its own writes.
pub trait Rows {
    /// The value of `key` in `table`.
    ///
    /// # Errors
    /// The engine cannot read the row, or its checksum does not match.
    fn get(&mut self, table: &str, key: &[u8]) -> Result<Option<Vec<u8>>, RowsError>;

    /// Every row of `table` in key order.
    ///
    /// # Errors
    /// As [`Rows::get`].
    fn scan(&mut self, table: &str) -> Result<Vec<Row>, RowsError>;

    /// Writes one row.
    ///
    /// # Errors
    /// The engine refuses the write.
    fn put(&mut self, table: &str, key: &[u8], value: &[u8]) -> Result<(), RowsError>;

    /// Removes one row; absent rows are no error.
    ///
    /// # Errors
    /// As [`Rows::put`].
    fn remove(&mut self, table: &str, key: &[u8]) -> Result<(), RowsError>;
}

/// Why a step could not be applied. The file stays at the schema it had.
#[derive(Debug, thiserror::Error)]
pub enum StepError {
    /// The engine failed.
    #[error("the database engine failed: {0}")]
    Engine(#[from] RowsError),
    /// A row does not have the older schema's layout.
    #[error("a row of table `{table}` is not {expected}")]
    Layout {
        /// The table of the row.
        table: &'static str,
        /// The layout that was expected.
        expected: &'static str,
    },
}

/// A no-op step that only introduces tables, which are created on the first write.
pub(crate) fn no_rows_yet(_rows: &mut dyn Rows) -> Result<(), StepError> {
    Ok(())
}
