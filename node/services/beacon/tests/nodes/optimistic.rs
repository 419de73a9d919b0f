//! Nodes whose execution client has not verified their head: nothing that will be signed comes from them, or
//! names such a block.

use crate::support::*;
use beacon::{BeaconError, BeaconEvent, BeaconNodes, CallError, DataAnswer, NodeId};
use std::fmt::{Debug, Display};
use tokio::sync::mpsc::Receiver;
use types::beacon::AttestationData;
use types::{BeaconFork, CommitteeIndex, Decode, Encode, Root, SignatureBytes, Slot};

/// The heads of slots 17 and 18; the recorded attestation data are of slot 18.
const OLD: Root = Root::repeat_byte(17);
const NEW: Root = Root::repeat_byte(18);
const OPTIMISTIC: &[&str] = &["is_optimistic"];

const PATH_BLOCK: &str = "/eth/v3/validator/blocks/21";
const PATH_PAYLOAD: &str = "/eth/v1/validator/payload_attestation_data";
const PAYLOAD_JSON: &str = include_str!("../answers/payload_attestation_data.json");

fn data(head: Root) -> AttestationData {
    AttestationData { beacon_block_root: head, ..AttestationData::from_ssz_bytes(DATA_SSZ).unwrap() }
}

async fn at(slot: u64, head: Root, flags: &[&str]) -> FakeNode {
    let node = FakeNode::start().await;
    node.on(PATH_SYNCING, report(slot, 0, flags));
    node.on(PATH_DATA, Answer::Ssz(data(head).as_ssz_bytes()));
    node
}

fn path(block: impl Display) -> String {
    format!("/eth/v1/beacon/headers/{block}")
}

/// Some nodes call every block canonical that is asked for by its root.
fn header(root: Root, slot: u64, is_optimistic: bool) -> Answer {
    let data = serde_json::json!({ "root": root, "canonical": true, "header": { "message": { "slot": slot.to_string() } } });
    Answer::Json(200, serde_json::json!({ "execution_optimistic": is_optimistic, "data": data }).to_string())
}

async fn connect(nodes: &[&FakeNode]) -> BeaconNodes {
    BeaconNodes::connect(&settings(nodes), ANYTHING).await.unwrap().0
}

/// Has a node announce a head, with this in place of the usual field, and waits until that is known.
async fn announce(node: &FakeNode, events: &mut Receiver<BeaconEvent>, slot: u64, root: Root, field: &str) {
    node.wait_for(PATH_EVENTS, 1).await;
    node.send_event(&head_event(slot, &root.to_string()).replace(VERIFIED, field));
    events.recv().await.unwrap();
}

const VERIFIED: &str = ",\"execution_optimistic\":false";
const UNVERIFIED: &str = ",\"execution_optimistic\":true";

async fn vote(nodes: &BeaconNodes) -> Result<DataAnswer, BeaconError> {
    nodes.attestation_data(Slot(18), CommitteeIndex(0), Some(NodeId(0))).await
}

fn refusal<T: Debug>(result: Result<T, BeaconError>) -> CallError {
    let BeaconError::AllFailed { mut attempts, .. } = result.unwrap_err() else { panic!("nobody was tried") };
    attempts.remove(0).1
}

#[tokio::test]
async fn the_newer_head_of_an_optimistic_node_is_not_voted_for_nor_waited_for() {
    let (optimistic, sound) = (at(18, NEW, OPTIMISTIC).await, at(15, OLD, &[]).await);
    let nodes = connect(&[&optimistic, &sound]).await;
    let mut events = nodes.subscribe();
    announce(&optimistic, &mut events, 18, NEW, UNVERIFIED).await;
    assert_eq!(vote(&nodes).await.unwrap().data, data(OLD));
    assert!(optimistic.seen(PATH_DATA).is_empty());
    assert!(nodes.is_unverified(NEW) && !nodes.is_unverified(OLD));
    let status = nodes.status();
    assert!(status.is_ready() && status.nodes[0].score.unwrap().0 < 1_000_000, "it does not lag: {status:?}");
    assert_eq!((status.nodes[0].optimistic, status.nodes[1].optimistic), (Some(false), Some(true)));
    let notes = status.notes();
    assert!(
        notes.len() == 1 && notes[0].text.contains(&format!("{}: optimistic", optimistic.url)),
        "{notes:?}"
    );
    nodes.prepare_proposers(&[(types::ValidatorIndex(1), types::Address::ZERO)]).await.ok();
    optimistic.wait_for("/eth/v1/validator/prepare_beacon_proposer", 1).await;
}

