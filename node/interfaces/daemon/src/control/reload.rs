//! Applies a changed configuration while duties go on. Everything is validated before anything changes.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use api_client::ErrorCode;
use common::time::unix_seconds;
use futures::future::join_all;
use registry::{Probe, ProbeError, Timing};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use types::{Address, NetworkRules};
use url::Url;

use super::named_files::NamedFiles;
use super::start_warnings;
use crate::api_access::reading_token;
use crate::config::{ApiSection, KEYS, Layers, Loaded, NodeConfig, Row, load};
use crate::errors::{coded, usage};
use crate::events::EventSettings;
use crate::logging::LogFilter;
use crate::node::RunningNode;
use crate::operator_names::NamesFile;
use crate::setup::{beacon_settings, execution_urls, watches_relays};

/// The settings that need no restart.
pub const RELOADABLE: [&str; 11] = [
    "execution.urls",
    "execution.audit_requests_per_s",
    "beacon.urls",
    "beacon.agreement",
    "log.level",
    "events.subscribers_file",
    "api.token_file",
    "api.operator_names_file",
    "operator.serve_last",
    "committees.acknowledged",
    "proposals.owners",
];
/// How long a new client has to answer.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
const TOKEN_IS_A_CREDENTIAL: &str =
    "api.token_file is a credential, which systemd copies at the start: restart to replace the token";

/// The configuration in force, and where to read it again.
pub struct Reloader {
    layers: Layers,
    at_start: Arc<Loaded>,
    files: NamedFiles,
    /// The startup settings, plus what reloads changed.
    in_force: Loaded,
    /// Set at startup: `proposals.builder` needs a restart.
    watches_relays: bool,
    config: NodeConfig,
    rules: Arc<NetworkRules>,
    filter: LogFilter,
    execution: watch::Sender<Vec<Url>>,
    audit_pace: watch::Sender<Option<u32>>,
    serve_last: watch::Sender<BTreeSet<Address>>,
}

/// What a reload did.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Reloaded {
    /// Changed settings that are in force now.
    changed: Vec<String>,
    /// Changed settings or files that only a restart puts in force.
    needs_restart: Vec<String>,
    /// Settings that the file cannot change, with the flag or variable that sets them.
    overridden: Vec<String>,
    /// Webhooks and NATS streams that are served now.
    subscribers: usize,
    /// The owners' builder rules that are in force now.
    owner_rules: Vec<api::OwnerRules>,
    /// What a start would warn of, and problems with files that duties do not need.
    warnings: Vec<String>,
}

impl Reloader {
    /// For a node that starts with `loaded`.
    pub fn new(layers: Layers, loaded: Loaded, rules: Arc<NetworkRules>, filter: LogFilter) -> Result<Self> {
        let execution = watch::Sender::new(execution_urls(&loaded.config)?);
        Ok(Self {
            layers,
            files: NamedFiles::read(&loaded.rows, &RELOADABLE),
            in_force: loaded.clone(),
            at_start: Arc::new(loaded.clone()),
            watches_relays: watches_relays(&loaded.config),
            serve_last: watch::Sender::new(loaded.config.operator.served_last()),
            audit_pace: watch::Sender::new(loaded.config.execution.audit_requests_per_s),
            config: loaded.config,
            rules,
            filter,
            execution,
        })
    }

    /// Subscribes to the execution client URLs.
    pub fn execution_urls(&self) -> watch::Receiver<Vec<Url>> {
        self.execution.subscribe()
    }

    /// Subscribes to the registry audit's requests per second.
    pub fn audit_pace(&self) -> watch::Receiver<Option<u32>> {
        self.audit_pace.subscribe()
    }

    /// Subscribes to the owners that are served last.
    pub fn serve_last(&self) -> watch::Receiver<BTreeSet<Address>> {
        self.serve_last.subscribe()
    }

    /// The settings that the node runs with, whatever the file says by now.
    pub(super) const fn in_force(&self) -> &Loaded {
        &self.in_force
    }

