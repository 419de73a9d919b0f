//! Serves checkpoints and their receipt proofs on the API, exports them, and lists them.

use std::fmt::Arguments;
use std::fs::File;
use std::io::{self, BufWriter, Write};
use std::num::{NonZeroU32, NonZeroU64};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use api_client::ErrorCode;
use api_client::checkpoints::{Offer, Offers, Proofs, Source, Sources};
use checkpoint::{Archive, CheckpointError, Coverage, Head, ProofStore, Wanted};
use common::{Backoff, Reporter, files};
use execution::{Clients, IsBusy, Pacer};
use parking_lot::Mutex;
use registry::{Collector, MissingProofs, Registry, Timing};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep};
use types::NetworkRules;
use url::Url;

use crate::config::NodeConfig;
use crate::errors::{coded, usage};

/// Proof requests per second, two per block: for a node, which has duties, and for an interactive command.
const NODE_PACE: Option<NonZeroU32> = NonZeroU32::new(10);
const COMMAND_PACE: Option<NonZeroU32> = NonZeroU32::new(50);
/// Poll interval for new checkpoints.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Backoff after a client or disk error ends a run.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(10), Duration::from_secs(3_600));
/// Retry interval for blocks that no client had.
const RETRY_INTERVAL: Duration = Duration::from_secs(24 * 3_600);

fn parse_urls(setting: &str, urls: &[String]) -> anyhow::Result<Vec<Url>> {
    let urls: Result<_, url::ParseError> = urls.iter().map(|url| url.parse()).collect();
    urls.map_err(|error| usage(format!("{setting}: {error}")))
}

fn background_clients(
    urls: &[Url],
    history: &[Url],
    rules: &NetworkRules,
    pacer: Pacer,
    is_asked: bool,
) -> Clients {
    Clients::new(urls, Timing::of(rules).request).with_history(history).for_guest(pacer, is_asked)
}

/// Builds receipt proofs from execution clients, and takes older ones from the configured checkpoint files.
struct ProofGatherer {
    store: ProofStore,
    /// Used only once: each may be a large download.
    files: Mutex<Option<Sources>>,
    /// Staging file for fetched proofs.
    fetched: PathBuf,
}

impl ProofGatherer {
    fn of(config: &NodeConfig, rules: &NetworkRules) -> Self {
        let (store, fetched) =
            (ProofStore::open(&config.data_dir, rules), config.data_dir.join("proofs.new"));
        Self { store, files: Mutex::new(config.checkpoint.sources()), fetched }
    }

    async fn gather(
        &self,
        (head, wanted): (Head, &Wanted),
        first: u64,
        clients: &Clients,
        reporter: &dyn Reporter,
    ) -> (Coverage, Option<MissingProofs>) {
        let collector = || Collector::new(self.store.clone(), head, wanted.clone(), first);
        let mut outcome = collector().run(clients, reporter).await;
        let is_pruned = |missing: &Option<MissingProofs>| *missing == Some(MissingProofs::Pruned);
        let sources = self.files.lock().take_if(|_| is_pruned(&outcome.1));
        let Some(sources) = sources else { return outcome };
        for source in sources.all() {
            // A node serves one operator's proofs at a time; a file has all, for any id.
            if is_pruned(&outcome.1)
                && !matches!(source, Source::Node(_))
                && sources.proofs(source, head.block, 0, &self.fetched).await.is_ok()
                && self.store.adopt(&self.fetched).is_ok()
            {
                outcome = collector().run(clients, reporter).await;
            }
        }
        outcome
    }
}

/// The state for serving checkpoints, besides the registry.
pub(crate) struct Supply {
    pace: NonZeroU64,
    rules: Arc<NetworkRules>,
    history: Vec<Url>,
    gatherer: ProofGatherer,
    /// The checkpoint that proofs were last collected for, and how many it has.
    counted: Mutex<Option<(Head, Proofs)>>,
}

impl Supply {
    /// `None` unless the node serves.
    pub(super) fn of(config: &NodeConfig, rules: &Arc<NetworkRules>) -> anyhow::Result<Option<Arc<Self>>> {
        let Some(pace) = config.checkpoint.pace() else { return Ok(None) };
        let history = parse_urls("execution.history_urls", &config.execution.history_urls)?;
        let gatherer = ProofGatherer::of(config, rules);
        Ok(Some(Arc::new(Self {
            pace,
            rules: Arc::clone(rules),
            history,
            gatherer,
            counted: Mutex::default(),
        })))
    }

