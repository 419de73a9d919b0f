//! Builds and starts all tasks of an operator's node: duty fetching, scheduling, gossip intake and
//! monitoring.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use beacon::BeaconNodes;
use journal::{DutyLog, DutyRecord, LogError};
use network::{NetworkConfig, NetworkEvent, NetworkHandle};
use parking_lot::Mutex;
use registry::{ExitRequest, RecipientChange, RegistryStatus};
use tokio::sync::{Notify, broadcast, mpsc, watch};
use types::rules::ForkLifecycle;
use types::{Address, ChainRules, Slot};
use validation::SeenState;
use vault::Vault;

use crate::batching::single_flight::SingleFlight;
use crate::clock::{SlotClock, unix_millis};
use crate::committee::attestations::batches::{AttestationBatchers, BatchDelays};
use crate::committee::attestations::data::AttestationDataCache;
use crate::committee::blocks::direct_builders::BuilderAuthorisations;
use crate::committee::blocks::settings::ProposalConfig;
use crate::committee::consensus::congestion::Congestion;
use crate::committee::consensus::starts::ConsensusStartRecorder;
use crate::committee::context::Context;
use crate::committee::duties::precedence::SigningThrottle;
use crate::committee::routes::Mailboxes;
use crate::committee::signing::batchers::SigningBatchers;
use crate::committee::signing::recombiner::{RecombineWorker, Recombiner};
use crate::committee::signing::signer::DutySigner;
use crate::committee::submitters::Submitters;
use crate::drops::DropCounters;
use crate::intake::GossipProcessor;
use crate::intake::duplicate_search::DuplicateSearcher;
use crate::intake::verdicts::VerdictCounters;
use crate::ledger::inclusion_tracker::InclusionTracker;
use crate::ledger::journal_writer::JournalWriter;
use crate::ledger::{Ledger, set_outcome};
use crate::monitor::lag;
use crate::monitor::state::SlotMonitors;
use crate::overview::Overview;
use crate::pool::CryptoPool;
use crate::safety::clock_check::{BeaconTimes, max_plausible_slot};
use crate::safety::doppelganger::DoppelgangerHandle;
use crate::safety::duplicate_instance::{DuplicateInstance, SearchStage};
use crate::safety::freshness::RegistryFreshness;
use crate::safety::identity::OperatorIdentity;
use crate::safety::liveness::LivenessWatch;
use crate::safety::signing_guards::SigningGuards;
use crate::safety::used_slots::SentSlots;
use crate::schedule::DutyScheduler;
use crate::schedule::begun_preferences::{StartedPreferences, read_preference_records};
use crate::schedule::fee_recipient_changes::FeeRecipientChanges;
use crate::schedule::head_events::HeadListener;
use crate::schedule::ranking::PriorityUpdater;
use crate::schedule::reminders::ProposerPrepResender;
use crate::state::costs::ClusterCosts;
use crate::state::directory::RegistrySnapshot;
use crate::state::duty_fetcher::DutyFetcher;
use crate::state::exits::ExitTracker;
use crate::state::heads::SeenHead;
use crate::state::preferences::PreferencesCache;
use crate::state::ranks::ClusterPriorities;
use crate::state::registrations::RegistrationCache;
use crate::state::registry_view::GossipRegistryView;
use crate::state::subscriptions::GossipSubscriptions;
use crate::state::validator_statuses::ValidatorStatuses;
use crate::tasks::Tasks;

/// The parts from which [`OperatorService::start`] builds an operator's node: its services (beacon nodes, key
/// vault, network) and settings.
pub struct OperatorInputs {
    /// The rules of the SSV network and its beacon chain.
    pub rules: Arc<ChainRules>,
    /// This operator's id and key.
    pub identity: OperatorIdentity,
    /// The thread pool for cryptography.
    pub pool: CryptoPool,
    /// The beacon nodes.
    pub beacon: BeaconNodes,
    /// The vault, which holds the validator key shares and signs with them under slashing protection.
    pub vault: Arc<Vault>,
    /// The gossip network.
    pub network: NetworkHandle,
    /// Incoming messages and peer events from the gossip network.
    pub events: mpsc::Receiver<NetworkEvent>,
    /// Configuration for joining the gossip network under a temporary peer id, to search for a duplicate
    /// instance of this operator. If `None`, a duplicate that uses the same network key cannot be detected.
    pub stranger: Option<NetworkConfig>,
    /// The current operators and validators of the SSV contract, updated on every change.
    pub directories: watch::Receiver<Arc<RegistrySnapshot>>,
    /// How far the registry has synced the SSV contract's events.
    pub registry: watch::Receiver<RegistryStatus>,
    /// The on-disk journal of duty records.
    pub log: DutyLog,
    /// Settings of the safety checks that apply in addition to slashing protection.
    pub safety: SafetyConfig,
    /// Settings for block proposals.
    pub proposals: ProposalConfig,
    /// Whether to skip a QBFT round at once if its leader has been offline for a long time.
    pub skips_silent_leaders: bool,
    /// The validator owners whose duties get the lowest processing priority, updated on every change.
    pub serve_last: watch::Receiver<BTreeSet<Address>>,
    /// Voluntary exits that owners request on the contract.
    pub exits: broadcast::Receiver<ExitRequest>,
    /// Changes of fee recipients.
    pub recipient_changes: broadcast::Receiver<RecipientChange>,
}

