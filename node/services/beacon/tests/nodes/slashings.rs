//! Slashings: heard beside the heads, found in blocks, and asked of every node.

use crate::support::*;
use beacon::{BeaconNodes, EventKind, NodeId, SaidSlashed};
use serde_json::{Value, json};
use std::time::Duration;
use test_support::beacon_chain::{BeaconChain, Config};
use types::{Epoch, PublicKeyBytes, Root, SignatureBytes, Slot, ValidatorIndex};

fn attestation(signers: impl IntoIterator<Item = u64>, (source, target): (u64, u64), head: u8) -> Value {
    let checkpoint = |epoch: u64| json!({ "epoch": epoch.to_string(), "root": Root::ZERO });
    json!({
        "attesting_indices": signers.into_iter().map(|index| index.to_string()).collect::<Vec<_>>(),
        "data": {
            "slot": "8", "index": "0", "beacon_block_root": Root::repeat_byte(head),
            "source": checkpoint(source), "target": checkpoint(target),
        },
        "signature": SignatureBytes([1; 96]),
    })
}

fn attestations(first: &Value, second: &Value) -> Value {
    json!({ "attestation_1": first, "attestation_2": second })
}

/// Each is a slot, a proposer and a body.
fn blocks(pair: [(u64, u64, u8); 2]) -> Value {
    let [first, second] = pair.map(|(slot, proposer, body)| {
        let message = json!({
            "slot": slot.to_string(), "proposer_index": proposer.to_string(),
            "parent_root": Root::ZERO, "state_root": Root::ZERO, "body_root": Root::repeat_byte(body),
        });
        json!({ "message": message, "signature": SignatureBytes([1; 96]) })
    });
    json!({ "signed_header_1": first, "signed_header_2": second })
}

fn event(kind: &str, data: &Value) -> String {
    format!("event: {kind}_slashing\ndata: {data}\n\n")
}

async fn offenders(slashings: &mut beacon::Slashings) -> Vec<u64> {
    slashings.next().await.unwrap().slashing.offenders().map(ValidatorIndex::get).collect()
}

#[tokio::test]
async fn only_a_slashable_pair_is_heard_and_only_who_signed_both_is_an_offender() {
    let node = FakeNode::start().await;
    let (nodes, _) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    let mut slashings = nodes.slashings();
    assert_eq!(node.wait_for(PATH_EVENTS, 1).await[0].query, "topics=attester_slashing,proposer_slashing");
    let honest = attestation([1, 2, 3], (3, 6), 1);
    let against = |other| event("attester", &attestations(&honest, &other));
    for harmless in [
        against(attestation([1], (3, 6), 1)),
        against(attestation([1], (6, 7), 2)),
        against(attestation([1], (3, 5), 2)),
        against(attestation([1, 1], (3, 6), 2)),
        event("proposer", &blocks([(9, 1, 1), (9, 1, 1)])),
        event("proposer", &blocks([(9, 1, 1), (10, 1, 2)])),
        event("proposer", &blocks([(9, 1, 1), (9, 2, 2)])),
        event("proposer", &json!({})),
    ] {
        node.send_event(&harmless);
    }
    for (offence, expected) in [
        (against(attestation([2, 4], (3, 6), 2)), 2),
        (against(attestation([3], (4, 5), 1)), 3),
        (against(attestation([0, 2], (2, 7), 1)), 2),
        (event("proposer", &blocks([(9, 5, 1), (9, 5, 2)])), 5),
        (event("proposer", &json!({ "version": "fulu", "data": blocks([(9, 6, 1), (9, 6, 2)]) })), 6),
    ] {
        node.send_event(&offence);
        assert_eq!(offenders(&mut slashings).await, [expected]);
    }
}

#[tokio::test]
async fn the_largest_slashing_is_heard_and_a_longer_event_ends_only_its_stream() {
    let node = FakeNode::start().await;
    let (nodes, _) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    let mut slashings = nodes.slashings();
    node.wait_for(PATH_EVENTS, 1).await;
    let all = |head| attestation(10_000_000..10_131_072, (3, 4), head);
    node.send_event(&event("attester", &attestations(&all(1), &all(2))));
    let heard = slashings.next().await.unwrap();
    assert_eq!((heard.slashing.offenders().count(), heard.node.unwrap().0), (131_072, NodeId(0)));

    node.send_event(&format!("event: attester_slashing\ndata: {}", "1".repeat(4 << 20)));
    node.wait_for(PATH_EVENTS, 2).await;
    node.send_event(&event("proposer", &blocks([(9, 5, 1), (9, 5, 2)])));
    assert_eq!(offenders(&mut slashings).await, [5]);
    assert!(nodes.status().is_ready());
}

