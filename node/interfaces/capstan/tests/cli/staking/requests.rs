//! Requests of the withdrawal address, and `validator status`.
//!
//! The system contracts here are stand-ins with the same storage. With `CAPSTAN_TEST_GETH=1` they are the
//! real ones, from the genesis of the geth that `scripts/setup --geth` builds.

use test_support::beacon_chain::{BeaconChain, Config, ETHER, PATH_DEPOSITS, credentials};
use test_support::beacon_node::{Answer, PATH_SYNCING, report};
use test_support::http::background;
use types::PublicKeyBytes;

use super::*;

const WITHDRAWALS: Address = address!("0x00000961Ef480Eb55e80D19ad83579A64c007002");
const CONSOLIDATIONS: Address = address!("0x0000BBdDc7CE488642fb579F8B00f3a590007251");
const BY_KEY: &str = "--signer-key-file owner";

/// The storage slots of one request.
fn slots(contract: Address) -> u64 {
    if contract == WITHDRAWALS { 3 } else { 4 }
}

fn code(contract: Address) -> String {
    if std::env::var_os("CAPSTAN_TEST_GETH").is_some() {
        let mut geth =
            std::process::Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../scripts/geth"));
        let output = geth.args(["--dev", "dumpgenesis"]).output().unwrap();
        let genesis: Value = serde_json::from_slice(&output.stdout).expect("run scripts/setup --geth");
        return genesis["alloc"][hex::encode(contract)]["code"].as_str().unwrap().to_owned();
    }
    // Stores the next word of the calldata in the next slot.
    let store = |word: u64| format!("60010160{:02x}358155", word * 32);
    [
        // The fee doubles with each 12 of the excess in slot 0. A call without data returns it.
        "0x5f54600c90046001901b366014575f5260205ff3",
        // A call that pays less reverts.
        "5b341015601e575f5ffd",
        // The tail in slot 3 moves on, and the sender is stored where it was.
        &format!("5b6003548060010160035560{:02x}02600401338155", slots(contract)),
        &(0..slots(contract) - 1).map(store).collect::<String>(),
    ]
    .concat()
}

fn key(n: u64) -> PublicKeyBytes {
    secret(n).public_key().to_bytes()
}

/// Both layers of a chain.
pub(super) struct Layers {
    pub chain: Chain,
    pub beacon: BeaconChain,
}

impl Layers {
    /// With validators of these credentials and so many ether, which withdraw to the owner.
    pub fn start(validators: &[(u8, u64)]) -> Self {
        // Before Prague no block takes requests out of the contracts, so that the test can read them.
        let (chain, beacon) =
            (Chain::start(&["--hardfork", "cancun"]), background(BeaconChain::start(Config::new(31337, 12))));
        for contract in [WITHDRAWALS, CONSOLIDATIONS] {
            chain.rpc.call("anvil_setCode", &json!([contract, code(contract)]));
        }
        for (n, (kind, ether)) in (0..).zip(validators) {
            beacon.activate(key(n), credentials(*kind, OWNER), ether * ETHER);
        }
        Self { chain, beacon }
    }

    fn line(&self, words: &str, validators: &[u64]) -> String {
        let keys: Vec<_> = validators.iter().map(|n| key(*n).to_string()).collect();
        format!("validator {words} --public-key {} --beacon-url {}", keys.join(","), self.beacon.url())
    }

    fn status(&self, validator: u64) -> Value {
        self.chain.ok(&self.line("status", &[validator]))["validators"][0].take()
    }

    fn slot(&self, contract: Address, slot: u64) -> U256 {
        units(&self.chain.rpc.call("eth_getStorageAt", &json!([contract, U256::from(slot), "latest"])))
    }

    fn set_slot(&self, contract: Address, slot: u64, value: u64) {
        self.chain.rpc.call(
            "anvil_setStorageAt",
            &json!([contract, U256::from(slot), alloy_primitives::B256::from(U256::from(value))]),
        );
    }

    /// Takes the owner's requests out of a contract: the calldata of each, in hex.
    fn take(&self, contract: Address) -> Vec<String> {
        let request = |place: u64| {
            let first = 4 + place * slots(contract);
            assert_eq!(Address::from_word(self.slot(contract, first).into()), OWNER);
            let words =
                (1..slots(contract)).flat_map(|word| self.slot(contract, first + word).to_be_bytes::<32>());
            hex::encode(words.take(if contract == WITHDRAWALS { 56 } else { 96 }).collect::<Vec<_>>())
        };
        let all = (0..self.slot(contract, 3).to()).map(request).collect();
        self.set_slot(contract, 3, 0);
        all
    }
}

fn of(validator: u64, rest: &str) -> String {
    format!("{}{rest}", hex::encode(key(validator).0))
}

