//! Other people's text stays text, at the terminal and in the log.

use std::io::{BufRead, BufReader};
use std::process::Stdio;

use serde_json::Value;

use crate::run::place;
use crate::support::{Ended, Place, nowhere};

/// Clears the screen twice, turns the text around, and begins lines of its own.
const HOSTILE: &str = "a\u{1b}[2J\u{9b}2J\u{202e}\rFORGED\nFORGED\n  FORGED\u{2028}z";

#[track_caller]
fn assert_stays_text(said: &str) {
    assert!(said.contains("FORGED"), "{said}");
    assert!(!said.contains(['\u{1b}', '\u{9b}', '\u{202e}', '\r', '\u{2028}']), "{said:?}");
    assert!(!said.lines().any(|line| line.trim_start().starts_with("FORGED")), "{said}");
}

fn said(ended: Ended) -> String {
    ended.stdout + &ended.stderr
}

#[test]
fn in_errors_results_and_notes() {
    let place = Place::new();
    assert_stays_text(&said(place.run(&["doctor", "--config", HOSTILE])));
    assert_stays_text(&said(place.run(&["network", "key", "new", "--out", HOSTILE])));
    let password = format!("{HOSTILE}.pass");
    place.write(&password, "readable by all", 0o644);
    assert_stays_text(
        &place.run(&["operator", "key", "new", "--out", "key", "--password-file", &password]).stderr,
    );
}

#[test]
fn in_a_list_of_problems_which_keeps_its_lines() {
    let place = Place::new();
    let key =
        HOSTILE.chars().map(|letter| format!("\\u{:04x}", u32::from(letter))).collect::<Vec<_>>().concat();
    place.write(HOSTILE, &format!("\"{key}\" = 1"), 0o600);
    let said = said(place.run(&["run", "--config", HOSTILE]));
    assert_stays_text(&said);
    assert!(said.contains("\n  beacon.urls is required"), "{said}");
}

#[test]
fn in_refusals_of_the_command_line() {
    let flag = format!("--{HOSTILE}");
    let lines: [&[&str]; 5] = [
        &[HOSTILE],
        &["status", &flag],
        &["duty", &flag],
        &["drain", "--timeout", HOSTILE],
        &["cluster", "list", "--owner", HOSTILE],
    ];
    for words in lines {
        // Without colours, clap removes some escape sequences by itself.
        let ended = Ended::of(Place::new().command(words).env("CLICOLOR_FORCE", "1").output().unwrap());
        assert_eq!(ended.code, 2);
        assert!(!ended.stderr.contains("\u{1b}[2J"), "{:?}", ended.stderr);
        assert_stays_text(&ended.stderr.replace('\u{1b}', ""));
    }
}

#[test]
fn in_json_which_loses_nothing() {
    let place = Place::new();
    for words in [["network", "key", "new", "--out", HOSTILE, "--json"]; 2] {
        // The second time, it is an error.
        let printed = place.run(&words).stdout;
        assert_stays_text(&printed);
        let value: Value = serde_json::from_str(&printed).unwrap();
        assert!(value.to_string().contains(Value::from(HOSTILE).to_string().trim_matches('"')), "{value}");
    }
}

#[test]
fn in_the_log() {
    for format in ["text", "json"] {
        let place = place(nowhere());
        place.write(HOSTILE, "no name", 0o600);
        let mut command = place.command(&["run", "--config", "capstan.toml", "--log-format", format]);
        command.env("CAPSTAN__API__OPERATOR_NAMES_FILE", HOSTILE).stderr(Stdio::piped());
        let mut node = command.spawn().unwrap();
        let mut lines = BufReader::new(node.stderr.take().unwrap()).lines().map(Result::unwrap);
        let line = lines.find(|line| line.contains("operator_names_file"));
        node.kill().unwrap();
        node.wait().unwrap();
        let line = line.unwrap();
        assert_stays_text(&line);
        assert_eq!(line.matches("FORGED").count(), 3, "{line}");
        if format == "json" {
            let entry: Value = serde_json::from_str(&line).unwrap();
            assert!(entry["problem"].as_str().unwrap().contains(HOSTILE), "{line}");
        }
    }
}
