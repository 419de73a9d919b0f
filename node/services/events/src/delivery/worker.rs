//! Delivers to one subscriber, one event at a time to keep the order. The cursor moves only past accepted
//! events, dead letters and events that are set aside.

use std::sync::Arc;
use std::time::Duration;

use common::Backoff;
use common::time::unix_seconds;
use futures::FutureExt as _;
use store::JournalTable;
use tokio::sync::watch;
use tokio::time::Instant;

use super::nats::Connection;
use super::set_aside::{self, Attempts, Owed, SetAside};
use super::{DeadLetter, Failure, Progress, State, Subscriber, Subscription, Target};
use crate::event::rfc3339;
use crate::{Event, EventLog, EventsError, Page, Start};

/// Events read per page.
const PAGE: usize = 100;
/// The cursor is stored after each page and at least this often. After a crash, later events are sent again.
const STORE_EVERY: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);
/// Attempts before an event is set aside, so that a passing fault does not change the order.
const TRIES_IN_LINE: u32 = 3;
/// The same without an answer, which mostly means an outage: four minutes with the default pause.
const UNANSWERED_IN_LINE: u32 = 10;
const TOO_MANY: &str = "too many events are set aside";

pub(super) struct Worker<'a> {
    log: &'a EventLog,
    subscription: &'a Subscription,
    subscriber: &'a Subscriber,
    /// Changes when `subscriber` is replaced or removed.
    successor: watch::Receiver<Option<Arc<Subscriber>>>,
    progress: Progress,
    connection: Option<Connection>,
    /// Failures in a row.
    failures: u32,
    /// Of the event after the cursor.
    attempts: Attempts,
    set_aside: SetAside,
    /// `set_aside` has been read from the journal.
    is_loaded: bool,
    /// Dead letters may be queued.
    has_queued: bool,
}

