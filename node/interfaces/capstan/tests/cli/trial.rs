//! `capstan trial` up to its first duty. The duties are those of the scenario `trial`.

use std::process::Command;

use serde_json::Value;
use test_support::beacon_node::{FakeNode, PATH_REGISTER, PATH_SYNCING, PATH_VALIDATORS, report};
use test_support::http::background;

use crate::node;
use crate::run::{NETWORK, finding};
use crate::support::{Ended, Place, nowhere};

/// A Go node's directory. Its key files are pipes, so that opening one blocks for ever.
fn go_node(beacon: &str, execution: &str) -> Place {
    let place = Place::new();
    std::fs::create_dir(place.path("ssv")).unwrap();
    let pipes = ["ssv/key.json", "ssv/password"].map(|name| place.path(name));
    assert!(Command::new("mkfifo").args(pipes).status().unwrap().success());
    let config = format!(
        "eth2:\n  BeaconNodeAddr: {beacon}\neth1:\n  ETH1Addr: {execution}\nKeyStore:\n  PrivateKeyFile: key.json\n  \
         PasswordFile: password\nNetworkPrivateKey: 5ec2e75ec2e7\n"
    );
    place.write("ssv/config.yaml", &config, 0o600);
    place.write("network.toml", include_str!("../../../../rules/types/samples/local.toml"), 0o644);
    place
}

fn trial(place: &Place, dir: &str, more: &[&str]) -> Ended {
    let args =
        ["trial", "ssv/config.yaml", "--operator", "1", "--network", "network.toml", "--data-dir", dir];
    place.run(&[&args, more].concat())
}

#[test]
fn a_pruned_client_is_named_and_the_running_node_is_left_alone() {
    let place = go_node(nowhere(), &format!("{}/?key=t0ken", node::start_pruned()));
    let ended = trial(&place, "trial", &["--json"]);
    let report: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert_eq!((ended.code, &report["verdict"], &report["beside"]), (1, &"bad".into(), &"ssv".into()));
    let found = finding(&report, "execution history");
    assert!(
        found["grade"] == "failed" && found["detail"].to_string().contains("from block 201 on"),
        "{found}"
    );
    assert_eq!(finding(&report, "duties")["grade"], "skipped");

    let text = std::fs::read_to_string(place.path("trial/report.txt")).unwrap();
    assert!(text.lines().last().unwrap().starts_with("verdict: bad (failed: execution"), "{text}");
    assert_eq!(std::fs::read_to_string(place.path("trial/report.json")).unwrap(), ended.stdout);
    for said in [&text, &ended.stdout, &ended.stderr] {
        assert!(!said.contains("t0ken") && !said.contains("5ec2e7"), "{said}");
    }
    assert_eq!(std::fs::read_dir(place.path("ssv")).unwrap().count(), 3);
}

#[test]
fn an_optimistic_beacon_node_and_a_client_that_is_down_are_named_and_a_sound_node_is_told_nothing() {
    let (optimistic, sound) = (background(FakeNode::start()), background(FakeNode::start()));
    optimistic.on(PATH_SYNCING, report(18, 0, &["is_optimistic"]));
    let execution = format!("{}/token", nowhere().replace("//", "//user:secret@"));
    let place = go_node(&format!("{};{}", optimistic.url, sound.url), &execution);
    place.write("network.toml", NETWORK, 0o644);
    let ended = trial(&place, "trial", &[]);
    let failed = |what: &str| ended.stdout.lines().find(|line| line.starts_with(&format!("FAILED   {what}")));
    assert!(failed("beacon node").is_some_and(|line| line.contains("optimistic")), "{}", ended.stdout);
    assert!(ended.code == 1 && failed("execution client").is_some(), "{}", ended.stdout);
    assert!(!ended.stdout.contains("secret") && !ended.stdout.contains("token"), "{}", ended.stdout);
    assert!(!sound.seen(PATH_VALIDATORS).is_empty() && sound.seen(PATH_REGISTER).is_empty());
}

#[test]
fn the_running_nodes_directory_and_ports_are_refused() {
    let place = go_node(nowhere(), nowhere());
    for (dir, more, words) in [
        ("ssv/trial", &[][..], "which the running node uses"),
        ("trial", &["--p2p-tcp-port", "13001"], "is used by the running node"),
    ] {
        let ended = trial(&place, dir, more);
        assert!(ended.code == 2 && ended.stderr.contains(words), "{}", ended.stderr);
        assert!(!place.path(dir).exists());
    }
}
