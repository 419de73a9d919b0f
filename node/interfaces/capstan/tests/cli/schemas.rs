//! The published schemas of commands. After a change of a result:
//! `UPDATE_SCHEMAS=1 cargo test -p capstan --test cli schemas`.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{LazyLock, Mutex, PoisonError};

use capstan::cli::Cli;
use capstan::schemas::schemas;
use clap::CommandFactory;
use serde_json::{Value, json};

const UPDATE: &str = "UPDATE_SCHEMAS=1 cargo test -p capstan --test cli schemas";

fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

/// Ajv, once for all tests. It ends when this process closes its input.
static VALIDATOR: LazyLock<Mutex<Child>> = LazyLock::new(|| {
    let mut node = Command::new("node");
    node.arg(repository().join("scripts/clients.d/commands.mjs"));
    Mutex::new(node.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap())
});

/// Why one of these documents does not fit the schema on file, or nothing.
fn misfit(args: &[String], documents: &[Value]) -> String {
    let mut validator = VALIDATOR.lock().unwrap_or_else(PoisonError::into_inner);
    let question = format!("{}\n", json!({ "args": args, "documents": documents }));
    let mut answer = String::new();
    let asked = validator.stdin.as_mut().unwrap().write_all(question.as_bytes());
    BufReader::new(validator.stdout.as_mut().unwrap()).read_line(&mut answer).unwrap();
    assert!(asked.is_ok() && answer.ends_with('\n'), "the validator has ended: run scripts/setup");
    answer.trim().to_owned()
}

/// What a command has printed with `--json` is JSON, and fits its schema.
#[track_caller]
pub fn assert_fits(command: &Command, stdout: &str) {
    let args: Vec<_> = command.get_args().map(|arg| arg.to_string_lossy().into_owned()).collect();
    let has = |flag: &str| args.iter().any(|arg| arg == flag);
    if !has("--json") || has("--help") || has("--version") {
        return;
    }
    let documents = serde_json::Deserializer::from_str(stdout).into_iter().collect::<Result<Vec<_>, _>>();
    let documents = documents.unwrap_or_else(|error| panic!("{args:?} prints no JSON: {error}\n{stdout}"));
    let misfit = misfit(&args, &documents);
    assert!(misfit.is_empty(), "{args:?}: {misfit}\n{stdout}\nIf the result has changed: {UPDATE}");
}

#[test]
fn the_schemas_on_file_are_those_of_the_types() {
    let folder = repository().join("deploy/commands");
    let mut expected = BTreeSet::new();
    for (command, schema) in schemas() {
        let name = format!("{}.json", command.replace(' ', "-"));
        let text = format!("{schema:#}\n");
        if std::env::var_os("UPDATE_SCHEMAS").is_some() {
            fs::write(folder.join(&name), &text).unwrap();
        }
        assert!(
            fs::read_to_string(folder.join(&name)).is_ok_and(|old| old == text),
            "{name} is stale: {UPDATE}"
        );
        expected.insert(name);
    }
    let files = fs::read_dir(folder).unwrap().map(|file| file.unwrap().file_name().into_string().unwrap());
    assert_eq!(BTreeSet::from_iter(files), expected, "schemas without a command");
}

/// The words of each command that can be run.
fn runnable(command: &clap::Command, words: &str) -> Vec<String> {
    let own = (!command.is_subcommand_required_set()).then(|| words.trim().to_owned());
    let inner = command.get_subcommands();
    inner.flat_map(|inner| runnable(inner, &format!("{words} {}", inner.get_name()))).chain(own).collect()
}

#[test]
fn every_command_has_a_schema_but_the_servers_that_print_no_result() {
    let mut commands = BTreeSet::from_iter(runnable(&Cli::command(), ""));
    assert!(commands.remove("signer") && commands.remove("dkg operator"));
    commands.insert("error".to_owned());
    assert_eq!(commands, schemas().into_keys().map(str::to_owned).collect());
}

#[test]
fn the_validator_finds_a_missing_field_a_wrong_type_and_an_unknown_code() {
    let args = ["history", "export", "--out", "file", "--json"].map(String::from);
    assert_eq!(misfit(&args, &[json!({ "file": "file", "shares": 1, "later": true })]), "");
    assert!(misfit(&args, &[json!({ "file": "file" })]).contains("shares"));
    assert!(misfit(&args, &[json!({ "file": 1, "shares": 1 })]).contains("file"));
    let error = json!({ "code": "other", "retryable": false, "message": "", "causes": [], "exit_code": 1 });
    assert!(misfit(&args, &[json!({ "error": error })]).contains("code"));
}
