//! An event that a webhook keeps failing on holds back no other.

use std::collections::BTreeSet;
use std::sync::Mutex;

use axum::body::Bytes;
use axum::http::StatusCode;
use serde::de::IgnoredAny;
use serde_json::json;
use store::{Batch, JournalTable};

use super::webhooks::key;
use super::*;
use crate::delivery::set_aside::MAX_SET_ASIDE;
use crate::delivery::{AddressPolicy, ContentType, Webhook};

/// A receiver that fails on some events. A mended one is another, so that no request of before reaches it.
struct Picky {
    url: String,
    refused: BTreeSet<String>,
    status: StatusCode,
    asked: Mutex<Vec<String>>,
}

impl Picky {
    async fn refusing(ids: &[String], status: u16) -> Arc<Self> {
        install_tls();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let receiver = Arc::new(Self {
            url: format!("http://{}/", listener.local_addr().unwrap()),
            refused: ids.iter().cloned().collect(),
            status: StatusCode::from_u16(status).unwrap(),
            asked: Mutex::default(),
        });
        let this = Arc::clone(&receiver);
        let answer = move |body: Bytes| async move { this.answer(&body) };
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
        receiver
    }

    fn answer(&self, body: &[u8]) -> StatusCode {
        let id = serde_json::from_slice::<Event>(body).unwrap().id;
        let status = if self.refused.contains(&id) { self.status } else { StatusCode::NO_CONTENT };
        self.asked.lock().unwrap().push(id);
        status
    }

    fn asked(&self) -> Vec<String> {
        self.asked.lock().unwrap().clone()
    }

    fn accepted(&self) -> Vec<String> {
        self.asked().into_iter().filter(|id| !self.refused.contains(id)).collect()
    }

    /// Delivery that gives no event up, unless `change` makes it.
    fn deliveries(&self, journal: &Journal, change: fn(&mut Subscriber)) -> Deliveries {
        let policy = AddressPolicy::allowing(&["127.0.0.1".into()]).unwrap();
        let webhook = Webhook::new(self.url.parse().unwrap(), vec![key()], policy, TIMEOUT).unwrap();
        let mut all =
            subscribers([("one", Target::Webhook(webhook.with_content_type(Some(ContentType::Json))))]);
        all[0].attempts = u32::MAX;
        change(&mut all[0]);
        Deliveries::open(journal.log.clone(), all).unwrap()
    }
}

/// Two events, the revert of the first, and one more.
fn with_a_revert() -> Journal {
    let journal = Journal::new();
    journal.append(2);
    let first = journal.ids().remove(0);
    journal.log.transact(|transaction| transaction.set_reverted(&first, true)).unwrap();
    journal.append(1);
    journal
}

#[tokio::test]
async fn only_its_own_revert_waits_for_a_refused_event_and_both_outlast_a_restart() {
    for status in [500, 404, 400, 502] {
        let journal = with_a_revert();
        let ids = journal.ids();
        let receiver = Picky::refusing(&ids[..1], status).await;
        let deliveries = receiver.deliveries(&journal, |_| ());
        while_delivering(&deliveries, until(&deliveries, |all| all[0].delivered == 2)).await;
        assert_eq!(receiver.accepted(), [1, 3].map(|at| ids[at].clone()), "{status}");

        let mended = Picky::refusing(&[], status).await;
        let deliveries = mended.deliveries(&journal, |_| ());
        let shown = deliveries.status().subscribers.remove(0);
        assert!(shown.backlog >= 2 && shown.problem.unwrap().contains(&status.to_string()));
        while_delivering(&deliveries, until(&deliveries, |all| all[0].backlog == 0)).await;
        let mut accepted = mended.accepted();
        // The crash may have come before the cursor was stored.
        accepted.retain(|id| *id != ids[3]);
        assert_eq!(accepted, [0, 2].map(|at| ids[at].clone()), "{status}");
        assert_eq!(deliveries.status().subscribers[0].problem, None);
    }
}

