//! A running node whose only peer subscribes and forwards nothing. It is an observer, which needs no shares
//! and hears as an operator's node does.

use std::sync::Arc;

use contracts_abi::RegistryEvent;
use crypto::rsa::OperatorPrivateKey;
use network::{Network, NetworkConfig, Topic};
use serde_json::json;
use test_support::beacon_chain::{BeaconChain, Config, ETHER, SLOTS_PER_EPOCH};
use test_support::beacon_node::{Answer, Seen};
use test_support::execution::chain::Chain;
use test_support::execution::client::{Backend, Running, Script};
use test_support::execution::events::{FOUR, contract, key, operator_added, owner, registration};
use types::rules::SlotForks;
use types::{
    BeaconFork, ByteList, CommitteeId, Encode, List, MessageId, MsgType, NetworkRules, OperatorId,
    QbftMessage, QbftMessageType, Root, Round, RunnerRole, SignedSsvMessage, Slot, SsvFork, SsvMessage,
    SubnetId, Wire,
};

use super::*;

const LOCAL: &str = include_str!("../../../../../rules/types/samples/local.toml");
const CHAIN_ID: u64 = 31337;
/// The operator that speaks in the end.
const FELLOW: u64 = 2;

/// A chain with slots of a second, whose one validator is in the sync committee: it votes in every slot.
async fn beacon_chain() -> BeaconChain {
    let chain = BeaconChain::start(Config::new(CHAIN_ID, 1)).await;
    let index = chain.activate(key(1), Root::ZERO, 32 * ETHER).to_string();
    let duties = move |seen: &Seen| {
        let epoch: u64 = seen.path.rsplit('/').next().unwrap().parse().unwrap();
        let duty = json!({
            "pubkey": key(1), "validator_index": index, "slot": (epoch * SLOTS_PER_EPOCH).to_string(), "committee_index": "0",
            "committee_length": "1", "committees_at_slot": "1", "validator_committee_index": "0", "validator_sync_committee_indices": ["0"],
        });
        Answer::ok(
            &json!({ "dependent_root": Root::ZERO, "execution_optimistic": false, "data": [duty] })
                .to_string(),
        )
    };
    let duties = Answer::By(Arc::new(duties));
    for kind in ["attester", "sync", "proposer"] {
        chain.node.on(&format!("/eth/v1/validator/duties/{kind}/"), duties.clone());
    }
    chain
}

/// A contract with that validator.
async fn execution_client(fellow: &OperatorPrivateKey) -> Running {
    let mut events = FOUR.map(operator_added).to_vec();
    for event in &mut events {
        if let RegistryEvent::OperatorAdded { operator_id: FELLOW, public_key, .. } = event {
            *public_key = fellow.public_key().to_base64().into_bytes();
        }
    }
    events.push(registration(owner(1), 0, &FOUR, 1));
    let mut chain = Chain::new();
    chain.mine(&events);
    let backend = Backend::new(chain);
    *backend.script() = Script { unfinalized: 0, ..Script::plain() };
    Running::start(&backend).await
}

