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
    for (answer, delay_millis) in [(Answer::Json(500, "{}".into()), 3_600_000), (Answer::Never, 20)] {
        let ([first, second], nodes, _events) = first_has_told(|settings| {
            settings.budgets.data.hedge_delay = Duration::from_millis(delay_millis);
        })
        .await;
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
        settings.budgets.data.hedge_delay = Duration::from_millis(20);
        settings.budgets.choice = Duration::from_secs(3_600);
    })
    .await;
    second.then(PATH_SYNCING, [report(17, 1, &[]), report(SLOT.0, 0, &[])]);
    let before = second.seen(PATH_SYNCING).len();
    tokio::time::timeout(Duration::from_secs(20), believed(&nodes)).await.expect("no event will come");
    assert!(second.seen(PATH_SYNCING).len() >= before + 2, "it was asked before it had the block");
}

/// Nodes of which two must agree; the first has the block of an epoch's first slot, whose vote is due, and
/// the others lack it.
async fn late_for_a_target<const N: usize>(total: Duration) -> ([FakeNode; N], BeaconNodes) {
    let data = AttestationData { slot: Slot(16), ..AttestationData::from_ssz_bytes(DATA_SSZ).unwrap() };
    let mut all = Vec::new();
    for place in 0..N {
        let node = FakeNode::start().await;
        node.on(PATH_SYNCING, report(if place == 0 { 16 } else { 15 }, 0, &[]));
        node.on(PATH_DATA, Answer::Ssz(data.as_ssz_bytes()));
        all.push(node);
    }
    let mut settings = Settings { agreement: 2, ..settings(&all.iter().collect::<Vec<_>>()) };
    settings.budgets.data = beacon::Budget { total, hedge_delay: Duration::from_millis(10) };
    settings.budgets.choice = Duration::from_millis(10);
    (all.try_into().ok().unwrap(), BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0)
}

#[tokio::test]
async fn a_voice_that_cannot_agree_without_the_target_is_not_asked_before_it_has_it() {
    for source in [Some(NodeId(0)), None] {
        let ([_, late], nodes) = late_for_a_target(Duration::from_millis(400)).await;
        let ask = || nodes.attestation_data(Slot(16), CommitteeIndex(0), source);
        let error = ask().await.unwrap_err();
        assert!(late.seen(PATH_DATA).is_empty() && !error.is_final(), "{error}");
        late.on(PATH_SYNCING, report(16, 0, &[]));
        until("both agree", async || ask().await.is_ok()).await;
    }
}

#[tokio::test]
async fn voices_that_can_agree_without_the_target_are_asked_when_the_vote_is_due() {
    let ([first, ..], nodes) = late_for_a_target::<3>(Duration::from_secs(60)).await;
    first.on(PATH_DATA, refusal(500, "no"));
    nodes.attestation_data(Slot(16), CommitteeIndex(0), Some(NodeId(0))).await.unwrap();
}
