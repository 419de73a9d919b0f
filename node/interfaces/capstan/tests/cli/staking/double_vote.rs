//! A running operator whose validator attests twice. Its committee's attestation is in the journal, as after
//! a restart, and a block has the other.

use beacon::{BeaconNodes, Expectations, Settings};
use journal::{DutyLog, DutyRecord, Outcome};
use test_support::beacon_chain::{BeaconChain, Config, ETHER, SLOTS_PER_EPOCH, credentials};
use test_support::beacon_node::Answer;
use test_support::http::background;
use types::beacon::{AttestationData, SignedProposal};
use types::{
    BeaconFork, BeaconRole, ChainRules, Checkpoint, CommitteeId, Epoch, Minimal, NetworkRules, Root,
    Signable, Slot, TreeHash, ValidatorDuty, ValidatorIndex,
};

use super::brake::register;
use super::checkpoints::{Node, has};
use super::stake::key;
use super::*;

const BLOCK: &str = include_str!("../../../../../services/beacon/tests/answers/signed_blinded_block.json");
/// An epoch must outlast a start of the node.
const SECONDS_PER_SLOT: u64 = 6;
/// A validator of other operators.
const STRANGER: u64 = 3;

fn data(slot: u64, head: u8) -> AttestationData {
    let target = Checkpoint { epoch: Epoch(slot / SLOTS_PER_EPOCH), root: Root::ZERO };
    AttestationData {
        slot: Slot(slot),
        beacon_block_root: Root::repeat_byte(head),
        target,
        ..AttestationData::default()
    }
}

fn chain_rules(beacon: &BeaconChain) -> ChainRules {
    let _already = rustls::crypto::aws_lc_rs::default_provider().install_default();
    let settings = Settings::new(vec![beacon.url().to_owned()], Duration::from_secs(SECONDS_PER_SLOT));
    let (_, spec) = background(BeaconNodes::connect(&settings, Expectations::default())).unwrap();
    let network = NetworkRules::from_toml(&network_file(31337, SECONDS_PER_SLOT)).unwrap();
    ChainRules::new(network.into(), spec).unwrap()
}

/// Leaves in the node's journal that the committee has signed this for validators 0 and 2.
fn journal_votes(node: &Node, data: AttestationData) {
    let records = [0, 2].map(|n| {
        let duty =
            ValidatorDuty::without_committee(BeaconRole::Attester, key(n), ValidatorIndex(n), data.slot);
        let open = DutyRecord::open(data.target.epoch, CommitteeId([1; 32]), &duty).unwrap();
        DutyRecord { outcome: Outcome::Submitted, attestation_data_root: Some(data.tree_hash_root()), ..open }
    });
    DutyLog::open(&node.place.path("data")).unwrap().write(&records).unwrap();
}

/// Serves a block with these attestations and the committees of the slot before, and returns its event.
fn publish(beacons: &[BeaconChain], slot: u64, attestations: Value) -> String {
    let mut block: Value = serde_json::from_str(BLOCK).unwrap();
    block["data"]["message"]["slot"] = slot.to_string().into();
    block["data"]["message"]["body"]["attestations"] = attestations;
    let signed =
        SignedProposal::<Minimal>::from_json(BeaconFork::Fulu, true, block["data"].to_string().as_bytes());
    let SignedProposal::BlindedFulu(signed) = signed.unwrap() else { panic!("another fork") };
    let root = signed.message.tree_hash_root();
    let voted = (slot - 1).to_string();
    let committees = json!({ "data": [
        { "index": "0", "slot": voted, "validators": ["3", "2"] },
        { "index": "1", "slot": voted, "validators": ["1", "0"] },
    ] });
    let header =
        json!({ "message": { "slot": slot.to_string(), "parent_root": signed.message.parent_root } });
    let header = json!({ "execution_optimistic": false, "data": { "root": root, "canonical": true, "header": header } });
    for beacon in beacons {
        beacon.node.on(&format!("/eth/v1/beacon/blinded_blocks/{root}"), Answer::ok(&block.to_string()));
        beacon.node.on("/eth/v1/beacon/states/head/committees", Answer::ok(&committees.to_string()));
        beacon.node.on("/eth/v1/beacon/headers/", Answer::ok(&header.to_string()));
    }
    let head = json!({
        "slot": slot.to_string(), "block": root, "state": Root::ZERO, "epoch_transition": false,
        "previous_duty_dependent_root": Root::ZERO, "current_duty_dependent_root": Root::ZERO,
        "execution_optimistic": false,
    });
    format!("event: head\ndata: {head}\n\n")
}