#[tokio::test]
async fn a_head_that_neither_event_nor_report_has_told_of_yet_is_confirmed_first() {
    for serves_headers in [true, false] {
        let (racing, sound) = (at(17, NEW, &[]).await, at(17, OLD, &[]).await);
        racing.share_head();
        sound.share_head();
        let nodes = connect(&[&racing, &sound]).await;
        if serves_headers {
            racing.on(&path(NEW), header(NEW, 18, true));
        } else {
            racing.on(PATH_SYNCING, report(18, 0, OPTIMISTIC));
        }
        assert_eq!(vote(&nodes).await.unwrap().data, data(OLD));
        assert!(nodes.is_unverified(NEW) && racing.seen(PATH_DATA).len() == 1);
    }
}

#[tokio::test]
async fn a_node_that_turns_optimistic_after_its_answer_does_not_block_that_head_for_others() {
    let (racing, sound) = (at(17, OLD, &[]).await, at(17, OLD, &[]).await);
    sound.then(PATH_DATA, [Answer::Json(404, "{}".into()), Answer::Ssz(data(OLD).as_ssz_bytes())]);
    sound.on(&path(OLD), Answer::Json(501, "{}".into()));
    let nodes = connect(&[&racing, &sound]).await;
    racing.on(PATH_SYNCING, report(18, 0, OPTIMISTIC));
    vote(&nodes).await.unwrap_err();
    assert_eq!(vote(&nodes).await.unwrap().node.as_str(), sound.url);
    assert_eq!(nodes.status().nodes[0].failed_permille, 0, "to serve no headers is no fault");
}

#[tokio::test]
async fn an_event_without_the_field_proves_nothing_and_silences_nobody() {
    for is_optimistic in [true, false] {
        let node = at(17, NEW, &[]).await;
        let nodes = connect(&[&node]).await;
        announce(&node, &mut nodes.subscribe(), 18, NEW, "").await;
        assert!(!nodes.is_unverified(NEW));
        let bare = r#"{"data":{"head_slot":"18","sync_distance":"0","is_syncing":false}}"#;
        let said = if is_optimistic { report(18, 0, OPTIMISTIC) } else { Answer::Json(200, bare.into()) };
        node.on(PATH_SYNCING, said);
        assert_eq!(vote(&nodes).await.is_err(), is_optimistic);
    }
}

#[tokio::test]
async fn a_head_that_cannot_be_confirmed_is_not_voted_for() {
    let node = at(18, NEW, &[]).await;
    let nodes = connect(&[&node]).await;
    node.on(PATH_SYNCING, Answer::Json(500, "{}".into()));
    assert!(matches!(refusal(vote(&nodes).await), CallError::Status { status: 500, .. }));
}

#[tokio::test]
async fn another_node_verifies_a_block_by_its_event_or_when_it_is_asked() {
    for has_events in [true, false] {
        let (optimistic, sound) = (at(18, NEW, OPTIMISTIC).await, at(18, NEW, &[]).await);
        let nodes = probed(&[&optimistic, &sound], 1).await;
        let mut events = nodes.subscribe();
        announce(&optimistic, &mut events, 18, NEW, UNVERIFIED).await;
        assert!(nodes.is_unverified(NEW));
        if has_events {
            announce(&sound, &mut events, 18, NEW, VERIFIED).await;
        } else {
            sound.on(&path(18), header(NEW, 18, false));
        }
        until("it is verified", async || !nodes.is_unverified(NEW)).await;
        assert_eq!(vote(&nodes).await.unwrap().node.as_str(), sound.url);
    }
}

#[tokio::test]
async fn a_block_is_verified_when_its_node_has_caught_up_on_that_chain() {
    for serves_headers in [true, false] {
        let node = at(18, NEW, OPTIMISTIC).await;
        let nodes = probed(&[&node], 1).await;
        announce(&node, &mut nodes.subscribe(), 18, NEW, UNVERIFIED).await;
        assert_eq!(refusal(vote(&nodes).await), CallError::Optimistic);
        node.on(PATH_SYNCING, report(18, 0, &[]));
        next_report(&node).await;
        assert!(nodes.status().is_ready() && nodes.is_unverified(NEW), "the report alone proves nothing");
        if serves_headers {
            node.on(&path(18), header(NEW, 18, false));
            until("it is verified", async || !nodes.is_unverified(NEW)).await;
        }
        assert_eq!(vote(&nodes).await.unwrap().data, data(NEW));
        assert!(!nodes.is_unverified(NEW));
    }
}

