//! **Bound**: [`MAX_LETTERS`] per subscriber; the oldest is evicted and counts as left out.

use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use store::JournalTable;

use super::{Deliveries, Progress, set_aside};
use crate::event::Stored;
use crate::{Event, EventLog, EventsError};

const MAX_LETTERS: u64 = 1_000;

/// An event that a subscriber refused.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DeadLetter {
    /// The subscriber that refused the event.
    pub subscriber: String,
    /// The last response.
    pub reason: String,
    /// When the event was refused.
    #[schemars(extend("format" = "date-time"))]
    pub refused_at: String,
    /// Whether the event is queued for redelivery.
    pub queued: bool,
    /// The event.
    pub event: Event,
}

impl DeadLetter {
    fn key(&self) -> Vec<u8> {
        [self.subscriber.as_bytes(), b"/", &self.event.cursor.sequence.to_be_bytes()].concat()
    }

    /// A subscriber's letters, oldest first.
    pub(super) fn all(log: &EventLog, subscriber: &str) -> Result<Vec<Self>, EventsError> {
        let rows = log.rows(JournalTable::Letters, &format!("{subscriber}/"))?;
        Ok(rows.into_iter().map(|(_, letter)| letter).collect())
    }

    /// Whether the event was since reverted or restored, so that resending would give the subscriber stale
    /// state.
    pub(super) fn is_outdated(&self, log: &EventLog) -> Result<bool, EventsError> {
        let Event { id, kind, data, .. } = &self.event;
        let subject = data["id"].as_str().unwrap_or(id);
        let Some(sequence) = log.get::<u64>(JournalTable::Ids, subject.as_bytes())? else { return Ok(false) };
        let stored = log.get::<Stored>(JournalTable::Events, &sequence.to_be_bytes())?;
        Ok(stored.is_some_and(|stored| stored.is_void != (kind == "event.reverted")))
    }

    /// Stores the letter and the subscriber's progress in one commit. Returns the updated progress.
    pub(super) fn store(&self, log: &EventLog, mut progress: Progress) -> Result<Progress, EventsError> {
        log.transact(|transaction| {
            let is_new = transaction.get::<IgnoredAny>(JournalTable::Letters, &self.key())?.is_none();
            if is_new && progress.dead_letters < MAX_LETTERS {
                progress.dead_letters = progress.dead_letters.saturating_add(1);
            } else if is_new && let Some(oldest) = Self::all(log, &self.subscriber)?.first() {
                transaction.remove(JournalTable::Letters, &oldest.key());
                progress.left_out = progress.left_out.saturating_add(1);
            }
            transaction.put(JournalTable::Letters, &self.key(), self)?;
            let sequence = self.event.cursor.sequence;
            transaction.remove(JournalTable::Cursors, &set_aside::key(&self.subscriber, sequence));
            transaction.put(JournalTable::Cursors, self.subscriber.as_bytes(), &progress)?;
            Ok(progress)
        })
    }

    /// Deletes the letter.
    pub(super) fn remove(&self, log: &EventLog, mut progress: Progress) -> Result<Progress, EventsError> {
        log.transact(|transaction| {
            progress.dead_letters = progress.dead_letters.saturating_sub(1);
            transaction.remove(JournalTable::Letters, &self.key());
            transaction.put(JournalTable::Cursors, self.subscriber.as_bytes(), &progress)?;
            Ok(progress)
        })
    }
}

impl Deliveries {
    /// Lists one or all subscribers' dead letters. Blocking.
    ///
    /// # Errors
    /// [`EventsError::UnknownSubscriber`], or the journal failed.
    pub fn dead_letters(&self, subscriber: Option<&str>) -> Result<Vec<DeadLetter>, EventsError> {
        let mut letters = Vec::new();
        for subscription in self.select_subscriptions(subscriber)? {
            letters.extend(DeadLetter::all(&self.log, &subscription.name)?);
        }
        Ok(letters)
    }

    /// Queues dead letters for resending, all or those of event `id`; returns how many. Blocking.
    ///
    /// # Errors
    /// As [`Deliveries::dead_letters`].
    pub fn resend(&self, subscriber: Option<&str>, id: Option<&str>) -> Result<usize, EventsError> {
        let count = self.log.transact(|transaction| {
            let mut letters = self.dead_letters(subscriber)?;
            letters.retain(|letter| id.is_none_or(|id| id == letter.event.id));
            for letter in &mut letters {
                letter.queued = true;
                transaction.put(JournalTable::Letters, &letter.key(), letter)?;
                transaction.checkpoint()?;
            }
            Ok(letters.len())
        })?;
        self.select_subscriptions(subscriber)?
            .iter()
            .for_each(|subscription| subscription.resend.notify_one());
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::Journal;

    #[test]
    fn at_the_bound_the_oldest_letter_leaves_and_is_counted() {
        let journal = Journal::new();
        journal.append(2);
        let mut progress = Progress { dead_letters: MAX_LETTERS - 1, ..Progress::default() };
        for event in journal.all() {
            let (reason, refused_at) = Default::default();
            let letter = DeadLetter { subscriber: "a".into(), reason, refused_at, queued: false, event };
            progress = letter.store(&journal.log, progress).unwrap();
            assert_eq!(DeadLetter::all(&journal.log, "a").unwrap(), [letter]);
        }
        assert_eq!((progress.dead_letters, progress.left_out), (MAX_LETTERS, 1));
    }
}
