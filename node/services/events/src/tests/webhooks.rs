//! Webhooks against servers on the loopback interface.

use std::sync::Mutex;
use std::sync::atomic::{AtomicU16, Ordering};

use axum::body::Bytes;
use axum::http::{HeaderMap, StatusCode};
use axum::response::IntoResponse;

use super::*;
use crate::delivery::{AddressPolicy, ContentType, SigningKey, Webhook};

/// In place of a status: it never answers.
const HANGS: u16 = 0;

pub(super) fn key() -> SigningKey {
    SigningKey::parse(&"abcd".repeat(8)).unwrap()
}

struct Receiver {
    port: u16,
    status: AtomicU16,
    /// The ids of the requests that were signed correctly.
    received: Mutex<Vec<String>>,
}

impl Receiver {
    async fn start(status: u16) -> Arc<Self> {
        install_tls();
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let receiver = Arc::new(Self { port, status: status.into(), received: Mutex::default() });
        let this = Arc::clone(&receiver);
        let answer = move |headers: HeaderMap, body: Bytes| async move {
            let [id, time, signature] = ["id", "timestamp", "signature"]
                .map(|name| headers[format!("webhook-{name}")].to_str().unwrap());
            assert_eq!(signature, key().sign(id, time.parse().unwrap(), &body));
            this.received.lock().unwrap().push(serde_json::from_slice::<Event>(&body).unwrap().id);
            match this.status.load(Ordering::SeqCst) {
                HANGS => std::future::pending().await,
                status => (StatusCode::from_u16(status).unwrap(), [("location", "/elsewhere")]),
            }
        };
        tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
        receiver
    }

    fn reached(&self, host: &str, allowed: &[String]) -> Result<Target, crate::Invalid> {
        let url = format!("http://{host}:{}/token", self.port).parse().unwrap();
        Webhook::new(url, vec![key()], AddressPolicy::allowing(allowed)?, TIMEOUT).map(Target::Webhook)
    }

    fn target(&self) -> Target {
        self.reached("localhost", &["127.0.0.1".into()]).unwrap()
    }

    fn take(&self) -> Vec<String> {
        std::mem::take(&mut self.received.lock().unwrap())
    }
}

/// A receiver with an answer of its own to each content type, and the types that it got.
async fn scripted<A: IntoResponse + 'static>(
    answer: impl Fn(&str) -> A + Clone + Send + Sync + 'static,
) -> (impl Fn() -> Webhook, Arc<Mutex<Vec<String>>>) {
    install_tls();
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/a-long-token", listener.local_addr().unwrap());
    let types = Arc::<Mutex<Vec<String>>>::default();
    let noted = Arc::clone(&types);
    let answer = move |headers: HeaderMap, _: Bytes| async move {
        let kind = headers["content-type"].to_str().unwrap();
        noted.lock().unwrap().push(kind.to_owned());
        answer(kind).into_response()
    };
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(answer)).into_future());
    let policy = AddressPolicy::allowing(&["127.0.0.1".into()]).unwrap();
    (move || Webhook::new(url.parse().unwrap(), vec![key()], policy.clone(), TIMEOUT).unwrap(), types)
}

#[tokio::test]
async fn a_receiver_that_wants_plain_json_gets_it_and_a_refusal_keeps_its_reason() {
    const JSON: &str = "application/json";
    for refusal in
        [StatusCode::BAD_REQUEST, StatusCode::UNSUPPORTED_MEDIA_TYPE, StatusCode::UNPROCESSABLE_ENTITY]
    {
        let reason = format!("POST /a-long-token:\nwrong type {}", "x".repeat(9_000));
        let (webhook, types) =
            scripted(move |kind| (if kind == JSON { StatusCode::OK } else { refusal }, reason.clone())).await;
        let journal = Journal::new();
        journal.append(2);
        let free = journal.deliveries([("free", Target::Webhook(webhook()))]);
        while_delivering(&free, until(&free, |all| all[0].delivered == 2)).await;
        assert_eq!(*types.lock().unwrap(), ["application/cloudevents+json", JSON, JSON]);

        let fixed = Target::Webhook(webhook().with_content_type(Some(ContentType::CloudEvent)));
        let fixed = journal.deliveries([("fixed", fixed)]);
        while_delivering(&fixed, until(&fixed, |all| all[0].dead_letters == 2)).await;
        let reason = fixed.dead_letters(None).unwrap().remove(0).reason;
        assert!(reason.contains("POST /...: wrong type") && reason.len() < 300, "{reason}");
    }
}

