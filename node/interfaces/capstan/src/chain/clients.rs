//! Finds the network and its clients, by flags and by a node's configuration.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use alloy_primitives::Address;
use common::time::unix_seconds;
use common::{SafeUrl, address, networks, urls};
use daemon::config::NodeConfig;
use registry::{Probe, Timing};
use staking::ChainError;
use staking::chain::Registry;
use staking::chain::beacon::Beacon;
use types::NetworkRules;

use super::args::ChainArgs;
use crate::commands::node_args::{default_config, locate};
use crate::exit::usage;
use crate::output::Output;

const UNNAMED: &str = "no network specified: pass --config, or --network and --execution-url";

/// For all the requests by which one of several execution clients is tried.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(10);

/// The time of a client's head, in Unix seconds, if it serves recent blocks.
async fn try_client(url: &str, network: &NetworkRules) -> Result<u64, String> {
    let url: SafeUrl = urls::with_scheme(url).parse().map_err(|_| "its URL is invalid".to_owned())?;
    let trial = async {
        let probe = Probe::connect(url.expose(), network, TRIAL_TIMEOUT).await?;
        probe.check_serves_blocks().await.map(|()| probe.head_time)
    };
    match tokio::time::timeout(TRIAL_TIMEOUT, Box::pin(trial)).await {
        Ok(outcome) => outcome.map_err(|error| error.to_string()),
        Err(_) => Err(format!("{url}: no response in time")),
    }
}

/// Puts first the first client that serves recent blocks and is at the head; if none is at the head, the one
/// that is furthest. A command stays with its client, so one that fails in part must not be chosen.
async fn best_first(mut urls: Vec<String>, network: &NetworkRules, out: Output) -> Vec<String> {
    if urls.len() < 2 {
        return urls;
    }
    let late_after = Timing::of(network).late_after.as_secs();
    let mut best: Option<(usize, u64)> = None;
    for (place, url) in urls.iter().enumerate() {
        match try_client(url, network).await {
            Ok(time) => {
                if best.is_none_or(|(_, newest)| time > newest) {
                    best = Some((place, time));
                }
                if unix_seconds().saturating_sub(time) <= late_after {
                    break;
                }
            }
            Err(why) => out.note(format_args!("warning: an execution client fails: {why}")),
        }
    }
    if let Some((place, _)) = best {
        let url = urls.remove(place);
        urls.insert(0, url);
    }
    urls
}

/// The network of a configuration, if it names one.
fn network_of(config: &NodeConfig) -> anyhow::Result<Option<NetworkRules>> {
    let is_named = config.network.name.is_some() || config.network.file.is_some();
    is_named.then(|| daemon::setup::rules(config)).transpose()
}

