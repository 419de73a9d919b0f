//! What Gloas adds: payloads, payload attestations and preferences. Older releases do not have the fork.

use super::assert_not_blamed;
use crate::support::*;
use beacon::{BeaconNodes, BlockRequest, PublicationTimes};
use std::time::Duration;
use types::beacon::gloas::payload_attestation::{PayloadAttestationData, PayloadAttestationMessage};
use types::beacon::gloas::preferences::ProposerPreferences;
use types::{Address, Decode, Encode, Epoch, Root, SignatureBytes, Slot, ValidatorIndex};

const GLOAS_EPOCH: u64 = 2;
/// The slot of the recorded block, and of the node's clock.
const SLOT: u64 = 17;
const SIGNATURE: SignatureBytes = SignatureBytes([9; 96]);

/// Quick repetitions, and a slot that no test sees end.
const TIMES: PublicationTimes = PublicationTimes {
    last_call: Duration::from_secs(50),
    block_due: Duration::from_secs(30),
    due: Duration::from_secs(55),
    end: Duration::from_secs(60),
    retry: Duration::from_millis(10),
    max_pause: Duration::from_millis(500),
    stall: Duration::from_secs(1),
};

async fn connected(client: &str) -> (FakeNode, BeaconNodes) {
    let node = FakeNode::start_as(client).await;
    node.on(PATH_SPEC, changed(SPEC, "GLOAS_FORK_EPOCH", &GLOAS_EPOCH.to_string()));
    node.set(|conditions| {
        conditions.gloas_epoch = GLOAS_EPOCH;
        conditions.slot = SLOT;
    });
    let nodes = BeaconNodes::connect(&settings(&[&node]), ANYTHING).await.unwrap().0;
    (node, nodes)
}

/// Publishes a self-built block and its payload at a node that has so much of them already.
async fn publish_both(node: &FakeNode, nodes: &BeaconNodes, block: BlockState, payload: PayloadState) {
    let headers = &[("eth-consensus-version", "gloas"), ("eth-execution-payload-included", "true")];
    let recorded = include_bytes!("../../answers/block_gloas.ssz");
    node.on("/eth/v4/validator/blocks/17", Answer::SszWith(recorded.to_vec(), headers));
    let mut infinity = SignatureBytes([0; 96]);
    infinity.0[0] = 0xc0;
    let built = nodes.produce_block(&BlockRequest::new(Slot(SLOT), infinity)).await.unwrap();
    let signed = built.proposal.sign(SIGNATURE);
    let root = signed.block_root();
    let header = serde_json::json!({ "root": root, "header": { "message": { "slot": "17" } } });
    let header = serde_json::json!({ "data": header }).to_string();
    node.on(&format!("/eth/v1/beacon/headers/{root}"), Answer::ok(&header));
    let contents = built.payload.unwrap().sign(SIGNATURE);
    let envelope = contents.signed_execution_payload_envelope.as_ssz_bytes();
    node.on(&format!("{PATH_PAYLOADS}/{root}"), Answer::Ssz(envelope));
    node.set(|conditions| conditions.proposal = Proposal { root, block, payload });

    let (outcome, outlet) = nodes.publish_block(&signed, TIMES);
    let (of_block, of_payload) = tokio::join!(outcome.wait(), outlet.publish(contents));
    of_block.unwrap();
    of_payload.unwrap();
    nodes.until_published().await;
}

pub async fn a_payload_is_taken_with_its_blobs(client: &str) {
    for block in [BlockState::Unknown, BlockState::Imported] {
        let (node, nodes) = connected(client).await;
        publish_both(&node, &nodes, block, PayloadState::Unknown).await;
        assert_eq!(node.proposal().payload, PayloadState::Whole, "{block:?}");
        assert_eq!(node.seen(PATH_PAYLOADS).len(), 1, "{block:?}");
        assert_not_blamed(&nodes);
    }
}

/// Another operator's copy of the block came first, and its import outlasts our first requests.
pub async fn a_payload_is_taken_though_its_block_is_still_being_imported(client: &str) {
    let (node, nodes) = connected(client).await;
    let import = async {
        node.wait_for(PATH_PAYLOADS, 1).await;
        node.set(|conditions| conditions.proposal.block = BlockState::Imported);
    };
    tokio::join!(publish_both(&node, &nodes, BlockState::Importing, PayloadState::Unknown), import);
    assert_eq!(node.proposal().payload, PayloadState::Whole);
    assert_not_blamed(&nodes);
}

