//! What can slash, strand or liquidate validators is checked before any call is sent, shown or written, and a
//! check that cannot be made refuses.

use test_support::beacon_chain::{
    BeaconChain, Config, Deposit, ETHER, FAR_FUTURE, PATH_DEPOSITS, PATH_LIVENESS, credentials,
};
use test_support::beacon_node::Answer;
use test_support::http::background;

use super::ready::expect;
use super::stake::key;
use super::*;

const BY_KEY: &str = "--signer-key-file owner";
const NEW: &str = "validator register --keyshares keys";
const CLUSTER: &str = "--operators 1,2,3,4";
const WITNESS: u64 = 9;
const LIVE: &str = "--allow-live";
const SHORT: &str = "--allow-short-runway";

/// Nothing is waived unless a test says so. The beacon chain has a stranger's validator at work.
struct World {
    chain: Chain,
    beacon: BeaconChain,
    /// The arguments that name the beacon node.
    node: String,
}

impl World {
    fn start() -> Self {
        let chain = Chain { waives: false, ..Chain::start(&[]) };
        chain.keyshares("keys", &[FOUR]);
        let beacon = background(BeaconChain::start(Config::new(31337, 12)));
        let node = format!("--beacon-url {}", beacon.url());
        let world = Self { chain, beacon, node };
        world.activate(WITNESS, 32);
        world
    }

    /// With one validator, which is paid for 100 days at 32 ETH.
    fn registered() -> Self {
        let world = Self::start();
        world.sends(&format!("{NEW} --days 100 {}", world.node));
        world
    }

    fn activate(&self, n: u64, ether: u64) {
        self.beacon.activate(key(n), credentials(2, OWNER), ether * ETHER);
        self.beacon.change(key(n), |one| one.live = 0..FAR_FUTURE);
    }

    #[track_caller]
    fn sends(&self, words: &str) -> Value {
        self.chain.ok(&format!("{words} {BY_KEY}"))
    }

    /// However the call is signed, none comes of it, and the message has all these parts.
    #[track_caller]
    fn refuses(&self, code: i32, words: &str, parts: &[&str]) {
        let before = self.chain.block();
        for way in [BY_KEY, "--calldata", "--safe-batch safe"] {
            let told = self.chain.ends(code, &format!("{words} {way} --from {OWNER}"));
            let message = told["error"]["message"].to_string();
            assert!(parts.iter().all(|part| message.contains(part)), "{words} {way}: {told}");
        }
        assert!(self.chain.block() == before && !self.chain.place.path("safe").exists(), "{words}");
    }

    /// The call is refused without a beacon node, and with one that cannot be opened.
    #[track_caller]
    fn cannot_check(&self, words: &str, flag: &str) {
        self.refuses(1, words, &["cannot check", "no beacon node was given", "--beacon-url", flag]);
        self.refuses(1, &format!("{words} --beacon-url no-address"), &["cannot check", flag]);
    }
}

#[test]
fn new_keys_are_registered_without_noise_once_a_beacon_node_has_shown_them_inactive() {
    let world = World::start();
    let register = format!("{NEW} --days 30");
    world.cannot_check(&register, LIVE);
    world.cannot_check(&format!("{register} {LIVE}"), SHORT);
    world.chain.ok(&format!("{register} {LIVE} --effective-balance 32 --calldata"));
    let waived = world.chain.ok(&format!("{register} {LIVE} {SHORT} --beacon-url no-address --calldata"));
    assert_eq!(waived["runways"], json!([{ "operators": FOUR, "days": 30, "is_upper_bound": true }]));

    let notes = world.chain.notes(&format!("{register} {} {BY_KEY}", world.node));
    assert!(notes.contains("the runway will be at most 30 days"), "{notes}");
    // These operators have never had a validator.
    let others = notes.replace("warning: operators 1,2,3,4: not known to have a quorum", "");
    assert!(!others.contains("warning") && !others.contains("assuming"), "{notes}");
}

