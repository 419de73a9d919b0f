//! `capstan registry restore`

use std::path::PathBuf;

use clap::Args;
use common::files::create_folder;
use daemon::setup::{key_text, operator_public_key, rules};
use registry::SnapshotError;
use schemars::JsonSchema;
use serde::Serialize;

use super::Shown;
use super::verify::read_file;
use crate::commands::node_args::{default_config, load_config};
use crate::exit::usage;
use crate::output::Output;

/// `capstan registry restore`
#[derive(Debug, Args)]
#[command(after_long_help = "\
The node then knows the other operators at once and follows the contract from the snapshot's block.
Nothing is signed based on the snapshot: the node syncs the contract's logs in the background,
which takes as long as a first start without a snapshot, and only then starts its duties. A second
pass verifies that no logs are missing. The log and `capstan status` show whether the snapshot was
correct.

Compare the digest that is shown with that of a node you trust, or pass the trusted digest with
--digest.

Example:
  capstan registry restore hoodi.registry --config capstan.toml

Exit codes:
  0 done   1 no space or permission   2 command line, configuration, or an invalid snapshot
  3 the snapshot belongs to another network, or the node already has a registry")]
pub struct RestoreArgs {
    /// The snapshot
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Configuration of the node, which must not be running [default: the file that `init` wrote]
    #[arg(long, value_name = "FILE", default_value = default_config(), hide_default_value = true)]
    pub config: Option<PathBuf>,
    /// Refuse the snapshot unless it has this digest
    #[arg(long, value_name = "0xDIGEST")]
    pub digest: Option<types::Root>,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Restored {
    data_dir: PathBuf,
    #[serde(flatten)]
    state: Shown,
}

pub(super) fn run(args: &RestoreArgs, out: Output) -> anyhow::Result<()> {
    let config = load_config(args.config.as_deref())?.config;
    let rules = rules(&config)?;
    let snapshot = read_file(&args.file)?;
    let digest = snapshot.digest();
    if let Some(wanted) = args.digest.filter(|wanted| *wanted != digest) {
        return Err(usage(format!(
            "digest mismatch: {} has digest {digest}, expected {wanted}",
            args.file.display()
        )));
    }
    let key = key_text(operator_public_key(&config, out)?.as_ref());
    create_folder(&config.data_dir)?;
    snapshot.restore(&config.data_dir, &rules, &key).map_err(|error| {
        let SnapshotError::Io(cause) = error else { return anyhow::Error::new(error) };
        let shown = config.data_dir.display();
        anyhow::Error::new(cause)
            .context(format!("cannot write to {shown}: check the directory and its permissions"))
    })?;
    let restored = Restored { data_dir: config.data_dir, state: Shown::of(snapshot.summary()) };
    let text = format!(
        "{}\nrestored to {}: duties start once the node has synced the contract's logs itself",
        restored.state,
        restored.data_dir.display()
    );
    out.result(&restored, text)
}
