//! Duties and events: from the running node, or else from a copy of its journal.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use api_client::Method;
use common::words::plural;
use events::{EventLog, Page, Start};
use journal::{DutyLog, DutyRecord, Selection};
use store::{Archive, DatabaseFile, JournalDb, StoreError};
use types::Slot;

use super::contents::{Contents, Part, json_lines};
use super::{ReportSource, disks, run_with_timeout};
use crate::exit::usage;
use crate::ledger::digest::{Digest, DigestBuilder, Listing};
use crate::ledger::progress::LateProgress;
use crate::ledger::source::Source;

const DEFAULT_SLOTS: u64 = 256;
const MAX_SLOTS: u64 = 8_192;
/// Max bytes of duty records; the oldest slots are left out.
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// Slots per request to a running node: few, to spare its duties.
const SLOTS_AT_ONCE: u64 = 16;
/// The duties in the summary.
const LISTING: Listing = Listing { failed: false, warned: false, limit: 40 };
const EVENTS: u64 = 5_000;
const EVENTS_AT_ONCE: usize = 1_000;

/// The requested slot range.
#[derive(Clone, Copy)]
pub(super) struct Slots {
    from: Option<u64>,
    to: Option<u64>,
}

impl Slots {
    pub(super) fn new(from: Option<u64>, to: Option<u64>) -> Result<Self> {
        match from.zip(to) {
            Some((from, to)) if from > to => {
                Err(usage(format!("--from-slot {from} is after the last slot, {to}")))
            }
            Some((from, to)) if to.saturating_sub(from) >= MAX_SLOTS => {
                Err(usage(format!("slot range {from} to {to} exceeds {MAX_SLOTS} slots: split the range")))
            }
            _ => Ok(Self { from, to }),
        }
    }

    /// The first and last slot.
    fn bounds(self, newest: Option<u64>) -> Result<(u64, u64)> {
        let farthest = self.from.map_or(u64::MAX, |from| from.saturating_add(MAX_SLOTS - 1));
        let to = self.to.or(newest).context("no slot with duties is known")?.min(farthest);
        let from = self.from.unwrap_or(to.saturating_sub(DEFAULT_SLOTS - 1));
        anyhow::ensure!(from <= to, "--from-slot {from} is after the latest slot, {to}");
        Ok((from, to))
    }
}

struct Duties {
    /// The records as JSON Lines, which take less room than the records themselves.
    lines: String,
    count: usize,
    digest: Digest,
    notes: Vec<String>,
}

pub(super) async fn collect(subject: &ReportSource, slots: Slots, contents: &mut Contents) {
    let (mut duties, mut events) = (None, None);
    if let Ok((node, status)) = &subject.node {
        // Until a beacon node has answered, a node may not know the slot.
        let newest = Some(status.slot).filter(|slot| *slot > 0);
        duties = Some(read_duties(subject, node, slots, newest).await);
        let page = async |start: Start| {
            let query = [("after", start.to_string()), ("limit", EVENTS_AT_ONCE.to_string())];
            node.send(Method::GET, "/v1/events", |request| request.query(&query)).await
        };
        events = Some(read_events(page).await);
    }
    let (duties, events) = match (duties, events) {
        (Some(duties), Some(events)) if subject.data_dir.is_none() || (duties.is_ok() && events.is_ok()) => {
            (duties, events)
        }
        (duties, events) => {
            let copied = Box::pin(read_journal(subject, slots)).await;
            let (in_copy, events_in_copy) =
                copied.unwrap_or_else(|error| (Err(flatten_error(&error)), Err(error)));
            (
                duties.and_then(Result::ok).map_or(in_copy, Ok),
                events.and_then(Result::ok).map_or(events_in_copy, Ok),
            )
        }
    };
    match duties {
        Ok(Duties { lines, count, digest, notes }) => {
            let Digest { from_slot, to_slot, source, .. } = &digest;
            let holds =
                format!("slots {from_slot} to {to_slot} from {source}: {}", plural(count, "duty record"));
            contents.add("duties.jsonl", Ok(Part::of_lines(holds, lines).with_notes(notes)));
            contents.add("duties.txt", Ok(Part::text("their summary", &digest)));
        }
        Err(error) => {
            contents.add_missing(&["duties.jsonl", "duties.txt"], &flatten_error(&error).to_string());
        }
    }
    contents.add("events.jsonl", events);
}

/// Flattens an error to one line, so that it can be reused.
fn flatten_error(error: &anyhow::Error) -> anyhow::Error {
    anyhow::anyhow!(crate::output::distinct_causes(error).join(": "))
}

/// Reads a copy of the journal: opening the original writes to it and blocks a node.
async fn read_journal(subject: &ReportSource, slots: Slots) -> Result<(Result<Duties>, Result<Part>)> {
    let (data_dir, timeout) = (subject.data_dir()?, subject.database_timeout());
    let bytes = disks::size(&data_dir.join(DatabaseFile::Journal.name()), Some("duties"));
    let scratch = subject.disks.scratch(bytes)?;
    let (whole, archive) = (scratch.path().join("whole"), scratch.path().join("archive"));
    match open_copy(JournalDb::open_view, data_dir, &whole, timeout).await {
        Ok(db) => {
            let duties = read_copy(subject, db, slots).await;
            let events = async {
                let log = EventLog::open_existing(&whole)?;
                read_events(async |start| Ok(log.read(start, &events::Filter::default(), EVENTS_AT_ONCE)?))
                    .await
            };
            Ok((duties, events.await))
        }
        Err(error) => {
            let older = async {
                let db = open_copy(JournalDb::open_archive_view, data_dir, &archive, timeout).await?;
                read_copy(subject, db, slots).await
            };
            let Some(mut duties) = older.await.ok().filter(|duties| duties.count > 0) else {
                return Err(error);
            };
            duties.notes.push(format!("the newest duties are missing: {}", flatten_error(&error)));
            Ok((Ok(duties), Err(error)))
        }
    }
}