#[tokio::test]
async fn attempts_add_up_over_restarts_and_the_revert_follows_the_dead_letter() {
    let journal = with_a_revert();
    let ids = journal.ids();
    let receiver = Picky::refusing(&ids[..1], 400).await;
    let deliveries = receiver.deliveries(&journal, |_| ());
    while_delivering(&deliveries, until(&deliveries, |all| all[0].delivered == 2)).await;

    // Three attempts are stored. With a minute between them, there is no time for four new ones.
    let deliveries = receiver.deliveries(&journal, |one| {
        one.attempts = 4;
        one.retry = Duration::from_secs(60);
    });
    while_delivering(&deliveries, until(&deliveries, |all| all[0].backlog == 0)).await;
    assert_eq!(deliveries.dead_letters(None).unwrap()[0].event.id, ids[0]);
    assert!(receiver.accepted().contains(&ids[2]));
}

#[tokio::test]
async fn a_receiver_that_failed_on_everything_gets_everything_in_order() {
    let journal = Journal::new();
    journal.append(5);
    let ids = journal.ids();
    let broken = Picky::refusing(&ids, 500).await;
    let deliveries = broken.deliveries(&journal, |_| ());
    while_delivering(&deliveries, until(&deliveries, |_| broken.asked().contains(&ids[4]))).await;

    journal.append(1);
    let mended = Picky::refusing(&[], 500).await;
    let deliveries = mended.deliveries(&journal, |_| ());
    while_delivering(&deliveries, until(&deliveries, |all| all[0].backlog == 0)).await;
    assert_eq!(mended.accepted(), journal.ids());
}

/// Stores a subscriber whose cursor is after `last`, as the release before events were set aside did.
fn batch_with_cursor(last: &Event) -> Batch<JournalTable> {
    let progress = json!({
        "cursor": last.cursor, "delivered": 0, "left_out": 0, "dead_letters": 0, "acknowledged": 0,
    });
    let mut batch = Batch::new();
    batch.put(JournalTable::Cursors, "one", progress.to_string());
    batch
}

/// As many events set aside as there can be, and three more. One commit makes it quick.
fn at_the_bound() -> Journal {
    let journal = Journal::new();
    journal.append(u64::try_from(MAX_SET_ASIDE).unwrap() + 3);
    let events = journal.all();
    let mut batch = batch_with_cursor(&events[MAX_SET_ASIDE - 1]);
    for event in &events[..MAX_SET_ASIDE] {
        let row = json!({ "event": event, "attempts": { "failures": 1, "refusals": 0, "faults": 1 } });
        let key = [b"one/".as_slice(), &event.cursor.sequence.to_be_bytes()].concat();
        batch.put(JournalTable::Cursors, key, row.to_string());
    }
    journal.log.transact_with(batch, |_| Ok(())).unwrap();
    journal
}

#[tokio::test]
async fn at_the_bound_the_oldest_becomes_a_dead_letter_only_if_the_receiver_accepts_a_later_one() {
    for takes_next in [true, false] {
        let journal = at_the_bound();
        let mut refused = journal.ids();
        let last = refused.pop().unwrap();
        let next = refused[MAX_SET_ASIDE].clone();
        if takes_next {
            refused.remove(MAX_SET_ASIDE);
        }
        let receiver = Picky::refusing(&refused, 500).await;
        let deliveries = receiver.deliveries(&journal, |_| ());
        let is_stuck = || receiver.asked().iter().filter(|id| **id == next).count() > 4;
        while_delivering(&deliveries, until(&deliveries, |all| all[0].delivered == 2 || is_stuck())).await;
        let stored = journal.log.rows::<IgnoredAny>(JournalTable::Cursors, "one/").unwrap();
        assert_eq!(stored.len(), MAX_SET_ASIDE);
        assert_eq!(deliveries.status().subscribers[0].dead_letters, u64::from(takes_next));
        assert_eq!(receiver.asked().contains(&last), takes_next);
    }
}

#[tokio::test]
async fn the_progress_of_an_earlier_release_is_continued() {
    let journal = Journal::new();
    journal.append(2);
    journal.log.transact_with(batch_with_cursor(&journal.all()[0]), |_| Ok(())).unwrap();
    let receiver = Picky::refusing(&[], 500).await;
    let deliveries = receiver.deliveries(&journal, |_| ());
    while_delivering(&deliveries, until(&deliveries, |all| all[0].backlog == 0)).await;
    assert_eq!(receiver.accepted(), journal.ids()[1..]);
}
