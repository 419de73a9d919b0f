//! An observer is a node without an operator key. It validates and relays the gossip of the committees that
//! it observes, and keeps a ledger of their attestations, sync committee messages and blocks. It has no vault
//! and publishes no messages of its own.

pub mod dry_run;
mod gossip;
mod outcome;
mod pending;

use std::sync::Arc;

use arc_swap::ArcSwap;
use beacon::BeaconNodes;
use journal::DutyLog;
use network::{NetworkEvent, NetworkHandle};
use parking_lot::Mutex;
use registry::RegistryStatus;
use tokio::sync::{Notify, mpsc, watch};
use types::ChainRules;
use types::rules::ForkLifecycle;
use validation::SeenState;

use self::dry_run::{DryRun, DryRunTask};
use self::gossip::GossipHandler;
use self::pending::PendingDuties;
use crate::clock::SlotClock;
use crate::conductor::StartError;
use crate::drops::DropCounters;
use crate::intake::handle_gossip;
use crate::intake::verdicts::VerdictCounters;
use crate::ledger::journal_writer::JournalWriter;
use crate::ledger::{Ledger, set_outcome};
use crate::overview::Overview;
use crate::pool::CryptoPool;
use crate::safety::clock_check::BeaconTimes;
use crate::safety::doppelganger::DoppelgangerHandle;
use crate::safety::freshness::RegistryFreshness;
use crate::state::directory::RegistrySnapshot;
use crate::state::subscriptions::GossipSubscriptions;
use crate::state::validator_statuses::ValidatorStatuses;
use crate::tasks::Tasks;

/// The services and settings needed to start an observer (a node without an operator key) with
/// [`Observer::start`].
pub struct ObserverInputs {
    /// The rules of the SSV network and its beacon chain.
    pub rules: Arc<ChainRules>,
    /// The threads that verify signatures.
    pub pool: CryptoPool,
    /// The beacon nodes.
    pub beacon: BeaconNodes,
    /// The gossip network.
    pub network: NetworkHandle,
    /// Incoming messages and peer events from the gossip network.
    pub events: mpsc::Receiver<NetworkEvent>,
    /// Snapshots of the operators and validators registered in the SSV contract. Each snapshot marks the
    /// observed validators as this node's own.
    pub directories: watch::Receiver<Arc<RegistrySnapshot>>,
    /// How far the registry has synced the SSV contract's events.
    pub registry: watch::Receiver<RegistryStatus>,
    /// The on-disk journal of duty records.
    pub log: DutyLog,
    /// If set, the observer also simulates one operator's duties without signing (`capstan trial`).
    pub dry_run: Option<Arc<DryRun>>,
}

/// A running node that follows committees without an operator key. Dropping it aborts its tasks.
pub struct Observer {
    overview: Arc<Overview>,
    tasks: Tasks,
}

