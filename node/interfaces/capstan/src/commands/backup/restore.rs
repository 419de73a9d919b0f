//! `capstan restore`

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use anyhow::{Context, Result};
use api_client::ErrorCode;
use clap::Args;
use common::files;
use common::text;
use common::words::{by_count, plural};
use crypto::keystore::OperatorKeyFile;
use daemon::config::Loaded;
use daemon::databases;
use daemon::keys::operator_key;
use rewards::DAYS_FOLDER;
use schemars::JsonSchema;
use serde::Serialize;
use store::{DatabaseFile, HistoryDb, JournalDb, StoreError};
use vault::HistoryBackup;

use super::archive::Archive;
use super::settings::{self, Secret};
use super::{
    CONFIG, HISTORY, JOURNAL, LEFT_OUT, LeftOut, MAX_SETTINGS, NETWORK_KEY, OPERATOR_KEY, REGISTRY,
    create_work_dir, exists, saved_files, unsaved_files,
};
use crate::commands::node_args::NodeArgs;
use crate::exit::{decide, decide_as, usage};
use crate::output::Output;

/// Name prefix of temporary directories. A restore deletes all that have it, so nothing else may use it.
const WORK_PREFIX: &str = ".capstan-restore-";

/// `capstan restore`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Restores the data directory of a stopped node, and writes the configuration and the key if they
are missing. Lists the files and secrets that the backup left out and that you must put back. A
backup older than the existing slashing protection database is refused.

A backup lacks anything signed after it was taken. So the restored node first checks for a
duplicate instance of the operator, and attests from the next epoch on. Stop the old node
permanently first.

Example:
  capstan restore capstan-backup.tar --config capstan.toml

Exit codes:
  0 restored   1 failed   2 command line, configuration or a damaged backup
  3 the data directory is in use, has newer signing records, or is for another operator or chain")]
pub struct RestoreArgs {
    /// A file written by `capstan backup`
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
    /// Which node
    #[command(flatten)]
    pub node: NodeArgs,
}

#[derive(Default, Serialize, JsonSchema)]
pub(crate) struct Restored {
    shares: usize,
    written: Vec<PathBuf>,
    /// Files that existed.
    kept: Vec<PathBuf>,
    /// Files that the configuration names but the backup lacks.
    missing: Vec<PathBuf>,
    /// Secrets that files of settings still have placeholders for.
    put_back: Vec<Secret>,
    /// Variables that the backup's node had, and that are not set here.
    unset_variables: Vec<String>,
    /// The network key, if the next start will make a new one.
    new_network_key: Option<PathBuf>,
}

/// Runs the command.
///
/// # Errors
/// The backup cannot be used, or does not fit what is here.
pub fn run(args: &RestoreArgs, out: Output) -> Result<()> {
    let archive = Archive::open(&args.file)?;
    let left_out = read_left_out(&archive)?;
    let mut done = Restored::default();
    if let Some(path) = &args.node.config {
        done.restore_file(&archive, CONFIG, path)?;
    }
    // The configuration locates the data directory, so it is written first, and removed if the restore fails.
    let new_config = done.written.first().cloned();
    let config = done.restore_data(&archive, &args.node, out).map_err(|error| match new_config {
        Some(path) if fs::remove_file(&path).is_ok() => error.context(format!(
            "restore with the backup's configuration failed ({} was not written)",
            path.display()
        )),
        _ => error,
    })?;
    for (name, path) in config.iter().flat_map(saved_files) {
        done.restore_file(&archive, name, path)?;
    }
    done.missing.extend(config.iter().flat_map(unsaved_files).filter(|path| !path.exists()));
    let subscribers = config.as_ref().and_then(|loaded| loaded.config.events.subscribers_file.as_ref());
    for path in args.node.config.iter().chain(subscribers).filter(|path| path.is_file()) {
        let text = text::read(path, MAX_SETTINGS).unwrap_or_default();
        done.put_back.extend(settings::to_put_back(path, &text));
    }
    done.unset_variables = left_out.variables;
    done.unset_variables.retain(|name| std::env::var_os(name).is_none());
    out.result(&done, &done)
}