/// Settings of the safety checks that protect validators in addition to the slashing protection database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SafetyConfig {
    /// Whether all validators must pass the doppelganger check after a start. New ones always must.
    pub doppelganger: bool,
    /// Whether the node stops when it detects a duplicate instance of this operator.
    pub detect_duplicate_instance: bool,
    /// Maximum age of the last execution block whose SSV contract events we have synced. If that block is
    /// older, this node signs no attestations or blocks. `None` means one epoch.
    pub registry_max_age: Option<Duration>,
}

/// The reason why an operator's or observer's tasks could not be started.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The duty journal cannot be read.
    #[error("the duty journal cannot be read: {0}")]
    Log(#[from] LogError),
    /// The slashing protection database cannot be read.
    #[error("cannot read the pending voluntary exits: {0}")]
    Exits(#[from] vault::HistoryError),
}

/// Starts and owns all background tasks of an operator's node, such as duty scheduling and monitoring.
/// Dropping it aborts them.
pub struct OperatorService {
    context: Arc<Context>,
    overview: Arc<Overview>,
    tasks: Tasks,
}

impl OperatorService {
    /// Starts all tasks of the node. Duties that were unfinished when the node last stopped are first
    /// recorded as failed.
    ///
    /// # Errors
    /// [`StartError`].
    pub fn start(parts: OperatorInputs) -> Result<Self, StartError> {
        let unfinished =
            parts.log.close_open(|record| set_outcome(record, Err(duty::FailureReason::NodeStopped)))?;
        if unfinished > 0 {
            tracing::warn!(
                duties = unfinished,
                "duties left unfinished by the previous run are recorded as failed"
            );
        }
        let clock = Arc::new(SlotClock::new(Arc::clone(&parts.rules)));
        let (spoken, used) = restore_sent_slots(&parts, &clock)?;
        let (context, earlier) = build_shared_context(&parts, &clock)?;
        let routes = Arc::new(Mailboxes::default());
        let registry_view = Arc::new(ArcSwap::from_pointee(GossipRegistryView::default()));
        let overview = Arc::new(Overview {
            clock,
            directory: Arc::clone(&context.directory),
            statuses: context.statuses.clone(),
            duty_cache: Arc::default(),
            ledger: Arc::clone(&context.ledger),
            journal: context.journal.clone(),
            log: parts.log,
            monitors: Arc::clone(&context.monitors),
            doppelganger: context.doppelganger.clone(),
            freshness: context.freshness.clone(),
            verdicts: VerdictCounters::default(),
            drops: context.drops.clone(),
            findings: ArcSwap::default(),
            signing: Some(Arc::clone(&context)),
        });
        let duty_cache = &overview.duty_cache;
        let (fetcher, head_events, heads) = overview.duty_fetching_tasks(&parts.beacon, &registry_view);
        let intake = GossipProcessor {
            context: Arc::clone(&context),
            duty_cache: Arc::clone(duty_cache),
            registry_view,
            routes: Arc::clone(&routes),
            seen: Arc::new(Mutex::new(SeenState::new(parts.rules.network.slots_per_epoch()))),
            verdicts: overview.verdicts.clone(),
        };
        let searcher = DuplicateSearcher {
            context: Arc::clone(&context),
            intake: intake.with_empty_seen_cache(),
            stranger: parts.stranger,
            spoken,
            used: used.clone(),
        };
        let schedule = DutyScheduler {
            searcher: parts.safety.detect_duplicate_instance.then(|| Arc::new(searcher)),
            context: Arc::clone(&context),
            duty_cache: Arc::clone(duty_cache),
            routes: Arc::clone(&routes),
            used: used.clone(),
            heads: heads.clone(),
            changes: FeeRecipientChanges::new(parts.recipient_changes),
            preferences: StartedPreferences::from_records(&earlier),
        };
        let reminders =
            ProposerPrepResender { context: Arc::clone(&context), duty_cache: Arc::clone(duty_cache) };
        let liveness = LivenessWatch {
            clock: Arc::clone(&context.clock),
            beacon: parts.beacon.clone(),
            statuses: context.statuses.clone(),
            registry_snapshot: Arc::clone(&context.directory),
            duty_cache: Arc::clone(duty_cache),
            freshness: context.freshness.clone(),
            vault: parts.vault,
            doppelganger: context.doppelganger.clone(),
            lease: parts.identity.claimed_slots().map(|claims| Arc::clone(&claims.lease)),
        };
        let wake_fetcher = Arc::clone(&fetcher.wake_fetcher);
        let ranking = PriorityUpdater::new(parts.serve_last);
        let follower =
            follow_registry(Arc::clone(&context), routes, wake_fetcher, parts.directories, ranking);

        let mut tasks = Tasks::default();
        tasks.start("registry follower", follower);
        tasks.start("duty fetcher", fetcher.run());
        tasks.start("beacon listener", head_events.run(parts.beacon.subscribe()));
        tasks.start("gossip intake", intake.run(parts.events));
        tasks.start("schedule", schedule.run());
        tasks.start("reminders", reminders.run());
        tasks.start("inclusion tracker", overview.track_inclusions(&parts.beacon, heads));
        tasks.start("monitors", overview.create_monitors(&parts.beacon).run());
        tasks.start("doppelganger check", liveness.run());
        tasks.start("exits", Arc::clone(&context.exits).run(parts.exits));
        tasks.start("checkup", Arc::clone(&overview).run_slot_checks(Arc::clone(&context), used));
        tasks.start("lag", overview.cpu_lag_task(parts.pool));
        Ok(Self { context, overview, tasks })
    }

    /// Waits until one of the tasks ends, and returns its name. A task ends only because of a bug, or because
    /// the service that feeds it has stopped.
    pub async fn wait_for_task_exit(&self) -> &'static str {
        self.tasks.wait_for_failure().await
    }

    /// Stops the tasks and flushes the pending duty records to the journal.
    pub async fn close(&self) {
        self.tasks.stop();
        self.context.journal.flush().await;
    }

    /// Returns a channel that changes once, when a duplicate instance of this operator is detected. This node
    /// then sends no more messages, and the caller must shut it down.
    #[must_use]
    pub fn duplicate_instance(&self) -> watch::Receiver<Option<DuplicateInstance>> {
        self.context.identity.duplicate_detector().subscribe()
    }

    /// Returns a read-only view of the node's validators, duties and gossip.
    #[must_use]
    pub fn overview(&self) -> Arc<Overview> {
        Arc::clone(&self.overview)
    }
}

