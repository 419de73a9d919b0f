//! `capstan backup`

use std::io::{Cursor, Write};
use std::path::{Path, PathBuf};
use std::{fmt, fs};

use anyhow::Context;
use clap::Args;
use common::words::plural;
use common::{files, text};
use crypto::keystore::OperatorKeyFile;
use daemon::config::{Key, Loaded};
use daemon::control::Request;
use daemon::control::client::Control;
use daemon::databases;
use daemon::keys::operator_key;
use registry::HistoryVersion;
use rewards::{Books, DAYS_FOLDER};
use schemars::JsonSchema;
use serde::Serialize;
use store::{FileId, Generation, HistoryDb, JournalDb, RegistryDb, SledFile, StoreError, Table};
use tempfile::NamedTempFile;
use vault::HistoryBackup;

use super::archive::{Archive, Writer};
use super::settings::{self, Secret};
use super::{
    CONFIG, HISTORY, JOURNAL, LEFT_OUT, LeftOut, MAX_SETTINGS, NETWORK_KEY, OPERATOR_KEY, REGISTRY,
    create_work_dir, exists, saved_files, unsaved_files,
};
use crate::commands::history;
use crate::commands::node_args::NodeArgs;
use crate::exit::{decide, usage};
use crate::ledger::progress::LateProgress;
use crate::output::Output;

/// Prefix of the temporary directory.
const WORK_PREFIX: &str = ".capstan-backup-";

/// `capstan backup`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Writes one tar file that only its owner can read: slashing protection database, registry,
journal and rewards by day, and with --config also the configuration and an encrypted operator
key. The node may be running.

It holds no secret in the clear. It leaves out, and lists: passwords, tokens, TLS files, the network
key, an unencrypted operator key, the logins, paths and queries of URLs, and comments. Keep a copy
of these elsewhere.

Example:
  capstan backup --config capstan.toml --out capstan-backup.tar")]
pub struct BackupArgs {
    /// The file to write; an existing file is not overwritten
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
    /// Which node
    #[command(flatten)]
    pub node: NodeArgs,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Saved<'a> {
    file: &'a Path,
    shares: usize,
    contents: Vec<&'static str>,
    #[serde(flatten)]
    lacks: Lacks,
}

/// What a backup leaves out.
#[derive(Default, Serialize, JsonSchema)]
struct Lacks {
    /// Whole files.
    left_out: Vec<PathBuf>,
    secrets_left_out: Vec<Secret>,
    /// The files that had comments.
    comments_left_out: Vec<PathBuf>,
    variables_left_out: Vec<String>,
}

/// Runs the command.
///
/// # Errors
/// The history or a key cannot be read, the history is not the registry's, or the file cannot be written.
pub fn run(args: &BackupArgs, out: Output) -> anyhow::Result<()> {
    let (dir, config) = args.node.resolve()?;
    files::refuse_existing(&args.out)?;
    let is_there = |name| {
        dir.join(name)
            .try_exists()
            .with_context(|| format!("cannot read {}: run this as the node's user", dir.display()))
    };
    let has_history = is_there("history.redb")?;
    if !has_history && !is_there(JOURNAL)? {
        return Err(usage(format!("no node has run in {}: check data_dir", dir.display())));
    }
    if !has_history {
        let lack = format!("{} has no slashing protection database", dir.display());
        match &config {
            Some(loaded) if !loaded.config.observer.selection().is_observer() => {
                return Err(decide(format!("{lack}: keep the earlier backups, and restore one")));
            }
            Some(_) => {}
            None => out.note(format_args!("warning: {lack}, which is expected only for an observer")),
        }
    }
    let beside = files::folder_of(&args.out);
    let work = create_work_dir(&beside, WORK_PREFIX)?;
    let mut writer = Writer::new(NamedTempFile::new_in(&work)?);

    // Save the signing history last: it must cover every share and exit in the saved registry.
    let mut contents = Vec::new();
    contents.extend(add_rewards(&mut writer, &dir, out)?.then_some(DAYS_FOLDER));
    contents.extend(add_journal(&mut writer, &dir, work.path(), out)?.then_some(JOURNAL));
    let registry = add_database(&mut writer, RegistryDb::open_copy(&dir, work.path()), work.path(), out)?;
    contents.extend(registry.as_ref().map(|_| REGISTRY));
    let bound = registry.as_ref().map(databases::bound_history).transpose()?.flatten();
    let (history, last_commit) = match Control::find(&dir)? {
        Some(mut node) => (node.ask(&Request::History)?, HistoryDb::witnessed(&dir)),
        None if has_history => {
            let db = history::open(&dir, out)?;
            (Some(HistoryBackup::from_db(&db)?), Some((db.id(), db.generation())))
        }
        None => (None, None),
    };
    if let Some(bound) = bound
        && let Some(cause) = history_mismatch(bound, history.is_some(), last_commit)
    {
        return Err(decide(format!("the slashing protection database in {} {cause}", dir.display())));
    }
    if let Some(history) = &history {
        writer.add(HISTORY, Cursor::new(serde_json::to_vec(history)?))?;
        contents.push(HISTORY);
    }
    let lacks = add_files(&mut writer, &mut contents, args.node.config.as_ref(), config.as_ref(), out)?;
    if config.is_none() {
        out.note("warning: without --config the backup contains no keys");
    }

    if config.as_ref().is_some_and(|loaded| loaded.config.operator.public_key.is_some()) {
        out.note(
            "warning: the operator key is on the remote signer and not in this backup: back it up separately",
        );
    }

    let file = writer.finish()?;
    Archive::open(file.path()).context("backup verification failed after writing: try again")?;
    files::publish_new(file.path(), &args.out)?;
    let shares = history.as_ref().map_or(0, HistoryBackup::share_count);
    let saved = Saved { file: &args.out, shares, contents, lacks };
    out.result(&saved, &saved)
}