    /// Reloads and logs the outcome.
    pub(super) async fn reload(&mut self, node: &RunningNode) -> Result<Reloaded> {
        let outcome = self.apply(node).await.context("nothing was reloaded");
        match &outcome {
            Ok(done) => {
                tracing::info!(changed = ?done.changed, needs_restart = ?done.needs_restart, "configuration reloaded");
            }
            Err(error) => tracing::error!("{error:#}"),
        }
        outcome
    }

    async fn apply(&mut self, node: &RunningNode) -> Result<Reloaded> {
        let layers = self.layers.clone();
        let rules = Arc::clone(&self.rules);
        let read = move || -> Result<_> {
            let loaded = load(&layers)?;
            Ok((EventSettings::read(&loaded.config)?, start_warnings::of(&layers, &loaded, &rules), loaded))
        };
        let (events, mut warnings, Loaded { config: new, rows }) = spawn_blocking(read).await??;
        let files = self.files.clone();
        let at_start = Arc::clone(&self.at_start);
        let is_credential = new.api.token_file.as_deref().is_some_and(common::credentials::holds);
        let require_token = at_start.config.api.require_token;
        let api = ApiSection { require_token, ..new.api.clone() };
        let read = move || (files.changes(&at_start.config), reading_token(&api));
        let (files, required) = spawn_blocking(read).await?;
        let token = required?.or(events.token);
        let (old, urls) = (&self.config, execution_urls(&new)?);
        if new.execution.urls != old.execution.urls {
            test_execution_clients(&urls, &self.rules).await?;
        }
        let settings =
            beacon::Settings { watches_relays: self.watches_relays, ..beacon_settings(&new, &self.rules) };
        let beacon_nodes = match new.beacon == old.beacon {
            true => None,
            false => {
                Some(node.beacon.try_others(&settings, PROBE_TIMEOUT).await.map_err(beacon_replace_error)?)
            }
        };

        let (path, old_names) = (new.api.operator_names_file.clone(), node.operator_names.load_full());
        let before = Arc::clone(&old_names);
        let names = Arc::new(spawn_blocking(move || NamesFile::load(path.as_deref(), &before)).await?);

        // First, as it writes to the journal and so may still fail.
        let subscribers = events.replace_subscribers(node).await?;
        self.filter.set(&new.log.level)?;
        // Until a restart drops `api.require_token`, the API needs a token.
        let keeps_token = token.is_none() && require_token == Some(true);
        let has_new_token = !keeps_token && node.token.replace(token);
        node.operator_names.store(Arc::clone(&names));
        if let Some(nodes) = beacon_nodes {
            node.beacon.replace(nodes);
        }
        if new.execution.urls != old.execution.urls {
            self.execution.send_replace(urls);
        }
        let pace = new.execution.audit_requests_per_s;
        self.audit_pace.send_if_modified(|was| std::mem::replace(was, pace) != pace);
        self.serve_last.send_replace(new.operator.served_last());
        node.acknowledged.store(Arc::new(new.committees.acknowledged()));
        node.owner_rules.replace(new.proposals.by_owner());

        // Rows hide the paths and passwords of URLs, so the values themselves are compared.
        let differs = [
            new.execution.urls != old.execution.urls,
            pace != old.execution.audit_requests_per_s,
            new.beacon.urls != old.beacon.urls,
            new.beacon.agreement != old.beacon.agreement,
            new.log.level != old.log.level,
            new.events.subscribers_file != old.events.subscribers_file,
            has_new_token,
            names != old_names,
            new.operator.served_last() != old.operator.served_last(),
            new.committees.acknowledged() != old.committees.acknowledged(),
            new.proposals.owners != old.proposals.owners,
        ];
        let in_force = &mut self.in_force;
        in_force.rows.retain(|row| !RELOADABLE.contains(&row.key));
        in_force.rows.extend(rows.iter().filter(|row| RELOADABLE.contains(&row.key)).cloned());
        in_force.config.execution.urls.clone_from(&new.execution.urls);
        in_force.config.execution.audit_requests_per_s = pace;
        in_force.config.beacon.urls.clone_from(&new.beacon.urls);
        in_force.config.proposals.owners.clone_from(&new.proposals.owners);
        self.config = new;
        let value =
            |rows: &[Row], key: &str| rows.iter().find(|row| row.key == key).map(|row| row.value.clone());
        let (now, start) = (&self.config, &self.at_start.config);
        let waits = |key: &&str| match *key {
            "execution.history_urls" => now.execution.history_urls != start.execution.history_urls,
            "checkpoint.sources" => now.checkpoint.sources != start.checkpoint.sources,
            "traces.urls" => now.traces.urls != start.traces.urls,
            "standby.etcd_urls" => now.standby.etcd_urls != start.standby.etcd_urls,
            "signer.web3signer_url" => now.signer.web3signer_url != start.signer.web3signer_url,
            "proposals.builders" => now.proposals.builders != start.proposals.builders,
            "api.token_file" => keeps_token,
            _ if RELOADABLE.contains(key) => false,
            _ => files.changed.contains(key) || value(&rows, key) != value(&self.at_start.rows, key),
        };
        warnings.extend(files.problems.iter().cloned());
        warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        let overridden = rows.iter().filter(|row| RELOADABLE.contains(&row.key) && row.overrides_file());
        let notes = names.problem().into_iter().chain(is_credential.then_some(TOKEN_IS_A_CREDENTIAL));
        Ok(Reloaded {
            changed: RELOADABLE
                .iter()
                .zip(differs)
                .filter(|(_, differs)| *differs)
                .map(|(key, _)| (*key).to_owned())
                .collect(),
            needs_restart: KEYS.iter().map(|key| key.path).filter(waits).map(str::to_owned).collect(),
            overridden: overridden.map(|row| format!("{} ({})", row.key, row.source)).collect(),
            subscribers,
            owner_rules: node.shown_owner_rules(),
            warnings: notes.map(str::to_owned).chain(warnings).collect(),
        })
    }
}