async fn open_copy(
    open: fn(&Path, &Path) -> Result<JournalDb, StoreError>,
    from: &Path,
    to: &Path,
    timeout: Duration,
) -> Result<JournalDb> {
    let (from, to) = (from.to_owned(), to.to_owned());
    std::fs::create_dir(&to)?;
    run_with_timeout(timeout, "copying the journal", move || Ok(open(&from, &to)?)).await
}

async fn read_copy(subject: &ReportSource, db: JournalDb, slots: Slots) -> Result<Duties> {
    let (archive, log) = (db.archive(), DutyLog::new(Arc::new(db)));
    // The search for the newest record may meet a damaged file.
    let end_of_archive =
        || Some(archive.files().ok()?.last_key_value()?.0.saturating_add(Archive::SLOTS - 1));
    let newest = log.newest().map_or_else(|_| end_of_archive(), |newest| newest.map(Slot::get));
    read_duties(subject, &Source::Journal { log, folder: subject.data_dir()?.to_owned() }, slots, newest)
        .await
}

/// Reads duty records newest first, so that limits drop the oldest.
async fn read_duties(
    subject: &ReportSource,
    source: &Source,
    slots: Slots,
    newest: Option<u64>,
) -> Result<Duties> {
    let ((from, to), began) = (slots.bounds(newest)?, Instant::now());
    let (name, step) = match source {
        Source::Node { .. } => ("the running node", SLOTS_AT_ONCE),
        // Single slots, so damage loses the least.
        Source::Journal { .. } => ("the journal", 1),
    };
    let (mut pieces, mut bytes, mut notes, mut failures) = (Vec::new(), 0_usize, Vec::new(), Vec::new());
    let (mut first, mut next) = (to, Some(to));
    let mut digest = DigestBuilder::new(LISTING);
    let mut count = 0_usize;
    let mut progress = LateProgress::new(subject.out, "slots read", to - from + 1);
    while let Some(last) = next.filter(|last| *last >= from) {
        if bytes >= MAX_BYTES || began.elapsed() > subject.database_timeout() {
            let limit = if bytes >= MAX_BYTES { "size" } else { "time" };
            notes.push(format!(
                "slots {from} to {last} are left out at the {limit} limit: run again with --to-slot {last}"
            ));
            break;
        }
        first = last.saturating_sub(step - 1).max(from);
        next = first.checked_sub(1);
        progress.reach(to - last);
        match read_slots(source, first, last).await {
            Ok(records) => {
                let lines = json_lines(&records)?;
                bytes = bytes.saturating_add(lines.len());
                count = count.saturating_add(records.len());
                pieces.push(lines);
                records.into_iter().for_each(|record| digest.add(record));
            }
            Err(error) if pieces.is_empty() && step > 1 => return Err(error),
            Err(error) => failures.push((last.saturating_sub(first).saturating_add(1), error)),
        }
    }
    if let Some((_, error)) = failures.first() {
        let count: u64 = failures.iter().map(|(count, _)| count).sum();
        let why = format!("{} cannot be read: {}", plural(count, "slot"), flatten_error(error));
        if pieces.is_empty() {
            bail!(why);
        }
        notes.push(why);
    }
    let digest = digest.finish((Slot(first), Slot(to)), name.to_owned());
    Ok(Duties { lines: pieces.into_iter().rev().collect(), count, digest, notes })
}

async fn read_slots(source: &Source, first: u64, last: u64) -> Result<Vec<DutyRecord>> {
    let mut records = Vec::new();
    source.visit((Slot(first), Slot(last)), &Selection::default(), |page, _| records.extend(page)).await?;
    Ok(records)
}

async fn read_events(page: impl AsyncFn(Start) -> Result<Page>) -> Result<Part> {
    let (mut events, mut start) = (Vec::new(), Start::Last(EVENTS));
    // One extra page, for events written meanwhile.
    for _ in 0..=EVENTS / u64::try_from(EVENTS_AT_ONCE)? {
        let Page { events: more_events, next, more } = page(start).await?;
        events.extend(more_events);
        start = Start::After(next);
        if !more {
            break;
        }
    }
    Part::lines(format!("the latest {}", plural(events.len(), "event")), &events)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_is_bounded_whichever_ends_are_given() {
        let ends = |from, to, newest| Slots::new(from, to).and_then(|slots| slots.bounds(newest)).ok();
        assert_eq!(ends(None, None, Some(1_000)), Some((745, 1_000)));
        assert_eq!(ends(None, Some(7), None), Some((0, 7)));
        assert_eq!(ends(Some(10), None, Some(1_000_000)), Some((10, 8_201)));
        assert_eq!(ends(Some(u64::MAX), Some(u64::MAX), None), Some((u64::MAX, u64::MAX)));
        for (from, to, newest) in
            [(Some(0), Some(8_192), None), (Some(8), Some(7), None), (Some(8), None, Some(7))]
        {
            assert_eq!(ends(from, to, newest), None);
        }
    }
}
