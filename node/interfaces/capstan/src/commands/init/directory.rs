//! The files that `init` writes. All are planned first, and the configuration is written last: where it
//! exists, the rest is complete.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf, absolute};

use anyhow::{Context, Result};
use common::{files, networks};
use crypto::rsa::OperatorPrivateKey;
use daemon::config::NodeConfig;
use daemon::config::go_node::set;
use daemon::keys::operator_key;
use nix::unistd::{Gid, Uid, geteuid, setgid, setgroups, setuid};
use rustix::fs::{Access, access};
use toml::Table;
use zeroize::Zeroizing;

use super::InitArgs;
use super::clients::{self, Clients};
use crate::commands::new_key_file::{self, KEY, PASSWORD};
use crate::commands::node_args::{PACKAGE_CONFIG, PACKAGE_DATA};
use crate::exit::usage;
use crate::output::Output;

const NETWORK: &str = "network.toml";
const HEADER: &str =
    "# SETTINGS.md in the manual lists all settings. Relative paths start in this directory.\n";

/// The configuration's directory, and the files planned for it.
pub(super) struct Directory {
    config: PathBuf,
    path: PathBuf,
    planned: Vec<(PathBuf, Zeroizing<String>)>,
}

impl Directory {
    pub(super) fn open(config: &Path) -> Result<Self> {
        let path = files::folder_of(config);
        if path.exists() && !config.exists() && access(&path, Access::WRITE_OK | Access::EXEC_OK).is_err() {
            let shown = path.display();
            return Err(usage(format!(
                "cannot write to {shown}: run this with sudo, or choose another place with --config"
            )));
        }
        Ok(Self { config: config.to_owned(), path, planned: Vec::new() })
    }

    /// Refuses flags that the existing configuration contradicts, since they would be ignored.
    pub(super) fn check_flags_match(&self, args: &InitArgs, existing: &NodeConfig) -> Result<()> {
        let given = clients::parse_urls(&args.beacon_url, &args.execution_url, &args.history_url)?;
        let lacks = |given: &[String], existing: &[String]| {
            let same = |one: &String, other: &String| url::Url::parse(one) == url::Url::parse(other);
            given.iter().any(|one| !existing.iter().any(|other| same(one, other)))
        };
        let other_file = |given: Option<&PathBuf>, existing: Option<&PathBuf>| {
            let text = |path: &PathBuf| files::read_secret(path).ok().map(|file| file.text);
            given.is_some_and(|given| text(given) != existing.and_then(text))
        };
        // A plain key was encrypted on its way here, so the files differ.
        let public_key = |path: Option<&PathBuf>| operator_key::parse(path?).ok()?.public_key();
        let key_file = existing.operator.key_file.as_ref();
        let is_same_key = public_key(args.key.as_ref()).is_some_and(|key| Some(key) == public_key(key_file));
        let network = args.network.as_deref().map(networks::by_name_or_file).transpose()?;
        let chain_id = daemon::setup::rules(existing).ok().map(|rules| rules.chain_id);
        let data_dir = args.data_dir.as_ref().map(absolute).transpose()?;
        let differs = [
            ("beacon.urls", lacks(&given.beacon.urls, &existing.beacon.urls)),
            ("execution.urls", lacks(&given.execution.urls, &existing.execution.urls)),
            (
                "execution.history_urls",
                lacks(&given.execution.history_urls, &existing.execution.history_urls),
            ),
            ("network", network.is_some_and(|rules| Some(rules.chain_id) != chain_id)),
            ("data_dir", data_dir.is_some_and(|path| path != existing.data_dir)),
            ("operator.key_file", !is_same_key && other_file(args.key.as_ref(), key_file)),
            (
                "operator.password_file",
                other_file(args.password_file.as_ref(), existing.operator.password_file.as_ref()),
            ),
        ];
        match differs.into_iter().find(|(_, differs)| *differs) {
            Some((key, _)) => Err(usage(format!(
                "{} exists with another {key}, and is not overwritten: edit that setting, or leave out the flag",
                self.config.display()
            ))),
            None => Ok(()),
        }
    }

    /// Plans password, key and configuration.
    pub(super) fn plan(&mut self, args: &InitArgs, clients: &Clients, out: Output) -> Result<()> {
        let usual = if self.config == Path::new(PACKAGE_CONFIG) { PACKAGE_DATA } else { "data" };
        let data_dir = args.data_dir.as_ref().map_or_else(|| Ok(usual.into()), absolute)?;
        let mut settings = Table::new();
        set(&mut settings, "data_dir", data_dir.display().to_string());
        set(&mut settings, "p2p.key_file", data_dir.join("network.key").display().to_string());
        match args.network.as_deref().filter(|network| networks::built_in(network).is_none()) {
            Some(file) => {
                self.copy(Path::new(file), NETWORK)?;
                set(&mut settings, "network.file", NETWORK);
            }
            None => set(&mut settings, "network.name", clients.rules.name.as_str()),
        }
        let NodeConfig { beacon, execution, .. } = &clients.config;
        set(&mut settings, "beacon.urls", beacon.urls.clone());
        set(&mut settings, "execution.urls", execution.urls.clone());
        if !execution.history_urls.is_empty() {
            set(&mut settings, "execution.history_urls", execution.history_urls.clone());
        }
        set(&mut settings, "metrics.port", 15_000);
        set(&mut settings, "operator.key_file", KEY);
        if self.plan_key(args, &self.path.join(data_dir), out)? {
            set(&mut settings, "operator.password_file", PASSWORD);
        }
        let text = format!("{HEADER}{}", toml::to_string(&settings)?.replace("\n\n", "\n"));
        self.planned.push((self.config.clone(), Zeroizing::new(text)));
        Ok(())
    }

