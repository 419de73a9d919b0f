//! Commands as scripts run them. A list in `tests/released/calls` has one a line, in order: its words,
//! ` => `, and what it answers.

use std::collections::BTreeSet;
use std::fs;

use serde_json::Value;

use crate::support::{Ended, Place};

/// The variable that has the answers written to the lists.
const RECORD: &str = "CAPSTAN_RECORD_CALLS";

/// Adds each field as `.outer[].inner:TYPE`, and without the type, which a null does not tell.
fn add_fields(path: &str, value: &Value, all: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Null => "",
        Value::Bool(_) => ":boolean",
        Value::Number(_) => ":number",
        Value::String(_) => ":string",
        Value::Array(items) => {
            for item in items {
                add_fields(&format!("{path}[]"), item, all);
            }
            ":array"
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                add_fields(&format!("{path}.{name}"), field, all);
            }
            ":object"
        }
    };
    all.extend([path.to_owned(), format!("{path}{kind}")]);
}

/// The exit code, and the fields of JSON or the columns of CSV.
fn answer(words: &[&str], ended: &Ended) -> BTreeSet<String> {
    let mut all = BTreeSet::from([format!("exit={}", ended.code)]);
    if words.contains(&"--csv") {
        let columns = ended.stdout.lines().take(1).flat_map(|line| line.split(','));
        all.extend(columns.enumerate().map(|(at, name)| format!("column{at:02}={name}")));
    } else if words.contains(&"--json") {
        for document in serde_json::Deserializer::from_str(&ended.stdout).into_iter::<Value>() {
            add_fields("", &document.unwrap(), &mut all);
        }
    }
    all
}

/// Whether a longer word of `all` says that this field is there, and what it is.
fn is_implied(word: &str, all: &BTreeSet<String>) -> bool {
    let path = word.trim_end_matches(":object").trim_end_matches(":array");
    let mut rests = all.iter().filter(|other| *other != word).filter_map(|other| other.strip_prefix(path));
    rests.any(|rest| rest.starts_with(['.', '[', ':']))
}

/// Runs the commands of a list, with `variables` replaced. Each must answer all that is listed; with
/// [`RECORD`], what else it answers is added.
pub fn check(list: &str, place: &Place, variables: &[(&str, &str)]) {
    let file = format!("{}/tests/released/calls/{list}.txt", env!("CARGO_MANIFEST_DIR"));
    let is_recording = std::env::var_os(RECORD).is_some();
    let (mut recorded, mut broken) = (String::new(), Vec::new());
    for line in fs::read_to_string(&file).unwrap().lines() {
        let (call, listed) = line.split_once(" => ").unwrap_or((line, ""));
        assert!(is_recording || listed.contains("exit="), "`{call}` has no answer yet: set {RECORD}");
        let typed = variables.iter().fold(call.to_owned(), |text, (name, value)| text.replace(name, value));
        let words: Vec<_> = typed.split(' ').collect();
        let ended = place.run(&words);
        let found = answer(&words, &ended);
        let missing: Vec<_> = listed.split_whitespace().filter(|word| !found.contains(*word)).collect();
        if !missing.is_empty() {
            broken.push(format!(
                "`{call}` lacks {missing:?}: code {}\n{}{}",
                ended.code, ended.stdout, ended.stderr
            ));
        }
        let needed: Vec<_> =
            found.iter().map(String::as_str).filter(|word| !is_implied(word, &found)).collect();
        recorded += &format!("{call} => {}\n", needed.join(" "));
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
    if is_recording {
        fs::write(file, recorded).unwrap();
    }
}
