//! `capstan init`: what it writes, and that it loses nothing.

use std::collections::BTreeMap;
use std::fs;

use serde_json::Value;
use test_support::beacon_node::SPEC;

use crate::node;
use crate::run::finding;
use crate::support::{Ended, Place, mode, nowhere};

/// A directory with the file of the sample network, and a beacon node of that network.
fn place() -> (Place, String) {
    let place = Place::new();
    place.write("local.toml", include_str!("../../../../rules/types/samples/local.toml"), 0o644);
    let mut spec: Value = serde_json::from_str(SPEC).unwrap();
    spec["data"]["DEPOSIT_CHAIN_ID"] = "31337".into();
    (place, node::start_with_spec(&spec))
}

fn init(place: &Place, beacon: &str, execution: &str, more: &[&str]) -> Ended {
    let clients = ["--beacon-url", beacon, "--execution-url", execution];
    let args = ["init", "--config", "node/capstan.toml", "--network", "local.toml", "--json"];
    place.run(&[&args[..], &clients, more].concat())
}

fn files(place: &Place) -> BTreeMap<String, String> {
    let entries = fs::read_dir(place.path("node")).into_iter().flatten().flatten();
    entries
        .map(|one| (one.file_name().into_string().unwrap(), fs::read_to_string(one.path()).unwrap()))
        .collect()
}

#[test]
fn it_sets_up_an_operator_and_changes_nothing_the_second_time() {
    let ((place, beacon), execution) = (place(), node::start_chain(0, 300));
    place.write("config.yaml", "eth2:\n  BeaconNodeAddr: http://127.0.0.1:1\n", 0o644);
    let (typed_beacon, bare) =
        (format!("{}/", beacon.to_uppercase()), execution.replace("http://", "user:hidden@"));
    let ended = init(&place, &typed_beacon, &bare, &[]);
    let done: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert_eq!(finding(&done["doctor"], "operator key")["grade"], "ok", "{done}");
    assert!(ended.stderr.contains("capstan trial config.yaml"), "{}", ended.stderr);
    assert!(!format!("{done}{}", ended.stderr).contains("hidden"));
    let first = files(&place);
    assert_eq!(
        Vec::from_iter(first.keys()),
        ["capstan.toml", "network.toml", "operator.json", "operator.pass"]
    );
    assert!(first.keys().all(|name| mode(&place.path("node").join(name)) == 0o600));
    assert_eq!(first["capstan.toml"].lines().count(), 15);

    let again: Value = serde_json::from_str(&init(&place, &beacon, &bare, &[]).stdout).unwrap();
    assert_eq!(again["written"], serde_json::json!([]), "{again}");
    let other = init(&place, nowhere(), &bare, &[]);
    assert!(other.code == 2 && other.stdout.contains("another beacon.urls"), "{}", other.stdout);
    let clients = ["--beacon-url", &beacon, "--execution-url", &execution];
    let second = place
        .run(&[&["init", "--config", "node/second.toml", "--network", "local.toml"][..], &clients].concat());
    assert!(second.code == 2 && second.stderr.contains("already uses the key"), "{}", second.stderr);
    assert_eq!(files(&place), first);
}

#[test]
fn after_an_interruption_it_keeps_the_password_and_the_key() {
    let ((place, beacon), execution) = (place(), node::start_pruned());
    fs::create_dir(place.path("node")).unwrap();
    place.operator_key();
    fs::copy(place.path("operator.json"), place.path("node/operator.json")).unwrap();
    let before = files(&place);
    let ended = init(&place, &beacon, &execution, &[]);
    assert!(ended.code == 2 && ended.stdout.contains("pass --password-file"), "{}", ended.stdout);
    assert_eq!(files(&place), before);

    let ended = init(&place, &beacon, &execution, &["--password-file", "operator.pass"]);
    let done: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert_eq!(files(&place)["operator.json"], before["operator.json"]);
    assert_eq!(finding(&done["doctor"], "operator key")["grade"], "ok", "{done}");
    assert_eq!(ended.code, 1, "the client is pruned");
    assert!(done["history"][0].to_string().contains("history_urls"), "{done}");
    assert!(done["history"][1].to_string().contains("may not work"), "{done}");
}

#[test]
fn with_wrong_clients_it_names_the_cause_and_writes_nothing() {
    let ((place, beacon), execution) = (place(), node::start_chain(0, 300));
    for (beacon, execution, code, words) in [
        (beacon.as_str(), nowhere(), 1, "JSON-RPC port"),
        (&beacon, &beacon, 1, "JSON-RPC port"),
        (&execution, &execution, 1, "REST API"),
        (&beacon, &node::start_execution(1), 2, "two networks"),
        ("localhost", &execution, 2, "--beacon-url"),
    ] {
        let ended = init(&place, beacon, execution, &[]);
        assert!(ended.code == code && ended.stdout.contains(words), "{words}: {}", ended.stdout);
    }
    let unasked = place.run(&["init", "--config", "node/capstan.toml"]);
    assert!(unasked.code == 2 && unasked.stderr.contains("--execution-url"), "{}", unasked.stderr);
    assert!(!place.path("node").exists());
}

#[test]
fn it_makes_no_new_key_for_the_data_of_an_operator() {
    let (place, beacon) = place();
    fs::create_dir(place.path("old")).unwrap();
    place.write("old/history.redb", "", 0o600);
    let ended = init(&place, &beacon, &node::start_chain(0, 300), &["--data-dir", "old"]);
    assert!(ended.code == 2 && ended.stdout.contains("its key is missing"), "{}", ended.stdout);
    assert!(!place.path("node").exists());
}

#[test]
fn it_encrypts_a_plain_key() {
    let (place, beacon) = place();
    let execution = node::start_chain(0, 300);
    let (_, public_key) = crate::backup::plain_key(&place, "plain.txt");
    for written in [4, 0] {
        let ended = init(&place, &beacon, &execution, &["--key", "plain.txt"]);
        let done: Value = serde_json::from_str(&ended.stdout).unwrap();
        assert_eq!(done["written"].as_array().map(Vec::len), Some(written), "{done}");
        assert_eq!(finding(&done["doctor"], "operator key")["grade"], "ok", "{done}");
    }
    let key: Value = serde_json::from_str(&files(&place)["operator.json"]).unwrap();
    assert_eq!(key["pubkey"], public_key);
}
