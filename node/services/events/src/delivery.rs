//! Delivers events to the configured subscribers: one worker each, in log order, from a stored cursor. An
//! event that a subscriber keeps failing on is set aside.

mod addresses;
mod letters;
mod nats;
pub(crate) mod set_aside;
mod signature;
mod webhook;
mod worker;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use parking_lot::Mutex;
use schemars::JsonSchema;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use store::JournalTable;
use tokio::sync::{Notify, watch};

pub use self::addresses::AddressPolicy;
pub use self::letters::DeadLetter;
pub use self::nats::{Nats, NatsLogin};
use self::set_aside::SetAside;
pub use self::signature::SigningKey;
pub use self::webhook::{ContentType, Webhook};
use self::worker::Worker;
use crate::facts::{Fact, Test};
use crate::log::Transaction;
use crate::{Cursor, EventLog, EventsError, Filter, LogStatus, Start};

/// A configured receiver of events.
pub struct Subscriber {
    /// Key of its stored cursor and dead letters. Must not contain a slash.
    pub name: String,
    /// Event filter.
    pub filter: Filter,
    /// Start position if it has no cursor.
    pub start: Start,
    /// Refusals after which an event becomes a dead letter.
    pub attempts: u32,
    /// Minimum time to retry an event, beyond `attempts`, if the target may be at fault.
    pub min_retry_time: Duration,
    /// Delay after the first failure; doubles with each further one.
    pub retry: Duration,
    /// Where the events go.
    pub target: Target,
}

impl Subscriber {
    /// Resolves `start`. A cursor left over from a replaced journal must not stop the node's duties.
    fn first_cursor(&self, log: &EventLog) -> Result<Cursor, EventsError> {
        match log.locate(self.start) {
            Err(EventsError::ForeignCursor(_)) => {
                tracing::warn!(
                    subscriber = self.name,
                    "`start` is not a valid cursor for this event log: starting from the oldest event"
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
    /// The target is down; the event is retried.
    #[error("{0}")]
    Unavailable(String),
    /// No answer came in time, or only a proxy's. The target is down, or this event brings it down.
    #[error("{0}")]
    Unanswered(String),
    /// The target is down and asked for this delay.
    #[error("{0}")]
    Postponed(String, Duration),
    /// The target is broken, or this event breaks it. Holds the delay that it asked for, if any.
    #[error("{0}")]
    Faulty(String, Duration),
    /// The target objects to this event.
    #[error("{0}")]
    Refused(String),
}

impl Failure {
    const fn asked_pause(&self) -> Duration {
        match self {
            Self::Postponed(_, pause) | Self::Faulty(_, pause) => *pause,
            Self::Unavailable(_) | Self::Unanswered(_) | Self::Refused(_) => Duration::ZERO,
        }
    }
}

/// A subscriber's delivery state.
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
    /// The highest sequence of an event that it has accepted. Earlier releases did not store it.
    #[serde(default)]
    newest_accepted: u64,
}

/// The event log and its subscribers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EventsStatus {
    /// The log.
    pub log: LogStatus,
    /// The configured subscribers.
    pub subscribers: Vec<SubscriberStatus>,
}

/// The delivery status of one subscriber.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct SubscriberStatus {
    /// Its name in the configuration.
    pub name: String,
    /// Events that it has accepted.
    pub delivered: u64,
    /// Events after its cursor, before its filter, and events that are set aside to be tried again.
    pub backlog: u64,
    /// Events that it refused, and that can be sent again.
    pub dead_letters: u64,
    /// Events that expired before delivery, and dead letters that were evicted by newer ones.
    pub left_out: u64,
    /// Why the last attempt failed, or why an event is set aside; otherwise null.
    pub problem: Option<String>,
}

/// A subscriber, and what its worker shares with the API.
struct Subscription {
    name: String,
    /// `None` from removal until the worker has ended.
    subscriber: watch::Sender<Option<Arc<Subscriber>>>,
    state: Mutex<State>,
    /// Signals dead letters queued for resending.
    resend: Notify,
}

struct State {
    progress: Progress,
    set_aside: usize,
    problem: Option<String>,
}

impl Subscription {
    /// Continues from the stored cursor, or stores a first one.
    fn open(
        log: &EventLog,
        transaction: &mut Transaction<'_>,
        subscriber: &Subscriber,
    ) -> Result<Self, EventsError> {
        let key = subscriber.name.as_bytes();
        let progress = match transaction.get(JournalTable::Cursors, key)? {
            Some(progress) => progress,
            None => Progress { cursor: subscriber.first_cursor(log)?, ..Progress::default() },
        };
        transaction.put(JournalTable::Cursors, key, &progress)?;
        let set_aside = SetAside::load(log, &subscriber.name)?;
        Ok(Self {
            name: subscriber.name.clone(),
            subscriber: watch::Sender::default(),
            state: Mutex::new(State { progress, set_aside: set_aside.0.len(), problem: set_aside.problem() }),
            resend: Notify::new(),
        })
    }

