//! Refuses a missing input file before any client is asked, so that no other failure hides it.

use std::path::Path;

use anyhow::Context;
use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};
use common::{redact, text};

/// Files that a command writes. `config` is one for `init`; the other commands read it first anyway.
const OUTPUTS: [&str; 3] = ["out", "safe_batch", "config"];

/// Checks that the files named on the command line exist. It opens none: a pipe can be read only once.
pub(super) fn check(command: &Command, matches: &ArgMatches) -> anyhow::Result<()> {
    if let Some((name, matches)) = matches.subcommand() {
        return command.find_subcommand(name).map_or(Ok(()), |command| check(command, matches));
    }
    // The flags of these two are settings, which are checked with the others.
    let takes_settings = matches!(command.get_name(), "run" | "trial");
    if takes_settings || command.get_arguments().all(|arg| arg.get_id() != "execution_url") {
        return Ok(());
    }
    for arg in command.get_arguments() {
        for file in files(arg, matches) {
            file.metadata().map_err(text::unopened).with_context(|| cannot_read(arg, file))?;
        }
    }
    Ok(())
}

fn files<'a>(arg: &Arg, matches: &'a ArgMatches) -> Vec<&'a Path> {
    let id = arg.get_id().as_str();
    if OUTPUTS.contains(&id) || matches.value_source(id) != Some(ValueSource::CommandLine) {
        return Vec::new();
    }
    let values: Vec<_> = matches.get_raw(id).into_iter().flatten().map(Path::new).collect();
    let texts = values.iter().filter_map(|value| value.to_str());
    match arg.get_value_names().and_then(<[_]>::first).map(|name| name.as_str()) {
        Some("FILE" | "FILE|FOLDER") if arg.get_action().takes_values() => values,
        Some("ID=FILE") => texts.filter_map(|text| Some(Path::new(text.split_once('=')?.1))).collect(),
        // Of several sources, one is enough.
        Some("FILE|URL") if values.len() == 1 => {
            texts.filter(|text| !text.contains(':')).map(Path::new).collect()
        }
        Some(_) | None => Vec::new(),
    }
}

/// People give a key, a password or a token in the place of its file, so such a name is not printed.
fn cannot_read(arg: &Arg, file: &Path) -> String {
    let flag = arg.get_long().unwrap_or_default();
    let is_for_secret =
        ["key", "password-file", "token-file", "key-file"].iter().any(|end| flag.ends_with(end));
    match is_for_secret && file.extension().is_none() {
        true => format!("cannot read the file of --{flag}: give its path, not its content"),
        false => format!("cannot read {} (--{flag})", redact::plain(&file.to_string_lossy())),
    }
}
