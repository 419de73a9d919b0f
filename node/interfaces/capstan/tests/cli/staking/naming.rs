//! Validators, operators and amounts are named in one way, whatever the command.

use test_support::beacon_chain::{BeaconChain, Config, ETHER, credentials};
use test_support::http::background;

use super::requests::Layers;
use super::stake::key;
use super::*;
use crate::support::nowhere;

/// Validators 0 and 1 are in one cluster and 2 in another. Also returns their indices.
fn staked() -> (Chain, BeaconChain, [u64; 3]) {
    let chain = Chain::start(&[]);
    chain.keyshares("keys", &[FOUR, FOUR, OTHER]);
    chain.ok(REGISTER);
    let beacon = background(BeaconChain::start(Config::new(31337, 12)));
    let indices = [0, 1, 2].map(|n| beacon.activate(key(n), credentials(1, OWNER), 32 * ETHER));
    (chain, beacon, indices)
}

/// The keys in a result's `validators`, sorted.
fn named(result: &Value) -> Vec<String> {
    let key = |one: &Value| {
        [one, &one["validator"], &one["public_key"]].iter().find_map(|it| it.as_str()).map(str::to_owned)
    };
    let mut keys: Vec<_> = result["validators"].as_array().unwrap().iter().filter_map(key).collect();
    keys.sort();
    keys
}

#[test]
fn keys_indices_a_file_and_a_cluster_name_the_same_validators() {
    let (chain, beacon, [first, second, _]) = staked();
    let utf16 = format!("\u{feff}# ours\r\n{first}\r\n\r\n{}\r\n", key(1));
    std::fs::write(chain.place.path("list"), Vec::from_iter(utf16.encode_utf16().flat_map(u16::to_le_bytes)))
        .unwrap();
    let expected = named(&json!({ "validators": [key(0), key(1)] }));
    for command in ["status", "ready", "exit --calldata", "remove --calldata --allow-live"] {
        for names in [
            format!("--owner {OWNER} --validator {first},{second},{}", key(0)),
            format!("--owner {OWNER} --validator-file list"),
            format!("--owner {OWNER} --cluster 4,3,2,1"),
            format!("--cluster {OWNER}:1-2-3-4"),
        ] {
            let ended = chain.run(&format!("validator {command} {names} --beacon-url {}", beacon.url()));
            let result = serde_json::from_str(&ended.stdout).unwrap();
            assert_eq!(named(&result), expected, "{command} {names}");
        }
    }
    let exited = chain.ok("validator exit --cluster 1,2,3,5 --signer-key-file owner");
    assert_eq!(exited["validators"], json!([key(2)]), "the cluster is the signer's");
}

#[test]
fn a_name_that_finds_nobody_is_refused() {
    let (chain, beacon, [first, ..]) = staked();
    chain.place.write("empty", "\n", 0o600);
    let node = format!("--beacon-url {}", beacon.url());
    let before = chain.block();
    for (names, cause) in [
        (format!("--validator {first},999999 {node}"), "unknown validator index 999999"),
        (format!("--validator {first}"), "needs a beacon node"),
        ("--validator-file empty".to_owned(), "names no validator"),
        ("--validator empty".to_owned(), "use --validator-file"),
        ("--cluster 2,3,4,5".to_owned(), "has no validators"),
        (format!("--cluster {OWNER}:1,2,3,4 --owner {OPERATOR}"), "different owners"),
        (format!("--cluster 1,2,3,4 --validator {first}"), "cannot be used with"),
    ] {
        let ended = chain.run(&format!("validator exit {names} --signer-key-file owner"));
        let told = ended.stdout + &ended.stderr;
        assert!(ended.code == 2 && told.contains(cause), "{names}: {told}");
    }
    assert_eq!(chain.block(), before);
}

#[test]
fn a_consolidation_takes_indices() {
    let Layers { chain, beacon } = Layers::start(&[]);
    let [source, target] = [0, 1].map(|n| beacon.activate(key(n), credentials(2, OWNER), 32 * ETHER));
    let request = format!("validator request consolidation --calldata --beacon-url {}", beacon.url());
    assert_eq!(
        chain.ok(&format!("{request} --validator {source} --target {target}")),
        chain.ok(&format!("{request} --validator {} --target {}", key(0), key(1)))
    );
}

