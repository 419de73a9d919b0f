//! Reload, drain and backup of a running node.

use super::*;
use crate::support::Ended;

fn command(place: &Place, args: &[&str]) -> Ended {
    place.run(&[args, &["--config", "capstan.toml"]].concat())
}

#[test]
fn a_running_node_is_backed_up_only_with_the_history_of_its_registry() {
    let place = place(nowhere());
    crate::backup::bind_registry(&place.path("data"));
    let back_up = |file| {
        let mut node = Node::start(&place);
        node.until("beacon node is not ready");
        let ended = command(&place, &["backup", "--out", file]);
        signal("-TERM", node.process.0.id());
        node.end();
        ended
    };
    assert_eq!(back_up("good.tar").code, 0);
    drop(store::HistoryDb::open(&place.path("other")).unwrap());
    std::fs::copy(place.path("other/history.redb"), place.path("data/history.redb")).unwrap();
    let refused = back_up("bad.tar");
    assert!(
        refused.code == 3 && refused.stderr.contains("is not the database in which"),
        "{}",
        refused.stderr
    );
}

#[test]
fn a_reload_changes_all_or_nothing() {
    let (first, second) = (node::start(), node::start());
    let place = place_with(&first, nowhere());
    let mut node = Node::start(&place);
    node.until("listening for P2P connections");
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

    let serve_last = format!("[operator]\nserve_last = [\"0x{}\"]", "ab".repeat(20));
    place.write("capstan.toml", &config.replace("[operator]", &serve_last), 0o600);
    assert!(command(&place, &["reload"]).stdout.ends_with("changed: operator.serve_last\n"));

    place.write("capstan.toml", &format!("{config}[committees]\nacknowledged = [\"1,5,6,7\"]"), 0o600);
    assert!(command(&place, &["reload"]).stdout.ends_with("committees.acknowledged\n"));

    let off = config.replace("[execution]", "[execution]\naudit_requests_per_s = 0");
    place.write("capstan.toml", &off, 0o600);
    assert!(command(&place, &["reload"]).stdout.contains("changed: execution.audit_requests_per_s"));

    place.write("capstan.toml", &format!("{config}[log]\nlevel = \"info,daemon=debug\""), 0o600);
    signal("-HUP", node.process.0.id());
    node.until("log.level");
    assert_eq!(command(&place, &["status", "--ready"]).code, 1);
    assert_eq!(command(&place, &["drain"]).code, 0);
    store::HistoryDb::open(&place.path("data")).unwrap();
    let (code, log) = node.end();
    assert!(code == 0 && log.contains("DEBUG"), "{log}");
    assert_eq!(command(&place, &["drain"]).code, 1);
}

#[test]
fn a_reload_gives_the_warnings_of_a_start_and_says_whom_a_rule_covers() {
    let place = place_with(&node::start(), &node::start_empty_contract(5));
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    let mut node = Node::start(&place);
    node.until("listening for P2P connections");
    let miscased = "0x70997970c51812dc3A010C7d01b50e0d17dc79C8";
    let hook = format!(
        "name = 'a'\nurl = 'http://127.0.0.1:1'\nallow_private = ['127.0.0.1']\nsecret_file = 'secret'\nowners = ['{miscased}']"
    );
    place.write("hooks.toml", &format!("[[webhook]]\n{hook}\ntypes = ['validator.slashed']"), 0o600);
    place.write("secret", &"QUJD".repeat(11), 0o644);
    let rule = format!("[[proposals.owners]]\nowner = '0x{}'\ngas_limit = 6000000", "ab".repeat(20));
    let config = config.replace("[api]\nlisten", "[api]\nlisten = '0.0.0.0'\n# listen");
    let more = format!(
        "[events]\nsubscribers_file = 'hooks.toml'\n[proposals]\ndelay_ms = 900\ngloas_delay_ms = 1\n{rule}"
    );
    place.write("capstan.toml", &format!("{config}{more}"), 0o600);
    let told = command(&place, &["reload"]);
    let warnings: Vec<_> = told.stdout.lines().filter(|line| line.starts_with("warning: ")).collect();
    for words in [
        "owners[0].gas_limit",
        ".delay_ms",
        "gloas_delay_ms",
        "beyond loopback",
        "wrong checksum",
        "chmod 600",
    ] {
        assert!(warnings.iter().any(|line| line.contains(words)), "{words}: {}{}", told.stdout, told.stderr);
    }
    node.until("owners[0].gas_limit");
    while node.status()["registry"]["block_time"].is_null() {
        std::thread::sleep(std::time::Duration::from_millis(50));
    }
    assert!(command(&place, &["reload"]).stdout.contains("gas_limit=6000000 (0 validators)"));
    assert_eq!(node.status()["owner_rules"][0]["validators"], 0);

    place.write("capstan.toml", &format!("{config}{more}\nbuilders = ['https://relay.example']"), 0o600);
    let refused = command(&place, &["reload"]);
    let line = "{ url = \"https://relay.example\", max_execution_payment_gwei = ";
    assert!(refused.code == 2 && refused.stderr.contains(line), "{}", refused.stderr);
    assert!(node.status()["owner_rules"][0]["builders"].is_null());
}

