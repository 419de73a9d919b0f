//! Schema steps of `journal`: duty records and the event log.

use crate::lineage::{DatabaseFile, Lineage, Table};

#[path = "0001_ledger.rs"]
mod step_0001;
#[path = "0002_events.rs"]
mod step_0002;
#[path = "0003_archive.rs"]
mod step_0003;

/// Schema steps of `journal`.
pub static LINEAGE: Lineage =
    Lineage { file: DatabaseFile::Journal, steps: &[step_0001::STEP, step_0002::STEP, step_0003::STEP] };

/// Tables of `journal`; the steps document their layout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum JournalTable {
    /// Recent duty records; older ones are in the journal's archive files.
    Duties,
    /// Events for subscribers, in order.
    Events,
    /// How far each subscriber has read.
    Cursors,
    /// Reserved for notes on peers; nothing writes it.
    Peers,
    /// Sequence numbers, by event id.
    Ids,
    /// Contract events that the event log knows to be in the chain.
    Logs,
    /// Last reported state, by entity.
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
