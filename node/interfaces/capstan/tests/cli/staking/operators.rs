//! Operators are judged by whether the validators that they already have attest. No node of theirs runs here.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use axum::extract::Path;
use contracts_abi::call::validator::{Assignment, bulk_register};
use contracts_abi::{Cluster, ClusterRef, Generation};
use test_support::beacon_chain::{BeaconChain, Config, ETHER, FAR_FUTURE, PATH_LIVENESS, credentials};
use test_support::beacon_node::{Answer, PATH_FINALITY, PATH_VALIDATORS, Seen};
use test_support::http::{background, serve};

use super::checkpoints::has;
use super::ready::expect;
use super::stake::key;
use super::*;

const STRANGER: Address = address!("0x3C44CdDdB6a900fa2b585dd299e03d12FA4293BC");
const LATER: [usize; 4] = [5, 6, 7, 8];
const PATH_REWARDS: &str = "/eth/v1/beacon/rewards/attestations/";
/// Validators outside SSV, by which a beacon node is seen to hear attestations.
const OUTSIDERS: Range<u64> = 1_000..1_040;
const MOVE: &str = "validator move --keyshares new --days 60 --max-epochs 0 --signer-key-file owner";

static EIGHT: LazyLock<Vec<RegisteredOperator>> = LazyLock::new(|| {
    let operator = |id| {
        let key = OperatorPrivateKey::generate().unwrap().public_key().clone();
        RegisteredOperator { id: OperatorId(id), text: key.to_base64(), key }
    };
    OPERATORS.iter().cloned().chain((6..=8).map(operator)).collect()
});

/// Eight operators without validators.
struct World {
    chain: Chain,
    beacon: BeaconChain,
    nonces: BTreeMap<Address, u64>,
}

impl World {
    fn start() -> Self {
        let chain = Chain::start(&[]);
        for operator in &EIGHT[OPERATORS.len()..] {
            chain.administer(&call::operator::register(&operator.text, U256::from(FEE), false).calldata);
        }
        let beacon = background(BeaconChain::start(Config::new(31337, 12)));
        let config = beacon.config;
        let finality = move |_: &Seen| {
            let point = json!({ "epoch": (config.epoch() - 1).to_string(), "root": types::Root::ZERO });
            let data = json!({ "previous_justified": point, "current_justified": point, "finalized": point });
            Answer::ok(&json!({ "data": data }).to_string())
        };
        beacon.node.on(PATH_FINALITY, Answer::By(Arc::new(finality)));
        let world = Self { chain, beacon, nonces: BTreeMap::new() };
        world.activate(OUTSIDERS, true);
        world
    }

    fn activate(&self, validators: Range<u64>, attest: bool) {
        for n in validators.clone() {
            self.beacon.activate(key(n), credentials(1, OWNER), 32 * ETHER);
        }
        self.set_attesting(validators, attest);
    }

    fn set_attesting(&self, validators: Range<u64>, attest: bool) {
        for n in validators {
            self.beacon.change(key(n), |one| one.live = 0..if attest { FAR_FUTURE } else { 1 });
        }
    }

    /// Shares for the owner's next nonces.
    fn split(&self, owner: Address, ids: [usize; 4], validators: Range<u64>) -> Vec<keyshares::Item> {
        let operators = ids.map(|id| EIGHT[id - 1].clone());
        let committee = Committee { owner, operators: &operators, layout: ShareLayout::Plain };
        let nonces = self.nonces.get(&owner).copied().unwrap_or_default()..;
        validators
            .zip(nonces)
            .map(|(n, nonce)| committee.split(&secret(n), nonce, &mut rand::rng()).unwrap())
            .collect()
    }

    fn write(&self, file: &str, items: Vec<keyshares::Item>) {
        let path = self.chain.place.path(file);
        let _absent = std::fs::remove_file(&path);
        Keyshares::new(items, 0).write(&path).unwrap();
    }

    /// Registers these shares in a new cluster, whomever they are signed for.
    fn send(&mut self, owner: Address, items: &[keyshares::Item]) {
        let assignment = |item: &keyshares::Item| Assignment {
            public_key: item.payload.public_key.0.to_vec(),
            shares: item.payload.shares_data.to_vec(),
        };
        let operator_ids = items[0].payload.operator_ids.iter().map(|id| id.get()).collect();
        let to = ClusterRef { operator_ids, cluster: Cluster::NEW };
        let call = bulk_register(
            Generation::V2,
            items.iter().map(assignment).collect(),
            to,
            U256::from(10_u64.pow(18)),
        );
        let data = hex::encode_prefixed(call.calldata);
        assert!(
            self.chain.transact(json!({ "from": owner, "to": CONTRACT, "data": data, "value": call.value }))
        );
        *self.nonces.entry(owner).or_default() += u64::try_from(items.len()).unwrap();
    }

