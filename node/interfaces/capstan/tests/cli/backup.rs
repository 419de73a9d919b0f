//! `capstan backup` and `capstan restore` on stopped nodes, and `history import` on a new one.

use std::fs;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};

use crate::history::signed;
use crate::node;
use crate::run::place;
use crate::support::{Ended, Place, mode, nowhere};

fn share(place: &Place) -> Value {
    place.json(&["history", "show", "--data-dir", "data"])["shares"][0].clone()
}

#[test]
fn an_empty_machine_gets_everything_but_the_password_and_a_newer_history_is_kept() {
    let (old, new) = (place(nowhere()), Place::new());
    signed(&old.path("data"), 7, &[20]);
    let backup = ["backup", "--config", "capstan.toml", "--out", "saved.tar"];
    assert_eq!(old.json(&backup)["shares"], 1);
    assert_eq!(old.run(&backup).code, 2, "nothing is overwritten");
    let file = old.path("saved.tar");
    assert!(!String::from_utf8_lossy(&fs::read(&file).unwrap()).contains("correct horse"));

    let restore = ["restore", file.to_str().unwrap(), "--config", "capstan.toml"];
    assert!(new.json(&restore)["missing"].to_string().contains("operator.pass"));
    assert_eq!(fs::read(new.path("operator.json")).unwrap(), fs::read(old.path("operator.json")).unwrap());
    assert_eq!([mode(&file), mode(&new.path("operator.json"))], [0o600; 2]);
    new.json(&restore);
    let restored = share(&new);
    assert!(restored["target"] == 20 && restored["armed"] == false, "{restored}");

    signed(&old.path("data"), 7, &[21]);
    let refused = old.run(&restore);
    assert!(refused.code == 3 && refused.stderr.contains("backup is older"), "{}", refused.stderr);
    let kept = share(&old);
    assert!(kept["target"] == 21 && kept["armed"] == true, "{kept}");

    let refused = place(nowhere()).run(&restore);
    assert!(refused.code == 3 && refused.stderr.contains("a different operator"), "{}", refused.stderr);
}

/// Gives `dir` a registry with a share that was armed in the history as it is now.
pub fn bind_registry(dir: &std::path::Path) {
    let history = store::HistoryDb::open(dir).unwrap();
    let mut batch = store::Batch::new();
    let history_version = [&history.id().0[..], &history.generation().0.to_le_bytes()].concat();
    batch.put(store::RegistryTable::Binding, "history", history_version);
    batch.put(store::RegistryTable::Shares, [1; 48], []);
    store::RegistryDb::open(dir).unwrap().commit(batch).unwrap();
    store::JournalDb::open(dir).unwrap();
}

#[test]
fn a_history_that_is_not_the_registrys_is_neither_saved_nor_begun_anew() {
    let place = place(nowhere());
    let (data, history) = (place.path("data"), place.path("data/history.redb"));
    signed(&place.path("other"), 7, &[20, 21, 22]);
    signed(&data, 7, &[20]);
    fs::copy(&history, place.path("older.redb")).unwrap();
    signed(&data, 7, &[21]);
    bind_registry(&data);
    place.json(&["backup", "--data-dir", "data", "--out", "good.tar"]);
    place.json(&["history", "export", "--data-dir", "data", "--out", "history.json"]);
    let refuses = |args: &[&str], cause: &str| {
        let ended = place.run(args);
        let said = ended.stdout + &ended.stderr;
        assert!(
            ended.code == 3 && said.contains(cause) && said.contains("capstan restore"),
            "{args:?}: {said}"
        );
    };
    let backup = ["backup", "--data-dir", "data", "--out", "bad.tar"];
    for (copy, cause) in
        [("older.redb", "is an outdated copy"), ("other/history.redb", "is not the database in which")]
    {
        fs::remove_file(data.join("history.lock")).unwrap();
        fs::copy(place.path(copy), &history).unwrap();
        refuses(&backup, cause);
    }
    fs::remove_file(&history).unwrap();
    fs::remove_file(data.join("history.lock")).unwrap();
    refuses(
        &["history", "import", "history.json", "--data-dir", "data"],
        "slashing protection database is missing",
    );
    refuses(&["run", "--config", "capstan.toml"], "slashing protection database is missing");
    refuses(&backup, "is missing");
    assert!(!history.exists() && !place.path("bad.tar").exists());

    place.json(&["restore", "good.tar", "--data-dir", "data"]);
    place.json(&["backup", "--data-dir", "data", "--out", "restored.tar"]);
}

