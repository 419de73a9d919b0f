//! `capstan checkpoint`: the registry at a block, for nodes whose execution client has pruned old logs.

use std::path::PathBuf;

use api_client::checkpoints::Offer;
use clap::Subcommand;
use daemon::checkpoints::{show, write};
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::node_args::{default_config, load_config};
use crate::output::Output;

/// `capstan checkpoint ...`
#[derive(Debug, Subcommand)]
pub enum CheckpointCommand {
    /// Write a registry checkpoint of a node or observer, which may be running
    #[command(after_long_help = "\
The file contains only public contract data, so it can be published. All honest nodes write the
same digest for a block.

It also has a receipt proof of each registration and fee recipient, so that shares sign without
trust. Missing proofs are read from the execution clients and kept in the data directory: the first
time, that can take an hour. An interrupted run resumes.

Example:
  capstan checkpoint write --config capstan.toml --out hoodi.checkpoint")]
    Write {
        /// Configuration of the node [default: the file that `init` wrote]
        #[arg(long, value_name = "FILE", default_value = default_config(), hide_default_value = true)]
        config: Option<PathBuf>,
        /// The file to write; an existing file is not overwritten
        #[arg(long, value_name = "FILE")]
        out: PathBuf,
        /// One of the checkpoint blocks that nodes serve; the latest by default
        #[arg(long, value_name = "NUMBER")]
        block: Option<u64>,
    },
    /// Show the digest and block of a registry checkpoint, or of the checkpoints that a node serves
    #[command(after_long_help = "\
A file is verified against its digest and its proofs are counted; for a URL, the advertised values
are shown. A digest is only as trustworthy as its source.

Examples:
  capstan checkpoint show hoodi.checkpoint
  capstan checkpoint show https://node.example.org")]
    Show {
        /// A file, its URL, or a node's API
        #[arg(value_name = "FILE|URL")]
        source: String,
    },
}

/// The registry checkpoints of one source.
#[derive(Serialize, JsonSchema)]
pub(crate) struct Listed {
    /// Newest first.
    checkpoints: Vec<Offer>,
}

/// Runs the command.
///
/// # Errors
/// There is no such checkpoint, or it cannot be written.
pub async fn run(command: CheckpointCommand, out: Output) -> anyhow::Result<()> {
    match command {
        CheckpointCommand::Write { config, out: file, block } => {
            let written = write(&load_config(config.as_deref())?.config, block, &file, &out).await?;
            out.result(&written, format_args!("{written}\nwritten to  {}", file.display()))
        }
        CheckpointCommand::Show { source } => {
            let all = show(&source).await?;
            let text: Vec<_> = all.iter().map(ToString::to_string).collect();
            out.result(&Listed { checkpoints: all }, text.join("\n\n"))
        }
    }
}