    fn register(&mut self, owner: Address, ids: [usize; 4], validators: Range<u64>) -> Vec<keyshares::Item> {
        let items = self.split(owner, ids, validators);
        self.send(owner, &items);
        items
    }

    /// A cluster of active validators that is many epochs old.
    fn cluster(&mut self, owner: Address, ids: [usize; 4], validators: Range<u64>, attest: bool) {
        self.register(owner, ids, validators.clone());
        self.activate(validators, attest);
        self.age();
    }

    fn age(&self) {
        self.chain.rpc.call("anvil_mine", &json!([100, 0]));
    }

    fn with(&self, words: &str) -> String {
        format!("{words} --beacon-url {}", self.beacon.url())
    }

    /// Whether each operator runs, by the first letter of the answer.
    #[track_caller]
    fn running(&self, flags: &str) -> String {
        let list = self.chain.ok(&self.with(&format!("operators {flags}")));
        list["operators"]
            .as_array()
            .unwrap()
            .iter()
            .map(|one| &one["running"].as_str().unwrap()[..1])
            .collect()
    }

    #[track_caller]
    fn check(&self, code: i32, operators: &str) -> Value {
        self.chain.ends(code, &self.with(&format!("cluster check --owner {OWNER} --operators {operators}")))
    }

    /// Serves the attestation rewards of the validators as they are now.
    fn serve_rewards(&self) {
        let validators = self.beacon.state().validators.clone();
        let answer = move |seen: &Seen| {
            let row = |index: &String| {
                let gwei = if validators[index.parse::<usize>().unwrap()].live.end > 1 { "9" } else { "-9" };
                json!({ "validator_index": index, "source": gwei, "target": gwei })
            };
            let indices: Vec<String> = serde_json::from_slice(&seen.body).unwrap();
            Answer::ok(
                &json!({ "data": { "total_rewards": Vec::from_iter(indices.iter().map(row)) } }).to_string(),
            )
        };
        self.beacon.node.on(PATH_REWARDS, Answer::By(Arc::new(answer)));
    }
}

#[test]
fn operators_are_told_apart_by_their_validators() {
    let mut world = World::start();
    assert_eq!(world.running(""), "uuuuuuuu");
    world.cluster(STRANGER, FOUR, 10..12, true);
    world.cluster(STRANGER, [3, 4, 5, 6], 12..14, false);
    assert_eq!(world.running(""), "yyyynnuu");
    assert_eq!(world.running("--running"), "yyyy");
    world.chain.ends(2, "operators --running");

    let working = world.check(0, "1,2,3,4");
    assert_eq!(working["quorum"]["answer"], "yes");
    assert_eq!(working["quorum"]["is_proven"], true);
    assert_eq!(working["operators"][2]["committees_silent"], 1);
    let one_new = world.check(0, "1,2,3,7")["quorum"].take();
    assert_eq!(
        json!([one_new["answer"], one_new["is_proven"], one_new["doubtful"]]),
        json!(["yes", false, [7]])
    );
    assert_eq!(world.check(0, "1,2,7,8")["quorum"]["answer"], "unknown");
    let dead = world.check(1, "1,2,5,6");
    assert_eq!(json!([dead["usable"], dead["silent"]]), json!([false, [5, 6]]));

    let file = world.chain.checkpoint();
    world.chain.prune();
    assert_eq!(world.running(&file), "yyyynnuu");
    has(world.chain.ok(&world.with("operators")), "--checkpoint");
}

#[test]
fn validators_without_duties_show_nothing() {
    let mut world = World::start();
    let items = world.register(OWNER, FOUR, 0..1);
    world.write("keys", items);
    world.age();
    assert_eq!(world.running("--ids 1"), "u", "not deposited");
    world.activate(0..1, false);
    let now = world.beacon.config.epoch();
    for (status, activation, exit, answer) in [
        ("pending_queued", FAR_FUTURE, FAR_FUTURE, "u"),
        ("active_ongoing", now - 1, FAR_FUTURE, "u"),
        ("active_slashed", 0, now + 9, "u"),
        ("exited_unslashed", 0, now - 1, "u"),
        ("active_exiting", 0, now + 9, "n"),
    ] {
        world.beacon.change(key(0), |one| {
            one.status = status;
            one.activation_epoch = activation;
            one.exit_epoch = exit;
        });
        assert_eq!(world.running("--ids 1"), answer, "{status}");
    }
    let by_owner = "--operators 1,2,3,4 --signer-key-file owner";
    world.chain.ok(&format!("cluster liquidate {by_owner}"));
    assert_eq!(world.running("--ids 1"), "u", "liquidated");
    world.set_attesting(0..1, true);
    assert_eq!(world.running("--ids 1"), "u", "rescued by its owner");
    world.set_attesting(0..1, false);
    world.chain.ok(&format!("cluster reactivate {by_owner} --amount 1eth"));
    assert_eq!(world.running("--ids 1"), "u", "just reactivated");
    world.age();
    world.set_attesting(0..1, true);
    assert_eq!(world.running("--ids 1"), "y");

    world.chain.ok("validator remove --keyshares keys --signer-key-file owner");
    assert_eq!(world.running("--ids 1"), "u", "moved out");
    world.chain.omit(world.chain.block());
    assert_eq!(world.running("--ids 1"), "u", "moved out, and the client has lost that log");
}

