//! Lineage of the `journal` file: duty records and the event log.

use crate::lineage::{DatabaseFile, Lineage, Table};

#[path = "0001_ledger.rs"]
mod step_0001;
#[path = "0002_events.rs"]
mod step_0002;
#[path = "0003_archive.rs"]
mod step_0003;

/// The steps of the journal file.
pub static LINEAGE: Lineage =
    Lineage { file: DatabaseFile::Journal, steps: &[step_0001::STEP, step_0002::STEP, step_0003::STEP] };

/// Tables of the journal file; the steps tell their layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum JournalTable {
    /// Duties of the last slots; older ones are in files beside the engine.
    Duties,
    /// Events for subscribers, in order.
    Events,
    /// How far each subscriber has read.
    Cursors,
    /// Reserved for notes on peers; nothing writes it.
    Peers,
    /// The place of each event, by its id.
    Ids,
    /// Contract events that the event log knows to be in the chain.
    Logs,
    /// States whose changes are events.
    States,
    /// Events that a subscriber refused.
    Letters,
}

impl Table for JournalTable {
    const LINEAGE: &'static Lineage = &LINEAGE;
    const ALL: &'static [Self] = &[
        Self::Duties,
        Self::Events,
        Self::Cursors,
        Self::Peers,
        Self::Ids,
        Self::Logs,
        Self::States,
        Self::Letters,
    ];

    fn name(self) -> &'static str {
        match self {
            Self::Duties => "duties",
            Self::Events => "events",
            Self::Cursors => "cursors",
            Self::Peers => "peers",
            Self::Ids => "ids",
            Self::Logs => "logs",
            Self::States => "states",
            Self::Letters => "letters",
        }
    }
}
