//! The configuration layers: `config` crate sources whose values record their origin.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use common::parse_errors;
use common::text;
use config::{ConfigError, FileFormat, Format, Map, Source, Value, ValueKind};

use super::NodeConfig;
use super::effective::{self, Row};
use super::go_node;
use super::installers::{self, Installed};
use super::keys::{KEYS, Key, Kind, PREFIX};
use super::problem::Problem;
use super::relations;
use super::source::Layer;
use super::spelling::{uncommented, unquoted};
use super::{doubts, mistakes, observer, paths};
use crate::errors::{self, usage};

/// Maximum configuration file size, in bytes.
pub const MAX_FILE: u64 = 1024 * 1024;
/// Replaces non-UTF-8 bytes in an environment variable. No real variable can contain it.
pub(super) const NOT_UTF8: &str = "\0";

/// A value given by a flag.
#[derive(Debug, Clone)]
pub struct Flag {
    /// The key it sets.
    pub key: &'static str,
    /// One value, or those of a list.
    pub values: Vec<String>,
}

/// The configuration sources, besides the defaults.
#[derive(Debug, Clone, Default)]
pub struct Layers {
    /// The file of `--config`.
    pub file: Option<PathBuf>,
    /// Environment variables; only those prefixed `CAPSTAN__` are read.
    pub environment: Vec<(String, String)>,
    /// The flags.
    pub flags: Vec<Flag>,
}

impl Layers {
    /// Combines the file and flags with this process's environment variables.
    #[must_use]
    pub fn of_process(file: Option<PathBuf>, flags: Vec<Flag>) -> Self {
        let marked = |value: OsString| value.to_string_lossy().replace(char::REPLACEMENT_CHARACTER, NOT_UTF8);
        let unicode = |(name, value): (OsString, OsString)| {
            Some((name.into_string().ok()?, value.into_string().unwrap_or_else(marked)))
        };
        Self { file, environment: std::env::vars_os().filter_map(unicode).collect(), flags }
    }

    /// Returns `true` if the environment gives `key` a value, and not only quotes or blanks.
    #[must_use]
    pub fn has_variable(&self, key: &str) -> bool {
        ValueLayer::environment(&self.environment).0.iter().any(|(path, _)| path == key)
    }

    /// Warnings for ignored environment variables that look like a setting that is otherwise unset, and for
    /// values that are probably mistakes.
    #[must_use]
    pub fn warnings(&self, loaded: &Loaded) -> Vec<String> {
        let unread = self.ignored_variables(|key| {
            loaded.rows.iter().all(|row| row.key != key || row.source.layer == Layer::Default)
        });
        let garbled = self.environment.iter().filter(|(name, text)| {
            name.starts_with(PREFIX)
                && text.contains(NOT_UTF8)
                && loaded.rows.iter().all(|row| row.source.name != *name)
        });
        let garbled = garbled.map(|(name, _)| {
            format!(
                "environment variable {name} is ignored: it is not UTF-8; save the file that sets it as UTF-8"
            )
        });
        let left_out = Installed::read(&self.environment).warnings(&loaded.rows);
        [unread, garbled.collect(), left_out, doubts::of(&loaded.config)].concat()
    }

    /// Warns of Go node variables, and of ours with single underscores or in lower case, if their key
    /// `is_unset`.
    fn ignored_variables(&self, is_unset: impl Fn(&str) -> bool) -> Vec<String> {
        let single = |name: &str| name.replace("__", "_").to_uppercase();
        let line = |(name, text): &(String, String)| {
            let key = match go_node::counterpart(name) {
                Some(key) => Key::find(key)?,
                None => KEYS.iter().find(|key| single(&key.variable()) == single(name))?,
            };
            // Kubernetes sets CAPSTAN_API_PORT to `tcp://...` for a service of that name.
            let is_meant = !name.starts_with(PREFIX) && !text.is_empty() && !text.starts_with("tcp://");
            (is_meant && is_unset(key.path) && !installers::carries(&self.environment, key)).then(|| {
                format!("environment variable {name} is ignored: for {}, set {}", key.path, key.variable())
            })
        };
        self.environment.iter().filter_map(line).collect()
    }
}

/// A configuration that passed every check.
#[derive(Debug, Clone)]
pub struct Loaded {
    /// The values.
    pub config: NodeConfig,
    /// The values as text, with their sources, secrets left out.
    pub rows: Vec<Row>,
}

/// Merges the layers and validates the result.
///
/// # Errors
/// Exit code 2, with every problem and where it is.
pub fn load(layers: &Layers) -> anyhow::Result<Loaded> {
    merge(layers, Purpose::Run)
}

/// Loads the settings for work on a node's data, such as a restore. That does not depend on whether a node
/// would start with the builders' entries, placeholders or renamed settings, which a backup may hold.
///
/// # Errors
/// As [`load`].
pub fn load_for_data(layers: &Layers) -> anyhow::Result<Loaded> {
    merge(layers, Purpose::Data)
}

