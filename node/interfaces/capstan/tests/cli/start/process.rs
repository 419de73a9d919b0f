//! What a running node shows to its machine: its ports, its memory, its exit code.

use std::io::{Read, Write};
use std::net::TcpStream;

use test_support::Process;

use super::Node;
use crate::run::place;
use crate::support::nowhere;

#[test]
fn a_node_allows_no_core_dump_and_stops_well_with_unfinished_requests() {
    let place = place(nowhere());
    let mut node = Node::start(&place);
    node.until("beacon node is not ready");
    let limits = std::fs::read_to_string(format!("/proc/{}/limits", node.process.0.id())).unwrap();
    let core = limits.lines().find_map(|line| line.strip_prefix("Max core file size")).unwrap();
    assert_eq!(core.split_whitespace().collect::<Vec<_>>(), ["0", "0", "bytes"]);

    let mut unfinished = TcpStream::connect((place.address, 26000)).unwrap();
    unfinished.write_all(b"GET /metrics HTTP/1.1\r\nX: ").unwrap();
    assert_eq!(node.get("/livez"), r#"{"alive":true}"#);
    node.stop();
}

#[test]
fn the_api_answers_under_the_allowed_hosts_alone() {
    let place = place(nowhere());
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    let with = |host: &str| config.replace("[api]", &format!("[api]\nallowed_hosts = [\"{host}\"]"));
    place.write("capstan.toml", &with("node.example:16000"), 0o600);
    let (code, said) = Node::start(&place).end();
    assert!(code == 2 && said.contains("without scheme or port"), "{said}");

    place.write("capstan.toml", &with("node.example"), 0o600);
    let mut node = Node::start(&place);
    node.until("beacon node is not ready");
    for (host, code) in [("node.example", "200"), ("other.example", "403")] {
        let (mut connection, mut answer) =
            (TcpStream::connect((place.address, 26000)).unwrap(), String::new());
        write!(connection, "GET /v1/status HTTP/1.0\r\nHost: {host}\r\n\r\n").unwrap();
        connection.read_to_string(&mut answer).unwrap();
        assert_eq!(answer.split(' ').nth(1), Some(code), "{answer}");
    }
    node.stop();
}

#[test]
fn with_stay_down_only_what_a_restart_may_mend_is_a_failure() {
    let place = place(nowhere());
    let end = |config| Node::with(&place, &["run", "--config", config, "--stay-down"]).end();
    let (code, said) = end("missing.toml");
    assert!(code == 0 && said.contains("missing.toml") && said.contains("instead of 2"), "{said}");

    let taken = std::net::TcpListener::bind((place.address, 26000)).unwrap();
    assert_eq!(end("capstan.toml").0, 1);
    drop(taken);

    let mut first = Node::start(&place);
    first.until("beacon node is not ready");
    let (code, said) = end("capstan.toml");
    assert!(code == 0 && said.contains("instead of 3"), "{said}");
    first.stop();
}

#[test]
fn with_a_halt_file_a_node_that_needs_a_person_starts_only_after_its_removal() {
    let place = place(nowhere());
    let start = || Node::with(&place, &["run", "--config", "capstan.toml", "--halt-file", "halted"]);
    let taken = std::net::TcpListener::bind((place.address, 26000)).unwrap();
    assert_eq!(start().end().0, 1);
    drop(taken);

    let mut first = start();
    first.until("beacon node is not ready");
    assert_eq!(start().end().0, 3);
    first.stop();

    let cause = std::fs::read_to_string(place.path("halted")).unwrap();
    let (code, said) = start().end();
    assert!(code == 3 && said.contains("not starting after exit code 3"), "{said}");
    assert!(!cause.is_empty() && said.contains(&cause), "{said}");

    let args = ["run", "--config-if-exists", "capstan.toml", "--halt-file", "halted", "--wait-while-halted"];
    let mut again = Node::with(&place, &args);
    again.until("not starting after exit code 3");
    std::fs::remove_file(place.path("halted")).unwrap();
    again.until("beacon node is not ready");
    again.stop();
}

#[test]
fn the_port_answers_before_a_database_is_open() {
    let place = place(nowhere());
    let held = store::HistoryDb::open(&place.path("data")).unwrap();
    let mut node = Node::start(&place);
    node.until("starting");
    node.until("close the database file=history");
    assert_eq!(node.get("/livez"), r#"{"alive":true}"#);
    assert!(node.get("/readyz").starts_with(r#"{"ready":false,"not_ready_because":["the node is starting"#));
    assert!(node.get("/v1/status").contains(r#""error":"the node is starting"#));
    drop(held);
    node.until("answering");
    assert_eq!(node.status()["ready"], false);
    node.stop();
}

#[test]
fn commands_take_the_file_of_an_observer_that_flags_select() {
    let place = place(nowhere());
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &config.replace("key_file", "#").replace("password_file", "#"), 0o644);
    let run = |args: &[&str]| place.run(&[args, &["--config", "capstan.toml"]].concat());
    assert!(run(&["doctor"]).stderr.contains("[observer]"));
    let mut node = Node::with(&place, &["run", "--config", "capstan.toml", "--observe-operator", "7,9"]);
    node.until("answering");
    let status = run(&["status"]);
    assert!(status.stdout.contains("an observer"), "{}", status.stderr);
    for args in [&["backup", "--out", "running.tar"][..], &["drain"], &["backup", "--out", "stopped.tar"]] {
        let ended = run(args);
        assert_eq!(ended.code, 0, "{args:?}: {}", ended.stderr);
        assert_eq!(ended.stderr.contains("only for an observer"), args.contains(&"stopped.tar"));
    }
}

#[test]
fn a_start_closes_the_network_key_to_all_but_its_group() {
    let place = place(nowhere());
    place.write("network.key", &"11".repeat(32), 0o600);
    let open = std::os::unix::fs::PermissionsExt::from_mode(0o664);
    std::fs::set_permissions(place.path("network.key"), open).unwrap();
    Node::start(&place).until("answering");
    assert_eq!(crate::support::mode(&place.path("network.key")), 0o660);
}

#[test]
fn a_node_whose_log_is_not_read_goes_on() {
    let place = place(nowhere());
    let (_reader, mut writer) = std::io::pipe().unwrap();
    let log = writer.try_clone().unwrap();
    // More than any pipe holds, so this never ends.
    std::thread::spawn(move || writer.write_all(&vec![b'\n'; 1 << 24]));
    let _node = Process(place.command(&["run", "--config", "capstan.toml"]).stderr(log).spawn().unwrap());
    let is_alive = || {
        let (mut connection, mut answer) = (TcpStream::connect((place.address, 26000)).ok()?, String::new());
        connection.set_read_timeout(Some(std::time::Duration::from_secs(5))).ok()?;
        connection.write_all(b"GET /livez HTTP/1.0\r\nHost: localhost\r\n\r\n").ok()?;
        connection.read_to_string(&mut answer).ok().filter(|_| answer.contains("alive"))
    };
    let pause = || std::thread::sleep(std::time::Duration::from_millis(100));
    assert!((0..300).inspect(|_| pause()).any(|_| is_alive().is_some()));
}
