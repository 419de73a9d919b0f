//! `capstan backup` and `capstan restore`. Why an outdated backup is safe: [`vault::HistoryBackup`].

mod archive;
pub mod restore;
pub mod save;
mod settings;

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use anyhow::Context;
use daemon::config::{Key, Kind, Loaded};
use daemon::events::subscribers;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

/// Names of the archive's members, besides database directories.
const HISTORY: &str = "history.json";
const CONFIG: &str = "capstan.toml";
const OPERATOR_KEY: &str = "operator.key";
const NETWORK_KEY: &str = "network.key";
const LEFT_OUT: &str = "left-out.json";
const REGISTRY: &str = store::DatabaseFile::Registry.name();
const JOURNAL: &str = store::DatabaseFile::Journal.name();

/// The most bytes of a file of settings.
const MAX_SETTINGS: u64 = 1024 * 1024;

/// What a restore must know of the things that a backup lacks.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct LeftOut {
    /// The public part of an unencrypted operator key.
    operator_public_key: Option<String>,
    /// The names of the variables that gave settings.
    variables: Vec<String>,
}

/// The configured files that a backup may hold, each with its name in the archive. Keys in the clear are only
/// in those of earlier releases.
fn saved_files(Loaded { config, .. }: &Loaded) -> impl Iterator<Item = (&'static str, &PathBuf)> {
    let files = [
        (OPERATOR_KEY, config.operator.key_file.as_ref()),
        (NETWORK_KEY, Some(&config.p2p.key_file)),
        ("network.toml", config.network.file.as_ref()),
        ("subscribers.toml", config.events.subscribers_file.as_ref()),
    ];
    // Skip a stopped systemd unit's credentials: they are inaccessible, and must not fail a backup or
    // restore.
    let is_at_hand = |path: &&PathBuf| !common::credentials::holds(path) || path.exists();
    files.into_iter().filter_map(move |(name, path)| Some((name, path.filter(is_at_hand)?)))
}

/// Files named by the configuration or subscribers but not saved: passwords, tokens and certificates.
fn unsaved_files(loaded: &Loaded) -> impl Iterator<Item = PathBuf> {
    let is_file = |key: &Key| key.kind == Kind::Path && key.path.ends_with("file");
    let settings = loaded.rows.iter().filter(move |row| Key::find(row.key).is_some_and(is_file));
    settings
        .map(|row| PathBuf::from(&row.value))
        .chain(loaded.config.events.subscribers_file.iter().flat_map(|path| subscribers::named_files(path)))
        .filter(|path| saved_files(loaded).all(|(_, saved)| saved != path))
}

/// Whether `path` exists. A failed lookup is an error, so that it never causes a file to be left out or
/// unchecked.
fn exists(path: &Path) -> anyhow::Result<bool> {
    path.try_exists()
        .with_context(|| format!("cannot read {}: check the path and its permissions", path.display()))
}

/// Creates a private temporary directory in `inside`.
fn create_work_dir(inside: &Path, prefix: &str) -> anyhow::Result<TempDir> {
    let made =
        tempfile::Builder::new().prefix(prefix).permissions(Permissions::from_mode(0o700)).tempdir_in(inside);
    made.with_context(|| {
        format!("cannot write to {}: check the directory and its permissions", inside.display())
    })
}