/// Loads enough to find a node and its API. Clients, network and role may be missing: the node may have them
/// from its flags.
///
/// # Errors
/// Exit code 2, for values that are wrong by themselves.
pub fn load_partial(layers: &Layers) -> anyhow::Result<Loaded> {
    merge(layers, Purpose::Locate)
}

/// What settings are loaded for, which decides how much is checked.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Locate,
    Data,
    Run,
}

fn merge(layers: &Layers, purpose: Purpose) -> anyhow::Result<Loaded> {
    let is_partial = purpose == Purpose::Locate;
    let mut builder = config::Config::builder().add_source(ValueLayer::defaults());
    let installed = Installed::read(&layers.environment);
    if purpose == Purpose::Run && !installed.problems.is_empty() {
        let title = "the installer's settings cannot be used:".to_owned();
        return Err(errors::problems(std::iter::once(title).chain(installed.problems)));
    }
    for (origin, settings) in &installed.layers {
        builder = builder.add_source(ValueLayer::toml(origin, &settings.to_string())?);
    }
    if let Some(file) = &layers.file {
        builder = builder.add_source(ValueLayer::file(file)?);
    }
    let builder = builder
        .add_source(ValueLayer::environment(&layers.environment))
        .add_source(ValueLayer::flags(&layers.flags));
    let merged = builder.build().map_err(|error| read_error(&error))?;
    let base = layers.file.as_deref().and_then(Path::parent).unwrap_or_else(|| Path::new("")).to_owned();
    let refused = |problems: Vec<Problem>| refused(&problems, layers);
    let (mut rows, values) = effective::check(merged.cache, &base, purpose).map_err(refused)?;
    let placeholders = mistakes::placeholders(&values);
    let merged = config::Config::builder()
        .add_source(ValueLayer(values))
        .build()
        .map_err(|error| read_error(&error))?;
    let mut config: NodeConfig = merged.try_deserialize().map_err(|error| read_error(&error))?;
    let mut problems = if is_partial { Vec::new() } else { relations::conflicts(&config, &rows) };
    if purpose == Purpose::Run {
        problems.extend(relations::with_sources([placeholders, mistakes::of(&config)].concat(), &rows));
        problems.extend(relations::refused_builders(&config, &rows));
    }
    if !problems.is_empty() {
        return Err(refused(problems));
    }
    let is_default_key = |row: &&mut Row| row.key == "p2p.key_file" && row.source.layer == Layer::Default;
    if let Some(row) = rows.iter_mut().find(is_default_key)
        && config.observer.selection().is_observer()
    {
        config.p2p.key_file = observer::key_file(&config.data_dir, &config.p2p.key_file);
        row.value = config.p2p.key_file.display().to_string();
    }
    Ok(Loaded { config, rows })
}

fn read_error(error: &ConfigError) -> anyhow::Error {
    usage(format!("the configuration cannot be read: {error}"))
}

fn refused(problems: &[Problem], layers: &Layers) -> anyhow::Error {
    let unread = layers.ignored_variables(|key| problems.iter().any(|problem| problem.is_missing(key)));
    let lacks_role = problems.iter().any(|problem| problem.is_missing("operator.key_file"));
    let role = lacks_role
        .then(|| "for an observer, set owners, operators or clusters in [observer] instead".to_owned());
    let lines = problems.iter().map(ToString::to_string).chain(role).chain(unread);
    errors::problems(std::iter::once("the configuration cannot be used:".to_owned()).chain(lines))
}

/// A layer of parsed values.
#[derive(Debug, Clone)]
struct ValueLayer(Vec<(String, Value)>);

impl ValueLayer {
    fn defaults() -> Self {
        let value =
            |key: &Key| key.default.map(|text| (key.path.to_owned(), from_text(key, text, "default")));
        Self(KEYS.iter().filter_map(value).collect())
    }

    fn file(path: &Path) -> anyhow::Result<Self> {
        let shown = path.display().to_string();
        if path.is_dir() {
            return Err(usage(format!("{shown} is a directory: give the path of the configuration file")));
        }
        let hidden = |error| {
            usage(format!(
                "configuration file {shown}: {error}; check the path, and run this as the node's user"
            ))
        };
        if !path.try_exists().map_err(hidden)? {
            return Err(usage(format!("configuration file not found: {shown}")));
        }
        let text = text::read(path, MAX_FILE)
            .map_err(|error| usage(format!("configuration file {shown}: {error}")))?;
        if go_node::is_its_file(&text) {
            return Err(usage(format!(
                "{shown} is a Go node configuration: convert it with `capstan import ssv {shown}`"
            )));
        }
        // The `config` crate gives some errors no position, and quotes the line in others.
        if let Err(error) = text.parse::<toml::Table>() {
            let why = parse_errors::toml(&text, error.span(), error.message());
            return Err(usage(format!("configuration file {shown} cannot be read: {why}")));
        }
        Self::toml(&shown, &text)
    }

