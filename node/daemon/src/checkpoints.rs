//! Checkpoints as the node meets them: fetched for the registry, served on the API, written for a command.

use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::num::NonZeroU64;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Context;
use api_client::checkpoints::{Offer, Offers, Source, Sources};
use checkpoint::{Archive, CheckpointError};
use common::files;
use futures::future::BoxFuture;
use health::Reason;
use registry::{CheckpointSource, Completeness, Finding, Follower, Registry, ShareFault, UnprovenShares};
use types::{NetworkRules, Root};
use url::Url;

use crate::config::NodeConfig;
use crate::errors::usage;

/// The sources of the configuration, as the registry asks them.
struct Fetcher {
    sources: Option<Sources>,
    rules: Arc<NetworkRules>,
    /// Those of the last checkpoint that was fetched: at most a few for each source.
    warnings: Mutex<Vec<String>>,
}

impl CheckpointSource for Fetcher {
    fn fetch<'a>(&'a self, newer_than: Option<u64>, to: &'a Path) -> BoxFuture<'a, Result<Root, String>> {
        Box::pin(async move {
            let sources = self
                .sources
                .as_ref()
                .ok_or("checkpoint.sources is empty: add a source, or set execution.history_urls")?;
            tracing::info!("fetching a checkpoint");
            let found =
                sources.fetch(&self.rules, newer_than, to).await.map_err(|error| error.to_string())?;
            found.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
            *self.warnings.lock().unwrap_or_else(PoisonError::into_inner) = found.warnings;
            Ok(found.head.digest)
        })
    }
}

/// What a running node has to do with checkpoints.
pub struct Checkpoints {
    fetcher: Arc<Fetcher>,
    /// Of downloads, if it serves any.
    pace: Option<NonZeroU64>,
}

impl Checkpoints {
    /// Gives the follower what the configuration has in place of old blocks.
    pub(crate) fn equip(
        config: &NodeConfig,
        rules: &Arc<NetworkRules>,
        registry: &Registry,
        mut follower: Follower,
    ) -> anyhow::Result<(Self, Follower)> {
        let section = &config.checkpoint;
        let fetcher = Arc::new(Fetcher {
            sources: section.sources(),
            rules: Arc::clone(rules),
            warnings: Mutex::default(),
        });
        let history: Result<Vec<Url>, _> =
            config.execution.history_urls.iter().map(|url| url.parse()).collect();
        follower = follower
            .with_history_urls(&history.map_err(|error| usage(format!("execution.history_urls: {error}")))?);
        // `trust_shares` also holds for a checkpoint whose sources are no longer named.
        if fetcher.sources.is_some() || rests_on_checkpoint(&registry.completeness().borrow()) {
            let unproven = if section.trust_shares { UnprovenShares::Sign } else { UnprovenShares::Hold };
            follower = follower.with_checkpoints(Arc::clone(&fetcher) as _, unproven);
        }
        if section.serve {
            follower = follower.completing_checkpoints();
        }
        Ok((Self { fetcher, pace: section.pace() }, follower))
    }

    /// What an operator should know of the checkpoint and its sources.
    pub(crate) fn reasons(&self, registry: &Registry, rules: &NetworkRules) -> Vec<Reason> {
        let wrong = basis(&registry.completeness().borrow(), rules).filter(api::Basis::is_wrong);
        let wrong = wrong.map(|basis| Reason::CheckpointWrong { detail: format!("the registry {basis}") });
        let warnings = self.fetcher.warnings.lock().unwrap_or_else(PoisonError::into_inner).clone();
        warnings.into_iter().map(|detail| Reason::CheckpointWarning { detail }).chain(wrong).collect()
    }

    /// Those for the API, if they are served.
    pub(crate) fn served(&self, registry: &Registry, node: &str) -> Option<Arc<dyn api::Checkpoints>> {
        let (registry, node) = (registry.clone(), node.to_owned());
        Some(Arc::new(Served { pace: self.pace?, registry, node }))
    }
}

fn rests_on_checkpoint(known: &Completeness) -> bool {
    known.checkpoint.is_some_and(|basis| basis.finding == Finding::Unread)
}

/// Why the operator signs nothing, if that is because all its shares wait for the audit.
pub(crate) fn obstacle(registry: &Registry) -> Option<Reason> {
    let (known, set) = (*registry.completeness().borrow(), registry.set());
    let basis = known.checkpoint.filter(|_| rests_on_checkpoint(&known) && set.own_operator.is_some())?;
    let may_wait = !basis.signs_unproven && !basis.is_operator_new && set.own_active().next().is_none();
    let waits = |key| set.share_fault(key) == Some(ShareFault::Unproven);
    (may_wait && set.validators().keys().any(waits)).then_some(Reason::CheckpointAudit)
}

