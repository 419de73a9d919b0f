//! `capstan run`: configuration, checks, and stopping.

use std::io::{BufRead, BufReader, Read};
use std::net::Ipv4Addr;
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

use serde_json::Value;

use crate::node;
use crate::support::{Ended, Place, nowhere};

/// The chain of the recorded beacon node.
pub const NETWORK: &str = r#"
name = "local"
preset = "minimal"
chain_id = 5
contract = "0x5fbdb2315678afecb367f032d93f642f64180aa3"
deploy_block = 1
follow_distance = 0
seconds_per_slot = 3
[domains]
alan = "0x00000402"
"#;

/// [`place_with`] whose execution client is down.
pub fn place(beacon: &str) -> Place {
    place_with(beacon, &format!("{}/token", nowhere().replace("//", "//user:secret@")))
}

/// A directory with all a node needs, on these clients. It has a loopback address of its own, so that no
/// other test (and no other process) has its ports.
pub fn place_with(beacon: &str, execution: &str) -> Place {
    static PLACES: AtomicU32 = AtomicU32::new(1);
    let number = PLACES.fetch_add(1, Ordering::Relaxed);
    let [_, _, a, b] = std::process::id().to_be_bytes();
    let own = Ipv4Addr::new(127, a | 1, b, u8::try_from(number).unwrap());
    let place = Place::at(own);
    place.operator_key();
    place.write("network.toml", NETWORK, 0o644);
    let config = format!(
        "data_dir = \"data\"\n[network]\nfile = \"network.toml\"\n[execution]\nurls = [\"{execution}\"]\n\
         [beacon]\nurls = [\"{beacon}\"]\n[operator]\nkey_file = \"operator.json\"\npassword_file = \"operator.pass\"\n\
         [p2p]\nlisten = \"{own}\"\ntcp_port = 23001\nudp_port = 22001\n[api]\nlisten = \"{own}\"\nport = 26000\n",
    );
    place.write("capstan.toml", &config, 0o644);
    place
}

pub fn check(place: &Place, more: &[&str]) -> (i32, Value) {
    let ended = place.run(&[&["run", "--config", "capstan.toml", "--check", "--json"], more].concat());
    (ended.code, serde_json::from_str(&ended.stdout).unwrap())
}

pub fn finding<'a>(report: &'a Value, what: &str) -> &'a Value {
    report["checks"].as_array().unwrap().iter().find(|finding| finding["what"] == what).unwrap()
}

fn row<'a>(report: &'a Value, key: &str) -> &'a Value {
    report["config"].as_array().unwrap().iter().find(|row| row["key"] == key).unwrap()
}

#[test]
fn the_check_shows_values_with_sources_and_looks_at_everything() {
    let place = place(&node::start());
    let (code, report) = check(&place, &["--log-level", "debug"]);
    assert_eq!(code, 1, "the execution client is not there");
    assert_eq!(report["ok"], false);
    assert_eq!(row(&report, "log.level")["source"], "--log-level");
    assert_eq!(row(&report, "p2p.max_peers")["source"], "default");
    assert_eq!(row(&report, "execution.urls")["value"], format!("{}/...", nowhere()));
    for what in ["network", "beacon node", "operator key", "network key", "data folder", "api port"] {
        assert_eq!(finding(&report, what)["ok"], true, "{report:#}");
    }
    let execution = finding(&report, "execution client");
    assert_eq!(execution["ok"], false);
    assert!(!report.to_string().contains("secret"), "{report:#}");
    assert!(!place.path("data").exists() && !place.path("network.key").exists(), "a check creates nothing");
}

#[test]
fn doctor_makes_every_check_of_a_start() {
    let place = place(&node::start());
    place.write("names.txt", "1 Alice", 0o644);
    place.write("api.token", "0123456789abcdef", 0o600);
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    let more = "operator_names_file = 'names.txt'\ntoken_file = 'api.token'";
    place.write("capstan.toml", &format!("{config}{more}"), 0o644);
    let doctor = place.run(&["doctor", "--config", "capstan.toml", "--json"]).stdout;
    let (_, report) = check(&place, &[]);
    assert_eq!(finding(&report, "operator names")["ok"], true);
    let checks = report["checks"].as_array().unwrap().iter().map(|found| found["what"].as_str().unwrap());
    // Without an execution client, `doctor` has no history to tell of.
    for what in checks.filter(|what| *what != "execution history") {
        assert!(doctor.contains(&format!("\"what\": \"{what}\"")), "{what}");
    }
}

#[test]
fn the_check_resolves_the_own_name_and_knocks_at_the_other_trusted_peers() {
    let place = place(&node::start());
    let [own, other] = ["network.key", "other.key"].map(|file| {
        place.json(&["network", "key", "new", "--out", file])["peer_id"].as_str().unwrap().to_owned()
    });
    let open = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    let here = config.split("listen = \"").nth(1).unwrap().split('"').next().unwrap();
    let trusted = [
        format!("/ip4/{here}/tcp/23001/p2p/{own}"),
        format!("/dns4/localhost/tcp/{}/p2p/{other}", open.local_addr().unwrap().port()),
        format!("/ip4/{here}/tcp/23002/p2p/{other}"),
    ];
    let lines = format!("[p2p]\nexternal_address = 'localhost'\ntrusted_peers = {trusted:?}");
    place.write("capstan.toml", &config.replace("[p2p]", &lines), 0o644);
    let (_, report) = check(&place, &[]);
    assert_eq!(finding(&report, "external address")["detail"], "localhost is 127.0.0.1");
    let knocked = report["checks"].as_array().unwrap().iter().filter(|one| one["what"] == "trusted peer");
    let details: Vec<_> = knocked.map(|one| one["detail"].as_str().unwrap()).collect();
    assert!(details.len() == 2 && details[0].ends_with("the port is open"), "{details:?}");
    assert!(details[1].starts_with("warning: ") && details[1].contains("refused"), "{details:?}");
}

