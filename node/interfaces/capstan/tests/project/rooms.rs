//! The imports between the rooms of a large crate, held against the floors below: a room uses those beneath
//! it, and no other.
//!
//! Tests are left out: they may build a whole world.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

/// The rooms of a crate by floor, the lowest first. Rooms of one floor do not know each other.
type Floors = &'static [&'static [&'static str]];

const OPERATOR: Floors = &[
    &["batching", "clock", "drops", "pool", "tasks"],
    &["state"],
    &["ledger"],
    &["safety"],
    &["monitor"],
    &["committee"],
    &["intake"],
    &["overview", "schedule"],
    &["conductor"],
    &["observer"],
];

const REGISTRY: Floors = &[
    &["state"],
    &["error"],
    &["storage"],
    &["keeper"],
    &["follower"],
    &["collector", "snapshot", "strangers"],
];

const BEACON: Floors = &[&["http"], &["belief"], &["node"], &["ask"], &["nodes"], &["api"]];

pub(crate) fn sources(folder: &Path, found: &mut Vec<PathBuf>) {
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let is_test = path.file_stem().is_some_and(|name| name == "tests");
        if path.is_dir() && !is_test {
            sources(&path, found);
        } else if path.extension().is_some_and(|end| end == "rs") && !is_test {
            found.push(path);
        }
    }
}

/// The rooms that a file's code names, without its comments and tests.
fn named(text: &str) -> BTreeSet<String> {
    let code = text.lines().take_while(|line| !line.starts_with("#[cfg(test)]"));
    let code = code.map(|line| line.split("//").next().unwrap_or_default());
    let mut rooms = BTreeSet::new();
    for line in code {
        for after in line.split("crate::").skip(1) {
            assert!(!after.starts_with('{'), "one import for each room, please: {line}");
            rooms.insert(after.chars().take_while(|c| c.is_ascii_alphanumeric() || *c == '_').collect());
        }
    }
    rooms
}

fn hold(folder: &str, floors: Floors) {
    let src = test_support::workspace::repository().join("node").join(folder).join("src");
    let floor = |room: &str| floors.iter().position(|rooms| rooms.contains(&room));
    let (mut files, mut wrong, mut imports) = (Vec::new(), Vec::new(), 0);
    sources(&src, &mut files);
    for file in files {
        let inside = file.strip_prefix(&src).unwrap().with_extension("");
        let own = inside.iter().next().unwrap().to_str().unwrap().to_owned();
        // The crate's root, which no room may use.
        if own == "lib" {
            continue;
        }
        let Some(own_floor) = floor(&own) else {
            wrong.push(format!("{own} has no floor"));
            continue;
        };
        for room in named(&fs::read_to_string(&file).unwrap()) {
            imports += 1;
            if room != own && floor(&room).is_none_or(|floor| floor >= own_floor) {
                wrong.push(format!("{} -> {room}", inside.display()));
            }
        }
    }
    assert!(imports > 50, "only {imports} imports were found");
    assert!(wrong.is_empty(), "imports that do not lead downwards in {folder}: {wrong:#?}");
}

#[test]
fn the_rooms_of_operator_use_those_beneath_them() {
    hold("orchestration/operator", OPERATOR);
}

#[test]
fn the_rooms_of_registry_use_those_beneath_them() {
    hold("services/registry", REGISTRY);
}

#[test]
fn the_rooms_of_beacon_use_those_beneath_them() {
    hold("services/beacon", BEACON);
}
