//! The justified epoch of several nodes, on which source floors are built.

use crate::support::*;
use beacon::{BeaconError, BeaconNodes, Settings};
use common::time::unix_seconds;
use types::{Epoch, Root};

fn checkpoints(justified: u8, is_optimistic: bool) -> Answer {
    let point =
        |epoch: u8| serde_json::json!({ "epoch": epoch.to_string(), "root": Root::repeat_byte(epoch) });
    let data = serde_json::json!({
        "previous_justified": point(justified - 1), "current_justified": point(justified), "finalized": point(justified - 1),
    });
    Answer::Json(200, serde_json::json!({ "execution_optimistic": is_optimistic, "data": data }).to_string())
}

async fn node(head: u64, justified: u8, flags: &[&str]) -> FakeNode {
    let node = FakeNode::start().await;
    node.on(PATH_SYNCING, report(head, if flags.contains(&"is_syncing") { 3 } else { 0 }, flags));
    node.on(PATH_FINALITY, checkpoints(justified, false));
    node
}

async fn connect(agreement: usize, nodes: &[&FakeNode]) -> BeaconNodes {
    BeaconNodes::connect(&Settings { agreement, ..settings(nodes) }, ANYTHING).await.unwrap().0
}

async fn justified(agreement: usize, nodes: &[&FakeNode]) -> Result<u64, BeaconError> {
    connect(agreement, nodes).await.justified().await.map(Epoch::get)
}

#[tokio::test]
async fn a_single_node_on_another_chain_neither_raises_nor_lowers_it() {
    let (a, b) = (node(100, 10, &[]).await, node(99, 10, &[]).await);
    for (head, epoch) in [(100, 11), (100, 9), (150, 17)] {
        let wrong = node(head, epoch, &[]).await;
        assert_eq!(justified(2, &[&wrong, &a, &b]).await, Ok(10));
        assert_eq!(connect(2, &[&wrong, &a, &b]).await.finality().await.unwrap().finalized.epoch, Epoch(9));
    }
}

#[tokio::test]
async fn without_agreement_it_is_not_known() {
    let (a, b) = (node(100, 11, &[]).await, node(100, 10, &[]).await);
    let error = justified(2, &[&a, &b]).await.unwrap_err().to_string();
    assert!(error.contains("epoch 11: 1 agree, 2 required"), "{error}");
    assert!(connect(2, &[&a, &b]).await.finality().await.is_err());
}

#[tokio::test]
async fn a_spare_on_a_minority_fork_makes_it_unknown_and_one_that_is_stuck_has_no_word() {
    let (high, low, stuck) = (node(100, 11, &[]).await, node(95, 10, &[]).await, node(40, 3, &[]).await);
    for nodes in [[&high, &low], [&low, &high]] {
        let error = justified(1, &nodes).await.unwrap_err().to_string();
        assert!(error.contains("epoch 10: 1 agree, 2 required"), "{error}");
    }
    assert_eq!(justified(1, &[&high, &stuck]).await, Ok(11));
}

#[tokio::test]
async fn nodes_that_sync_or_are_optimistic_have_no_word() {
    let sound = node(100, 10, &[]).await;
    let racing = node(100, 9, &[]).await;
    racing.on(PATH_FINALITY, checkpoints(9, true));
    for other in [node(100, 9, &["is_syncing"]).await, node(200, 9, &["is_optimistic"]).await, racing] {
        assert_eq!(justified(1, &[&sound, &other]).await, Ok(10));
        assert!(justified(1, &[&other]).await.is_err());
    }
}

#[tokio::test]
async fn a_node_that_does_not_answer_counts_with_what_it_last_reported() {
    let first = node(100, 10, &[]).await;
    let failing = node(100, 11, &[]).await;
    let nodes = connect(1, &[&first, &failing]).await;
    assert!(nodes.justified().await.is_err());
    failing.on(PATH_FINALITY, Answer::Json(503, "{}".into()));
    let error = nodes.justified().await.unwrap_err().to_string();
    assert!(error.contains("this beacon node last reported 11"), "{error}");
    assert_eq!(justified(1, &[&first, &failing]).await, Ok(10), "it has reported nothing since this start");
}

/// Makes it slot 100 by our clock, in epoch 12, for an hour.
fn in_slot_100(nodes: &[&FakeNode]) {
    let genesis = unix_seconds() - 100 * 3_600;
    for node in nodes {
        node.on(PATH_GENESIS, changed(GENESIS, "genesis_time", &genesis.to_string()));
        node.on(PATH_SPEC, changed(SPEC, "SECONDS_PER_SLOT", "3600"));
    }
}

#[tokio::test]
async fn a_dispute_does_not_end_because_the_node_with_the_later_epoch_drops_out() {
    for dropped in [report(100, 0, &["is_optimistic"]), report(40, 0, &[]), Answer::Json(502, "{}".into())] {
        let (high, low) = (node(100, 11, &[]).await, node(95, 10, &[]).await);
        let nodes = probed(&[&high, &low], 1).await;
        assert!(nodes.justified().await.is_err());
        high.on(PATH_SYNCING, dropped);
        high.on(PATH_FINALITY, checkpoints(3, false));
        next_report(&high).await;
        let error = nodes.justified().await.unwrap_err().to_string();
        assert!(error.contains("this beacon node last reported 11"), "{error}");
        low.on(PATH_FINALITY, checkpoints(11, false));
        assert_eq!(nodes.justified().await, Ok(Epoch(11)));
    }
}

#[tokio::test]
async fn a_spare_with_a_block_of_the_future_neither_lowers_nor_raises_it() {
    for epoch in [3, 11] {
        let (sound, ahead) = (node(100, 10, &[]).await, node(140, epoch, &[]).await);
        in_slot_100(&[&sound, &ahead]);
        assert!(justified(1, &[&sound, &ahead]).await.is_err());
    }
}

#[tokio::test]
async fn after_a_start_a_spare_alone_tells_only_an_epoch_than_which_none_is_later() {
    let (silent, spare) = (node(100, 11, &["is_syncing"]).await, node(100, 10, &[]).await);
    in_slot_100(&[&silent, &spare]);
    let error = justified(1, &[&silent, &spare]).await.unwrap_err().to_string();
    assert!(error.contains("the first node in beacon.urls"), "{error}");
    assert_eq!(justified(1, &[&spare, &silent]).await, Ok(10), "a silent spare is not waited for");
    spare.on(PATH_FINALITY, checkpoints(11, false));
    assert_eq!(justified(1, &[&silent, &spare]).await, Ok(11));
}

/// A node that has just started knows of no distance, and its old head is not recent because our clock is
/// further behind.
#[tokio::test]
async fn a_node_that_syncs_gets_no_word_from_a_clock_that_is_behind() {
    for (head, has_a_word) in [(100, true), (140, false)] {
        let starting = node(head, 10, &[]).await;
        starting.on(PATH_SYNCING, report(head, 0, &["is_syncing"]));
        in_slot_100(&[&starting]);
        assert_eq!(justified(1, &[&starting]).await.is_ok(), has_a_word, "{head}");
    }
}