#[test]
fn a_registration_counts_only_if_nodes_run_it() {
    let mut world = World::start();
    // Somebody else's key and shares, before and after the true registration.
    let copied = world.split(OWNER, LATER, 0..2);
    world.send(STRANGER, &copied[..1]);
    world.cluster(OWNER, FOUR, 0..2, true);
    world.send(OPERATOR, &copied[1..]);
    world.age();
    assert_eq!(world.running(""), "yyyyuuuu");

    // Keys of validators outside SSV, one at work and one not.
    world.activate(5..6, false);
    world.send(STRANGER, &world.split(OWNER, [1, 6, 7, 8], OUTSIDERS.start..OUTSIDERS.start + 1));
    world.send(STRANGER, &world.split(OWNER, [2, 6, 7, 8], 5..6));
    // The key's signature, but another owner has the validator.
    world.register(STRANGER, [3, 6, 7, 8], 1..2);
    world.age();
    assert_eq!(world.running(""), "yyyyuuuu");
}

#[test]
fn an_attestation_from_before_the_registration_is_another_signers() {
    let mut world = World::start();
    world.activate(0..1, true);
    world.register(OWNER, FOUR, 0..1);
    assert_eq!(world.running("--ids 1"), "u");
}

#[test]
fn a_few_validators_do_not_decide_for_many() {
    let mut world = World::start();
    // A stranger's shares do not decrypt, and his cluster is the older one.
    world.cluster(STRANGER, FOUR, 10..20, false);
    world.cluster(OWNER, FOUR, 0..1, true);
    // An owner has taken one validator of a dead committee into a client of his own.
    world.cluster(OWNER, LATER, 1..6, false);
    world.set_attesting(3..4, true);
    assert_eq!(world.running(""), "yyyynnnn");
}

#[test]
fn the_sample_grows_only_until_it_finds_a_validator_at_work() {
    let mut world = World::start();
    world.cluster(STRANGER, FOUR, 10..40, true);
    let keys_asked = |world: &World| -> usize {
        let requests = world.beacon.node.seen(PATH_VALIDATORS);
        requests.iter().map(|seen| String::from_utf8_lossy(&seen.body).matches("0x").count()).sum()
    };
    assert_eq!(world.running("--ids 1"), "y");
    assert_eq!(keys_asked(&world), 3);
    // Validators are sampled in the order of their keys.
    let last = (10..40).map(key).max().unwrap();
    for exited in (10..40).map(key).filter(|key| *key != last) {
        world.beacon.change(exited, |one| one.status = "exited_unslashed");
    }
    assert_eq!(world.running("--ids 1"), "y");
}

#[test]
fn the_blocks_tell_where_liveness_does_not() {
    let mut world = World::start();
    world.cluster(STRANGER, FOUR, 10..12, true);
    world.cluster(STRANGER, LATER, 12..14, false);
    let hears_nobody = |seen: &Seen| {
        let indices: Vec<String> = serde_json::from_slice(&seen.body).unwrap();
        let rows = indices.iter().map(|index| json!({ "index": index, "is_live": false }));
        Answer::ok(&json!({ "data": Vec::from_iter(rows) }).to_string())
    };
    let refusal = Answer::Json(400, "{}".to_owned());
    for liveness in [Answer::By(Arc::new(hears_nobody)), refusal.clone()] {
        world.beacon.node.on(PATH_LIVENESS, liveness);
        world.beacon.node.on(PATH_REWARDS, refusal.clone());
        assert_eq!(world.running(""), "uuuuuuuu");
        has(world.check(0, "1,2,3,4")["quorum"].take(), "the beacon node cannot be used");
        world.serve_rewards();
        assert_eq!(world.running(""), "yyyynnnn");
    }
}