/// Adds the configuration and the files that it names, as far as they hold no secret in the clear.
fn add_files(
    writer: &mut Writer<impl Write>,
    contents: &mut Vec<&'static str>,
    config_file: Option<&PathBuf>,
    config: Option<&Loaded>,
    out: Output,
) -> anyhow::Result<Lacks> {
    let variables: Vec<_> = config.into_iter().flat_map(variables).collect();
    let mut lacks = Lacks {
        left_out: config.into_iter().flat_map(unsaved_files).collect(),
        variables_left_out: variables.clone(),
        ..Lacks::default()
    };
    let mut for_restore = LeftOut { operator_public_key: None, variables };
    let named = config.into_iter().flat_map(saved_files);
    for (name, path) in config_file.map(|path| (CONFIG, path)).into_iter().chain(named) {
        let content = match name {
            OPERATOR_KEY => match operator_key::parse(path)? {
                OperatorKeyFile::Encrypted(_) => Some(fs::read(path).with_context(|| cannot_read(path))?),
                OperatorKeyFile::Plain(key) => {
                    for_restore.operator_public_key = Some(key.public_key().to_base64());
                    None
                }
            },
            _ if !exists(path)? => {
                out.note(format_args!("warning: {} not found", path.display()));
                continue;
            }
            NETWORK_KEY => None,
            _ => lacks.redact(path)?,
        };
        match content {
            Some(content) => {
                writer.add(name, Cursor::new(content))?;
                contents.push(name);
            }
            None => lacks.left_out.push(path.clone()),
        }
    }
    writer.add(LEFT_OUT, Cursor::new(serde_json::to_vec_pretty(&for_restore)?))?;
    Ok(lacks)
}

fn cannot_read(path: &Path) -> String {
    format!("cannot read {}", path.display())
}

/// The names of the variables that give settings.
fn variables(loaded: &Loaded) -> impl Iterator<Item = String> {
    loaded
        .rows
        .iter()
        .filter_map(|row| Some(Key::find(row.key)?.variable()).filter(|name| *name == row.source.name))
}

impl Lacks {
    /// Reads a file of settings without its secrets, and lists them. `None` if they cannot be told apart.
    fn redact(&mut self, path: &Path) -> anyhow::Result<Option<Vec<u8>>> {
        let text = text::read(path, MAX_SETTINGS).with_context(|| cannot_read(path))?;
        let Some(redacted) = settings::redact(path, &text) else { return Ok(None) };
        self.secrets_left_out.extend(redacted.secrets);
        self.comments_left_out.extend(redacted.had_comments.then(|| path.to_owned()));
        Ok(Some(redacted.text.into_bytes()))
    }
}