#[test]
fn each_request_reaches_its_contract_in_all_ways_of_signing() {
    let layers = Layers::start(&[(1, 32), (1, 32), (2, 64), (2, 64)]);
    let chain = &layers.chain;
    chain.place.write("keystore", include_str!("owner-keystore.json"), 0o600);
    chain.place.write("password", "Köln am Rhein\n", 0o600);
    let cases = [
        ("exit".to_owned(), [0, 1], WITHDRAWALS, [0, 1].map(|n| of(n, "0000000000000000"))),
        (
            "withdrawal --amount 1.5eth".to_owned(),
            [2, 3],
            WITHDRAWALS,
            [2, 3].map(|n| of(n, "0000000059682f00")),
        ),
        ("compounding".to_owned(), [0, 1], CONSOLIDATIONS, [0, 1].map(|n| of(n, &of(n, "")))),
        (
            format!("consolidation --target {}", key(3)),
            [1, 2],
            CONSOLIDATIONS,
            [1, 2].map(|n| of(n, &of(3, ""))),
        ),
    ];
    for (number, (request, validators, contract, expected)) in cases.into_iter().enumerate() {
        let line = layers.line(&format!("request {request}"), &validators);
        for signer in [
            BY_KEY,
            "--signer-keystore keystore --signer-password-file password",
            &format!("--signer-url {}", chain.url),
        ] {
            chain.ok(&format!("{line} {signer}"));
            assert_eq!(layers.take(contract), expected, "{request} {signer}");
        }
        chain.ok(&format!("{line} --safe-batch safe-{number}"));
        assert!(chain.execute(&format!("safe-{number}")));
        assert_eq!(layers.take(contract), expected, "{request} by a Safe");
        for call in chain.ok(&format!("{line} --calldata"))["transactions"].as_array().unwrap() {
            assert!(chain.transact(json!({ "from": OWNER, "to": call["to"], "data": call["calldata"], "value": units(&call["value"]) })));
        }
        assert_eq!(layers.take(contract), expected, "{request} by calldata");
    }
}

#[test]
fn a_safe_gets_as_many_requests_in_a_file_as_fit_into_a_transaction() {
    let layers = Layers::start(&[(1, 32); 26]);
    let written = layers.chain.ok(&layers.line("request exit --safe-batch exit", &Vec::from_iter(0..26)));
    assert_eq!([24, 25].map(|n| written["transactions"][n]["safe_batch"].clone()), ["exit-1", "exit-2"]);
    assert!(layers.chain.execute("exit-1") && layers.chain.execute("exit-2"));
    assert_eq!(layers.take(WITHDRAWALS).len(), 26);
}

#[test]
fn nothing_is_asked_unless_every_request_fits() {
    let layers = Layers::start(&[(2, 40), (2, 40)]);
    let chain = &layers.chain;
    let line = |words: &str| layers.line(&format!("request {words}"), &[0, 1]);
    // The recorded configuration has 64 epochs, and the chain is in epoch 100.
    layers.beacon.change(key(1), |young| young.activation_epoch = 90);
    for way in [BY_KEY, "--calldata", "--safe-batch safe"] {
        chain.refused(&line(&format!("exit {way}")), "wait for epoch 154");
    }
    let some = chain.ends(1, &line(&format!("exit {BY_KEY} --skip-unfit")));
    assert!(some["unfit"][key(1).to_string()].is_string() && layers.take(WITHDRAWALS).len() == 1, "{some}");
    chain.refused(&line("exit --signer-key-file operator"), "must come from that account");
    // The contract would take either for an exit.
    for amount in ["0eth", "5"] {
        chain.ends(2, &line(&format!("withdrawal --amount {amount} {BY_KEY}")));
    }
    layers.beacon.change(key(1), |other| other.credentials = credentials(2, OPERATOR));
    let gift = layers.line(&format!("request consolidation --target {} {BY_KEY}", key(1)), &[0]);
    chain.refused(&gift, "would own the stake");
    assert!(layers.take(WITHDRAWALS).is_empty() && layers.take(CONSOLIDATIONS).is_empty());
    assert!(chain.notes(&format!("{gift} --allow-other-address")).contains("no runway was checked"));
}

#[test]
fn the_fee_is_bounded_and_never_paid_to_an_empty_address() {
    let layers = Layers::start(&[(1, 32), (1, 32)]);
    let chain = &layers.chain;
    let exit = |validator, more: &str| layers.line(&format!("request exit {BY_KEY} {more}"), &[validator]);
    let kept = || units(&chain.rpc.call("eth_getBalance", &json!([WITHDRAWALS, "latest"])));
    chain.ok(&exit(0, ""));
    assert_eq!(kept(), U256::from(FEE));
    layers.set_slot(WITHDRAWALS, 0, 600);
    let fee = units(&chain.rpc.call("eth_call", &json!([{ "to": WITHDRAWALS }, "latest"])));
    chain.refused(&exit(1, ""), "raise --max-fee");
    chain.ok(&exit(1, &format!("--max-fee {fee}")));
    assert_eq!(kept(), U256::from(FEE) + fee);

    layers.take(WITHDRAWALS);
    chain.rpc.call("anvil_setCode", &json!([WITHDRAWALS, "0x"]));
    chain.refused(&exit(0, ""), "no system contract for withdrawal or consolidation requests");
}

