//! A data directory of each release, against its rows as the bare storage engines read them.
//!
//! Each archive in `tests/released/data` has the files of an operator of the local network, as that release
//! left them.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use redb::{ReadableDatabase, ReadableTable, TableDefinition, TableHandle};
use serde_json::{Value, json};
use store::{HistoryDb, HistoryTable, JournalDb, JournalTable, RegistryDb, RegistryTable, Row, Table};
use test_support::beacon_node::{Answer, FakeNode, PATH_GENESIS, PATH_SPEC, SPEC};
use test_support::http::background;

use super::Node;
use crate::calls;
use crate::run::place;
use crate::support::{Place, nowhere};

const ARCHIVES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released/data");
pub const CONFIG: &str = "released/operator-1/capstan.toml";
pub const DATA: &str = "released/operator-1/data";
/// All releases ran on a local chain with these validators.
const GENESIS_ROOT: &str = "0xf03f804ff1c97ada13050eb617e66e88e1199c2ce1be0b6b27e36fafb8d3ee48";
/// Every stored value starts with a checksum.
const CHECKSUM: usize = 4;

/// Values by table and key.
type Rows = BTreeMap<(String, Vec<u8>), Vec<u8>>;

pub fn archive_of(commit: &str) -> PathBuf {
    Path::new(ARCHIVES).join(format!("{commit}.tar.xz"))
}

/// All archives but the first two, whose journals are migrated, and which have tests of their own.
pub fn later_archives() -> Vec<PathBuf> {
    let first = ["7183740", "b42f238f"].map(archive_of);
    let all = fs::read_dir(ARCHIVES).unwrap().map(|file| file.unwrap().path());
    let later: Vec<_> = all.filter(|archive| !first.contains(archive)).collect();
    assert!(later.contains(&archive_of("7fa2f4f3")), "{later:?}");
    later
}

pub fn untar(archive: &Path, into: &Path) {
    fs::create_dir_all(into).unwrap();
    assert!(Command::new("tar").arg("-xf").arg(archive).arg("-C").arg(into).status().unwrap().success());
}

pub fn unpack(archive: &Path) -> Place {
    let place = place(nowhere());
    untar(archive, &place.path(""));
    // The first release's configuration looks for it there.
    fs::copy(place.path("released/network.toml"), place.path("network.toml")).unwrap();
    place
}

pub fn sled_rows(path: &Path) -> Rows {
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

pub fn registry_rows(data: &Path) -> Rows {
    let registry = RegistryDb::open_existing(data).unwrap();
    rows_of(RegistryTable::ALL, |table| registry.rows(table, &[]).unwrap())
}

pub fn journal_rows(data: &Path) -> Rows {
    let journal = JournalDb::open_existing(data).unwrap();
    let mut rows = rows_of(&[JournalTable::Duties], |_| {
        (0..1_000).flat_map(|slot| journal.archive().rows(slot).unwrap()).collect()
    });
    rows.extend(rows_of(JournalTable::ALL, |table| journal.rows(table, &[]).unwrap()));
    rows
}

/// Whether a packed duty (`services/store/src/sled_file/packing.rs`) is this record: of the same length,
/// with all its own bytes in their places.
fn is_packed_form(packed: &[u8], mut record: &[u8]) -> bool {
    let Some(mut pieces) = packed.strip_prefix(&[0xff]) else { return false };
    let is_duty = serde_json::from_slice::<journal::DutyRecord>(record).is_ok();
    while let Some((first, rest)) = pieces.split_first() {
        let (taken, left) = match usize::from(*first) {
            own @ ..128 => (own + 1, record.strip_prefix(&rest[..=own])),
            common => (2, record.get(common - 124..)),
        };
        let Some(left) = left else { return false };
        (pieces, record) = (&rest[taken..], left);
    }
    is_duty && record.is_empty()
}

/// Every row is there with its bytes. A start ends the duties that were running, and `meta` has the version.
pub fn assert_whole(what: &str, before: &Rows, after: &Rows) {
    let was_running =
        |value: &[u8]| serde_json::from_slice::<Value>(value).is_ok_and(|duty| duty["outcome"] == "running");
    let (mut kept, mut lost) = (BTreeMap::<&str, usize>::new(), BTreeMap::<&str, usize>::new());
    for (name, value) in before.iter().filter(|((table, _), _)| table != "meta") {
        let is_kept = after
            .get(name)
            .is_some_and(|now| now == value || is_packed_form(value, now) || was_running(value));
        *if is_kept { &mut kept } else { &mut lost }.entry(&name.0).or_default() += 1;
    }
    eprintln!("{what}: {kept:?}");
    assert!(kept.values().sum::<usize>() > 96 && lost.is_empty(), "{what}: changed or lost {lost:?}");
}

/// The node of the old configuration, with other addresses. Its execution chain is gone.
pub fn start<'a>(place: &'a Place, beacon: &FakeNode) -> Node<'a> {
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

