//! Takes a data directory from a contract that SSV has retired to its successor
//! (`decisions/0169-a-retired-contract.md`).
//!
//! Every step can be repeated, and the old registry, by which a start knows that they are due, leaves last.
//! So a start that is killed half-way leaves the rest to the next one.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use alloy_primitives::address;
use anyhow::Context;
use common::files;
use events::{EventLog, Retention};
use health::Reason;
use journal::DutyLog;
use registry::{Armer, HistoryVersion, Nobody};
use signer::RemoteSigner;
use store::{DatabaseFile, HistoryDb, JournalDb, RegistryDb, StoreError};
use types::{Address, NetworkRules, PublicKeyBytes};
use vault::SignerId;

use crate::config::NodeConfig;
use crate::lock_wait::when_free;

/// Hoodi's contract until December 2026.
const OLD_HOODI: Address = address!("0x58410Bef803ECd7E63B23664C586A6DB72DAf59c");
/// Where the old contract's files are moved to, in the data directory.
const ASIDE: &str = "old-contract";
/// In [`ASIDE`]: the old shares, as pairs of validator key and share key.
const SHARES: &str = "shares.json";
/// Besides the registry, these hold nothing but the old contract's state, or points of the old operator id.
const OF_THE_CONTRACT: [&str; 4] = ["registry.check", "checkpoints", "proofs", "score"];
/// Events expire by the configured limits, once the node runs.
const EVERY_EVENT: Retention = Retention { age: Duration::MAX, bytes: u64::MAX };

/// The contract that this network's has replaced.
fn predecessor(rules: &NetworkRules) -> Option<Address> {
    let hoodi = NetworkRules::builtin("hoodi").ok()?;
    (rules.deployment() == hoodi.deployment()).then_some(OLD_HOODI)
}

/// Whether a start would replace this registry.
///
/// # Errors
/// It is of the retired contract, but does not fit the operator key or the signing history.
pub(crate) fn is_retired(
    registry: &RegistryDb,
    rules: &NetworkRules,
    own_text: &str,
    history: Option<&HistoryDb>,
) -> anyhow::Result<bool> {
    let Some(retired) = predecessor(rules) else { return Ok(false) };
    let version = |db: &HistoryDb| HistoryVersion { id: db.id(), generation: db.generation() };
    let history = history.map_or_else(|| Nobody.history_version(), version);
    Ok(registry::is_of_retired_contract(registry, rules, retired, own_text, history)?)
}

/// A starting node's data directory, with the databases that it has opened.
pub(crate) struct DataDir<'a> {
    pub dir: &'a Path,
    pub rules: &'a NetworkRules,
    /// See [`crate::setup::key_text`].
    pub own_text: &'a str,
    pub history: Option<&'a HistoryDb>,
    pub journal: &'a Arc<JournalDb>,
}