    /// Collects proofs for each new checkpoint, forever. No duty needs them, so the audit's setting limits
    /// which clients are asked.
    pub(crate) async fn collect(
        self: Arc<Self>,
        archive: Archive,
        mut urls: watch::Receiver<Vec<Url>>,
        mut audit_pace: watch::Receiver<Option<u32>>,
        is_busy: IsBusy,
    ) {
        loop {
            let (setting, pacer) =
                (*audit_pace.borrow_and_update(), Pacer::new(NODE_PACE, Arc::clone(&is_busy)));
            let clients = background_clients(
                &urls.borrow_and_update(),
                &self.history,
                &self.rules,
                pacer,
                setting.is_some(),
            );
            let may_ask = setting != Some(0) && clients.count() > 0;
            if !may_ask {
                tracing::warn!(
                    "receipt proofs are not collected for the served checkpoints: the audit is off, or all execution clients are hosted; set execution.audit_requests_per_s"
                );
            }
            tokio::select! {
                () = self.collect_with(&archive, &clients), if may_ask => {}
                Ok(()) = audit_pace.changed() => {}
                Ok(()) = urls.changed() => {}
                else => std::future::pending().await,
            }
        }
    }

    async fn collect_with(&self, archive: &Archive, clients: &Clients) {
        // The newest checkpoint whose blocks were all tried, and when to retry them.
        let (mut tried, mut pauses) = (None::<(Head, Instant)>, BACKOFF);
        loop {
            sleep(POLL_INTERVAL).await;
            let Some(block) = archive.offered().first().copied() else { continue };
            tried = tried.filter(|(_, due)| Instant::now() < *due);
            if tried.is_some_and(|(head, _)| head.block == block) {
                continue;
            }
            let before = tried.map(|(head, _)| head);
            match self.collect_for(archive.clone(), block, before, clients).await {
                Ok(head) => {
                    pauses.reset();
                    tried =
                        Some((head, tried.map_or_else(|| Instant::now() + RETRY_INTERVAL, |(_, due)| due)));
                }
                Err(why) => {
                    tracing::warn!(block, "cannot collect receipt proofs for the served checkpoint: {why:#}");
                    sleep(pauses.failed()).await;
                }
            }
        }
    }

    /// Collects proofs for the blocks after the checkpoint tried `before`.
    async fn collect_for(
        &self,
        archive: Archive,
        block: u64,
        before: Option<Head>,
        clients: &Clients,
    ) -> anyhow::Result<Head> {
        let read = spawn_blocking(move || {
            let head = archive.head(block)?;
            // A reorg or an audit may have changed its blocks.
            let before = before.filter(|old| archive.head(old.block).is_ok_and(|now| now == *old));
            Ok::<_, CheckpointError>((head, before, Wanted::of(&archive, &head)?))
        });
        let (head, before, wanted) = read.await??;
        let first = before.map_or(self.rules.deploy_block, |old| old.block.saturating_add(1));
        let (coverage, missing) =
            Box::pin(self.gatherer.gather((head, &wanted), first, clients, &LogReporter)).await;
        let proofs = Proofs::from(coverage);
        *self.counted.lock() = Some((head, proofs));
        match missing {
            Some(failed @ MissingProofs::Failed(_)) => return Err(failed.into()),
            Some(why) if before.is_none() => {
                tracing::warn!(block, %proofs, "the served checkpoint lacks receipt proofs: {why}");
            }
            Some(MissingProofs::Pruned) | None => {}
        }
        Ok(head)
    }
}

/// Logs the progress.
struct LogReporter;

impl Reporter for LogReporter {
    fn note(&self, text: Arguments<'_>) {
        tracing::info!("{text}");
    }

    fn begin(&self, what: &'static str, total: u64) -> Box<dyn FnMut(u64) + Send> {
        self.note(format_args!("{what} for the served checkpoints: {total} blocks"));
        Box::new(drop)
    }
}