#[test]
fn a_beacon_node_that_cannot_tell_is_no_check() {
    let world = World::start();
    let register = format!("{NEW} --days 100 {}", world.node);
    world.activate(0, 32);
    world.beacon.change(key(0), |one| one.live = 0..1);
    world.beacon.change(key(WITNESS), |one| one.live = 0..1);
    world.refuses(1, &register, &["liveness check inconclusive", LIVE]);
    world.beacon.node.on(PATH_LIVENESS, Answer::Json(400, "{}".to_owned()));
    world.refuses(1, &register, &["cannot check", LIVE]);
    world.beacon.node.on(PATH_DEPOSITS, Answer::Json(404, "{}".to_owned()));
    world.refuses(1, &format!("{register} {LIVE}"), &["cannot check the runway", SHORT]);
}

#[test]
fn more_validators_do_not_use_up_the_runway() {
    let world = World::registered();
    std::fs::rename(world.chain.place.path("keys"), world.chain.place.path("first")).unwrap();
    let committee = Committee { owner: OWNER, operators: &OPERATORS[..4], layout: ShareLayout::Plain };
    let more = (1..=4).map(|n| committee.split(&secret(n), n, &mut rand::rng()).unwrap());
    Keyshares::new(more.collect(), 0).write(&world.chain.place.path("keys")).unwrap();
    let register = format!("{NEW} {}", world.node);
    world.refuses(3, &register, &["will be at most 19 days", SHORT]);
    world.refuses(3, &format!("{register} --days 29"), &["will be at most 29 days", SHORT]);
    let moving = format!("validator move --keyshares keys --allow-pending {}", world.node);
    world.refuses(3, &moving, &["will be at most 19 days", SHORT]);
    assert_eq!(world.sends(&format!("{register} {SHORT}"))["runways"][0]["days"], 19);
    // A deposit that leaves the runway short still helps.
    let paid = world.sends(&format!("cluster deposit {CLUSTER} --days 25 {}", world.node));
    assert_eq!((&paid["runway"]["days"], paid["block"].is_u64()), (&json!(25), true));
}

#[test]
fn a_withdrawal_and_a_report_leave_thirty_days_at_the_real_balance() {
    let world = World::registered();
    let withdraw = |how: &str| format!("cluster withdraw {CLUSTER} {how}");
    world.cannot_check(&withdraw("--keep-days 60"), SHORT);
    for how in ["--keep-days 29", "--all"] {
        world.refuses(3, &withdraw(&format!("{how} {}", world.node)), &["to last 30 days", SHORT]);
    }
    let keep = withdraw(&format!("--keep-days 90 {}", world.node));
    world.refuses(3, &keep, &["await their deposit", "--effective-balance", SHORT]);
    let waived = world.chain.ok(&format!("{keep} {SHORT} --calldata --from {OWNER}"));
    assert_eq!(waived["runway"]["is_upper_bound"], true);
    let stated = world.sends(&format!("{keep} --effective-balance 32"));
    assert_eq!(stated["runway"], json!({ "operators": FOUR, "days": 90, "is_upper_bound": false }));
    world.activate(0, 128);
    world.refuses(3, &withdraw(&format!("--amount 1gwei {}", world.node)), &["will be 22 days", SHORT]);
    let report =
        |ether: u32| format!("cluster update-balance {CLUSTER} --block 1 --effective-balance {ether}");
    world.refuses(3, &report(128), &["will be at most 22 days", SHORT]);
    assert_eq!(world.sends(&report(64))["runway"]["days"], 44);
    // This pays for the largest balance that a validator can have.
    world.sends(&format!("cluster deposit {CLUSTER} --amount 1eth"));
    assert_eq!(world.sends(&withdraw("--amount 1gwei"))["runway"]["is_upper_bound"], true);
}

