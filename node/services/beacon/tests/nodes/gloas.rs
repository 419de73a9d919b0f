//! The calls that Gloas changed or added, against answers recorded from Lodestar 1.44.0 on a local chain in
//! that fork, and against the forms that other nodes have.

use crate::support::*;
use beacon::{BeaconError, BeaconNodes, BlockHeader, BlockRequest, BuilderPreferences, ProducedBlock};
use types::beacon::gloas::payload_attestation::{PayloadAttestationData, PayloadAttestationMessage};
use types::beacon::gloas::preferences::{BuilderRequestAuth, ProposerPreferences};
use types::beacon::{AnyProposedBlock, AttestationData, ProposedBlock};
use types::preset::ByPreset;
use types::{
    Address, BeaconFork, ByteList, Checkpoint, CommitteeIndex, Decode, Encode, Epoch, PublicKeyBytes, Root,
    SignatureBytes, Slot, TreeHash, ValidatorIndex,
};

pub const PATH_BLOCK: &str = "/eth/v4/validator/blocks/17";
pub const PATH_ENVELOPES: &str = "/eth/v1/beacon/execution_payload_envelopes";
const PATH_OBSERVATION: &str = "/eth/v1/validator/payload_attestation_data";
const PATH_VOTES: &str = "/eth/v1/beacon/pool/payload_attestations";
const PATH_PREFERENCES: &str = "/eth/v1/validator/proposer_preferences";

/// A block with its payload, as the beacon node built it, and another one without.
pub const BLOCK_SSZ: &[u8] = include_bytes!("../answers/block_gloas.ssz");
pub const BLOCK_JSON: &str = include_str!("../answers/block_gloas.json");
const BARE_SSZ: &[u8] = include_bytes!("../answers/block_gloas_bare.ssz");
const OBSERVATION_JSON: &str = include_str!("../answers/payload_attestation_data.json");
const OBSERVATION_SSZ: &[u8] = include_bytes!("../answers/payload_attestation_data.ssz");

pub const WITH_PAYLOAD: &[(&str, &str)] =
    &[("eth-consensus-version", "gloas"), ("eth-execution-payload-included", "true")];
const BARE: &[(&str, &str)] = &[
    ("eth-consensus-version", "gloas"),
    ("eth-execution-payload-included", "false"),
    ("eth-builder-url", "https://builder.example"),
];

/// The point at infinity, which the recorded blocks have in place of randomness.
fn randao() -> SignatureBytes {
    let mut bytes = [0; 96];
    bytes[0] = 0xc0;
    SignatureBytes(bytes)
}

/// The nodes of a chain that is in Gloas from epoch 1 on.
pub async fn connect(nodes: &[&FakeNode]) -> BeaconNodes {
    for node in nodes {
        node.on(PATH_SPEC, changed(SPEC, "GLOAS_FORK_EPOCH", "1"));
    }
    BeaconNodes::connect(&settings(nodes), ANYTHING).await.unwrap().0
}

pub async fn produce(nodes: &BeaconNodes) -> Result<ProducedBlock, BeaconError> {
    nodes.produce_block(&BlockRequest { graffiti: [7; 32], ..BlockRequest::new(Slot(17), randao()) }).await
}

fn ok() -> Answer {
    Answer::Json(200, String::new())
}

