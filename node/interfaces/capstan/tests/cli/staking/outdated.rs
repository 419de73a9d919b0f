//! SSV changes, and this version does not know how: the node says so, and nothing is registered.

use contracts_abi::call::validator::{Assignment, bulk_register};
use contracts_abi::{Cluster, ClusterRef, Generation};
use test_support::anvil::signer;
use test_support::beacon_chain::{BeaconChain, Config, ETHER, credentials};
use test_support::http::background;
use types::rules::Deployment;

use super::checkpoints::{Node, has};
use super::stake::key;
use super::*;

const MOVE: &str = "validator move --keyshares keys --amount 1eth --signer-key-file owner";

/// A chain with a beacon node and an observer, and shares of the owner that could be registered.
struct World {
    chain: Chain,
    beacon: BeaconChain,
    node: Node,
}

impl World {
    fn start() -> Self {
        let chain = Chain::start(&[]);
        chain.keyshares("keys", &[FOUR]);
        let beacon = background(BeaconChain::start(Config::new(31337, 1)));
        let mut node = Node::new();
        for place in [&node.place, &chain.place] {
            place.write("network.toml", &network_file(31337, 1), 0o600);
        }
        node.beacon = vec![beacon.url().to_owned()];
        node.start(&chain.url, "");
        Self { chain, beacon, node }
    }

    /// The account registers three validators with proofs, which this network's rules do not have.
    fn register_with_proofs(&self, account: usize) {
        let owner = signer(account).address();
        let layout = ShareLayout::Proven(Deployment { chain_id: 31337, contract: CONTRACT });
        let committee = Committee { owner, operators: &OPERATORS[..4], layout };
        let assignment = |(nonce, number)| {
            let payload = committee.split(&secret(number), nonce, &mut rand::rng()).unwrap().payload;
            Assignment { public_key: payload.public_key.0.to_vec(), shares: payload.shares_data.to_vec() }
        };
        send_registrations(&self.chain, owner, (0..).zip(validators_of(account)).map(assignment).collect());
    }

    fn with_beacon(&self, words: &str) -> String {
        format!("{words} --beacon-url {} --allow-short-runway", self.beacon.url())
    }

    #[track_caller]
    fn assert_registering_is_refused(&self, evidence: &str) {
        let before = self.chain.block();
        for words in [REGISTER, MOVE] {
            let told = self.chain.ends(3, &self.with_beacon(words));
            has(&told, evidence);
            has(told.to_string().to_lowercase(), "upgrade");
        }
        assert_eq!(self.chain.block(), before);
    }

    #[track_caller]
    fn assert_node_names(&self, evidence: &str) {
        let status =
            self.node.until("/v1/status", |status| sentence(status).is_some_and(|it| it.contains(evidence)));
        assert!(!status["not_ready_codes"].to_string().contains("out_of_date"), "{status}");
        has(self.node.log(), evidence);
    }
}

/// Replaces some of the contract's code.
pub(super) fn upgrade(chain: &Chain, old: &str, new: &str) {
    let code = chain.rpc.call("eth_getCode", &json!([CONTRACT, "latest"]));
    let upgraded = code.as_str().unwrap().replace(old, new);
    assert_ne!(code, upgraded);
    chain.rpc.call("anvil_setCode", &json!([CONTRACT, upgraded]));
}

fn send_registrations(chain: &Chain, owner: Address, all: Vec<Assignment>) {
    let to = ClusterRef { operator_ids: vec![1, 2, 3, 4], cluster: Cluster::NEW };
    let call = bulk_register(Generation::V2, all, to, U256::from(10_u64.pow(18)));
    let data = hex::encode_prefixed(&call.calldata);
    assert!(chain.transact(json!({ "from": owner, "to": CONTRACT, "data": data, "value": call.value })));
}

fn validators_of(account: usize) -> std::ops::Range<u64> {
    let first = 10 * u64::try_from(account).unwrap();
    first..first + 3
}

fn sentence(status: &Value) -> Option<&str> {
    status["causes"].as_array()?.iter().find(|cause| cause["code"] == "out_of_date")?["sentence"].as_str()
}

