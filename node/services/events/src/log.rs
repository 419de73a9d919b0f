//! The log in the journal (layout: `migrations/journal`).

mod read;
mod write;

use std::fmt::Display;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use registry::Finalized;
use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use store::{JournalDb, JournalTable};
use tokio::sync::watch;
use types::rules::NetworkRules;

pub use self::read::Page;
pub(crate) use self::write::Transaction;
use crate::{Cursor, EventsError};

const HEAD: &[u8] = b"head";
/// Key of chain id and source, for offline readers.
const NETWORK: &[u8] = b"network";

/// Limits of the log. The oldest events are pruned first, delivered or not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Retention {
    /// Maximum age since writing.
    pub age: Duration,
    /// Total size.
    pub bytes: u64,
}

/// The bounds of the log. It holds the sequences after `expired`, up to that of `newest`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Head {
    expired: Cursor,
    newest: Cursor,
    bytes: u64,
    finalized: Finalized,
}

/// What the log holds.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct LogStatus {
    /// Events ever written.
    pub written: u64,
    /// Events removed because of the age or size limit.
    pub expired: u64,
    /// Size of the retained events.
    pub bytes: u64,
    /// Contract events up to this execution block are final.
    pub finalized_block: u64,
}

/// The event log. Cheap to clone.
#[derive(Clone)]
pub struct EventLog(Arc<Shared>);

struct Shared {
    journal: Arc<JournalDb>,
    chain_id: u64,
    source: String,
    retention: Retention,
    opened: SystemTime,
    writing: Mutex<()>,
    /// Updated after a commit. The database shows rows before they are durable, so readers use this.
    head: watch::Sender<Head>,
}

impl EventLog {
    /// The log in this journal.
    ///
    /// # Errors
    /// The journal cannot be read.
    pub fn open(
        journal: Arc<JournalDb>,
        rules: &NetworkRules,
        retention: Retention,
    ) -> Result<Self, EventsError> {
        Self::load(journal, (rules.chain_id, format!("urn:ssv:{}", rules.name)), retention)
    }

    /// Opens a stopped node's log for reading.
    ///
    /// # Errors
    /// The journal in `dir` is missing, in use or unreadable.
    pub fn open_existing(dir: &Path) -> Result<Self, EventsError> {
        let journal = Arc::new(JournalDb::open_existing(dir)?);
        let network = journal
            .get(JournalTable::States, NETWORK)?
            .map(|row| serde_json::from_slice(&row))
            .transpose()?;
        Self::load(journal, network.unwrap_or_default(), Retention { age: Duration::MAX, bytes: u64::MAX })
    }

    fn load(
        journal: Arc<JournalDb>,
        (chain_id, source): (u64, String),
        retention: Retention,
    ) -> Result<Self, EventsError> {
        let log = Self(Arc::new(Shared {
            journal,
            chain_id,
            source,
            retention,
            opened: common::time::now(),
            writing: Mutex::default(),
            head: watch::Sender::default(),
        }));
        log.0.head.send_replace(log.get(JournalTable::States, HEAD)?.unwrap_or_default());
        Ok(log)
    }

    /// The log's counters.
    #[must_use]
    pub fn status(&self) -> LogStatus {
        let Head { expired, newest, bytes, finalized } = self.head();
        LogStatus {
            written: newest.sequence,
            expired: expired.sequence,
            bytes,
            finalized_block: finalized.block,
        }
    }

    /// Whether events were written before, and for the network with which the log is open.
    ///
    /// # Errors
    /// The journal cannot be read.
    pub fn has_events_of_this_network(&self) -> Result<bool, EventsError> {
        let written: Option<(u64, String)> = self.get(JournalTable::States, NETWORK)?;
        Ok(written.is_some_and(|(chain_id, source)| chain_id == self.0.chain_id && source == self.0.source))
    }

    /// Runs work that touches the disk off the I/O threads.
    ///
    /// # Errors
    /// Those of `work`.
    pub async fn blocking<R: Send + 'static>(
        &self,
        work: impl FnOnce(&Self) -> Result<R, EventsError> + Send + 'static,
    ) -> Result<R, EventsError> {
        let log = self.clone();
        tokio::task::spawn_blocking(move || work(&log)).await.map_err(|_| EventsError::Stopping)?
    }

    fn head(&self) -> Head {
        *self.0.head.borrow()
    }

    /// Builds an event id from the chain id and `parts`. It is header-safe and has no dot, which separates
    /// the parts of a webhook's signature.
    pub(crate) fn id(&self, parts: impl Display) -> String {
        let is_other = |letter: char| !letter.is_ascii_alphanumeric() && !"_:".contains(letter);
        format!("{}:{parts}", self.0.chain_id).replace(is_other, "-")
    }

    /// This journal's id, used in the ids of node-local events.
    pub(crate) fn name(&self) -> String {
        format!("{:016x}", u128::from_be_bytes(self.0.journal.id().0) >> 64)
    }

    /// The opening time, which identifies this run.
    pub(crate) fn opened(&self) -> SystemTime {
        self.0.opened
    }

    pub(crate) fn get<T: DeserializeOwned>(
        &self,
        table: JournalTable,
        key: &[u8],
    ) -> Result<Option<T>, EventsError> {
        Ok(self.0.journal.get(table, key)?.map(|row| serde_json::from_slice(&row)).transpose()?)
    }

    /// The committed rows whose keys begin with `prefix`, in key order.
    pub(crate) fn rows<T: DeserializeOwned>(
        &self,
        table: JournalTable,
        prefix: &str,
    ) -> Result<Vec<(Vec<u8>, T)>, EventsError> {
        let rows = self.0.journal.rows(table, prefix.as_bytes())?;
        rows.into_iter().map(|(key, row)| Ok((key, serde_json::from_slice(&row)?))).collect()
    }
}