#[tokio::test]
async fn a_broken_receiver_loses_nothing_and_an_event_that_it_objects_to_holds_up_no_other() {
    for (status, dead_letters) in [(500, 0), (521, 0), (401, 0), (404, 0), (308, 0), (400, 2), (413, 2)] {
        let (receiver, journal) = (Receiver::start(status).await, Journal::new());
        journal.append(2);
        let mut patient = subscribers([("one", receiver.target())]);
        patient[0].min_retry_time = Duration::MAX;
        let deliveries = Deliveries::open(journal.log.clone(), patient).unwrap();
        while_delivering(&deliveries, async {
            until(&deliveries, |all| all[0].backlog == 0 || receiver.received.lock().unwrap().len() > 8)
                .await;
            receiver.status.store(200, Ordering::SeqCst);
            until(&deliveries, |all| all[0].backlog == 0).await;
        })
        .await;
        assert_eq!(deliveries.status().subscribers[0].dead_letters, dead_letters, "{status}");
    }
}

#[tokio::test]
async fn crashes_and_refusals_do_not_use_up_each_others_attempts() {
    for (retry_for, statuses) in [(Duration::MAX, [500, 400, 200]), (Duration::ZERO, [400, 500, 200])] {
        let statuses = Arc::new(Mutex::new(statuses.into_iter()));
        let answer = move |_: &str| StatusCode::from_u16(statuses.lock().unwrap().next().unwrap()).unwrap();
        let ((webhook, _), journal) = (scripted(answer).await, Journal::new());
        journal.append(1);
        let target = Target::Webhook(webhook().with_content_type(Some(ContentType::Json)));
        let mut all = subscribers([("one", target)]);
        all[0].min_retry_time = retry_for;
        let deliveries = Deliveries::open(journal.log.clone(), all).unwrap();
        while_delivering(&deliveries, until(&deliveries, |all| all[0].backlog == 0)).await;
        assert_eq!(deliveries.status().subscribers[0].dead_letters, 0, "{retry_for:?}");
    }
}

#[tokio::test]
async fn a_pause_that_comes_with_a_crash_keeps_no_event_for_ever() {
    let (webhook, asked) = scripted(|_| (StatusCode::INTERNAL_SERVER_ERROR, [("retry-after", "0")])).await;
    let journal = Journal::new();
    journal.append(1);
    let deliveries = journal.deliveries([("one", Target::Webhook(webhook()))]);
    let is_over = |all: &[SubscriberStatus]| all[0].backlog == 0 || asked.lock().unwrap().len() > 2;
    while_delivering(&deliveries, until(&deliveries, is_over)).await;
    assert_eq!(deliveries.status().subscribers[0].dead_letters, 1);
}

#[tokio::test]
async fn a_receiver_that_is_gone_or_asks_for_a_pause_is_left_alone_until_a_reload() {
    let down = Receiver::start(503).await;
    for (status, wait, said) in [(410, "", "once a day"), (429, "900", "900 s"), (500, "900", "900 s")] {
        let next_status = Arc::new(Mutex::new(StatusCode::from_u16(status).unwrap()));
        let answer = move |_: &str| {
            (std::mem::replace(&mut *next_status.lock().unwrap(), StatusCode::OK), [("retry-after", wait)])
        };
        let ((webhook, asked), journal) = (scripted(answer).await, Journal::new());
        journal.append(1);
        let all = || subscribers([("paused", Target::Webhook(webhook())), ("down", down.target())]);
        let deliveries = Deliveries::open(journal.log.clone(), all()).unwrap();
        while_delivering(&deliveries, async {
            until(&deliveries, |all| all[0].problem.as_ref().is_some_and(|why| why.contains(said))).await;
            // The other one's attempts are the clock.
            down.take();
            until(&deliveries, |_| down.received.lock().unwrap().len() > 3).await;
            assert_eq!(asked.lock().unwrap().len(), 1, "{status}");
            deliveries.replace(all()).unwrap();
            until(&deliveries, |all| all[0].backlog == 0).await;
        })
        .await;
        let paused = &deliveries.status().subscribers[0];
        assert_eq!((paused.delivered, paused.dead_letters, asked.lock().unwrap().len()), (1, 0, 2));
    }
}

