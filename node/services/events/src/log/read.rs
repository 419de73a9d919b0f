//! Reading, a page at a time.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use store::JournalTable;

use super::EventLog;
use crate::event::{Outline, Stored};
use crate::facts::{Fact, Gap};
use crate::{Cursor, Event, EventsError, Filter, Start};

/// Most events scanned by one read, however few pass the filter.
const SCANNED_AT_ONCE: u64 = 10_000;

/// Consecutive events that passed a filter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "EventPage")]
pub struct Page {
    /// Oldest first.
    pub events: Vec<Event>,
    /// Where to continue; it also moves past events that the filter left out.
    pub next: Cursor,
    /// Whether there is more to read right now.
    pub more: bool,
}

impl EventLog {
    /// Resolves `start` to a cursor. Blocking.
    ///
    /// # Errors
    /// [`EventsError::ForeignCursor`], or the journal cannot be read.
    pub fn locate(&self, start: Start) -> Result<Cursor, EventsError> {
        let head = self.head();
        match start {
            Start::Oldest => Ok(head.expired),
            Start::Now => Ok(head.newest),
            Start::Last(count) => {
                let sequence = head.newest.sequence.saturating_sub(count);
                Ok(self.stored(sequence)?.map_or(head.expired, |event| event.cursor(sequence)))
            }
            // Reading after an expired event skips nothing, so ignore its checksum.
            Start::After(cursor)
                if cursor.sequence <= head.newest.sequence
                    && self
                        .stored(cursor.sequence)?
                        .is_none_or(|event| event.cursor(cursor.sequence) == cursor) =>
            {
                Ok(cursor)
            }
            Start::After(cursor) => Err(EventsError::ForeignCursor(cursor)),
        }
    }

    /// Up to `limit` events. Blocks.
    ///
    /// # Errors
    /// As [`EventLog::locate`].
    pub fn read(&self, start: Start, filter: &Filter, limit: usize) -> Result<Page, EventsError> {
        let after = self.locate(start)?;
        let head = self.head();
        let mut page = Page { events: Vec::new(), next: after, more: false };
        if after.sequence < head.expired.sequence {
            let gap = self.gap(after, head.expired)?;
            page.events.push(gap.into_event(&self.0.source, head.expired, head.finalized));
            page.next = head.expired;
        }
        let last = head.newest.sequence.min(page.next.sequence.saturating_add(SCANNED_AT_ONCE));
        while page.next.sequence < last && page.events.len() < limit {
            let sequence = page.next.sequence.saturating_add(1);
            // It expired a moment ago: the next read reports the gap.
            let Some(row) = self.0.journal.get(JournalTable::Events, &sequence.to_be_bytes())? else {
                return Ok(Page { more: self.head() != head, ..page });
            };
            if filter.selects_types() {
                let outline: Outline<'_> = serde_json::from_slice(&row)?;
                if !filter.may_match(&outline.kind) {
                    page.next = outline.cursor(sequence);
                    continue;
                }
            }
            let event: Stored = serde_json::from_slice(&row)?;
            let is_taken = filter.matches(&event);
            if is_taken && filter.final_only && event.is_pending(head.finalized) {
                return Ok(page);
            }
            page.next = event.cursor(sequence);
            if is_taken && !(filter.final_only && event.is_void) {
                page.events.push(event.into_event(&self.0.source, page.next, head.finalized));
            }
        }
        Ok(Page { more: page.next.sequence < head.newest.sequence, ..page })
    }

    /// As [`EventLog::read`], but waits until the cursor moves. Safe to cancel.
    ///
    /// # Errors
    /// As [`EventLog::locate`].
    pub async fn follow(&self, after: Cursor, filter: &Filter, limit: usize) -> Result<Page, EventsError> {
        let mut head = self.0.head.subscribe();
        loop {
            let filter = filter.clone();
            let page = self.blocking(move |log| log.read(Start::After(after), &filter, limit)).await?;
            if page.next != after {
                return Ok(page);
            }
            head.changed().await.map_err(|_| EventsError::Stopping)?;
        }
    }

    fn stored(&self, sequence: u64) -> Result<Option<Stored>, EventsError> {
        self.get(JournalTable::Events, &sequence.to_be_bytes())
    }

    fn gap(&self, after: Cursor, expired: Cursor) -> Result<Stored, EventsError> {
        let gap = Fact::LogGap(Gap {
            left_out: Some(expired.sequence.saturating_sub(after.sequence)),
            because: "the events expired before they were read (events.keep_days, events.keep_mb)".to_owned(),
        });
        Ok(Stored::new(self.id(format_args!("{}:{after}:{expired}", gap.kind())), &gap)?)
    }
}
