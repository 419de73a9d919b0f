//! A running node whose journal takes no writes for a while.

use super::*;
use crate::run::finding;

const RUN: &str = "trap '' XFSZ; exec \"$0\" run --config capstan.toml";

/// Writes beyond this size fail, as on a full disk.
fn limit_files(node: &Node<'_>, size: &str) {
    let (pid, limit) = (node.process.0.id().to_string(), format!("--fsize={size}:"));
    let ended = Command::new("prlimit").args(["--pid", &pid, &limit]).status();
    assert!(ended.is_ok_and(|ended| ended.success()), "prlimit: apt install util-linux");
}

#[test]
fn a_damaged_journal_does_not_keep_a_node_from_starting() {
    let place = place(nowhere());
    drop(store::JournalDb::open(&place.path("data")).unwrap());
    std::fs::write(place.path("data/journal/conf"), "no settings of the engine").unwrap();
    let mut node = Node::start(&place);
    node.until("the journal is damaged and was recreated");
    node.until("answering");
    assert!(node.status()["journal_failure"].is_null() && place.path("data/journal.damaged").exists());
    node.stop();
}

#[test]
fn status_metrics_and_doctor_tell_of_a_dead_journal_and_an_event_follows() {
    let place = place(nowhere());
    place.write("api.token", "0123456789abcdef", 0o600);
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &config.replace("[api]", "[api]\ntoken_file = \"api.token\""), 0o600);
    let mut command = Command::new("sh");
    command.args(["-c", RUN, env!("CARGO_BIN_EXE_capstan")]).current_dir(place.path("")).env_clear();
    let mut node = Node::of(&place, command);
    node.until("answering");
    assert!(node.get("/v1/events?wait=60").contains("node.not_ready"));
    assert!(node.get("/metrics").contains("capstan_journal_failed 0\n"));

    limit_files(&node, "0");
    assert_eq!(place.run(&["events", "test", "--config", "capstan.toml"]).code, 1);
    node.until("is not writable");
    let why = node.why_not_ready();
    assert!(why.contains("journal writes are failing") && why.contains("duties continue"), "{why}");
    assert!(node.status()["journal_failure"].is_string());
    assert!(node.get("/metrics").contains("capstan_journal_failed 1\n"));
    let report =
        serde_json::from_str(&place.run(&["doctor", "--config", "capstan.toml", "--json"]).stdout).unwrap();
    let found = finding(&report, "node");
    assert!(
        found["grade"] == "failed" && found["detail"].to_string().contains("journal writes are failing"),
        "{found}"
    );

    limit_files(&node, "unlimited");
    // While the file is opened anew it cannot be read either.
    while node.status()["journal_failure"].is_string() {
        thread::sleep(Duration::from_millis(50));
    }
    let told = node.get("/v1/events?wait=60&type=journal.outage");
    assert!(told.contains("\"from\"") && told.contains("\"because\""), "{told}");
    assert!(!node.why_not_ready().contains("journal"));
    node.stop();
}
