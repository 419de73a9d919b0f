//! One cause has one name, whoever is asked.

use super::*;
use crate::run::finding;

/// The code in the first brackets after `lead`.
fn code_after<'a>(text: &'a str, lead: &str) -> &'a str {
    let line =
        text.lines().find(|line| line.starts_with(lead)).unwrap_or_else(|| panic!("no {lead}: {text}"));
    line.rsplit_once('[').unwrap().1.trim_end_matches(']')
}

#[test]
fn status_doctor_and_events_name_the_same_first_cause_and_the_doctor_does_without_the_node() {
    let place = place(nowhere());
    let run = |command: &[&str]| place.run(&[command, &["--config", "capstan.toml"]].concat()).stdout;
    let mut node = Node::start(&place);
    node.until("beacon node is not ready");
    let first = node.status()["causes"][0].clone();
    assert_eq!(first["code"], "beacon_unavailable");
    let event: Value = serde_json::from_str(&node.get("/v1/events?wait=60&type=node.not_ready")).unwrap();
    assert_eq!(event["events"][0]["data"]["not_ready_codes"][0], first["code"]);

    for (text, lead) in [(run(&["status"]), "  because "), (run(&["doctor"]), "first cause: ")] {
        assert_eq!(code_after(&text, lead), first["code"]);
        assert!(text.contains(&format!("    -> {}\n", first["remedy"].as_str().unwrap())), "{text}");
        assert_eq!(code_after(&text, "    and so: "), "starting");
    }

    node.stop();
    let stopped: Value = serde_json::from_str(&run(&["doctor", "--json"])).unwrap();
    assert_eq!(
        (&stopped["causes"][0]["code"], &finding(&stopped, "beacon node")["code"]),
        (&first["code"], &first["code"])
    );
}
