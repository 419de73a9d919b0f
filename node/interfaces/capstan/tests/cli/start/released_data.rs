//! The data of releases through a migration that is killed, and their backups and snapshots.

use std::fs;
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use super::released::*;
use super::{MAX_WAIT, Node};
use crate::support::Place;

fn unpacked(commit: &str) -> Place {
    unpack(&archive_of(commit))
}

/// The API's routes that answer a GET, and end.
fn routes() -> Vec<String> {
    let document: Value =
        serde_json::from_str(include_str!("../../../../../../deploy/openapi.json")).unwrap();
    let all = document["paths"].as_object().unwrap().iter();
    all.filter(|(path, methods)| methods["get"].is_object() && !path.ends_with("/stream"))
        .map(|(path, _)| path.clone())
        .collect()
}

fn kill(mut node: Node<'_>) {
    node.process.0.kill().unwrap();
    node.process.0.wait().unwrap();
}

fn opens_whole_though_killed(commit: &str) {
    let (untouched, place) = (unpacked(commit), unpacked(commit));
    let (old, data) = (untouched.path(DATA), place.path(DATA));
    let beacon = beacon_of(&place);

    // While the databases are opened and their versions raised.
    for millis in (0..400).step_by(10) {
        let node = start(&place, &beacon);
        std::thread::sleep(Duration::from_millis(millis));
        kill(node);
    }
    // While the duties move to their files.
    let files = || fs::read_dir(data.join("journal/duties")).map_or(0, Iterator::count);
    let mut killed_at = Vec::new();
    for _ in 0..3 {
        let (before, mut node, began) = (files(), start(&place, &beacon), Instant::now());
        while files() == before {
            if began.elapsed() > MAX_WAIT / 2 || node.process.0.try_wait().unwrap().is_some() {
                let _ended = node.process.0.kill();
                let log = std::io::read_to_string(&mut node.lines).unwrap();
                panic!("no duty is moved: {log}");
            }
            std::thread::sleep(Duration::from_millis(1));
        }
        kill(node);
        killed_at.push(files());
    }
    let mut node = start(&place, &beacon);
    node.until("listening for P2P connections");
    for path in routes() {
        assert_ne!(node.response(&path).split(' ').nth(1), Some("500"), "{path}");
        assert_ne!(node.get(&path), node.get(&format!("{path}-unknown")).replace("-unknown", ""), "{path}");
    }
    let duties = sled_rows(&old.join("journal"));
    let slots = duties
        .keys()
        .filter(|(table, _)| table == "duties")
        .map(|(_, key)| u64::from_be_bytes(key[..8].try_into().unwrap()));
    let last = data.join(format!("journal/duties/{:020}", store::Archive::first_of(slots.max().unwrap())));
    let began = Instant::now();
    while !last.exists() {
        assert!(began.elapsed() < MAX_WAIT, "the move does not end");
        std::thread::sleep(Duration::from_millis(50));
    }
    node.stop();
    eprintln!("{commit}: killed with {killed_at:?} of {} files", files());
    assert!(killed_at[2] < files());

    assert_all_kept(&old, &data);
}

#[test]
fn the_first_release_opens_whole() {
    opens_whole_though_killed("7183740");
}

#[test]
fn the_second_release_opens_whole() {
    opens_whole_though_killed("b42f238f");
}

/// Restores a release's backup in the place of its data directory, and compares the two.
fn restored_whole(commit: &str, share_count: usize) -> Place {
    let place = unpacked(commit);
    let (parts, data) = (place.path("parts"), place.path(DATA));
    untar(&place.path("released/backup.tar"), &parts);
    fs::remove_dir_all(&data).unwrap();
    place.json(&["restore", "released/backup.tar", "--config", CONFIG]);
    let mut registry = sled_rows(&parts.join("registry"));
    // A restore makes a new slashing protection database, which the registry is bound to at the next start.
    registry.remove(&("binding".to_owned(), b"history".to_vec())).unwrap();
    assert_whole("backup registry", &registry, &registry_rows(&data));
    assert_whole("backup journal", &sled_rows(&parts.join("journal")), &journal_rows(&data));
    let saved: Value = serde_json::from_slice(&fs::read(parts.join("history.json")).unwrap()).unwrap();
    let shown = place.json(&["history", "show", "--config", CONFIG]);
    let (saved, shown) = (saved["shares"].as_array().unwrap(), shown["shares"].as_array().unwrap());
    assert_eq!((saved.len(), shown.len()), (share_count, share_count));
    for share in saved {
        let restored = shown.iter().find(|other| other["share"] == share["share"]).unwrap();
        for watermark in ["source", "target", "slot"] {
            assert!(restored[watermark].as_u64().unwrap() >= share[watermark].as_u64().unwrap(), "{share}");
        }
    }
    place
}

#[test]
fn a_released_backup_is_restored_whole() {
    restored_whole("b42f238f", 97);
}

#[test]
fn the_backup_of_rc_3_is_restored_whole_with_its_rewards() {
    let place = restored_whole("7fa2f4f3", 96);
    let day = ["--from-day", "2027-01-08", "--to-day", "2027-01-08"];
    let rewards = place.json(&[&["rewards", "--data-dir", DATA, "--by", "validator"][..], &day].concat());
    // The sums of the three clusters in the backup's file of that day.
    assert_eq!(rewards["total"]["gwei"]["earned"], 11_191_941 + 4_812_976 + 4_768_256);
    assert_eq!(rewards["total"]["gwei"]["ideal"], 37_705_285 + 30_253_040 + 30_923_840);
}

#[test]
fn the_later_releases_backups_lack_nothing() {
    for archive in later_archives() {
        let place = unpack(&archive);
        fs::remove_dir_all(place.path(DATA)).unwrap();
        assert_eq!(place.json(&["restore", "released/backup.tar", "--config", CONFIG])["missing"], json!([]));
    }
}

#[test]
fn a_released_snapshot_is_restored_whole() {
    let place = unpacked("b42f238f");
    let data = place.path(DATA);
    // The snapshot is some blocks older than the directory, and no contract event lies between them.
    let mut state = sled_rows(&data.join("registry"));
    state.retain(|(table, _), _| ["operators", "owners", "validators"].contains(&table.as_str()));
    fs::remove_dir_all(&data).unwrap();
    place.json(&["registry", "restore", "released/registry.snapshot", "--config", CONFIG]);
    assert_whole("snapshot", &state, &registry_rows(&data));
}
