//! Running operators whose keys are not the usual one, in a committee that needs each of them.

use std::sync::Arc;

use contracts_abi::call::validator::{Assignment, bulk_register};
use contracts_abi::{Cluster, ClusterRef, Generation};
use test_support::beacon_chain::{BeaconChain, Config, ETHER, SLOTS_PER_EPOCH, credentials};
use test_support::beacon_node::{Answer, PATH_ATTESTATIONS, PATH_DATA, Seen};
use test_support::http::background;
use types::beacon::AttestationData;
use types::{Checkpoint, Encode, Epoch, Root, Slot};

use super::checkpoints::Node;
use super::stake::key;
use super::*;

const UNUSABLE: &str = "a fellow operator's key is unusable";

/// Validator n attests in the n-th slot of each epoch.
fn serve_duties(beacon: &BeaconChain) {
    let duties = |data: Value| {
        Answer::ok(
            &json!({ "dependent_root": Root::ZERO, "execution_optimistic": false, "data": data }).to_string(),
        )
    };
    let attesters = move |seen: &Seen| {
        let epoch: u64 = seen.path.rsplit('/').next().unwrap().parse().unwrap();
        let duty = |n: u64| {
            json!({
                "pubkey": key(n), "validator_index": n.to_string(), "slot": (epoch * SLOTS_PER_EPOCH + n).to_string(),
                "committee_index": "0", "committee_length": "1024", "committees_at_slot": "1", "validator_committee_index": "0",
            })
        };
        duties((0..SLOTS_PER_EPOCH).map(duty).collect())
    };
    let data = |seen: &Seen| {
        let slot: u64 =
            seen.query.split('&').find_map(|pair| pair.strip_prefix("slot=")).unwrap().parse().unwrap();
        let epoch = slot / SLOTS_PER_EPOCH;
        let [source, target] =
            [epoch - 1, epoch].map(|epoch| Checkpoint { epoch: Epoch(epoch), root: Root::repeat_byte(1) });
        Answer::Ssz(
            AttestationData { slot: Slot(slot), source, target, ..AttestationData::default() }.as_ssz_bytes(),
        )
    };
    beacon.node.on("/eth/v1/validator/duties/attester/", Answer::By(Arc::new(attesters)));
    beacon.node.on(PATH_DATA, Answer::By(Arc::new(data)));
    for path in [
        "/eth/v1/validator/duties/proposer/",
        "/eth/v2/validator/duties/proposer/",
        "/eth/v1/validator/duties/sync/",
    ] {
        beacon.node.on(path, duties(json!([])));
    }
}

/// Operators 6, 7 and 8 have these keys. 9 has registered its key with a space before it, which no Go node
/// reads. 10, a stranger, has no key at all.
fn register(chain: &Chain, keys: &[OperatorPrivateKey; 3]) {
    let public = keys.iter().map(|key| key.public_key().clone()).chain([OPERATORS[0].key.clone()]);
    let operators: Vec<_> = (6..)
        .zip(public)
        .map(|(id, key)| RegisteredOperator { id: OperatorId(id), text: key.to_base64(), key })
        .collect();
    let spoiled = format!(" {}", operators[3].text);
    for text in
        operators[..3].iter().map(|operator| operator.text.as_str()).chain([spoiled.as_str(), "no key"])
    {
        chain.administer(&call::operator::register(text, U256::from(FEE), false).calldata);
    }
    let assignment = |n| {
        let item = Committee { owner: OWNER, operators: &operators, layout: ShareLayout::Plain }
            .split(&secret(n), n, &mut rand::rng())
            .unwrap();
        Assignment { public_key: key(n).0.to_vec(), shares: item.payload.shares_data.to_vec() }
    };
    let to = ClusterRef { operator_ids: vec![6, 7, 8, 9], cluster: Cluster::NEW };
    let call = bulk_register(
        Generation::V2,
        (0..SLOTS_PER_EPOCH).map(assignment).collect(),
        to,
        U256::from(10u64.pow(18)),
    );
    let data = hex::encode_prefixed(call.calldata);
    assert!(chain.transact(json!({ "from": OWNER, "to": CONTRACT, "data": data, "value": call.value })));
}

#[test]
fn operators_with_2047_and_2041_bits_attest_and_warn_once_of_a_fellow_without_a_key() {
    let keys = [
        OperatorPrivateKey::generate(),
        OperatorPrivateKey::from_pem(include_str!(
            "../../../../../rules/crypto/src/rsa/fixtures/unusual/bits-2047.txt"
        )),
        OperatorPrivateKey::from_pem(include_str!(
            "../../../../../rules/crypto/src/rsa/fixtures/unusual/bits-2041.txt"
        )),
    ]
    .map(Result::unwrap);
    let (chain, config) = (Chain::start(&[]), Config::new(31337, 1));
    register(&chain, &keys);
    let mut peers: Vec<String> = Vec::new();
    let nodes = keys.map(|own| {
        let (beacon, mut node) = (background(BeaconChain::start(config)), Node::new());
        for n in 0..SLOTS_PER_EPOCH {
            beacon.activate(key(n), credentials(1, OWNER), 32 * ETHER);
        }
        serve_duties(&beacon);
        let network = network_file(31337, 1) + "[peers]\nip_colocation_limit = 0\ninbound_rate_limit = 0\n";
        node.place.write("network.toml", &network, 0o600);
        node.place.write("operator.pem", &own.to_pem(), 0o600);
        node.role = "[operator]\nkey_file = \"operator.pem\"".to_owned();
        node.beacon = vec![beacon.url().to_owned()];
        let id = node.place.json(&["network", "key", "new", "--out", "network.key"])["peer_id"].take();
        node.p2p = format!("key_file = \"network.key\"\ntrusted_peers = {peers:?}\n");
        peers.push(format!("/ip4/{}/tcp/23001/p2p/{}", node.place.address, id.as_str().unwrap()));
        node.start(&chain.url, "");
        (beacon, node)
    });

    // A node submits only what has a quorum's partial signatures and verifies under the validator's key.
    for (beacon, node) in &nodes {
        node.until("/v1/status", |_| {
            chain.rpc.call("anvil_mine", &json!(["0x1", "0x0"]));
            !beacon.node.seen(PATH_ATTESTATIONS).is_empty()
        });
    }
    // The registry changes, and is looked through again.
    chain.administer(&call::validator::set_fee_recipient(OWNER).calldata);
    let block = chain.block();
    for (_, node) in &nodes {
        node.until("/v1/status", |status| status["registry"]["block"].as_u64() >= Some(block));
        let log = node.log();
        let warnings: Vec<_> = log.lines().filter(|line| line.contains(UNUSABLE)).collect();
        assert!(matches!(warnings[..], [one] if one.contains("WARN") && one.contains("operator=9")), "{log}");
    }
}