#[test]
fn ready_needs_no_node_and_no_waiver() {
    let mut world = World::start();
    world.write("keys", world.split(OWNER, FOUR, 0..1));
    let register = world
        .with("validator register --keyshares keys --days 60 --effective-balance 32 --signer-key-file owner");
    has(world.chain.notes(&register), "warning: operators 1,2,3,4: not known to have a quorum");
    world.beacon.activate(key(0), credentials(1, OWNER), 32 * ETHER);
    world.beacon.change(key(0), |one| {
        one.status = "pending_queued";
        one.activation_epoch = FAR_FUTURE;
    });
    let ready = world.with(&format!("validator ready --keyshares keys --withdrawal {OWNER}"));
    expect(&world.chain, 3, &ready, "operator 1: no node or observer given with --api-url; not known to run");
    world.cluster(STRANGER, [1, 2, 3, 5], 10..12, true);
    expect(&world.chain, 3, &ready, "--operator-api 4=URL");
    world.cluster(STRANGER, [4, 6, 7, 8], 12..14, true);
    assert_eq!(world.chain.ok(&ready)["ready"], "yes");
    world.set_attesting(10..12, false);
    expect(&world.chain, 1, &ready, "operator 1: its validators do not attest");
    // Each works with others, but not all together.
    world.set_attesting(10..12, true);
    world.cluster(STRANGER, FOUR, 14..16, false);
    expect(&world.chain, 1, &ready, "the validators of operators 1,2,3,4 do not attest");
}

#[test]
fn a_validator_at_work_is_not_moved_to_operators_without_evidence() {
    let mut world = World::start();
    world.activate(0..1, true);
    world.write("new", world.split(OWNER, LATER, 0..1));
    world.chain.refused(&world.with(MOVE), "new operators 5,6,7,8: not known to have a quorum");
    has(world.chain.ends(3, &world.with(&format!("{MOVE} --trust-operators"))), "stop that validator client");

    world.register(OWNER, FOUR, 0..1);
    world.age();
    world.write("new", world.split(OWNER, [1, 2, 5, 6], 0..1));
    world.chain.refused(&world.with(MOVE), "operators 5,6 are not known to run");

    // Its removal takes the only evidence of operators 1 to 3 away, and the move still goes on.
    world.write("new", world.split(OWNER, OTHER, 0..1));
    let first = world.chain.ends(3, &world.with(MOVE));
    assert!(first["removed"].is_object(), "{first}");
    assert_eq!(first["quorums"][0]["doubtful"], json!([5]));
    assert_eq!(world.chain.ends(3, &world.with(MOVE))["quorums"][0]["answer"], "unknown");
}

#[test]
fn a_move_goes_on_when_its_removal_leaves_only_a_silent_cluster() {
    let mut world = World::start();
    world.cluster(OWNER, FOUR, 0..1, true);
    world.cluster(OPERATOR, FOUR, 1..2, false);
    world.write("new", world.split(OWNER, FOUR, 0..1));
    assert!(world.chain.ends(3, &world.with(MOVE))["removed"].is_object());
    assert_eq!(world.chain.ends(3, &world.with(MOVE))["quorums"][0]["answer"], "no");
}

#[test]
fn a_validator_that_is_offline_may_go_to_unknown_operators_but_not_to_dead_ones() {
    let mut world = World::start();
    world.cluster(OWNER, FOUR, 0..1, false);
    let words = world.with(&format!("{MOVE} --trust-removal"));
    world.write("new", world.split(OWNER, [1, 2, 5, 6], 0..1));
    world.chain.refused(&words, "no quorum; operators 1,2 are silent");
    world.write("new", world.split(OWNER, LATER, 0..1));
    let moved = world.chain.ends(3, &words);
    assert!(moved["removed"].is_object(), "{moved}");
}

#[test]
fn the_configured_node_names_the_dead_operator_of_a_committee_that_attests() {
    let mut world = World::start();
    world.cluster(OWNER, FOUR, 0..1, true);
    let mut node = super::ready::node(1, world.chain.block());
    node["operators"]["operators"][1]["last_heard_slot"] = json!(50);
    let answer = move |Path(route): Path<String>| std::future::ready(node[route].to_string());
    let url = background(serve(axum::Router::new().route("/v1/{route}", axum::routing::get(answer))));
    let configure = |node: &str| {
        let port = node.rsplit(':').next().unwrap();
        world.chain.configure(
            &world.chain.url,
            &format!("beacon.urls = ['{}']\napi.port = {port}", world.beacon.url()),
        );
    };
    world.write("new", world.split(OWNER, OTHER, 0..1));
    let ready = format!("validator ready --owner {OWNER} --public-key {} --withdrawal {OWNER}", key(0));

    configure(&url);
    has(world.chain.plain("operators --ids 2").stdout, "silent since slot 50");
    assert_eq!(world.chain.plain(&ready).code, 1);
    has(world.chain.plain(MOVE).stderr, "not known to have a quorum; operator 2 is silent");

    configure(crate::support::nowhere());
    let ended = world.chain.plain(&ready);
    assert!(ended.code == 0 && !ended.stderr.contains("warning"), "{}{}", ended.stdout, ended.stderr);
}
