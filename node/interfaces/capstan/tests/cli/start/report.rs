//! `capstan report` on a node's bad days.

mod secrets;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use ::journal::DutyLog;
use types::Slot;

use super::*;
use crate::duty::record;
use crate::support::{Ended, mode};

/// A report as `tar` unpacks it, and what the command said.
struct Report {
    files: BTreeMap<String, String>,
    said: String,
}

impl Report {
    fn of(place: &Place, more: &[&str]) -> Self {
        Self::by(place.command(&[&["report", "--out", "-"], more].concat()))
    }

    fn by(mut command: Command) -> Self {
        let output = command.output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{said}");
        Self { files: unpacked(&output.stdout), said }
    }

    fn text(&self, name: &str) -> &str {
        self.files.get(name).unwrap_or_else(|| panic!("no {name}: {}", self.said))
    }

    fn json(&self, name: &str) -> Value {
        serde_json::from_str(self.text(name)).unwrap()
    }

    /// The slot of each duty.
    fn slots(&self) -> Vec<u64> {
        let slot = |line| serde_json::from_str::<::journal::DutyRecord>(line).unwrap().slot.get();
        self.text("duties.jsonl").lines().map(slot).collect()
    }

    fn setting(&self, key: &str) -> Value {
        self.json("settings.json").as_array().unwrap().iter().find(|row| row["key"] == key).unwrap().clone()
    }

    fn assert_lacks(&self, name: &str, words: &str) {
        let contents = self.json("contents.json");
        let missing = contents["missing"].as_array().unwrap().iter().find(|one| one["name"] == name);
        let because = missing.map(|one| one["because"].to_string()).unwrap_or_default();
        assert!(!self.files.contains_key(name) && because.contains(words), "{name}: {}", self.said);
        assert!(self.said.contains(words) && self.text("README.txt").contains(words), "{}", self.said);
    }
}

fn unpacked(tar: &[u8]) -> BTreeMap<String, String> {
    let place = Place::new();
    fs::write(place.path("report.tar"), tar).unwrap();
    assert!(
        Command::new("tar")
            .args(["-xf", "report.tar"])
            .current_dir(place.path(""))
            .status()
            .unwrap()
            .success()
    );
    let file = |entry: fs::DirEntry| {
        (entry.file_name().into_string().unwrap(), fs::read_to_string(entry.path()).unwrap())
    };
    fs::read_dir(place.path("capstan-report")).unwrap().flatten().map(file).collect()
}

/// Everything below `dir`, with its time and content.
fn snapshot(dir: &Path) -> BTreeMap<PathBuf, (SystemTime, Vec<u8>)> {
    let modified = dir.metadata().unwrap().modified().unwrap();
    let mut all = BTreeMap::from([(dir.to_owned(), (modified, fs::read(dir).unwrap_or_default()))]);
    for entry in fs::read_dir(dir).into_iter().flatten() {
        all.extend(snapshot(&entry.unwrap().path()));
    }
    all
}

/// A node that has signed two attestations, with a duty of slot 40 in its archive and one of slot 200 in its
/// table.
fn worked(beacon: &str) -> (Place, types::PublicKeyBytes) {
    let place = place(beacon);
    let share = signed(&place.path("data"), 7, &[20, 21]);
    let log = DutyLog::open(&place.path("data")).unwrap();
    log.write(&[record(Slot(40), 6), record(Slot(200), 6)]).unwrap();
    while log.tidy(Slot(200)).unwrap() {}
    assert!(place.path("data/journal/duties").is_dir());
    (place, share)
}

/// The command, with every write to a file failing.
fn without_room(place: &Place, out: &str) -> Command {
    let script = "trap '' XFSZ; ulimit -f 0; exec \"$0\" report --config capstan.toml --out \"$1\"";
    let mut command = Command::new("sh");
    command.args(["-c", script, env!("CARGO_BIN_EXE_capstan"), out]).current_dir(place.path("")).env_clear();
    command.env("TMPDIR", place.path(""));
    command
}

const CONFIG: [&str; 2] = ["--config", "capstan.toml"];

