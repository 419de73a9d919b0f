//! Stores duty records: recent ones in a table, where they are committed with their events, and older ones in
//! [`store::Archive`].

mod tidy;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use parking_lot::{Mutex, MutexGuard};
use store::{Archive, Batch, JournalDb, JournalTable, StoreError};
use types::{Slot, ValidatorIndex};

use crate::record::{DutyRecord, DutyRole, Outcome};
use crate::selection::Selection;

/// Newest bytes of the table searched for open duties at startup. Only an older version's journal has more,
/// until it is tidied.
const SEARCHED_BYTES: usize = 64 * 1024 * 1024;
/// Key in the table of states: the last slot under a retired contract.
const RETIRED_UNTIL: &[u8] = b"retired-until";

/// Why the log could not be read or written.
#[derive(Debug, thiserror::Error)]
pub enum LogError {
    /// The journal failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// A record cannot be written as JSON.
    #[error("cannot encode a duty record: {0}")]
    Encode(#[source] serde_json::Error),
    /// A stored record cannot be decoded by this version.
    #[error("unreadable duty record for slot {slot} in the journal: {source}")]
    Decode {
        /// Its slot.
        slot: Slot,
        /// What is wrong.
        source: serde_json::Error,
    },
}

/// Commits records together with derived data: the event log adds its events.
pub trait Committer: Send + Sync {
    /// Commits `batch`, which writes `records`, to the journal.
    ///
    /// # Errors
    /// [`LogError`]; nothing is written then.
    fn commit(&self, batch: Batch<JournalTable>, records: &[&DutyRecord]) -> Result<(), LogError>;
}

/// Callback for a duty whose end was written. It runs in the writer, and must not block.
pub type EndListener = Arc<dyn Fn(&DutyRecord) + Send + Sync>;

/// Duties by slot, in the journal file.
#[derive(Clone)]
pub struct DutyLog {
    journal: Arc<JournalDb>,
    /// Held from comparing a row until it is changed.
    writing: Arc<Mutex<()>>,
    /// Whether the archive grew since the last pruning.
    has_grown: Arc<AtomicBool>,
    /// Newest slot with a submitted duty since startup. Records age by this, not by the clock: a clock weeks
    /// ahead records duties but gets none submitted.
    present: Arc<AtomicU64>,
    keep_bytes: u64,
    committer: Option<Arc<dyn Committer>>,
    listener: Option<EndListener>,
}

impl DutyLog {
    /// How many slots the log keeps: about three weeks at 12 seconds.
    pub const KEEP_SLOTS: u64 = 150_000;
    /// How many bytes of records the log keeps, whatever their slots: three weeks of some 150 validators,
    /// four days of a thousand.
    pub const KEEP_BYTES: u64 = 2 * 1024 * 1024 * 1024;
    /// Most records in one commit. The database holds about 7 KB for each row until a commit ends, and a
    /// failed duty changes up to five rows with its event.
    pub const RECORDS_AT_ONCE: usize = 512;

    /// The log in this journal.
    #[must_use]
    pub fn new(journal: Arc<JournalDb>) -> Self {
        Self::bounded(journal, Self::KEEP_BYTES)
    }

    fn bounded(journal: Arc<JournalDb>, keep_bytes: u64) -> Self {
        Self {
            journal,
            writing: Arc::default(),
            has_grown: Arc::default(),
            present: Arc::default(),
            keep_bytes,
            committer: None,
            listener: None,
        }
    }

    /// Routes every write of records through `committer`.
    #[must_use]
    pub fn committed_by(self, committer: Arc<dyn Committer>) -> Self {
        Self { committer: Some(committer), ..self }
    }

    /// Calls `listener` once per duty, when its end is first written. Later changes, such as inclusion, are
    /// not reported.
    #[must_use]
    pub fn telling_ends(self, listener: EndListener) -> Self {
        Self { listener: Some(listener), ..self }
    }

    /// Opens the log in this directory's journal, for callers that need only the duties.
    ///
    /// # Errors
    /// [`LogError::Store`] if the journal cannot be opened.
    pub fn open(dir: &Path) -> Result<Self, LogError> {
        Ok(Self::new(Arc::new(JournalDb::open(dir)?)))
    }