#[test]
fn the_check_names_the_cause_once_and_then_the_remedy() {
    let (_, report) = check(&place(&node::start()), &[]);
    let detail = finding(&report, "execution client")["detail"].as_str().unwrap();
    assert_eq!(detail.matches("Connection refused").count(), 1, "{detail}");
    assert!(detail.ends_with("execution.urls has its JSON-RPC port"), "{detail}");
}

#[test]
fn a_beacon_node_of_another_network_is_for_an_operator_to_decide() {
    let place = place(&node::start());
    place.write("network.toml", &NETWORK.replace("seconds_per_slot = 3", "seconds_per_slot = 12"), 0o644);
    let (code, report) = check(&place, &[]);
    assert_eq!(code, 3);
    let beacon = finding(&report, "beacon node")["detail"].as_str().unwrap();
    assert!(beacon.contains("slot time of 3 s") && beacon.contains("seconds_per_slot"), "{beacon}");
}

#[test]
fn a_fork_that_this_version_does_not_know_is_found_by_the_check() {
    for (seconds, ok) in [(30 * 86_400, true), (86_400 / 2, false)] {
        let place = place(&node::start_with_heze(node::epoch_in(seconds)));
        let (_, report) = check(&place, &[]);
        let fork = finding(&report, "forks");
        assert_eq!(fork["ok"], ok);
        let detail = fork["detail"].as_str().unwrap();
        assert!(
            detail.contains("heze") && detail.contains(" GMT") && detail.contains("upgrade Capstan"),
            "{detail}"
        );
    }
}

#[test]
fn a_wrong_password_is_found_by_the_check_and_by_the_start() {
    let place = place(nowhere());
    place.write("operator.pass", "another one\n", 0o600);
    let start = place.run(&["run", "--config", "capstan.toml"]);
    assert_eq!(start.code, 2);
    assert!(start.stderr.contains("wrong password"), "{}", start.stderr);
    assert!(start.stderr.contains("operator.json with the password in"), "{}", start.stderr);
    assert!(!place.path("network.key").exists());
}

#[test]
fn a_configuration_that_cannot_be_used_tells_every_problem_at_once() {
    let place = Place::new();
    place.write("capstan.toml", "[api]\nprt = 1\nport = 0\n", 0o644);
    let ended = place.run(&["run", "--config", "capstan.toml"]);
    assert_eq!(ended.code, 2);
    for problem in [
        "did you mean api.port?",
        "a number from 1 to 65535",
        "beacon.urls is required",
        "CAPSTAN__EXECUTION__URLS",
    ] {
        assert!(ended.stderr.contains(problem), "{problem} in {}", ended.stderr);
    }
    let ended = place.run(&["run", "--config", "absent.toml"]);
    assert_eq!(ended.code, 2);
    assert!(ended.stderr.contains("absent.toml"), "{}", ended.stderr);
}

#[test]
fn variables_are_a_layer_between_file_and_flags() {
    let place = place(&node::start());
    let mut command =
        place.command(&["run", "--config", "capstan.toml", "--check", "--json", "--api-port", "2003"]);
    command.env("CAPSTAN__API__PORT", "2002").env("CAPSTAN__LOG__FORMAT", "json");
    let ended = Ended::of(command.output().unwrap());
    let report: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert_eq!(row(&report, "api.port")["value"], "2003");
    assert_eq!(row(&report, "log.format")["source"], "CAPSTAN__LOG__FORMAT");
}

#[test]
fn a_node_whose_clients_are_down_waits_and_stops_when_asked() {
    let place = place(nowhere());
    let mut command = place.command(&["run", "--config", "capstan.toml", "--log-format", "json"]);
    let mut node = command.stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(node.stderr.take().unwrap());
    let mut line = String::new();
    while !line.contains("network key created") {
        line.clear();
        assert!(lines.read_line(&mut line).unwrap() > 0, "the node ended by itself");
        let _: Value = serde_json::from_str(&line).unwrap();
    }
    let pid = node.id().to_string();
    assert!(Command::new("kill").args(["-TERM", &pid]).status().unwrap().success());
    let mut rest = String::new();
    lines.read_to_string(&mut rest).unwrap();
    assert_eq!(node.wait().unwrap().code(), Some(0), "{rest}");
    assert!(rest.contains("SIGTERM"), "{rest}");
}

#[test]
fn a_read_only_network_key_that_is_in_use_stops_an_observer_and_no_operator() {
    let place = place(nowhere());
    place.write("network.key", &"11".repeat(32), 0o400);
    let mut first =
        place.command(&["run", "--config", "capstan.toml"]).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(first.stderr.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().contains("answering")), "the node ended by itself");
    // On the same port, so that they end in any case.
    let operator = place.run(&["run", "--config", "capstan.toml", "--data-dir", "other"]);
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    let keys = "[operator]\nkey_file = \"operator.json\"\npassword_file = \"operator.pass\"\n[p2p]";
    let config = config.replace(keys, "[observer]\noperators = ['7']\n[p2p]\nkey_file = 'network.key'");
    place.write("observer.toml", &config, 0o644);
    let observer = place.run(&["run", "--config", "observer.toml", "--data-dir", "observed"]);
    first.kill().unwrap();
    first.wait().unwrap();
    for (ended, code, came_to_its_port) in [(observer, 3, false), (operator, 1, true)] {
        assert!(ended.stderr.contains("network.key is in use"), "{}", ended.stderr);
        assert_eq!((ended.code, ended.stderr.contains("cannot listen")), (code, came_to_its_port));
    }
}
