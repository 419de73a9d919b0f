//! Checks the manual against the code: settings, reasons, and the tests that it names.
//! After a change of the reasons: `UPDATE_REASONS=1 cargo test -p capstan --test project handbook`.

use std::fs;
use std::path::{Path, PathBuf};

use capstan::ledger::reasons;
use daemon::config::{KEYS, Layers, load};
use duty::{FailureReason, Warning};

fn handbook() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../deploy")
}

/// A copy of the example would keep a default that a later release changes, or a setting that it removes.
#[test]
fn the_example_configuration_loads_and_sets_no_default() {
    let layers = Layers { file: Some(handbook().join("capstan.example.toml")), ..Layers::default() };
    let rows = load(&layers).unwrap().rows;
    let set: Vec<_> = rows
        .iter()
        .filter(|row| row.source.layer != daemon::config::Layer::Default)
        .map(|row| row.key)
        .collect();
    let needed =
        ["network.name", "execution.urls", "beacon.urls", "operator.key_file", "operator.password_file"];
    assert_eq!(set, needed);
}

/// The value that the example shows for a setting, commented out or not.
fn shown<'a>(example: &'a str, path: &str) -> Option<&'a str> {
    let (section, name) = match path.split_once('.') {
        Some((section, name)) => (example.split_once(&format!("\n[{section}]\n"))?.1, name),
        None => (example, path),
    };
    let start = format!("{name} = ");
    let mut lines = section.lines().take_while(|line| !line.starts_with('['));
    lines.find_map(|line| line.trim_start_matches("# ").strip_prefix(start.as_str()))
}

#[test]
fn the_example_configuration_shows_every_setting_with_its_default() {
    let example = fs::read_to_string(handbook().join("capstan.example.toml")).unwrap();
    for key in KEYS {
        let value = shown(&example, key.path).unwrap_or_else(|| panic!("{} is missing", key.path));
        // A list that is empty by default may show an example.
        if let Some(default) = key.default.filter(|default| !default.is_empty()) {
            assert_eq!(value.trim_matches('"'), default, "{}", key.path);
        }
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