    /// Like [`DutyLog::open`], but a missing journal is an error: for read-only commands.
    ///
    /// # Errors
    /// [`LogError::Store`].
    pub fn open_existing(dir: &Path) -> Result<Self, LogError> {
        Ok(Self::new(Arc::new(JournalDb::open_existing(dir)?)))
    }

    /// Whether opening took the journal to a newer schema, which older versions cannot open.
    #[must_use]
    pub fn was_migrated(&self) -> bool {
        self.journal.was_migrated()
    }

    /// Why the journal is not writable. It recovers by itself when the disk works.
    #[must_use]
    pub fn failure(&self) -> Option<String> {
        self.journal.failure()
    }

    /// Writes records, replacing older ones of the same duties, in commits of [`Self::RECORDS_AT_ONCE`].
    /// Durable when it returns.
    ///
    /// # Errors
    /// [`LogError`]; the commits before the failed one stay. Writing their records again changes nothing.
    pub fn write<'a>(&self, records: impl IntoIterator<Item = &'a DutyRecord>) -> Result<(), LogError> {
        let records: Vec<&DutyRecord> = records.into_iter().collect();
        records.chunks(Self::RECORDS_AT_ONCE).try_for_each(|records| self.commit(records))
    }

    fn commit(&self, records: &[&DutyRecord]) -> Result<(), LogError> {
        let mut rows = BTreeMap::new();
        for record in records {
            rows.insert(key(record), (*record, serde_json::to_vec(record).map_err(LogError::Encode)?));
        }
        for record in records.iter().filter(|record| record.outcome == Outcome::Submitted) {
            self.present.fetch_max(record.slot.get(), Ordering::Relaxed);
        }
        let (_writing, mut batch) = (self.writing(), Batch::new());
        let mut ended = Vec::new();
        for (key, (record, value)) in rows {
            let before = self.journal.get(JournalTable::Duties, &key)?;
            // If one record changes, all of the committee's slot is passed in again.
            if before.as_ref() == Some(&value) {
                continue;
            }
            let is_told = self.listener.is_some() && record.outcome != Outcome::Running;
            if is_told && before.as_ref().is_none_or(|before| decode_if_running(before).is_some()) {
                ended.push((record, before.is_none()));
            }
            batch.put(JournalTable::Duties, key, value);
        }
        match &self.committer {
            Some(committer) => committer.commit(batch, records)?,
            None => drop(self.journal.commit(batch)?),
        }
        self.notify_listener(ended);
        Ok(())
    }

    /// Notifies the listener. A record flagged as new to the table is skipped if it is already in the
    /// archive.
    fn notify_listener(&self, ended: Vec<(&DutyRecord, bool)>) {
        let Some(listener) = &self.listener else { return };
        let mut archived: BTreeMap<Slot, BTreeSet<Vec<u8>>> = BTreeMap::new();
        for (record, is_new) in ended {
            let keys = || {
                let rows = self.journal.archive().rows(record.slot.get()).unwrap_or_default();
                rows.into_iter().map(|(key, _)| key).collect()
            };
            if !(is_new && archived.entry(record.slot).or_insert_with(keys).contains(&key(record))) {
                listener(record);
            }
        }
    }

