//! Lineage of the `history` file: what was signed, the marks below which nothing is signed again, and exits in flight.

use crate::lineage::{DatabaseFile, Lineage, Table};

#[path = "0001_marks.rs"]
mod step_0001;
#[path = "0002_exits.rs"]
mod step_0002;
#[path = "0003_groups.rs"]
mod step_0003;

/// The steps of the history file.
pub static LINEAGE: Lineage =
    Lineage { file: DatabaseFile::History, steps: &[step_0001::STEP, step_0002::STEP, step_0003::STEP] };

/// Tables of the history file; the steps tell their layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum HistoryTable {
    /// The chain these signatures belong to. Beside the row of schema 1 there may be `clock`, how it counts its slots: genesis time in Unix seconds,
    /// milliseconds of a slot, slots of an epoch, each u64. An empty row `restored` stands from a restore until the node knows that it runs alone.
    /// There may be `last_slot`, the last slot in which the node may have sent a message, u64.
    /// In a standby group there is `group` (schema 3). Each slashing brake is a row `brake/`, owner 20, validator key 48: released u8 (0 or 1).
    Binding,
    /// Highest source, target and block slot of each share.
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