#[test]
fn a_stopped_node_is_reported_and_its_directory_stays_as_it_is() {
    let (place, _) = worked(&node::start());
    let before = snapshot(&place.path("data"));
    let written = place.json(&["report", "--config", "capstan.toml"]);
    let file = place.path(written["file"].as_str().unwrap());
    let report = Report { files: unpacked(&fs::read(&file).unwrap()), said: written.to_string() };
    assert_eq!(mode(&file), 0o600);
    assert!(written["left_out"].as_str().unwrap().contains("IP addresses"));
    report.assert_lacks("status.json", "no node is running");
    assert_eq!((report.slots(), report.text("events.jsonl")), (vec![40, 200], ""));
    assert_eq!(report.json("shares.json")[0]["attestations"].as_array().unwrap().len(), 2);
    assert_eq!(report.setting("p2p.tcp_port")["value"], "23001");
    let clients = &report.json("versions.json")["clients"];
    assert!(clients[0]["version"] == "Lodestar/1.44.0" && clients[1]["problem"].is_string(), "{clients}");
    assert!(report.json("system.json")["data_dir"]["free_bytes"].is_u64());

    let mut inside = place.command(&["report", "--data-dir", ".", "--from-slot", "41", "--json"]);
    inside.current_dir(place.path("data")).env("TMPDIR", place.path(""));
    let inside: Value = serde_json::from_slice(&inside.output().unwrap().stdout).unwrap();
    let files = unpacked(&fs::read(inside["file"].as_str().unwrap()).unwrap());
    assert_eq!(Report { files, said: inside.to_string() }.slots(), [200]);
    assert!(before == snapshot(&place.path("data")), "the data directory has changed");

    let again = place.run(&["report", "--data-dir", "data", "--out", file.to_str().unwrap()]);
    assert!(again.code == 2 && again.stderr.contains("will not be overwritten"), "{}", again.stderr);
    place.json(&["history", "export", "--data-dir", "data", "--out", "exported.json"]);
    let exported: Value = serde_json::from_slice(&fs::read(place.path("exported.json")).unwrap()).unwrap();
    assert_eq!(report.json("slashing-protection.json"), exported);
}

#[test]
fn a_running_node_tells_its_own_settings_and_a_hung_one_is_read_from_its_disk() {
    let (place, _) = worked(nowhere());
    let mut node =
        Node::with(&place, &["run", "--config", "capstan.toml", "--log-level", "info,beacon=info"]);
    node.until("answering");
    assert!(node.get("/v1/events?wait=60").contains("node.not_ready"));
    let report = Report::of(&place, &["--data-dir", "data"]);
    assert_eq!(report.json("contents.json")["missing"], Value::Array(Vec::new()), "{}", report.said);
    assert_eq!(report.setting("log.level")["source"], "--log-level");
    assert!(
        report.json("status.json")["ready"] == false && report.text("status.txt").contains("beacon node")
    );
    assert_eq!(report.slots(), [40, 200], "without a beacon node it does not know the slot");
    assert!(report.text("events.jsonl").contains("node.not_ready"));

    let told = Report::by(without_room(&place, "-"));
    assert_eq!(told.json("slashing-protection.json"), report.json("slashing-protection.json"));
    told.assert_lacks("shares.json", "copying failed");

    let pid = node.process.0.id();
    signal("-STOP", pid);
    let hung =
        place.command(&["report", "--config", "capstan.toml", "--timeout", "1", "--out", "-"]).output();
    signal("-CONT", pid);
    let hung = hung.unwrap();
    let hung = Report { files: unpacked(&hung.stdout), said: String::from_utf8(hung.stderr).unwrap() };
    hung.assert_lacks("status.json", "no response from the node");
    assert_eq!(hung.slots(), [40, 200]);
    assert!(hung.text("events.jsonl").contains("node.not_ready") && hung.said.contains("raise --timeout"));
    assert_eq!(hung.json("slashing-protection.json"), report.json("slashing-protection.json"));
    node.stop();
}

#[test]
fn what_is_damaged_or_broken_spoils_no_other_part() {
    let (place, share) = worked(nowhere());
    crate::history::damage(&place.path("data"), &share);
    let report = Report::of(&place, &CONFIG);
    report.assert_lacks("slashing-protection.json", "slashing protection database is damaged");
    assert_eq!(report.slots(), [40, 200]);

    fs::write(place.path("data/journal/conf"), "no settings of the engine").unwrap();
    let config = fs::read_to_string(place.path("capstan.toml")).unwrap();
    place.write("capstan.toml", &config.replace("[beacon]", "[beacon]\n= 1"), 0o600);
    let before = snapshot(&place.path("data"));
    let report = Report::of(&place, &CONFIG);
    report.assert_lacks("settings.json", "at line 7");
    report.assert_lacks("events.jsonl", "journal");
    assert!(
        report.slots() == [40] && report.said.contains("the newest duties are missing"),
        "{}",
        report.said
    );
    assert!(report.json("versions.json")["command"].is_string());
    assert!(before == snapshot(&place.path("data")), "the data directory has changed");
}