fn beacon_replace_error(error: beacon::ReplaceError) -> anyhow::Error {
    if matches!(error, beacon::ReplaceError::NotReady(_)) { error.into() } else { usage(error.to_string()) }
}

/// Fails if any is on another chain, or none is synced.
async fn test_execution_clients(urls: &[Url], rules: &NetworkRules) -> Result<()> {
    let oldest = unix_seconds().saturating_sub(Timing::of(rules).stale_after.as_secs());
    let mut problems = Vec::new();
    for probe in join_all(urls.iter().map(|url| Probe::connect(url, rules, PROBE_TIMEOUT))).await {
        match probe {
            Ok(client) if client.head_time >= oldest => {}
            Ok(client) => problems.push(format!("{}: not synced, at block {}", client.name, client.head)),
            Err(ProbeError::Unfit(error)) => return Err(usage(error.to_string())),
            Err(ProbeError::Failed(why)) => problems.push(why),
        }
    }
    anyhow::ensure!(
        problems.len() < urls.len(),
        coded(
            ErrorCode::ExecutionClientUnavailable,
            format!("none of the new execution clients is ready ({})", problems.join("; "))
        )
    );
    Ok(())
}

impl fmt::Display for Reloaded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "reloaded; event subscribers: {}", self.subscribers)?;
        let lists = [
            ("changed", &self.changed),
            ("needs a restart", &self.needs_restart),
            ("not taken from the file", &self.overridden),
        ];
        lists
            .iter()
            .filter(|(_, keys)| !keys.is_empty())
            .try_for_each(|(title, keys)| write!(f, "\n{title}: {}", keys.join(", ")))?;
        self.owner_rules.iter().try_for_each(|rules| write!(f, "\nproposals for {rules}"))?;
        self.warnings.iter().try_for_each(|warning| write!(f, "\nwarning: {warning}"))
    }
}