/// Backups of earlier releases have no such list.
fn read_left_out(archive: &Archive) -> Result<LeftOut> {
    let Some(bytes) = archive.read(LEFT_OUT)? else { return Ok(LeftOut::default()) };
    serde_json::from_slice(&bytes).context("the backup's list of what it left out")
}

/// Fails on a different operator key. A file without a public key passes; startup checks it.
fn refuse_other_operator(archive: &Archive, path: &Path) -> Result<()> {
    if !exists(path)? {
        return Ok(());
    }
    let saved = match archive.read(OPERATOR_KEY)? {
        Some(file) => OperatorKeyFile::parse(&text::decode(&file)?)?.public_key(),
        None => match read_left_out(archive)?.operator_public_key {
            Some(key) => key.parse().ok(),
            None => return Ok(()),
        },
    };
    if saved.zip(operator_key::parse(path)?.public_key()).is_some_and(|(saved, here)| saved != here) {
        return Err(decide(format!(
            "operator key mismatch: {} belongs to a different operator than the backup; check both files",
            path.display()
        )));
    }
    Ok(())
}

/// Locks `dir` against other restores until the handle is dropped. Has no effect on a file system without
/// locks.
fn lock_dir(dir: &Path) -> Result<fs::File> {
    let shown = dir.display();
    let handle =
        fs::File::open(dir).with_context(|| format!("cannot open {shown}: check its permissions"))?;
    if matches!(handle.try_lock(), Err(fs::TryLockError::WouldBlock)) {
        return Err(decide(format!("another restore is running on {shown}: wait for it to finish")));
    }
    Ok(handle)
}

/// Removes the temporary directories of killed restores: each may hold a whole journal.
fn remove_old_work(dir: &Path, own: &Path) -> Result<()> {
    for entry in fs::read_dir(dir)? {
        let (name, path) = entry.map(|entry| (entry.file_name(), entry.path()))?;
        if name.to_string_lossy().starts_with(WORK_PREFIX) && own.file_name() != Some(&name) && path.is_dir()
        {
            fs::remove_dir_all(&path).with_context(|| format!("cannot remove {}", path.display()))?;
        }
    }
    Ok(())
}

impl Restored {
    fn restore_file(&mut self, archive: &Archive, name: &str, path: &Path) -> Result<()> {
        let list = match archive.read(name)? {
            _ if exists(path)? => &mut self.kept,
            None if name == NETWORK_KEY => {
                self.new_network_key = Some(path.to_owned());
                return Ok(());
            }
            None => &mut self.missing,
            Some(content) => {
                files::create_folder(&files::folder_of(path))?;
                files::write_new_secret(path, &content)?;
                &mut self.written
            }
        };
        list.push(path.to_owned());
        Ok(())
    }

    /// Restores the data directory if the backup fits the node, and returns its configuration.
    fn restore_data(&mut self, archive: &Archive, node: &NodeArgs, out: Output) -> Result<Option<Loaded>> {
        let (dir, config) = node.resolve()?;
        if let Some(path) = config.as_ref().and_then(|loaded| loaded.config.operator.key_file.as_ref()) {
            refuse_other_operator(archive, path)?;
        }
        self.restore_databases(archive, &dir, out)?;
        Ok(config)
    }

