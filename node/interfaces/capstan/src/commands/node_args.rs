//! Arguments that select a node's data directory.

use std::ffi::OsString;
use std::fs::File;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use anyhow::Context;
use clap::Args;
use clap::builder::{ArgPredicate, PathBufValueParser, TypedValueParser};
use common::text;
use daemon::config::{
    Flag, Key, Layer, Layers, Loaded, MAX_FILE, NodeConfig, load, load_for_data, load_partial, path_argument,
};
use daemon::control::Request;
use daemon::control::client::Control;
use daemon::describe::{Description, Setting};
use store::DatabaseFile;

/// Where the Debian package's unit reads its configuration.
pub(super) const PACKAGE_CONFIG: &str = "/etc/capstan/capstan.toml";
/// What `init` writes on a machine without the package.
const LOCAL_CONFIG: &str = "capstan.toml";
/// The data directory of the package and the image.
pub(super) const PACKAGE_DATA: &str = "/var/lib/capstan";

/// How the names of the variables begin that select a node, and do not merely adjust one.
const SELECTING_VARIABLES: [&str; 7] = [
    "CAPSTAN__DATA_DIR",
    "CAPSTAN__NETWORK__",
    "CAPSTAN__OPERATOR__KEY_FILE",
    "CAPSTAN__OBSERVER__",
    "CAPSTAN__API__PORT",
    "CAPSTAN__API__LISTEN",
    "CAPSTAN__API__TOKEN_FILE",
];

/// The file that `init` writes without `--config`.
pub(super) fn usual_config() -> &'static str {
    let has_package = Path::new(PACKAGE_CONFIG).parent().is_some_and(Path::is_dir);
    if has_package { PACKAGE_CONFIG } else { LOCAL_CONFIG }
}

/// The configuration of a command without `--config`: the file that `init` wrote, if it can be read.
///
/// A node that is set up by variables must not get another node's settings, so these turn it off, even if
/// empty. The caller does the same for its flags that select a node.
pub(crate) fn default_config() -> Option<&'static str> {
    let file = usual_config();
    let selects = |(name, value): (OsString, OsString)| {
        // The image sets this for the node of its file.
        let is_of_file = file == PACKAGE_CONFIG && name == "CAPSTAN__DATA_DIR" && value == PACKAGE_DATA;
        !is_of_file && SELECTING_VARIABLES.iter().any(|start| name.as_bytes().starts_with(start.as_bytes()))
    };
    let is_readable = Path::new(file).is_file() && File::open(file).is_ok();
    (is_readable && !is_ambiguous() && !std::env::vars_os().any(selects)).then_some(file)
}

/// Whether the current directory has the configuration of another node than the package's. A guess could
/// stop the wrong node, or send a transaction to the wrong network.
fn is_ambiguous() -> bool {
    let read = |file: &str| text::read(Path::new(file), MAX_FILE).ok();
    let is_second = usual_config() == PACKAGE_CONFIG && Path::new(LOCAL_CONFIG).is_file();
    is_second && Path::new(PACKAGE_CONFIG).is_file() && read(LOCAL_CONFIG) != read(PACKAGE_CONFIG)
}

/// Says that no node is selected, and which `flags` would select one.
pub(crate) fn no_node(flags: &str) -> String {
    let file = usual_config();
    match File::open(file) {
        Err(error) if error.kind() == std::io::ErrorKind::PermissionDenied => {
            format!("cannot read {file}: run this as the node's user, or pass {flags}")
        }
        Ok(_) if is_ambiguous() => format!("two configurations, {file} and ./{LOCAL_CONFIG}: pass {flags}"),
        Ok(_) | Err(_) => format!("no node specified: pass {flags}"),
    }
}

/// For `default_value_ifs` of `--config`: with one of these flags, a command has no default configuration.
pub(crate) fn none_with<const N: usize>(
    flags: [&'static str; N],
) -> [(&'static str, ArgPredicate, Option<&'static str>); N] {
    flags.map(|flag| (flag, ArgPredicate::IsPresent, None))
}

/// Value parser for a data directory that may not exist.
pub(super) fn data_dir_parser() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(path_argument)
}

/// Loads the configuration as `capstan run` would, from `file` and the environment. If that fails, retries
/// with the `--observe` flags of a running observer.
pub(super) fn load_config(file: Option<&Path>) -> anyhow::Result<Loaded> {
    load_config_by(load, file)
}

