//! Writes ledger records to the on-disk journal in the background, so that no duty waits for it.
//!
//! A committee's duties end in quick succession, so changes are collected and written at fixed times in the
//! slot ([`Timetable::journal_writes_at`]), however many committees there are. A backlog is written in
//! batches, so that its size does not decide the node's memory.
//!
//! After a storage error the records are retried with the next write, because the next start would flag a
//! record that is still stored as running as failed. Records whose write fails because of a bug are dropped
//! and counted, so that they do not block the others.
//!
//! **Bound**: [`MAX_QUEUED_WRITES`] pairs of slot and committee; further writes are dropped and counted. The
//! next write of the same duty catches up. If it was the last one, the record is lost, which the journal
//! allows.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use journal::{DutyLog, DutyRecord, LogError};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use types::rules::Timetable;
use types::{CommitteeId, Slot};

use crate::ledger::Ledger;

/// Maximum number of (slot, committee) pairs whose duty records wait to be written to the journal.
const MAX_QUEUED_WRITES: usize = 4096;
/// Maximum number of (slot, committee) pairs whose duty records are written in one database commit.
const MAX_WRITES_PER_COMMIT: usize = 1024;
/// How long to batch journal writes if there is no slot clock to schedule them by.
const DEFAULT_DELAY: Duration = Duration::from_secs(1);
/// How long to batch journal writes while the host is short of CPU time. Most duty records are then written
/// once instead of after each step of the duty.
const THROTTLED_DELAY: Duration = Duration::from_secs(12);

/// The storage that duty records are written to.
pub(crate) trait RecordStorage: Clone + Send + Sync + 'static {
    /// Writes records, replacing older ones of the same duties. On failure, some may be written.
    fn write(&self, records: &[DutyRecord]) -> Result<(), LogError>;
}

impl RecordStorage for DutyLog {
    /// Writes duty records to the on-disk journal, replacing older ones of the same duties.
    fn write(&self, records: &[DutyRecord]) -> Result<(), LogError> {
        Self::write(self, records)
    }
}

/// A message that wakes the journal writer task. `Some` also requests an immediate flush, and holds the
/// channel on which the task reports that the flush is done.
type Wakeup = Option<oneshot::Sender<()>>;

/// The (slot, committee) pairs whose duty records are waiting to be written to the journal.
#[derive(Default)]
struct PendingWrites {
    keys: Mutex<BTreeSet<(Slot, CommitteeId)>>,
    dropped_writes: AtomicU64,
    is_throttled: AtomicBool,
}

impl PendingWrites {
    /// Queues the duty records of a (slot, committee) pair for the journal. If the queue is full, the write
    /// is dropped and counted.
    fn add(&self, key: (Slot, CommitteeId)) {
        let mut keys = self.keys.lock();
        if keys.len() < MAX_QUEUED_WRITES || keys.contains(&key) {
            keys.insert(key);
        } else {
            self.add_dropped_writes(1);
        }
    }

    fn add_dropped_writes(&self, count: usize) {
        self.dropped_writes.fetch_add(u64::try_from(count).unwrap_or(u64::MAX), Ordering::Relaxed);
    }

    /// Removes and returns all (slot, committee) pairs whose duty records wait to be written to the journal.
    fn take_all(&self) -> Vec<(Slot, CommitteeId)> {
        std::mem::take(&mut *self.keys.lock()).into_iter().collect()
    }
}

/// A handle to the task that writes duty records to the journal.
#[derive(Clone)]
pub(crate) struct JournalWriter {
    waiting: Arc<PendingWrites>,
    wake: mpsc::Sender<Wakeup>,
}

impl JournalWriter {
    /// Starts the task that writes duty records to the journal. When the last handle is dropped, the task
    /// writes the pending records and ends.
    pub(crate) fn start(ledger: Arc<Ledger>, log: impl RecordStorage) -> Self {
        let (wake, mut wakeups) = mpsc::channel::<Wakeup>(1);
        let waiting = Arc::new(PendingWrites::default());
        let collected = Arc::clone(&waiting);
        tokio::spawn(async move {
            while let Some(mut asked) = wakeups.recv().await {
                if asked.is_none() {
                    let is_throttled = collected.is_throttled.load(Ordering::Relaxed);
                    let delay = if is_throttled { THROTTLED_DELAY } else { time_to_next_write(&ledger) };
                    asked = wait_for_flush_request(&mut wakeups, delay).await;
                }
                if !write_pending(&ledger, &log, &collected).await {
                    return;
                }
                if let Some(done) = asked {
                    // The caller of `flush` may have stopped waiting.
                    let _ = done.send(());
                }
            }
            write_pending(&ledger, &log, &collected).await;
        });
        Self { waiting, wake }
    }

    /// Queues a committee's duty records of `slot` to be written to the journal.
    pub(crate) fn queue_write(&self, slot: Slot, committee: CommitteeId) {
        self.waiting.add((slot, committee));
        // If the channel is full, the writer task already has a wake-up pending and will write these records
        // too.
        let _ = self.wake.try_send(None);
    }