/// The checkpoint of a registry, for the status.
pub(crate) fn basis(known: &Completeness, rules: &NetworkRules) -> Option<api::Basis> {
    let basis = known.checkpoint?;
    let since_first = |block: u64| block.saturating_sub(rules.deploy_block);
    let read = since_first(known.proven.unwrap_or_default()).saturating_mul(100)
        / since_first(basis.block.number).max(1);
    Some(api::Basis {
        block: basis.block.number,
        digest: basis.digest.to_string(),
        finding: basis.finding.name().to_owned(),
        audited_percent: if rests_on_checkpoint(known) { read.min(100) } else { 100 },
        trusts_shares: basis.signs_unproven,
    })
}

struct Served {
    registry: Registry,
    node: String,
    pace: NonZeroU64,
}

impl api::Checkpoints for Served {
    fn offers(&self) -> Result<Offers, String> {
        let (archive, known) = (self.registry.checkpoints(), *self.registry.completeness().borrow());
        let blocks = archive.offered();
        if blocks.is_empty() {
            let is_proven = known.proven >= self.registry.status().block.map(|block| block.number);
            return Err(if archive.is_whole() {
                "this node has read too few blocks for a checkpoint: try again later".to_owned()
            } else if is_proven {
                CheckpointError::NotKept.to_string()
            } else {
                "this node's registry is not verified as complete yet: use another source, or wait until its status shows it as complete".to_owned()
            });
        }
        let checkpoints: Result<_, _> =
            blocks.into_iter().map(|block| archive.head(block).map(Offer::from)).collect();
        Ok(Offers { node: self.node.clone(), checkpoints: checkpoints.map_err(|error| error.to_string())? })
    }

    fn write(&self, block: u64, to: &mut dyn Write) -> io::Result<()> {
        self.registry.checkpoints().write(block, to).map(drop).map_err(io::Error::other)
    }

    fn bytes_per_second(&self) -> NonZeroU64 {
        self.pace
    }
}

/// Writes a checkpoint of a node that runs or does not: of this block, or the newest that all nodes offer, or on a young chain of the last
/// block that was read.
///
/// # Errors
/// The file exists or cannot be written, or the data folder has no such checkpoint.
pub fn write(config: &NodeConfig, block: Option<u64>, path: &Path) -> anyhow::Result<Offer> {
    files::refuse_existing(path)?;
    let archive = Archive::read_only(&config.data_dir, &crate::setup::rules(config)?)?;
    let offered = archive.offered();
    let block = block.or(offered.first().copied()).or(archive.newest()).ok_or(CheckpointError::NotKept)?;
    archive
        .head(block)
        .with_context(|| format!("this node only serves checkpoints for blocks {offered:?}"))?;
    let draft = path.with_added_extension("part");
    let write = || -> anyhow::Result<_> {
        let mut file = BufWriter::new(File::create(&draft)?);
        let head = archive.write(block, &mut file)?;
        file.into_inner()?.sync_all()?;
        files::publish_new(&draft, path)?;
        Ok(head.into())
    };
    let written = write().with_context(|| format!("cannot write {}", path.display()));
    let _published = std::fs::remove_file(&draft);
    written
}

/// The checkpoints of one source, newest first.
///
/// # Errors
/// It is no source, or has none.
pub async fn show(source: &str) -> anyhow::Result<Vec<Offer>> {
    let source: Source = source.parse().map_err(usage)?;
    let heads = source.heads().await.map_err(|why| anyhow::anyhow!("{source}: {why}"))?;
    Ok(heads.into_iter().map(Offer::from).collect())
}

/// What the sources of a configuration have now, for `run --check`.
///
/// # Errors
/// They give no checkpoint.
pub async fn probe(config: &NodeConfig, rules: &NetworkRules) -> Option<anyhow::Result<String>> {
    let sources = config.checkpoint.sources()?;
    let words = match sources.find(rules, None).await {
        Ok(found) => {
            let (block, digest) = (found.head.block, found.head.digest);
            let first = format!(
                "{digest} at block {block}, from {}",
                common::words::plural(found.sources.len(), "source")
            );
            [vec![first], found.warnings].concat().join("; ")
        }
        // Sources move on, and a node with a registry starts without them.
        Err(error) if config.data_dir.join(store::DatabaseFile::Registry.name()).exists() => {
            format!("no checkpoint available (only needed after long downtime): {error}")
        }
        Err(error) => return Some(Err(error.into())),
    };
    Some(Ok(words))
}
