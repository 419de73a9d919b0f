//! `capstan registry digest`

use std::path::PathBuf;

use api_client::ErrorCode;
use clap::Args;
use registry::Summary;
use schemars::JsonSchema;
use serde::Serialize;

use super::{Place, Shown};
use crate::exit::coded;
use crate::ledger::source::{PlaceArgs, Source};
use crate::output::Output;

/// `capstan registry digest`
#[derive(Debug, Args)]
#[command(after_long_help = "\
The digest covers operators, validators and owners, and depends on the contract alone: two nodes
that show different digests for the same block have read different contract histories.
`capstan registry verify` tells which node is wrong, and where.

Without --config and --data-dir the running node on this machine is asked for its newest block.
With a data directory, even of a running node, --block selects one of the last 256 blocks, so that
nodes at different heights can be compared.

Examples:
  capstan registry digest
  capstan registry digest --data-dir data --block 24001234 --json

Exit codes:
  0 shown   1 no node responds, or nothing is synced yet   2 command line or configuration
  3 the database is damaged")]
pub struct DigestArgs {
    /// The block, one of the last 256; the last synced block by default
    #[arg(long, value_name = "NUMBER", conflicts_with = "api_url")]
    pub block: Option<u64>,
    /// API URL of a running node [default: http://127.0.0.1:16000]
    #[arg(long, value_name = "URL", help_heading = "Node selection", conflicts_with_all = ["data_dir", "config"])]
    pub api_url: Option<String>,
    /// File with that node's API token
    #[arg(long, value_name = "FILE", help_heading = "Node selection")]
    pub token_file: Option<PathBuf>,
    /// Which node
    #[command(flatten)]
    pub place: Place,
}

/// The digest that a running node reports.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct NodeDigest {
    network: String,
    block: Option<u64>,
    digest: String,
}

pub(super) async fn run(args: &DigestArgs, out: Output) -> anyhow::Result<()> {
    if args.block.is_some() || args.place.data_dir()?.is_some() {
        let shown = Shown::of(Summary::of_data_folder(&args.place.required_data_dir()?, args.block)?);
        return out.result(&shown, &shown);
    }
    let place = PlaceArgs {
        api_url: args.api_url.clone(),
        token_file: args.token_file.clone(),
        ..PlaceArgs::default()
    };
    let source = Source::open(&place, out).await?;
    let status = source.status().await?;
    let Some(digest) = status.registry.digest else {
        anyhow::bail!(coded(
            ErrorCode::NotSynced,
            format!("{} has not finished syncing the registry yet", source.name())
        ));
    };
    let shown = NodeDigest { network: status.network, block: status.registry.block, digest };
    let text = format!(
        "digest      {}\nat block    {} of network {}",
        shown.digest,
        shown.block.unwrap_or_default(),
        shown.network
    );
    out.result(&shown, text)
}