    /// Waits until all queued records have been written, or their write has failed.
    pub(crate) async fn flush(&self) {
        let (done, written) = oneshot::channel();
        if self.wake.send(Some(done)).await.is_ok() {
            let _ = written.await;
        }
    }

    /// Turns throttling on or off. While throttled, the journal is written less often, to leave CPU time for
    /// duties.
    pub(crate) fn set_throttled(&self, is_throttled: bool) {
        self.waiting.is_throttled.store(is_throttled, Ordering::Relaxed);
    }

    /// Returns the number of journal writes that were dropped, either because the queue was full or because
    /// the write failed with an encoding error or a panic.
    pub(crate) fn dropped_writes(&self) -> u64 {
        self.waiting.dropped_writes.load(Ordering::Relaxed)
    }
}

/// Returns the time until the next scheduled journal write.
fn time_to_next_write(ledger: &Ledger) -> Duration {
    let Some(clock) = &ledger.clock else { return DEFAULT_DELAY };
    time_until_write(clock.time_into(clock.slot()), clock.times())
}

/// Returns the time until the next scheduled journal write, when `into_slot` of the slot has passed.
fn time_until_write(into_slot: Duration, times: Timetable) -> Duration {
    let writes = times.journal_writes_at();
    let mut of_two_slots = writes.into_iter().chain(writes.map(|time| time.saturating_add(times.slot())));
    of_two_slots.find(|time| *time > into_slot).unwrap_or_default().saturating_sub(into_slot)
}

/// Waits up to `timeout` for a request to flush the journal. Returns the request, or `None` if none came.
async fn wait_for_flush_request(wakeups: &mut mpsc::Receiver<Wakeup>, timeout: Duration) -> Wakeup {
    let end = Instant::now() + timeout;
    loop {
        match timeout_at(end, wakeups.recv()).await {
            Ok(Some(None)) => {}
            Ok(Some(waiting)) => return waiting,
            Ok(None) | Err(_) => return None,
        }
    }
}

/// Writes the duty records of all queued (slot, committee) pairs to the journal. Returns `false` if the node
/// is shutting down.
async fn write_pending(ledger: &Ledger, log: &impl RecordStorage, waiting: &PendingWrites) -> bool {
    let keys = waiting.take_all();
    let mut unwritten = keys.as_slice();
    while !unwritten.is_empty() {
        let (records, pairs) = next_batch(ledger, unwritten);
        let (batch, later) = unwritten.split_at(pairs);
        let log = log.clone();
        match tokio::task::spawn_blocking(move || log.write(&records)).await {
            Ok(Ok(())) => {}
            Ok(Err(error @ LogError::Store(_))) => {
                // Log at debug level only, because the journal itself logs when its storage fails and
                // recovers.
                tracing::debug!(%error, "the journal could not be written; trying again with the next duty");
                unwritten.iter().for_each(|key| waiting.add(*key));
                return true;
            }
            Ok(Err(error @ (LogError::Encode(_) | LogError::Decode { .. }))) => {
                tracing::error!(%error, "duties are missing from the journal: this is a bug, please report it with the log");
                waiting.add_dropped_writes(batch.len());
            }
            Err(error) if error.is_panic() => {
                tracing::error!(%error, "duties are missing from the journal: this is a bug, please report it with the log");
                waiting.add_dropped_writes(batch.len());
            }
            Err(_) => return false,
        }
        unwritten = later;
    }
    true
}

