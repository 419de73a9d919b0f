//! `capstan history`: shows the slashing protection data, and exports or imports it (EIP-3076).
//!
//! Only one process can open the database, so these commands need a stopped node. Opening verifies every row,
//! so damage is reported here just as it is at startup.

use std::collections::BTreeSet;
use std::fmt::{self, Display};
use std::path::{Path, PathBuf, absolute};
use std::sync::Arc;

use anyhow::Context;
use beacon::{BeaconNodes, Expectations};
use clap::{Args, Subcommand};
use common::files::{create_folder, write_new_secret};
use common::time::unix_seconds;
use common::words::{by_count, plural};
use daemon::config::Loaded;
use daemon::databases::{note_migration, refuse_lost_history, unopened};
use daemon::history_file;
use daemon::setup::{beacon_settings, rules};
use schemars::JsonSchema;
use serde::Serialize;
use store::{DatabaseFile, HistoryDb, StoreError};
use types::ChainRules;
use vault::Vault;
use vault::interchange::{self, Interchange, ShareReport};

use super::CLIENT_TIMEOUT;
use super::node_args::NodeArgs;
use crate::exit::usage;
use crate::output::Output;

const LOST_HISTORY_REMEDY: &str = "put the newest copy of `history.redb` there, or run `capstan restore`, then import; only if you have neither a copy nor a \
    backup, and no duplicate instance of this operator is running, move `registry` and `history.lock` away and import again with \
    --new";

/// `capstan history ...`
#[derive(Debug, Subcommand)]
pub enum HistoryCommand {
    /// Show the slashing protection watermarks and recorded attestations of every share
    Show(ShowArgs),
    /// Export slashing protection data as an EIP-3076 interchange file
    Export(ExportArgs),
    /// Import slashing protection data from an EIP-3076 interchange file
    Import(ImportArgs),
}

/// `capstan history show`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Slashing protection refuses an attestation whose source is below the share's source watermark or
whose target is at or below its target watermark, and a block at or below its slot watermark.
Recent attestations are also recorded individually, and slashable pairs among them (double or
surround votes) are counted. That count must be 0; otherwise stop every instance of this operator.

Examples:
  capstan history show --data-dir data
  capstan history show --data-dir data --json")]
pub struct ShowArgs {
    /// The stopped node
    #[command(flatten)]
    pub node: NodeArgs,
}

/// `capstan history export`
#[derive(Debug, Args)]
#[command(after_long_help = "\
One entry per share, under the public key of the share, with its highest source, target and block
slot. Export only after the node's final stop: anything signed later is not in the file.

Example:
  capstan history export --data-dir data --out history.json")]
pub struct ExportArgs {
    /// The stopped node
    #[command(flatten)]
    pub node: NodeArgs,
    /// The interchange file to write; an existing file is not overwritten
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
}

/// `capstan history import`
#[derive(Debug, Args)]
#[command(after_long_help = "\
Slashing protection watermarks are only ever raised: importing twice, or importing older data, is
harmless. The import is all or nothing. Entries under a validator's key apply to this operator's
share only, not to other operators. A file for another chain, or with future epochs, is refused.

This works before the first start too: in the data directory from --config, or with --new in any
directory.

Examples:
  capstan history import --config capstan.toml history.json
  capstan history import --data-dir signer-data --new history.json")]
pub struct ImportArgs {
    /// The stopped node
    #[command(flatten)]
    pub node: NodeArgs,
    /// Create a slashing protection database if the directory has none
    #[arg(long)]
    pub new: bool,
    /// The interchange file: EIP-3076, format version 5
    #[arg(value_name = "FILE")]
    pub file: PathBuf,
}

/// Runs the command.
///
/// # Errors
/// The history cannot be opened (a node runs, it is absent or damaged), or the document cannot be used.
pub async fn run(command: HistoryCommand, out: Output) -> anyhow::Result<()> {
    match command {
        HistoryCommand::Show(args) => show(&args, out),
        HistoryCommand::Export(args) => export(&args, out),
        HistoryCommand::Import(args) => import(&args, out).await,
    }
}

/// Opens the history database.
pub(super) fn open(dir: &Path, out: Output) -> anyhow::Result<HistoryDb> {
    HistoryDb::open_existing(dir)
        .inspect(|db| note_migration(db.was_migrated(), DatabaseFile::History, dir, out))
        .map_err(|error| explain_open_error(error, dir))
}

