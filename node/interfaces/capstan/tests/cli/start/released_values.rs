//! Releases store rewards, duty records and events in the JSON of their own answers, and digests and
//! watermarks in the files that they export. So their data say which values they gave, and every later
//! program must give the same.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use super::released::{CONFIG, DATA, archive_of, journal_rows, later_archives, sled_rows, unpack, untar};
use crate::support::Place;

/// `answer` has every value of `released`, in the same place. It may have more fields.
fn assert_has(answer: &Value, released: &Value, path: &str) {
    match released {
        Value::Object(fields) => {
            fields
                .iter()
                .for_each(|(name, field)| assert_has(&answer[name], field, &format!("{path}.{name}")));
        }
        Value::Array(items) => {
            assert_eq!(answer.as_array().map(Vec::len), Some(items.len()), "{path}");
            items
                .iter()
                .enumerate()
                .for_each(|(at, item)| assert_has(&answer[at], item, &format!("{path}[{at}]")));
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            assert_eq!(answer, released, "{path}");
        }
    }
}

fn find<'a>(all: &'a Value, like: &Value, keys: &[&str]) -> &'a Value {
    let found = all.as_array().unwrap().iter().find(|one| keys.iter().all(|key| one[key] == like[key]));
    found.unwrap_or_else(|| panic!("no answer for {like}"))
}

/// Returns how many epochs were compared.
fn rewards_keep_their_values(place: &Place) -> usize {
    let files: Vec<_> = fs::read_dir(place.path(DATA).join("rewards")).into_iter().flatten().collect();
    for file in files.iter().map(|file| file.as_ref().unwrap().path()) {
        let epoch = file.file_stem().unwrap().to_str().unwrap();
        let is_finalized = file.extension().is_none();
        let stored: Value =
            serde_json::from_str(fs::read_to_string(&file).unwrap().lines().next().unwrap()).unwrap();
        let call = ["rewards", "--data-dir", DATA, "--from-epoch", epoch, "--to-epoch", epoch];
        let (answer, clusters) = (place.json(&call), stored["clusters"].as_array().unwrap());
        for cluster in clusters {
            let sums = &find(&answer["clusters"], cluster, &["owner", "operators"])["sums"];
            let mut stored = cluster["sums"].clone();
            // A file's `known` counts the checked validators, or all if the release checked none.
            let counted = stored.as_object_mut().unwrap().remove("known").unwrap();
            let name = if stored["parts"].is_null() { "unchecked" } else { "checked" };
            assert_eq!(sums[name], counted, "{epoch}");
            // From 1.0.0-rc.3 on, a file has the answer's `known` under another name.
            if let Some(known) = stored.as_object_mut().unwrap().remove("known_with_payments") {
                assert_eq!(sums["known"], known, "{epoch}");
            }
            assert_has(sums, &stored, epoch);
            for block in cluster["blocks"].as_array().unwrap() {
                let mut block = block.clone();
                // It is stored as 0, and computed for an answer.
                block.as_object_mut().unwrap().remove("time");
                assert_has(find(&answer["blocks"], &block, &["slot"]), &block, epoch);
            }
        }
        assert_eq!(answer["epochs"][0]["is_finalized"], is_finalized, "{epoch}");
        assert_eq!(place.json(&[&call[..], &["--by", "validator"]].concat())["total"], answer["total"]);

        let sum = |field: &str| {
            clusters.iter().map(|one| one["sums"].pointer(field).unwrap().as_i64().unwrap()).sum()
        };
        let amounts = ["earned", "ideal"].map(|name| rewards::ether(sum(&format!("/gwei/{name}"))));
        let csv = place.run(&[&call[..], &["--csv"]].concat()).stdout;
        let cells: Vec<_> = csv.lines().nth(1).unwrap().split(',').collect();
        assert_eq!([cells[2], cells[3], cells[10]], [&amounts[0], &amounts[1], "0"], "{epoch}");
        let state = if is_finalized { "\"final" } else { "\"not final yet" };
        assert!(cells[11].starts_with(state), "{epoch}: {csv}");
        let is_checked = csv.trim_end().ends_with("\"checked\"");
        assert_eq!(cells[11] == "\"final\"", is_finalized && is_checked, "{epoch}: {csv}");
        assert_eq!(answer["epochs"][0]["is_final"], is_finalized && is_checked, "{epoch}");
    }
    files.len()
}