fn prepare(rules: &NetworkRules, fellow: &OperatorPrivateKey, slot: Slot) -> Vec<u8> {
    let committee = CommitteeId::of(&FOUR.map(OperatorId));
    let msg_id = MessageId::committee(rules.domain_at(slot), RunnerRole::Committee, &committee);
    let step = QbftMessage {
        msg_type: QbftMessageType::Prepare,
        height: slot,
        round: Round(1),
        identifier: ByteList::new(msg_id.0.to_vec()).unwrap(),
        root: Root::repeat_byte(3),
        data_round: Round::NONE,
        round_change_justification: List::empty(),
        prepare_justification: List::empty(),
    };
    let data = ByteList::new(step.as_ssz_bytes()).unwrap();
    let ssv_message = SsvMessage { msg_type: MsgType::Consensus, msg_id, data };
    let signature = ByteList::new(fellow.sign(&ssv_message.signed_bytes()).unwrap().to_vec()).unwrap();
    let signed = SignedSsvMessage {
        signatures: List::new(vec![signature]).unwrap(),
        operator_ids: List::new(vec![OperatorId(FELLOW)]).unwrap(),
        ssv_message,
        full_data: ByteList::empty(),
    };
    signed.to_wire(SlotForks { ssv: SsvFork::Alan, beacon: BeaconFork::Fulu }.sizes()).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn log_status_and_metrics_tell_of_a_silent_subnet_until_a_fellow_is_heard_in_time() {
    let fellow = OperatorPrivateKey::generate().unwrap();
    let (chain, execution) = (beacon_chain().await, execution_client(&fellow).await);
    let place = place_with(chain.url(), execution.http().as_str());
    let network = LOCAL.replace("seconds_per_slot = 3", "seconds_per_slot = 1");
    let network = network.replace(&format!("0x{:040x}", 0xc0), &contract().to_string());
    place.write("network.toml", &network, 0o644);
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    let keys = "[operator]\nkey_file = \"operator.json\"\npassword_file = \"operator.pass\"\n[p2p]";
    place.write("capstan.toml", &config.replace(keys, "[observer]\noperators = ['1']\n[p2p]"), 0o644);
    let mut node = Node::start(&place);
    node.until("running as an observer");
    let has_metric = |node: &Node<'_>, line: &str| node.get("/metrics").lines().any(|one| one == line);
    assert!(has_metric(&node, "capstan_subnets_troubled{problem=\"silent\"} 0"));

    let rules = Arc::new(NetworkRules::from_toml(&network).unwrap());
    let topic = Topic { fork: SsvFork::Alan, subnet: SubnetId::of(SsvFork::Alan, &FOUR.map(OperatorId)) };
    let (peer, _events) = Network::start(NetworkConfig::loopback(), Arc::clone(&rules)).await.unwrap();
    peer.subscribe([topic]).await.unwrap();
    let identity: Value = serde_json::from_str(&node.get("/v1/node/identity")).unwrap();
    let address = format!("/ip4/{}/tcp/23001", place.address).parse().unwrap();
    peer.dial(identity["peer_id"].as_str().unwrap().parse().unwrap(), address).await.unwrap();
    // At first it replays: its messages are valid, and so many slots old.
    let (delay, delayed) = tokio::sync::watch::channel(4);
    tokio::spawn(async move {
        loop {
            let slot = Slot(chain.config.slot() - *delayed.borrow());
            // Several times in a slot, so most are duplicates.
            let _ = peer.publish(topic, prepare(&rules, &fellow, slot)).await;
            tokio::time::sleep(Duration::from_millis(200)).await;
        }
    });

    let begins = format!("silence on subnet {}:", topic.subnet);
    assert!(node.until(&begins).contains("WARN"));
    let status = node.status();
    let found = &status["peers"]["troubled_subnets"][0];
    let told = (&found["subnet"], &found["problem"], &found["peers"], &found["mesh"]);
    assert_eq!(told, (&topic.subnet.get().into(), &"silent".into(), &1.into(), &1.into()), "{found}");
    assert!(!status["not_ready_because"].to_string().contains("subnet"), "{status}");
    let printed = place.run(&["status", "--config", "capstan.toml"]).stdout;
    // As a note, or as a consequence once the committee is judged to have no quorum.
    assert!(printed.contains("[subnet_silent]"), "{printed}");
    let notes = status["notes"].to_string();
    assert!(notes.contains(&begins) && notes.contains("operators 1, 2, 3, 4"), "{notes}");
    assert!(has_metric(&node, "capstan_subnets_troubled{problem=\"silent\"} 1"));
    assert!(has_metric(&node, "capstan_peers_left_total{reason=\"no_stream\"} 0"));
    assert!(
        node.get("/metrics").contains("ssv_p2p_message_validations_accepted_total{"),
        "the old ones are valid"
    );
    node.until("searching for other peers: these subnets");

    delay.send_replace(0);
    node.until("subnet problem is over");
    assert_eq!(node.status()["peers"]["troubled_subnets"], json!([]));
    assert!(has_metric(&node, "capstan_subnets_troubled{problem=\"silent\"} 0"));
    node.stop();
}