#[tokio::test]
async fn a_block_that_turned_out_invalid_stays_unverified() {
    let node = at(18, NEW, OPTIMISTIC).await;
    node.on(&path("head"), header(NEW, 18, true));
    let nodes = probed(&[&node], 1).await;
    assert!(nodes.is_unverified(NEW), "known without an event");
    // The head goes back, and an invalid block is not optimistic any more.
    node.on(&path(NEW), header(NEW, 18, false));
    node.on(PATH_SYNCING, report(17, 1, &[]));
    next_report(&node).await;
    assert_eq!(refusal(vote(&nodes).await), CallError::Unverified { block: NEW });
    // The chain goes on with another block of that slot.
    node.on(&path(18), header(Root::repeat_byte(99), 18, false));
    node.on(PATH_SYNCING, report(19, 0, &[]));
    next_report(&node).await;
    node.wait_for(&path(18), node.seen(&path(18)).len() + 2).await;
    assert_eq!(refusal(vote(&nodes).await), CallError::Unverified { block: NEW });
    assert!(nodes.is_unverified(NEW) && nodes.status().is_ready());
}

/// Asks for a block, an aggregate, a contribution and payload data; says how each went.
async fn other_duties(nodes: &BeaconNodes) -> [Result<(), BeaconError>; 4] {
    let data_root = "0xe5aa6cc39ab9f981d1a073628f41a154c181219c2bc57eda4cf048b3c7623a87".parse().unwrap();
    [
        nodes.produce_block(&beacon::BlockRequest::new(Slot(21), SignatureBytes([3; 96]))).await.map(drop),
        nodes.aggregate(Slot(20), BeaconFork::Fulu, data_root, CommitteeIndex(2)).await.map(drop),
        nodes.contribution(Slot(20), 2, Root::repeat_byte(1)).await.map(drop),
        nodes.payload_attestation_data(Slot(15)).await.map(drop),
    ]
}

async fn serving_other_duties(flags: &[&str]) -> FakeNode {
    let node = at(20, NEW, flags).await;
    let paths = [PATH_BLOCK, PATH_AGGREGATE, PATH_CONTRIBUTION, PATH_PAYLOAD];
    for (path, body) in paths.into_iter().zip([BLOCK_JSON, AGGREGATE_JSON, CONTRIBUTION_JSON, PAYLOAD_JSON]) {
        node.on(path, Answer::Json(200, body.into()));
    }
    node
}

#[tokio::test]
async fn no_other_duty_takes_the_word_of_an_optimistic_node() {
    let optimistic = serving_other_duties(OPTIMISTIC).await;
    for result in other_duties(&connect(&[&optimistic]).await).await {
        assert_eq!(refusal(result), CallError::Optimistic);
    }
    let sound = serving_other_duties(&[]).await;
    let nodes = connect(&[&optimistic, &sound]).await;
    assert_eq!(other_duties(&nodes).await, [Ok(()), Ok(()), Ok(()), Ok(())]);
    sound.on(PATH_PAYLOAD, Answer::Json(204, String::new()));
    assert_eq!(nodes.payload_attestation_data(Slot(15)).await, Ok(None), "the sound node saw no block");
}

#[tokio::test]
async fn no_other_duty_names_an_unverified_block() {
    let named = [
        (BLOCK_JSON, "/data/block/parent_root"),
        (AGGREGATE_JSON, "/data/data/beacon_block_root"),
        (CONTRIBUTION_JSON, "/data/beacon_block_root"),
        (PAYLOAD_JSON, "/data/beacon_block_root"),
    ]
    .map(|(body, field)| {
        let body: serde_json::Value = serde_json::from_str(body).unwrap();
        body.pointer(field).unwrap().as_str().unwrap().parse::<Root>().unwrap()
    });
    let (optimistic, other) = (at(21, NEW, OPTIMISTIC).await, serving_other_duties(&[]).await);
    let nodes = connect(&[&other, &optimistic]).await;
    let mut events = nodes.subscribe();
    for (slot, root) in (21..).zip(named) {
        announce(&optimistic, &mut events, slot, root, UNVERIFIED).await;
    }
    for (result, block) in other_duties(&nodes).await.into_iter().zip(named) {
        // Where both nodes are asked at once, either may fail first.
        let Err(BeaconError::AllFailed { attempts, .. }) = result else { panic!("nobody refused") };
        assert!(attempts.iter().any(|(_, one)| *one == CallError::Unverified { block }), "{attempts:?}");
    }
}

#[tokio::test]
async fn with_only_an_optimistic_node_readiness_is_gone_and_stays_so() {
    let node = at(18, NEW, OPTIMISTIC).await;
    node.then(PATH_VALIDATORS, [Answer::Json(500, "{}".into()), Answer::Json(200, VALIDATORS.into())]);
    let nodes = probed(&[&node], 1).await;
    for _ in 0..3 {
        nodes.validators(&[types::PublicKeyBytes([1; 48])]).await.ok();
        let status = nodes.status();
        let why = status.nodes[0].not_ready_because.clone().unwrap();
        assert!(
            !status.is_ready() && why.starts_with("optimistic") && why.contains("finish syncing"),
            "{why}"
        );
        assert_eq!(status.notes(), [], "it is no mere note");
        next_report(&node).await;
    }
}