    /// Restores the databases. Crash-safe: the history is made provisional before the unbound registry moves
    /// in.
    fn restore_databases(&mut self, archive: &Archive, dir: &Path, out: Output) -> Result<()> {
        let shown = dir.display();
        files::create_folder(dir)?;
        let _claimed = lock_dir(dir)?;
        let work = create_work_dir(dir, WORK_PREFIX)?;
        let work = work.path();
        if fs::metadata(work)?.uid() == 0 && fs::metadata(dir)?.uid() != 0 {
            return Err(usage(format!(
                "refusing to restore into {shown} as root, since the node could not open the files: run this as the node's user"
            )));
        }
        // Nodes and observers lock the journal.
        let journal = match JournalDb::open_existing(dir) {
            Err(StoreError::Missing { .. }) => None,
            Err(StoreError::InUse { .. }) => {
                return Err(decide_as(
                    ErrorCode::NodeRunning,
                    format!("a node is running on {shown}: stop it first"),
                ));
            }
            other => Some(other?),
        };
        let was_migrated = journal.as_ref().is_some_and(JournalDb::was_migrated);
        databases::note_migration(was_migrated, DatabaseFile::Journal, dir, out);
        remove_old_work(dir, work)?;
        let mut unpacked = Vec::new();
        if archive.unpack(REGISTRY, work, out)? {
            registry::unbind_history(work).context("the backup's registry")?;
            unpacked.push(REGISTRY);
        }
        if journal.is_some() {
            self.kept.push(dir.join(JOURNAL));
        } else if archive.unpack(JOURNAL, work, out)? {
            JournalDb::open_existing(work).context("the backup's journal")?;
            unpacked.push(JOURNAL);
        }

        let has_rewards = archive.unpack(DAYS_FOLDER, work, out)?;

        let _locked = self.restore_history(archive, dir, out)?;
        // A newer registry would not replay later shares and exits into the restored history.
        if exists(&dir.join(REGISTRY))? {
            fs::rename(dir.join(REGISTRY), work.join("replaced"))?;
        }
        for name in unpacked {
            for file in [format!("{name}.lock"), name.to_owned()] {
                files::publish_over(&work.join(&file), &dir.join(&file))
                    .with_context(|| format!("cannot write {file} in {shown}"))?;
            }
            self.written.push(dir.join(name));
        }
        if has_rewards {
            rewards::restore_days(work, dir)
                .with_context(|| format!("cannot write {DAYS_FOLDER} in {shown}"))?;
            self.written.push(dir.join(DAYS_FOLDER));
        }
        Ok(fs::File::open(dir)?.sync_all()?)
    }

    fn restore_history(&mut self, archive: &Archive, dir: &Path, out: Output) -> Result<Option<HistoryDb>> {
        let path = dir.join("history.redb");
        let shown = path.display();
        let saved: HistoryBackup = match archive.read(HISTORY)? {
            Some(bytes) => {
                serde_json::from_slice(&bytes).context("the backup's slashing protection database")?
            }
            None if exists(&path)? => {
                return Err(decide(format!(
                    "the backup has no slashing protection database, but {shown} exists: check data_dir"
                )));
            }
            None => return Ok(None),
        };
        let db = HistoryDb::open(dir).map_err(databases::unopened)?;
        databases::note_migration(db.was_migrated(), DatabaseFile::History, dir, out);
        let ahead = saved.count_newer_shares(&db)?;
        if ahead > 0 {
            return Err(decide(format!(
                "the backup is older than {shown}, which has newer records for {}: no data was restored. Start the node with \
                 its existing slashing protection database, or restore a newer backup. If the operator has since run on \
                 another machine, move that file away and restore again",
                plural(ahead, "share")
            )));
        }
        saved.restore(&db)?;
        self.shares = saved.share_count();
        self.written.push(path);
        Ok(Some(db))
    }
}

impl fmt::Display for Restored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (word, paths) in [("restored", &self.written), ("kept", &self.kept), ("MISSING", &self.missing)] {
            paths.iter().try_for_each(|path| writeln!(f, "{word:9} {}", path.display()))?;
        }
        self.put_back.iter().try_for_each(|secret| writeln!(f, "PUT BACK  {secret}"))?;
        self.unset_variables
            .iter()
            .try_for_each(|name| writeln!(f, "not set   {name}, which the backup's node had"))?;
        if let Some(path) = &self.new_network_key {
            writeln!(
                f,
                "new       {}: the start makes a network key. To keep the peer id, copy the old one here.",
                path.display()
            )?;
        }
        if !self.put_back.is_empty() {
            writeln!(
                f,
                "The secrets marked PUT BACK are not in the backup: write them into these lines before starting the node."
            )?;
        }
        if !self.missing.is_empty() {
            writeln!(
                f,
                "The files marked MISSING are not in the backup: copy them here before starting the node."
            )?;
        }
        write!(
            f,
            "{} {} from the epoch after the node starts. Make sure that the old node is stopped.",
            self.shares,
            by_count(self.shares, "share attests", "shares attest")
        )
    }
}