#[tokio::test]
async fn a_self_built_block_comes_with_its_payload_in_ssz_or_json() {
    let node = FakeNode::start().await;
    node.then(
        PATH_BLOCK,
        [Answer::SszWith(BLOCK_SSZ.to_vec(), WITH_PAYLOAD), Answer::Json(200, BLOCK_JSON.into())],
    );
    let nodes = connect(&[&node]).await;
    let ssz = produce(&nodes).await.unwrap();
    let json = produce(&nodes).await.unwrap();
    assert_eq!((&ssz.proposal, &ssz.payload), (&json.proposal, &json.payload));
    assert_eq!((json.offers[0].is_builders, json.offers[0].facts.bid_wei), (false, None));
    let ByPreset::Minimal(ProposedBlock::Gloas(data)) = &ssz.proposal else { panic!("{ssz:?}") };
    let payload = ssz.payload.unwrap();
    assert_eq!(data.payload_root, payload.envelope.payload.tree_hash_root());
    assert_eq!((ssz.proposal.slot(), ssz.proposal.proposer_index()), (Slot(17), ValidatorIndex(38)));
    // What the node wrote into the envelope is what every operator computes without it.
    assert_eq!(data.envelope().unwrap().tree_hash_root(), payload.envelope.tree_hash_root());

    let seen = &node.seen(PATH_BLOCK)[0];
    assert!(
        seen.query.ends_with(&format!("&graffiti=0x{}&include_payload=true", "07".repeat(32))),
        "{}",
        seen.query
    );
    assert_eq!(seen.headers["eth-consensus-version"], "gloas");
    assert_eq!(seen.headers["content-type"], "application/json");
    let body: serde_json::Value = serde_json::from_slice(&seen.body).unwrap();
    let expected = serde_json::json!({ "min_bid": "0", "builder_boost_factor": "100", "builders": [] });
    assert_eq!(body, expected);
}

#[tokio::test]
async fn the_payload_says_whom_a_self_built_block_pays_whatever_its_bid_names() {
    let mut body: serde_json::Value = serde_json::from_str(BLOCK_JSON).unwrap();
    let paid = body["data"]["execution_payload_envelope"]["payload"]["fee_recipient"].clone();
    body["data"]["block"]["body"]["signed_execution_payload_bid"]["message"]["fee_recipient"] =
        serde_json::json!(Address::ZERO);
    let node = FakeNode::start().await;
    node.on(PATH_BLOCK, Answer::Json(200, body.to_string()));
    let produced = produce(&connect(&[&node]).await).await.unwrap();
    assert_eq!(produced.offers[0].facts.fee_recipient, Some(serde_json::from_value(paid).unwrap()));
    assert_eq!(
        beacon::PayloadFacts::of(&produced.proposal).fee_recipient,
        None,
        "the block alone does not say"
    );
}

#[tokio::test]
async fn a_slot_before_the_fork_is_asked_for_as_ever() {
    let node = FakeNode::start().await;
    let nodes = connect(&[&node]).await;
    assert!(
        nodes
            .produce_block(&BlockRequest { boost: 0, ..BlockRequest::new(Slot(7), randao()) })
            .await
            .is_err()
    );
    assert_eq!(node.seen("/eth/v3/validator/blocks/7").len(), 1);
    assert!(node.seen("/eth/v4/validator/blocks/7").is_empty());
}

#[tokio::test]
async fn a_block_whose_payload_and_bid_do_not_fit_is_not_believed() {
    let node = FakeNode::start().await;
    let nodes = connect(&[&node]).await;
    for (answer, reason) in [
        (Answer::SszWith(BARE_SSZ.to_vec(), BARE), "from different builders"),
        (Answer::SszWith(BLOCK_SSZ.to_vec(), &WITH_PAYLOAD[..1]), "Eth-Execution-Payload-Included"),
        (Answer::SszWith(BLOCK_SSZ.to_vec(), &WITH_PAYLOAD[1..]), "Eth-Consensus-Version"),
        (
            Answer::Json(200, BLOCK_JSON.replace("\"version\":\"gloas\"", "\"version\":\"fulu\"")),
            "got a fulu block",
        ),
        (Answer::Json(200, BLOCK_JSON.replacen("\"slot\":\"17\"", "\"slot\":\"18\"", 1)), "for slot 18"),
    ] {
        node.on(PATH_BLOCK, answer);
        let error = produce(&nodes).await.unwrap_err().to_string();
        assert!(error.contains(reason), "{reason} is missing in {error}");
    }
}

/// The recorded block without payload, as if it carried a bid of builder 5.
fn under_a_bid() -> Vec<u8> {
    let mut bytes = BARE_SSZ.to_vec();
    let self_built = [0xff; 8];
    let at = bytes.windows(8).position(|window| window == self_built).unwrap();
    bytes[at..at + 8].copy_from_slice(&5u64.to_le_bytes());
    bytes
}

