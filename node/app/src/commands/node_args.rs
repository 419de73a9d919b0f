//! How commands that work on a data folder are told which one.

use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use clap::builder::{PathBufValueParser, TypedValueParser};
use daemon::config::{Flag, Key, Layers, Loaded, NodeConfig, load, load_partial, path_argument};
use daemon::control::Request;
use daemon::control::client::Control;
use daemon::describe::{Description, Setting};
use store::DatabaseFile;

/// Reads the flag of a data directory that may be created.
pub(super) fn directory() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(path_argument)
}

/// The configuration as `capstan run` would have it without flags: the file, if one is named, and the variables. If that is not enough,
/// a running observer is asked whom it follows.
pub(super) fn load_config(file: Option<&Path>) -> anyhow::Result<Loaded> {
    let with = |flags| load(&Layers::of_process(file.map(Path::to_owned), flags)).inspect(trust);
    with(Vec::new()).or_else(|error| file.and_then(observer_flags).map_or(Err(error), with))
}

/// As much of it as says where the node and its API are.
pub(crate) fn locate(file: &Path) -> anyhow::Result<NodeConfig> {
    Ok(load_partial(&Layers::of_process(Some(file.to_owned()), Vec::new())).inspect(trust)?.config)
}

/// The file of `--config-if-exists`. One that is hidden or a dead link counts as there, so that loading it says what is wrong.
pub(super) fn if_exists(file: &Path) -> Option<PathBuf> {
    let is_absent = file.symlink_metadata().is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound);
    (!is_absent).then(|| file.to_owned())
}

/// Makes the connections of this process trust the configuration's `ca_file`.
pub(super) fn trust(loaded: &Loaded) {
    if let Some(path) = &loaded.config.ca_file {
        common::tls::set_ca_file(path);
    }
}

fn observer_flags(file: &Path) -> Option<Vec<Flag>> {
    let mut node = Control::find(&locate(file).ok()?.data_dir).ok()??;
    let Description { settings, .. } = node.ask(&Request::Describe { timeout_ms: 0 }).ok()?;
    let flag = |setting: &Setting| {
        let key = Key::find(&setting.key).filter(|_| setting.source.starts_with("--observe"))?.path;
        Some(Flag { key, values: setting.value.split(", ").map(str::to_owned).collect() })
    };
    Some(settings.iter().filter_map(flag).collect())
}

/// Which node of this machine. Variables count as for `capstan run`.
#[derive(Debug, Args)]
pub struct NodeArgs {
    /// Configuration file of the node
    #[arg(long, value_name = "FILE", help_heading = "Node selection")]
    pub config: Option<PathBuf>,
    /// The node's data directory; overrides the configuration
    #[arg(long, value_name = "DIR", value_parser = directory(), help_heading = "Node selection")]
    pub data_dir: Option<PathBuf>,
}

impl NodeArgs {
    /// The data folder and the configuration.
    pub(crate) fn load(&self) -> anyhow::Result<(PathBuf, Loaded)> {
        let loaded = load_config(self.config.as_deref())?;
        Ok((self.data_dir.as_ref().unwrap_or(&loaded.config.data_dir).clone(), loaded))
    }

    /// The data folder, and the configuration unless only the folder was named, or is that of a stopped observer with flags.
    pub(crate) fn resolve(&self) -> anyhow::Result<(PathBuf, Option<Loaded>)> {
        let (folder, loaded) = match (&self.config, &self.data_dir) {
            (None, Some(folder)) => return Ok((folder.clone(), None)),
            (None, None) => self.load().context("no node specified: pass --config or --data-dir")?,
            (Some(file), _) => match self.load() {
                Ok(both) => both,
                Err(error) => {
                    let (operator, folder) = (locate(file)?.operator, self.folder()?);
                    let is_operator = operator.key_file.is_some()
                        || operator.public_key.is_some()
                        || folder.join("history.redb").exists();
                    let has_run = folder.join(DatabaseFile::Journal.name()).exists();
                    return if has_run && !is_operator { Ok((folder, None)) } else { Err(error) };
                }
            },
        };
        Ok((folder, Some(loaded)))
    }

    pub(crate) fn folder(&self) -> anyhow::Result<PathBuf> {
        let Some(file) = &self.config else { return Ok(self.resolve()?.0) };
        Ok(self.data_dir.clone().unwrap_or(locate(file)?.data_dir))
    }
}
