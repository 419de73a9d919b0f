//! `capstan doctor` before the first start.

use serde_json::Value;
use test_support::beacon_node::Answer;

use crate::node;
use crate::run::{finding, place, place_with};

#[test]
fn problems_are_graded_and_come_with_advice() {
    let place = place(&node::start_with_heze(node::epoch_in(30 * 86_400)));
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &format!("{config}token_file = 'lost'"), 0o600);
    let ended = place.run(&["doctor", "--config", "capstan.toml", "--json"]);
    let report: Value = serde_json::from_str(&ended.stdout).unwrap();
    for (what, grade) in [
        ("operator key", "ok"),
        ("events", "failed"),
        ("execution client", "failed"),
        ("beacon node", "ok"),
        ("beacon events", "warning"),
        ("beacon liveness", "warning"),
        ("forks", "warning"),
        ("gas limit", "skipped"),
        ("registration", "skipped"),
        ("lag", "skipped"),
        ("reachable", "skipped"),
    ] {
        let found = finding(&report, what);
        assert!(found["grade"] == grade && found["advice"].is_null() == (grade == "ok"), "{found}");
    }
    let codes =
        ["execution client", "forks", "beacon node"].map(|what| finding(&report, what)["code"].as_str());
    assert_eq!(codes, [Some("execution_unavailable"), Some("fork_ahead"), None]);
    assert_eq!(report["causes"][0]["code"], "execution_unavailable");
    assert!(!ended.stdout.contains("secret") && !ended.stdout.contains("token"), "{report}");
    assert!(ended.code == 1 && !place.path("data").exists());
}

#[test]
fn a_pruned_client_fails_unless_another_one_has_the_history() {
    let place = place_with(&node::start(), &node::start_pruned());
    place.write("network.toml", include_str!("../../../../rules/types/samples/local.toml"), 0o644);
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    let doctor = |history: &str| -> Value {
        let config = config.replace("[execution]", &format!("[execution]\nhistory_urls = [{history}]"));
        place.write("capstan.toml", &config, 0o600);
        serde_json::from_str(&place.run(&["doctor", "--config", "capstan.toml", "--json"]).stdout).unwrap()
    };
    let found = finding(&doctor(""), "execution history").clone();
    assert!(
        found["grade"] == "failed" && found["detail"].to_string().contains("from block 201 on"),
        "{found}"
    );
    assert!(found["advice"].to_string().contains("execution.history_urls"), "{found}");
    for (history, grade) in [(node::start_chain(0, 300), "ok"), (node::start_pruned(), "failed")] {
        let report = doctor(&format!("'{history}/?key=secret'"));
        assert_eq!(finding(&report, "execution history")["grade"], "ok");
        assert_eq!(finding(&report, "history client")["grade"], grade);
        assert!(!report.to_string().contains("secret"), "{report}");
    }
}

/// The configuration of a beacon node on the sample network.
fn local_spec() -> Value {
    let mut spec: Value = serde_json::from_str(test_support::beacon_node::SPEC).unwrap();
    spec["data"]["DEPOSIT_CHAIN_ID"] = "31337".into();
    spec
}

#[test]
fn from_gloas_on_the_gas_limit_is_held_against_the_schedule() {
    let mut spec = local_spec();
    spec["data"]["GLOAS_FORK_EPOCH"] = "1".into();
    spec["data"]["GAS_LIMIT_SCHEDULE"] = serde_json::json!([{ "EPOCH": "1", "GAS_LIMIT": "200000000" }]);
    let place = place_with(&node::start_with_spec(&spec), &node::start_chain(0, 300));
    place.write("network.toml", include_str!("../../../../rules/types/samples/local.toml"), 0o644);
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    for (setting, grade, ours) in [
        ("gas_limit = 55000000", "ok", "200000000 as scheduled (proposals.gas_limit has no effect"),
        ("gloas_gas_limit = 55000000", "warning", "55000000 as configured, and 200000000"),
    ] {
        place.write("capstan.toml", &format!("{config}\n[proposals]\n{setting}"), 0o600);
        let printed = place.run(&["doctor", "--config", "capstan.toml", "--json"]).stdout;
        let report: Value = serde_json::from_str(&printed).unwrap();
        let found = finding(&report, "gas limit");
        assert!(found["grade"] == grade && found["detail"].as_str().unwrap().starts_with(ours), "{found}");
    }
}