fn explain_open_error(error: StoreError, dir: &Path) -> anyhow::Error {
    let dir = dir.display();
    if matches!(error, StoreError::Missing { .. }) {
        return usage(format!("--data-dir {dir}: {error}"));
    }
    if matches!(error, StoreError::InUse { .. }) {
        return anyhow::Error::new(error).context(format!(
            "the slashing protection database in {dir} is in use by a running node: stop the node, then try again"
        ));
    }
    unopened(error)
}

/// Whether files or settings confirm that `dir` is a node's data directory. An import into a mistyped one
/// protects nothing, and a script would start the node.
fn is_confirmed(dir: &Path, config: Option<&Loaded>) -> bool {
    let traces = ["history.redb", "history.lock", DatabaseFile::Registry.name()];
    if traces.iter().any(|name| dir.join(name).symlink_metadata().is_ok()) {
        return true;
    }
    let Some(Loaded { config, .. }) = config else { return false };
    let [given, configured] =
        [dir, &config.data_dir].map(|path| path.canonicalize().or_else(|_| absolute(path)));
    given.ok() == configured.ok()
}

/// Opens or creates the slashing protection database. With a configuration, a new one is bound to the beacon
/// nodes' chain.
async fn open_or_create(dir: &Path, config: Option<Loaded>, out: Output) -> anyhow::Result<HistoryDb> {
    create_folder(dir)?;
    // As at startup: to accept a new history, the operator must move the registry away too.
    let has = |name| dir.join(name).symlink_metadata().is_ok();
    if has(DatabaseFile::Registry.name()) && !has("history.redb") {
        refuse_lost_history(dir, LOST_HISTORY_REMEDY)?;
    }
    let db = HistoryDb::open(dir)
        .inspect(|db| note_migration(db.was_migrated(), DatabaseFile::History, dir, out))
        .map_err(|error| explain_open_error(error, dir))?;
    if interchange::stored_genesis_root(&db)?.is_some() {
        return Ok(db);
    }
    out.note(format_args!("creating a new slashing protection database in {}", dir.display()));
    let Some(Loaded { config, .. }) = config else {
        out.note(
            "warning: without --config the interchange file's chain and epochs are checked only when the node starts",
        );
        return Ok(db);
    };
    let rules = Arc::new(rules(&config)?);
    let nodes = BeaconNodes::start(&beacon_settings(&config, &rules), Expectations::of(&rules, None))?;
    let spec = tokio::time::timeout(CLIENT_TIMEOUT, nodes.chain()).await;
    let spec = spec.context(
        "no beacon node is reachable: start one, or pass only --data-dir to import without checks",
    )??;
    drop(Vault::open(db, Arc::new(ChainRules::new(rules, spec)?))?);
    open(dir, out)
}

fn show(args: &ShowArgs, out: Output) -> anyhow::Result<()> {
    let db = open(&args.node.data_dir()?, out)?;
    let accounts = interchange::share_reports(&db)?;
    let shown = Shown {
        genesis_validators_root: interchange::stored_genesis_root(&db)?.map(|root| root.to_string()),
        slashable_pairs: accounts.iter().map(|account| account.slashable_pairs).sum(),
        shares: accounts.iter().map(ShownShare::of).collect(),
    };
    out.result(&shown, &shown)
}

fn export(args: &ExportArgs, out: Output) -> anyhow::Result<()> {
    let document = interchange::export(&open(&args.node.data_dir()?, out)?)?;
    write_new_secret(&args.out, format!("{}\n", serde_json::to_string_pretty(&document)?).as_bytes())?;
    let done = Exported { file: &args.out, shares: document.data.len() };
    out.result(&done, format_args!("{} written to {}", plural(done.shares, "share"), args.out.display()))
}

async fn import(args: &ImportArgs, out: Output) -> anyhow::Result<()> {
    let document = history_file::read(&args.file)?;
    let now = unix_seconds();
    let (dir, config) = args.node.resolve()?;
    let (data_dir, is_new_dir) = (absolute(&dir)?, !dir.exists());
    if !args.new && !is_confirmed(&dir, config.as_ref()) {
        return Err(usage(format!(
            "no slashing protection database in {}: fix --data-dir, or pass --new if the node has never run",
            data_dir.display()
        )));
    }
    let db = open_or_create(&dir, config, out).await?;
    let accounts = interchange::share_reports(&db)?;
    let unused_history = accounts.iter().all(|account| account.validator.is_none());
    let other_keys = OtherKeys::of(&document, &accounts);
    let shares = interchange::import_and_set_genesis(&db, &document, now).with_context(|| {
        let nothing = format!("nothing was imported from {}", args.file.display());
        match other_keys.whole_validators {
            0 => nothing,
            whole => format!(
                "{nothing}; {whole} of its keys {}",
                by_count(whole, "is a validator key, not a share key", "are validator keys, not share keys")
            ),
        }
    })?;
    let done =
        Imported { file: &args.file, data_dir, new_folder: is_new_dir, unused_history, shares, other_keys };
    out.result(&done, &done)
}