#[test]
fn a_damaged_backup_and_one_of_another_chain_are_refused() {
    let place = Place::new();
    signed(&place.path("data"), 7, &[20]);
    signed(&place.path("other"), 8, &[]);
    place.json(&["backup", "--data-dir", "data", "--out", "saved.tar"]);
    assert_eq!(place.run(&["restore", "saved.tar", "--data-dir", "other"]).code, 3);
    let whole = fs::read(place.path("saved.tar")).unwrap();
    let mut changed = whole.clone();
    changed[560] ^= 1;
    for bytes in [&changed[..], &whole[..1024], &whole[..700], b"no archive", b""] {
        fs::write(place.path("bad.tar"), bytes).unwrap();
        let refused = place.run(&["restore", "bad.tar", "--data-dir", "new"]);
        assert!(refused.code == 2 && !place.path("new").exists(), "{}", refused.stderr);
    }
}

#[test]
fn a_backup_that_was_unpacked_and_packed_again_is_restored() {
    let place = Place::new();
    signed(&place.path("old"), 7, &[20]);
    bind_registry(&place.path("old"));
    place.write("old/registry/.DS_Store", "litter that the manifest lists", 0o600);
    place.json(&["backup", "--data-dir", "old", "--out", "saved.tar"]);
    place.json(&["restore", "saved.tar", "--data-dir", "untouched"]);
    let tar = |words: &str| {
        let mut tar = std::process::Command::new("tar");
        assert!(
            tar.args(words.split(' ')).current_dir(place.path("")).status().unwrap().success(),
            "{words}"
        );
    };
    let long = "a".repeat(120);
    fs::create_dir(place.path(&long)).unwrap();
    tar(&format!("-xf saved.tar -C {long}"));
    place.write(&format!("{long}/.DS_Store"), "litter", 0o600);
    place.write(&format!("{long}/registry/._db"), "litter", 0o600);
    for words in [format!("-C {long} ."), format!("--format=gnu {long}"), format!("--format=pax ./{long}")] {
        tar(&format!("-cf again.tar {words}"));
        place.json(&["restore", "again.tar", "--data-dir", "data"]);
        assert!(share(&place)["target"] == 20 && place.path("data/registry").is_dir(), "{words}");
        fs::remove_dir_all(place.path("data")).unwrap();
    }

    tar(&format!("-czf packed.tgz {long}"));
    place.write(&format!("{long}/registry/more"), "", 0o600);
    tar(&format!("-cf more.tar {long}"));
    place.write(&format!("{long}/history.json"), "{}", 0o600);
    tar(&format!("-cf changed.tar {long}"));
    for (file, told) in [
        ("packed.tgz", "decompress it"),
        (&long, "tar -cf"),
        ("more.tar", "registry/more"),
        ("changed.tar", "history.json"),
    ] {
        let refused = place.run(&["restore", file, "--data-dir", "data"]);
        assert!(refused.code == 2 && refused.stderr.contains(told), "{}", refused.stderr);
    }
    assert!(!place.path("data").exists());
}

