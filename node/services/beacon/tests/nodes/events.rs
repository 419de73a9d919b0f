//! Events: each once, with its first byte's time, through ends and silences of streams.

use crate::support::*;
use beacon::{BeaconEvent, BeaconNodes, EventKind, NodeId};
use common::time::unix_micros;
use std::time::Duration;
use types::{Root, Slot};

fn head(slot: u64) -> String {
    head_event(slot, ROOT)
}

const ROOT: &str = "0x3e8bd71d9925794b4f5e8623e15094ea6edc0fd206e3551e13dd2d10e08fbaba";

fn syncing(slot: u64) -> String {
    format!(
        r#"{{"data":{{"head_slot":"{slot}","sync_distance":"0","is_syncing":false,"is_optimistic":false,"el_offline":false}}}}"#
    )
}

fn slot_of(event: &BeaconEvent) -> Slot {
    let EventKind::Head(head) = event.kind else { panic!("{event:?}") };
    head.slot
}

#[tokio::test]
async fn a_head_event_carries_the_time_of_its_first_byte() {
    let node = FakeNode::start().await;
    let (nodes, _) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    let mut events = nodes.subscribe();
    let seen = node.wait_for(PATH_EVENTS, 1).await;
    assert_eq!(seen[0].query, "topics=head,head_v2,chain_reorg,finalized_checkpoint");
    assert_eq!(seen[0].headers["accept"], "text/event-stream");

    let text = head(700);
    let (first, rest) = text.split_at(20);
    let before = unix_micros();
    node.send_event(first);
    // The rest is sent only when the first part has been read: a request on another connection comes after
    // it.
    nodes.finality().await.unwrap();
    node.send_event(rest);
    let event = events.recv().await.unwrap();
    assert_eq!((slot_of(&event), event.node, event.name.as_str()), (Slot(700), NodeId(0), node.url.as_str()));
    assert!((before..=unix_micros()).contains(&event.first_byte_unix_micros));
    assert_eq!(nodes.status().head_slot(), Some(Slot(700)));
}

#[tokio::test]
async fn two_nodes_tell_and_each_event_comes_once() {
    let (a, b) = (FakeNode::start().await, FakeNode::start().await);
    let (nodes, _) = BeaconNodes::connect(&settings(&[&a, &b]), ANYTHING).await.unwrap();
    let mut events = nodes.subscribe();
    a.wait_for(PATH_EVENTS, 1).await;
    b.wait_for(PATH_EVENTS, 1).await;
    b.send_event(&head(701));
    let event = events.recv().await.unwrap();
    assert_eq!((slot_of(&event), event.node), (Slot(701), NodeId(1)), "whoever is first");
    a.send_event(&head(701));
    a.send_event(&head(702));
    let event = events.recv().await.unwrap();
    assert_eq!((slot_of(&event), event.node), (Slot(702), NodeId(0)), "701 does not come again");
}

#[tokio::test]
async fn a_head_that_is_not_verified_yet_does_not_hide_the_verified_one() {
    let (a, b) = (FakeNode::start().await, FakeNode::start().await);
    let (nodes, _) = BeaconNodes::connect(&settings(&[&a, &b]), ANYTHING).await.unwrap();
    let mut events = nodes.subscribe();
    a.wait_for(PATH_EVENTS, 1).await;
    b.wait_for(PATH_EVENTS, 1).await;
    let told = |event: BeaconEvent| {
        let EventKind::Head(head) = event.kind else { panic!("{event:?}") };
        (head.slot, head.execution_optimistic, event.node)
    };
    a.send_event(&head(701).replace("\"execution_optimistic\":false", "\"execution_optimistic\":true"));
    assert_eq!(told(events.recv().await.unwrap()), (Slot(701), true, NodeId(0)));
    b.send_event(&head(701));
    b.send_event(&head(702));
    assert_eq!(told(events.recv().await.unwrap()), (Slot(701), false, NodeId(1)));
    assert_eq!(told(events.recv().await.unwrap()), (Slot(702), false, NodeId(1)));
}

/// A block of Gloas is told of in `head` and `head_v2`, and in the latter again when its payload is there.
#[tokio::test]
async fn a_head_comes_once_in_whichever_forms_it_is_told() {
    let node = FakeNode::start().await;
    let (nodes, _) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    let mut events = nodes.subscribe();
    node.wait_for(PATH_EVENTS, 1).await;
    let recorded = include_str!("../answers/head_v2_event.txt");
    let full = recorded.replace("\"payload_status\":\"empty\"", "\"payload_status\":\"full\"");
    assert_ne!(full, recorded);
    for text in [recorded, &full, &head(9)] {
        node.send_event(text);
    }
    let EventKind::Head(first) = events.recv().await.unwrap().kind else { panic!("a head") };
    assert_eq!(first.slot, Slot(8));
    let roots =
        [first.previous_duty_dependent_root, first.current_duty_dependent_root].map(|r| r.to_string());
    assert!(roots[0].starts_with("0xaddf73d4") && roots[1].starts_with("0x96d128ff"), "{roots:?}");
    assert_eq!(slot_of(&events.recv().await.unwrap()), Slot(9));
}