#[test]
fn a_faulty_file_of_names_stops_neither_the_start_nor_a_reload() {
    let place = place_with(&node::start(), nowhere());
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &config.replace("[api]", "[api]\noperator_names_file = 'names.txt'"), 0o600);
    let mut node = Node::start(&place);
    node.until("listening for P2P connections");
    assert!(node.status()["operator_names"]["problem"].to_string().contains("names.txt"));

    place.write("names.txt", "1 = Alice\r\nBob\r\n", 0o600);
    let told = command(&place, &["reload"]);
    assert!(told.code == 0 && told.stdout.contains("names.txt: line 2 is not"), "{}", told.stdout);
    place.write("names.txt", "1 = Alice\r\n2 = Bob\r\n", 0o600);
    assert!(command(&place, &["reload"]).stdout.ends_with("changed: api.operator_names_file\n"));
    assert!(node.status()["operator_names"]["problem"].is_null());
    assert!(!command(&place, &["reload"]).stdout.contains("changed"));
}

#[test]
fn a_dead_relay_is_a_note_and_a_metric_also_after_a_reload() {
    let (first, second) = (node::start_with_dead_relay(), node::start_with_dead_relay());
    let place = place_with(&first, nowhere());
    let mut node = Node::start(&place);
    node.until("listening for P2P connections");
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    for url in [&first, &second] {
        place.write("capstan.toml", &config.replace(&first, url), 0o600);
        assert_eq!(command(&place, &["reload"]).code, 0);
        let series = format!("capstan_beacon_node_relay{{node=\"{url}\",state=\"failing\"}} 1\n");
        let began = std::time::Instant::now();
        while !node.get("/metrics").contains(&series) {
            assert!(began.elapsed() < MAX_WAIT, "{}", node.status());
            std::thread::sleep(std::time::Duration::from_millis(100));
        }
        let status = node.status();
        let beacon = &status["beacon"]["nodes"][0];
        assert!(beacon["relay"] == "failing" && beacon["not_ready_because"].is_null(), "{status}");
        assert!(beacon["relay_problem"].to_string().contains("no successful relay response"), "{status}");
        assert!(status["notes"].to_string().contains("relay failing"), "{status}");
        assert!(!status["not_ready_because"].to_string().contains("relay"), "{status}");
        assert!(command(&place, &["status"]).stdout.contains(&format!("{url}: ready, relay FAILING\n")));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_adds_a_webhook_and_moves_it_without_repeating_an_event() {
    let (sender, received) = mpsc::sync_channel(16);
    let receive = move |uri: axum::http::Uri, body: String| {
        let event: Value = serde_json::from_str(&body).unwrap();
        sender.try_send((uri.path().to_owned(), event["id"].clone())).unwrap();
        std::future::ready(())
    };
    let url = test_support::http::serve(axum::Router::new().fallback(receive)).await;

    let place = place(nowhere());
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap() + "token_file = 'secret'\n";
    place.write("secret", &"abcd".repeat(10), 0o600);
    place.write("capstan.toml", &config, 0o600);
    let mut node = Node::start(&place);
    node.until("beacon node is not ready");
    place.write("capstan.toml", &format!("{config}[events]\nsubscribers_file = 'hooks.toml'"), 0o600);
    for path in ["/first", "/second"] {
        let hook = format!(
            "[[webhook]]\nname = 'one'\nurl = '{url}{path}'\nsecret_file = 'secret'\n\
             allow_private = ['127.0.0.1']\ntypes = ['log.test']"
        );
        place.write("hooks.toml", &hook, 0o600);
        assert_eq!(place.json(&["reload", "--config", "capstan.toml"])["subscribers"], 1);
        let sent = place.json(&["events", "test", "--config", "capstan.toml"]);
        assert_eq!(received.recv_timeout(MAX_WAIT).unwrap(), (path.to_owned(), sent["id"].clone()));
    }
}

#[test]
fn a_node_without_duties_is_drained_at_once() {
    for (beacon, words) in
        [(nowhere().to_owned(), "beacon node is not ready"), (node::start(), "listening for P2P connections")]
    {
        let place = place(&beacon);
        let mut node = Node::start(&place);
        node.until(words);
        // No proposer is known, so a drain that waited for these slots would fail.
        let drained = command(&place, &["drain", "--slots", "32", "--timeout", "1"]);
        assert_eq!(drained.stdout, "stopped; the node had no duties\n", "{}", drained.stderr);
        assert_eq!(node.end().0, 0);
    }
}

#[test]
fn the_stop_signal_of_the_containers_drains_the_node() {
    let place = place(&node::start());
    let mut node = Node::start(&place);
    node.until("listening for P2P connections");
    signal("-USR1", node.process.0.id());
    node.until("drained; stopping");
    assert_eq!(node.end().0, 0);
}

#[test]
fn the_doctor_takes_neither_idleness_for_closed_ports_nor_a_silent_api_for_a_stop() {
    let place = place(&node::start());
    let mut node = Node::start(&place);
    node.until("listening for P2P connections");
    let said = command(&place, &["doctor"]).stdout;
    assert!(said.contains("only once it has validators") && !said.contains("open and forward"), "{said}");
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &config.replace("26000", "26001"), 0o600);
    let said = command(&place, &["doctor"]).stdout;
    assert!(
        said.contains("is running, but no API for this operator")
            && !said.contains("not running")
            && !said.contains("free the port"),
        "{said}"
    );
}

#[test]
fn a_running_node_is_backed_up_and_starts_from_its_backup() {
    let place = place(&node::start());
    // Too long for the path of a socket.
    let dir = "d".repeat(120);
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &config.replace("\"data\"", &format!("\"{dir}\"")), 0o600);
    let mut node = Node::start(&place);
    node.until("listening for P2P connections");
    let event = node.get("/v1/events?wait=60&limit=1");
    let saved = command(&place, &["backup", "--out", "saved.tar"]);
    assert!(saved.stdout.contains("journal, registry, history.json"), "{}", saved.stderr);
    assert_eq!(command(&place, &["restore", "saved.tar"]).code, 3);
    drop(node);

    std::fs::remove_dir_all(place.path(&dir)).unwrap();
    let restored = command(&place, &["restore", "saved.tar"]);
    assert_eq!(restored.code, 0, "{}", restored.stderr);
    let mut node = Node::start(&place);
    node.until("listening for P2P connections");
    let first = |page: &str| {
        serde_json::from_str::<Value>(page).unwrap()["events"][0]["id"].as_str().unwrap().to_owned()
    };
    assert_eq!(first(&node.get("/v1/events")), first(&event));
    node.stop();
}

