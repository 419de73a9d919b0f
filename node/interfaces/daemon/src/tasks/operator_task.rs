//! The operator's task: waits until the contract is synced to the head and this operator is registered, then
//! forwards every registry change.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Result, anyhow};
use api_client::ErrorCode;
use arc_swap::ArcSwapOption;
use beacon::BeaconNodes;
use journal::DutyLog;
use network::{NetworkConfig, NetworkEvent, NetworkHandle};
use operator::{
    CryptoPool, DuplicateInstance, Lease, OperatorIdentity, OperatorInputs, OperatorKey, OperatorService,
    Overview, ProposalConfig, RegistrySnapshot, SafetyConfig, ShareLoader, SnapshotBuilder,
};
use registry::{Registry, RegistryStatus, ValidatorSet};
use tokio::sync::{mpsc, watch};
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;
use types::{Address, ChainRules, OperatorId};
use vault::Vault;

use crate::errors::decide_as;
use crate::tasks::takeover::Takeover;

/// Inputs of the operator service (the conductor).
pub(crate) struct OperatorParts {
    pub chain: Arc<ChainRules>,
    pub key: OperatorKey,
    pub beacon: BeaconNodes,
    pub vault: Arc<Vault>,
    /// The lease of the standby group, if there is one.
    pub lease: Option<Arc<dyn Lease>>,
    pub armer: Arc<ShareLoader>,
    pub network: NetworkHandle,
    pub events: mpsc::Receiver<NetworkEvent>,
    /// The network under a temporary peer id, for the search for a duplicate instance.
    pub stranger: Option<NetworkConfig>,
    pub registry: Registry,
    pub log: DutyLog,
    pub safety: SafetyConfig,
    pub proposals: ProposalConfig,
    pub skips_silent_leaders: bool,
    pub serve_last: watch::Receiver<BTreeSet<Address>>,
}

/// Starts the conductor when this operator is registered, and tells it of every change of the registry until
/// the node stops. While it runs its overview is in `place`.
pub(crate) async fn run_operator(
    parts: OperatorParts,
    place: Arc<ArcSwapOption<Overview>>,
    stop: CancellationToken,
) -> Result<()> {
    let mut sets = parts.registry.sets();
    let mut running = None;
    let stopping = finish_publishing(stop.clone(), parts.beacon.clone(), publishing_grace(&parts.chain));
    let outcome = tokio::select! {
        biased;
        () = stopping => None,
        ended = follow_registry(parts, &mut sets, &place, &mut running) => Some(ended),
    };
    place.store(None);
    if let Some(conductor) = running {
        conductor.close().await;
    }
    task_result(outcome, &stop).await
}

/// How long a stop waits for a block or payload that is being published: until any payload is due.
pub(crate) fn publishing_grace(chain: &ChainRules) -> Duration {
    chain.network.times().payload_due()
}

/// Waits for `stop`, and then for what is being published: no other operator may have that block or payload.
async fn finish_publishing(stop: CancellationToken, beacon: BeaconNodes, grace: Duration) {
    stop.cancelled().await;
    if tokio::time::timeout(grace, beacon.until_published()).await.is_err() {
        tracing::info!("stopping although a beacon node has not taken our block or payload");
    }
}

/// Returns this task's result. If the registry ended, waits for `stop`, so that the error of the registry's
/// task is not lost.
pub(crate) async fn task_result(outcome: Option<Result<()>>, stop: &CancellationToken) -> Result<()> {
    match outcome {
        None => Ok(()),
        Some(Err(error)) => Err(error),
        Some(Ok(())) => {
            stop.cancelled().await;
            Ok(())
        }
    }
}

/// Ends when the registry does.
async fn follow_registry(
    parts: OperatorParts,
    sets: &mut watch::Receiver<Arc<ValidatorSet>>,
    place: &ArcSwapOption<Overview>,
    running: &mut Option<OperatorService>,
) -> Result<()> {
    // Subscribe before the blocks from the node's downtime are synced.
    let (exits, recipient_changes) = (parts.registry.exits(), parts.registry.recipient_changes());
    let mut statuses = parts.registry.statuses();
    if !wait_for_sync(&mut statuses).await {
        return Ok(());
    }
    let Some(id) = wait_for_registration(sets).await else { return Ok(()) };
    tracing::info!(operator = %id, "this operator is registered");
    let takeover = match parts.lease {
        None => Takeover::begin(Arc::clone(&parts.vault), parts.armer, &parts.chain).await?,
        // The shared history is complete. A standby runs no duplicate search, so it must not declare a
        // restored history complete.
        Some(_) => None,
    };
    let set = sets.borrow_and_update().clone();
    let (mut builder, first) = build_directory(SnapshotBuilder::default(), set).await?;
    let (directories, followed) = watch::channel(first);
    let parts = OperatorInputs {
        rules: parts.chain,
        identity: OperatorIdentity::new(id, parts.key).with_lease(parts.lease),
        pool: CryptoPool::start()?,
        beacon: parts.beacon,
        vault: parts.vault,
        network: parts.network,
        events: parts.events,
        stranger: parts.stranger,
        directories: followed,
        registry: statuses,
        log: parts.log,
        safety: parts.safety,
        proposals: parts.proposals,
        skips_silent_leaders: parts.skips_silent_leaders,
        serve_last: parts.serve_last,
        exits,
        recipient_changes,
    };
    let conductor = running.insert(start(parts).await?);
    let mut copies = conductor.duplicate_instance();
    let overview = conductor.overview();
    place.store(Some(Arc::clone(&overview)));
    let mut taking_over = std::pin::pin!(async {
        if let Some(takeover) = takeover.clone() {
            takeover.finish(&overview).await?;
        }
        std::future::pending().await
    });
    loop {
        tokio::select! {
            biased;
            copy = wait_for_duplicate(&mut copies) => {
                if let Some(takeover) = takeover.clone() {
                    takeover.abandon().await;
                }
                return Err(decide_as(ErrorCode::DuplicateInstance, copy.to_string()));
            }
            task = conductor.wait_for_task_exit() => return task_exit_error(task),
            failed = &mut taking_over => return failed,
            changed = sets.changed() => if changed.is_err() { return Ok(()) },
        }
        let set = sets.borrow_and_update().clone();
        ensure_same_operator(id, set.own_operator)?;
        let directory;
        (builder, directory) = build_directory(builder, set).await?;
        directories.send_replace(directory);
    }
}