#[tokio::test]
async fn a_node_that_does_not_know_the_newer_topic_is_asked_without_it() {
    let node = FakeNode::start().await;
    node.refuse_topic("head_v2");
    let (nodes, _) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    let mut events = nodes.subscribe();
    let seen = node.wait_for(PATH_EVENTS, 2).await;
    assert_eq!(seen[1].query, "topics=head,chain_reorg,finalized_checkpoint");
    node.send_event(&head(705));
    assert_eq!(slot_of(&events.recv().await.unwrap()), Slot(705));
    assert!(nodes.status().is_ready(), "it is no failure of the node");
}

#[tokio::test]
async fn an_ended_stream_is_opened_again() {
    let node = FakeNode::start().await;
    let (nodes, _) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    let mut events = nodes.subscribe();
    node.wait_for(PATH_EVENTS, 1).await;
    node.send_event(&head(703));
    events.recv().await.unwrap();
    node.end_events();
    node.wait_for(PATH_EVENTS, 2).await;
    node.send_event(&head(704));
    assert_eq!(slot_of(&events.recv().await.unwrap()), Slot(704));
}

#[tokio::test]
async fn a_stream_that_misses_a_head_of_its_node_is_opened_again() {
    let node = FakeNode::start().await;
    let mut settings = settings(&[&node]);
    settings.budgets.probe = Duration::from_millis(10);
    settings.budgets.events_look = Duration::from_millis(10);
    settings.budgets.events_deaf = Duration::from_millis(30);
    let (nodes, _) = BeaconNodes::connect(&settings, ANYTHING).await.unwrap();
    let _events = nodes.subscribe();
    node.wait_for(PATH_EVENTS, 1).await;
    // The probe sees a newer head, and no event tells of it.
    node.on(PATH_SYNCING, Answer::Json(200, syncing(900)));
    node.wait_for(PATH_EVENTS, 2).await;
}

#[tokio::test]
async fn an_unreadable_event_is_skipped_and_the_stream_goes_on() {
    let node = FakeNode::start().await;
    let (nodes, _) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    let mut events = nodes.subscribe();
    node.wait_for(PATH_EVENTS, 1).await;
    node.send_event("event: head\ndata: {\"slot\":\"x\"}\n\n: keep-alive\n\nevent: block\ndata: {}\n\n");
    let finalized = format!(
        "event: finalized_checkpoint\ndata: {{\"epoch\":\"3\",\"block\":\"{ROOT}\",\"state\":\"{ROOT}\"}}\n\n"
    );
    node.send_event(&finalized);
    let event = events.recv().await.unwrap();
    let EventKind::Finalized(finalized) = event.kind else { panic!("{event:?}") };
    assert_eq!((finalized.epoch.0, finalized.block), (3, ROOT.parse::<Root>().unwrap()));
    assert_eq!(nodes.status().events_dropped, 0);
}

#[tokio::test]
async fn the_streams_close_with_the_receiver() {
    let node = FakeNode::start().await;
    let (nodes, _) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    let events = nodes.subscribe();
    node.wait_for(PATH_EVENTS, 1).await;
    drop(events);
    node.until_streams_close().await;
}

#[tokio::test]
async fn a_subscription_moves_to_the_nodes_that_replace_the_old_ones() {
    let (old, new) = (FakeNode::start().await, FakeNode::start().await);
    let (nodes, _) = BeaconNodes::connect(&settings(&[&old]), ANYTHING).await.unwrap();
    let mut events = nodes.subscribe();
    old.wait_for(PATH_EVENTS, 1).await;
    let (_held, silent) = silent_port();
    let refused = nodes.try_others(&settings_of(vec![silent]), Duration::from_millis(100)).await;
    assert!(matches!(refused, Err(beacon::ReplaceError::NotReady(_))));

    let others = nodes.try_others(&settings(&[&new]), Duration::from_secs(60)).await.unwrap();
    assert_eq!(nodes.status().nodes[0].name.as_str(), old.url);
    let uninformed = nodes.uninformed();
    nodes.replace(others);
    assert!(nodes.status().is_ready() && uninformed.has_changed().unwrap());
    new.wait_for(PATH_EVENTS, 1).await;
    new.send_event(&head(700));
    assert_eq!(events.recv().await.unwrap().name.as_str(), new.url);
    old.until_streams_close().await;
}

#[tokio::test]
async fn a_silent_stream_is_followed_by_one_with_the_other_topics_and_then_by_a_note() {
    let (node, slot) = (FakeNode::start().await, std::sync::atomic::AtomicU64::new(100));
    let growing = move |_: &Seen| report(slot.fetch_add(1, std::sync::atomic::Ordering::Relaxed), 0, &[]);
    node.on(PATH_SYNCING, Answer::By(std::sync::Arc::new(growing)));
    let mut settings = settings(&[&node]);
    settings.budgets.probe = Duration::from_millis(10);
    settings.budgets.events_look = Duration::from_millis(10);
    settings.budgets.events_deaf = Duration::from_millis(800);
    let (nodes, _) = BeaconNodes::connect(&settings, ANYTHING).await.unwrap();
    let _events = nodes.subscribe();
    until("both sets of topics are tried", async || {
        node.seen(PATH_EVENTS).iter().any(|seen| !seen.query.contains("head_v2"))
    })
    .await;
    until("it is noted", async || nodes.status().notes().iter().any(|note| note.text.contains("no events")))
        .await;
    until("an event ends the note", async || {
        node.offer_event(&head(1_000_000));
        !nodes.status().nodes[0].lacks_events
    })
    .await;
}