#[tokio::test]
async fn the_builder_of_a_bid_is_named_again_with_its_block_and_with_no_other() {
    let node = FakeNode::start().await;
    node.on(PATH_BLOCK, Answer::SszWith(under_a_bid(), BARE));
    node.on(PATH_PUBLISH, ok());
    let nodes = connect(&[&node]).await;
    let produced = produce(&nodes).await.unwrap();
    assert_eq!(produced.payload, None);
    assert_eq!(
        (produced.offers[0].is_builders, produced.offers[0].payload_wei),
        (true, Some(0)),
        "by its bid"
    );
    let signed = |proposal: AnyProposedBlock| proposal.sign(SignatureBytes([9; 96]));
    let ours = signed(produced.proposal);
    publish(&nodes, &ours).await.unwrap();
    node.on(PATH_BLOCK, Answer::SszWith(BLOCK_SSZ.to_vec(), WITH_PAYLOAD));
    publish(&nodes, &signed(produce(&nodes).await.unwrap().proposal)).await.unwrap();
    let seen = node.seen(PATH_PUBLISH);
    assert_eq!(seen[0].headers["eth-builder-url"], "https://builder.example");
    assert_eq!(seen[0].headers["eth-consensus-version"], "gloas");
    assert_eq!(seen[0].body, ours.as_ssz_bytes());
    assert!(!seen[1].headers.contains_key("eth-builder-url"));
}

/// A slot without a block: votes are for the head of an earlier one, and say whether its payload is there.
#[tokio::test]
async fn the_index_of_attestation_data_says_whether_a_payload_is_there() {
    let node = FakeNode::start().await;
    let nodes = connect(&[&node]).await;
    let data = |index| {
        let checkpoint = |epoch| Checkpoint { epoch: Epoch(epoch), root: Root::repeat_byte(2) };
        let (slot, index) = (Slot(17), CommitteeIndex(index));
        let beacon_block_root = Root::repeat_byte(1);
        AttestationData { slot, index, beacon_block_root, source: checkpoint(1), target: checkpoint(2) }
    };
    let ask = async || nodes.attestation_data(Slot(17), CommitteeIndex(0), None).await;
    node.on(PATH_DATA, Answer::Ssz(data(2).as_ssz_bytes()));
    assert!(ask().await.is_err(), "neither there nor missing");
    node.on(PATH_DATA, Answer::Ssz(data(1).as_ssz_bytes()));
    assert_eq!(ask().await.unwrap().data, data(1));
    assert!(node.seen(PATH_DATA).iter().all(|seen| seen.query == "slot=17&committee_index=0"));
}

#[tokio::test]
async fn seats_in_the_payload_timeliness_committee_are_read() {
    let node = FakeNode::start().await;
    let path = "/eth/v1/validator/duties/ptc/2";
    node.on(path, Answer::Json(200, include_str!("../answers/ptc_duties.json").into()));
    let nodes = connect(&[&node]).await;
    let asked: Vec<_> = (1..=15).map(ValidatorIndex).collect();
    let duties = nodes.ptc_duties(Epoch(2), &asked).await.unwrap();
    assert!(duties.dependent_root.to_string().starts_with("0x96d128ff"));
    assert_eq!((duties.duties[0].validator_index, duties.duties[0].slot), (ValidatorIndex(1), Slot(21)));
    let body: Vec<String> = serde_json::from_slice(&node.seen(path)[0].body).unwrap();
    assert_eq!(body[..2], ["1", "2"]);
    node.on(
        "/eth/v1/validator/duties/ptc/3",
        Answer::Json(200, include_str!("../answers/ptc_duties.json").into()),
    );
    assert!(nodes.ptc_duties(Epoch(3), &asked).await.is_err(), "these are of epoch 2");
}