#[test]
fn older_duty_records_take_a_fraction_of_their_size_and_all_come_back() {
    let place = Place::new();
    signed(&place.path("old"), 7, &[20]);
    let log = journal::DutyLog::open(&place.path("old")).unwrap();
    let slots = || (0..64).chain([200]).map(types::Slot);
    let duties = |slot| (0..20).map(|validator| crate::duty::record(slot, validator)).collect::<Vec<_>>();
    log.write(&slots().flat_map(duties).collect::<Vec<_>>()).unwrap();
    while log.tidy(types::Slot(200)).unwrap() {}
    place.write("old/journal/duties/draft", "what a write left", 0o600);
    place.json(&["backup", "--data-dir", "old", "--out", "saved.tar"]);

    let mut tar = tar::Archive::new(fs::File::open(place.path("saved.tar")).unwrap());
    let members = tar.entries().unwrap().map(Result::unwrap);
    let older = members.filter(|member| member.path().unwrap().starts_with("journal/duties"));
    let saved: u64 = older.map(|member| member.size()).sum();
    let files = fs::read_dir(place.path("old/journal/duties")).unwrap();
    let whole: u64 = files.map(|file| file.unwrap().metadata().unwrap().len()).sum();
    assert!(saved > 0 && saved < whole / 5, "{saved} of {whole} bytes");

    place.json(&["restore", "saved.tar", "--data-dir", "new"]);
    let restored = journal::DutyLog::open_existing(&place.path("new")).unwrap();
    assert!(slots().all(|slot| restored.of_slot(slot).unwrap() == duties(slot)));
}

#[test]
fn a_history_is_imported_before_the_first_start() {
    let place = place(&node::start());
    signed(&place.path("old"), 7, &[20]);
    place.json(&["history", "export", "--data-dir", "old", "--out", "history.json"]);
    let import = |words: &str| {
        let words = format!("history import history.json {words}");
        place.run(&words.split(' ').collect::<Vec<_>>())
    };
    fs::create_dir(place.path("empty")).unwrap();
    for mistyped in [
        "--data-dir dtaa",
        "--data-dir empty",
        "--config capstan.toml --data-dir dtaa",
        "--config capstan.toml --data-dir empty",
    ] {
        let refused = import(mistyped);
        assert!(refused.code == 2 && refused.stderr.contains("--new"), "{mistyped}: {}", refused.stderr);
    }
    assert!(!place.path("dtaa").exists() && !place.path("empty/history.redb").exists());
    for dir in ["", " --data-dir data"] {
        let checked = import(&format!("--config capstan.toml{dir}"));
        assert_eq!(checked.code, 3, "the beacon node is on another chain: {}", checked.stderr);
        fs::remove_dir_all(place.path("data")).unwrap();
    }
    place.json(&["history", "import", "history.json", "--data-dir", "data", "--new"]);
    assert_eq!(share(&place)["target"], 20);
}

#[test]
fn a_newer_backup_is_merged_with_rows_that_it_lacks() {
    let place = Place::new();
    let own = signed(&place.path("data"), 7, &[20]).to_string();
    signed(&place.path("newer"), 7, &[30]);
    place.json(&["history", "export", "--data-dir", "data", "--out", "other.json"]);
    let other = fs::read_to_string(place.path("other.json")).unwrap().replace(&own[2..], &"f".repeat(96));
    place.write("other.json", &other, 0o600);
    place.json(&["history", "import", "other.json", "--data-dir", "data"]);
    place.json(&["backup", "--data-dir", "newer", "--out", "saved.tar"]);
    place.json(&["restore", "saved.tar", "--data-dir", "data"]);
    assert_eq!(share(&place)["target"], 30);
}

#[test]
fn an_import_says_if_no_node_has_run_in_the_directory() {
    let place = Place::new();
    signed(&place.path("data"), 7, &[20]);
    place.json(&["history", "export", "--data-dir", "data", "--out", "history.json"]);
    let import = |dir| place.run(&["history", "import", "history.json", "--new", "--data-dir", dir]).stdout;
    let said = import("dtaa");
    assert!(said.contains(&format!("created the new directory {}", place.path("dtaa").display())), "{said}");
    assert!(import("dtaa").contains("no node has ever signed"));
    assert!(!import("data").contains("WARNING"));
}

#[test]
fn a_refused_restore_leaves_no_configuration() {
    let (old, new) = (place(nowhere()), Place::new());
    signed(&old.path("data"), 7, &[20]);
    signed(&new.path("data"), 7, &[21]);
    old.json(&["backup", "--config", "capstan.toml", "--out", new.path("saved.tar").to_str().unwrap()]);
    assert_eq!(new.run(&["restore", "saved.tar", "--config", "capstan.toml"]).code, 3);
    assert!(!new.path("capstan.toml").exists());
}

