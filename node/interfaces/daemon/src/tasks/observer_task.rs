//! The observer's task: waits until the contract is synced to the head, then forwards every registry change.

use std::sync::Arc;

use arc_swap::ArcSwapOption;
use beacon::BeaconNodes;
use journal::DutyLog;
use network::{NetworkEvent, NetworkHandle};
use operator::dry_run::DryRun;
use operator::{CryptoPool, Observer, ObserverInputs, Overview, SnapshotBuilder, ValidatorSelection};
use registry::Registry;
use tokio::sync::{mpsc, watch};
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;
use types::ChainRules;

use crate::tasks::operator_task::{build_directory, task_exit_error, task_result, wait_for_sync};

/// What an observer needs of the rest of the node.
pub(crate) struct ObserverParts {
    pub chain: Arc<ChainRules>,
    pub selection: ValidatorSelection,
    pub beacon: BeaconNodes,
    pub network: NetworkHandle,
    pub events: mpsc::Receiver<NetworkEvent>,
    pub registry: Registry,
    pub log: DutyLog,
    pub dry_run: Option<Arc<DryRun>>,
}

impl ObserverParts {
    /// Runs until the node stops. Meanwhile the observer's overview is in `place`.
    pub(crate) async fn run(
        self,
        place: Arc<ArcSwapOption<Overview>>,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let mut running = None;
        let outcome = stop.run_until_cancelled(self.follow_registry(&place, &mut running)).await;
        place.store(None);
        if let Some(observer) = running {
            observer.close().await;
        }
        task_result(outcome, &stop).await
    }

    /// Ends when the registry does.
    async fn follow_registry(
        self,
        place: &ArcSwapOption<Overview>,
        running: &mut Option<Observer>,
    ) -> anyhow::Result<()> {
        let Self { chain, selection, beacon, network, events, registry, log, dry_run } = self;
        let (mut sets, mut registry) = (registry.sets(), registry.statuses());
        if !wait_for_sync(&mut registry).await {
            return Ok(());
        }
        let set = sets.borrow_and_update().clone();
        let (mut builder, mut directory) =
            build_directory(SnapshotBuilder::for_selection(selection), set).await?;
        tracing::info!(
            validators = directory.own_validators().count(),
            "running as an observer; this node signs nothing"
        );
        let (surveyed, directories) = watch::channel(directory);
        let parts = ObserverInputs {
            rules: chain,
            pool: CryptoPool::start()?,
            beacon,
            network,
            events,
            directories,
            registry,
            log,
            dry_run,
        };
        let observer = running.insert(spawn_blocking(|| Observer::start(parts)).await??);
        place.store(Some(observer.overview()));
        loop {
            tokio::select! {
                task = observer.wait_for_task_exit() => return task_exit_error(task),
                changed = sets.changed() => if changed.is_err() { return Ok(()) },
            }
            let set = sets.borrow_and_update().clone();
            (builder, directory) = build_directory(builder, set).await?;
            surveyed.send_replace(directory);
        }
    }
}