/// A node behind a syncing beacon node, with a vote for this epoch imported before its first start.
fn imported(target: u64) -> Place {
    let place = place(&node::start_syncing());
    let genesis: Value = serde_json::from_str(test_support::beacon_node::GENESIS).unwrap();
    let document = serde_json::json!({
        "metadata": { "interchange_format_version": "5", "genesis_validators_root": genesis["data"]["genesis_validators_root"] },
        "data": [{
            "pubkey": format!("0x{}", "a".repeat(96)),
            "signed_blocks": [],
            "signed_attestations": [{ "source_epoch": "0", "target_epoch": target.to_string() }],
        }],
    });
    place.write("history.json", &document.to_string(), 0o600);
    place.json(&["history", "import", "history.json", "--data-dir", "data", "--new"]);
    place
}

#[test]
fn an_import_of_the_future_is_refused_at_the_first_start() {
    let (code, said) = ended(&imported(node::epoch_in(86_400)));
    assert!(code == 2 && said.contains("is future-dated and would block signing"), "{said}");
}

#[test]
fn a_restored_node_starts_while_its_beacon_node_syncs_and_a_lost_history_fails_the_backup() {
    let place = imported(1);
    assert_eq!(command(&place, &["backup", "--out", "saved.tar"]).code, 0);
    assert_eq!(command(&place, &["restore", "saved.tar"]).code, 0);
    let mut node = Node::start(&place);
    node.until("listening for P2P connections");
    node.stop();
    std::fs::remove_file(place.path("data/history.redb")).unwrap();
    assert_eq!(command(&place, &["backup", "--out", "empty.tar"]).code, 3);
}

#[test]
fn a_start_waits_for_a_command_that_reads_the_databases() {
    let place = place(nowhere());
    let dir = place.path("data");
    std::fs::create_dir(&dir).unwrap();
    let (history, journal) = (store::HistoryDb::open(&dir).unwrap(), store::JournalDb::open(&dir).unwrap());
    let mut node = Node::start(&place);
    node.until("close the database file=history");
    drop(history);
    node.until("close the database file=journal");
    drop(journal);
    node.until("answering");
    node.stop();
}
