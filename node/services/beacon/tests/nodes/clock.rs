//! What the dates of answers say about our clock, over real HTTP: client and server here have the same one.

use crate::support::*;
use beacon::BeaconNodes;
use common::time::unix_seconds;
use types::PublicKeyBytes;

#[tokio::test]
async fn the_dates_of_answers_bound_the_offset_of_our_clock() {
    let node = FakeNode::start().await;
    let nodes = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap().0;
    for _ in 0..20 {
        nodes.validators(&[PublicKeyBytes([1; 48])]).await.unwrap();
    }
    let status = nodes.status();
    let offset = status.nodes[0].clock.unwrap();
    // However fast or slow the answers were, the truth is within the bounds.
    assert!(offset.ahead_micros.unsigned_abs() <= offset.error_micros, "{offset:?}");
}

/// A node of a chain with slots of an hour, whose slot 100 has just begun by our clock.
async fn on_a_slow_chain(head: u64, distance: u64, date_ahead: i64) -> (FakeNode, BeaconNodes) {
    let node = FakeNode::start().await;
    let genesis = unix_seconds() - 100 * 3_600;
    node.on(PATH_GENESIS, changed(GENESIS, "genesis_time", &genesis.to_string()));
    node.on(PATH_SPEC, changed(SPEC, "SECONDS_PER_SLOT", "3600"));
    node.on(PATH_SYNCING, report(head, distance, &[]));
    node.date_ahead(date_ahead);
    let nodes = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap().0;
    (node, nodes)
}

#[tokio::test]
async fn a_date_that_the_chain_contradicts_is_set_aside_until_it_fits_again() {
    for (head, distance) in [(100, 0), (75, 25)] {
        let (node, nodes) = on_a_slow_chain(head, distance, -7_200).await;
        let status = nodes.status();
        assert!(status.is_ready() && status.nodes[0].clock.is_none(), "{status:?}");
        assert!(status.nodes[0].wrong_date.unwrap().ahead_micros > 7_000_000_000);
        assert!(status.notes()[0].text.contains("wrong Date header"), "{:?}", status.notes());
        node.date_ahead(0);
        for _ in 0..20 {
            nodes.finality().await.unwrap();
        }
        let status = nodes.status();
        assert!(status.nodes[0].clock.is_some() && status.notes().is_empty(), "{status:?}");
    }
}

#[tokio::test]
async fn a_date_that_the_chain_bears_out_shows_our_clock_to_be_wrong_with_the_first_answers() {
    for (head, distance, slots_ahead) in [(97, 0, -3), (72, 25, -3), (103, 0, 3), (78, 25, 3)] {
        let (_node, nodes) = on_a_slow_chain(head, distance, slots_ahead * 3_600).await;
        let status = nodes.status();
        let offset = status.nodes[0].clock.unwrap();
        assert!(
            offset.ahead_micros.abs_diff(-slots_ahead * 3_600_000_000) <= offset.error_micros,
            "{offset:?}"
        );
        assert_eq!(status.nodes[0].wrong_date, None);
    }
}

#[tokio::test]
async fn the_only_node_with_a_block_of_the_future_is_named() {
    let (sound, ahead) = (FakeNode::start().await, FakeNode::start().await);
    let genesis = unix_seconds() - 100 * 3_600;
    for (node, head) in [(&sound, 90), (&ahead, 140)] {
        node.on(PATH_GENESIS, changed(GENESIS, "genesis_time", &genesis.to_string()));
        node.on(PATH_SPEC, changed(SPEC, "SECONDS_PER_SLOT", "3600"));
        node.on(PATH_SYNCING, report(head, 0, &[]));
    }
    let nodes = probed(&[&sound, &ahead], 1).await;
    let named = || {
        nodes.status().notes().into_iter().map(|note| note.text).find(|text| text.contains("future block"))
    };
    assert!(named().unwrap().contains(&ahead.url));
    ahead.on(PATH_SYNCING, report(100, 0, &[]));
    next_report(&ahead).await;
    assert_eq!(named(), None);
}

#[tokio::test]
async fn dates_that_are_still_lacking_can_be_asked_for() {
    let node = FakeNode::start().await;
    let settings = beacon::Settings { spare_connections: 0, ..settings(&[&node]) };
    let nodes = BeaconNodes::connect(&settings, ANYTHING).await.unwrap().0;
    nodes.complete_clocks().await;
    assert!(nodes.status().nodes[0].clock.is_some());
}

/// Grandine says so while it fetches old blocks, and a node without peers before it knows how far it is
/// behind.
#[tokio::test]
async fn syncing_at_no_distance_is_being_synced_only_with_a_recent_head() {
    for (head, is_ready) in [(100, true), (90, false)] {
        let (node, _) = on_a_slow_chain(head, 0, 0).await;
        node.on(PATH_SYNCING, report(head, 0, &["is_syncing"]));
        assert_eq!(probed(&[&node], 1).await.status().is_ready(), is_ready, "{head}");
    }
}
