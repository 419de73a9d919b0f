//! Reload, drain and backup of a running node.

use super::*;
use crate::support::Ended;

fn command(place: &Place, args: &[&str]) -> Ended {
    place.run(&[args, &["--config", "capstan.toml"]].concat())
}

#[test]
fn a_reload_changes_all_or_nothing() {
    let (first, second) = (node::start(), node::start());
    let place = place_with(&first, nowhere());
    let mut node = Node::start(&place);
    node.until("listening for other operators");
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap().replace(&first, &second);
    for bad in [
        config.replace(nowhere(), &node::start_execution(1)),
        format!("{config}[events]\nsubscribers_file = \"lost\""),
    ] {
        place.write("capstan.toml", &bad, 0o600);
        let refused = command(&place, &["reload"]);
        assert!(refused.code == 2 && refused.stderr.contains("nothing was reloaded"), "{}", refused.stderr);
        assert_eq!(node.status()["beacon"]["node"], first);
    }

    place.write("capstan.toml", &config.replace("26000", "26001"), 0o600);
    let said = command(&place, &["reload"]).stdout;
    assert!(said.ends_with("changed: beacon.urls\nneeds a restart: api.port\n"), "{said}");
    assert_eq!(node.status()["beacon"]["node"], second);

    place.write("capstan.toml", &format!("{config}[log]\nlevel = \"info,app=debug\""), 0o600);
    signal("-HUP", node.process.id());
    node.until("log.level");
    assert_eq!(command(&place, &["status", "--ready"]).code, 1);
    assert_eq!(command(&place, &["drain"]).code, 0);
    store::HistoryDb::open(&place.path("data")).unwrap();
    let (code, log) = node.end();
    assert!(code == 0 && log.contains("DEBUG"), "{log}");
    assert_eq!(command(&place, &["drain"]).code, 1);
}

#[test]
fn a_running_node_is_backed_up_and_starts_from_its_backup() {
    let place = place(&node::start());
    // Too long for the path of a socket.
    let folder = "d".repeat(120);
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &config.replace("\"data\"", &format!("\"{folder}\"")), 0o600);
    let mut node = Node::start(&place);
    node.until("listening for other operators");
    let event = node.get("/v1/events?wait=60&limit=1");
    let saved = command(&place, &["backup", "--out", "saved.tar"]);
    assert!(saved.stdout.contains("journal, registry, history.json"), "{}", saved.stderr);
    assert_eq!(command(&place, &["restore", "saved.tar"]).code, 3);
    drop(node);

    std::fs::remove_dir_all(place.path(&folder)).unwrap();
    let restored = command(&place, &["restore", "saved.tar"]);
    assert_eq!(restored.code, 0, "{}", restored.stderr);
    let mut node = Node::start(&place);
    node.until("listening for other operators");
    let first = |page: &str| {
        serde_json::from_str::<Value>(page).unwrap()["events"][0]["id"].as_str().unwrap().to_owned()
    };
    assert_eq!(first(&node.get("/v1/events")), first(&event));
    node.stop();
}

/// A node behind a syncing beacon node, with a vote for this epoch imported before its first start.
fn imported(target: u64) -> Place {
    let place = place(&node::start_syncing());
    let genesis: Value =
        serde_json::from_str(include_str!("../../../../beacon/tests/answers/genesis.json")).unwrap();
    let document = serde_json::json!({
        "metadata": { "interchange_format_version": "5", "genesis_validators_root": genesis["data"]["genesis_validators_root"] },
        "data": [{
            "pubkey": format!("0x{}", "a".repeat(96)),
            "signed_blocks": [],
            "signed_attestations": [{ "source_epoch": "0", "target_epoch": target.to_string() }],
        }],
    });
    place.write("history.json", &document.to_string(), 0o600);
    place.json(&["history", "import", "history.json", "--data-dir", "data"]);
    place
}

#[test]
fn an_import_of_the_future_is_refused_at_the_first_start() {
    let (code, said) = ended(&imported(node::epoch_in(86_400)));
    assert!(code == 2 && said.contains("would silence its shares"), "{said}");
}

#[test]
fn a_restored_node_waits_for_its_beacon_node_and_a_lost_history_fails_the_backup() {
    let place = imported(1);
    assert_eq!(command(&place, &["backup", "--out", "saved.tar"]).code, 0);
    assert_eq!(command(&place, &["restore", "saved.tar"]).code, 0);
    let mut node = Node::start(&place);
    node.until("waits for a synced beacon node");
    node.stop();
    std::fs::remove_file(place.path("data/history.redb")).unwrap();
    assert_eq!(command(&place, &["backup", "--out", "empty.tar"]).code, 3);
}