    /// `text` is known to be TOML.
    fn toml(origin: &str, text: &str) -> anyhow::Result<Self> {
        let values = FileFormat::Toml.parse(Some(&origin.to_owned()), text);
        let values =
            values.map_err(|_| usage(format!("{origin} cannot be read: it has a value out of range")))?;
        Ok(Self(values.into_iter().collect()))
    }

    /// Empty variables are ignored: compose files produce them for unset settings. A variable for an unknown
    /// key is kept, to be rejected with the other errors.
    fn environment(variables: &[(String, String)]) -> Self {
        let value = |(name, text): &(String, String)| {
            let path = name.strip_prefix(PREFIX)?.to_lowercase().replace("__", ".");
            let value = match Key::find(&path) {
                _ if installers::reads(name, text) => return None,
                Some(key) if key.free_text => from_text(key, text, name),
                Some(key) => match unquoted(if may_hold_hash(key) { text } else { uncommented(text) }) {
                    "" => return None,
                    // systemd drops the blank in `NAME= # comment`.
                    text if text.starts_with('#') && !may_hold_hash(key) => return None,
                    text => from_text(key, text, name),
                },
                None => Value::new(Some(name), ValueKind::String(text.clone())),
            };
            (!value.to_string().contains(NOT_UTF8)).then_some((path, value))
        };
        Self(variables.iter().filter_map(value).collect())
    }

    fn flags(flags: &[Flag]) -> Self {
        let value = |flag: &Flag| {
            let key = Key::find(flag.key)?;
            let origin = format!("--{}", key.flag.unwrap_or(key.path));
            let value = match flag.values.as_slice() {
                [one] if !key.kind.is_list() => {
                    // Quotes or blanks may be part of an existing directory's name, and it may hold the
                    // signing history.
                    let is_in_use = key.kind == Kind::Path && paths::with_home(one).exists();
                    let text = if is_in_use { one } else { unquoted(one) };
                    Value::new(Some(&origin), ValueKind::String(text.to_owned()))
                }
                many => list(&origin, many.iter().map(|one| unquoted(one))),
            };
            Some((flag.key.to_owned(), value))
        };
        Self(flags.iter().filter_map(value).collect())
    }
}

impl Source for ValueLayer {
    fn clone_into_box(&self) -> Box<dyn Source + Send + Sync> {
        Box::new(self.clone())
    }

    fn collect(&self) -> Result<Map<String, Value>, ConfigError> {
        Ok(self.0.iter().cloned().collect())
    }
}

/// Whether ` #` is part of the value. A path in use must not change: one with a comment is rejected only if
/// it does not exist.
fn may_hold_hash(key: &Key) -> bool {
    key.kind == Kind::Path || key.path == "standby.name"
}

fn from_text(key: &Key, text: &str, origin: &str) -> Value {
    if matches!(key.kind, Kind::Builders | Kind::OwnerRules)
        && let Some(value) = toml_list(text, origin)
    {
        return value;
    }
    if key.kind.is_list() {
        // Also accept the file's list syntax, with brackets.
        let inner = text.trim().strip_prefix('[').and_then(|text| text.strip_suffix(']')).unwrap_or(text);
        // URLs are split later, by the rule that refuses a comma within a password.
        let has_quotes = inner.split(',').any(|item| unquoted(item) != item.trim());
        if matches!(key.kind, Kind::Urls(_) | Kind::Builders) && !has_quotes {
            return list(origin, std::iter::once(unquoted(inner)));
        }
        if let (Kind::Urls(_), Ok(items)) = (key.kind, serde_json::from_str::<Vec<String>>(text)) {
            return list(origin, items.iter().map(String::as_str));
        }
        return list(origin, inner.split(',').map(unquoted).filter(|item| !item.is_empty()));
    }
    Value::new(Some(&origin.to_owned()), ValueKind::String(text.to_owned()))
}

/// Parses a list as TOML on one line. A list of tables may lack its brackets.
fn toml_list(text: &str, origin: &str) -> Option<Value> {
    let line = if text.starts_with('{') { format!("all = [{text}]") } else { format!("all = {text}") };
    FileFormat::Toml.parse(Some(&origin.to_owned()), &line).ok()?.remove("all")
}

fn list<'a>(origin: &str, items: impl Iterator<Item = &'a str>) -> Value {
    let origin = origin.to_owned();
    let items = items.map(|item| Value::new(Some(&origin), ValueKind::String(item.to_owned()))).collect();
    Value::new(Some(&origin), ValueKind::Array(items))
}