#[test]
fn a_second_run_repeats_nothing_that_is_under_way() {
    let layers = Layers::start(&[(1, 32), (1, 32), (2, 64)]);
    let chain = &layers.chain;
    let exit = |validators: &[u64]| chain.ok(&layers.line(&format!("request exit {BY_KEY}"), validators));
    exit(&[0]);
    assert_eq!(layers.status(0)["queued_requests"], json!([{ "request": "exit" }]));
    assert_eq!(exit(&[0, 1])["already_requested"], json!([key(0)]));
    assert_eq!(layers.take(WITHDRAWALS).len(), 2);
    layers.beacon.change(key(0), |exiting| exiting.exit_epoch = 110);
    assert_eq!(exit(&[0])["transactions"], json!([]));

    let withdraw = layers.line(&format!("request withdrawal --amount 20eth {BY_KEY}"), &[2]);
    chain.ok(&withdraw);
    assert_eq!(chain.ok(&withdraw)["already_requested"], json!([key(2)]));
    layers.take(WITHDRAWALS);
    layers.beacon.queue_withdrawal(key(2), 20 * ETHER);
    assert_eq!(chain.ok(&withdraw)["already_requested"], json!([key(2)]));
    chain.refused(&withdraw.replace("20eth", "1eth"), "a pending withdrawal of 20 ETH");
    chain.refused(&format!("{withdraw} --allow-repeat"), "can withdraw at most 12 ETH");
}

#[test]
fn withdrawals_that_stop_halfway_are_not_to_be_repeated() {
    let layers = Layers::start(&[(2, 64), (2, 64)]);
    // The fee is read from the queue's tail instead of the excess, so it doubles with each request.
    let rising = code(WITHDRAWALS).replace("0x5f54600c9004", "0x6003545b5b5b");
    layers.chain.rpc.call("anvil_setCode", &json!([WITHDRAWALS, rising]));
    let words = format!("request withdrawal --amount 8eth --allow-repeat --max-fee 1wei {BY_KEY}");
    let error = &layers.chain.ends(3, &layers.line(&words, &[0, 1]))["error"];
    assert_eq!((&error["code"], &error["retryable"]), (&json!("maybe_done"), &json!(false)), "{error}");
    assert!(error.to_string().contains(&format!("from {} on", key(1))), "{error}");
}

#[test]
fn a_consolidation_does_not_lead_its_cluster_into_liquidation() {
    let layers = Layers::start(&[(2, 32), (2, 288), (2, 1_760)]);
    let chain = &layers.chain;
    chain.keyshares("keys", &[FOUR]);
    chain.ok("validator register --keyshares keys --days 365 --signer-key-file owner");
    let consolidate =
        |source| layers.line(&format!("request consolidation --target {} {BY_KEY}", key(0)), &[source]);
    let notes = chain.notes(&consolidate(1));
    assert!(notes.contains("the runway will be 36 days") && notes.contains("the stake goes to"), "{notes}");

    // The first request is still in the contract, and counts.
    let told = chain.ends(3, &consolidate(2)).to_string();
    assert!(told.contains("will be 5 days, and needs"), "{told}");
    let notes = chain.notes(&format!("{} --allow-short-runway", consolidate(2)));
    assert!(notes.contains("the target would hold 2080 ETH"), "{notes}");
    assert_eq!(layers.take(CONSOLIDATIONS).len(), 2);
}

#[test]
fn a_clusters_runway_counts_all_its_targets_whoever_owns_it() {
    let layers = Layers::start(&[(2, 32), (2, 32), (2, 400), (2, 400)]);
    let chain = &layers.chain;
    (0..4).for_each(|n| layers.beacon.change(key(n), |one| one.credentials = credentials(2, OPERATOR)));
    chain.keyshares("keys", &[FOUR; 2]);
    chain.ok("validator register --keyshares keys --days 365 --signer-key-file owner");
    let consolidate = |n: u64| {
        layers
            .line(&format!("request consolidation --target {} --signer-key-file operator", key(n)), &[n + 2])
    };
    assert!(chain.notes(&consolidate(0)).contains("will be 50 days"));
    let told = chain.ends(3, &consolidate(1)).to_string();
    assert!(told.contains("will be 26 days"), "{told}");
}