/// Explains why the signing history is not the one the shares were armed in, if so. Backing it up would push
/// good backups out of a rotation.
fn history_mismatch(
    bound: HistoryVersion,
    has_history: bool,
    last_commit: Option<(FileId, Generation)>,
) -> Option<String> {
    let cause = match last_commit {
        _ if !has_history => "is missing".to_owned(),
        None => {
            return Some(
                "cannot be checked, since `history.lock` is missing or unreadable: restart the node"
                    .to_owned(),
            );
        }
        Some((id, _)) if id != bound.id => {
            "is not the database in which the shares were activated".to_owned()
        }
        Some((_, found)) if found < bound.generation => format!(
            "is an outdated copy (revision {}, but the shares were activated at revision {})",
            found.0, bound.generation.0
        ),
        Some(_) => return None,
    };
    Some(format!(
        "{cause}: no backup was written. Keep the earlier backups; stop the node, and put the newest copy of `history.redb` there or run `capstan restore`"
    ))
}

/// Adds the journal, and returns whether there is one. Its older duty records are most of a data directory,
/// so they are read where they lie, and compressed.
fn add_journal(
    writer: &mut Writer<impl Write>,
    dir: &Path,
    work: &Path,
    out: Output,
) -> anyhow::Result<bool> {
    let Some(view) = add_database(writer, JournalDb::open_view(dir, work), work, out)? else {
        return Ok(false);
    };
    // Listed after the copy: a record reaches these files before it leaves the database.
    let archive = view.archive();
    let files = archive.files()?;
    let mut progress = LateProgress::new(out, "files of duty records saved", u64::try_from(files.len())?);
    for (first, done) in files.into_keys().zip(1..) {
        if let Some((name, file)) = archive.open_file(first)? {
            writer.add_compressed(&name, file).with_context(|| format!("cannot save {}", name.display()))?;
        }
        progress.reach(done);
    }
    drop(view);
    // This makes room for the registry's copy. Whatever stays goes with the rest of `work`.
    let _ = fs::remove_dir_all(work.join(JOURNAL));
    Ok(true)
}

/// Adds the verified copy of a database in `work`, and returns it. A node can do without these databases, so
/// a damaged one is only skipped.
fn add_database<T: Table + Ord>(
    writer: &mut Writer<impl Write>,
    copy: Result<SledFile<T>, StoreError>,
    work: &Path,
    out: Output,
) -> anyhow::Result<Option<SledFile<T>>> {
    let name = T::LINEAGE.file.name();
    match copy {
        Ok(copy) => {
            writer.add_dir(work, Path::new(name)).context("cannot write the backup").map(|()| Some(copy))
        }
        Err(StoreError::Missing { .. }) => Ok(None),
        Err(StoreError::Damaged { detail, .. }) => {
            out.note(format_args!(
                "warning: the {name} is not in the backup: could not take a consistent copy ({detail})"
            ));
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

/// Adds the daily reward totals, and returns whether there are any. An unreadable day is skipped with a
/// warning.
fn add_rewards(writer: &mut Writer<impl Write>, dir: &Path, out: Output) -> anyhow::Result<bool> {
    let left_out = |what: &str, error: &std::io::Error| {
        out.note(format_args!("warning: {what} cannot be read and is not in the backup: {error}"));
    };
    let Ok(books) = Books::open(dir).inspect_err(|error| left_out(DAYS_FOLDER, error)) else {
        return Ok(false);
    };
    let Ok(files) = books.backup().inspect_err(|error| left_out(DAYS_FOLDER, error)) else {
        return Ok(false);
    };
    let mut has_any = false;
    for (name, content) in files {
        let name = format!("{DAYS_FOLDER}/{name}");
        if let Ok(content) = content.inspect_err(|error| left_out(&name, error)) {
            writer.add(name, Cursor::new(content)).context("cannot write the backup")?;
            has_any = true;
        }
    }
    Ok(has_any)
}

impl fmt::Display for Saved<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "wrote {} ({}): {}",
            self.file.display(),
            plural(self.shares, "share"),
            self.contents.join(", ")
        )?;
        let Lacks { left_out, secrets_left_out, comments_left_out, variables_left_out } = &self.lacks;
        let files = left_out.iter().map(|path| path.display().to_string());
        let secrets = secrets_left_out.iter().map(Secret::to_string);
        let comments = comments_left_out.iter().map(|path| format!("the comments in {}", path.display()));
        let variables = variables_left_out.iter().map(|name| format!("the variable {name}"));
        let mut all = files.chain(secrets).chain(comments).chain(variables);
        all.try_for_each(|what| write!(f, "\nnot included: {what}"))?;
        f.write_str(
            "\nit names your clients' hosts, and has what the node publishes: its address and graffiti",
        )
    }
}