#[tokio::test]
async fn what_was_seen_of_a_payload_is_read_in_either_encoding() {
    let node = FakeNode::start().await;
    node.then(
        PATH_OBSERVATION,
        [Answer::Json(200, OBSERVATION_JSON.into()), Answer::Ssz(OBSERVATION_SSZ.to_vec())],
    );
    let nodes = connect(&[&node]).await;
    let seen = nodes.payload_attestation_data(Slot(15)).await.unwrap().unwrap();
    assert!(seen.payload_present && seen.blob_data_available);
    assert_eq!(nodes.payload_attestation_data(Slot(15)).await.unwrap(), Some(seen));
    assert_eq!(node.seen(PATH_OBSERVATION)[0].query, "slot=15");
    assert!(nodes.payload_attestation_data(Slot(16)).await.is_err(), "an answer for another slot");
}

/// Lighthouse 9.0.0 answers 400 if it is then asked with the slot in the path.
#[tokio::test]
async fn a_node_that_saw_no_block_is_asked_nothing_else() {
    let node = FakeNode::start().await;
    let unknown = r#"{"code":400,"message":"BAD_REQUEST: Unsupported endpoint version: v1"}"#;
    node.on(PATH_OBSERVATION, Answer::Json(204, String::new()));
    node.on(&format!("{PATH_OBSERVATION}/15"), Answer::Json(400, unknown.into()));
    assert_eq!(connect(&[&node]).await.payload_attestation_data(Slot(15)).await, Ok(None));
}

