//! A data directory of the old Hoodi starts on the new one.
//!
//! It is a release's directory whose registry is bound to Hoodi's chain and old contract. The network is a
//! file with Hoodi's chain and new contract, and without its bootnode.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};
use store::{Batch, HistoryDb, HistoryTable, RegistryDb, RegistryTable};
use test_support::beacon_node::{Answer, FakeNode, PATH_SPEC, SPEC};
use types::Address;

use super::Node;
use super::released::{
    CONFIG, DATA, archive_of, assert_whole, beacon_of, journal_rows, registry_rows, start, unpack,
};
use crate::support::{Place, nowhere};

const HOODI: u64 = 560_048;
const OLD: &str = "0x58410Bef803ECd7E63B23664C586A6DB72DAf59c";
const NEW: &str = "0x80b1D93D1b27d0C2f6Bf11F8A29337537De575d2";
const STEPS: &str = "capstan operator register";
const REPLACED: &str = "contract replaced";

/// A directory that was on `contract`, and a beacon node of its chain.
fn written_for(contract: &str) -> (Place, FakeNode) {
    let place = unpack(&archive_of("0ad72088"));
    let mut batch = Batch::new();
    batch.put(RegistryTable::Binding, "chain_id", HOODI.to_le_bytes());
    batch.put(RegistryTable::Binding, "contract", contract.parse::<Address>().unwrap().as_slice());
    RegistryDb::open_existing(&place.path(DATA)).unwrap().commit(batch).unwrap();

    let local = fs::read_to_string(place.path("network.toml")).unwrap();
    let plan: Value =
        serde_json::from_slice(&fs::read(place.path("released/network.json")).unwrap()).unwrap();
    let is_kept = |line: &&str| !line.starts_with("chain_id") && !line.starts_with("contract");
    let rest = local.lines().filter(is_kept).collect::<Vec<_>>().join("\n");
    let network =
        format!("chain_id = {HOODI}\ncontract = \"{NEW}\"\ngenesis_time = {}\n{rest}\n", plan["genesisTime"]);
    assert!(!network.contains("enr:"));
    fs::write(place.path("released/network.toml"), &network).unwrap();
    fs::write(place.path("network.toml"), &network).unwrap();

    let beacon = beacon_of(&place);
    let seconds = local.lines().find_map(|line| line.strip_prefix("seconds_per_slot = ")).unwrap();
    let mut spec: Value = serde_json::from_str(SPEC).unwrap();
    spec["data"]["DEPOSIT_CHAIN_ID"] = HOODI.to_string().into();
    spec["data"]["SECONDS_PER_SLOT"] = seconds.into();
    spec["data"]["SLOT_DURATION_MS"] = format!("{seconds}000").into();
    beacon.on(PATH_SPEC, Answer::ok(&spec.to_string()));
    (place, beacon)
}

fn run_and_stop(mut node: Node<'_>) {
    node.until("listening for P2P connections");
    node.stop();
}

/// The rows of one table of the journal.
fn journal_table(data: &Path, name: &str) -> Vec<Vec<u8>> {
    journal_rows(data).into_iter().filter(|((table, _), _)| table == name).map(|(_, value)| value).collect()
}

fn notices(data: &Path) -> usize {
    let is_notice = |event: &&Vec<u8>| String::from_utf8_lossy(event).contains("was replaced by");
    journal_table(data, "events").iter().filter(is_notice).count()
}

/// What `run --check` says of the contract and the databases.
fn checked(place: &Place, beacon: &FakeNode) -> String {
    let mut check = place.command(&["run", "--config", CONFIG, "--check", "--json"]);
    check.env("CAPSTAN__BEACON__URLS", &beacon.url).env("CAPSTAN__EXECUTION__URLS", nowhere());
    for port in ["API", "P2P"] {
        check.env(format!("CAPSTAN__{port}__LISTEN"), place.address.to_string());
    }
    let report: Value = serde_json::from_slice(&check.output().unwrap().stdout).unwrap();
    let is_wanted = |finding: &&Value| ["contract", "databases"].iter().any(|what| finding["what"] == *what);
    json!(report["checks"].as_array().unwrap().iter().filter(is_wanted).collect::<Vec<_>>()).to_string()
}