#[tokio::test]
async fn a_node_that_refuses_the_topics_keeps_its_heads_and_shows_slashings_in_its_blocks() {
    let node = FakeNode::start().await;
    node.refuse_topic("attester_slashing");
    let (nodes, _) = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap();
    let (mut slashings, mut events) = (nodes.slashings(), nodes.subscribe());
    node.wait_for(PATH_EVENTS, 2).await;
    node.send_event(&head_event(700, &Root::ZERO.to_string()));
    assert!(matches!(events.recv().await.unwrap().kind, EventKind::Head(_)));

    let mut block: Value = serde_json::from_str(SIGNED_JSON).unwrap();
    let message = &mut block["data"]["message"];
    message["slot"] = "700".into();
    message["body"]["proposer_slashings"] = json!([blocks([(9, 5, 1), (9, 5, 2)])]);
    message["body"]["attester_slashings"] =
        json!([attestations(&attestation([1, 2], (3, 4), 1), &attestation([2], (3, 4), 2))]);
    node.on("/eth/v1/beacon/blinded_blocks/", Answer::ok(&block.to_string()));
    nodes.block_votes(Slot(700)).await.unwrap();
    assert_eq!([offenders(&mut slashings).await, offenders(&mut slashings).await], [[5], [2]]);
    assert!(nodes.status().is_ready());
    // Ten times the pause after a stream that merely broke.
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert_eq!(node.seen(PATH_EVENTS).len(), 2, "it is not asked again and again");
}

#[tokio::test]
async fn a_node_is_one_witness_however_often_or_late_it_says_so() {
    let (config, key) = (Config::new(5, 3), PublicKeyBytes([7; 48]));
    let (honest, liar) = (BeaconChain::start(config).await, BeaconChain::start(config).await);
    for (chain, first) in [(&honest, 1), (&liar, 2)] {
        chain.activate(PublicKeyBytes([first; 48]), Root::ZERO, 0);
        chain.activate(key, Root::ZERO, 0);
    }
    liar.change(key, |one| (one.status, one.exit_epoch) = ("active_slashed", 8));
    let again = liar.validator(key).unwrap();
    liar.state().validators.push(again);
    let nodes = probed(&[&honest.node, &liar.node], 1).await;
    let asked = [key, PublicKeyBytes([8; 48])];
    let said = async || nodes.said_slashed(&asked, Duration::ZERO).await.unwrap();
    let by = |witnesses| [SaidSlashed { public_key: key, epoch: Epoch(200), witnesses }];
    assert_eq!(said().await, by(1));
    honest.change(key, |one| (one.status, one.exit_epoch) = ("active_slashed", 8));
    assert_eq!(said().await, by(2));

    let keys = async |index| nodes.agreed_keys(&[ValidatorIndex(index)].into()).await;
    assert_eq!((keys(0).await, keys(1).await), (None, Some([(ValidatorIndex(1), key)].into())));
}

#[tokio::test]
async fn the_stream_of_slashings_is_opened_again_when_that_of_heads_goes_silent() {
    let node = FakeNode::start().await;
    let mut settings = settings(&[&node]);
    let (budgets, soon) = (&mut settings.budgets, Duration::from_millis(10));
    (budgets.probe, budgets.events_look, budgets.events_deaf) = (soon, soon, soon);
    let (nodes, _) = BeaconNodes::connect(&settings, ANYTHING).await.unwrap();
    let (_slashings, mut events) = (nodes.slashings(), nodes.subscribe());
    node.wait_for(PATH_EVENTS, 2).await;
    node.send_event(&head_event(18, &Root::ZERO.to_string()));
    events.recv().await.unwrap();
    node.on(PATH_SYNCING, report(19, 0, &[]));
    let opened = || node.seen(PATH_EVENTS).iter().filter(|seen| seen.query.contains("slashing")).count();
    until("it is opened again", async || opened() == 2).await;
}