impl ChainArgs {
    /// The default configuration, unless flags make it needless or name another network.
    fn default_file(&self) -> anyhow::Result<Option<&'static Path>> {
        let is_needed = self.config.is_none() && (self.network.is_none() || self.execution_url.is_none());
        let Some(file) = default_config().filter(|_| is_needed).map(Path::new) else { return Ok(None) };
        let Some(network) = &self.network else { return Ok(Some(file)) };
        Ok((network_of(&locate(file)?)? == Some(networks::by_name_or_file(network)?)).then_some(file))
    }

    /// The configuration that gives what the flags do not.
    pub(crate) fn configuration(&self) -> anyhow::Result<Option<NodeConfig>> {
        let file = self.default_file()?.map(PathBuf::from).or_else(|| self.config.clone());
        file.as_deref().map(locate).transpose()
    }

    /// Says which configuration a transaction is made by, if the command line does not.
    pub(crate) fn tell_default(&self, out: Output) -> anyhow::Result<()> {
        if let Some(file) = self.default_file()? {
            out.note(format_args!("using {}, network {}", file.display(), self.rules()?.name));
        }
        Ok(())
    }

    pub(crate) fn rules(&self) -> anyhow::Result<NetworkRules> {
        match (&self.network, self.configuration()?) {
            (Some(network), _) => Ok(networks::by_name_or_file(network)?),
            (None, Some(config)) => network_of(&config)?
                .ok_or_else(|| usage("the configuration names no network: pass --network")),
            (None, None) => Err(usage(UNNAMED)),
        }
    }

    /// The flag's execution client, or else the configured ones.
    pub(crate) fn execution_urls(&self) -> anyhow::Result<Vec<String>> {
        Ok(match &self.execution_url {
            Some(url) => vec![urls::only(url).map_err(|why| usage(format!("--execution-url: {why}")))?],
            None => self.configuration()?.map(|config| config.execution.urls).unwrap_or_default(),
        })
    }

    /// The flag's beacon node, or else the configured ones.
    pub(crate) fn beacon_urls(&self) -> anyhow::Result<Vec<String>> {
        Ok(match &self.beacon_url {
            Some(url) => vec![url.clone()],
            None => self.configuration()?.map(|config| config.beacon.urls).unwrap_or_default(),
        })
    }

    /// The first beacon node that works; `None` if none is named.
    pub(crate) async fn beacon(&self) -> anyhow::Result<Option<Beacon>> {
        let mut first_failure = None;
        for url in self.beacon_urls()? {
            match Beacon::connect(&url, &self.rules()?).await {
                Ok(beacon) => return Ok(Some(beacon)),
                Err(failure) => first_failure = first_failure.or(Some(failure)),
            }
        }
        first_failure.map_or(Ok(None), |failure| Err(staking::Error::Beacon(failure).into()))
    }

    /// The owners whose validators or clusters an observer's configuration names.
    pub(crate) fn observed_owners(&self) -> anyhow::Result<BTreeSet<Address>> {
        let Some(NodeConfig { observer, .. }) = self.configuration()? else { return Ok(BTreeSet::new()) };
        let entries = observer.owners.iter().chain(&observer.clusters);
        Ok(entries.filter_map(|entry| address::parse(entry.split(':').next()?).ok()).collect())
    }

    /// The one owner that the configuration observes, if it is only one.
    pub(crate) fn observed_owner(&self) -> anyhow::Result<Option<Address>> {
        let owners = self.observed_owners()?;
        Ok(owners.first().copied().filter(|_| owners.len() == 1))
    }

    /// Opens the network's registry.
    ///
    /// # Errors
    /// The network cannot be read, or [`ChainError`].
    pub async fn open(&self) -> anyhow::Result<Registry> {
        self.registry(Output::new(false)).await
    }

    /// As [`Self::open`], reporting to `out`, so that `--json` never prompts.
    pub(crate) async fn registry(&self, out: Output) -> anyhow::Result<Registry> {
        let network = self.rules()?;
        let (registry, spares) = Box::pin(self.connect(&network, out)).await?;
        let registry = self.basis.apply_to(registry.with_reporter(Arc::new(out)))?;
        let Some(config) = self.configuration()? else { return Ok(registry) };
        // In the node's order: its other clients, those for history, its checkpoint.
        let history = spares.iter().chain(&config.execution.history_urls).filter_map(|url| url.parse().ok());
        let registry = registry.with_history_urls(history.collect());
        Ok(match config.checkpoint.sources().filter(|_| !self.basis.is_given()) {
            Some(sources) if Box::pin(registry.is_pruned()).await? => registry.with_checkpoint(sources),
            _ => registry,
        })
    }

    /// Connects to the best execution client that works. Also returns those that it has not given up.
    async fn connect(&self, network: &NetworkRules, out: Output) -> anyhow::Result<(Registry, Vec<String>)> {
        let mut clients = best_first(self.execution_urls()?, network, out).await.into_iter();
        let mut first_failure = None;
        while let Some(url) = clients.next() {
            match Registry::open(&url, network).await {
                Ok(registry) => return Ok((registry, clients.collect())),
                Err(error @ ChainError::Url { .. }) => return Err(usage(error.to_string())),
                Err(error) => first_failure = first_failure.or(Some(error)),
            }
        }
        Err(match (first_failure, self.default_file()?) {
            (Some(error), Some(file)) => {
                out.note(format_args!("using {}", file.display()));
                error.into()
            }
            (Some(error), None) => error.into(),
            (None, None) if self.config.is_none() => usage(format!(
                "no execution client for network {}: pass --execution-url, or the --config of a node on that network",
                network.name
            )),
            (None, _) => usage("the configuration names no execution client: pass --execution-url"),
        })
    }
}