/// A node missing a task would look healthy but do nothing.
pub(crate) fn task_exit_error(task: &'static str) -> Result<()> {
    Err(anyhow!("task {task} exited unexpectedly: restart the node, and report this with the log"))
}

/// Waits for a duplicate instance, forever if there is none.
async fn wait_for_duplicate(copies: &mut watch::Receiver<Option<DuplicateInstance>>) -> DuplicateInstance {
    if let Ok(copy) = copies.wait_for(Option::is_some).await
        && let Some(copy) = copy.clone()
    {
        return copy;
    }
    std::future::pending().await
}

/// Waits until this process has synced the contract to the head: data on disk may be stale, and our
/// validators may have moved. False if the registry ends first.
pub(crate) async fn wait_for_sync(statuses: &mut watch::Receiver<RegistryStatus>) -> bool {
    statuses.wait_for(|status| status.block_time.is_some()).await.is_ok()
}

/// Waits until the contract knows this operator's key; `None` if the registry ends first.
pub(crate) async fn wait_for_registration(
    sets: &mut watch::Receiver<Arc<ValidatorSet>>,
) -> Option<OperatorId> {
    sets.wait_for(|set| set.own_operator.is_some()).await.ok()?.own_operator
}

/// The conductor keeps one operator id. A removal is no error: a removed operator has no validators, and so
/// sends nothing.
fn ensure_same_operator(running: OperatorId, now: Option<OperatorId>) -> Result<()> {
    match now {
        Some(now) if now != running => Err(anyhow!(
            "operator id changed: the contract now lists this key as operator {now}, previously {running}; restart the node"
        )),
        Some(_) | None => Ok(()),
    }
}

/// The journal is read at the start, so this is off the I/O threads; the tasks still belong to the runtime.
async fn start(parts: OperatorInputs) -> Result<OperatorService> {
    let runtime = tokio::runtime::Handle::current();
    let start = move || {
        let _inside = runtime.enter();
        OperatorService::start(parts)
    };
    Ok(spawn_blocking(start).await??)
}

pub(crate) async fn build_directory(
    mut builder: SnapshotBuilder,
    set: Arc<ValidatorSet>,
) -> Result<(SnapshotBuilder, Arc<RegistrySnapshot>)> {
    let work = move || {
        let directory = builder.build(&set);
        (builder, directory)
    };
    Ok(spawn_blocking(work).await?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    use futures::FutureExt as _;

    use crate::lifecycle::Tasks;

    #[tokio::test]
    async fn the_task_does_not_end_before_the_registry_said_why_it_ended() {
        let stop = CancellationToken::new();
        assert!(task_result(Some(Ok(())), &stop).now_or_never().is_none());
        stop.cancel();
        task_result(Some(Ok(())), &stop).await.unwrap();
        assert!(task_result(Some(Err(anyhow!("full"))), &CancellationToken::new()).await.is_err());
    }

    #[tokio::test]
    async fn another_live_copy_is_waited_for_without_end_and_asks_for_a_decision() {
        let (tell, mut copies) = watch::channel(None);
        assert!(wait_for_duplicate(&mut copies).now_or_never().is_none());
        let copy = DuplicateInstance {
            operator: OperatorId(5),
            slot: types::Slot(9),
            role: types::RunnerRole::Committee,
            from: "peer".to_owned(),
        };
        tell.send_replace(Some(copy.clone()));
        assert_eq!(wait_for_duplicate(&mut copies).await, copy);
        // The task ends with it, the node stops, and the process has the code of a decision.
        let mut tasks = Tasks::new(CancellationToken::new());
        tasks.open("conductor", Duration::from_secs(5), |_| async move {
            Err(decide_as(ErrorCode::DuplicateInstance, copy.to_string()))
        });
        let error = tasks.run().await.unwrap_err();
        assert!(error.is::<crate::errors::Decision>());
        assert!(format!("{error:#}").contains("stop the other one"), "{error:#}");
        let (tell, mut copies) = watch::channel(None);
        drop(tell);
        assert!(
            wait_for_duplicate(&mut copies).now_or_never().is_none(),
            "a conductor that is gone heard nobody"
        );
    }

    #[test]
    fn another_number_for_our_key_ends_the_task() {
        let one = OperatorId(1);
        assert!(ensure_same_operator(one, Some(one)).is_ok() && ensure_same_operator(one, None).is_ok());
        let error = ensure_same_operator(one, Some(OperatorId(2))).unwrap_err().to_string();
        assert!(error.contains("operator 2, previously 1"), "{error}");
    }
}
