//! Writes events, the states that they follow from, and the log's bounds in one commit.

use std::collections::HashSet;
use std::fmt::Display;

use common::time::unix_millis;
use registry::Finalized;
use serde::Serialize;
use serde::de::DeserializeOwned;
use store::{Batch, JournalTable};
use types::Address;

use super::{EventLog, HEAD, Head, NETWORK};
use crate::EventsError;
use crate::event::Stored;
use crate::facts::{Fact, Revision};
use crate::sources::OpenProposal;

/// Most events one commit prunes beyond the number it adds: a backlog must not delay the duty records.
const EXPIRED_AT_ONCE: u64 = 100;
/// Rows after which a long transaction commits. The database holds about 4 KB per row until then.
const ROWS_AT_ONCE: usize = 256;

/// Changes that become durable together. Reads see them.
pub(crate) struct Transaction<'a> {
    log: &'a EventLog,
    batch: Batch<JournalTable>,
    /// Rows that were added to `batch`.
    rows: usize,
    head: Head,
}

impl EventLog {
    /// Runs `work` and commits. An error discards all since the last [`Transaction::checkpoint`]. Blocking.
    pub(crate) fn transact<R>(
        &self,
        work: impl FnOnce(&mut Transaction<'_>) -> Result<R, EventsError>,
    ) -> Result<R, EventsError> {
        self.transact_with(Batch::new(), work)
    }

    /// As [`EventLog::transact`], in one commit with `batch`.
    pub(crate) fn transact_with<R>(
        &self,
        batch: Batch<JournalTable>,
        work: impl FnOnce(&mut Transaction<'_>) -> Result<R, EventsError>,
    ) -> Result<R, EventsError> {
        let _writing = self.0.writing.lock();
        let mut transaction = Transaction { log: self, batch, rows: 0, head: self.head() };
        let answer = work(&mut transaction)?;
        transaction.commit()?;
        Ok(answer)
    }
}

impl Transaction<'_> {
    /// Commits if many rows are pending. Call only where work can resume after a crash.
    pub(crate) fn checkpoint(&mut self) -> Result<(), EventsError> {
        if self.rows < ROWS_AT_ONCE { Ok(()) } else { self.commit() }
    }

    fn commit(&mut self) -> Result<(), EventsError> {
        let (shared, before) = (&self.log.0, self.log.head());
        let added = self.head.newest.sequence.saturating_sub(before.newest.sequence);
        self.expire(added.saturating_add(EXPIRED_AT_ONCE))?;
        let head = self.head;
        if head != before {
            self.put(JournalTable::States, HEAD, &head)?;
            self.put(JournalTable::States, NETWORK, &(shared.chain_id, &shared.source))?;
        }
        shared.journal.commit(std::mem::take(&mut self.batch))?;
        shared.head.send_if_modified(|published| std::mem::replace(published, head) != head);
        self.rows = 0;
        Ok(())
    }

    pub(crate) fn get<T: DeserializeOwned>(
        &self,
        table: JournalTable,
        key: &[u8],
    ) -> Result<Option<T>, EventsError> {
        match self.batch.change(table, key) {
            Some(row) => Ok(row.map(serde_json::from_slice).transpose()?),
            None => self.log.get(table, key),
        }
    }

    pub(crate) fn put(
        &mut self,
        table: JournalTable,
        key: &[u8],
        row: &impl Serialize,
    ) -> Result<(), EventsError> {
        self.rows = self.rows.saturating_add(1);
        self.batch.put(table, key, serde_json::to_vec(row)?);
        Ok(())
    }

    pub(crate) fn remove(&mut self, table: JournalTable, key: &[u8]) {
        self.rows = self.rows.saturating_add(1);
        self.batch.remove(table, key);
    }

    /// Appends an event, unless the log has its id. Returns whether it did.
    pub(crate) fn append(&mut self, event: &Stored) -> Result<bool, EventsError> {
        if self.sequence_of(&event.id)?.is_some() {
            return Ok(false);
        }
        let sequence = self.head.newest.sequence.saturating_add(1);
        self.put(JournalTable::Events, &sequence.to_be_bytes(), event)?;
        self.put(JournalTable::Ids, event.id.as_bytes(), &sequence)?;
        self.head.newest = event.cursor(sequence);
        self.head.bytes = self.head.bytes.saturating_add(size(event));
        Ok(true)
    }

    /// Appends an event that may recur: a repeated id gets a counter as its suffix. Returns the id.
    pub(crate) fn append_repeatable(&mut self, mut event: Stored) -> Result<String, EventsError> {
        let id = event.id.clone();
        let mut count = 1_u64;
        while !self.append(&event)? {
            count = count.saturating_add(1);
            event.id = format!("{id}:{count}");
        }
        Ok(event.id)
    }

    /// Appends an event that happens now. Returns its id, made of its type and `parts`.
    pub(crate) fn report(&mut self, parts: impl Display, fact: &Fact) -> Result<String, EventsError> {
        self.report_to(&[], parts, fact)
    }

    /// As [`Self::report`], for an event that concerns these owners without naming them.
    pub(crate) fn report_to(
        &mut self,
        owners: &[Address],
        parts: impl Display,
        fact: &Fact,
    ) -> Result<String, EventsError> {
        let event = Stored::new(self.log.id(format_args!("{}:{parts}", fact.kind())), fact)?;
        self.append_repeatable(Stored { owners: owners.to_vec(), ..event })
    }

    /// Appends a node-local event.
    pub(crate) fn report_local(&mut self, fact: &Fact) -> Result<String, EventsError> {
        self.report(format!("{}:{}", self.log.name(), unix_millis()), fact)
    }

    /// Reverts or restores an event, unless it is absent or already so.
    pub(crate) fn set_reverted(&mut self, id: &str, is_reverted: bool) -> Result<(), EventsError> {
        let Some(key) = self.sequence_of(id)?.map(u64::to_be_bytes) else { return Ok(()) };
        let found = self.get::<Stored>(JournalTable::Events, &key)?;
        let Some(mut event) = found.filter(|event| event.is_void != is_reverted) else { return Ok(()) };
        event.is_void = is_reverted;
        self.put(JournalTable::Events, &key, &event)?;
        let is_void = event.is_pending(self.head.finalized);
        let revision = Revision { id: event.id, kind: event.kind, data: event.data };
        let notice = match is_reverted {
            true => Stored::new(format!("{id}:reverted"), &Fact::EventReverted(revision))?,
            false => Stored::new(format!("{id}:restored"), &Fact::EventRestored(revision))?,
        };
        self.append_repeatable(Stored { is_void, owners: event.owners, ..notice }).map(drop)
    }

    /// The event with this id.
    pub(crate) fn find(&self, id: &str) -> Result<Option<Stored>, EventsError> {
        self.sequence_of(id)?
            .map_or(Ok(None), |sequence| self.get(JournalTable::Events, &sequence.to_be_bytes()))
    }

    /// Ids of the events caused by `causes`, oldest first. Scans the log from the oldest cause on.
    pub(crate) fn effects_of(&self, causes: &[String]) -> Result<Vec<String>, EventsError> {
        let mut first = u64::MAX;
        for id in causes {
            first = first.min(self.sequence_of(id)?.unwrap_or(u64::MAX));
        }
        let (causes, mut effects): (HashSet<_>, _) = (causes.iter().collect(), Vec::new());
        for sequence in first..=self.head.newest.sequence {
            if let Some(Stored { id, cause: Some(cause), .. }) =
                self.get(JournalTable::Events, &sequence.to_be_bytes())?
                && causes.contains(&cause)
            {
                effects.push(id);
            }
        }
        Ok(effects)
    }

    /// Only advances finality.
    pub(crate) fn finalize(&mut self, finalized: Finalized) {
        let Finalized { block, time } = self.head.finalized;
        self.head.finalized = Finalized { block: block.max(finalized.block), time: time.max(finalized.time) };
    }

    fn sequence_of(&self, id: &str) -> Result<Option<u64>, EventsError> {
        self.get(JournalTable::Ids, id.as_bytes())
    }

    fn expire(&mut self, at_most: u64) -> Result<(), EventsError> {
        let (retention, finalized) = (self.log.0.retention, self.head.finalized.time.saturating_mul(1000));
        // A clock that is weeks ahead must not erase the log, so cap the time at that of the finalized block.
        let now = if finalized == 0 { unix_millis() } else { unix_millis().min(finalized) };
        let expired = self.head.expired.sequence;
        for sequence in
            expired.saturating_add(1)..=self.head.newest.sequence.min(expired.saturating_add(at_most))
        {
            let key = sequence.to_be_bytes();
            let Some(oldest) = self.get::<Stored>(JournalTable::Events, &key)? else { break };
            let is_old = u128::from(now.saturating_sub(oldest.written)) > retention.age.as_millis();
            if !is_old && self.head.bytes <= retention.bytes {
                break;
            }
            self.remove(JournalTable::Events, &key);
            self.remove(JournalTable::Ids, oldest.id.as_bytes());
            if oldest.kind == "proposal.made" {
                self.remove(JournalTable::States, &OpenProposal::key(&oldest.id));
            }
            self.head.expired = oldest.cursor(sequence);
            self.head.bytes = self.head.bytes.saturating_sub(size(&oldest));
        }
        Ok(())
    }
}

/// Estimated bytes of an event's two rows, on the high side and unaffected by a revert.
fn size(event: &Stored) -> u64 {
    const KEYS_AND_OTHER_FIELDS: usize = 192;
    const OWNER: usize = 45;
    let owners = event.owners.len().saturating_mul(OWNER);
    let cause = event.cause.as_ref().map_or(0, String::len);
    let bytes: usize =
        [KEYS_AND_OTHER_FIELDS, event.id.len(), event.id.len(), cause, owners, event.data.to_string().len()]
            .iter()
            .sum();
    u64::try_from(bytes).unwrap_or(u64::MAX)
}
