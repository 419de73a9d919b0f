//! A command line that cannot be parsed, told to a person or to a program.

use std::ffi::OsString;

use clap::error::ErrorKind;

use crate::exit::usage;
use crate::output::Output;

/// Prints the mistake, or the help that was asked for, and exits. With `--json` a mistake is also an error on
/// standard output, like any other.
pub(super) fn exit(error: &clap::Error) -> ! {
    if error.use_stderr() && asks_for_json(std::env::args_os()) {
        let _usage = Output::new(true).failure(&usage(message(error)));
    }
    error.exit()
}

/// The parser stops at the first mistake, so it may never have reached the flag.
fn asks_for_json(args: impl Iterator<Item = OsString>) -> bool {
    let mut flags = args.skip(1).take_while(|arg| arg != "--");
    flags.any(|arg| arg == "--json" || arg.as_encoded_bytes().starts_with(b"--json="))
}

/// The first paragraph of clap's message, on one line. The others are tips and the usage.
fn message(error: &clap::Error) -> String {
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        return "a command is required: --help lists them".to_owned();
    }
    let text = error.render().to_string();
    let lines = text.trim_start_matches("error: ").lines().take_while(|line| !line.is_empty());
    lines.map(str::trim).collect::<Vec<_>>().join(" ")
}