/// Restores, from the slashing protection database, the slots in which this node may have sent SSV messages
/// before it restarted. Also sets up the detection of a duplicate instance of this operator. Returns the last
/// slot in which the node started consensus, and the slots in which it must not send again.
fn restore_sent_slots(parts: &OperatorInputs, clock: &SlotClock) -> Result<(Slot, SentSlots), StartError> {
    let OperatorInputs { rules, identity, beacon, vault, stranger, safety, .. } = parts;
    let status = beacon.status();
    let witness = BeaconTimes::from_status(&status).drop_offsets_if_too_few(status.nodes.len());
    // Ignore stored consensus slots that are implausibly far in the future: our clock was wrong when they
    // were recorded.
    let spoken = vault
        .last_consensus_slot_up_to(max_plausible_slot(rules, unix_millis(), &witness))?
        .unwrap_or(Slot(0));
    let used = if identity.claimed_slots().is_some() {
        SentSlots::default()
    } else {
        SentSlots::at_startup(rules, unix_millis(), &witness, vault.last_send_slot()?)
    };
    if safety.detect_duplicate_instance {
        let now = clock.slot();
        identity
            .duplicate_detector()
            .enable_after_slot(now.max(spoken).max(used.last_sent_slot(now).unwrap_or(now)));
        // Send no messages until this node has checked that no duplicate instance of this operator is
        // running. Skip the check before genesis, when no instance can be active. Also skip it in a standby
        // (failover) group: there, only the active node checks, which is the one that holds the lease.
        if clock.now().is_some() && identity.claimed_slots().is_none() {
            let presence =
                if stranger.is_some() { SearchStage::Hidden { peers: 0 } } else { SearchStage::Silent };
            identity.duplicate_detector().set_stage(presence);
        }
    }
    Ok((spoken, used))
}

