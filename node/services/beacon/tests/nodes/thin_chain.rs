//! A chain with few blocks and no finality, and a node that really is behind.

use crate::support::*;
use beacon::BeaconNodes;
use std::time::Duration;
use types::{CommitteeIndex, Epoch, SignatureBytes, Slot};

#[tokio::test]
async fn nodes_stay_ready_and_serve_through_long_gaps() {
    for distance in [4, 20, 100] {
        let (a, b) = (FakeNode::start().await, FakeNode::start().await);
        for node in [&a, &b] {
            node.on(PATH_SYNCING, report(1, distance, &[]));
            node.on("/eth/v3/validator/blocks/21", Answer::Json(200, BLOCK_JSON.into()));
        }
        let nodes = probed(&[&a, &b], 2).await;
        nodes.attestation_data(Slot(18), CommitteeIndex(0), None).await.unwrap();
        nodes.produce_block(&beacon::BlockRequest::new(Slot(21), SignatureBytes([3; 96]))).await.unwrap();
        assert_eq!(nodes.justified().await, Ok(Epoch(0)));
        let status = nodes.status();
        assert!(status.is_ready() && status.notes().is_empty(), "{status:?}");
    }
}

#[tokio::test]
async fn a_syncing_node_that_refuses_is_left_alone_until_it_is_synced() {
    let node = FakeNode::start().await;
    node.on(PATH_SYNCING, report(1, 900, &["is_syncing"]));
    node.then(PATH_DATA, [Answer::Json(503, "{}".into()), Answer::Ssz(DATA_SSZ.to_vec())]);
    let mut settings = settings(&[&node]);
    settings.budgets.retry = Duration::from_secs(3_600);
    let (resting, _) = BeaconNodes::connect(&settings, ANYTHING).await.unwrap();
    for _ in 0..50 {
        assert!(resting.attestation_data(Slot(18), CommitteeIndex(0), None).await.unwrap_err().is_syncing());
    }
    resting.finality().await.unwrap();
    let asked = [PATH_DATA, PATH_SYNCING].map(|path| node.seen(path).len());
    assert_eq!(asked, [1, 1], "and other calls are still made");

    node.then(PATH_DATA, [Answer::Json(503, "{}".into()), Answer::Ssz(DATA_SSZ.to_vec())]);
    settings.budgets.probe = Duration::from_millis(10);
    let (nodes, _) = BeaconNodes::connect(&settings, ANYTHING).await.unwrap();
    nodes.attestation_data(Slot(18), CommitteeIndex(0), None).await.unwrap_err();
    node.on(PATH_SYNCING, report(18, 0, &[]));
    next_report(&node).await;
    nodes.attestation_data(Slot(18), CommitteeIndex(0), None).await.unwrap();
}
