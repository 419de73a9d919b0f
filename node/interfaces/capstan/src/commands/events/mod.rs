//! `capstan events`: reads the event log, and manages its subscribers.

mod read;
mod subscribers;

use clap::Args;

use self::read::ReadArgs;
use self::subscribers::SubscribersCommand;
use crate::exit::usage;
use crate::output::Output;

/// `capstan events`
#[derive(Debug, Args)]
#[command(
    override_usage = "capstan events [OPTIONS]\n       capstan events <COMMAND>",
    after_long_help = "\
Prints one event per line, oldest first; with --json, as CloudEvents. Without --follow it also
reads the journal of a stopped node. The types are listed in EVENTS.md in the manual.

Examples:
  capstan events --type duty.missed
  capstan events --follow --after now --operator 17
  capstan events --follow --final --json --cursor-file events.cursor | ./react

Exit codes:
  0 done   1 no node responds, or the cursor is from another node   2 command line or configuration
  3 the data directory is locked by an unresponsive node"
)]
pub struct EventsArgs {
    #[command(subcommand)]
    command: Option<SubscribersCommand>,
    #[command(flatten)]
    read: ReadArgs,
}

/// Runs `capstan events`.
///
/// # Errors
/// The node cannot be asked, or refuses.
pub async fn run(args: &EventsArgs, out: Output) -> anyhow::Result<()> {
    match &args.command {
        // Clap's own check for this also refuses the global --json.
        Some(_) if args.read.is_given() => Err(usage(
            "options go after the command, as in `capstan events subscribers --config capstan.toml`",
        )),
        Some(command) => subscribers::run(command, out).await,
        None => read::run(&args.read, out).await,
    }
}