/// Builds the [`Context`] that all committees share, and starts its background tasks. Also returns the
/// records of the proposer preference duties that the node began before it restarted.
fn build_shared_context(
    parts: &OperatorInputs,
    clock: &Arc<SlotClock>,
) -> Result<(Arc<Context>, Vec<DutyRecord>), StartError> {
    let OperatorInputs { identity, pool, beacon, vault, log, safety, .. } = parts;
    let directory = Arc::new(ArcSwap::new(parts.directories.borrow().clone()));
    let exits = Arc::new(ExitTracker::open(Arc::clone(vault), Arc::clone(clock))?);
    let ledger = Arc::new(Ledger::new(Some(identity.id), Arc::clone(&directory), Arc::clone(clock)));
    ledger.load_last_journal_slot(log);
    let doppelganger = DoppelgangerHandle::new(safety.doppelganger);
    let nodes = beacon.clone();
    let freshness =
        RegistryFreshness::new(Arc::clone(clock), parts.registry.clone(), safety.registry_max_age)
            .with_head_slot_source(move || BeaconTimes::from_status(&nodes.status()).newest_block);
    let guards = SigningGuards::new(
        Arc::clone(clock),
        beacon.clone(),
        Arc::clone(vault),
        Arc::clone(&directory),
        freshness.clone(),
        doppelganger.clone(),
    );
    let signer = DutySigner::new(guards, identity.is_local().then(|| pool.clone()));
    let worker = RecombineWorker::new(pool.clone());
    let batch_waits = BatchDelays::new(clock.times());
    let recombiner = Recombiner::start(worker.clone(), clock.times().deferred_batch());
    let batches = AttestationBatchers::start(batch_waits, Arc::clone(clock), &signer, worker, beacon.clone());
    let earlier = read_preference_records(log, &clock.rules().network, clock.slot());
    let context = Arc::new(Context {
        clock: Arc::clone(clock),
        identity: identity.clone(),
        pool: pool.clone(),
        network: parts.network.clone(),
        beacon: beacon.clone(),
        starts: ConsensusStartRecorder::start(signer.clone()),
        signing: SigningBatchers::start(&signer, clock.times()),
        signer,
        attestation_data: AttestationDataCache::new(beacon.clone(), Arc::clone(clock)),
        ledger: Arc::clone(&ledger),
        journal: JournalWriter::start(ledger, log.clone()),
        directory,
        ranks: ClusterPriorities::default(),
        precedence: SigningThrottle::default(),
        congestion: Congestion::default(),
        costs: ClusterCosts::default(),
        recombiner,
        batches,
        drops: DropCounters::default(),
        registrations: RegistrationCache::default(),
        preferences: PreferencesCache::from_records(&earlier),
        authorisations: BuilderAuthorisations::default(),
        submitters: Submitters::start(beacon, clock.times()),
        aggregate_requests: SingleFlight::default(),
        contribution_requests: SingleFlight::default(),
        payload_data_requests: SingleFlight::default(),
        exits,
        statuses: ValidatorStatuses::default(),
        proposals: parts.proposals.clone(),
        skips_silent_leaders: parts.skips_silent_leaders,
        monitors: Arc::default(),
        doppelganger,
        freshness,
        runtime: tokio::runtime::Handle::current(),
    });
    Ok((context, earlier))
}

/// Constructors of the tasks that both an operator's node and an observer run.
impl Overview {
    /// Creates the duty fetcher and the head event listener that wakes it. Also returns a channel with the
    /// latest head.
    pub(crate) fn duty_fetching_tasks(
        &self,
        beacon: &BeaconNodes,
        registry_view: &Arc<ArcSwap<GossipRegistryView>>,
    ) -> (DutyFetcher, HeadListener, watch::Receiver<Option<SeenHead>>) {
        let (heads, seen_heads) = watch::channel(None);
        let fetcher = DutyFetcher {
            clock: Arc::clone(&self.clock),
            beacon: beacon.clone(),
            directory: Arc::clone(&self.directory),
            statuses: self.statuses.clone(),
            duty_cache: Arc::clone(&self.duty_cache),
            recipients: self.freshness.proposal_recipients(),
            registry_view: Arc::clone(registry_view),
            wake_fetcher: Arc::default(),
        };
        let head_events = HeadListener {
            clock: Arc::clone(&self.clock),
            duty_cache: Arc::clone(&self.duty_cache),
            wake_fetcher: Arc::clone(&fetcher.wake_fetcher),
            monitors: Arc::clone(&self.monitors),
            heads,
        };
        (fetcher, head_events, seen_heads)
    }