/// Returns the records of as many of the first (slot, committee) pairs as fit one commit, and the number of
/// these pairs. The first pair is always taken: the journal splits it if it is too large.
fn next_batch(ledger: &Ledger, keys: &[(Slot, CommitteeId)]) -> (Vec<DutyRecord>, usize) {
    let mut records = Vec::new();
    let mut pairs = 0_usize;
    for (slot, committee) in keys.iter().take(MAX_WRITES_PER_COMMIT) {
        let more = ledger.records_to_persist(*slot, *committee);
        if pairs > 0 && records.len().saturating_add(more.len()) > DutyLog::RECORDS_AT_ONCE {
            break;
        }
        records.extend(more);
        pairs = pairs.saturating_add(1);
    }
    (records, pairs)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use types::{BeaconRole, Epoch};

    use crate::ledger::tests::duty;

    const COMMITTEE: CommitteeId = CommitteeId([3; 32]);

    /// The journal of a disk that fails at the first write, in this way.
    #[derive(Clone)]
    struct Faulty {
        log: DutyLog,
        fails: fn() -> LogError,
        writes: Arc<AtomicU64>,
    }

    impl RecordStorage for Faulty {
        fn write(&self, records: &[DutyRecord]) -> Result<(), LogError> {
            if self.writes.fetch_add(1, Ordering::Relaxed) == 0 {
                return Err((self.fails)());
            }
            self.log.write(records)
        }
    }

    fn schedule(ledger: &Ledger, slot: u64) {
        ledger.schedule(Epoch(0), COMMITTEE, &[duty(slot, 7, BeaconRole::Attester)]);
    }

    /// Two batches are to be written, and the first write fails. Returns how many records are there after
    /// each of two flushes, and how many committees' slots were left out.
    async fn after_a_failure(fails: fn() -> LogError) -> (usize, usize, u64) {
        let folder = tempfile::tempdir().unwrap();
        let (ledger, log) = (Arc::new(Ledger::default()), DutyLog::open(folder.path()).unwrap());
        let faulty = Faulty { log: log.clone(), fails, writes: Arc::default() };
        let journal = JournalWriter::start(Arc::clone(&ledger), faulty);
        for slot in 1..=100 {
            schedule(&ledger, slot);
            journal.waiting.add((Slot(slot), COMMITTEE));
            // Sixteen committees a slot, so that a batch is 64 slots.
            (4..19).for_each(|other| journal.waiting.add((Slot(slot), CommitteeId([other; 32]))));
        }
        let written = || (1..=100).filter(|slot| log.of_slot(Slot(*slot)).unwrap().len() == 1).count();
        journal.flush().await;
        let first = written();
        journal.flush().await;
        (first, written(), journal.dropped_writes())
    }

    #[tokio::test]
    async fn what_the_journal_does_not_take_is_written_the_next_time() {
        let failed = || DutyLog::open_existing(Path::new("no folder of this name")).err().unwrap();
        assert_eq!(after_a_failure(failed).await, (0, 100, 0));
    }

    #[tokio::test]
    async fn a_defect_costs_the_records_it_is_in_and_no_others() {
        assert_eq!(after_a_failure(|| panic!("a defect")).await, (36, 36, 1024));
        let not_readable = || LogError::Encode(serde::ser::Error::custom("a defect"));
        assert_eq!(after_a_failure(not_readable).await, (36, 36, 1024));
    }

    #[tokio::test]
    async fn who_waits_for_the_books_finds_them_written() {
        let folder = tempfile::tempdir().unwrap();
        let (ledger, log) = (Arc::new(Ledger::default()), DutyLog::open(folder.path()).unwrap());
        let journal = JournalWriter::start(Arc::clone(&ledger), log.clone());
        for slot in 1..=200 {
            schedule(&ledger, slot);
            journal.queue_write(Slot(slot), COMMITTEE);
        }
        journal.flush().await;
        assert!((1..=200).all(|slot| log.of_slot(Slot(slot)).unwrap().len() == 1));
        assert!(ledger.unwritten_slots(Slot(200)).is_empty());
        assert_eq!(journal.dropped_writes(), 0);
    }

    /// Notes the number of records in each write.
    #[derive(Clone, Default)]
    struct Counting(Arc<Mutex<Vec<usize>>>);

    impl RecordStorage for Counting {
        fn write(&self, records: &[DutyRecord]) -> Result<(), LogError> {
            self.0.lock().push(records.len());
            Ok(())
        }
    }

    #[tokio::test]
    async fn a_backlog_is_copied_a_commit_at_a_time() {
        let ledger = Arc::new(Ledger::default());
        let writes = Counting::default();
        let journal = JournalWriter::start(Arc::clone(&ledger), writes.clone());
        for (slot, validators) in (1..).zip([200, 200, 200, 600, 1]) {
            let duties: Vec<_> =
                (0..validators).map(|index| duty(slot, index, BeaconRole::Attester)).collect();
            ledger.schedule(Epoch(0), COMMITTEE, &duties);
            journal.waiting.add((Slot(slot), COMMITTEE));
        }
        journal.flush().await;
        assert_eq!(*writes.0.lock(), [400, 200, 600, 1]);
    }

    #[test]
    fn whenever_records_change_they_are_written_at_three_times_of_a_slot() {
        let timetable = Timetable::new(Duration::from_secs(12));
        let changes = (0..12_000).map(Duration::from_millis);
        let times =
            changes.map(|changed| (changed + time_until_write(changed, timetable)).as_millis() % 12_000);
        assert_eq!(times.collect::<BTreeSet<_>>(), BTreeSet::from([1_000, 5_000, 9_000]));
    }

    #[test]
    fn the_same_is_written_once_and_what_is_too_much_is_counted() {
        let waiting = PendingWrites::default();
        for _ in 0..3 {
            waiting.add((Slot(1), COMMITTEE));
        }
        assert_eq!(waiting.take_all(), [(Slot(1), COMMITTEE)]);
        for slot in 0..4_100 {
            waiting.add((Slot(slot), COMMITTEE));
        }
        waiting.add((Slot(0), COMMITTEE));
        assert_eq!(waiting.dropped_writes.load(Ordering::Relaxed), 4);
        assert_eq!(waiting.take_all().len(), MAX_QUEUED_WRITES);
    }
}
