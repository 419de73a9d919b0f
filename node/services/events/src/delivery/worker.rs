//! Delivers to one subscriber, one event at a time to keep the order. The cursor moves only past accepted
//! events and dead letters.

use std::sync::Arc;
use std::time::{Duration, Instant};

use common::Backoff;
use common::time::unix_seconds;
use futures::FutureExt as _;
use store::JournalTable;
use tokio::sync::watch;

use super::nats::Connection;
use super::{DeadLetter, Failure, Progress, Subscriber, Subscription, Target};
use crate::event::rfc3339;
use crate::{Event, EventLog, EventsError};

/// Events read per page.
const PAGE: usize = 100;
/// The cursor is stored after each page and at least this often. After a crash, later events are sent again.
const STORE_EVERY: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(60);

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
    /// Refusals of the current event.
    refusals: u32,
    /// Target faults for the current event: count and first time.
    faults: Option<(u32, Instant)>,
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
            refusals: 0,
            faults: None,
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
                let mut pause =
                    Backoff::new(self.subscriber.retry, LONGEST_PAUSE).after(self.failures).pause();
                if let StepError::Target(Failure::Postponed(_, asked) | Failure::Faulty(_, asked)) = error {
                    pause = pause.max(asked);
                }
                self.failures = self.failures.saturating_add(1);
                let _elapsed = tokio::time::timeout(pause, self.replaced()).await;
            }
        }
    }

    async fn step(&mut self) -> Result<(), StepError> {
        let (subscriber, resend) = (self.subscriber, &self.subscription.resend);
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
        let page = tokio::select! {
            page = self.log.follow(self.progress.cursor, &subscriber.filter, PAGE) => page?,
            () = self.replaced() => return Ok(()),
            () = resend.notified() => {
                self.has_queued = true;
                return Ok(());
            }
        };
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

    /// Delivers an event and moves the cursor.
    async fn deliver(&mut self, event: Event) -> Result<(), StepError> {
        let subscriber = self.subscriber;
        if event.kind == "log.test"
            && event.data["subscriber"].as_str().is_some_and(|name| name != subscriber.name)
        {
            return Ok(());
        }
        let answer = self.send(&event).await;
        let is_given_up = answer.as_ref().is_err_and(|failure| self.count_failure(failure));
        let lost = event.data["left_out"].as_u64().unwrap_or(0);
        let after = Progress {
            cursor: event.cursor,
            left_out: self.progress.left_out.saturating_add(lost),
            ..self.progress
        };
        match answer {
            Ok(()) => {
                self.progress = after;
                self.set_status(None);
            }
            Err(failure) if is_given_up => self.give_up(event, failure.to_string(), after).await?,
            Err(failure) => {
                // Store progress now, so that a restart during a long backoff repeats no event.
                self.store().await?;
                return Err(failure.into());
            }
        }
        (self.failures, self.refusals, self.faults) = (0, 0, None);
        Ok(())
    }

    /// Counts a failure of the current event; returns whether it is now a dead letter.
    fn count_failure(&mut self, failure: &Failure) -> bool {
        match failure {
            Failure::Unavailable(_) | Failure::Postponed(..) => false,
            Failure::Faulty(..) => {
                let (count, since) = self.faults.get_or_insert_with(|| (0, Instant::now()));
                *count = count.saturating_add(1);
                *count >= self.subscriber.attempts && since.elapsed() >= self.subscriber.min_retry_time
            }
            Failure::Refused(_) => {
                self.refusals = self.refusals.saturating_add(1);
                self.refusals >= self.subscriber.attempts
            }
        }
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
        Ok(())
    }

    async fn give_up(&mut self, event: Event, reason: String, progress: Progress) -> Result<(), EventsError> {
        let letter = DeadLetter {
            subscriber: self.subscriber.name.clone(),
            reason: reason.clone(),
            refused_at: rfc3339(unix_seconds()),
            queued: false,
            event,
        };
        self.progress = self.log.blocking(move |log| letter.store(log, progress)).await?;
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
        let (subscriber, mut state) = (&self.subscriber.name, self.subscription.state.lock());
        match (&state.problem, &problem) {
            (None, Some(problem)) => tracing::warn!(subscriber, problem, "event delivery failed"),
            (Some(_), None) => tracing::info!(subscriber, "event delivery resumed"),
            (None, None) | (Some(_), Some(_)) => {}
        }
        (state.progress, state.problem) = (self.progress, problem);
    }
}