#[tokio::test]
async fn without_a_block_there_is_nothing_to_say_unless_another_node_saw_one() {
    let (none, other) = (FakeNode::start().await, FakeNode::start().await);
    none.on(PATH_OBSERVATION, Answer::Json(204, String::new()));
    other.on(
        PATH_OBSERVATION,
        Answer::Json(404, r#"{"code":404,"message":"No canonical block found"}"#.into()),
    );
    let nodes = connect(&[&none, &other]).await;
    assert_eq!(nodes.payload_attestation_data(Slot(15)).await.unwrap(), None);
    other.on(PATH_OBSERVATION, Answer::Json(200, OBSERVATION_JSON.into()));
    assert!(nodes.payload_attestation_data(Slot(15)).await.unwrap().is_some());
    other.on(PATH_OBSERVATION, Answer::Json(500, "{}".into()));
    assert!(
        nodes.payload_attestation_data(Slot(15)).await.is_err(),
        "who fails has not said that there is no block"
    );
}

#[tokio::test]
async fn votes_and_preferences_are_refused_one_by_one() {
    let node = FakeNode::start().await;
    let refused = r#"{"code":400,"message":"some failed","failures":[{"index":1,"message":"BAD"}]}"#;
    let paths = [PATH_VOTES, PATH_PREFERENCES, "/eth/v1/validator/builder_preferences"];
    for path in paths {
        node.on(path, Answer::Json(400, refused.into()));
    }
    let nodes = connect(&[&node]).await;
    let signature = SignatureBytes([9; 96]);
    let data = PayloadAttestationData::from_ssz_bytes(OBSERVATION_SSZ).unwrap();
    let vote = |index| PayloadAttestationMessage { validator_index: ValidatorIndex(index), data, signature };
    let votes = nodes.submit_payload_attestations(&[vote(3), vote(4)]).await.unwrap();
    let wish = ProposerPreferences {
        dependent_root: Root::repeat_byte(1),
        proposal_slot: Slot(30),
        validator_index: ValidatorIndex(3),
        fee_recipient: Address::repeat_byte(2),
        target_gas_limit: 60_000_000,
    };
    let preferences = nodes.submit_proposer_preferences(&[wish.sign(signature); 2]).await.unwrap();
    let auth =
        BuilderRequestAuth { data: ByteList::new(b"builder.example".to_vec()).unwrap(), slot: Slot(30) };
    let builder = BuilderPreferences {
        proposer_pubkey: PublicKeyBytes([5; 48]),
        url: "https://builder.example".into(),
        auth: auth.sign(signature),
        max_execution_payment: 7,
    };
    let builders = nodes.submit_builder_preferences(&[builder.clone(), builder]).await.unwrap();
    for submission in [votes, preferences, builders] {
        assert_eq!(submission.refused.iter().map(|item| item.index).collect::<Vec<_>>(), [1]);
    }
    let bodies = paths.map(|path| {
        let seen = &node.seen(path)[0];
        assert_eq!(seen.headers["eth-consensus-version"], "gloas");
        serde_json::from_slice::<serde_json::Value>(&seen.body).unwrap()
    });
    let recorded: serde_json::Value = serde_json::from_str(OBSERVATION_JSON).unwrap();
    assert_eq!((&bodies[0][0]["validator_index"], &bodies[0][0]["data"]), (&"3".into(), &recorded["data"]));
    assert_eq!(bodies[1][0]["message"]["target_gas_limit"], "60000000");
    assert_eq!(bodies[2][0]["max_execution_payment"], "7");
    assert!(nodes.submit_payload_attestations(&[]).await.is_err());
}

#[tokio::test]
async fn the_votes_of_a_block_of_gloas_are_read_from_the_block_itself() {
    let node = FakeNode::start().await;
    let path = "/eth/v2/beacon/blocks/15";
    let ssz = include_bytes!("../answers/signed_block_gloas.ssz").to_vec();
    let json = include_str!("../answers/signed_block_gloas.json");
    node.then(path, [Answer::SszWith(ssz.clone(), &WITH_PAYLOAD[..1]), Answer::Json(200, json.into())]);
    let nodes = connect(&[&node]).await;
    let votes = nodes.block_votes(Slot(15)).await.unwrap();
    assert_eq!(votes, nodes.block_votes(Slot(15)).await.unwrap());
    // The node named this block in its answer about the payload.
    let recorded: serde_json::Value = serde_json::from_str(OBSERVATION_JSON).unwrap();
    assert_eq!(recorded["data"]["beacon_block_root"], votes.root.to_string());
    assert_eq!((votes.fork, votes.attestations.len(), votes.sync_seats.len()), (BeaconFork::Gloas, 1, 32));

    // By its root alone: the slot is asked for first.
    let header = serde_json::json!({ "data": { "header": { "message": { "slot": "15" } } } });
    node.on(&format!("/eth/v1/beacon/headers/{}", votes.root), Answer::Json(200, header.to_string()));
    node.on(&format!("/eth/v2/beacon/blocks/{}", votes.root), Answer::SszWith(ssz, &WITH_PAYLOAD[..1]));
    assert_eq!(nodes.block_votes(votes.root).await.unwrap(), votes);
}

/// Lodestar 1.50 logs a warning for each such request.
#[tokio::test]
async fn rewards_ask_for_no_blinded_block_from_the_fork_on() {
    let (node, root) = (FakeNode::start().await, Root::repeat_byte(1));
    let json = include_str!("../answers/signed_block_gloas.json");
    node.on(&format!("/eth/v2/beacon/blocks/{root}"), Answer::ok(json));
    let nodes = connect(&[&node]).await;
    let recorded: serde_json::Value = serde_json::from_str(json).unwrap();
    let parent = recorded["data"]["message"]["parent_root"].as_str().unwrap().parse().unwrap();
    let block = BlockHeader { root, slot: Slot(15), parent, proposer: ValidatorIndex(0), state: Root::ZERO };
    assert_eq!(nodes.reward_sources().unwrap()[0].sync_bits(&block).await.unwrap().len(), 32);
    assert!(node.seen(&format!("/eth/v1/beacon/blinded_blocks/{root}")).is_empty());
}

#[tokio::test]
async fn a_node_that_has_given_up_preparations_is_not_at_fault_from_the_fork_on() {
    let node = FakeNode::start().await;
    let recipients = [(ValidatorIndex(1), Address::repeat_byte(1))];
    connect(&[&node]).await.prepare_proposers(&recipients).await.unwrap();
    let before = FakeNode::start().await;
    let (nodes, _) = BeaconNodes::connect(&settings(&[&before]), ANYTHING).await.unwrap();
    assert!(nodes.prepare_proposers(&recipients).await.is_err());
}
