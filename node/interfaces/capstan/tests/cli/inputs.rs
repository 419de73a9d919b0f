//! Files, addresses and machines as people have them.

use std::os::unix::fs::{PermissionsExt, chown};
use std::os::unix::process::CommandExt;

use serde_json::{Value, json};

use crate::history::signed;
use crate::node;
use crate::run::{check, finding, place, place_with};
use crate::support::{Ended, Place, nowhere};

/// Notepad and PowerShell put an invisible BOM in front of a text.
#[test]
fn a_key_made_with_a_password_file_from_windows_opens_with_the_password() {
    let place = Place::new();
    let password = "correct horse battery";
    let wide: Vec<u8> =
        "\u{feff}correct horse battery\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    place.write("typed.pass", password, 0o600);
    for (number, bytes) in [format!("\u{feff}{password}\r\n").into_bytes(), wide].into_iter().enumerate() {
        place.write("windows.pass", "", 0o600);
        std::fs::write(place.path("windows.pass"), bytes).unwrap();
        let key = format!("{number}.json");
        place.json(&["operator", "key", "new", "--out", &key, "--password-file", "windows.pass"]);
        let shown = place.json(&["operator", "key", "show", "--key", &key, "--password-file", "typed.pass"]);
        assert_eq!(shown["opened"], true);
    }
}

/// Shares for an owner that nobody is are worth nothing.
#[test]
fn an_owner_with_a_typo_is_refused_before_anything_is_asked() {
    let place = place(nowhere());
    let owner = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAeb";
    let split = ["validator", "split", "--network", "network.toml", "--execution-url", nowhere()];
    let rest = ["--owner", owner, "--operators", "1,2,3,4", "--keystore", "k.json", "--out", "shares.json"];
    let ended = place.run(&[&split[..], &rest, &["--password-file", "operator.pass"]].concat());
    assert_eq!(ended.code, 2);
    assert!(ended.stderr.contains("checksum"), "{}", ended.stderr);
}

#[test]
fn the_engine_port_and_each_others_ports_are_named_wherever_an_execution_client_is_wanted() {
    let locked = node::start_refusing(401);
    let beacon = node::start();
    for (address, expected) in [(&locked, "engine port"), (&beacon, "it may be a beacon node")] {
        let place = place_with(&beacon, address);
        let (code, report) = check(&place, &[]);
        let detail = finding(&report, "execution client")["detail"].as_str().unwrap();
        assert!(code == 1 && detail.contains(expected) && detail.contains("execution.urls"), "{detail}");
        let register = ["operator", "register", "--network", "network.toml", "--execution-url", address];
        let rest = ["--key", "operator.json", "--password-file", "operator.pass", "--fee", "0", "--calldata"];
        let ended = place.run(&[&register[..], &rest].concat());
        assert!(ended.code == 1 && ended.stderr.contains(expected), "{}", ended.stderr);
    }
    let execution = node::start_execution(5);
    let (_, report) = check(&place_with(&execution, &execution), &[]);
    let detail = finding(&report, "beacon node")["detail"].as_str().unwrap();
    assert!(detail.contains("it may be an execution client"), "{detail}");
}

/// Home networks and companies have authorities of their own, which the machine knows.
#[test]
fn certificates_of_the_machines_own_authorities_count() {
    let place = place(&node::start_secured());
    let mut command = place.command(&["run", "--config", "capstan.toml", "--check", "--json"]);
    let ended =
        Ended::of(command.env("SSL_CERT_FILE", test_support::certificate("authority.pem")).output().unwrap());
    let report: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert_eq!(finding(&report, "beacon node")["ok"], true, "{report:#}");
}

/// The container image has no certificate store. "UnknownIssuer" shows that there were authorities to check
/// against.
#[test]
fn the_public_authorities_are_known_without_a_certificate_store() {
    let url = node::start_secured();
    let place = place(&url);
    for execution in [url.clone(), url.replace("https", "wss")] {
        let mut command = place.command(&[
            "run",
            "--config",
            "capstan.toml",
            "--check",
            "--json",
            "--execution-url",
            &execution,
        ]);
        let ended =
            Ended::of(command.envs([("SSL_CERT_FILE", "/dev/null"), ("SSL_CERT_DIR", "")]).output().unwrap());
        let report: Value = serde_json::from_str(&ended.stdout).unwrap();
        for what in ["execution client", "beacon node"] {
            assert!(finding(&report, what)["detail"].to_string().contains("UnknownIssuer"), "{report:#}");
        }
    }
}

