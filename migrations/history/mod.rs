//! Schema steps of the slashing protection database, `history`: signing records, watermarks and pending
//! exits.

use crate::lineage::{DatabaseFile, Lineage, Table};

#[path = "0001_marks.rs"]
mod step_0001;
#[path = "0002_exits.rs"]
mod step_0002;
#[path = "0003_groups.rs"]
mod step_0003;

/// Schema steps of `history`.
pub static LINEAGE: Lineage =
    Lineage { file: DatabaseFile::History, steps: &[step_0001::STEP, step_0002::STEP, step_0003::STEP] };

/// Tables of `history`; the steps document their layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum HistoryTable {
    /// The chain that the signatures belong to. Besides schema 1's row there may be `clock`, the chain's slot
    /// timing: genesis time in Unix seconds, milliseconds per slot, slots per epoch, each u64. An empty row
    /// `restored` exists from a restore until the node has ruled out a duplicate instance. `last_slot`, if
    /// present, is the last slot in which the node may have sent a message, u64. A standby group adds `group`
    /// (schema 3). A slashing brake is a row `brake/`, owner 20, validator key 48: released u8 (0 or 1),
    /// then the epoch of its end, u64, if it has one. After a double vote the first byte is 2 or 3, and the
    /// first and last epoch whose double votes it answers, each u64, come before that end. A watch for a
    /// second signer is a row `watch/`, validator key 48: the first epoch after its wait, an epoch in which
    /// its committee was heard, and the last in which it was live, each u64.
    Binding,
    /// Each share's source, target and slot watermarks.
    Marks,
    /// Attestations signed, one row per share, target and signing root.
    Attestations,
    /// Blocks signed, one row per share, slot and signing root.
    Proposals,
    /// Last slot in which consensus was started, per committee and role.
    Started,
    /// Exits that were requested and are not done, one row per validator.
    Exits,
}

impl Table for HistoryTable {
    const LINEAGE: &'static Lineage = &LINEAGE;
    const ALL: &'static [Self] =
        &[Self::Binding, Self::Marks, Self::Attestations, Self::Proposals, Self::Started, Self::Exits];

    fn name(self) -> &'static str {
        match self {
            Self::Binding => "binding",
            Self::Marks => "marks",
            Self::Attestations => "attestations",
            Self::Proposals => "proposals",
            Self::Started => "started",
            Self::Exits => "exits",
        }
    }
}