    /// Returns the task that checks whether each new block includes our attestations, proposals and other
    /// duties.
    pub(crate) fn track_inclusions(
        &self,
        beacon: &BeaconNodes,
        heads: watch::Receiver<Option<SeenHead>>,
    ) -> impl Future<Output = ()> + use<> {
        let Self { ledger, clock, drops, journal, log, .. } = self;
        InclusionTracker::new(Arc::clone(ledger), Arc::clone(clock), drops.clone(), beacon.clone()).run(
            heads,
            journal.clone(),
            log.clone(),
        )
    }

    /// Creates the monitors, which check the clock, the SSV registry, our validators and our committees once
    /// per slot.
    pub(crate) fn create_monitors(&self, beacon: &BeaconNodes) -> SlotMonitors {
        let signer = self.signing.as_ref().map(|context| context.signer.clone());
        SlotMonitors {
            clock: Arc::clone(&self.clock),
            beacon: beacon.clone(),
            statuses: self.statuses.clone(),
            directory: Arc::clone(&self.directory),
            state: Arc::clone(&self.monitors),
            freshness: self.freshness.clone(),
            ledger: Arc::clone(&self.ledger),
            stopped: Box::new(move || signer.as_ref().map(DutySigner::disabled_shares).unwrap_or_default()),
        }
    }

    /// Returns the task that measures CPU lag: how long a job waits before it gets to run.
    pub(crate) fn cpu_lag_task(&self, pool: CryptoPool) -> impl Future<Output = ()> + use<> {
        lag::monitor_cpu_lag(Arc::clone(&self.monitors), pool, self.journal.clone(), self.clock.times())
    }
}

/// Keeps the node up to date with the SSV contract's registry and the SSV fork schedule.
///
/// On every registry change and every slot, it updates the gossip subscriptions, the fork announced to peers
/// and the processing priority of each cluster. A registry change also wakes the duty fetcher.
async fn follow_registry(
    context: Arc<Context>,
    routes: Arc<Mailboxes>,
    wake_fetcher: Arc<Notify>,
    mut directories: watch::Receiver<Arc<RegistrySnapshot>>,
    mut ranking: PriorityUpdater,
) {
    let clock = &context.clock;
    let mut forks = ForkLifecycle::new(Arc::clone(&clock.rules().network), clock.slot());
    let watch = forks.watch();
    let mut presence = context.identity.duplicate_detector().subscribe_to_stage();
    let mut is_new = true;
    let mut joined = None;
    loop {
        let directory = directories.borrow_and_update().clone();
        if is_new {
            context.directory.store(Arc::clone(&directory));
            routes.stop_removed_committees(&directory).await;
            wake_fetcher.notify_one();
        }
        ranking.update(&context, clock.slot()).await;
        forks.advance(clock.slot());
        let subscriptions = GossipSubscriptions::current(&watch);
        let is_hidden = matches!(*presence.borrow_and_update(), SearchStage::Hidden { .. });
        if is_hidden {
            // A duplicate instance may be using our peer id, so stay off the network while checking for one.
            if joined.take().is_some()
                && let Err(error) = context.network.withdraw().await
            {
                tracing::error!(%error, "duplicate instance check: cannot withdraw this node's peer id from the P2P network");
            }
        } else if is_new || joined.as_ref() != Some(&subscriptions) {
            let done = subscriptions.join_topics(&context.network, joined.as_ref(), &directory).await;
            // If subscribing failed, `joined` becomes `None`, so that the next slot retries it.
            joined = done
                .inspect_err(|error| tracing::error!(%error, "cannot announce this node's gossip topics and SSV fork to peers"))
                .ok()
                .map(|()| subscriptions);
        }
        let next = clock.slot_start_ms(clock.next_slot());
        tokio::select! {
            changed = directories.changed() => match changed {
                Ok(()) => is_new = true,
                Err(_) => return,
            },
            // `presence.changed()` cannot fail, because `context` keeps the channel's sender alive.
            _ = presence.changed() => is_new = false,
            _ = clock.try_sleep_until(next) => is_new = false,
        }
    }
}