#[test]
fn an_observer_s_configuration_names_the_owner() {
    let (chain, beacon, _) = staked();
    chain
        .configure(&chain.url, &format!("beacon.urls = ['{}']\nobserver.owners = ['{OWNER}']", beacon.url()));
    assert_eq!(chain.plain_json("cluster list")["owners"][0]["owner"], json!(OWNER));
    assert_eq!(named(&chain.plain_json("validator status --cluster 1,2,3,5")), [key(2).to_string()]);
    chain.ends(2, "cluster list");
}

#[test]
fn an_operator_needs_no_id_and_no_password_and_types_its_fee_by_the_year() {
    let chain = Chain::start(&[]);
    chain.place.operator_key();
    chain.configure(&chain.url, "operator.key_file = 'operator.json'");
    let unregistered = chain.plain("operator show");
    assert!(
        unregistered.code == 2 && unregistered.stderr.contains("not registered"),
        "{}",
        unregistered.stderr
    );
    let signed = |words: &str| chain.plain_json(&format!("operator {words} --signer-key-file operator"));
    assert_eq!(signed("register --password-file operator.pass --fee 0.002628eth/year")["operator_id"], 6);
    // No call here needs a beacon node, so one that is down does no harm.
    signed(&format!("fee declare --fee 0.0027eth/year --beacon-url {}", nowhere()));
    signed("private");
    let shown = chain.plain_json("operator show");
    assert_eq!((&shown["id"], &shown["is_private"]), (&json!(6), &json!(true)));
    assert_eq!(units(&shown["fee"]), U256::from(FEE));
    assert_eq!(shown["declared_fee"]["fee"], "1027300000", "rounded down to what the contract keeps");
    assert_eq!(shown["declared_fee"]["fee_per_year"], "2699744400000000");
    chain.ends(2, "operator show");
}

#[test]
fn every_amount_that_can_only_be_a_mistake_is_refused() {
    let (chain, beacon, [first, ..]) = staked();
    chain.place.operator_key();
    let request = format!("validator request withdrawal --validator {first} --beacon-url {}", beacon.url());
    let register = "operator register --key operator.json --password-file operator.pass";
    let missing = "the unit is missing";
    for (words, cause) in [
        ("cluster deposit --operators 1,2,3,4 --amount 2", missing),
        ("cluster withdraw --operators 1,2,3,4 --amount 2", missing),
        ("cluster reactivate --operators 1,2,3,4 --amount 2", missing),
        ("cluster migrate --operators 1,2,3,4 --amount 2", missing),
        ("validator register --keyshares keys --amount 2", missing),
        ("validator move --keyshares keys --amount 2", missing),
        ("account approve --amount 300", missing),
        ("operator withdraw --id 1 --amount 2", missing),
        (&format!("{request} --amount 8000000000"), missing),
        (&format!("{request} --amount 8eth --max-fee 1"), missing),
        ("operator private --id 1 --max-gas-price 50", missing),
        ("operator private --id 1 --max-tip 2eth", "too much"),
        (&format!("{register} --fee 2"), missing),
        (&format!("{register} --fee 0.005eth"), "add /year"),
        ("operator fee declare --id 1 --fee 0.005eth", "add /year"),
        ("operator fee reduce --id 1 --fee 1gwei/year", "too small"),
    ] {
        let ended = chain.run(&format!("{words} --calldata --from {OWNER}"));
        let told = ended.stdout + &ended.stderr;
        assert!(ended.code == 2 && told.contains(cause) && !told.contains("\"calldata\""), "{words}: {told}");
    }
    assert_eq!(chain.run("operators --max-yearly-fee 1").code, 2);
    let meant =
        chain.ok(&format!("cluster deposit --operators 1,2,3,4 --amount 2wei --calldata --from {OWNER}"));
    assert_eq!(meant["value"], "2");
}