    fn writing(&self) -> MutexGuard<'_, ()> {
        self.writing.lock()
    }

    /// The duties of one slot.
    ///
    /// # Errors
    /// [`LogError`].
    pub fn of_slot(&self, slot: Slot) -> Result<Vec<DutyRecord>, LogError> {
        self.select(slot, &Selection::default())
    }

    /// The selected duties of one slot. The others are skipped undecoded.
    ///
    /// # Errors
    /// [`LogError`].
    pub fn select(&self, slot: Slot, selection: &Selection) -> Result<Vec<DutyRecord>, LogError> {
        let is_wanted = |key: &[u8], value: &[u8]| {
            role_and_index(key).is_none_or(|(role, index)| selection.may_admit(role, index, value))
        };
        // Table first: a row is archived before it is deleted from there.
        let mut newer = Vec::new();
        self.journal.visit::<StoreError>(JournalTable::Duties, &slot.get().to_be_bytes(), |key, value| {
            newer.extend(is_wanted(key, value).then(|| (key.to_vec(), value.to_vec())));
            Ok(())
        })?;
        let older = self.journal.archive().rows_where(slot.get(), is_wanted)?;
        let rows: BTreeMap<_, _> = older.into_iter().chain(newer).collect();
        let decode = |value: Vec<u8>| {
            serde_json::from_slice(&value).map_err(|source| LogError::Decode { slot, source })
        };
        let mut records = rows.into_values().map(decode).collect::<Result<Vec<DutyRecord>, _>>()?;
        records.retain(|record| selection.admits(record));
        if !records.is_empty() && Some(slot) <= self.retired_until()? {
            records.iter_mut().for_each(|record| record.retired_contract = true);
        }
        Ok(records)
    }

    /// Notes that the duties so far were done under a contract that is now retired, and returns their last
    /// slot. No record is rewritten: [`DutyRecord::retired_contract`] is set when it is read.
    ///
    /// # Errors
    /// [`LogError`].
    pub fn retire_contract(&self) -> Result<Option<Slot>, LogError> {
        let Some(last) = self.newest()? else { return Ok(None) };
        let mut batch = Batch::new();
        batch.put(JournalTable::States, RETIRED_UNTIL, serde_json::to_vec(&last).map_err(LogError::Encode)?);
        self.journal.commit(batch)?;
        Ok(Some(last))
    }

    fn retired_until(&self) -> Result<Option<Slot>, LogError> {
        let row = self.journal.get(JournalTable::States, RETIRED_UNTIL)?;
        Ok(row.and_then(|row| serde_json::from_slice(&row).ok()))
    }

    /// The newest slot with a record. Proposer preferences are recorded under future slots, so they count
    /// only if there is nothing else.
    ///
    /// # Errors
    /// [`LogError`].
    pub fn newest(&self) -> Result<Option<Slot>, LogError> {
        let rank = |key: &[u8]| {
            let is_past = key.get(ROLE_AT) != Some(&DutyRole::ProposerPreferences.number());
            slot_of(key).map(|slot| (is_past, slot))
        };
        let mut newest = None;
        self.journal.visit::<LogError>(JournalTable::Duties, &[], |key, _| {
            newest = newest.max(rank(key));
            Ok(())
        })?;
        let archive = self.journal.archive();
        let files = archive.files()?.into_keys();
        for slot in files.flat_map(|first| first..first.saturating_add(Archive::SLOTS)).rev() {
            if newest >= Some((true, Slot(slot))) {
                break;
            }
            newest = archive.rows(slot)?.iter().map(|(key, _)| rank(key)).fold(newest, Ord::max);
        }
        Ok(newest.map(|(_, slot)| slot))
    }

    /// Ends the duties that an earlier run left open, by passing each record to `end`. Returns how many.
    ///
    /// # Errors
    /// [`LogError`].
    pub fn close_open(&self, end: impl Fn(&mut DutyRecord)) -> Result<usize, LogError> {
        let (mut left, mut searched) = (Vec::new(), 0_usize);
        self.journal.visit_back(JournalTable::Duties, |value| {
            left.extend(decode_if_running(value));
            searched = searched.saturating_add(value.len());
            searched < SEARCHED_BYTES
        })?;
        left.reverse();
        left.iter_mut().for_each(end);
        self.write(&left)?;
        Ok(left.len())
    }
}

/// Decodes a record if its duty is still running. An undecodable record counts as not running.
fn decode_if_running(value: &[u8]) -> Option<DutyRecord> {
    let text = str::from_utf8(value).ok().filter(|text| text.contains(Outcome::Running.name()))?;
    serde_json::from_str::<DutyRecord>(text).ok().filter(|record| record.outcome == Outcome::Running)
}

/// Offset of the role byte in a [`key`].
const ROLE_AT: usize = size_of::<u64>();

/// Table key: slot, role, validator index; big-endian, so that rows sort by slot.
fn key(record: &DutyRecord) -> Vec<u8> {
    let mut key = record.slot.get().to_be_bytes().to_vec();
    key.push(record.role.number());
    key.extend(record.validator_index.get().to_be_bytes());
    key
}

fn role_and_index(key: &[u8]) -> Option<(u8, ValidatorIndex)> {
    let (role, index) = key.get(ROLE_AT..)?.split_first()?;
    Some((*role, ValidatorIndex(u64::from_be_bytes(index.try_into().ok()?))))
}

fn slot_of(key: &[u8]) -> Option<Slot> {
    key.first_chunk().map(|slot| Slot(u64::from_be_bytes(*slot)))
}

#[cfg(test)]
mod tests;