impl DataDir<'_> {
    /// Leaves the retired contract, if the directory is still on it, and returns whether it was. Blocks.
    ///
    /// # Errors
    /// As [`is_retired`], and nothing is changed then; or the disk fails.
    pub(crate) fn leave_retired_contract(&self) -> anyhow::Result<bool> {
        let Some(retired) = predecessor(self.rules) else { return Ok(false) };
        let contract = self.rules.contract;
        let events = EventLog::open(Arc::clone(self.journal), self.rules, EVERY_EVENT)?;
        // Then only an old backup can have brought the old registry back.
        let has_left_before = events.follows(contract)?;
        let is_due = match when_free(self.dir, RegistryDb::open_existing) {
            // Its operator has moved it away, as the remedy for a damaged one says.
            Err(StoreError::Missing { .. }) => !has_left_before && events.has_events_of_this_network()?,
            registry => is_retired(&registry?, self.rules, self.own_text, self.history)?,
        };
        if !is_due {
            if !has_left_before {
                // A directory of another network is refused here, before its journal is marked.
                if crate::databases::has_registry(self.dir) {
                    registry::bind(self.dir, self.rules, self.own_text)?;
                }
                events.begin_with_contract(contract)?;
            }
            return Ok(false);
        }

        let aside = self.dir.join(ASIDE);
        files::create_folder(&aside)?;
        let shares = self.history.map(vault::retire_shares).transpose()?.unwrap_or_default();
        let pairs: Vec<_> = shares.iter().map(|signer| (signer.validator, signer.share)).collect();
        files::replace(&aside.join(SHARES), &serde_json::to_vec(&pairs)?)
            .with_context(|| cannot_write(&aside))?;
        let duties = DutyLog::new(Arc::clone(self.journal));
        let last_duty = if has_left_before { None } else { duties.retire_contract()? };
        rewards::retire_contract(self.dir, last_duty).with_context(|| cannot_write(self.dir))?;
        if !has_left_before {
            OF_THE_CONTRACT.iter().try_for_each(|name| self.set_aside(name))?;
            events.report_replaced_contract(retired, contract)?;
        }
        self.set_aside(DatabaseFile::Registry.name())?;
        registry::bind(self.dir, self.rules, self.own_text)?;
        tracing::warn!(
            old = %retired, new = %contract, moved_to = %aside.display(),
            "contract replaced: the registry begins anew, and no share of the old one signs any more; slashing protection, duty records, events and rewards are kept"
        );
        Ok(true)
    }

    fn set_aside(&self, name: &str) -> anyhow::Result<()> {
        let from = self.dir.join(name);
        let to = self.dir.join(ASIDE).join(name);
        let replace = || -> io::Result<()> {
            if !from.try_exists()? {
                return Ok(());
            }
            if to.try_exists()? {
                fs::remove_dir_all(&to)?;
            }
            files::publish_over(&from, &to)?;
            fs::File::open(self.dir)?.sync_all()
        };
        replace().with_context(|| cannot_write(&to))
    }
}

fn cannot_write(path: &Path) -> String {
    format!("cannot write to {}: check the disk and the permissions", path.display())
}

/// Whether the data directory comes from a retired contract, until its operator deletes what was set aside.
#[must_use]
pub fn has_left_one(data_dir: &Path) -> bool {
    data_dir.join(ASIDE).exists()
}

/// What a node that comes from a retired contract must be told about its settings. Nothing in them says
/// which contract an id was meant for.
#[must_use]
pub fn doubtful_settings(config: &NodeConfig) -> Option<String> {
    let settings = [
        ("observer.operators", !config.observer.operators.is_empty()),
        ("observer.clusters", !config.observer.clusters.is_empty()),
        ("committees.acknowledged", !config.committees.acknowledged.is_empty()),
        ("api.operator_names_file", config.api.operator_names_file.is_some()),
        ("events.subscribers_file", config.events.subscribers_file.is_some()),
        ("checkpoint.sources", !config.checkpoint.sources.is_empty()),
    ];
    let set: Vec<_> = settings.into_iter().filter_map(|(name, is_set)| is_set.then_some(name)).collect();
    (!set.is_empty()).then(|| {
        format!(
            "settings may be for the old contract, whose operator ids now belong to others: check {}, and then delete {}",
            set.join(", "),
            config.data_dir.join(ASIDE).display()
        )
    })
}

/// Logs what is left to do after [`DataDir::leave_retired_contract`].
pub(crate) fn log_steps(config: &NodeConfig, has_just_left: bool) {
    if has_just_left && !config.observer.selection().is_observer() {
        tracing::warn!("{}: see HOODI.md in the manual", Reason::ContractReplaced);
    }
    if let Some(warning) = doubtful_settings(config).filter(|_| has_left_one(&config.data_dir)) {
        tracing::warn!("{warning}");
    }
}

/// Takes the old contract's shares out of a remote signer; web3signer would keep them for ever. Call it once
/// the registry has loaded its own, at every start: the signer may have been down at the last one.
pub fn discard_shares(data_dir: &Path, signer: Option<&dyn RemoteSigner>) {
    let Some(signer) = signer else { return };
    let file = data_dir.join(ASIDE).join(SHARES);
    let read = || -> io::Result<Vec<(PublicKeyBytes, PublicKeyBytes)>> {
        Ok(serde_json::from_slice(&fs::read(&file)?)?)
    };
    match read() {
        Ok(pairs) => {
            let shares: Vec<_> =
                pairs.into_iter().map(|(validator, share)| SignerId { validator, share }).collect();
            signer.discard(&shares);
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
        Err(error) => {
            tracing::warn!(file = %file.display(), %error, "cannot read the old contract's shares: delete them from the remote signer by hand");
        }
    }
}