/// A beacon node of the chain that the data is bound to.
pub fn beacon_of(place: &Place) -> FakeNode {
    let network: Value =
        serde_json::from_slice(&fs::read(place.path("released/network.json")).unwrap()).unwrap();
    let genesis = json!({"data": {
        "genesis_time": network["genesisTime"].to_string(),
        "genesis_validators_root": GENESIS_ROOT,
        "genesis_fork_version": "0x00000001",
    }});
    let beacon = background(FakeNode::start());
    beacon.on(PATH_GENESIS, Answer::ok(&genesis.to_string()));
    let rules = fs::read_to_string(place.path("network.toml")).unwrap();
    let seconds = rules.lines().find_map(|line| line.strip_prefix("seconds_per_slot = ")).unwrap();
    let mut spec: Value = serde_json::from_str(SPEC).unwrap();
    spec["data"]["DEPOSIT_CHAIN_ID"] = "31337".into();
    spec["data"]["SECONDS_PER_SLOT"] = seconds.into();
    spec["data"]["SLOT_DURATION_MS"] = format!("{seconds}000").into();
    beacon.on(PATH_SPEC, Answer::ok(&spec.to_string()));
    beacon
}

/// `data` has all that the untouched directory `old` has.
pub fn assert_all_kept(old: &Path, data: &Path) {
    let history = HistoryDb::open_existing(data).unwrap();
    let signed = rows_of(HistoryTable::ALL, |table| history.rows(table, &[]).unwrap());
    assert_whole("history", &redb_rows(&old.join("history.redb")), &signed);
    assert_whole("registry", &sled_rows(&old.join("registry")), &registry_rows(data));
    assert_whole("journal", &sled_rows(&old.join("journal")), &journal_rows(data));
}

/// The node of an archive starts, and loses nothing.
fn opens_whole(archive: &Path) {
    eprintln!("{}", archive.display());
    let (untouched, place) = (unpack(archive), unpack(archive));
    let mut node = start(&place, &beacon_of(&place));
    node.until("listening for P2P connections");
    node.stop();
    let (old, data) = (untouched.path(DATA), place.path(DATA));
    assert_all_kept(&old, &data);
    // These files only grow. Those of the score stay as they are, since no further epoch is counted here.
    for directory in ["journal/duties", "rewards", "checkpoints", "score"] {
        for file in fs::read_dir(old.join(directory)).into_iter().flatten().map(Result::unwrap) {
            let now = fs::read(data.join(directory).join(file.file_name())).unwrap();
            assert!(now.starts_with(&fs::read(file.path()).unwrap()), "{file:?}");
        }
    }
}

#[test]
fn the_later_releases_open_whole() {
    for archive in later_archives() {
        opens_whole(&archive);
    }
}

#[test]
fn commands_on_a_stopped_node_keep_their_exit_codes_and_fields() {
    let place = unpack(&archive_of("0ad72088"));
    let (beacon, address) = (beacon_of(&place), place.address.to_string());
    let config = fs::read_to_string(place.path(CONFIG)).unwrap();
    let config = config
        .replace("\"127.0.0.1\"", &format!("{address:?}"))
        .replace("http://127.0.0.1:26611", nowhere())
        .replace("http://127.0.0.1:26621", &beacon.url);
    place.write(CONFIG, &config, 0o644);
    let go_node = format!(
        "eth2:\n  BeaconNodeAddr: {0}\neth1:\n  ETH1Addr: {0}\nKeyStore:\n  PrivateKeyFile: operator.json\n  PasswordFile: operator.pass\n",
        nowhere()
    );
    place.write("go.yaml", &go_node, 0o600);
    let anchor = "anchor node --network hoodi --key-file operator.json --password-file operator.pass";
    place.write("anchor.sh", anchor, 0o600);
    calls::check("stopped", &place, &[("$CONFIG", CONFIG), ("$DATA", DATA), ("$NOWHERE", nowhere())]);
}
