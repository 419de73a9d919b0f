//! Health, events, duties and data.

use super::{SLOT, assert_not_blamed, connected, start};
use crate::support::*;
use beacon::{BeaconEvent, BeaconNodes, EventKind, NodeId, Settings};
use serde_json::json;
use std::time::Duration;
use tokio::sync::mpsc::Receiver;
use types::beacon::AttestationData;
use types::{BeaconFork, CommitteeIndex, Decode, Encode, Epoch, Root, Slot, TreeHash, ValidatorIndex};

const OLD: Root = Root::repeat_byte(1);
const NEW: Root = Root::repeat_byte(2);

/// From now on the node votes for this block, as head and as target.
fn vote_for(node: &FakeNode, slot: u64, block: Root) -> AttestationData {
    let mut data = AttestationData::from_ssz_bytes(DATA_SSZ).unwrap();
    (data.slot, data.beacon_block_root) = (Slot(slot), block);
    (data.target.epoch, data.target.root) = (Epoch(slot / 8), block);
    node.on(
        PATH_DATA,
        Answer::either(Answer::Ssz(data.as_ssz_bytes()), &json!({ "data": data }).to_string()),
    );
    data
}

/// Tells until an event arrives: a stream may be about to open.
async fn told(events: &mut Receiver<BeaconEvent>, tell: impl Fn()) -> EventKind {
    until("an event", async || {
        tell();
        !events.is_empty()
    })
    .await;
    events.recv().await.unwrap().kind
}

/// All of these nodes must agree. The last of them gets the block `OLD` of this slot, and has told of it.
async fn following(all: &[&FakeNode], slot: u64) -> (BeaconNodes, Receiver<BeaconEvent>) {
    let node = all.last().unwrap();
    node.on(PATH_SYNCING, report(slot - 1, SLOT + 1 - slot, &[]));
    let mut settings = Settings { agreement: all.len(), ..settings(all) };
    settings.budgets.probe = Duration::from_millis(10);
    settings.budgets.events_look = Duration::from_millis(10);
    settings.budgets.events_deaf = Duration::from_millis(80);
    let (nodes, _) = BeaconNodes::connect(&settings, ANYTHING).await.unwrap();
    next_report(node).await;
    let mut events = nodes.subscribe();
    node.wait_for(PATH_EVENTS, 1).await;

    node.on(PATH_SYNCING, report(slot, SLOT - slot, &[]));
    let kind = told(&mut events, || node.tell_head(slot, OLD)).await;
    let EventKind::Head(head) = kind else { panic!("{kind:?}") };
    assert_eq!((head.slot, head.block, head.current_duty_dependent_root), (Slot(slot), OLD, OLD));
    (nodes, events)
}

pub async fn a_node_is_ready_while_it_is_at_the_head(client: &str) {
    let node = start(client).await;
    let nodes = probed(&[&node], 1).await;
    next_report(&node).await;
    assert_not_blamed(&nodes);
    until("its version", async || nodes.status().nodes[0].version.is_some()).await;
    let version = nodes.status().nodes[0].version.clone().unwrap().to_lowercase();
    assert!(client.starts_with(version.split('/').next().unwrap()), "{version}");

    node.set(|conditions| conditions.is_syncing = true);
    node.on(PATH_SYNCING, report(3, SLOT - 3, &["is_syncing"]));
    next_report(&node).await;
    assert!(!nodes.status().is_ready());
    let error = nodes.attestation_data(Slot(SLOT), CommitteeIndex(0), None).await.unwrap_err();
    assert!(!error.is_final(), "{error}");

    node.set(|conditions| conditions.is_syncing = false);
    node.on(PATH_SYNCING, report(SLOT, 0, &[]));
    until("it is ready again", async || nodes.status().is_ready()).await;
}

pub async fn heads_and_reorganisations_are_told(client: &str) {
    let node = start(client).await;
    let (nodes, mut events) = following(&[&node], SLOT).await;
    let kind = told(&mut events, || node.tell_reorg(SLOT, OLD, NEW)).await;
    let EventKind::Reorg(reorg) = kind else { panic!("the head came twice: {kind:?}") };
    assert_eq!((reorg.slot, reorg.old_head_block, reorg.new_head_block), (Slot(SLOT), OLD, NEW));
    assert!(!nodes.status().nodes[0].lacks_events);
}

pub async fn duties_are_read(client: &str) {
    let (node, nodes) = connected(client).await;
    node.on("/eth/v1/validator/duties/attester/2", Answer::ok(ATTESTER_DUTIES));
    node.on("/eth/v1/validator/duties/sync/2", Answer::ok(SYNC_DUTIES));
    // An attester's duty has all fields of a proposer's.
    node.on("/eth/v1/validator/duties/proposer/2", Answer::ok(ATTESTER_DUTIES));
    let (epoch, first) = (Epoch(2), [ValidatorIndex(0)]);
    assert_eq!(nodes.attester_duties(epoch, &first).await.unwrap().duties[0].slot, Slot(23));
    assert_eq!(nodes.sync_duties(epoch, &first).await.unwrap().duties[0].seats, [26]);
    assert_eq!(nodes.proposer_duties(epoch).await.unwrap().duties[0].slot, Slot(23));
}