/// A version as the compiler has put it into the code.
pub(super) fn compiled(version: &str) -> String {
    format!("{:x}", U256::from_be_slice(version.as_bytes()) >> 1)
}

#[test]
fn unreadable_registrations_count_once_three_of_their_owners_have_stake() {
    const EVIDENCE: &str = "3 owners with stake have made 9 registrations of a kind that it cannot read";
    let mut world = World::start();
    let stake =
        |account| world.beacon.activate(key(validators_of(account).start), credentials(1, OWNER), 32 * ETHER);
    for account in 2..5 {
        world.register_with_proofs(account);
    }
    stake(2);
    stake(3);
    let shown = format!("validator register --keyshares keys --amount 1eth --calldata --from {OWNER}");
    world.chain.ok(&world.with_beacon(&shown));
    has(world.chain.ends(1, &shown), "may be out of date");
    let read = world.node.until("/v1/status", |status| status["registry"]["block"] == world.chain.block());
    let later = read["slot"].as_u64().map(|slot| slot + 3);
    assert_eq!(sentence(&world.node.until("/v1/status", |status| status["slot"].as_u64() > later)), None);

    stake(4);
    world.assert_registering_is_refused(EVIDENCE);
    world.assert_node_names(EVIDENCE);
    world.node.start(&world.chain.url, "");
    world.assert_node_names(EVIDENCE);
}

#[test]
fn an_unknown_version_of_the_contract_stops_registrations_and_nothing_else() {
    let mut world = World::start();
    world.node.until("/v1/operators", |answer| answer["operators"][0]["fee"].is_string());
    upgrade(&world.chain, &compiled("v2.0.0-dev"), &compiled("v2.1.0-dev"));
    world.assert_registering_is_refused("the contract has the unknown version v2.1.0-dev");
    world.assert_node_names("the contract has the unknown version v2.1.0-dev");
    world.chain.ok("operators");
    let register =
        ["operator", "register", "--config", "capstan.toml", "--key", "operator.json", "--fee", "0"];
    let ended =
        world.node.place.run(&[&register[..], &["--password-file", "operator.pass", "--calldata"]].concat());
    assert!(ended.code == 3 && ended.stderr.contains("out of date"), "{}", ended.stderr);

    upgrade(&world.chain, &compiled("v2.1.0-dev"), &compiled("v3.0.0-dev"));
    world.assert_registering_is_refused("v3.0.0-dev");
    world.node.start(&world.chain.url, "");
    world.assert_node_names("v3.0.0-dev");
}

#[test]
fn an_unknown_event_is_named_also_after_a_restart_and_by_doctor() {
    let mut world = World::start();
    let unknown = hex::encode(keccak256("OperatorFeeBurned(uint64)"));
    upgrade(&world.chain, &hex::encode(contracts_abi::topic("NetworkFeeUpdated").unwrap()), &unknown);
    world.chain.set("updateNetworkFee(uint256)", FEE);
    let evidence = format!("the unknown event 0x{unknown} in block {}", world.chain.block());
    world.assert_registering_is_refused(&evidence);
    world.assert_node_names(&evidence);
    world.node.start(&world.chain.url, "");
    world.assert_node_names(&evidence);
    world.node.process = None;
    has(world.node.place.run(&["doctor", "--config", "capstan.toml"]).stdout, &evidence);
}

#[test]
fn junk_needs_no_beacon_node_and_a_long_chain_is_read_back_in_steps() {
    let chain = Chain::start(&[]);
    for account in 2..5 {
        let junk = |number| Assignment { public_key: key(number).0.to_vec(), shares: vec![1] };
        send_registrations(&chain, signer(account).address(), validators_of(account).map(junk).collect());
    }
    chain.keyshares("keys", &[FOUR]);
    chain.ok(&format!("validator register --keyshares keys --amount 1eth --calldata --from {OWNER}"));

    upgrade(&chain, &hex::encode(contracts_abi::topic("NetworkFeeUpdated").unwrap()), &"ab".repeat(32));
    chain.set("updateNetworkFee(uint256)", FEE);
    chain.rpc.call("anvil_mine", &json!([U256::from(600), "0x0"]));
    has(chain.ends(3, REGISTER), "unknown event 0xabab");
}
