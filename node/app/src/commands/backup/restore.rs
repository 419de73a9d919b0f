//! `capstan restore`

use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use anyhow::{Context, Result};
use clap::Args;
use common::files;
use common::text;
use common::words::{by_count, plural};
use crypto::keystore::OperatorKeyFile;
use daemon::config::Loaded;
use daemon::databases;
use daemon::keys::operator_key;
use rewards::DAYS_FOLDER;
use serde::Serialize;
use store::{DatabaseFile, HistoryDb, JournalDb, StoreError};
use vault::HistoryBackup;

use super::archive::Archive;
use super::{
    CONFIG, HISTORY, JOURNAL, OPERATOR_KEY, REGISTRY, exists, saved_files, unsaved_files, work_folder,
};
use crate::commands::node_args::NodeArgs;
use crate::exit::{decide, usage};
use crate::output::Output;

/// How the name of a work folder begins. A restore deletes such folders, so nothing else may be named like this.
const WORK_PREFIX: &str = ".capstan-restore-";

/// `capstan restore`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Restores the data directory of a stopped node, and writes the configuration and the keys if they
are missing. A backup older than the existing slashing protection database is refused.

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

#[derive(Default, Serialize)]
struct Restored {
    shares: usize,
    written: Vec<PathBuf>,
    /// These were there already.
    kept: Vec<PathBuf>,
    /// The configuration names them and the backup does not have them.
    missing: Vec<PathBuf>,
}

/// Runs the command.
///
/// # Errors
/// The backup cannot be used, or does not fit what is here.
pub fn run(args: &RestoreArgs, out: Output) -> Result<()> {
    let archive = Archive::open(&args.file)?;
    let mut done = Restored::default();
    if let Some(path) = &args.node.config {
        done.file(&archive, CONFIG, path)?;
    }
    // Only the configuration says where the data belongs, so it is written first and taken back after a refusal.
    let new_config = done.written.first().cloned();
    let config = done.data(&archive, &args.node, out).map_err(|error| match new_config {
        Some(path) if fs::remove_file(&path).is_ok() => error.context(format!(
            "restore with the backup's configuration failed ({} was not written)",
            path.display()
        )),
        _ => error,
    })?;
    for (name, path) in config.iter().flat_map(saved_files) {
        done.file(&archive, name, path)?;
    }
    done.missing.extend(config.iter().flat_map(unsaved_files).filter(|path| !path.exists()));
    out.result(&done, &done)
}

/// Key files that do not state their public key pass; the registry refuses a wrong one at the start.
fn refuse_other_operator(archive: &Archive, path: &Path) -> Result<()> {
    let Some(saved) = archive.read(OPERATOR_KEY)? else { return Ok(()) };
    if !exists(path)? {
        return Ok(());
    }
    let saved = OperatorKeyFile::parse(&text::decode(saved)?)?.public_key();
    if saved.zip(operator_key::parse(path)?.public_key()).is_some_and(|(saved, here)| saved != here) {
        return Err(decide(format!(
            "operator key mismatch: {} belongs to a different operator than the backup; check both files",
            path.display()
        )));
    }
    Ok(())
}

/// Keeps another restore out of the folder while the handle lives. A file system without locks keeps nobody out.
fn claim(folder: &Path) -> Result<fs::File> {
    let shown = folder.display();
    let handle =
        fs::File::open(folder).with_context(|| format!("cannot open {shown}: check its permissions"))?;
    if matches!(handle.try_lock(), Err(fs::TryLockError::WouldBlock)) {
        return Err(decide(format!("another restore is running on {shown}: wait for it to finish")));
    }
    Ok(handle)
}

/// Removes the work folders of restores that were killed: each may hold a whole journal.
fn remove_old_work(folder: &Path, own: &Path) -> Result<()> {
    for entry in fs::read_dir(folder)? {
        let (name, path) = entry.map(|entry| (entry.file_name(), entry.path()))?;
        if name.to_string_lossy().starts_with(WORK_PREFIX) && own.file_name() != Some(&name) && path.is_dir()
        {
            fs::remove_dir_all(&path).with_context(|| format!("cannot remove {}", path.display()))?;
        }
    }
    Ok(())
}

impl Restored {
    fn file(&mut self, archive: &Archive, name: &str, path: &Path) -> Result<()> {
        let list = match archive.read(name)? {
            _ if exists(path)? => &mut self.kept,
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

    /// Restores the data folder if the backup fits the node, and returns the node's configuration.
    fn data(&mut self, archive: &Archive, node: &NodeArgs, out: Output) -> Result<Option<Loaded>> {
        let (folder, config) = node.resolve()?;
        if let Some(path) = config.as_ref().and_then(|loaded| loaded.config.operator.key_file.as_ref()) {
            refuse_other_operator(archive, path)?;
        }
        self.databases(archive, &folder, out)?;
        Ok(config)
    }

    /// Safe to interrupt: the history becomes provisional first, and only then is the unbound registry moved in.
    fn databases(&mut self, archive: &Archive, folder: &Path, out: Output) -> Result<()> {
        let shown = folder.display();
        files::create_folder(folder)?;
        let _claimed = claim(folder)?;
        let work = work_folder(folder, WORK_PREFIX)?;
        let work = work.path();
        if fs::metadata(work)?.uid() == 0 && fs::metadata(folder)?.uid() != 0 {
            return Err(usage(format!(
                "refusing to restore into {shown} as root, since the node could not open the files: run this as the node's user"
            )));
        }
        // Every node holds this lock, an observer too.
        let journal = match JournalDb::open_existing(folder) {
            Err(StoreError::Missing { .. }) => None,
            Err(StoreError::InUse { .. }) => {
                return Err(decide(format!("a node is running on {shown}: stop it first")));
            }
            other => Some(other?),
        };
        let was_migrated = journal.as_ref().is_some_and(JournalDb::was_migrated);
        databases::note_migration(was_migrated, DatabaseFile::Journal, folder, out);
        remove_old_work(folder, work)?;
        let mut unpacked = Vec::new();
        if archive.unpack(REGISTRY, work)? {
            registry::unbind_history(work).context("the backup's registry")?;
            unpacked.push(REGISTRY);
        }
        if journal.is_some() {
            self.kept.push(folder.join(JOURNAL));
        } else if archive.unpack(JOURNAL, work)? {
            JournalDb::open_existing(work).context("the backup's journal")?;
            unpacked.push(JOURNAL);
        }

        let has_rewards = archive.unpack(DAYS_FOLDER, work)?;

        let _locked = self.history(archive, folder, out)?;
        // A newer registry would never tell the restored history of the shares and exits in between.
        if exists(&folder.join(REGISTRY))? {
            fs::rename(folder.join(REGISTRY), work.join("replaced"))?;
        }
        for name in unpacked {
            for file in [format!("{name}.lock"), name.to_owned()] {
                files::publish_over(&work.join(&file), &folder.join(&file))
                    .with_context(|| format!("cannot write {file} in {shown}"))?;
            }
            self.written.push(folder.join(name));
        }
        if has_rewards {
            rewards::restore_days(work, folder)
                .with_context(|| format!("cannot write {DAYS_FOLDER} in {shown}"))?;
            self.written.push(folder.join(DAYS_FOLDER));
        }
        Ok(fs::File::open(folder)?.sync_all()?)
    }

    fn history(&mut self, archive: &Archive, folder: &Path, out: Output) -> Result<Option<HistoryDb>> {
        let path = folder.join("history.redb");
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
        let db = HistoryDb::open(folder).map_err(databases::unopened)?;
        databases::note_migration(db.was_migrated(), DatabaseFile::History, folder, out);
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