#[test]
fn it_begins_a_new_registry_keeps_the_rest_and_says_what_to_do() {
    let (place, beacon) = written_for(OLD);
    let data = place.path(DATA);
    let history = HistoryDb::open_existing(&data).unwrap();
    let exit =
        |rows: &mut store::Transaction<'_, HistoryTable>| rows.put(HistoryTable::Exits, &[7; 48], &[0; 8]);
    history.transact(exit).unwrap();
    drop(history);
    let export = |file: &str| {
        place.json(&["history", "export", "--config", CONFIG, "--out", file]);
        fs::read(place.path(file)).unwrap()
    };
    let rewards = || place.json(&["rewards", "--config", CONFIG]);
    let signed = export("before.json");
    let earned = rewards();
    let registry = registry_rows(&data);
    let mut records = journal_rows(&data);
    records.retain(|(table, _), _| ["duties", "events", "ids", "cursors"].contains(&table.as_str()));

    let forecast = checked(&place, &beacon);
    assert!(forecast.contains("the next start begins a new one") && forecast.contains(STEPS), "{forecast}");
    assert!(!data.join("old-contract").exists(), "a check changes nothing");

    let mut node = start(&place, &beacon);
    node.until(REPLACED);
    assert!(node.until("operator ids began again").contains(STEPS));
    node.until("listening for P2P connections");
    let status = node.status();
    assert_eq!(status["operator"]["id"], Value::Null);
    assert!(status["causes"].to_string().contains("contract_replaced"), "{status}");
    node.stop();

    assert!(export("after.json") == signed);
    let history = HistoryDb::open_existing(&data).unwrap();
    assert_eq!(history.rows(HistoryTable::Exits, &[]).unwrap(), []);
    let is_loaded = |(_, row): &store::Row| row[0] == 1;
    assert!(!history.rows(HistoryTable::Marks, &[]).unwrap().iter().any(is_loaded));
    drop(history);
    assert_whole("old registry", &registry, &registry_rows(&data.join("old-contract")));
    assert!(registry_rows(&data).keys().all(|(table, _)| table == "binding"));
    assert!(data.join("old-contract/checkpoints/tail").exists());
    assert_whole("journal", &records, &journal_rows(&data));
    assert_eq!(notices(&data), 1);
    let now = rewards();
    assert_eq!(now["total"]["gwei"]["earned"].as_i64().unwrap(), earned["total"]["gwei"]["earned"]);
    assert_eq!(now["clusters"][0]["retired_contract"], true);
    assert_eq!(place.json(&["duties", "--config", CONFIG])["duties"][0]["retired_contract"], true);

    let forecast = checked(&place, &beacon);
    assert!(!forecast.contains("the next start") && forecast.contains(STEPS), "{forecast}");
    run_and_stop(start(&place, &beacon));
    assert_eq!(notices(&data), 1);

    // A backup knows which records are old.
    place.json(&["backup", "--config", CONFIG, "--out", "new.tar"]);
    fs::remove_dir_all(&data).unwrap();
    place.json(&["restore", "new.tar", "--config", CONFIG]);
    run_and_stop(start(&place, &beacon));
    assert_eq!(notices(&data), 1);
    assert!(data.join("rewards-by-day/retired-until.json").exists());
    assert_eq!(place.json(&["duties", "--config", CONFIG])["duties"][0]["retired_contract"], true);
}

#[test]
fn a_start_that_ends_half_way_is_finished_by_the_next() {
    let (place, beacon) = written_for(OLD);
    let data = place.path(DATA);
    let registry = registry_rows(&data);
    fs::create_dir(data.join("old-contract")).unwrap();
    // A file where a directory is to go: before the event is written, and after it.
    for (blocked, written) in [("checkpoints", 0), ("registry", 1)] {
        let obstacle = data.join("old-contract").join(blocked);
        fs::write(&obstacle, "").unwrap();
        let (code, log) = start(&place, &beacon).end();
        assert!(code == 1 && log.contains("cannot write to"), "{log}");
        assert_eq!(notices(&data), written);
        fs::remove_file(obstacle).unwrap();
    }
    run_and_stop(start(&place, &beacon));
    assert_eq!(notices(&data), 1);
    assert_whole("old registry", &registry, &registry_rows(&data.join("old-contract")));
}

#[test]
fn a_backup_of_the_old_hoodi_is_restored_and_starts() {
    let (place, beacon) = written_for(OLD);
    let data = place.path(DATA);
    place.json(&["backup", "--config", CONFIG, "--out", "old.tar"]);
    fs::remove_dir_all(&data).unwrap();
    // Into an empty directory, and then into the one that has left the old contract.
    for _ in 0..2 {
        place.json(&["restore", "old.tar", "--config", CONFIG]);
        let mut node = start(&place, &beacon);
        node.until(REPLACED);
        run_and_stop(node);
        assert_eq!(notices(&data), 1);
    }
}

#[test]
fn a_directory_whose_registry_was_moved_away_is_known_by_its_events() {
    let (place, beacon) = written_for(OLD);
    let data = place.path(DATA);
    let mut batch = Batch::new();
    batch.put(store::JournalTable::States, "network", json!([HOODI, "urn:ssv:local"]).to_string());
    store::JournalDb::open_existing(&data).unwrap().commit(batch).unwrap();
    for _ in 0..2 {
        fs::remove_dir_all(data.join("registry")).unwrap();
        run_and_stop(start(&place, &beacon));
        assert_eq!(notices(&data), 1);
    }
}

#[test]
fn another_contract_and_a_lost_history_are_still_refused() {
    let (other, beacon) = written_for("0xc0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0c0");
    let (code, log) = start(&other, &beacon).end();
    assert!(code == 3 && log.contains("registry mismatch"), "{log}");

    let (lost, beacon) = written_for(OLD);
    fs::remove_file(lost.path(DATA).join("history.redb")).unwrap();
    let (code, log) = start(&lost, &beacon).end();
    assert!(code == 3 && log.contains("slashing protection database is missing"), "{log}");
    for place in [other, lost] {
        assert!(!place.path(DATA).join("old-contract").exists());
    }
}