#[tokio::test]
async fn bad_targets_hold_up_nobody_and_lose_nothing() {
    let (good, slow, down, lying) = tokio::join!(
        Receiver::start(204),
        Receiver::start(HANGS),
        Receiver::start(503),
        Receiver::start(307)
    );
    let journal = Journal::new();
    journal.append(3);
    let open = || {
        journal.deliveries([
            ("good", good.target()),
            ("slow", slow.target()),
            ("down", down.target()),
            ("lying", lying.target()),
        ])
    };
    let deliveries = open();
    let is_settled = |all: &[SubscriberStatus]| {
        all[0].backlog == 0 && all[3].backlog == 0 && down.received.lock().unwrap().len() > 3
    };
    while_delivering(&deliveries, until(&deliveries, is_settled)).await;
    assert_eq!(good.take(), journal.ids());
    assert_eq!(lying.take().len(), 3 * 2, "two attempts each, and no redirect followed");

    let deliveries = open();
    let letters = deliveries.dead_letters(None).unwrap();
    assert!(letters.iter().all(|letter| letter.subscriber == "lying" && letter.reason.contains("307")));
    assert_eq!(letters.into_iter().map(|letter| letter.event).collect::<Vec<_>>(), journal.all());
    down.status.store(200, Ordering::SeqCst);
    lying.status.store(200, Ordering::SeqCst);
    let ids = journal.ids();
    while_delivering(&deliveries, async {
        assert_eq!(deliveries.resend(Some("lying"), Some(&ids[1])).unwrap(), 1);
        until(&deliveries, |all| all[3].dead_letters == 2).await;
        assert_eq!(deliveries.resend(None, None).unwrap(), 2);
        until(&deliveries, |all| all[3].dead_letters == 0).await;
        deliveries.test(Some("down")).unwrap();
        until(&deliveries, |all| all[2].backlog == 0 && all[3].backlog == 0).await;
    })
    .await;
    assert_eq!(lying.take(), [1, 0, 2].map(|at| ids[at].clone()));
    let received = down.take();
    assert!(received.ends_with(&journal.ids()), "{received:?}");
    assert_eq!(
        (deliveries.dead_letters(None).unwrap(), deliveries.status().subscribers[1].backlog),
        (vec![], 4)
    );
}

#[tokio::test]
async fn an_unlisted_private_address_is_not_reached_by_any_spelling() {
    let receiver = Receiver::start(200).await;
    for host in ["127.0.0.1", "2130706433", "0x7f.1", "[::ffff:127.0.0.1]"] {
        assert!(receiver.reached(host, &[]).is_err(), "{host}");
    }
    let journal = Journal::new();
    journal.append(1);
    let deliveries = journal.deliveries([("named", receiver.reached("localhost", &[]).unwrap())]);
    while_delivering(&deliveries, until(&deliveries, |all| all[0].problem.is_some())).await;
    let problem = deliveries.status().subscribers.remove(0).problem.unwrap();
    assert!(problem.contains("allow_private") && !problem.contains("token"), "{problem}");
    assert!(receiver.take().is_empty());
}