/// Why a step ended early.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error(transparent)]
    Target(#[from] Failure),
    #[error(transparent)]
    Log(#[from] EventsError),
}

impl Worker<'_> {
    /// Delivers until the subscriber is replaced or removed; stops only between events.
    pub(super) async fn serve(log: &EventLog, subscription: &Subscription) {
        let mut successor = subscription.subscriber.subscribe();
        let Some(subscriber) = successor.borrow_and_update().clone() else { return };
        let progress = subscription.state.lock().progress;
        let worker = Worker {
            log,
            subscription,
            subscriber: &subscriber,
            successor,
            progress,
            connection: None,
            failures: 0,
            attempts: Attempts::default(),
            set_aside: SetAside::default(),
            is_loaded: false,
            has_queued: true,
        };
        worker.run().await;
    }

    fn is_replaced(&self) -> bool {
        self.successor.has_changed().unwrap_or(true)
    }

    async fn replaced(&self) {
        // A clone, so that the change stays unseen for `is_replaced`.
        let _closed = self.successor.clone().changed().await;
    }

    async fn run(mut self) {
        while !self.is_replaced() {
            if let Err(error) = Box::pin(self.step()).await {
                self.set_status(Some(error.to_string()));
                self.connection = None;
                let mut pause = self.pause_after(self.failures);
                if let StepError::Target(failure) = error {
                    pause = pause.max(failure.asked_pause());
                }
                self.failures = self.failures.saturating_add(1);
                let _elapsed = tokio::time::timeout(pause, self.replaced()).await;
            }
        }
    }

    fn pause_after(&self, failures: u32) -> Duration {
        Backoff::new(self.subscriber.retry, LONGEST_PAUSE).after(failures).pause()
    }

    /// Tries one event that is set aside, and then the next page of the log: neither starves the other.
    async fn step(&mut self) -> Result<(), StepError> {
        let subscriber = self.subscriber;
        let resend = &self.subscription.resend;
        if !self.is_loaded {
            let name = subscriber.name.clone();
            self.set_aside = self.log.blocking(move |log| SetAside::load(log, &name)).await?;
            self.is_loaded = true;
        }
        if let (Target::Nats(nats), None) = (&subscriber.target, &self.connection) {
            self.connection =
                Some(Box::pin(nats.connect(self.log, &subscriber.name, &mut self.progress)).await?);
            if self.progress.cursor.sequence == self.log.status().written {
                self.set_status(None);
            }
        }
        self.has_queued |= resend.notified().now_or_never().is_some();
        if self.has_queued {
            self.resend().await?;
            self.has_queued = false;
        }
        if let Some(owed) = self.set_aside.next_due().filter(|owed| owed.due <= Instant::now()).cloned() {
            self.retry(owed).await?;
        }
        let Some(page) = self.next_page().await? else { return Ok(()) };
        let began = Instant::now();
        for event in page.events {
            if self.is_replaced() {
                return self.store().await;
            }
            self.deliver(event).await?;
            if began.elapsed() > STORE_EVERY {
                return self.store().await;
            }
        }
        self.progress.cursor = page.next;
        self.store().await
    }

    /// Whether one more event can be set aside.
    fn has_room(&self) -> bool {
        !self.set_aside.is_full() || self.set_aside.dispensable(self.progress.newest_accepted).is_some()
    }

    /// Waits for events after the cursor. `None` if there is something else to do first.
    async fn next_page(&mut self) -> Result<Option<Page>, EventsError> {
        let cursor = self.progress.cursor;
        let filter = &self.subscriber.filter;
        let due = self.set_aside.next_due().map(|owed| owed.due);
        tokio::select! {
            page = self.log.follow(cursor, filter, PAGE) => page.map(Some),
            () = tokio::time::sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                // `follow` may have had no time to read.
                let filter = filter.clone();
                self.log.blocking(move |log| log.read(Start::After(cursor), &filter, PAGE)).await.map(Some)
            }
            () = self.replaced() => Ok(None),
            () = self.subscription.resend.notified() => {
                self.has_queued = true;
                Ok(None)
            }
        }
    }

    /// Delivers the event after the cursor, and moves the cursor.
    async fn deliver(&mut self, event: Event) -> Result<(), StepError> {
        let subscriber = self.subscriber;
        let sequence = event.cursor.sequence;
        let is_for_another = event.kind == "log.test"
            && event.data["subscriber"].as_str().is_some_and(|name| name != subscriber.name);
        // After a stream has lost events, the cursor passes those that are set aside a second time.
        if is_for_another || self.set_aside.0.contains_key(&sequence) {
            return Ok(());
        }
        self.catch_up(sequence).await?;
        if self.set_aside.holds_back(&event) {
            if !self.has_room() {
                self.store().await?;
                return Err(Failure::Unavailable(TOO_MANY.to_owned()).into());
            }
            return self.put_aside(Owed::new(event, Attempts::default())).await;
        }
        let Err(failure) = self.send(&event).await else {
            self.progress = self.after(&event);
            self.attempts = Attempts::default();
            self.set_status(None);
            return Ok(());
        };
        if self.attempts.count(&failure, subscriber, false) {
            let after = self.after(&event);
            self.give_up(event, failure.to_string(), after).await?;
        } else if self.has_held_up_enough(&failure) && self.has_room() {
            let mut owed = Owed::new(event, self.attempts);
            owed.failed(&failure, self.pause_after(self.attempts.failures.saturating_sub(1)));
            self.put_aside(owed).await?;
        } else {
            // Store progress now, so that a restart during a long backoff repeats no event.
            self.store().await?;
            return Err(failure.into());
        }
        self.failures = 0;
        self.attempts = Attempts::default();
        Ok(())
    }

    /// The progress once the cursor has passed `event`.
    fn after(&self, event: &Event) -> Progress {
        let lost = event.data["left_out"].as_u64().unwrap_or(0);
        let left_out = self.progress.left_out.saturating_add(lost);
        Progress { cursor: event.cursor, left_out, ..self.progress }
    }

    /// Whether the event after the cursor is set aside after this failure. While others are, it does not
    /// wait: the pauses of many would add up.
    fn has_held_up_enough(&self, failure: &Failure) -> bool {
        match failure {
            Failure::Unavailable(_) | Failure::Postponed(..) => false,
            Failure::Unanswered(_) => self.attempts.failures >= UNANSWERED_IN_LINE,
            Failure::Faulty(..) | Failure::Refused(_) => {
                self.attempts.failures >= TRIES_IN_LINE
                    || !self.set_aside.0.is_empty()
                    || !failure.asked_pause().is_zero()
            }
        }
    }

    /// Sets the event after the cursor aside, and moves the cursor.
    async fn put_aside(&mut self, owed: Owed) -> Result<(), StepError> {
        let oldest = self.set_aside.dispensable(self.progress.newest_accepted);
        if let Some(Owed { event, reason, .. }) = oldest.filter(|_| self.set_aside.is_full()).cloned() {
            let reason = reason.unwrap_or_else(|| TOO_MANY.to_owned());
            self.give_up(event, reason, self.progress).await?;
        }
        let after = self.after(&owed.event);
        self.store_owed(owed, after).await
    }

    async fn store_owed(&mut self, owed: Owed, progress: Progress) -> Result<(), StepError> {
        let name = self.subscriber.name.clone();
        let owed = self.log.blocking(move |log| owed.store(log, &name, &progress).map(|()| owed)).await?;
        self.progress = progress;
        self.set_aside.0.insert(owed.sequence(), owed);
        self.set_status(None);
        Ok(())
    }

    /// Before the event `sequence`, offers the earlier ones that nothing has overtaken yet. So a subscriber
    /// that failed on everything gets the events in their order once it works. A failure here is not counted.
    async fn catch_up(&mut self, sequence: u64) -> Result<(), StepError> {
        while let Some(owed) = self.set_aside.first_in_order(self.progress.newest_accepted, sequence) {
            let event = owed.event.clone();
            match self.send(&event).await {
                Ok(()) => self.remove_owed(event.cursor.sequence).await?,
                Err(failure @ (Failure::Unavailable(_) | Failure::Postponed(..))) => {
                    return Err(failure.into());
                }
                Err(Failure::Unanswered(_) | Failure::Faulty(..) | Failure::Refused(_)) => break,
            }
        }
        Ok(())
    }

    /// Tries an event that is set aside.
    async fn retry(&mut self, mut owed: Owed) -> Result<(), StepError> {
        let sequence = owed.sequence();
        self.catch_up(sequence).await?;
        let Err(failure) = self.send(&owed.event).await else { return self.remove_owed(sequence).await };
        if matches!(failure, Failure::Unavailable(_) | Failure::Postponed(..)) {
            return Err(failure.into());
        }
        let pause = self.pause_after(owed.attempts.failures);
        if owed.attempts.count(&failure, self.subscriber, sequence < self.progress.newest_accepted) {
            return Ok(self.give_up(owed.event, failure.to_string(), self.progress).await?);
        }
        owed.failed(&failure, pause);
        if owed.attempts.are_worth_storing(self.subscriber) {
            return self.store_owed(owed, self.progress).await;
        }
        self.set_aside.0.insert(sequence, owed);
        self.set_status(None);
        Ok(())
    }

    async fn remove_owed(&mut self, sequence: u64) -> Result<(), StepError> {
        let name = self.subscriber.name.clone();
        let progress = self.progress;
        self.log.blocking(move |log| set_aside::remove(log, &name, sequence, &progress)).await?;
        self.set_aside.0.remove(&sequence);
        self.set_status(None);
        Ok(())
    }

    /// Resends the queued dead letters, and drops the outdated ones.
    async fn resend(&mut self) -> Result<(), StepError> {
        let name = self.subscriber.name.clone();
        let letters = self.log.blocking(move |log| DeadLetter::all(log, &name)).await?;
        for letter in letters.into_iter().filter(|letter| letter.queued) {
            if self.is_replaced() {
                break;
            }
            let (is_outdated, letter) =
                self.log.blocking(|log| Ok((letter.is_outdated(log)?, letter))).await?;
            let answer = if is_outdated { Ok(()) } else { self.send(&letter.event).await };
            match answer {
                Ok(()) => {
                    let progress = self.progress;
                    self.progress = self.log.blocking(move |log| letter.remove(log, progress)).await?;
                    self.set_status(None);
                }
                Err(Failure::Refused(reason) | Failure::Faulty(reason, _)) => {
                    self.give_up(letter.event, reason, self.progress).await?;
                }
                Err(Failure::Unanswered(reason)) if self.failures >= UNANSWERED_IN_LINE => {
                    self.failures = 0;
                    self.give_up(letter.event, reason, self.progress).await?;
                }
                Err(failure) => return Err(failure.into()),
            }
        }
        Ok(())
    }

    async fn send(&mut self, event: &Event) -> Result<(), Failure> {
        let body = serde_json::to_vec(event).map_err(|error| Failure::Refused(error.to_string()))?;
        match (&self.subscriber.target, &self.connection) {
            (Target::Webhook(webhook), _) => webhook.send(&event.id, &body).await?,
            (Target::Nats(_), Some(connection)) => {
                connection.publish(event, body, &mut self.progress).await?;
            }
            (Target::Nats(_), None) => return Err(Failure::Unavailable("not connected".to_owned())),
        }
        self.progress.delivered = self.progress.delivered.saturating_add(1);
        self.progress.newest_accepted = self.progress.newest_accepted.max(event.cursor.sequence);
        self.failures = 0;
        Ok(())
    }

    async fn give_up(&mut self, event: Event, reason: String, progress: Progress) -> Result<(), EventsError> {
        let sequence = event.cursor.sequence;
        let letter = DeadLetter {
            subscriber: self.subscriber.name.clone(),
            reason: reason.clone(),
            refused_at: rfc3339(unix_seconds()),
            queued: false,
            event,
        };
        self.progress = self.log.blocking(move |log| letter.store(log, progress)).await?;
        self.set_aside.0.remove(&sequence);
        self.set_status(Some(reason));
        Ok(())
    }

    async fn store(&self) -> Result<(), StepError> {
        let (key, progress) = (self.subscriber.name.clone().into_bytes(), self.progress);
        let store = move |log: &EventLog| {
            if log.get(JournalTable::Cursors, &key)? == Some(progress) {
                return Ok(());
            }
            log.transact(|transaction| transaction.put(JournalTable::Cursors, &key, &progress))
        };
        self.log.blocking(store).await?;
        self.subscription.state.lock().progress = progress;
        Ok(())
    }

    /// Shows progress and problem in the status, and logs when a problem begins or ends.
    fn set_status(&self, problem: Option<String>) {
        let subscriber = &self.subscriber.name;
        let problem = problem.or_else(|| self.set_aside.problem());
        let mut state = self.subscription.state.lock();
        match (&state.problem, &problem) {
            (None, Some(problem)) => tracing::warn!(subscriber, problem, "event delivery failed"),
            (Some(_), None) => tracing::info!(subscriber, "event delivery resumed"),
            (None, None) | (Some(_), Some(_)) => {}
        }
        *state = State { progress: self.progress, set_aside: self.set_aside.0.len(), problem };
    }
}