pub async fn data_are_read_and_the_refusal_of_a_past_slot_is_final(client: &str) {
    let (node, nodes) = connected(client).await;
    let ask = async |slot| nodes.attestation_data(Slot(slot), CommitteeIndex(0), None).await;
    let data = vote_for(&node, SLOT, NEW);
    assert_eq!(ask(SLOT).await.unwrap().data, data);

    let past = vote_for(&node, SLOT - 9, OLD);
    let answer = ask(SLOT - 9).await.map(|answer| answer.data).map_err(|error| error.is_final());
    assert_eq!(answer, if node.has_habit("past_data") { Err(true) } else { Ok(past) });
    assert_not_blamed(&nodes);
}

/// Asked sooner it would name another target, and Prysm 7.1 would go on naming it.
pub async fn a_slower_node_is_asked_for_data_when_it_has_the_head(client: &str) {
    let (fast, slow) = (start(client).await, start(client).await);
    let data = vote_for(&fast, SLOT, NEW);
    vote_for(&slow, SLOT, OLD);
    let (nodes, mut events) = following(&[&fast, &slow], SLOT - 1).await;
    next_report(&fast).await;
    let catch_up = async {
        fast.wait_for(PATH_DATA, 1).await;
        next_report(&slow).await;
        assert!(slow.seen(PATH_DATA).is_empty());
        vote_for(&slow, SLOT, NEW);
        told(&mut events, || slow.tell_head(SLOT, NEW)).await;
    };
    let (answer, ()) =
        tokio::join!(nodes.attestation_data(Slot(SLOT), CommitteeIndex(0), Some(NodeId(0))), catch_up);
    assert_eq!(answer.unwrap().data, data);
}

pub async fn what_was_collected_is_read_and_nothing_is_nobodys_fault(client: &str) {
    let (node, nodes) = connected(client).await;
    let recorded: serde_json::Value = serde_json::from_str(AGGREGATE_JSON).unwrap();
    let data: AttestationData = serde_json::from_value(recorded["data"]["data"].clone()).unwrap();
    let aggregate =
        async || nodes.aggregate(data.slot, BeaconFork::Fulu, data.tree_hash_root(), CommitteeIndex(2)).await;
    let contribution = async || nodes.contribution(data.slot, 2, data.beacon_block_root).await;
    for error in [aggregate().await.unwrap_err(), contribution().await.unwrap_err()] {
        assert!(error.is_not_found(), "{error}");
    }
    assert_not_blamed(&nodes);

    let ssz = Answer::SszWith(AGGREGATE_SSZ.to_vec(), &[("eth-consensus-version", "fulu")]);
    node.on(PATH_AGGREGATE, Answer::either(ssz, AGGREGATE_JSON));
    node.on(PATH_CONTRIBUTION, Answer::either(Answer::Ssz(CONTRIBUTION_SSZ.to_vec()), CONTRIBUTION_JSON));
    aggregate().await.unwrap();
    assert_eq!(contribution().await.unwrap().as_ssz_bytes(), CONTRIBUTION_SSZ);
}

/// A node that does not track it must never pass for one that has seen nobody, and still serves duties.
pub async fn liveness_is_told_or_not_known(client: &str) {
    let (node, nodes) = connected(client).await;
    let ask = async || nodes.liveness(Epoch(1), &[ValidatorIndex(4)]).await;
    assert_eq!(ask().await.is_err(), node.has_habit("liveness_off"));
    assert_not_blamed(&nodes);
    node.set(|conditions| conditions.tracks_liveness = true);
    let told = if node.has_habit("hears_few_attesters") { None } else { Some((ValidatorIndex(4), false)) };
    assert_eq!(ask().await.unwrap(), told.as_slice());
}

/// The doppelganger check lets a validator sign once it is told that nobody else does.
pub async fn a_second_signer_never_passes_for_silent(client: &str) {
    let (node, nodes) = connected(client).await;
    node.set(|conditions| conditions.tracks_liveness = true);
    node.on("/eth/v1/validator/liveness/1", Answer::ok(r#"{"data":[{"index":"4","is_live":true}]}"#));
    let told = nodes.liveness(Epoch(1), &[ValidatorIndex(4)]).await.unwrap();
    assert!(told.iter().all(|(_, is_live)| *is_live), "{told:?}");
    assert_eq!(told.is_empty(), node.has_habit("hears_few_attesters"));
}