/// The API's view of a [`Supply`].
pub(super) struct Served {
    pub registry: Registry,
    pub node: String,
    pub supply: Arc<Supply>,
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
        let counted = *self.supply.counted.lock();
        let proofs = |head| counted.filter(|(of, _)| *of == head).map(|(_, proofs)| proofs);
        let offer = |head: Head| Offer { proofs: proofs(head), ..head.into() };
        let checkpoints: Result<_, _> =
            blocks.into_iter().map(|block| archive.head(block).map(offer)).collect();
        Ok(Offers { node: self.node.clone(), checkpoints: checkpoints.map_err(|error| error.to_string())? })
    }

    fn write(&self, block: u64, to: &mut dyn Write) -> io::Result<()> {
        self.registry.checkpoints().write(block, to).map(drop).map_err(io::Error::other)
    }

    fn write_proofs(&self, block: u64, operator: u64, to: &mut dyn Write) -> io::Result<()> {
        let wanted =
            Wanted::of_operator(&self.registry.checkpoints(), self.supply.rules.contract, operator, block);
        self.supply.gatherer.store.give(&mut wanted.map_err(io::Error::other)?, to)
    }

    fn bytes_per_second(&self) -> NonZeroU64 {
        self.supply.pace
    }
}

/// Exports a checkpoint of a running or stopped node: for `block`, else the newest that all nodes offer, or
/// on a young chain the last synced block. It has all proofs found in the data directory or at the execution
/// clients; `reporter` is warned if some are missing.
///
/// # Errors
/// The file exists or cannot be written, or the node has no such checkpoint.
pub async fn write(
    config: &NodeConfig,
    block: Option<u64>,
    path: &Path,
    reporter: &dyn Reporter,
) -> anyhow::Result<Offer> {
    files::refuse_existing(path)?;
    let rules = crate::setup::rules(config)?;
    let not_kept = || coded(ErrorCode::NotSynced, CheckpointError::NotKept.to_string());
    let archive = match Archive::read_only(&config.data_dir, &rules) {
        Err(CheckpointError::NotKept) => return Err(not_kept().into()),
        opened => opened?,
    };
    let offered = archive.offered();
    let block = block.or(offered.first().copied()).or(archive.newest()).ok_or_else(not_kept)?;
    let head = archive.head(block).with_context(|| {
        coded(ErrorCode::NotFound, format!("this node only serves checkpoints for blocks {offered:?}"))
    })?;
    let urls = parse_urls("execution.urls", &config.execution.urls)?;
    let history = parse_urls("execution.history_urls", &config.execution.history_urls)?;
    // The user asked for this, so hosted clients may be queried too.
    let clients =
        background_clients(&urls, &history, &rules, Pacer::new(COMMAND_PACE, Arc::new(|| false)), true);
    let (gatherer, draft) = (ProofGatherer::of(config, &rules), path.with_added_extension("part"));
    let write = async {
        // Write the rows first: a running node may drop this block before collection ends.
        let mut file = BufWriter::new(File::create(&draft)?);
        archive.write(block, &mut file)?;
        let mut wanted = Wanted::of(&archive, &head)?;
        let (_, missing) = gatherer.gather((head, &wanted), rules.deploy_block, &clients, reporter).await;
        gatherer.store.give(&mut wanted, &mut file)?;
        let file = file.into_inner()?;
        // A file without proofs keeps the head that announces none.
        if file.metadata()?.len() > head.length {
            file.write_all_at(&head.to_bytes_with_proofs(), 0)?;
        }
        files::publish_new(&draft, path)?;
        anyhow::Ok((Proofs::from(wanted.coverage()), missing))
    };
    let written = Box::pin(write).await.with_context(|| format!("cannot write {}", path.display()));
    let _published = std::fs::remove_file(&draft);
    let (proofs, missing) = written?;
    if let Some(why) = missing {
        reporter.note(format_args!(
            "warning: receipt proofs are missing: the file proves {proofs}, and shares without a proof do not sign from it. \
             Cause: {why}, then write it again"
        ));
    }
    Ok(Offer { proofs: Some(proofs), ..head.into() })
}

/// The checkpoints of one source, newest first.
///
/// # Errors
/// Invalid or empty source.
pub async fn show(source: &str) -> anyhow::Result<Vec<Offer>> {
    let source: Source = source.parse().map_err(usage)?;
    source.offers().await.map_err(|why| match source {
        Source::File(_) => usage(format!("{source}: {why}")),
        Source::Node(_) | Source::Download(_) => {
            coded(ErrorCode::CheckpointUnavailable, format!("{source}: {why}")).into()
        }
    })
}