#[test]
fn a_consolidation_finds_its_cluster_through_a_gap_in_the_logs() {
    // The withdrawal address is the owner, or is not.
    for (address, signer) in [(OWNER, "owner"), (OPERATOR, "operator")] {
        let mut layers = Layers::start(&[(2, 32), (2, 2_000)]);
        (0..2).for_each(|n| layers.beacon.change(key(n), |one| one.credentials = credentials(2, address)));
        layers.chain.keyshares("keys", &[FOUR]);
        layers.chain.ok("validator register --keyshares keys --days 365 --signer-key-file owner");
        layers.chain.omit(layers.chain.block());
        layers.chain.rpc.call("anvil_mine", &json!([3]));
        let words = format!("request consolidation --target {} --signer-key-file {signer}", key(0));
        let consolidate = layers.line(&words, &[1]);
        let told = layers.chain.ends(3, &consolidate).to_string();
        assert!(told.contains("will be 5 days, and needs"), "{told}");
        assert!(layers.slot(CONSOLIDATIONS, 3).is_zero());
        let notes = layers.chain.notes(&format!("{consolidate} --trust-logs"));
        assert!(notes.contains("unverified logs") && !notes.contains("does not run on SSV"), "{notes}");
    }
}

#[test]
fn an_execution_client_far_behind_the_beacon_node_shows_no_empty_queue() {
    let layers = Layers::start(&[(2, 64), (2, 64), (2, 64), (2, 64)]);
    let (chain, config) = (&layers.chain, layers.beacon.config);
    chain.rpc.call("evm_setTime", &json!([config.genesis_time + (config.slot() - 50) * 12]));
    chain.rpc.call("evm_mine", &json!([]));
    let consolidation = format!("consolidation --target {}", key(3));
    for (n, request, flag) in
        [(0, "withdrawal --amount 1eth", "--allow-repeat"), (1, &consolidation, "--trust-logs")]
    {
        let line = layers.line(&format!("request {request} {BY_KEY}"), &[n]);
        chain.refused(&line, &format!("use another client, or pass {flag}"));
        chain.ok(&format!("{line} {flag}"));
    }
    chain.ok(&layers.line(&format!("request exit {BY_KEY}"), &[2]));
}

#[test]
fn an_exit_needs_a_beacon_node_at_the_head_but_none_of_its_queues() {
    let chain = Chain::start(&["--hardfork", "cancun"]);
    chain.rpc.call("anvil_setCode", &json!([WITHDRAWALS, code(WITHDRAWALS)]));
    chain.place.write("network.toml", &network_file(31337, 3), 0o600);
    let config = Config::new(31337, 3);
    let layers = Layers { chain, beacon: background(BeaconChain::start(config)) };
    layers.beacon.activate(key(0), credentials(1, OWNER), 32 * ETHER);
    layers.beacon.node.on(PATH_DEPOSITS, Answer::Json(404, "{}".to_owned()));
    let exit = layers.line(&format!("request exit {BY_KEY}"), &[0]);
    assert!(layers.chain.notes(&exit).contains("queues were not checked"));
    assert_eq!(layers.take(WITHDRAWALS).len(), 1);

    layers.beacon.node.on(PATH_SYNCING, report(config.slot() - 1, 0, &[]));
    layers.chain.rpc.call("evm_mine", &json!([config.genesis_time + 3 * 10_000]));
    layers.chain.refused(&exit, "behind the execution client");
}

#[test]
fn the_status_tells_why_an_exit_has_not_arrived() {
    let layers = Layers::start(&[(1, 32)]);
    let chain = &layers.chain;
    chain.keyshares("keys", &[FOUR]);
    chain.ok(REGISTER);
    let status = layers.status(0);
    assert_eq!((&status["status"], &status["withdrawal_address"]), (&json!("active_ongoing"), &json!(OWNER)));
    assert!(status["exit_request"].is_null() && layers.status(1)["status"] == "unknown");

    let block = chain.ok("validator exit --keyshares keys --signer-key-file owner")["block"].take();
    let why = || layers.status(0)["exit_request"]["waits_because"].to_string();
    assert!(why().contains("the operators have not submitted the exit"));
    layers.beacon.change(key(0), |young| young.activation_epoch = 90);
    assert!(why().contains("wait for epoch 154"));
    layers.beacon.change(key(0), |exiting| exiting.exit_epoch = 160);
    let status = layers.status(0);
    assert_eq!(status["exit_request"], json!({ "block": block, "owner": OWNER, "waits_because": null }));
    assert_eq!(status["exit_epoch"], 160);
    let of_another = chain.ok(&layers.line(&format!("status --owner {OPERATOR}"), &[0]));
    assert!(of_another["validators"][0]["exit_request"].is_null());
}
