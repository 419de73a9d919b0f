//! Helpers: a log on disk that can be opened again, and subscribers at work.

mod contract;
mod nats;
mod outlook;
mod reading;
mod schemas;
mod set_aside;
mod sources;
mod webhooks;

use std::sync::Arc;
use std::time::Duration;

use store::JournalDb;
use tempfile::TempDir;
use types::rules::NetworkRules;

use crate::delivery::{Deliveries, Subscriber, SubscriberStatus, Target};
use crate::facts::{Fact, Test};
use crate::{Event, EventLog, Filter, FilterText, Retention, Start};

const EVERYTHING: Retention = Retention { age: Duration::MAX, bytes: u64::MAX };
const TIMEOUT: Duration = Duration::from_secs(120);

pub(crate) struct Journal {
    pub log: EventLog,
    db: Arc<JournalDb>,
    dir: TempDir,
}

impl Journal {
    pub(crate) fn new() -> Self {
        Self::keeping(EVERYTHING)
    }

    /// One that takes no writes.
    pub(crate) fn broken() -> Self {
        Self::open(tempfile::tempdir().unwrap(), EVERYTHING, |db| db.break_disk().unwrap())
    }

    fn keeping(retention: Retention) -> Self {
        Self::open(tempfile::tempdir().unwrap(), retention, |_| ())
    }

    fn open(dir: TempDir, retention: Retention, prepare: fn(&mut JournalDb)) -> Self {
        let rules =
            NetworkRules::from_toml(include_str!("../../../../rules/types/samples/local.toml")).unwrap();
        let mut db = JournalDb::open(dir.path()).unwrap();
        prepare(&mut db);
        let db = Arc::new(db);
        Self { log: EventLog::open(Arc::clone(&db), &rules, retention).unwrap(), db, dir }
    }

    fn restarted(self) -> Self {
        drop((self.log, self.db));
        Self::open(self.dir, EVERYTHING, |_| ())
    }

    pub(crate) fn append(&self, count: u64) {
        let (first, test) = (self.log.status().written, Fact::LogTest(Test { subscriber: None }));
        let done = self.log.transact(|transaction| {
            (first..first + count).try_for_each(|number| transaction.report(number, &test).map(drop))
        });
        done.unwrap();
    }

    fn matching(&self, filter: &FilterText) -> Vec<Event> {
        self.log.read(Start::Oldest, &filter.parse().unwrap(), usize::MAX).unwrap().events
    }

    pub(crate) fn all(&self) -> Vec<Event> {
        self.matching(&FilterText::default())
    }

    fn kinds(&self) -> Vec<String> {
        self.all().into_iter().map(|event| event.kind).collect()
    }

    fn ids(&self) -> Vec<String> {
        self.all().into_iter().map(|event| event.id).collect()
    }

    fn deliveries<const N: usize>(&self, targets: [(&str, Target); N]) -> Deliveries {
        Deliveries::open(self.log.clone(), subscribers(targets)).unwrap()
    }
}

fn subscribers<const N: usize>(targets: [(&str, Target); N]) -> Vec<Subscriber> {
    let subscribers = targets.map(|(name, target)| Subscriber {
        name: name.to_owned(),
        filter: Filter::default(),
        start: Start::Oldest,
        attempts: 2,
        min_retry_time: Duration::ZERO,
        retry: Duration::from_millis(2),
        target,
    });
    subscribers.into()
}

fn install_tls() {
    let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
}

/// Delivers while `test` runs, and stops as abruptly as a crash.
async fn while_delivering(deliveries: &Deliveries, test: impl Future<Output = ()>) {
    tokio::select! {
        () = deliveries.run() => panic!("delivery ended"),
        done = tokio::time::timeout(TIMEOUT, test) => assert!(done.is_ok(), "still {:?}", deliveries.status()),
    }
}

async fn until(deliveries: &Deliveries, wanted: impl Fn(&[SubscriberStatus]) -> bool) {
    while !wanted(&deliveries.status().subscribers) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}
