//! Releases store rewards and duty records in the JSON of their own answers. So their data say which values
//! they gave, and every later program must give the same.

use std::fs;
use std::path::Path;

use serde_json::Value;

use super::released::{DATA, journal_rows, later_archives, unpack};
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