    /// Plans to copy an existing key and password, or to generate them. Returns whether the key has a
    /// password.
    fn plan_key(&mut self, args: &InitArgs, data_dir: &Path, out: Output) -> Result<bool> {
        let here = |name: &str| Some(self.path.join(name)).filter(|path| path.symlink_metadata().is_ok());
        let (key, password_file) =
            (args.key.clone().or(here(KEY)), args.password_file.clone().or(here(PASSWORD)));
        if let Some(key) = key {
            if let Some(other) = self.other_user_of_the_key() {
                return Err(usage(format!(
                    "{} already uses the key in this directory: give each operator a directory of its own",
                    other.display()
                )));
            }
            let is_encrypted = operator_key::is_encrypted(&key)?;
            // A plain key that is in place already stays: nothing is overwritten.
            if !is_encrypted && !self.has_copy(&key, KEY) {
                self.encrypt(&operator_key::open(&key, None, out)?, password_file.as_deref(), out)?;
                new_key_file::note_plain_original(&key, out);
                return Ok(true);
            }
            let password_file = password_file.filter(|_| is_encrypted);
            if is_encrypted && password_file.is_none() {
                return Err(usage(format!(
                    "no password for the operator key {}: pass --password-file",
                    key.display()
                )));
            }
            operator_key::open(&key, password_file.as_deref(), out)?;
            // Copy the key first: if interrupted, a lone password would get a new key.
            self.copy(&key, KEY)?;
            password_file.iter().try_for_each(|file| self.copy(file, PASSWORD))?;
            return Ok(is_encrypted);
        }
        if data_dir.join("history.redb").exists() {
            return Err(usage(format!(
                "{} holds an operator's data, and its key is missing: pass --key and --password-file, or another --data-dir",
                data_dir.display()
            )));
        }
        self.encrypt(&OperatorPrivateKey::generate()?, password_file.as_deref(), out)?;
        Ok(true)
    }

    /// Plans the encrypted key and its password.
    fn encrypt(&mut self, key: &OperatorPrivateKey, password_file: Option<&Path>, out: Output) -> Result<()> {
        let files = new_key_file::encrypted(key, password_file, &self.path, out)?;
        files.into_iter().try_for_each(|(name, text)| self.add(name, text))
    }

    fn has_copy(&self, of: &Path, name: &str) -> bool {
        let text = |path: &Path| files::read_secret(path).ok().map(|file| file.text);
        text(&self.path.join(name)).is_some_and(|there| Some(there) == text(of))
    }

    /// Finds a configuration using the key: a duplicate instance.
    fn other_user_of_the_key(&self) -> Option<PathBuf> {
        let mut paths = fs::read_dir(&self.path).ok()?.flatten().map(|entry| entry.path());
        paths.find(|path| {
            path.extension().is_some_and(|extension| extension == "toml")
                && files::read_secret(path).is_ok_and(|file| file.text.contains(KEY))
        })
    }

    /// Plans a file copy, unless it exists.
    fn copy(&mut self, from: &Path, name: &str) -> Result<()> {
        self.add(name, files::read_secret(from)?.text)
    }

    /// Plans a file, unless it exists with this content.
    fn add(&mut self, name: &str, text: Zeroizing<String>) -> Result<()> {
        let path = self.path.join(name);
        if !files::read_secret(&path).is_ok_and(|there| there.text == text) {
            files::refuse_existing(&path)?;
            self.planned.push((path, text));
        }
        Ok(())
    }

    /// If run as root, switches to the directory's owner, so that the node owns the files and the checks see
    /// what it will. Returns whether the user was switched.
    pub(super) fn become_owner(&self) -> Result<bool> {
        let owner = fs::metadata(&self.path).ok().filter(|owner| geteuid().is_root() && owner.uid() != 0);
        let Some(owner) = owner else { return Ok(false) };
        setgroups(&[])
            .and_then(|()| setgid(Gid::from_raw(owner.gid())))
            .and_then(|()| setuid(Uid::from_raw(owner.uid())))
            .with_context(|| {
                format!("cannot become the owner of {}: run this as that user", self.path.display())
            })?;
        // `setuid` resets this flag.
        crate::dumps::forbid().context("cannot disable core dumps")?;
        Ok(true)
    }

    /// Writes the files; returns the paths.
    pub(super) fn write(self) -> Result<Vec<PathBuf>> {
        files::create_folder(&self.path)?;
        self.planned.iter().try_for_each(|(path, _)| files::refuse_existing(path))?;
        self.planned.iter().try_for_each(|(path, text)| files::write_new_secret(path, text.as_bytes()))?;
        Ok(self.planned.into_iter().map(|(path, _)| path).collect())
    }
}
