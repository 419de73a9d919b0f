//! A node that lacks the slot's block is not asked for attestation data while the vote can do without it.

use crate::support::*;
use beacon::{BeaconEvent, BeaconNodes, NodeId, Settings};
use std::time::Duration;
use tokio::sync::mpsc::Receiver;
use types::beacon::AttestationData;
use types::{CommitteeIndex, Decode, Encode, Root, Slot};

/// The slot of the recorded data, and its block.
const SLOT: Slot = Slot(18);
const BLOCK: Root = Root::repeat_byte(18);

/// Two nodes that have the block before, of which the first then tells of the slot's.
async fn first_has_told(
    change: impl FnOnce(&mut Settings),
) -> ([FakeNode; 2], BeaconNodes, Receiver<BeaconEvent>) {
    let both = [FakeNode::start().await, FakeNode::start().await];
    let data =
        AttestationData { beacon_block_root: BLOCK, ..AttestationData::from_ssz_bytes(DATA_SSZ).unwrap() };
    for node in &both {
        node.on(PATH_SYNCING, report(17, 1, &[]));
        node.on(PATH_DATA, Answer::Ssz(data.as_ssz_bytes()));
    }
    let mut settings = settings(&[&both[0], &both[1]]);
    change(&mut settings);
    let nodes = BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0;
    let mut events = nodes.subscribe();
    for node in &both {
        node.wait_for(PATH_EVENTS, 1).await;
    }
    both[0].send_event(&head_event(SLOT.0, &BLOCK.to_string()));
    events.recv().await.unwrap();
    (both, nodes, events)
}

async fn believed(nodes: &BeaconNodes) -> String {
    nodes.attestation_data(SLOT, CommitteeIndex(0), Some(NodeId(0))).await.unwrap().node.to_string()
}

/// Whatever was sent to the nodes before has arrived.
async fn settle(nodes: &BeaconNodes) {
    nodes.justified().await.unwrap();
}

#[tokio::test]
async fn the_node_that_told_of_the_block_is_the_only_one_asked() {
    let ([first, second], nodes, _events) = first_has_told(|_| {}).await;
    assert_eq!(believed(&nodes).await, first.url);
    settle(&nodes).await;
    assert!(second.seen(PATH_DATA).is_empty());
}

#[tokio::test]
async fn the_other_is_asked_when_the_first_fails_or_is_silent() {
    for (answer, patience) in [(Answer::Json(500, "{}".into()), 3_600_000), (Answer::Never, 20)] {
        let ([first, second], nodes, _events) =
            first_has_told(|settings| settings.budgets.data.patience = Duration::from_millis(patience)).await;
        first.on(PATH_DATA, answer);
        assert_eq!(believed(&nodes).await, second.url);
    }
}

#[tokio::test]
async fn a_second_voice_is_asked_when_it_has_the_block() {
    let ([first, second], nodes, _events) = first_has_told(|settings| settings.agreement = 2).await;
    let later = async {
        first.wait_for(PATH_DATA, 1).await;
        settle(&nodes).await;
        assert!(second.seen(PATH_DATA).is_empty());
        second.send_event(&head_event(SLOT.0, &BLOCK.to_string()));
    };
    tokio::join!(believed(&nodes), later);
    assert_eq!(second.seen(PATH_DATA).len(), 1);
}

#[tokio::test]
async fn a_second_voice_that_never_tells_of_the_block_is_asked_all_the_same() {
    let ([_, second], nodes, _events) = first_has_told(|settings| {
        settings.agreement = 2;
        settings.budgets.choice = Duration::from_millis(20);
    })
    .await;
    believed(&nodes).await;
    assert_eq!(second.seen(PATH_DATA).len(), 1);
}

#[tokio::test]
async fn a_second_voice_without_events_is_asked_when_it_reports_the_block() {
    let ([_, second], nodes, _events) = first_has_told(|settings| {
        settings.agreement = 2;
        settings.budgets.data.patience = Duration::from_millis(20);
        settings.budgets.choice = Duration::from_secs(3_600);
    })
    .await;
    second.then(PATH_SYNCING, [report(17, 1, &[]), report(SLOT.0, 0, &[])]);
    let before = second.seen(PATH_SYNCING).len();
    tokio::time::timeout(Duration::from_secs(20), believed(&nodes)).await.expect("no event will come");
    assert!(second.seen(PATH_SYNCING).len() >= before + 2, "it was asked before it had the block");
}
