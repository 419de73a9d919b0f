//! Checks the manual against the code: settings, reasons, and the tests that it names.
//! After a change of the reasons: `UPDATE_REASONS=1 cargo test -p capstan --test project handbook`.

use std::fs;
use std::path::{Path, PathBuf};

use capstan::config::{KEYS, Layers, load};
use capstan::ledger::reasons;
use duty::{FailureReason, Warning};

fn handbook() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../deploy")
}

#[test]
fn the_example_configuration_loads_and_holds_every_setting_with_its_default() {
    let file = handbook().join("capstan.example.toml");
    let layers = Layers { file: Some(file.clone()), environment: Vec::new(), flags: Vec::new() };
    let loaded = load(&layers).unwrap();
    let text = fs::read_to_string(&file).unwrap();
    let without = Layers {
        file: None,
        environment: [
            "EXECUTION__URLS=http://127.0.0.1:1",
            "BEACON__URLS=http://127.0.0.1:1",
            "OPERATOR__KEY_FILE=k",
            "NETWORK__NAME=mainnet",
        ]
        .iter()
        .filter_map(|pair| pair.split_once('='))
        .map(|(name, value)| (format!("CAPSTAN__{name}"), value.to_owned()))
        .collect(),
        flags: Vec::new(),
    };
    let defaults = load(&without).unwrap().rows;
    for key in KEYS {
        let name = key.path.rsplit('.').next().unwrap();
        assert!(
            text.lines().any(|line| line.trim_start_matches("# ").starts_with(&format!("{name} = "))),
            "{name} is missing"
        );
        if key.default.is_none() || matches!(key.kind, capstan::config::Kind::Path) {
            continue;
        }
        let value = |rows: &[capstan::config::Row]| {
            rows.iter().find(|row| row.key == key.path).map(|row| row.value.clone())
        };
        assert_eq!(value(&loaded.rows), value(&defaults), "{}", key.path);
    }
}

#[test]
fn the_page_of_reasons_is_the_one_of_the_enums() {
    let file = handbook().join("manual/REASONS.md");
    let page = reasons::page();
    if std::env::var_os("UPDATE_REASONS").is_some() {
        fs::write(&file, &page).unwrap();
    }
    let on_file = fs::read_to_string(&file).unwrap_or_default();
    assert!(page == on_file, "deploy/manual/REASONS.md is stale; write it anew: {}", reasons::COMMAND);
}

#[test]
fn the_page_of_reasons_names_every_one_with_its_room_and_the_handbook_leads_to_it() {
    let page = reasons::page();
    let row = |name: &str| {
        let row = page.lines().find(|line| line.starts_with(&format!("| `{name}` |")));
        row.unwrap_or_else(|| panic!("{name} is missing")).to_owned()
    };
    for reason in FailureReason::ALL {
        assert!(row(reason.name()).contains(&format!("| {} |", reason.phase().name())), "{reason}");
    }
    for warning in Warning::ALL {
        assert!(row(warning.name()).contains(warning.advice()), "{warning}");
    }
    let text = fs::read_to_string(handbook().join("manual/README.md")).unwrap();
    assert!(text.contains("(REASONS.md)"));
}

#[test]
fn every_alert_has_a_paragraph_and_every_paragraph_an_alert() {
    let read = |name: &str| fs::read_to_string(handbook().join(name)).unwrap();
    let (rules, page) = (read("alerts.yml"), read("manual/ALERTS.md"));
    let alerts: Vec<_> = rules.lines().filter_map(|line| line.trim().strip_prefix("- alert: ")).collect();
    let paragraphs: Vec<_> = page.lines().filter_map(|line| line.strip_prefix("## ")).collect();
    assert!(alerts.len() > 10);
    assert_eq!(paragraphs, alerts);
}

/// Returns the files with this extension below `directory`, without installed packages and build output.
fn files(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() && !path.ends_with("node_modules") && !path.ends_with("target") {
            found.extend(files(&path, extension));
        } else if path.extension().is_some_and(|ending| ending == extension) {
            found.push(path);
        }
    }
    found
}

/// Every test that `page` names before the text `end` exists, and it names more than `least`.
fn named_tests_exist(page: &str, end: &str, least: usize) {
    let node = test_support::workspace::repository().join("node");
    let whole = fs::read_to_string(node.join(page)).unwrap();
    let (table, _) = whole.split_once(end).unwrap();
    let text: String = files(&node, "rs").iter().map(|file| fs::read_to_string(file).unwrap()).collect();
    // Paths of files and single words are no tests.
    let names: Vec<_> = table
        .split('`')
        .skip(1)
        .step_by(2)
        .filter(|name| name.chars().all(|c| c.is_ascii_alphanumeric() || "_:".contains(c)))
        .map(|name| name.rsplit("::").next().unwrap())
        .filter(|name| name.matches('_').count() > 1)
        .collect();
    assert!(names.len() > least, "the table is not read");
    for name in names {
        assert!(text.contains(&format!("fn {name}(")), "{name} is named in node/{page} and does not exist");
    }
}

#[test]
fn the_tests_that_are_named_for_the_promises_exist() {
    named_tests_exist("PROMISES.md", "\nWhat is dropped", 50);
}

#[test]
fn the_tests_that_are_named_in_the_threat_model_exist() {
    named_tests_exist("THREAT-MODEL.md", "\n## Accepted", 10);
}