/// Counts of the imported keys that are not known shares of this operator.
#[derive(Serialize, JsonSchema)]
struct OtherKeys {
    /// Keys of whole validators that this operator holds shares of.
    whole_validators: usize,
    /// Keys that this node has never signed with.
    unknown: usize,
}

impl OtherKeys {
    fn of(document: &Interchange, accounts: &[ShareReport]) -> Self {
        let keys: BTreeSet<_> = document.data.iter().map(|entry| entry.pubkey).collect();
        let validators: BTreeSet<_> = accounts.iter().filter_map(|account| account.validator).collect();
        let own = accounts.iter().filter(|account| account.validator.is_some());
        let own = own.filter(|account| keys.contains(&account.share)).count();
        let whole_validators = keys.intersection(&validators).count();
        Self { whole_validators, unknown: keys.len().saturating_sub(own).saturating_sub(whole_validators) }
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Imported<'a> {
    file: &'a Path,
    data_dir: PathBuf,
    /// The import made the directory.
    new_folder: bool,
    /// No node has used this slashing protection database yet.
    unused_history: bool,
    /// Number of imported keys.
    shares: usize,
    #[serde(flatten)]
    other_keys: OtherKeys,
}

impl Display for Imported<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let OtherKeys { whole_validators, unknown } = self.other_keys;
        let own = self.shares.saturating_sub(whole_validators).saturating_sub(unknown);
        write!(
            f,
            "the watermarks of {} of this operator are at or above those in the interchange file",
            plural(own, "share")
        )?;
        if whole_validators > 0 {
            write!(
                f,
                "\n{} of whole validators: these watermarks protect only this operator's shares. If a validator client signed \
                 with the full keys, stop that client permanently, and wait at least two epochs before registering the \
                 validators",
                plural(whole_validators, "key")
            )?;
        }
        if unknown > 0 {
            write!(
                f,
                "\n{} unknown here: these watermarks will apply to shares or validators assigned to this operator later",
                plural(unknown, "key")
            )?;
        }
        if self.unused_history {
            let found =
                if self.new_folder { "created the new directory" } else { "no node has ever signed using" };
            write!(
                f,
                "\nWARNING: {found} {}. This is expected before the first start. If the node uses another data directory, it \
                 is not protected: import again with that --data-dir",
                self.data_dir.display()
            )?;
        }
        Ok(())
    }
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Exported<'a> {
    file: &'a Path,
    shares: usize,
}

#[derive(Serialize, JsonSchema)]
pub(crate) struct Shown {
    /// The database's chain; `None` before the first start.
    genesis_validators_root: Option<String>,
    shares: Vec<ShownShare>,
    /// Summed total.
    slashable_pairs: usize,
}

#[derive(Serialize, JsonSchema)]
struct ShownShare {
    share: String,
    /// `None` if the share was only imported.
    validator: Option<String>,
    armed: bool,
    source: u64,
    target: u64,
    slot: u64,
    votes: usize,
    slashable_pairs: usize,
}

impl ShownShare {
    fn of(account: &ShareReport) -> Self {
        Self {
            share: account.share.to_string(),
            validator: account.validator.map(|key| key.to_string()),
            armed: account.armed,
            source: account.source.get(),
            target: account.target.get(),
            slot: account.slot.get(),
            votes: account.attestations.len(),
            slashable_pairs: account.slashable_pairs,
        }
    }
}

impl Display for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let chain = self.genesis_validators_root.as_deref().unwrap_or("none yet");
        writeln!(f, "chain {chain} (genesis validators root)")?;
        for share in &self.shares {
            let ShownShare { source, target, slot, votes, slashable_pairs, .. } = share;
            writeln!(f, "share {}", share.share)?;
            writeln!(f, "  validator   {}", share.validator.as_deref().unwrap_or("unknown (imported)"))?;
            writeln!(f, "  may sign    {}", if share.armed { "yes" } else { "no" })?;
            writeln!(f, "  watermarks  source {source}  target {target}  block slot {slot}")?;
            writeln!(
                f,
                "  recorded    {}, {}",
                plural(*votes, "vote"),
                plural(*slashable_pairs, "slashable pair")
            )?;
        }
        write!(
            f,
            "{}, {}",
            plural(self.shares.len(), "share"),
            plural(self.slashable_pairs, "slashable pair")
        )
    }
}
