//! Event streams: one connection per beacon node, kept open while there is a subscriber.
//!
//! The first node to send an event wins; duplicates are dropped, as are events from a node on another branch.
//! An optimistic head and the same head verified are different events, so that the first does not hide the
//! second. An event names its node, so that attestation data can be requested from a node that has that head.
//! Delivery goes through one bounded queue: if the subscriber does not keep up, the newest event is dropped
//! and counted, and the clock starts the duty instead. A closed stream is reopened after a delay, as is one
//! that misses a head that the health probe has seen; silence alone proves nothing, since slots may be empty.
//! The next head event makes up for missed ones.
//!
//! A node that does not know one topic may reject all with any status, close the stream, or leave it open and
//! silent. So after a stream without any head event, the other set of topics is tried.

use crate::http::call::Call;
use crate::http::error::CallError;
use crate::http::event::{BeaconEvent, EventKind, FORMER_TOPICS, Head, TOPICS, says_verified};
use crate::http::sse::Parser;
use crate::node::Node;
use crate::node::informed::note_reopened;
use crate::node::set::NodeSet;
use crate::node::supervise::Supervision;
use crate::node::verdicts::Validity;
use common::time::unix_micros;
use parking_lot::Mutex;
use reqwest::Response;
use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, interval, sleep};
use types::{Root, Slot};

/// Event queue capacity. A chain sends one to three events per slot.
pub const EVENT_QUEUE: usize = 64;
/// Events remembered for deduplication across nodes: some twenty slots' worth.
const REMEMBERED: usize = 64;

/// Advice for a node that sends no head events.
pub(crate) const NO_EVENTS: &str = "no events: its event stream misses new heads, so attestations start late unless another beacon node reports them. Allow /eth/v1/events \
 through every proxy, unbuffered";

/// The streams of replaced nodes stay open this long, so that no head is missed while the new ones open.
const OVERLAP: Duration = Duration::from_secs(1);

/// An event's kind. With its slot or epoch and block, it detects duplicates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Topic {
    /// A head that is not verified.
    Optimistic,
    Head,
    Reorg,
    Finalized,
}

/// The deduplicating queue of a subscription.
#[derive(Debug)]
pub(crate) struct Sink {
    seen: Mutex<VecDeque<(Topic, u64, Root)>>,
    out: mpsc::Sender<BeaconEvent>,
    dropped: Arc<AtomicU64>,
}

impl Sink {
    pub fn new(dropped: Arc<AtomicU64>) -> (Arc<Self>, mpsc::Receiver<BeaconEvent>) {
        let (out, events) = mpsc::channel(EVENT_QUEUE);
        let seen = Mutex::new(VecDeque::with_capacity(REMEMBERED));
        (Arc::new(Self { seen, out, dropped }), events)
    }

    /// Queues an event, unless another node already sent it.
    fn deliver(&self, event: BeaconEvent) {
        if !self.is_new(&event.kind) {
            return;
        }
        if let Err(mpsc::error::TrySendError::Full(event)) = self.out.try_send(event) {
            self.dropped.fetch_add(1, Ordering::Relaxed);
            tracing::warn!(node = %event.name, kind = ?event.kind, "beacon event dropped: queue full ({EVENT_QUEUE} events)");
        }
    }

    fn is_new(&self, kind: &EventKind) -> bool {
        let key = match kind {
            EventKind::Head(head) if head.execution_optimistic => {
                (Topic::Optimistic, head.slot.0, head.block)
            }
            EventKind::Head(head) => (Topic::Head, head.slot.0, head.block),
            EventKind::Reorg(reorg) => (Topic::Reorg, reorg.slot.0, reorg.new_head_block),
            EventKind::Finalized(finalized) => (Topic::Finalized, finalized.epoch.0, finalized.block),
        };
        let mut seen = self.seen.lock();
        if seen.contains(&key) {
            return false;
        }
        if seen.len() >= REMEMBERED {
            seen.pop_front();
        }
        seen.push_back(key);
        true
    }
}

/// Streams all nodes' events until the receiver is dropped.
pub(crate) async fn follow(sets: watch::Receiver<NodeSet>, supervision: Arc<Supervision>, sink: Arc<Sink>) {
    let stream = |node: Arc<Node>| {
        let (supervision, sink, sets) = (Arc::clone(&supervision), Arc::clone(&sink), sets.clone());
        async move {
            let deliver = |event: BeaconEvent| {
                let is_left_out = sets.borrow().members.belief(&supervision).is_left_out(event.node);
                if !is_left_out {
                    sink.deliver(event);
                }
            };
            keep_open(&node, &supervision, &deliver).await;
        }
    };
    follow_each(sets.clone(), sink.out.closed(), stream).await;
}