fn load_config_by(
    load: fn(&Layers) -> anyhow::Result<Loaded>,
    file: Option<&Path>,
) -> anyhow::Result<Loaded> {
    let with = |flags| load(&Layers::of_process(file.map(Path::to_owned), flags)).inspect(trust_ca_file);
    with(Vec::new()).or_else(|error| match file {
        Some(file) => observer_flags(file).map_or(Err(error), with),
        None => Err(error.context(no_node("--config"))),
    })
}

/// Loads enough settings to find a node and its API.
pub(crate) fn locate(file: &Path) -> anyhow::Result<NodeConfig> {
    Ok(load_partial(&Layers::of_process(Some(file.to_owned()), Vec::new())).inspect(trust_ca_file)?.config)
}

/// Resolves `--config-if-exists`. An inaccessible file or a dead link counts as present, so that loading
/// reports the problem.
pub(super) fn if_exists(file: &Path) -> Option<PathBuf> {
    let is_absent = file.symlink_metadata().is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound);
    (!is_absent).then(|| file.to_owned())
}

/// Makes the connections of this process trust the configuration's `ca_file`.
pub(super) fn trust_ca_file(loaded: &Loaded) {
    if let Some(path) = &loaded.config.ca_file {
        common::tls::set_ca_file(path);
    }
}

fn observer_flags(file: &Path) -> Option<Vec<Flag>> {
    let mut node = Control::find(&locate(file).ok()?.data_dir).ok()??;
    let Description { settings, .. } = node.ask(&Request::Describe { timeout_ms: 0 }).ok()?;
    let flag = |setting: &Setting| {
        let is_observer_flag = setting.source.layer == Layer::Flag && setting.key.starts_with("observer.");
        let key = Key::find(&setting.key).filter(|_| is_observer_flag)?.path;
        Some(Flag { key, values: setting.value.split(", ").map(str::to_owned).collect() })
    };
    Some(settings.iter().filter_map(flag).collect())
}

/// Selects a local node. Variables apply as for `capstan run`.
#[derive(Debug, Args)]
pub struct NodeArgs {
    /// Configuration file of the node [default: the file that `init` wrote]
    #[arg(long, value_name = "FILE", help_heading = "Node selection", hide_default_value = true)]
    #[arg(default_value = default_config(), default_value_ifs = none_with(["data_dir"]))]
    pub config: Option<PathBuf>,
    /// The node's data directory; overrides the configuration
    #[arg(long, value_name = "DIR", value_parser = data_dir_parser(), help_heading = "Node selection")]
    pub data_dir: Option<PathBuf>,
}

impl NodeArgs {
    /// Loads data directory and settings.
    pub(crate) fn load(&self) -> anyhow::Result<(PathBuf, Loaded)> {
        let loaded = load_config_by(load_for_data, self.config.as_deref())?;
        Ok((self.data_dir.as_ref().unwrap_or(&loaded.config.data_dir).clone(), loaded))
    }

    /// The data directory and configuration (`None` with only `--data-dir`, or for a stopped observer set up
    /// by flags).
    pub(crate) fn resolve(&self) -> anyhow::Result<(PathBuf, Option<Loaded>)> {
        let (dir, loaded) = match (&self.config, &self.data_dir) {
            (None, Some(dir)) => return Ok((dir.clone(), None)),
            (None, None) => load_for_data(&Layers::of_process(None, Vec::new()))
                .inspect(trust_ca_file)
                .map(|loaded| (loaded.config.data_dir.clone(), loaded))
                .with_context(|| no_node("--config or --data-dir"))?,
            (Some(file), _) => match self.load() {
                Ok(both) => both,
                Err(error) => {
                    let (operator, dir) = (locate(file)?.operator, self.data_dir()?);
                    let is_operator = operator.key_file.is_some()
                        || operator.public_key.is_some()
                        || dir.join("history.redb").exists();
                    let has_run = dir.join(DatabaseFile::Journal.name()).exists();
                    return if has_run && !is_operator { Ok((dir, None)) } else { Err(error) };
                }
            },
        };
        Ok((dir, Some(loaded)))
    }

    pub(crate) fn data_dir(&self) -> anyhow::Result<PathBuf> {
        let Some(file) = &self.config else { return Ok(self.resolve()?.0) };
        Ok(self.data_dir.clone().unwrap_or(locate(file)?.data_dir))
    }
}
