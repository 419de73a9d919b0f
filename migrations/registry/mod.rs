//! Schema steps of `registry`: the cluster state built from contract events, and the last block applied.

use crate::lineage::{DatabaseFile, Lineage, Table};

#[path = "0001_rows.rs"]
mod step_0001;
#[path = "0002_activity.rs"]
mod step_0002;

/// Schema steps of `registry`.
pub static LINEAGE: Lineage =
    Lineage { file: DatabaseFile::Registry, steps: &[step_0001::STEP, step_0002::STEP] };

/// Tables of `registry`; the steps document their layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RegistryTable {
    /// Facts that bind the file to one chain, contract and operator key.
    Binding,
    /// The last fully applied block. Two more rows, which older versions ignore: `proven`, the same block if
    /// all blocks up to it were verified against their headers, and `first reading`, empty, which exists
    /// during the initial sync.
    Cursor,
    /// Registered operators.
    Operators,
    /// Registered validators.
    Validators,
    /// Our encrypted key share, by validator.
    Shares,
    /// Fee recipient and nonce of each owner.
    Owners,
    /// Hashes and undo records of recent blocks.
    Undo,
    /// Events that were skipped, with the reason.
    Skipped,
    /// The newest events that took effect.
    Activity,
}

impl Table for RegistryTable {
    const LINEAGE: &'static Lineage = &LINEAGE;
    const ALL: &'static [Self] = &[
        Self::Binding,
        Self::Cursor,
        Self::Operators,
        Self::Validators,
        Self::Shares,
        Self::Owners,
        Self::Undo,
        Self::Skipped,
        Self::Activity,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Binding => "binding",
            Self::Cursor => "cursor",
            Self::Operators => "operators",
            Self::Validators => "validators",
            Self::Shares => "shares",
            Self::Owners => "owners",
            Self::Undo => "undo",
            Self::Skipped => "skipped",
            Self::Activity => "activity",
        }
    }
}