impl Observer {
    /// Starts all tasks of the observer.
    ///
    /// # Errors
    /// [`StartError::Log`].
    pub fn start(parts: ObserverInputs) -> Result<Self, StartError> {
        let ObserverInputs { rules, pool, beacon, network, events, directories, registry, log, dry_run } =
            parts;
        log.close_open(|record| set_outcome(record, Err(duty::FailureReason::NodeStopped)))?;
        let seen = Mutex::new(SeenState::new(rules.network.slots_per_epoch()));
        let clock = Arc::new(SlotClock::new(rules));
        let directory = Arc::new(ArcSwap::new(directories.borrow().clone()));
        let ledger = Arc::new(Ledger::new(None, Arc::clone(&directory), Arc::clone(&clock)));
        ledger.load_last_journal_slot(&log);
        let nodes = beacon.clone();
        let newest_block = move || BeaconTimes::from_status(&nodes.status()).newest_block;
        let node = Arc::new(Overview {
            clock: Arc::clone(&clock),
            directory,
            statuses: ValidatorStatuses::default(),
            duty_cache: Arc::default(),
            ledger: Arc::clone(&ledger),
            journal: JournalWriter::start(Arc::clone(&ledger), log.clone()),
            log,
            monitors: Arc::default(),
            doppelganger: DoppelgangerHandle::default(),
            freshness: RegistryFreshness::new(Arc::clone(&clock), registry, None)
                .with_head_slot_source(newest_block),
            verdicts: VerdictCounters::default(),
            drops: DropCounters::default(),
            findings: ArcSwap::default(),
            signing: None,
        });
        let registry_view = Arc::default();
        let (fetcher, head_events, heads) = node.duty_fetching_tasks(&beacon, &registry_view);
        let pending = Arc::new(PendingDuties::new(Arc::clone(&node)));
        let listener = GossipHandler {
            node: Arc::clone(&node),
            network: network.clone(),
            registry_view,
            seen,
            pending: Arc::clone(&pending),
            dry_run: dry_run.clone(),
        };
        let wake_fetcher = Arc::clone(&fetcher.wake_fetcher);
        let follower = follow_registry(Arc::clone(&node), network.clone(), wake_fetcher, directories);

        let mut tasks = Tasks::default();
        tasks.start("registry follower", follower);
        tasks.start("duty fetcher", fetcher.run());
        tasks.start("beacon listener", head_events.run(beacon.subscribe()));
        tasks.start("lag", node.cpu_lag_task(pool.clone()));
        tasks.start("gossip intake", handle_gossip(listener, pool, network, events));
        if let Some(dry_run) = dry_run {
            let task = DryRunTask::new(dry_run, Arc::clone(&node), beacon.clone(), heads.clone());
            tasks.start("dry run", task.run());
        }
        tasks.start("schedule", pending.run(beacon.clone()));
        tasks.start("inclusion tracker", node.track_inclusions(&beacon, heads));
        tasks.start("monitors", node.create_monitors(&beacon).run());
        Ok(Self { overview: node, tasks })
    }

    /// Waits until one of the observer's tasks ends, and returns that task's name. No task ends in normal
    /// operation.
    pub async fn wait_for_task_exit(&self) -> &'static str {
        self.tasks.wait_for_failure().await
    }

    /// Stops the tasks and flushes the pending duty records to the journal.
    pub async fn close(&self) {
        self.tasks.stop();
        self.overview.journal.flush().await;
    }

    /// Returns a read-only view of the observed validators, their duties and gossip.
    #[must_use]
    pub fn overview(&self) -> Arc<Overview> {
        Arc::clone(&self.overview)
    }
}

/// Follows the SSV registry: keeps the observer's snapshot of operators and validators, and its gossip
/// subscriptions, up to date.
async fn follow_registry(
    node: Arc<Overview>,
    network: NetworkHandle,
    wake_fetcher: Arc<Notify>,
    mut directories: watch::Receiver<Arc<RegistrySnapshot>>,
) {
    let clock = &node.clock;
    let mut forks = ForkLifecycle::new(Arc::clone(&clock.rules().network), clock.slot());
    let mut joined = None;
    loop {
        let directory = directories.borrow_and_update().clone();
        let is_new = !Arc::ptr_eq(&node.directory.swap(Arc::clone(&directory)), &directory);
        forks.advance(clock.slot());
        let wanted = GossipSubscriptions::current(&forks.watch());
        if is_new || joined.as_ref() != Some(&wanted) {
            wake_fetcher.notify_one();
            let done = wanted.join_topics(&network, joined.as_ref(), &directory).await;
            joined = done
                .inspect_err(|error| tracing::error!(%error, "cannot subscribe to topics"))
                .ok()
                .map(|()| wanted);
        }
        tokio::select! {
            changed = directories.changed() => if changed.is_err() { return },
            _ = clock.try_sleep_until(clock.slot_start_ms(clock.next_slot())) => {}
        }
    }
}
