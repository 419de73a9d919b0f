//! `capstan completions` and `capstan manpages`: both are generated from the command tree.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::{Args, CommandFactory};
use clap_complete::Shell;
use clap_mangen::Man;
use schemars::JsonSchema;
use serde::Serialize;

use crate::cli::Cli;
use crate::output::Output;

/// `capstan completions`
#[derive(Debug, Args)]
#[command(after_long_help = "Example, for ~/.bashrc:\n  source <(capstan completions bash)")]
pub struct CompletionsArgs {
    /// The shell
    pub shell: Shell,
}

/// `capstan manpages`
#[derive(Debug, Args)]
#[command(after_long_help = "Example:\n  capstan manpages --out ~/.local/share/man/man1")]
pub struct ManpagesArgs {
    /// Directory for the pages; created if missing. Existing pages are replaced
    #[arg(long, value_name = "DIR")]
    pub out: PathBuf,
}

/// A shell's completions.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Script {
    script: String,
}

/// The manual pages that were written.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Pages {
    /// Their number.
    pages: usize,
}

/// Prints the script.
///
/// # Errors
/// Standard output cannot be written.
pub fn completions(args: &CompletionsArgs, out: Output) -> anyhow::Result<()> {
    // The generator panics when it cannot write, as to a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut Cli::command(), "capstan", &mut script);
    let script = String::from_utf8(script)?;
    out.verbatim(&Script { script: script.clone() }, &script)
}

/// Writes the pages.
///
/// # Errors
/// The directory cannot be written.
pub fn manpages(args: &ManpagesArgs, out: Output) -> anyhow::Result<()> {
    let mut root = Cli::command().disable_help_subcommand(true);
    root.build();
    let place = args.out.display();
    let pages = write_pages(&root, &args.out).with_context(|| format!("cannot write to {place} (--out)"))?;
    out.result(&Pages { pages }, format_args!("wrote {pages} manual pages to {place}"))
}

/// Writes the pages of a command and of all below it, and returns their number.
fn write_pages(command: &clap::Command, directory: &Path) -> anyhow::Result<usize> {
    let (page, mut text) = (Man::new(command.clone()), Vec::new());
    page.render(&mut text)?;
    // Without `.nf`, examples would be run together as one paragraph.
    let text = String::from_utf8(text)?.replace("\n.SH EXTRA\n", "\n.SH NOTES\n.nf\n");
    fs::create_dir_all(directory)?;
    fs::write(directory.join(page.get_filename()), text)?;
    let mut shown = command.get_subcommands().filter(|inner| !inner.is_hide_set());
    shown.try_fold(1, |pages, inner| Ok(pages + write_pages(inner, directory)?))
}