    fn is_active(&self) -> bool {
        self.subscriber.borrow().is_some()
    }
}

/// The log with its subscribers. Cheap to clone.
#[derive(Clone)]
pub struct Deliveries {
    log: EventLog,
    subscriptions: watch::Sender<Vec<Arc<Subscription>>>,
    replacing: Arc<Mutex<()>>,
}

impl Deliveries {
    /// Gives new subscribers their cursors, and deletes former ones with their dead letters. Blocking.
    ///
    /// An empty list deletes none: the setting may just be missing this once.
    ///
    /// # Errors
    /// The journal failed.
    pub fn open(log: EventLog, subscribers: Vec<Subscriber>) -> Result<Self, EventsError> {
        log.transact(|transaction| {
            // Letters first: after a crash, a cursor without them counts too many, but none is overlooked.
            for table in [JournalTable::Letters, JournalTable::Cursors] {
                for (key, IgnoredAny) in log.rows(table, "")? {
                    let name = key.split(|byte| *byte == b'/').next();
                    if !subscribers.is_empty()
                        && subscribers.iter().all(|one| Some(one.name.as_bytes()) != name)
                    {
                        transaction.remove(table, &key);
                        transaction.checkpoint()?;
                    }
                }
            }
            Ok(())
        })?;
        let deliveries = Self { log, subscriptions: watch::Sender::default(), replacing: Arc::default() };
        deliveries.replace(subscribers)?;
        Ok(deliveries)
    }

    /// Replaces the subscribers. Blocks for one commit, never for a receiver.
    ///
    /// A subscriber that stays keeps its cursor and dead letters, and its request in flight ends first: no
    /// event is lost or repeated. A removed one keeps them until a restart.
    ///
    /// # Errors
    /// The journal failed; nothing changes then.
    pub fn replace(&self, subscribers: Vec<Subscriber>) -> Result<(), EventsError> {
        let _replacing = self.replacing.lock();
        let before = self.subscriptions.borrow().clone();
        let listed: Vec<_> = self.log.transact(|transaction| {
            let subscribe = |new: &Subscriber| match before.iter().find(|one| one.name == new.name) {
                Some(known) => Ok(Arc::clone(known)),
                None => Subscription::open(&self.log, transaction, new).map(Arc::new),
            };
            subscribers.iter().map(subscribe).collect()
        })?;
        self.subscriptions.send_modify(|all| {
            all.retain(|old| listed.iter().all(|one| one.name != old.name));
            for removed in all.iter() {
                removed.subscriber.send_replace(None);
            }
            for (subscription, subscriber) in listed.into_iter().zip(subscribers) {
                subscription.subscriber.send_replace(Some(Arc::new(subscriber)));
                all.push(subscription);
            }
        });
        Ok(())
    }

    /// The log.
    #[must_use]
    pub const fn log(&self) -> &EventLog {
        &self.log
    }

    /// Delivers until the future is dropped. Run it once.
    pub async fn run(&self) {
        let mut subscriptions = self.subscriptions.subscribe();
        let (mut workers, mut served) = (FuturesUnordered::new(), BTreeSet::new());
        loop {
            // A name never has two workers: the next one starts when the last has ended.
            let all = subscriptions.borrow_and_update().clone();
            for subscription in all.into_iter().filter(|one| served.insert(one.name.clone())) {
                workers.push(async move {
                    Worker::serve(&self.log, &subscription).await;
                    subscription
                });
            }
            tokio::select! {
                _ = subscriptions.changed() => {}
                Some(ended) = workers.next() => {
                    served.remove(&ended.name);
                    self.subscriptions.send_modify(|all| all.retain(|one| one.name != ended.name || one.is_active()));
                }
            }
        }
    }

    /// Log and subscriber status.
    #[must_use]
    pub fn status(&self) -> EventsStatus {
        let log = self.log.status();
        let status = |subscription: &Arc<Subscription>| {
            let State { progress, set_aside, problem } = &*subscription.state.lock();
            let Progress { cursor, delivered, left_out, dead_letters, .. } = *progress;
            let unread = log.written.saturating_sub(cursor.sequence.max(log.expired));
            SubscriberStatus {
                name: subscription.name.clone(),
                delivered,
                backlog: unread.saturating_add(u64::try_from(*set_aside).unwrap_or(u64::MAX)),
                dead_letters,
                left_out: left_out.saturating_add(log.expired.saturating_sub(cursor.sequence)),
                problem: problem.clone(),
            }
        };
        EventsStatus { log, subscribers: self.active().iter().map(status).collect() }
    }

    /// Appends a test event for one subscriber or all; returns its id. Blocking.
    ///
    /// # Errors
    /// [`EventsError::UnknownSubscriber`], or the journal failed.
    pub fn test(&self, subscriber: Option<&str>) -> Result<String, EventsError> {
        self.select_subscriptions(subscriber)?;
        let test = Fact::LogTest(Test { subscriber: subscriber.map(str::to_owned) });
        self.log.transact(|transaction| transaction.report_local(&test))
    }

    fn active(&self) -> Vec<Arc<Subscription>> {
        self.subscriptions.borrow().iter().filter(|one| one.is_active()).cloned().collect()
    }

    /// The subscription of this name, or all.
    fn select_subscriptions(&self, name: Option<&str>) -> Result<Vec<Arc<Subscription>>, EventsError> {
        let Some(name) = name else { return Ok(self.active()) };
        let found = self.active().into_iter().find(|one| one.name == name);
        found.map(|one| vec![one]).ok_or_else(|| EventsError::UnknownSubscriber(format!("{name:.64}")))
    }
}