/// Compares the duties of every eighth slot, and returns how many.
fn duties_keep_their_values(place: &Place) -> usize {
    let rows = journal_rows(&place.path(DATA)).into_iter().filter(|((table, _), _)| table == "duties");
    let stored: Vec<Value> = rows.map(|(_, row)| serde_json::from_slice(&row).unwrap()).collect();
    let mut compared = 0;
    let slots = stored.chunk_by(|one, other| one["slot"] == other["slot"]);
    for duties in slots.step_by(8) {
        let slot = duties[0]["slot"].to_string();
        let answer = place.json(&["duty", &slot, "--data-dir", DATA]);
        for duty in duties.iter().filter(|duty| duty["outcome"] != "running") {
            assert_has(find(&answer["duties"], duty, &["role", "validator_index"]), duty, &slot);
            compared += 1;
        }
    }
    compared
}

/// Returns how many epochs and how many duties were compared.
fn keeps_its_values(archive: &Path) -> (usize, usize) {
    eprintln!("{}", archive.display());
    let place = unpack(archive);
    (rewards_keep_their_values(&place), duties_keep_their_values(&place))
}

#[test]
fn the_later_releases_give_the_values_that_they_gave() {
    let compared: Vec<_> = later_archives().iter().map(|archive| keeps_its_values(archive)).collect();
    assert!(compared.iter().all(|(epochs, duties)| *epochs > 0 && *duties > 0), "{compared:?}");
    let long = compared.iter().filter(|(epochs, duties)| *epochs >= 6 && *duties > 96);
    assert!(long.count() >= 2, "{compared:?}");
}

fn rc_3() -> Place {
    unpack(&archive_of("7fa2f4f3"))
}

#[test]
fn the_registry_of_rc_3_keeps_its_digest() {
    let place = rc_3();
    // As that release wrote it into the head of its snapshot.
    let digest = "0x781ee00b0a5eaa0fb267f07f42575c118b898e225328a73c534c3bae2e5c1879";
    let released = json!({ "block": 115, "digest": digest, "operators": 4, "owners": 3, "validators": 96 });
    let of_directory = place.json(&["registry", "digest", "--data-dir", DATA, "--block", "115"]);
    assert_has(&of_directory, &released, "directory");

    fs::remove_dir_all(place.path(DATA)).unwrap();
    let restored = place.json(&["registry", "restore", "released/registry.snapshot", "--config", CONFIG]);
    assert_has(&restored, &released, "snapshot");
}

#[test]
fn the_registry_checkpoint_of_rc_3_keeps_its_digest_and_proofs() {
    let released = json!([{
        "block": 64,
        "digest": "0xd0019ef1f41e1b57928e17c545377fa02d37fe3678b28e6583c6d9f8cabbf304",
        "proofs": { "registrations": 96, "proven_registrations": 96 },
    }]);
    let shown = rc_3().json(&["checkpoint", "show", "released/registry.checkpoint"]);
    assert_has(&shown["checkpoints"], &released, "checkpoints");
}

#[test]
fn the_slashing_protection_of_rc_3_keeps_its_watermarks() {
    let place = rc_3();
    // Nothing was signed after this backup, so it has the database's watermarks as the release read them.
    untar(&place.path("released/backup.tar"), &place.path("parts"));
    let saved: Value = serde_json::from_slice(&fs::read(place.path("parts/history.json")).unwrap()).unwrap();
    let shown = place.json(&["history", "show", "--data-dir", DATA]);
    assert_eq!(shown["genesis_validators_root"], saved["genesis_validators_root"]);
    assert_eq!(shown["slashable_pairs"], 0);
    assert_eq!([&saved, &shown].map(|history| history["shares"].as_array().unwrap().len()), [96, 96]);
    for released in saved["shares"].as_array().unwrap() {
        let share = find(&shown["shares"], released, &["share"]);
        assert_has(share, released, "share");
        assert!(share["armed"] == true && share["votes"].as_u64().unwrap() > 0, "{share}");
    }
}

#[test]
fn the_events_of_rc_3_keep_their_order_and_data() {
    let untouched = rc_3();
    let rows = sled_rows(&untouched.path(DATA).join("journal"));
    let rows = rows.iter().filter(|((table, _), _)| table == "events");
    let stored: Vec<Value> = rows.map(|(_, row)| serde_json::from_slice(row).unwrap()).collect();
    let ended = rc_3().run(&["events", "--data-dir", DATA, "--json"]);
    assert_eq!(ended.code, 0, "{}", ended.stderr);
    let events: Vec<Value> = ended.stdout.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!([stored.len(), events.len()], [219, 219]);
    for (event, stored) in events.iter().zip(&stored) {
        let released = json!({ "id": stored["id"], "type": stored["kind"], "data": stored["data"] });
        assert_has(event, &released, "event");
    }
}
