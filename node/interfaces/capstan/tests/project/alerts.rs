//! The alert rules against the codes of `health`, as Prometheus evaluates them, and their links against the
//! manual.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use health::{Code, Role, Urgency};
use serde_json::{Value, json};

const BASE: &str = r#"{{ or $externalLabels.manual "file:///usr/share/doc/capstan" }}/"#;

/// The series that a node has beside a code, for the rules that name a beacon node, a committee or a
/// validator by them.
const DETAILS: &[(Code, &str, &str, u8)] = &[
    (Code::SubnetDeaf, "subnets_troubled", r#"problem="deaf""#, 1),
    (Code::SubnetSilent, "subnets_troubled", r#"problem="silent""#, 1),
    (Code::SubnetNoMesh, "subnets_troubled", r#"problem="no_mesh""#, 1),
    (Code::CommitteeNoQuorum, "committee_validators", r#"state="no_quorum",acknowledged="false""#, 1),
    (Code::CommitteeNeverDecides, "committee_validators", r#"state="never_decides",acknowledged="false""#, 1),
    (Code::CommitteeAcknowledged, "committee_validators", r#"state="no_quorum",acknowledged="true""#, 1),
    (Code::CommitteeNeedsEveryone, "committee_spare_operators", "", 0),
    (Code::ValidatorSlashed, "validator_slashed", "", 1),
    (Code::SlashingBrake, "slashing_brake_engaged", "", 1),
    (Code::SpareBeaconNodeDown, "beacon_node_ready", "", 0),
    (Code::BeaconNodeOptimistic, "beacon_node_optimistic", "", 1),
    (Code::BeaconNodeBehind, "beacon_node_standing", r#"state="behind""#, 1),
    (Code::BeaconNodeOtherBranch, "beacon_node_standing", r#"state="other_branch""#, 1),
    (Code::BeaconNodeFailing, "beacon_node_unanswered", r#"call="header""#, 1),
    (Code::BeaconNodeNoEvents, "beacon_node_unanswered", r#"call="events""#, 1),
    (Code::BeaconNodeWrongDate, "beacon_node_wrong_date", "", 1),
    (Code::BeaconNodeOutdated, "beacon_node_left_out", "", 1),
    (Code::RelayFailing, "beacon_node_relay", r#"state="failing""#, 1),
    (Code::FeeRecipientsRefused, "beacon_node_fee_recipients_refused", "", 1),
    (Code::ForkAhead, "fork_problem_begins_seconds", "", 0),
    (Code::ShareUnusable, "validators", r#"state="share_unusable""#, 1),
    (Code::ClusterLiquidated, "shares_ready", "", 0),
    (Code::ClusterLiquidated, "validators_mine", "", 1),
    (Code::NothingObserved, "observer", "", 1),
    (Code::NothingObserved, "validators_mine", "", 0),
];

fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..").join(path)
}

fn manual(page: &str) -> String {
    deployed(&format!("manual/{page}"))
}

fn deployed(name: &str) -> String {
    fs::read_to_string(repository("deploy").join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// The metrics of a node that has this cause alone for 90 minutes. It is named by the code.
fn node_with(code: Code, is_root: bool) -> Vec<Value> {
    let series = |name: &str, labels: &str, value: u8| {
        let series = format!(r#"capstan_{name}{{job="capstan",instance="{code}",{labels}}}"#);
        json!({ "series": series, "values": format!("{value}x90") })
    };
    let is_obstacle = code.is_obstacle(Role::Operator);
    let labels = format!(
        r#"code="{code}",fault="{}",stops="{}",urgency="{}",is_obstacle="{is_obstacle}",is_root="{is_root}""#,
        code.fault().name(),
        code.stops().name(),
        code.urgency().name()
    );
    let details = DETAILS.iter().filter(|(of, ..)| *of == code);
    let details = details.map(|(_, name, labels, value)| series(name, labels, *value));
    details.chain([series("cause", &labels, 1), series("ready", "", u8::from(!is_obstacle))]).collect()
}

/// Has `promtool` check, for the node of each code, how many of the alerts that match `selector` ever fire.
fn demand(codes: &[Code], is_root: bool, selector: &str, expected: impl Fn(Code) -> Vec<Value>) {
    let claim = |code: &Code| {
        let alerts = format!(r#"ALERTS{{alertstate="firing",instance="{code}",{selector}}}"#);
        let expr = format!("count by (severity) (max_over_time({alerts}[2h]))");
        json!({ "expr": expr, "eval_time": "90m", "exp_samples": expected(*code) })
    };
    let group = |codes: &[Code]| {
        let series: Vec<_> = codes.iter().flat_map(|code| node_with(*code, is_root)).collect();
        let claims: Vec<_> = codes.iter().map(claim).collect();
        json!({ "interval": "1m", "input_series": series, "promql_expr_test": claims })
    };
    // `promtool` allows a query 10,000 samples.
    let groups: Vec<_> = codes.chunks(30).map(group).collect();
    let rules = repository("deploy/alerts.yml");
    let tests = json!({ "rule_files": [rules], "evaluation_interval": "5m", "tests": groups });
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(file.path(), tests.to_string()).unwrap();
    let ran = Command::new(repository("scripts/promtool"))
        .args(["test", "rules"])
        .arg(file.path())
        .output()
        .unwrap();
    let said = [ran.stdout, ran.stderr].concat();
    assert!(ran.status.success(), "{}", String::from_utf8_lossy(&said));
}

#[test]
fn a_root_cause_raises_one_alert_of_its_urgency_and_a_consequence_pages_nobody() {
    demand(Code::ALL, true, "", |code| {
        let labels = format!(r#"{{severity="{}"}}"#, code.urgency().name());
        Vec::from_iter((code.urgency() != Urgency::None).then(|| json!({ "labels": labels, "value": 1 })))
    });

    let can_follow = |code: &Code| Code::ALL.iter().any(|root| root.explains(*code));
    let consequences: Vec<_> = Code::ALL.iter().copied().filter(can_follow).collect();
    assert!(consequences.contains(&Code::RegistryTooOld));
    demand(&consequences, false, r#"severity="page""#, |_| Vec::new());
}

/// Whether a page has this anchor: by a heading, as GitHub and most renderers make them, or by an `id`.
fn has_anchor(page: &str, anchor: &str) -> bool {
    let is_kept = |letter: &char| letter.is_alphanumeric() || " _-".contains(*letter);
    let slug =
        |heading: &str| heading.chars().filter(is_kept).collect::<String>().to_lowercase().replace(' ', "-");
    let mut headings = page.lines().filter(|line| line.starts_with('#'));
    headings.any(|line| slug(line.trim_start_matches(['#', ' '])) == anchor)
        || page.contains(&format!(r#"id="{anchor}""#))
}

#[test]
fn every_alert_links_to_a_page_and_an_anchor_of_the_manual() {
    let rules = deployed("alerts.yml");
    for rule in rules.split("- alert: ").skip(1) {
        let name = rule.lines().next().unwrap();
        let (_, link) = rule.split_once("runbook_url: ").unwrap_or_else(|| panic!("{name} has no link"));
        if link.starts_with("*remedy\n") {
            continue;
        }
        let (_, target) = link.split_once(BASE).unwrap_or_else(|| panic!("{name} has another base"));
        let (page, anchor) = target.lines().next().unwrap().trim_end_matches('\'').split_once('#').unwrap();
        let anchors = if page == "ALERTS.md" {
            assert_eq!(anchor, name.to_lowercase());
            vec![anchor]
        } else {
            // A template makes the anchor of the code, or has one for want of a code.
            let otherwise = target.split("\n\n").next().unwrap().split_once("{{ else }}");
            let otherwise = otherwise.and_then(|(_, rest)| rest.split("{{").next());
            Code::ALL.iter().map(|code| code.name()).chain(otherwise).collect()
        };
        let text = manual(page);
        for anchor in anchors {
            assert!(has_anchor(&text, anchor), "{name} links to {page}#{anchor}");
        }
    }
    assert!(rules.contains("runbook_url: &remedy"));
    assert!(deployed("chart/templates/monitoring.yaml").contains("/KUBERNETES.md#monitoring\""));
    assert!(has_anchor(&manual("KUBERNETES.md"), "monitoring"));
}

#[test]
fn the_codes_that_alerts_spell_out_exist() {
    let rules = deployed("alerts.yml");
    let codes = rules.lines().filter_map(|line| line.trim().strip_prefix("code: "));
    let plain: Vec<_> = codes.filter(|code| code.starts_with(char::is_alphabetic)).collect();
    assert!(plain.len() > 10);
    for code in plain {
        assert!(code.parse::<Code>().is_ok(), "{code}");
    }
}

#[test]
fn a_panel_without_data_is_neither_red_nor_green_and_reads_only_metrics_that_exist() {
    let metrics = manual("METRICS.md");
    for name in ["grafana/node.json", "grafana/clusters.json"] {
        let dashboard: Value = serde_json::from_str(&deployed(name)).unwrap();
        for panel in dashboard["panels"].as_array().unwrap().iter().filter(|panel| panel["type"] != "row") {
            let (title, defaults) = (&panel["title"], &panel["fieldConfig"]["defaults"]);
            if panel["type"] == "stat" || panel["type"] == "bargauge" {
                // Grafana paints a missing value in the colour of the lowest step.
                assert_eq!(defaults["thresholds"]["steps"][0]["color"], "text", "{title}");
                assert!(defaults["noValue"].is_string(), "{title}");
            }
            let queries = panel["targets"].to_string();
            let words = queries.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
            for word in words.filter(|word| word.starts_with("capstan_")) {
                let family = word.trim_end_matches("_bucket");
                assert!(metrics.contains(&format!("`{family}`")), "{title} reads {word}");
            }
        }
    }
}
