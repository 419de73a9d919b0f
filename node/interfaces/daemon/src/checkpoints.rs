//! Registry checkpoints in the node: fetched for the registry, served on the API, written by a command.

mod supply;

use std::path::Path;
use std::sync::Arc;

use api_client::checkpoints::Sources;
use futures::future::BoxFuture;
use health::Reason;
use parking_lot::Mutex;
use registry::{CheckpointSource, Completeness, Finding, Follower, Registry, ShareProofs, UnprovenShares};
use types::{NetworkRules, OperatorId, Root};
use url::Url;

use self::supply::{Served, Supply};
pub use self::supply::{show, write};
use crate::config::NodeConfig;
use crate::errors::usage;

/// Fetches checkpoints from the configured sources.
pub(crate) struct Fetcher {
    sources: Option<Sources>,
    rules: Arc<NetworkRules>,
    /// For the last fetched checkpoint: how many sources offered it, and at most a few warnings per source.
    last: Mutex<(usize, Vec<String>)>,
}

impl Fetcher {
    pub(crate) fn of(config: &NodeConfig, rules: &Arc<NetworkRules>) -> Self {
        Self { sources: config.checkpoint.sources(), rules: Arc::clone(rules), last: Mutex::default() }
    }

    pub(crate) fn last(&self) -> (usize, Vec<String>) {
        self.last.lock().clone()
    }
}

pub(crate) const fn unproven_shares(config: &NodeConfig) -> UnprovenShares {
    if config.checkpoint.trust_shares { UnprovenShares::Sign } else { UnprovenShares::Hold }
}

impl CheckpointSource for Fetcher {
    fn fetch<'a>(&'a self, newer_than: Option<u64>, to: &'a Path) -> BoxFuture<'a, Result<Root, String>> {
        Box::pin(async move {
            let sources = self
                .sources
                .as_ref()
                .ok_or("checkpoint.sources is empty: add a source, or set execution.history_urls")?;
            tracing::info!("fetching a registry checkpoint");
            let found =
                sources.fetch(&self.rules, newer_than, to).await.map_err(|error| error.to_string())?;
            found.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
            *self.last.lock() = (found.sources.len(), found.warnings);
            Ok(found.head.digest)
        })
    }

    fn names(&self) -> Vec<String> {
        self.sources.iter().flat_map(Sources::all).map(ToString::to_string).collect()
    }

    fn proofs<'a>(
        &'a self,
        number: usize,
        block: u64,
        operator: OperatorId,
        to: &'a Path,
    ) -> BoxFuture<'a, Result<(), String>> {
        Box::pin(async move {
            let found = self.sources.as_ref().and_then(|sources| Some((sources, sources.all().get(number)?)));
            let (sources, source) = found.ok_or("no such source")?;
            sources.proofs(source, block, operator.get(), to).await
        })
    }
}

/// A node's checkpoint fetching and serving.
pub struct Checkpoints {
    fetcher: Arc<Fetcher>,
    /// Set if serving.
    pub(crate) supply: Option<Arc<Supply>>,
}

impl Checkpoints {
    /// Configures the follower's history clients and checkpoint sources.
    pub(crate) fn configure_follower(
        config: &NodeConfig,
        rules: &Arc<NetworkRules>,
        registry: &Registry,
        mut follower: Follower,
    ) -> anyhow::Result<(Self, Follower)> {
        let section = &config.checkpoint;
        let fetcher = Arc::new(Fetcher::of(config, rules));
        let history: Result<Vec<Url>, _> =
            config.execution.history_urls.iter().map(|url| url.parse()).collect();
        follower = follower
            .with_history_urls(&history.map_err(|error| usage(format!("execution.history_urls: {error}")))?);
        // `trust_shares` also applies to a checkpoint whose sources are now unset.
        if fetcher.sources.is_some() || rests_on_checkpoint(&registry.completeness().borrow()) {
            follower = follower.with_checkpoints(Arc::clone(&fetcher) as _, unproven_shares(config));
        }
        if section.serve {
            follower = follower.completing_checkpoints();
        }
        Ok((Self { fetcher, supply: Supply::of(config, rules)? }, follower))
    }

    /// Health reasons about the checkpoint and its sources.
    pub(crate) fn reasons(&self, registry: &Registry, rules: &NetworkRules) -> Vec<Reason> {
        let wrong = basis(registry, rules).filter(api::Basis::is_wrong);
        let wrong = wrong.map(|basis| Reason::CheckpointWrong { detail: format!("the registry {basis}") });
        let registry::Oddities { named, more } = registry.set().unconfirmed.clone();
        let odd = (!named.is_empty()).then_some(Reason::CheckpointUnconfirmed { named, more });
        let wrong = wrong.into_iter().chain(missing_proofs(registry)).chain(odd);
        let (_, warnings) = self.fetcher.last();
        warnings.into_iter().map(|detail| Reason::CheckpointWarning { detail }).chain(wrong).collect()
    }

    /// The API's checkpoints, if served.
    pub(crate) fn served(&self, registry: &Registry, node: &str) -> Option<Arc<dyn api::Checkpoints>> {
        let (registry, node) = (registry.clone(), node.to_owned());
        Some(Arc::new(Served { supply: self.supply.clone()?, registry, node }))
    }
}

fn rests_on_checkpoint(known: &Completeness) -> bool {
    known.checkpoint.is_some_and(|basis| basis.finding == Finding::Unread)
}

/// The reason that nothing is signed, if all shares are waiting for their proofs or the audit.
pub(crate) fn obstacle(registry: &Registry) -> Option<Reason> {
    let set = registry.set();
    (set.proofs.waiting > 0 && set.own_active().next().is_none()).then_some(Reason::CheckpointAudit)
}

fn missing_proofs(registry: &Registry) -> impl Iterator<Item = Reason> + use<> {
    let ShareProofs { proven, waiting, unproven_recipients } = registry.set().proofs.clone();
    let detail = registry.status().proofs_missing.unwrap_or_else(|| "looking for their proofs".to_owned());
    let shares = (waiting > 0).then_some(Reason::SharesUnproven { waiting, proven, detail });
    let owners = unproven_recipients.len();
    shares.into_iter().chain((owners > 0).then_some(Reason::FeeRecipientUnproven { owners }))
}

/// The checkpoint of a registry, for the status.
pub(crate) fn basis(registry: &Registry, rules: &NetworkRules) -> Option<api::Basis> {
    let (known, set) = (*registry.completeness().borrow(), registry.set());
    let count = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    let basis = known.checkpoint?;
    let since_first = |block: u64| block.saturating_sub(rules.deploy_block);
    let read = since_first(known.proven.max(known.audit.and_then(|audit| audit.read)).unwrap_or_default())
        .saturating_mul(100)
        / since_first(basis.block.number).max(1);
    Some(api::Basis {
        block: basis.block.number,
        digest: basis.digest.to_string(),
        finding: basis.finding.into(),
        audited_percent: if rests_on_checkpoint(&known) { read.min(100) } else { 100 },
        trusts_shares: basis.signs_unproven,
        proven_shares: count(set.proofs.proven),
        waiting_shares: count(set.proofs.waiting),
        unproven_fee_recipients: count(set.proofs.unproven_recipients.len()),
        proofs_missing: registry.status().proofs_missing,
    })
}