#[test]
fn where_no_file_can_be_written_the_rest_goes_to_standard_output() {
    let (place, _) = worked(nowhere());
    let names = || snapshot(&place.path("")).into_keys().collect::<Vec<_>>();
    let before = names();
    let refused = Ended::of(without_room(&place, "report.tar").output().unwrap());
    assert!(refused.code == 1 && refused.stderr.contains("- for standard output"), "{}", refused.stderr);
    assert_eq!(names(), before, "half a report or a copy is left");
    let report = Report::by(without_room(&place, "-"));
    report.assert_lacks("slashing-protection.json", "check disk, space and permissions");
    assert_eq!(report.setting("api.port")["value"], "26000");
}

#[test]
fn a_history_that_is_kept_elsewhere_too_is_named() {
    let (place, _) = worked(nowhere());
    assert!(!Report::of(&place, &CONFIG).said.contains("not here"));
    let mut command = place.command(&["report", "--config", "capstan.toml", "--out", "-"]);
    command.env("CAPSTAN__SIGNER__WEB3SIGNER_URL", nowhere());
    command.env("CAPSTAN__STANDBY__ETCD_URLS", nowhere()).env("CAPSTAN__STANDBY__NAME", "a");
    let report = Report::by(command);
    assert!(
        report.said.contains("web3signer's own is not here") && report.said.contains("standby group"),
        "{}",
        report.said
    );
    assert_eq!(report.json("versions.json")["clients"][2]["kind"], "signer");
    assert_eq!(report.json("slashing-protection.json")["data"].as_array().unwrap().len(), 1);
}

#[test]
fn a_report_does_not_tell_where_the_node_runs_or_who_runs_it() {
    let place = place(&nowhere().replace("127.0.0.1", "localhost"));
    fs::create_dir_all(place.path("mallory/Zoe Lee")).unwrap();
    place.write("mallory/names.txt", "1 = Rumpel\n", 0o600);
    place.write("mallory/Zoe Lee/tax-return.pdf", "", 0o600);
    place.write("hook.secret", &"QUJD".repeat(11), 0o600);
    let hook = "name = 'zoes-phone'\nsecret_file = 'hook.secret'\nallow_private = ['127.0.0.1']";
    place.write("hooks.toml", &format!("[[webhook]]\nurl = '{}'\n{hook}", nowhere()), 0o600);
    let config = fs::read_to_string(place.path("capstan.toml")).unwrap();
    let config = config
        .replace("\"data\"", "\"mallory/Zoe Lee\"")
        .replace("[p2p]", "[p2p]\nexternal_address = '203.0.113.77'")
        + "allowed_hosts = ['villa.example']\noperator_names_file = 'mallory/names.txt'\n\
           [proposals]\ngraffiti = 'Kilroy was here'\n[traces]\nservice_name = 'acme-staking'\n\
           [events]\nsubscribers_file = 'hooks.toml'\n";
    place.write("capstan.toml", &config, 0o600);
    let file = place.path("capstan.toml");
    let mut node = Node::with(&place, &["run", "--config", file.to_str().unwrap()]);
    node.until("answering");
    let running = Report::of(&place, &["--data-dir", "mallory/Zoe Lee"]);
    assert!(running.text("subscribers.json").contains("\"name-"), "{}", running.said);
    node.stop();
    let stopped = Report::of(&place, &CONFIG);
    assert_eq!(stopped.setting("p2p.external_address")["value"], "ip-1");
    assert_eq!(stopped.setting("api.allowed_hosts")["value"], "host-1");
    let directory = file.parent().unwrap().file_name().unwrap().to_str().unwrap();
    let details =
        ["mallory", "Zoe", "zoes", "tax-return", "203.0.113", "villa", "Rumpel", "Kilroy", "acme", directory];
    for (name, text) in running.files.iter().chain(&stopped.files) {
        assert_eq!(details.iter().find(|detail| text.contains(**detail)), None, "{name}: {text}");
    }
}