/// Runs a stream for each configured node, and for those that replace them, until `closed`.
pub(crate) async fn follow_each<F: Future<Output = ()> + Send + 'static>(
    mut sets: watch::Receiver<NodeSet>,
    closed: impl Future<Output = ()>,
    stream: impl Fn(Arc<Node>) -> F,
) {
    let follow_all = async {
        let mut streams = JoinSet::new();
        loop {
            let replaced = std::mem::take(&mut streams);
            let nodes = Arc::clone(&sets.borrow_and_update().members.nodes);
            for node in nodes.iter() {
                streams.spawn(stream(Arc::clone(node)));
            }
            if !replaced.is_empty() {
                sleep(OVERLAP).await;
            }
            drop(replaced);
            if sets.changed().await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        () = closed => {}
        () = follow_all => {}
    }
}

async fn keep_open(node: &Node, supervision: &Supervision, deliver: &impl Fn(BeaconEvent)) {
    node.until_usable().await;
    let (mut topics, mut watch) = ([TOPICS, FORMER_TOPICS], StreamWatch::new(node.health().head_slot));
    let mut was_open = false;
    loop {
        node.until_usable().await;
        let ended = tokio::select! {
            ended = read_stream(node, supervision, deliver, topics, (&mut watch, &mut was_open)) => ended,
            () = node.redialled.notified() => {
                // Heads that another machine had before are not missed.
                watch.told = watch.told.max(node.health().head_slot);
                continue;
            }
        };
        tracing::debug!(node = %node.name, reason = %ended, "event stream ended; reconnecting");
        if watch.has_failed {
            if !watch.has_heard {
                topics.reverse();
                record_missed_heads(node);
            } else {
                node.went_silent.notify_waiters();
            }
            watch = StreamWatch::new(node.health().head_slot);
        }
        let (budgets, is_hopeless) = (&supervision.budgets, ended.is_final() && node.health().lacks_events());
        sleep(if is_hopeless { budgets.probe } else { budgets.events_pause }).await;
    }
}

fn record_missed_heads(node: &Node) {
    let mut health = node.health();
    let was_known = health.lacks_events();
    health.deaf_streams = health.deaf_streams.saturating_add(1);
    if health.lacks_events() && !was_known {
        tracing::warn!(node = %node.name, "the beacon node sends {NO_EVENTS}");
    }
}

/// Detects an event stream that misses its node's heads, for one set of topics. It is kept across ordinary
/// reconnects.
#[derive(Debug)]
struct StreamWatch {
    told: Option<Slot>,
    missing_since: Option<Instant>,
    /// A head event arrived.
    has_heard: bool,
    /// A head was missed.
    has_failed: bool,
}

impl StreamWatch {
    /// Starts watching a new stream; heads up to `head` do not count as missed.
    const fn new(head: Option<Slot>) -> Self {
        Self { told: head, missing_since: None, has_heard: false, has_failed: false }
    }

    /// Records a head event.
    fn record_head(&mut self, head: Slot) {
        self.told = self.told.max(Some(head));
        self.has_heard = true;
    }

    /// Whether the stream has missed `head`, the node's reported head, for at least `limit`.
    fn has_missed_head(&mut self, head: Option<Slot>, now: Instant, limit: Duration) -> bool {
        if head <= self.told {
            self.missing_since = None;
            return false;
        }
        self.has_failed = now.duration_since(*self.missing_since.get_or_insert(now)) >= limit;
        self.has_failed
    }
}

/// Opens a stream with the first set of topics, or with the second if the node rejects that.
async fn open(node: &Node, topics: [&str; 2], deadline: Instant) -> Result<Response, CallError> {
    let [first, second] = topics.map(|topics| format!("/eth/v1/events?topics={topics}"));
    match node.http.open_stream(&first, deadline).await {
        Err(error) if error.is_final() || matches!(error, CallError::Status { status: 500, .. }) => {
            node.http.open_stream(&second, deadline).await
        }
        opened => opened,
    }
}

/// Records a head before its event is delivered. If the event does not say whether it is verified, that stays
/// unknown.
fn note_head(supervision: &Supervision, node: &Node, head: &Head, is_verified: bool) {
    supervision.heads.note(head.block, head.slot);
    if head.execution_optimistic {
        supervision.verdicts.note(node.id, head.block, Validity::Optimistic(head.slot));
        return;
    }
    node.health().history.push_event(*head);
    supervision.heads_changed.notify_one();
    if is_verified {
        supervision.verdicts.note(node.id, head.block, Validity::Verified);
    }
}

/// Reads a stream and returns why it ended.
async fn read_stream(
    node: &Node,
    supervision: &Supervision,
    deliver: &impl Fn(BeaconEvent),
    topics: [&str; 2],
    (watch, was_open): (&mut StreamWatch, &mut bool),
) -> CallError {
    let budgets = &supervision.budgets;
    let deadline = Instant::now() + budgets.of(Call::Events).total;
    let mut looks = interval(budgets.events_look);
    let has_missed_head = |watch: &mut StreamWatch| {
        let health = node.health();
        // A syncing node sends no head events, and a node's first known head predates the stream.
        if health.verified_head().is_none() || watch.told.is_none() {
            watch.told = watch.told.max(health.head_slot);
        }
        // Topics that have never worked are given up sooner.
        let limit = if watch.has_heard { budgets.events_deaf } else { budgets.events_deaf / 8 };
        watch.has_missed_head(health.head_slot, Instant::now(), limit)
    };
    let deaf = || CallError::Broken("the event stream missed a new head".into());
    if has_missed_head(watch) {
        return deaf();
    }
    let mut opening = pin!(open(node, topics, deadline));
    let opened = loop {
        tokio::select! {
            opened = &mut opening => break opened,
            _ = looks.tick() => if has_missed_head(watch) { return deaf() },
        }
    };
    let mut response = match opened {
        Ok(response) => response,
        Err(error) => {
            node.note_failure(Call::Events, &error);
            // Heads imported while down are not missed.
            if error.is_transport() {
                *watch = StreamWatch::new(node.health().head_slot);
            }
            return error;
        }
    };
    tracing::debug!(node = %node.name, "event stream open");
    if std::mem::replace(was_open, true) {
        note_reopened(supervision, node);
    }
    let mut parser = Parser::default();
    let mut frames = Vec::new();
    loop {
        let read = tokio::select! {
            read = response.chunk() => read,
            _ = looks.tick() => {
                if has_missed_head(watch) {
                    return deaf();
                }
                continue;
            }
        };
        let chunk = match read {
            Err(error) => return crate::http::transport_error(&error),
            Ok(None) => return CallError::Broken("the beacon node closed the stream".into()),
            Ok(Some(chunk)) => chunk,
        };
        if let Err(error) = parser.push(&chunk, unix_micros(), &mut frames) {
            return CallError::Malformed(error.to_string());
        }
        for frame in frames.drain(..) {
            let mut kind = match EventKind::read(&frame) {
                Ok(Some(kind)) => kind,
                Ok(None) => continue,
                Err(error) => {
                    tracing::warn!(node = %node.name, event = frame.event, %error, "unreadable event from the beacon node skipped");
                    continue;
                }
            };
            if let EventKind::Head(head) = &mut kind {
                if head.execution_optimistic && supervision.is_gloas() && supervision.may_ask(node) {
                    let is_following = !node.health().is_syncing();
                    head.execution_optimistic =
                        !(is_following && supervision.inspect_optimistic(node, head.block).await);
                }
                if head.execution_optimistic {
                    node.set_optimistic();
                } else if node.health().verified_head().is_none() {
                    // The node may have caught up, so probe it now.
                    node.trouble.notify_one();
                }
                node.health().note_head(head.slot, std::time::Instant::now());
                watch.record_head(head.slot);
            }
            if !supervision.may_ask(node) {
                continue;
            }
            if let EventKind::Head(head) = &kind {
                note_head(supervision, node, head, says_verified(&frame));
                node.told.send_replace(Some(head.slot));
            }
            deliver(BeaconEvent {
                node: node.id,
                name: node.name.clone(),
                first_byte_unix_micros: frame.first_byte_unix_micros,
                kind,
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::http::error::NodeName;
    use crate::http::event::{Finalized, NodeId};
    use types::Epoch;

    fn finalized(epoch: u64, node: usize) -> BeaconEvent {
        BeaconEvent {
            node: NodeId(node),
            name: NodeName::of(&"http://a:1".parse().unwrap()),
            first_byte_unix_micros: 0,
            kind: EventKind::Finalized(Finalized { epoch: Epoch(epoch), block: Root::ZERO }),
        }
    }

    #[test]
    fn empty_slots_are_no_sign_and_a_missing_head_is() {
        let (start, limit) = (Instant::now(), Duration::from_secs(6));
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut watch = StreamWatch::new(Some(Slot(7)));
        assert!(!watch.has_missed_head(Some(Slot(7)), at(100), limit), "no block for a long time");
        assert!(
            !watch.has_missed_head(Some(Slot(8)), at(101), limit),
            "the probe may be faster than the event"
        );
        watch.record_head(Slot(8));
        assert!(!watch.has_missed_head(Some(Slot(8)), at(108), limit));
        assert!(!watch.has_missed_head(Some(Slot(9)), at(109), limit));
        assert!(watch.has_missed_head(Some(Slot(10)), at(115), limit), "9 was never told");
        assert!(!StreamWatch::new(None).has_missed_head(None, at(0), limit));
    }

    #[test]
    fn the_first_teller_wins_and_a_full_queue_drops_and_counts() {
        let dropped = Arc::new(AtomicU64::new(0));
        let (sink, mut events) = Sink::new(Arc::clone(&dropped));
        sink.deliver(finalized(1, 0));
        sink.deliver(finalized(1, 1));
        let more = u64::try_from(EVENT_QUEUE).unwrap();
        for epoch in 0..more {
            sink.deliver(finalized(epoch + 2, 0));
        }
        assert_eq!(dropped.load(Ordering::Relaxed), 1);
        let mut received = Vec::new();
        while let Ok(event) = events.try_recv() {
            received.push(event);
        }
        assert_eq!(received.len(), EVENT_QUEUE);
        assert_eq!(received[0], finalized(1, 0));
        assert_eq!(received[1], finalized(2, 0), "the second telling of the first event is not there");
    }
}