#[test]
fn every_file_that_a_backup_leaves_out_is_named() {
    let (old, new) = (place(nowhere()), Place::new());
    signed(&old.path("data"), 7, &[20]);
    let more = format!(
        "[events]\nsubscribers_file = 'hooks.toml'\n[standby]\nname = 'a'\netcd_urls = ['{}']\n\
         ca_file = 'ca.pem'\ncert_file = 'own.pem'\nkey_file = 'own.key'",
        nowhere().replace("http", "https")
    );
    old.write("capstan.toml", &(fs::read_to_string(old.path("capstan.toml")).unwrap() + &more), 0o600);
    old.write("hooks.toml", "[[webhook]]\nsecret_file = 'hook.secret'", 0o600);
    old.json(&["network", "key", "new", "--out", "network.key"]);
    let saved =
        old.json(&["backup", "--config", "capstan.toml", "--out", new.path("saved.tar").to_str().unwrap()]);
    let needed = ["operator.pass", "ca.pem", "own.pem", "own.key", "hook.secret"];
    assert_eq!(saved["left_out"], json!([&needed[..], &["network.key"]].concat()));
    let restored = new.json(&["restore", "saved.tar", "--config", "capstan.toml"]);
    assert_eq!(restored["missing"], json!(needed));
    assert_eq!(restored["new_network_key"], "network.key");
}

/// Writes an unencrypted operator key as the Go node has it, and returns that text and the public key.
pub fn plain_key(place: &Place, name: &str) -> (String, String) {
    let key = crypto::rsa::OperatorPrivateKey::generate().unwrap();
    let text = BASE64_STANDARD.encode(key.to_pem().as_bytes());
    place.write(name, &text, 0o600);
    (text, key.public_key().to_base64())
}

#[test]
fn a_backup_holds_no_secret_and_its_restore_says_what_to_put_back() {
    let old = place(nowhere());
    let new = Place::new();
    signed(&old.path("data"), 7, &[20]);
    let (key, _) = plain_key(&old, "operator.json");
    let network_key = "5e".repeat(32);
    old.write("network.key", &network_key, 0o600);
    let auth_data = hex::encode("hunter2");
    let more = format!(
        "# was https://old.example/hunter2\n[events]\nsubscribers_file = 'hooks.toml'\n\
         [traces]\nurls = ['{0}/?key=hunter2']\n[checkpoint]\nsources = ['{0}/hunter2/a', '{0}/hunter2/b']\n\
         digest = '0x{1}'\n[proposals]\nbuilders = ['{0}/hunter2', {{ url = '{0}', auth_data = '0x{auth_data}' }}]\n",
        nowhere(),
        "11".repeat(32),
    );
    let config =
        fs::read_to_string(old.path("capstan.toml")).unwrap().replace(":secret@", ":hunter2@") + &more;
    old.write("capstan.toml", &config, 0o600);
    old.write("hooks.toml", "[[webhook]]\nurl = 'https://hooks.example/hunter2' # hunter2", 0o600);
    let file = new.path("saved.tar");
    let mut backup = old.command(&["backup", "--config", "capstan.toml", "--out", file.to_str().unwrap()]);
    backup.env("CAPSTAN__EXECUTION__HISTORY_URLS", format!("{}/hunter2", nowhere()));
    let saved = Ended::of(backup.output().unwrap());
    assert_eq!(saved.code, 0, "{}", saved.stderr);
    let everything = format!("{}{}", String::from_utf8_lossy(&fs::read(&file).unwrap()), saved.stdout);
    for secret in [&key[100..160], &network_key, &auth_data, "hunter2", "correct horse"] {
        assert!(!everything.contains(secret), "{secret}");
    }
    for what in
        ["operator.json", "network.key", "hooks.toml, line 2", "the comments in", "the variable CAPSTAN__EX"]
    {
        assert!(saved.stdout.contains(&format!("not included: {what}")), "{what}: {}", saved.stdout);
    }

    let restore = ["restore", file.to_str().unwrap(), "--config", "capstan.toml"];
    let said = new.run(&restore).stdout;
    let login =
        format!("PUT BACK  capstan.toml, line 5: execution.urls: the login and path of {}", nowhere());
    for line in [login.as_str(), "MISSING   operator.json", "CAPSTAN__EXECUTION__HISTORY_URLS", "network.key"]
    {
        assert!(said.contains(line), "{line}: {said}");
    }
    assert_eq!(new.json(&restore)["put_back"].as_array().unwrap().len(), 7);
    let check = ["run", "--config", "capstan.toml", "--check"];
    assert!(
        new.run(&check).stderr.contains("max_execution_payment_gwei"),
        "the restore has kept the entries"
    );
    let restored = fs::read_to_string(new.path("capstan.toml")).unwrap();
    new.write("capstan.toml", restored.split("[proposals]").next().unwrap(), 0o600);
    let checked = new.run(&check);
    assert_eq!(checked.code, 2);
    assert!(checked.stderr.contains("execution.urls (capstan.toml) [0] has PUT-BACK"), "{}", checked.stderr);
    assert_eq!(old.json(&restore)["put_back"], json!([]), "existing files are kept");
    let refused = place(nowhere()).run(&restore);
    assert!(refused.code == 3 && refused.stderr.contains("a different operator"), "{}", refused.stderr);
}

