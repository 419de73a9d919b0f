//! A node's name is pointed at another machine, and the old one stays up.

use crate::support::*;
use beacon::{BeaconNodes, EventKind};
use std::time::Duration;
use test_support::http::Name;
use tokio::time::timeout;
use types::Slot;

const ROOT: &str = "0x1111111111111111111111111111111111111111111111111111111111111111";
/// Far more than following a name takes.
const MAX_WAIT: Duration = Duration::from_secs(30);

async fn behind_a_name(node: &FakeNode) -> (Name, BeaconNodes) {
    let name = Name::of(&node.url).await;
    let mut settings = settings_of(vec![name.url.clone()]);
    settings.budgets.probe = Duration::from_millis(10);
    settings.budgets.reverify = Duration::from_millis(50);
    (name, BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0)
}

async fn is_followed_after(path: &str, answer: Answer) {
    let old = FakeNode::start().await;
    let new = FakeNode::start().await;
    let (name, nodes) = behind_a_name(&old).await;
    let mut events = nodes.subscribe();
    let _slashings = nodes.slashings();
    old.wait_for(PATH_EVENTS, 2).await;

    name.point_at(&new.url);
    old.on(path, answer);
    // Both streams follow the name.
    timeout(MAX_WAIT, new.wait_for(PATH_EVENTS, 2)).await.unwrap();
    until("it is ready", async || nodes.status().is_ready()).await;
    until("the head is told", async || {
        new.offer_event(&head_event(700, ROOT));
        events.try_recv().is_ok_and(|event| matches!(event.kind, EventKind::Head(it) if it.slot == Slot(700)))
    })
    .await;
}

#[tokio::test]
async fn a_syncing_machine_is_left() {
    is_followed_after(PATH_SYNCING, report(18, 1_000, &["is_syncing"])).await;
}

#[tokio::test]
async fn an_optimistic_machine_is_left() {
    is_followed_after(PATH_SYNCING, report(18, 0, &["is_optimistic"])).await;
}

#[tokio::test]
async fn a_stalled_machine_is_left() {
    is_followed_after(PATH_SYNCING, report(18, 1_000, &[])).await;
}

#[tokio::test]
async fn a_machine_that_answers_errors_is_left() {
    is_followed_after(PATH_SYNCING, refusal(500, "broken")).await;
}

#[tokio::test]
async fn a_machine_on_another_chain_is_left() {
    is_followed_after(PATH_GENESIS, changed(GENESIS, "genesis_validators_root", ROOT)).await;
}

#[tokio::test]
async fn a_machine_that_is_synced_and_fails_calls_is_left() {
    let old = FakeNode::start().await;
    let new = FakeNode::start().await;
    let (name, nodes) = behind_a_name(&old).await;
    let _events = nodes.subscribe();
    old.wait_for(PATH_EVENTS, 1).await;
    name.point_at(&new.url);
    // Both fail, because a call that finds no idle connection reaches the new one by itself.
    for node in [&old, &new] {
        node.on(PATH_FINALITY, refusal(500, "broken"));
    }
    let followed = until("the stream has moved", async || {
        nodes.finality().await.unwrap_err();
        !new.seen(PATH_EVENTS).is_empty()
    });
    timeout(MAX_WAIT, followed).await.expect("the name is followed");
}

#[tokio::test]
async fn the_new_machines_chain_is_checked_before_it_is_ready() {
    let old = FakeNode::start().await;
    let new = FakeNode::start().await;
    new.on(PATH_GENESIS, changed(GENESIS, "genesis_validators_root", ROOT));
    let name = Name::of(&old.url).await;
    let mut settings = settings_of(vec![name.url.clone()]);
    settings.budgets.probe = Duration::from_millis(10);
    let nodes = BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0;
    old.on(PATH_SYNCING, report(18, 1_000, &["is_syncing"]));
    next_report(&old).await;
    name.point_at(&new.url);
    timeout(MAX_WAIT, new.wait_for(PATH_SYNCING, 2)).await.expect("the name is followed");
    assert!(!nodes.status().is_ready());
}