#[test]
fn the_gas_limit_is_held_against_the_chains() {
    let place = place_with(&node::start_with_spec(&local_spec()), &node::start_chain(0, 300));
    place.write("network.toml", include_str!("../../../../rules/types/samples/local.toml"), 0o644);
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    for (setting, grade, ours) in [("", "warning", "36000000"), ("gas_limit = 55000000", "ok", "55000000")] {
        place.write("capstan.toml", &format!("{config}\n[proposals]\n{setting}"), 0o600);
        let report: Value =
            serde_json::from_str(&place.run(&["doctor", "--config", "capstan.toml", "--json"]).stdout)
                .unwrap();
        let found = finding(&report, "gas limit");
        let detail = found["detail"].as_str().unwrap();
        assert!(
            found["grade"] == grade && detail.starts_with(ours) && detail.ends_with("60000000"),
            "{found}"
        );
    }
}

#[test]
fn the_next_fork_is_named_with_what_lacks_for_it() {
    let epoch = node::epoch_in(18 * 86_400 + 3_600);
    let place = place(&node::start_before_gloas(epoch, Answer::ok("")));
    let told = place.run(&["doctor", "--config", "capstan.toml"]).stdout;
    let lines = [
        &format!("Ethereum: Gloas in 18 days, at epoch {epoch} (2"),
        "SSV: none is scheduled",
        "builders is empty",
    ];
    assert!(lines.iter().all(|words| told.contains(words)), "{told}");
}

#[test]
fn a_relay_that_gloas_would_take_away_is_a_warning_in_the_week_before() {
    let is_warned = |days: u64, to_registrations: Answer, builders: &str| {
        let place = place(&node::start_before_gloas(node::epoch_in(days * 86_400), to_registrations));
        let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
        place.write("capstan.toml", &format!("{config}\n[proposals]\nbuilders = [{builders}]"), 0o600);
        let ended = place.run(&["doctor", "--config", "capstan.toml", "--json"]);
        let report: Value = serde_json::from_str(&ended.stdout).unwrap();
        assert_eq!(finding(&report, "forks")["grade"], "ok");
        let is_warned = ended.stdout.contains("builders_missing");
        assert!(!is_warned || finding(&report, "builders")["grade"] == "warning", "{report}");
        is_warned
    };
    let no_relay = Answer::Json(500, r#"{"message":"External builder not configured"}"#.into());
    std::thread::scope(|scope| {
        let cases = [
            scope.spawn(|| is_warned(6, Answer::ok(""), "")),
            scope.spawn(|| is_warned(8, Answer::ok(""), "")),
            scope.spawn(|| {
                is_warned(
                    6,
                    Answer::ok(""),
                    "{ url = 'https://relay.example', max_execution_payment_gwei = 0 }",
                )
            }),
            scope.spawn(|| is_warned(6, no_relay, "")),
        ];
        assert_eq!(cases.map(|case| case.join().unwrap()), [true, false, false, false]);
    });
}

#[test]
fn a_dead_relay_is_a_warning_in_the_beacon_nodes_words() {
    let ended = place(&node::start_with_dead_relay()).run(&["doctor", "--config", "capstan.toml", "--json"]);
    let report: Value = serde_json::from_str(&ended.stdout).unwrap();
    let found = finding(&report, "beacon relay");
    assert!(
        found["grade"] == "warning" && found["detail"].to_string().contains("no successful relay response"),
        "{found}"
    );
    assert!(found["advice"].to_string().contains("mev-boost"), "{found}");
    assert_eq!(found["code"], "relay_failing");
}