#[test]
fn an_attestation_that_the_committee_did_not_sign_pauses_its_owner_and_a_forged_one_nobody() {
    let chain = Chain::start(&[]);
    let config = Config::new(31337, SECONDS_PER_SLOT);
    let beacons = [(); 2].map(|()| background(BeaconChain::start(config)));
    for beacon in &beacons {
        for n in 0..=STRANGER {
            beacon.activate(key(n), credentials(1, OWNER), 32 * ETHER);
        }
    }
    let mut node = Node::new();
    register(&chain, &node);
    node.place.write("network.toml", &network_file(31337, SECONDS_PER_SLOT), 0o600);
    node.role = "[operator]\nkey_file = \"operator.json\"\npassword_file = \"operator.pass\"".to_owned();
    node.beacon = beacons.iter().map(|beacon| beacon.url().to_owned()).collect();
    node.start(&chain.url, "");
    node.until("/v1/status", |status| status["validators"]["by_state"]["ready"] == 3);
    node.process = None;

    let voted = config.slot();
    journal_votes(&node, data(voted, 1));
    let other = data(voted, 2);
    let root = Signable::Attestation(other).signing_root(other.slot, &chain_rules(&beacons[0]));
    let aggregate = |bits: &str, by: u64| {
        let signature = crypto::bls::sign(&secret(by), root);
        json!({ "aggregation_bits": bits, "data": other, "signature": signature, "committee_bits": "0x03" })
    };
    // The secret of validator n is n + 1, so that of 0 and the stranger together is validator 4's.
    let true_one = aggregate("0x19", STRANGER + 1);
    let forged_for_the_neighbour = aggregate("0x13", STRANGER);
    let head = publish(&beacons, voted + 1, json!([true_one, forged_for_the_neighbour]));
    node.start(&chain.url, "");
    node.until("/v1/status", |_| {
        for beacon in &beacons {
            beacon.node.offer_event(&head);
        }
        let log = node.log();
        log.contains("slashing brake engaged") && log.contains("suspected double vote ignored")
    });

    has(node.log(), "double vote proven");
    let status = node.until("/v1/status", Value::is_object);
    let [stopped] = &status["safety"]["brake"]["stopped"].as_array().unwrap()[..] else { panic!("{status}") };
    assert_eq!(stopped["owner"], format!("{OWNER:#x}"));
    assert_eq!(stopped["double_voted"], json!([key(0)]));
    assert_eq!(stopped["slashed"], json!([]));
    assert_eq!(status["validators"]["slashed"], 0);
    has(node.get("/metrics").unwrap(), &format!("capstan_slashing_brake_engaged{{owner=\"{OWNER:#x}\"}} 1"));
    let page = node
        .until("/v1/events?after=oldest&type=validator.slashed,brake", |page| page["events"][0].is_object());
    let [event] = &page["events"].as_array().unwrap()[..] else { panic!("{page}") };
    assert_eq!(event["type"], "brake.engaged");
    assert_eq!(event["data"]["double_vote_epoch"], other.target.epoch.get());

    node.process = None;
    node.start(&chain.url, "");
    node.until("/v1/status", |status| status["safety"]["brake"]["stopped"][0]["double_voted"][0].is_string());
}
