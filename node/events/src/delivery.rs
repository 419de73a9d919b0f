//! Delivery to the subscribers of the operator's configuration: one worker each, in the order of the log, from a stored cursor.

mod addresses;
mod letters;
mod nats;
mod signature;
mod webhook;
mod worker;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use store::JournalTable;
use tokio::sync::Notify;

pub use self::addresses::AddressPolicy;
pub use self::letters::DeadLetter;
pub use self::nats::{Nats, NatsLogin};
pub use self::signature::SigningKey;
pub use self::webhook::Webhook;
use self::worker::Worker;
use crate::facts::{Fact, Test};
use crate::{Cursor, EventLog, EventsError, Filter, LogStatus, Start};

/// Somebody to whom events are sent.
pub struct Subscriber {
    /// Its cursor and dead letters are stored under this name. Without a slash.
    pub name: String,
    /// What it wants.
    pub filter: Filter,
    /// Where it begins when its name is new.
    pub start: Start,
    /// Refusals of one event after which that becomes a dead letter.
    pub attempts: u32,
    /// The pause after a first failure; it doubles with each further one.
    pub retry: Duration,
    /// Where the events go.
    pub target: Target,
}

impl Subscriber {
    /// A cursor that stayed in the file after the journal was replaced must not keep the node from its duties.
    fn first_cursor(&self, log: &EventLog) -> Result<Cursor, EventsError> {
        match log.locate(self.start) {
            Err(EventsError::ForeignCursor(_)) => {
                tracing::warn!(
                    subscriber = self.name,
                    "`start` is not a cursor of this log: beginning with the oldest event"
                );
                log.locate(Start::Oldest)
            }
            located => located,
        }
    }
}

/// Where events go.
pub enum Target {
    /// Signed HTTP requests.
    Webhook(Webhook),
    /// A stream of NATS JetStream.
    Nats(Nats),
}

/// Why an event was not delivered.
#[derive(Debug, thiserror::Error)]
enum Failure {
    /// No event would get through now: this one waits.
    #[error("{0}")]
    Unavailable(String),
    /// The target answered, and did not take this event.
    #[error("{0}")]
    Refused(String),
}

/// How far a subscriber was served.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Progress {
    cursor: Cursor,
    delivered: u64,
    left_out: u64,
    dead_letters: u64,
    /// The highest sequence that a JetStream stream has acknowledged.
    acknowledged: u64,
    /// A checksum of that message's id.
    acknowledged_id: Option<u32>,
}

/// The event log and its subscribers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EventsStatus {
    /// The log.
    pub log: LogStatus,
    /// The subscribers of the configuration.
    pub subscribers: Vec<SubscriberStatus>,
}

/// How delivery to one subscriber stands.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SubscriberStatus {
    /// Its name in the configuration.
    pub name: String,
    /// Events that it has accepted.
    pub delivered: u64,
    /// Events after its cursor, before its filter.
    pub backlog: u64,
    /// Events that it refused, and that can be sent again.
    pub dead_letters: u64,
    /// Events that expired before their turn, and dead letters that made room for newer ones.
    pub left_out: u64,
    /// Why the last attempt failed; null if it did not.
    pub problem: Option<String>,
}

/// A subscriber, and what its worker shares with the API.
struct Subscription {
    subscriber: Subscriber,
    state: Mutex<State>,
    /// Dead letters were marked to be sent again.
    resend: Notify,
}

struct State {
    progress: Progress,
    problem: Option<String>,
}

impl Subscription {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The log with its subscribers. Cheap to clone.
#[derive(Clone)]
pub struct Deliveries {
    log: EventLog,
    subscriptions: Arc<[Subscription]>,
}

impl Deliveries {
    /// Gives new subscribers their cursors, and forgets former ones with their dead letters. Blocks.
    ///
    /// A start without any subscriber forgets none: the setting may just be missing this once.
    ///
    /// # Errors
    /// The journal failed.
    pub fn open(log: EventLog, subscribers: Vec<Subscriber>) -> Result<Self, EventsError> {
        let subscriptions = log.transact(|transaction| {
            for table in [JournalTable::Cursors, JournalTable::Letters] {
                for (key, IgnoredAny) in log.rows(table, "")? {
                    let name = key.split(|byte| *byte == b'/').next();
                    if !subscribers.is_empty()
                        && subscribers.iter().all(|one| Some(one.name.as_bytes()) != name)
                    {
                        transaction.remove(table, &key);
                    }
                }
            }
            let subscribe = |subscriber: Subscriber| {
                let key = subscriber.name.as_bytes();
                let progress = match transaction.get(JournalTable::Cursors, key)? {
                    Some(progress) => progress,
                    None => Progress { cursor: subscriber.first_cursor(&log)?, ..Progress::default() },
                };
                transaction.put(JournalTable::Cursors, key, &progress)?;
                Ok(Subscription {
                    subscriber,
                    state: Mutex::new(State { progress, problem: None }),
                    resend: Notify::new(),
                })
            };
            subscribers.into_iter().map(subscribe).collect()
        })?;
        Ok(Self { log, subscriptions })
    }

    /// The log.
    #[must_use]
    pub const fn log(&self) -> &EventLog {
        &self.log
    }

    /// Delivers until the future is dropped; ends at once without subscribers. Run it once.
    pub async fn run(&self) {
        let workers =
            self.subscriptions.iter().map(|subscription| Worker::new(&self.log, subscription).run());
        futures::future::join_all(workers).await;
    }

    /// How log and subscribers stand.
    #[must_use]
    pub fn status(&self) -> EventsStatus {
        let log = self.log.status();
        let status = |subscription: &Subscription| {
            let State { progress, problem } = &*subscription.state();
            let Progress { cursor, delivered, left_out, dead_letters, .. } = *progress;
            SubscriberStatus {
                name: subscription.subscriber.name.clone(),
                delivered,
                backlog: log.written.saturating_sub(cursor.sequence.max(log.expired)),
                dead_letters,
                left_out: left_out.saturating_add(log.expired.saturating_sub(cursor.sequence)),
                problem: problem.clone(),
            }
        };
        EventsStatus { log, subscribers: self.subscriptions.iter().map(status).collect() }
    }

    /// Appends a test event for one subscriber or for all, and returns its id. Blocks.
    ///
    /// # Errors
    /// [`EventsError::UnknownSubscriber`], or the journal failed.
    pub fn test(&self, subscriber: Option<&str>) -> Result<String, EventsError> {
        self.named(subscriber)?;
        let test = Fact::LogTest(Test { subscriber: subscriber.map(str::to_owned) });
        self.log.transact(|transaction| transaction.report_local(&test))
    }

    /// The subscription of this name, or all.
    fn named(&self, name: Option<&str>) -> Result<&[Subscription], EventsError> {
        let Some(name) = name else { return Ok(&self.subscriptions) };
        let found = self.subscriptions.iter().find(|one| one.subscriber.name == name);
        found.map(std::slice::from_ref).ok_or_else(|| EventsError::UnknownSubscriber(format!("{name:.64}")))
    }
}
