//! The main network's beacon nodes schedule no Gloas. Either they were not upgraded, or the fork is
//! postponed.
//!
//! The network is a file with the main network's chain id and contract, and without its bootnodes.

use serde_json::Value;
use test_support::beacon_node::{
    Answer, FINALITY, FakeNode, GENESIS, PATH_FINALITY, PATH_GENESIS, PATH_SPEC, PATH_SYNCING, SPEC, changed,
    report,
};
use test_support::http::background;
use types::NetworkRules;

use super::Node;
use crate::run::{NETWORK, finding, place};
use crate::support::Place;

const EXPECTED: u64 = 505_600;
const EPOCH_SECONDS: u64 = 24;
const LISTENS: &str = "listening for P2P connections";

fn schedule_gloas(beacon: &FakeNode, epoch: u64) {
    let mut spec: Value = serde_json::from_str(SPEC).unwrap();
    spec["data"]["DEPOSIT_CHAIN_ID"] = "1".into();
    spec["data"]["GLOAS_FORK_EPOCH"] = epoch.to_string().into();
    beacon.on(PATH_SPEC, Answer::ok(&spec.to_string()));
}

fn finalize(beacon: &FakeNode, epoch: u64) {
    let mut finality: Value = serde_json::from_str(FINALITY).unwrap();
    for checkpoint in ["previous_justified", "current_justified", "finalized"] {
        finality["data"][checkpoint]["epoch"] = epoch.to_string().into();
    }
    beacon.on(PATH_FINALITY, Answer::ok(&finality.to_string()));
}

/// A node's directory, and a beacon node without Gloas whose clock and head are in this epoch.
fn in_epoch(epoch: u64) -> (Place, FakeNode) {
    let beacon = background(FakeNode::start());
    let genesis = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs() - epoch * EPOCH_SECONDS;
    beacon.on(PATH_GENESIS, changed(GENESIS, "genesis_time", &genesis.to_string()));
    beacon.on(PATH_SYNCING, report(epoch * 8, 0, &[]));
    schedule_gloas(&beacon, u64::MAX);
    finalize(&beacon, epoch.min(EXPECTED) - 1);

    let place = place(&beacon.url);
    let contract = NetworkRules::builtin("mainnet").unwrap().contract.to_string();
    let network = NETWORK
        .replace("chain_id = 5", "chain_id = 1")
        .replace("0x5fbdb2315678afecb367f032d93f642f64180aa3", &contract);
    place.write("network.toml", &network, 0o644);
    (place, beacon)
}

fn forks_grade(place: &Place) -> Value {
    let ended = place.run(&["doctor", "--config", "capstan.toml", "--json"]);
    finding(&serde_json::from_str(&ended.stdout).unwrap(), "forks")["grade"].clone()
}

/// Returns once the node waits for its beacon nodes. It must not have begun to gossip.
fn until_it_waits(node: &mut Node<'_>) {
    loop {
        let line = node.until("");
        assert!(!line.contains(LISTENS), "the node runs by the rules from before the fork");
        if line.contains("waiting for a beacon node that knows Gloas") {
            return;
        }
    }
}

#[test]
fn before_the_expected_date_the_node_runs_and_warns() {
    let (place, beacon) = in_epoch(EXPECTED - 1_000);
    assert_eq!(forks_grade(&place), "warning");

    let mut node = Node::start(&place);
    node.until("registry sync interrupted");
    let status = node.status().to_string();
    assert!(status.contains("no beacon node schedules Gloas"), "{status}");
    node.stop();

    schedule_gloas(&beacon, EXPECTED + 100);
    assert_eq!(forks_grade(&place), "ok");
}

#[test]
fn after_that_date_the_node_waits_for_an_upgraded_beacon_node() {
    let (place, beacon) = in_epoch(EXPECTED + 100);
    assert_eq!(forks_grade(&place), "failed");
    let mut node = Node::start(&place);
    until_it_waits(&mut node);

    beacon.set_down(true);
    node.until("beacon node is not ready");
    schedule_gloas(&beacon, EXPECTED);
    beacon.set_down(false);
    let (code, log) = node.end();
    assert!(
        log.contains("exiting so that its service manager restarts it") && !log.contains(LISTENS),
        "{log}"
    );
    assert_eq!(code, 1);
}

#[test]
fn a_chain_that_finalizes_without_gloas_has_postponed_it() {
    let (place, beacon) = in_epoch(EXPECTED + 100);
    let mut node = Node::start(&place);
    until_it_waits(&mut node);

    finalize(&beacon, EXPECTED + 98);
    node.until(LISTENS);
    node.stop();
    assert_eq!(forks_grade(&place), "ok");
}