#[tokio::test]
async fn a_passing_optimism_ends_before_the_next_probe() {
    let node = at(17, NEW, &[]).await;
    let nodes = connect(&[&node]).await;
    node.then(PATH_SYNCING, [report(18, 0, OPTIMISTIC), report(18, 0, OPTIMISTIC), report(18, 0, &[])]);
    node.on(&path(18), header(NEW, 18, false));
    announce(&node, &mut nodes.subscribe(), 18, NEW, UNVERIFIED).await;
    until("it is verified", async || !nodes.is_unverified(NEW)).await;
    vote(&nodes).await.unwrap();
}

/// A node in this fork that calls its head optimistic, and the block before too unless that
/// `is_parent_verified`.
async fn before_the_payload(
    gloas: &str,
    is_parent_verified: bool,
) -> (FakeNode, BeaconNodes, Receiver<BeaconEvent>) {
    let node = at(17, NEW, &[]).await;
    node.on(PATH_SPEC, changed(SPEC, "GLOAS_FORK_EPOCH", gloas));
    let nodes = probed(&[&node], 1).await;
    let Answer::Json(_, head) = header(NEW, 18, true) else { panic!("no JSON") };
    let head = Answer::ok(&head.replace(r#""slot""#, &format!(r#""parent_root":"{OLD}","slot""#)));
    [path(NEW), path("head"), path(18)].iter().for_each(|path| node.on(path, head.clone()));
    node.on(&path(OLD), header(OLD, 17, !is_parent_verified));
    node.on(PATH_SYNCING, report(18, 0, OPTIMISTIC));
    let mut events = nodes.subscribe();
    announce(&node, &mut events, 18, NEW, UNVERIFIED).await;
    next_report(&node).await;
    (node, nodes, events)
}

#[tokio::test]
async fn under_gloas_only_a_vote_that_claims_the_payload_waits_for_it() {
    let (node, nodes, _events) = before_the_payload("1", true).await;
    assert!(nodes.status().is_ready() && !nodes.is_unverified(NEW));
    let claim = AttestationData { index: CommitteeIndex(1), ..data(NEW) };
    node.then(PATH_DATA, [claim, data(NEW)].map(|data| Answer::Ssz(data.as_ssz_bytes())));
    assert_eq!(refusal(vote(&nodes).await), CallError::Unverified { block: NEW });
    assert_eq!(vote(&nodes).await.unwrap().data, data(NEW));
    assert!(nodes.is_payload_unverified(NEW));
    node.on(&path(18), header(NEW, 18, false));
    until("the payload is verified", async || !nodes.is_payload_unverified(NEW)).await;
}

#[tokio::test]
async fn a_head_stays_optimistic_before_gloas_and_on_an_optimistic_parent() {
    for (gloas, is_parent_verified) in [("1", false), ("3", true)] {
        let (_node, nodes, _events) = before_the_payload(gloas, is_parent_verified).await;
        assert_eq!(refusal(vote(&nodes).await), CallError::Optimistic);
        assert!(!nodes.status().is_ready() && nodes.is_unverified(NEW));
    }
}

#[tokio::test]
async fn an_optimistic_node_does_not_count_for_the_agreement() {
    let (optimistic, sound) = (at(18, NEW, OPTIMISTIC).await, at(18, NEW, &[]).await);
    let nodes = probed(&[&optimistic, &sound], 2).await;
    assert!(vote(&nodes).await.is_err() && !nodes.status().is_ready());
}

#[tokio::test]
async fn an_offline_execution_client_ends_readiness_unless_verified_blocks_still_come() {
    let node = at(18, NEW, &["el_offline"]).await;
    let nodes = probed(&[&node], 1).await;
    let why = nodes.status().nodes[0].not_ready_because.clone().unwrap();
    assert!(why.starts_with("execution client offline"), "{why}");
    vote(&nodes).await.unwrap();
    node.on(PATH_SYNCING, report(19, 0, &["el_offline"]));
    next_report(&node).await;
    let status = nodes.status();
    assert!(status.is_ready() && status.notes()[0].text.contains("execution client offline"), "{status:?}");
    node.on(PATH_SYNCING, report(19, 40, &["el_offline"]));
    next_report(&node).await;
    assert!(!nodes.status().is_ready());
}

#[tokio::test]
async fn with_only_optimistic_nodes_a_block_that_none_has_told_of_is_unverified() {
    let (syncing, sound) = (at(18, NEW, &["is_optimistic", "is_syncing"]).await, at(17, OLD, &[]).await);
    assert!(probed(&[&syncing], 1).await.is_unverified(NEW));
    assert!(!probed(&[&syncing, &sound], 1).await.is_unverified(NEW), "a sound node may merely be slow");
}