/// After a first start as root, or with a volume that a container made.
#[test]
fn the_check_sees_a_data_directory_that_belongs_to_another_user() {
    const NOBODY: u32 = 65534;
    let place = place(nowhere());
    std::fs::create_dir(place.path("data")).unwrap();
    let mode = |name: &str, mode| {
        std::fs::set_permissions(place.path(name), std::fs::Permissions::from_mode(mode)).unwrap();
    };
    mode("data", 0o555);
    let mut command = place.command(&["run", "--config", "capstan.toml", "--check", "--json"]);
    if std::fs::metadata(place.path("data")).is_ok_and(|data| std::os::unix::fs::MetadataExt::uid(&data) == 0)
    {
        // Root may write everywhere, so somebody else must look, and must reach the program.
        let program = place.path("program");
        std::fs::hard_link(env!("CARGO_BIN_EXE_capstan"), &program)
            .or_else(|_| std::fs::copy(env!("CARGO_BIN_EXE_capstan"), &program).map(drop))
            .unwrap();
        mode("", 0o755);
        for file in ["operator.json", "operator.pass"] {
            chown(place.path(file), Some(NOBODY), None).unwrap();
        }
        command = std::process::Command::new(program);
        command.args(["run", "--config", "capstan.toml", "--check", "--json"]).env_clear();
        command.current_dir(place.path("")).uid(NOBODY).gid(NOBODY);
    }
    let ended = Ended::of(command.env("CAPSTAN__P2P__KEY_FILE", "data/network.key").output().unwrap());
    let report: Value = serde_json::from_str(&ended.stdout).unwrap();
    assert!(finding(&report, "network key")["detail"].to_string().contains("p2p.key_file"), "{report:#}");
    let dir = finding(&report, "data folder");
    assert_eq!((ended.code, &dir["ok"]), (2, &json!(false)), "{report:#}");
    assert!(dir["detail"].as_str().unwrap().contains("chown"), "{dir}");
}

/// A staker brings the history of the client that had the whole key.
#[test]
fn the_history_of_a_whole_validator_comes_with_a_warning() {
    let place = Place::new();
    signed(&place.path("data"), 7, &[20]);
    place.json(&["history", "export", "--data-dir", "data", "--out", "own.json"]);
    let text = std::fs::read_to_string(place.path("own.json")).unwrap();
    let mut document: Value = serde_json::from_str(&text).unwrap();
    document["data"][0]["pubkey"] = json!(format!("0x{}", "09".repeat(48)));
    place.write("whole.json", &document.to_string(), 0o644);
    let ended = place.run(&["history", "import", "--data-dir", "data", "whole.json"]);
    assert_eq!(ended.code, 0, "{}", ended.stderr);
    assert!(ended.stdout.contains("watermarks of 0 shares"), "{}", ended.stdout);
    assert!(
        ended.stdout.contains("whole validators") && ended.stdout.contains("stop that client permanently")
    );
}

/// The node's settings take them like this, so the commands must too.
#[test]
fn commands_take_an_address_without_a_scheme_and_say_that_they_take_one() {
    let locked = node::start_refusing(401);
    let (place, bare) = (place(nowhere()), locked.trim_start_matches("http://"));
    for (address, told) in [(bare, "engine port"), (&format!("{locked};{locked}"), "give one")] {
        let ended = place.run(&["operators", "--network", "network.toml", "--execution-url", address]);
        assert!(ended.stderr.contains(told), "{}", ended.stderr);
    }
}

/// It would begin a second slashing protection database there.
#[test]
fn a_signer_takes_a_bare_port_and_makes_no_directory_of_a_variable() {
    let ended = Place::new().run(&["signer", "--listen", ":16100", "--data-dir", "home/$USER"]);
    assert!(ended.code == 2 && ended.stderr.contains("unexpanded variable"), "{}", ended.stderr);
}
