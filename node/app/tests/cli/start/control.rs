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
