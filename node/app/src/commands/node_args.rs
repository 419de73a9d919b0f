//! How commands that work on a data folder are told which one.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use daemon::config::{Layers, Loaded, load};

/// The configuration as `capstan run` would have it without flags: the file, if one is named, and the variables.
pub(super) fn load_config(file: Option<&Path>) -> anyhow::Result<Loaded> {
    load(&Layers::of_process(file.map(Path::to_owned), Vec::new()))
}

/// Which node of this machine. Variables count as for `capstan run`.
#[derive(Debug, Args)]
pub struct NodeArgs {
    /// Configuration file of the node
    #[arg(long, value_name = "FILE", help_heading = "Node selection")]
    pub config: Option<PathBuf>,
    /// The node's data directory; overrides the configuration
    #[arg(long, value_name = "DIR", help_heading = "Node selection")]
    pub data_dir: Option<PathBuf>,
}

impl NodeArgs {
    /// The data folder and the configuration.
    pub(crate) fn load(&self) -> anyhow::Result<(PathBuf, Loaded)> {
        let loaded = load_config(self.config.as_deref())?;
        Ok((self.data_dir.as_ref().unwrap_or(&loaded.config.data_dir).clone(), loaded))
    }

    /// The data folder, and the configuration unless only the folder was named.
    pub(crate) fn resolve(&self) -> anyhow::Result<(PathBuf, Option<Loaded>)> {
        let (folder, loaded) = match (&self.config, &self.data_dir) {
            (None, Some(folder)) => return Ok((folder.clone(), None)),
            (None, None) => self.load().context("no node specified: pass --config or --data-dir")?,
            (Some(_), _) => self.load()?,
        };
        Ok((folder, Some(loaded)))
    }

    pub(crate) fn folder(&self) -> anyhow::Result<PathBuf> {
        Ok(self.resolve()?.0)
    }
}
