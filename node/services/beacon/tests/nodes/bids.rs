//! The choice among beacon nodes whose blocks carry builders' bids.

use std::time::Duration;

use beacon::{BeaconNodes, BlockRequest, BuilderConfig, BuilderEntry};
use types::beacon::gloas::preferences::BuilderRequestAuth;
use types::{ByteList, SignatureBytes, Slot};

use crate::support::*;

const PATH_BLOCK: &str = "/eth/v4/validator/blocks/17";
const SELF_BUILT_BLOCK: &[u8] = include_bytes!("../answers/block_gloas_bare.ssz");
const RELAY: &str = "https://relay.example";

/// A beacon node's block under a bid. Amounts are in gwei.
#[derive(Clone, Copy)]
struct Bid {
    enforced: u64,
    promised: u64,
    /// `Eth-Execution-Payload-Value`
    reported: u64,
    /// `Eth-Builder-Url`
    builder: Option<&'static str>,
}

const GOSSIPED: Bid = Bid { enforced: 100, promised: 0, reported: 100, builder: None };
/// As Lighthouse 9.0.0 reports it: with all that is promised.
const PROMISING: Bid = Bid { enforced: 10, promised: 200, reported: 210, builder: Some(RELAY) };

async fn node_with(bid: Bid) -> FakeNode {
    let mut block = SELF_BUILT_BLOCK.to_vec();
    // The builder's index is followed by the slot, the value and the execution payment.
    let at = block.windows(8).position(|window| window == [0xff; 8]).unwrap();
    block[at..at + 32]
        .copy_from_slice([5, 17, bid.enforced, bid.promised].map(u64::to_le_bytes).as_flattened());
    let mut headers = vec![
        ("eth-consensus-version", "gloas"),
        ("eth-execution-payload-included", "false"),
        ("eth-execution-payload-value", &*format!("{}000000000", bid.reported).leak()),
    ];
    headers.extend(bid.builder.map(|url| ("eth-builder-url", url)));
    let node = FakeNode::start().await;
    node.on(PATH_SPEC, changed(SPEC, "GLOAS_FORK_EPOCH", "1"));
    node.on(PATH_BLOCK, Answer::SszWith(block, headers.leak()));
    node
}

fn entry(url: &str, max_execution_payment: u64) -> BuilderEntry {
    let auth = BuilderRequestAuth { data: ByteList::new(b"a".to_vec()).unwrap(), slot: Slot(17) };
    BuilderEntry {
        url: url.into(),
        auth: auth.sign(SignatureBytes([9; 96])),
        public_keys: Vec::new(),
        max_execution_payment,
        min_bid: 0,
        boost: 100,
    }
}

async fn beats_gossip(bid: Bid, builders: &[BuilderEntry]) -> bool {
    let gossiped = node_with(GOSSIPED).await;
    let direct = node_with(bid).await;
    let nodes = BeaconNodes::connect(&settings(&[&gossiped, &direct]), ANYTHING).await.unwrap().0;
    let request = BlockRequest {
        boost: 100,
        builders: BuilderConfig { min_bid: 0, builders: builders.to_vec() },
        wait: Duration::from_secs(60),
        ..BlockRequest::unsigned(Slot(17))
    };
    let produced = nodes.produce_block(&request).await.unwrap();
    assert_eq!(produced.offers.len(), 2);
    produced.node.as_str() == direct.url
}

#[tokio::test]
async fn a_builders_terms_hold_however_the_beacon_node_spells_its_url() {
    for (listed, returned) in [
        (RELAY, "https://relay.example/"),
        ("HTTPS://Relay.Example:443", "https://relay.example/"),
        ("https://me@relay.example?key=1", "https://me@relay.example/?key=1"),
    ] {
        let builders = [entry("https://other.example", 0), BuilderEntry { boost: 200, ..entry(listed, 0) }];
        let bid = Bid { enforced: 60, promised: 0, reported: 60, builder: Some(returned) };
        assert!(beats_gossip(bid, &builders).await, "{listed}");
        assert!(!beats_gossip(Bid { builder: None, ..bid }, &builders).await, "it came by gossip");
    }
}

#[tokio::test]
async fn a_trusted_payment_counts_though_the_beacon_node_leaves_it_out() {
    // As Prysm 7.5.0 reports it.
    assert!(beats_gossip(Bid { reported: 10, ..PROMISING }, &[entry(RELAY, u64::MAX)]).await);
}

#[tokio::test]
async fn a_payment_counts_only_as_far_as_it_is_trusted() {
    assert!(!beats_gossip(PROMISING, &[entry(RELAY, 0)]).await);
    assert!(!beats_gossip(PROMISING, &[entry(RELAY, 90)]).await);
    assert!(beats_gossip(PROMISING, &[entry(RELAY, 91)]).await);
}

#[tokio::test]
async fn a_payment_that_may_be_of_several_builders_gets_the_least_trust_of_them() {
    assert!(!beats_gossip(PROMISING, &[entry(RELAY, u64::MAX), entry(RELAY, 0)]).await);
    let unnamed = Bid { builder: None, ..PROMISING };
    assert!(beats_gossip(unnamed, &[entry(RELAY, u64::MAX), entry("https://other.example", 91)]).await);
    assert!(!beats_gossip(unnamed, &[entry(RELAY, u64::MAX), entry("https://other.example", 0)]).await);
    assert!(!beats_gossip(unnamed, &[]).await);
}
