//! Whole data directories that earlier releases wrote, against their rows as the bare storage engines read them.
//!
//! They are too large for the repository, which has small ones in `migrations`. `CAPSTAN_RELEASED_DATA` names a directory with
//! `COMMIT/data-folder.tar.xz` of each release. Without them these tests fail; `scripts/test` leaves them out then, and says so.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use redb::{ReadableDatabase, ReadableTable, TableDefinition, TableHandle};
use serde_json::{Value, json};
use store::{HistoryDb, HistoryTable, JournalDb, JournalTable, RegistryDb, RegistryTable, Row, Table};
use test_support::beacon_node::{Answer, FakeNode, PATH_GENESIS, PATH_SPEC, SPEC, changed};
use test_support::http::background;

use super::{Node, PATIENCE};
use crate::run::place;
use crate::support::{Place, nowhere};

const CONFIG: &str = "released/operator-1/capstan.toml";
const DATA: &str = "released/operator-1/data";
/// Both releases ran on a local chain with these validators.
const GENESIS_ROOT: &str = "0xf03f804ff1c97ada13050eb617e66e88e1199c2ce1be0b6b27e36fafb8d3ee48";
/// Every stored value starts with a checksum.
const CHECKSUM: usize = 4;

/// Values by table and key.
type Rows = BTreeMap<(String, Vec<u8>), Vec<u8>>;

fn untar(archive: &Path, into: &Path) {
    fs::create_dir_all(into).unwrap();
    assert!(Command::new("tar").arg("-xf").arg(archive).arg("-C").arg(into).status().unwrap().success());
}

fn unpacked(commit: &str) -> Place {
    let beside = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../shared/released");
    let all = std::env::var("CAPSTAN_RELEASED_DATA").unwrap_or_else(|_| beside.to_owned());
    let (place, archive) = (place(nowhere()), Path::new(&all).join(commit).join("data-folder.tar.xz"));
    assert!(archive.exists(), "no data of release {commit}: set CAPSTAN_RELEASED_DATA to an absolute path");
    untar(&archive, &place.path(""));
    // The first release's configuration looks for it there.
    fs::copy(place.path("released/network.toml"), place.path("network.toml")).unwrap();
    place
}

fn sled_rows(path: &Path) -> Rows {
    let row = |row: sled::Result<(sled::IVec, sled::IVec)>| {
        let (name, value) = row.unwrap();
        let at = name.iter().position(|byte| *byte == 0).unwrap();
        (
            (String::from_utf8(name[..at].to_vec()).unwrap(), name[at + 1..].to_vec()),
            value[CHECKSUM..].to_vec(),
        )
    };
    sled::open(path).unwrap().iter().map(row).collect()
}

fn redb_rows(path: &Path) -> Rows {
    let (database, mut rows) = (redb::Database::open(path).unwrap(), Rows::new());
    let reading = database.begin_read().unwrap();
    for table in reading.list_tables().unwrap() {
        let opened = reading.open_table(TableDefinition::<&[u8], &[u8]>::new(table.name())).unwrap();
        for (key, value) in opened.iter().unwrap().map(Result::unwrap) {
            rows.insert((table.name().to_owned(), key.value().to_vec()), value.value()[CHECKSUM..].to_vec());
        }
    }
    rows
}

fn rows_of<T: Table>(all: &[T], read: impl Fn(T) -> Vec<Row>) -> Rows {
    let of = |table: &T| {
        let name = table.name();
        read(*table).into_iter().map(move |(key, value)| ((name.to_owned(), key), value))
    };
    all.iter().flat_map(of).collect()
}

fn registry_rows(data: &Path) -> Rows {
    let registry = RegistryDb::open_existing(data).unwrap();
    rows_of(RegistryTable::ALL, |table| registry.rows(table, &[]).unwrap())
}

fn journal_rows(data: &Path) -> Rows {
    let journal = JournalDb::open_existing(data).unwrap();
    let mut rows = rows_of(&[JournalTable::Duties], |_| {
        (0..1_000).flat_map(|slot| journal.archive().rows(slot).unwrap()).collect()
    });
    rows.extend(rows_of(JournalTable::ALL, |table| journal.rows(table, &[]).unwrap()));
    rows
}

/// Every row is there with its bytes. A start ends the duties that were running, and `meta` has the version.
fn assert_whole(what: &str, before: &Rows, after: &Rows) {
    let was_running =
        |value: &[u8]| serde_json::from_slice::<Value>(value).is_ok_and(|duty| duty["outcome"] == "running");
    let (mut kept, mut lost) = (BTreeMap::<&str, usize>::new(), BTreeMap::<&str, usize>::new());
    for (name, value) in before.iter().filter(|((table, _), _)| table != "meta") {
        let is_kept = after.get(name).is_some_and(|now| now == value || was_running(value));
        *if is_kept { &mut kept } else { &mut lost }.entry(&name.0).or_default() += 1;
    }
    eprintln!("{what}: {kept:?}");
    assert!(kept.values().sum::<usize>() > 96 && lost.is_empty(), "{what}: changed or lost {lost:?}");
}

/// The node of the old configuration, with other addresses. Its execution chain is gone.
fn start<'a>(place: &'a Place, beacon: &FakeNode) -> Node<'a> {
    let (mut command, address) = (place.command(&["run", "--config", CONFIG]), place.address.to_string());
    for (name, value) in [
        ("BEACON__URLS", beacon.url.as_str()),
        ("EXECUTION__URLS", nowhere()),
        ("API__LISTEN", &address),
        ("API__PORT", "26000"),
        ("P2P__LISTEN", &address),
        ("EVENTS__KEEP_DAYS", "3650"),
    ] {
        command.env(format!("CAPSTAN__{name}"), value);
    }
    Node::of(place, command)
}