pub async fn a_payload_that_the_node_has_is_a_success_and_is_soon_left_alone(client: &str) {
    let (node, nodes) = connected(client).await;
    publish_both(&node, &nodes, BlockState::Imported, PayloadState::Whole).await;
    assert!(node.seen(PATH_PAYLOADS).len() <= 2);
    assert_not_blamed(&nodes);
}

pub async fn the_forks_first_ptc_duties_are_read_when_it_has_begun(client: &str) {
    let (node, nodes) = connected(client).await;
    node.on(PATH_PTC_DUTIES, Answer::ok(include_str!("../../answers/ptc_duties.json")));
    let indices: Vec<_> = (1..=15).map(ValidatorIndex).collect();
    let ask = async || nodes.ptc_duties(Epoch(GLOAS_EPOCH), &indices).await;
    node.set(|conditions| conditions.slot = 15);
    assert_eq!(ask().await.is_err(), node.has_habit("ptc_before_fork"));
    node.set(|conditions| conditions.slot = 16);
    assert_eq!(ask().await.unwrap().duties[0].slot, Slot(21));
    assert!(nodes.status().is_ready());
}

/// From now on the node has seen the block of this slot, and no payload.
fn see_no_payload(node: &FakeNode, slot: u64) -> PayloadAttestationData {
    let recorded = include_bytes!("../../answers/payload_attestation_data.ssz");
    let data = PayloadAttestationData {
        slot: Slot(slot),
        payload_present: false,
        ..PayloadAttestationData::from_ssz_bytes(recorded).unwrap()
    };
    node.on(PATH_PAYLOAD_DATA, Answer::Ssz(data.as_ssz_bytes()));
    data
}

/// Our clock may be a moment ahead of the node's.
pub async fn a_missing_payload_is_told_when_payload_attestations_are_due(client: &str) {
    let (node, nodes) = connected(client).await;
    let data = see_no_payload(&node, SLOT);
    let early = nodes.payload_attestation_data(Slot(SLOT)).await.map_err(|error| error.is_final());
    assert_eq!(early, if node.has_habit("unsettled_payload_data") { Err(false) } else { Ok(Some(data)) });
    node.set(|conditions| conditions.are_payload_attestations_due = true);
    assert_eq!(nodes.payload_attestation_data(Slot(SLOT)).await.unwrap(), Some(data));
    assert_not_blamed(&nodes);
}

pub async fn the_refusal_of_another_slot_does_not_pass_for_an_empty_slot(client: &str) {
    let (node, nodes) = connected(client).await;
    let data = see_no_payload(&node, SLOT - 1);
    let told = nodes.payload_attestation_data(Slot(SLOT - 1)).await.ok();
    assert_eq!(told, (!node.has_habit("other_slots_payload_data")).then_some(Some(data)));
}

pub async fn a_bad_payload_attestation_or_preference_fails_no_other(client: &str) {
    let (node, nodes) = connected(client).await;
    let data = see_no_payload(&node, SLOT);
    let signed = (0..).map(ValidatorIndex).zip([SIGNATURE, BAD_SIGNATURE, SIGNATURE, SIGNATURE]);
    let vote = |(validator_index, signature)| PayloadAttestationMessage { validator_index, data, signature };
    let votes: Vec<_> = signed.clone().map(vote).collect();
    let preference = |(validator_index, signature)| {
        let message = ProposerPreferences {
            dependent_root: Root::repeat_byte(1),
            proposal_slot: Slot(30),
            validator_index,
            fee_recipient: Address::repeat_byte(2),
            target_gas_limit: 200_000_000,
        };
        message.sign(signature)
    };
    let preferences: Vec<_> = signed.map(preference).collect();
    for (path, submission) in [
        (PATH_PAYLOAD_ATTESTATIONS, nodes.submit_payload_attestations(&votes).await),
        (PATH_PREFERENCES, nodes.submit_proposer_preferences(&preferences).await),
    ] {
        let refused: Vec<_> = submission.unwrap().refused.iter().map(|item| item.index).collect();
        assert_eq!(refused, [1], "{path}");
        assert_eq!(node.taken(path).len(), 3, "{path}");
    }
    assert_not_blamed(&nodes);
}
