//! `capstan doctor` before the first start.

use serde_json::Value;

use crate::node;
use crate::run::{finding, place};

#[test]
fn problems_are_graded_and_come_with_advice() {
    let place = place(&node::start_with_heze(node::epoch_in(30 * 86_400)));
    let config = std::fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &format!("{config}token_file = 'lost'"), 0o600);
    let ended = place.run(&["doctor", "--config", "capstan.toml", "--json"]);
    let report: Value = serde_json::from_str(&ended.stdout).unwrap();
    for (what, grade) in [
        ("operator key", "ok"),
        ("other files", "failed"),
        ("execution client", "failed"),
        ("beacon node", "ok"),
        ("beacon events", "warning"),
        ("beacon liveness", "warning"),
        ("forks", "warning"),
        ("registration", "skipped"),
        ("lag", "skipped"),
        ("reachable", "skipped"),
    ] {
        let found = finding(&report, what);
        assert!(found["grade"] == grade && found["advice"].is_null() == (grade == "ok"), "{found}");
    }
    assert!(!ended.stdout.contains("secret") && !ended.stdout.contains("token"), "{report}");
    assert!(ended.code == 1 && !place.path("data").exists());
}
