//! `capstan registry`: compares, exports and imports the node's copy of contract state.

pub(crate) mod digest;
pub(crate) mod restore;
pub(crate) mod snapshot;
pub(crate) mod verify;

use std::path::PathBuf;

use clap::{Args, Subcommand};
use common::words::plural;
use registry::{Snapshot, Summary};
use schemars::JsonSchema;
use serde::Serialize;

use crate::commands::node_args::{default_config, locate, none_with};
use crate::exit::usage;
use crate::output::Output;

/// `capstan registry ...`
#[derive(Debug, Subcommand)]
pub enum RegistryCommand {
    /// Show the digest of the registry state, which is the same on all correct nodes at a given block
    Digest(Box<digest::DigestArgs>),
    /// Resync from another execution client, and list differences from this node's registry
    Verify(Box<verify::VerifyArgs>),
    /// Write the registry's state to a file, with its block and digest
    Snapshot(snapshot::SnapshotArgs),
    /// Initialize a new node's registry from a snapshot
    Restore(restore::RestoreArgs),
}

/// Runs the command.
///
/// # Errors
/// There is no registry to read, an execution client cannot be read from, or the states differ.
pub async fn run(command: RegistryCommand, out: Output) -> anyhow::Result<()> {
    match command {
        RegistryCommand::Digest(args) => digest::run(&args, out).await,
        RegistryCommand::Verify(args) => verify::run(&args, out).await,
        RegistryCommand::Snapshot(args) => snapshot::run(&args, out),
        RegistryCommand::Restore(args) => restore::run(&args, out),
    }
}

/// Node selection.
#[derive(Debug, Clone, Default, Args)]
pub struct Place {
    /// Configuration of the node [default: the file that `init` wrote]
    #[arg(long, value_name = "FILE", help_heading = "Node selection", hide_default_value = true)]
    #[arg(default_value = default_config(), default_value_ifs = none_with(["api_url", "data_dir", "snapshot"]))]
    pub config: Option<PathBuf>,
    /// Data directory (`data_dir` in the configuration); the node may be running
    #[arg(long, value_name = "DIR", help_heading = "Node selection")]
    pub data_dir: Option<PathBuf>,
}

impl Place {
    /// The selected data directory, if any.
    fn data_dir(&self) -> anyhow::Result<Option<PathBuf>> {
        if self.data_dir.is_some() {
            return Ok(self.data_dir.clone());
        }
        let Some(file) = &self.config else { return Ok(None) };
        Ok(Some(locate(file)?.data_dir))
    }

    fn read(&self, block: Option<u64>) -> anyhow::Result<Snapshot> {
        Ok(Snapshot::of_data_folder(&self.required_data_dir()?, block)?)
    }

    fn required_data_dir(&self) -> anyhow::Result<PathBuf> {
        self.data_dir()?.ok_or_else(|| usage("no node specified: pass --config or --data-dir"))
    }
}

/// A registry's summary.
#[derive(Debug, Serialize, JsonSchema)]
pub(crate) struct Shown {
    network: String,
    chain_id: u64,
    contract: String,
    block: u64,
    block_hash: Option<String>,
    digest: String,
    operators: usize,
    validators: usize,
    owners: usize,
}

impl Shown {
    fn of(summary: Summary) -> Self {
        Self {
            network: summary.of.network,
            chain_id: summary.of.chain_id,
            contract: summary.of.contract.to_string(),
            block: summary.block,
            block_hash: summary.block_hash.map(|hash| hash.to_string()),
            digest: summary.digest.to_string(),
            operators: summary.operators,
            validators: summary.validators,
            owners: summary.owners,
        }
    }
}

impl std::fmt::Display for Shown {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { network, block, digest, operators, validators, owners, .. } = self;
        writeln!(f, "digest      {digest}")?;
        writeln!(f, "at block    {block} of network {network}")?;
        write!(
            f,
            "holds       {}, {} of {}",
            plural(*operators, "operator"),
            plural(*validators, "validator"),
            plural(*owners, "owner")
        )
    }
}