#[test]
fn operators_do_not_stop_signing_for_validators_that_may_have_duties() {
    let world = World::registered();
    world.activate(0, 32);
    let liquidate = format!("cluster liquidate {CLUSTER}");
    for words in ["validator remove --keyshares keys", &liquidate] {
        world.cannot_check(words, LIVE);
        world.refuses(1, &format!("{words} {}", world.node), &["has not exited", LIVE]);
        world.chain.ok(&format!("{words} {LIVE} --beacon-url no-address --calldata --from {OWNER}"));
    }
    for way in ["--calldata", "--signer-key-file operator"] {
        world.chain.refused(&format!("operator remove --id 4 {way}"), "still has 1 validator");
    }
    world.chain.ok("operator remove --id 5 --signer-key-file operator");
    world.beacon.change(key(0), |one| one.status = "exited_unslashed");
    world.sends(&format!("{liquidate} {}", world.node));
}

#[test]
fn a_liquidated_cluster_restarts_only_with_silent_validators_and_a_runway() {
    for (command, is_legacy) in [("reactivate", 0), ("migrate", 1)] {
        let world = World::start();
        world.chain.set("setFirstGeneration(bool)", is_legacy);
        world.sends(&format!("{NEW} --days 100 {}", world.node));
        world.sends(&format!("cluster liquidate {CLUSTER} {LIVE}"));
        world.chain.set("setFirstGeneration(bool)", 0);
        // Its owner has rescued it with another client.
        world.activate(0, 64);
        let restart = |days: u32| format!("cluster {command} {CLUSTER} --days {days}");
        let seen = |days| format!("{} {}", restart(days), world.node);
        world.cannot_check(&restart(100), LIVE);
        world.cannot_check(&format!("{} {LIVE}", restart(100)), SHORT);
        world.refuses(1, &seen(100), &["attested recently", LIVE]);
        world.beacon.change(key(0), |one| one.live = 0..1);
        world.refuses(3, &seen(29), &["will be 29 days", SHORT]);
        assert_eq!(world.sends(&seen(100))["runway"]["days"], 100);
    }
}

#[test]
fn ready_says_no_yes_without_the_withdrawal_address() {
    let world = World::registered();
    world.beacon.activate(key(0), credentials(1, OPERATOR), ETHER);
    let ready = "validator ready --keyshares keys --waive operator_heard,operator_synced,operator_share";
    expect(&world.chain, 3, &format!("{ready} {}", world.node), "give --withdrawal");
    world.chain.ok(&format!("{ready},withdrawal {}", world.node));
}

#[test]
fn an_operator_names_its_fee_and_sees_it_by_the_year() {
    let chain = Chain::start(&[]);
    chain.place.operator_key();
    let register = "operator register --key operator.json --password-file operator.pass --calldata";
    let forgotten = chain.run(register);
    assert!(forgotten.code == 2 && (forgotten.stderr + &forgotten.stdout).contains("--fee"));
    let shown = chain.ok(&format!("{register} --fee 1gwei"));
    assert_eq!(units(&shown["fee_per_year"]), U256::from(FEE * 7200 * 365));
    assert_eq!(shown["is_private"], false);
    assert_eq!(chain.ok(&format!("{register} --fee 1gwei --private"))["is_private"], true);
    chain.ok("operator fee declare --id 2 --fee 0 --signer-key-file operator");
    let execution = chain.ok("operator fee execute --id 2 --calldata");
    assert!(execution["action"].to_string().contains("0 ETH a year"), "{execution}");
}

#[test]
fn an_execution_client_that_has_stalled_is_no_check() {
    let world = World::registered();
    world.chain.rpc.call("evm_setTime", &json!([common::time::unix_seconds() - 3_600]));
    world.chain.rpc.call("anvil_mine", &json!([1]));
    let node = &world.node;
    let behind = "behind the beacon node";
    world.refuses(1, &format!("validator remove --keyshares keys {node}"), &[behind, LIVE]);
    world.refuses(1, &format!("cluster withdraw {CLUSTER} --keep-days 60 {node}"), &[behind, SHORT]);
    let ready = format!(
        "validator ready --keyshares keys --withdrawal {OWNER} --waive operator_heard,operator_synced,operator_share"
    );
    expect(&world.chain, 3, &format!("{ready} {node}"), behind);
}