#[test]
fn a_backup_with_the_former_name_of_a_setting_is_restored_and_the_start_says_what_to_write() {
    let old = place(nowhere());
    let new = Place::new();
    signed(&old.path("data"), 7, &[20]);
    let config = fs::read_to_string(old.path("capstan.toml")).unwrap();
    old.write("capstan.toml", &format!("{config}\n[safety]\nslashing_brake = true"), 0o600);
    old.json(&["backup", "--config", "capstan.toml", "--out", "saved.tar"]);
    new.json(&["restore", old.path("saved.tar").to_str().unwrap(), "--config", "capstan.toml"]);
    assert_eq!(share(&new)["target"], 20);
    let refused = new.run(&["run", "--config", "capstan.toml", "--check"]);
    let line = r#"write `slashing_brake_release = "manual"` in [safety] instead"#;
    assert!(refused.code == 2 && refused.stderr.contains(line), "{}", refused.stderr);
}

#[test]
fn a_key_that_cannot_be_looked_up_is_not_left_out_of_a_backup() {
    let place = place(nowhere());
    signed(&place.path("data"), 7, &[20]);
    // A link to itself fails the lookup for root too.
    std::os::unix::fs::symlink("network.key", place.path("network.key")).unwrap();
    let refused = place.run(&["backup", "--config", "capstan.toml", "--out", "saved.tar"]);
    assert!(refused.code == 1 && refused.stderr.contains("network.key"), "{}", refused.stderr);
    assert!(!place.path("saved.tar").exists());
}

#[test]
fn a_restore_removes_what_a_killed_one_left_but_not_what_a_running_one_uses() {
    let place = Place::new();
    signed(&place.path("old"), 7, &[20]);
    place.json(&["backup", "--data-dir", "old", "--out", "saved.tar"]);
    let left = place.path("data/.capstan-restore-Ab3dEf");
    fs::create_dir_all(left.join("journal")).unwrap();
    let foreign = [".capstan-old", ".capstan-backup-Ab3dEf"].map(|name| place.path("data").join(name));
    for dir in &foreign {
        fs::create_dir(dir).unwrap();
    }
    let restore = ["restore", "saved.tar", "--data-dir", "data"];

    let running = fs::File::open(place.path("data")).unwrap();
    running.lock().unwrap();
    let refused = place.run(&restore);
    assert!(refused.code == 3 && left.exists(), "{}", refused.stderr);
    running.unlock().unwrap();
    place.json(&restore);
    assert!(!left.exists());
    assert!(foreign.iter().all(|dir| dir.exists()));
}