fn kill(mut node: Node<'_>) {
    node.process.0.kill().unwrap();
    node.process.0.wait().unwrap();
}

fn opens_whole_though_killed(commit: &str) {
    let (untouched, place) = (unpacked(commit), unpacked(commit));
    let (old, data) = (untouched.path(DATA), place.path(DATA));
    let network: Value =
        serde_json::from_slice(&fs::read(place.path("released/network.json")).unwrap()).unwrap();
    let genesis = json!({"data": {
        "genesis_time": network["genesisTime"].to_string(),
        "genesis_validators_root": GENESIS_ROOT,
        "genesis_fork_version": "0x00000001",
    }});
    let beacon = background(FakeNode::start());
    beacon.on(PATH_GENESIS, Answer::ok(&genesis.to_string()));
    beacon.on(PATH_SPEC, changed(SPEC, "DEPOSIT_CHAIN_ID", "31337"));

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
            if began.elapsed() > PATIENCE / 2 || node.process.0.try_wait().unwrap().is_some() {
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
    for line in include_str!("../../../../api/tests/released/routes.txt").lines() {
        let path = line.strip_prefix("GET ").and_then(|rest| rest.split(' ').next());
        if let Some(path) = path.filter(|path| !path.ends_with("/stream")) {
            assert_ne!(node.response(path).split(' ').nth(1), Some("500"), "{path}");
            assert_ne!(
                node.get(path),
                node.get(&format!("{path}-unknown")).replace("-unknown", ""),
                "{path}"
            );
        }
    }
    let duties = sled_rows(&old.join("journal"));
    let slots = duties
        .keys()
        .filter(|(table, _)| table == "duties")
        .map(|(_, key)| u64::from_be_bytes(key[..8].try_into().unwrap()));
    let last = data.join(format!("journal/duties/{:020}", store::Archive::first_of(slots.max().unwrap())));
    let began = Instant::now();
    while !last.exists() {
        assert!(began.elapsed() < PATIENCE, "the move does not end");
        std::thread::sleep(Duration::from_millis(50));
    }
    node.stop();
    eprintln!("{commit}: killed with {killed_at:?} of {} files", files());
    assert!(killed_at[2] < files());

    let history = HistoryDb::open_existing(&data).unwrap();
    let signed = rows_of(HistoryTable::ALL, |table| history.rows(table, &[]).unwrap());
    assert_whole(&format!("{commit} history"), &redb_rows(&old.join("history.redb")), &signed);
    assert_whole(&format!("{commit} registry"), &sled_rows(&old.join("registry")), &registry_rows(&data));
    assert_whole(&format!("{commit} journal"), &duties, &journal_rows(&data));
}

#[test]
fn the_first_release_opens_whole() {
    opens_whole_though_killed("7183740");
}

#[test]
fn the_second_release_opens_whole() {
    opens_whole_though_killed("b42f238f");
}

#[test]
fn a_released_backup_is_restored_whole() {
    let place = unpacked("b42f238f");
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
    assert_eq!((saved.len(), shown.len()), (97, 97));
    for share in saved {
        let restored = shown.iter().find(|other| other["share"] == share["share"]).unwrap();
        for watermark in ["source", "target", "slot"] {
            assert!(restored[watermark].as_u64().unwrap() >= share[watermark].as_u64().unwrap(), "{share}");
        }
    }
}

#[test]
fn released_rewards_open_whole() {
    let place = unpacked("0ad72088");
    let all = place.json(&["rewards", "--data-dir", DATA, "--from-epoch", "0"]);
    let each = place.json(&["rewards", "--data-dir", DATA, "--from-epoch", "0", "--by", "validator"]);
    assert_eq!(each["total"], all["total"]);
    let mut blocks = 0;
    for file in fs::read_dir(place.path(DATA).join("rewards")).unwrap().map(|file| file.unwrap().path()) {
        let epoch: usize = file.file_stem().unwrap().to_str().unwrap().parse().unwrap();
        let summary: Value =
            serde_json::from_str(fs::read_to_string(&file).unwrap().lines().next().unwrap()).unwrap();
        let clusters = summary["clusters"].as_array().unwrap();
        let sum = |field: &str| {
            clusters.iter().map(|one| one.pointer(field).unwrap().as_i64().unwrap()).sum::<i64>()
        };
        let told = &all["epochs"][epoch];
        assert_eq!(told["sums"]["unchecked"], sum("/sums/known"));
        assert_eq!(told["is_final"], file.extension().is_none());
        for amount in ["earned", "attestations", "sync_committee", "blocks", "ideal"] {
            assert_eq!(told["sums"]["gwei"][amount], sum(&format!("/sums/gwei/{amount}")), "{epoch}");
        }
        for block in clusters.iter().flat_map(|one| one["blocks"].as_array().unwrap()) {
            let told =
                all["blocks"].as_array().unwrap().iter().find(|one| one["slot"] == block["slot"]).unwrap();
            assert!(block.as_object().unwrap().iter().all(|(name, value)| told[name] == *value), "{told}");
            blocks += 1;
        }
    }
    assert_eq!(blocks, 12);

    fs::remove_dir_all(place.path(DATA)).unwrap();
    assert_eq!(place.json(&["restore", "released/backup.tar", "--config", CONFIG])["missing"], json!([]));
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