#[tokio::test]
async fn a_subscriber_that_was_away_too_long_is_told_what_it_lost() {
    let (receiver, journal) =
        (Receiver::start(200).await, Journal::keeping(Retention { bytes: 1_000, ..EVERYTHING }));
    let deliveries = journal.deliveries([("late", receiver.target())]);
    journal.append(20);
    let left_out = || deliveries.status().subscribers[0].left_out;
    let before = left_out();
    while_delivering(&deliveries, until(&deliveries, |all| all[0].backlog == 0)).await;
    assert!(receiver.take()[0].starts_with("31337:log-gap"));
    assert_eq!([before, left_out()], [journal.log.status().expired; 2]);
}

#[tokio::test]
async fn a_reverted_dead_letter_is_not_sent_after_its_reversal() {
    let (receiver, journal) = (Receiver::start(500).await, Journal::new());
    journal.append(1);
    let deliveries = journal.deliveries([("one", receiver.target())]);
    while_delivering(&deliveries, async {
        until(&deliveries, |all| all[0].dead_letters == 1).await;
        receiver.take();
        receiver.status.store(200, Ordering::SeqCst);
        journal.log.transact(|transaction| transaction.set_reverted(&journal.ids()[0], true)).unwrap();
        deliveries.resend(None, None).unwrap();
        until(&deliveries, |all| all[0].dead_letters + all[0].backlog == 0).await;
    })
    .await;
    assert_eq!(receiver.take(), journal.ids()[1..]);
}

#[tokio::test]
async fn a_foreign_start_begins_with_the_oldest_event() {
    let (target, journal) = (Receiver::start(200).await.target(), Journal::new());
    journal.append(2);
    let start = "9-00000000".parse().unwrap();
    let one = Subscriber {
        name: "one".into(),
        filter: Filter::default(),
        start,
        attempts: 1,
        min_retry_time: Duration::ZERO,
        retry: TIMEOUT,
        target,
    };
    assert_eq!(Deliveries::open(journal.log, vec![one]).unwrap().status().subscribers[0].backlog, 2);
}

#[tokio::test]
async fn subscribers_are_replaced_in_the_middle_without_a_loss_or_a_repeat() {
    let (old, new, paused, slow) = tokio::join!(
        Receiver::start(204),
        Receiver::start(204),
        Receiver::start(204),
        Receiver::start(HANGS)
    );
    let journal = Journal::new();
    let deliveries = journal.deliveries([]);
    while_delivering(&deliveries, async {
        for round in 0..6 {
            journal.append(50);
            let moved = if round < 3 { &old } else { &new };
            let other = if round % 2 == 0 { ("slow", slow.target()) } else { ("paused", paused.target()) };
            deliveries.replace(subscribers([("moved", moved.target()), other])).unwrap();
            until(&deliveries, |all| all[0].backlog < 45).await;
        }
        until(&deliveries, |all| all.iter().all(|one| one.backlog == 0)).await;
    })
    .await;
    let (before, after) = (old.take(), new.take());
    assert!(before.len() > 100 && after.len() >= 150);
    assert_eq!([before, after].concat(), journal.ids());
    assert_eq!(paused.take(), journal.ids());
    assert_eq!(slow.take().len(), 1, "its first request is still in flight");
}

#[tokio::test]
async fn a_failing_receiver_is_left_when_its_name_points_elsewhere() {
    use test_support::http::{Name, answering};
    install_tls();
    let name = Name::of(&answering(503).await).await;
    let policy = AddressPolicy::allowing(&["127.0.0.1".into()]).unwrap();
    let webhook = Webhook::new(name.url.parse().unwrap(), vec![key()], policy, TIMEOUT).unwrap();
    let journal = Journal::new();
    journal.append(1);
    let deliveries = journal.deliveries([("one", Target::Webhook(webhook))]);
    let delivered = while_delivering(&deliveries, async {
        until(&deliveries, |all| all[0].problem.is_some()).await;
        name.point_at(&answering(200).await);
        until(&deliveries, |all| all[0].delivered == 1).await;
    });
    tokio::time::timeout(Duration::from_secs(30), delivered).await.expect("the name is followed");
}
