//! What a start refuses, `run --check` and `doctor` refuse, and they leave the data directory as it is.

use std::path::Path;

use super::*;

/// Every file below `dir`, with its content.
fn files(dir: &Path) -> Vec<(std::path::PathBuf, Vec<u8>)> {
    let mut paths: Vec<_> =
        std::fs::read_dir(dir).into_iter().flatten().map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    let read = |path: std::path::PathBuf| match path.is_dir() {
        true => files(&path),
        false => vec![(path.clone(), std::fs::read(path).unwrap_or_default())],
    };
    paths.into_iter().flat_map(read).collect()
}

/// The start itself says which code and which words are right.
#[track_caller]
fn all_refuse(place: &Place, words: &str) {
    let before = files(&place.path("data"));
    let [check, doctor] = [&["run", "--check"][..], &["doctor"]]
        .map(|command| place.command(&[command, &["--config", "capstan.toml"]].concat()))
        .map(|mut command| command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap())
        .map(|child| crate::support::Ended::of(child.wait_with_output().unwrap()));
    assert!(files(&place.path("data")) == before, "a check has changed the data directory");
    let (code, said) = ended(place);
    assert!(said.contains(words), "{said}");
    for (ended, code) in [(check, code), (doctor, 1)] {
        let refuses = ended.stdout.lines().any(|line| line.starts_with("FAILED") && line.contains(words));
        assert!(refuses && ended.code == code, "exit code {}: {}", ended.code, ended.stdout);
        assert!(!ended.stdout.contains("capstan-check-"), "{}", ended.stdout);
    }
}

fn edit(place: &Place, file: &str, from: &str, to: &str) {
    let text = std::fs::read_to_string(place.path(file)).unwrap();
    assert!(text.contains(from), "{text}");
    place.write(file, &text.replace(from, to), 0o644);
}

#[test]
fn a_history_that_is_damaged_or_of_another_chain() {
    let place = place(&node::start());
    let share = signed(&place.path("data"), 7, &[20]);
    all_refuse(&place, "a different genesis");
    crate::history::damage(&place.path("data"), &share);
    all_refuse(&place, "slashing protection database is damaged");
}

#[test]
fn a_registry_of_another_network_or_operator() {
    let place = place(&node::start());
    let mut node = Node::start(&place);
    node.until("registry sync interrupted");
    node.stop();
    edit(&place, "network.toml", "\"local\"", "\"other\"");
    all_refuse(&place, "this data directory has network local");
    edit(&place, "network.toml", "\"other\"", "\"local\"");
    std::fs::remove_file(place.path("operator.json")).unwrap();
    place.operator_key();
    all_refuse(&place, "belongs to another operator key");
    place.write(
        "data/registry/conf",
        "segment_size: 1024\nuse_compression: false\nversion: 0.34\nsum.",
        0o600,
    );
    all_refuse(&place, "opening failed");
}

#[test]
fn settings_that_load_and_cannot_be_used() {
    let place = place(&node::start());
    edit(&place, "capstan.toml", "[p2p]", "[p2p]\nbootnodes = ['enr:nonsense']");
    all_refuse(&place, "bootnode 1 is not an ENR");
    edit(&place, "capstan.toml", "[p2p]", "[safety]\nregistry_max_age_s = 1\n[p2p]");
    all_refuse(&place, "which is too low");
}

#[test]
fn shares_are_not_known_without_an_execution_client() {
    let (_, report) = crate::run::check(&place(&node::start()), &[]);
    for what in ["execution history", "shares"] {
        let found = crate::run::finding(&report, what);
        assert!(
            found["ok"] == false && found["detail"].as_str().unwrap().starts_with("not known"),
            "{found}"
        );
    }
}