#[test]
fn a_top_up_for_days_that_nobody_can_count_does_not_end_well() {
    let world = World::registered();
    let top_up = format!("cluster deposit {CLUSTER} --days 50 {BY_KEY}");
    let done = world.chain.ends(1, &top_up);
    assert!(done["stake_problem"].to_string().contains("no beacon node"), "{done}");
    world.chain.ok(&format!("{top_up} --effective-balance 32"));
}

#[test]
fn no_figure_is_called_exact_before_the_whole_stake_is_deposited() {
    let world = World::registered();
    let bounds = |source: &str| {
        let ask = |words: &str| world.chain.ok(&format!("cluster {words} --owner {OWNER} {source}"));
        [
            ask("list")["clusters"][0]["is_upper_bound"].take(),
            ask(&format!("check {CLUSTER} --validators 0"))["is_lower_bound"].take(),
            ask(&format!("deposit {CLUSTER} --amount 1gwei --calldata"))["runway"]["is_upper_bound"].take(),
        ]
    };
    let deposit =
        |ether| world.beacon.queue_deposit(Deposit::signed(&secret(0), credentials(2, OWNER), ether * ETHER));
    assert_eq!(bounds(&world.node), [true; 3]);
    assert_eq!(bounds("--effective-balance 32"), [false; 3]);
    deposit(1);
    assert_eq!(bounds(&world.node), [true; 3], "the first step of two");
    deposit(63);
    assert_eq!(bounds(&world.node), [false; 3]);
    assert_eq!(bounds(""), [true; 3]);
    let check = format!("cluster check {CLUSTER} --owner {OWNER} {}", world.node);
    assert_eq!(world.chain.ok(&check)["is_lower_bound"], true, "for one more validator");
    world.chain.configure(&world.chain.url, "");
    let text = world.chain.plain(&check).stdout;
    assert!(text.contains("total cost        at least "), "{text}");
}

#[test]
fn a_ceremony_may_leave_a_removed_operator_but_not_keep_it() {
    let chain = Chain::start(&[]);
    chain.ok("operator remove --id 4 --signer-key-file operator");
    let listed = OPERATORS[..5].iter().map(
        |one| json!({ "id": one.id, "public_key": one.text, "ip": format!("https://127.0.0.1:{}", one.id) }),
    );
    chain.place.write("operators", &json!(Vec::from_iter(listed)).to_string(), 0o600);
    let proof = dkg::proof::Proof {
        validator: key(0),
        encrypted_share: types::ByteList::default(),
        share_key: key(1),
        owner: OWNER,
    };
    let unsigned = dkg::proof::SignedProof { proof, signature: [0; 256] };
    chain.place.write("proofs", &json!(vec![unsigned; 4]).to_string(), 0o600);
    let reshare = format!(
        "dkg reshare --operators 1,2,3,4 --operators-file operators --proofs proofs --owner {OWNER} --withdrawal {OWNER} --fork-version 0x00000001 --out made"
    );
    let told = |new: &str| chain.run(&format!("{reshare} --new-operators {new}")).stdout;
    assert!(told("2,3,4,5").contains("operator 4 was removed"), "{}", told("2,3,4,5"));
    // It gets as far as the proofs, which nobody has signed.
    assert!(told("1,2,3,5").contains("proof"), "{}", told("1,2,3,5"));
}

#[test]
fn deposits_do_not_tell_the_balance_of_a_validator_that_has_been_running() {
    let world = World::registered();
    super::stake::deposit_data(&world.chain, 2, OWNER, 32);
    let withdraw = format!("cluster withdraw {CLUSTER} --keep-days 60 --deposit-data deposits");
    world.refuses(1, &withdraw, &["cannot check the runway", SHORT]);
}
