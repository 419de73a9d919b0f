//! `capstan registry snapshot`

use std::path::PathBuf;

use clap::Args;
use common::files::write_new_secret;
use schemars::JsonSchema;
use serde::Serialize;

use super::{Place, Shown};
use crate::output::Output;

/// `capstan registry snapshot`
#[derive(Debug, Args)]
#[command(after_long_help = "\
The file contains only public contract state: no keys, shares or slashing protection data. The node
may be running. `capstan registry verify --snapshot FILE` compares the file with the chain.

Example:
  capstan registry snapshot --config capstan.toml --out hoodi.registry

Exit codes:
  0 written   1 nothing is synced yet, or no space   2 command line or configuration
  3 the database is damaged")]
pub struct SnapshotArgs {
    /// The file to write; an existing file is not overwritten
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
    /// Which node
    #[command(flatten)]
    pub place: Place,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Written<'a> {
    file: &'a PathBuf,
    #[serde(flatten)]
    state: Shown,
}

pub(super) fn run(args: &SnapshotArgs, out: Output) -> anyhow::Result<()> {
    let snapshot = args.place.read(None)?;
    let mut content = Vec::new();
    snapshot.write(&mut content)?;
    write_new_secret(&args.out, &content)?;
    let written = Written { file: &args.out, state: Shown::of(snapshot.summary()) };
    out.result(&written, format_args!("{}\nwritten to  {}", written.state, args.out.display()))
}
