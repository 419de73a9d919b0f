//! Starts the tasks of the conductor.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use arc_swap::ArcSwap;
use beacon::BeaconNodes;
use journal::{DutyLog, LogError};
use network::{NetworkConfig, NetworkEvent, NetworkHandle};
use registry::{ExitRequest, RecipientChange, RegistryStatus};
use tokio::sync::{Notify, broadcast, mpsc, watch};
use types::rules::ForkLifecycle;
use types::{Address, ChainRules, Slot};
use validation::SeenState;
use vault::Vault;

use crate::batching::single_flight::SingleFlight;
use crate::clock::{SlotClock, unix_millis};
use crate::committee::attestations::batches::{AttestationBatches, BatchWaits};
use crate::committee::attestations::data::AttestationDataCache;
use crate::committee::blocks::direct_builders::Authorisations;
use crate::committee::blocks::settings::Proposals;
use crate::committee::consensus::starts::ConsensusStarts;
use crate::committee::context::{Context, start_signing_batcher, start_submission_batchers};
use crate::committee::duties::deferrable::batching_delay;
use crate::committee::duties::precedence::Precedence;
use crate::committee::routes::Routes;
use crate::committee::signing::recombiner::{RecombineWorker, Recombiner};
use crate::committee::signing::signer::Signer;
use crate::drops::Drops;
use crate::intake::Intake;
use crate::intake::duplicate_search::DuplicateSearcher;
use crate::intake::verdicts::Verdicts;
use crate::ledger::inclusion_tracker::InclusionTracker;
use crate::ledger::journal_writer::JournalWriter;
use crate::ledger::{Ledger, settle};
use crate::overview::Overview;
use crate::pool::CryptoPool;
use crate::safety::clock_check::{TimeEvidence, reach};
use crate::safety::doppelganger::DoppelgangerWatch;
use crate::safety::duplicate_instance::{DuplicateInstance, Presence};
use crate::safety::freshness::Freshness;
use crate::safety::guards::{Guards, Monitors};
use crate::safety::identity::Identity;
use crate::safety::lag;
use crate::safety::used_slots::UsedSlots;
use crate::schedule::Schedule;
use crate::schedule::begun_preferences::{BegunPreferences, earlier_preferences};
use crate::schedule::fee_recipient_changes::FeeRecipientChanges;
use crate::schedule::head_events::HeadEvents;
use crate::schedule::ranking::Ranking;
use crate::schedule::reminders::Reminders;
use crate::state::costs::Costs;
use crate::state::directory::Directory;
use crate::state::duty_cache::DutyCache;
use crate::state::duty_fetcher::DutyFetcher;
use crate::state::exits::Exits;
use crate::state::preferences::Preferences;
use crate::state::ranks::Ranks;
use crate::state::registrations::Registrations;
use crate::state::registry_view::DirectoryView;
use crate::state::subscriptions::Subscriptions;
use crate::state::validator_statuses::ValidatorStatuses;
use crate::tasks::Tasks;

/// The services and settings that the conductor works with.
pub struct Parts {
    /// The network and its chain.
    pub rules: Arc<ChainRules>,
    /// This operator.
    pub identity: Identity,
    /// The threads for mathematics.
    pub pool: CryptoPool,
    /// The beacon nodes.
    pub beacon: BeaconNodes,
    /// The vault, with the shares that are armed.
    pub vault: Arc<Vault>,
    /// The gossip network.
    pub network: NetworkHandle,
    /// Its events.
    pub events: mpsc::Receiver<NetworkEvent>,
    /// How to be on the network under another name, to hear another copy of this operator that has the same network key.
    pub stranger: Option<NetworkConfig>,
    /// The registry's state, with every change of it.
    pub directories: watch::Receiver<Arc<Directory>>,
    /// How far the registry is read.
    pub registry: watch::Receiver<RegistryStatus>,
    /// The journal of duties.
    pub log: DutyLog,
    /// What protects the validators beside the signing history.
    pub safety: Safety,
    /// How blocks are built.
    pub proposals: Proposals,
    /// Whether a round is left at once if its leader has long been silent.
    pub skips_silent_leaders: bool,
    /// The owners whose duties go after all others, with every change of them.
    pub serve_last: watch::Receiver<BTreeSet<Address>>,
    /// The exits that owners ask for.
    pub exits: broadcast::Receiver<ExitRequest>,
    /// Changes of fee recipients.
    pub recipient_changes: broadcast::Receiver<RecipientChange>,
}

/// What protects the validators beside the signing history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Safety {
    /// Validators sign nothing slashable before they were seen to be alone.
    pub doppelganger: bool,
    /// The node stops when it hears another live copy of this operator.
    pub second_copy: bool,
    /// No vote and no block is signed when the last block that was read of the contract's chain is older; an epoch when `None`.
    pub registry_max_age: Option<Duration>,
}

/// Why the conductor did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The journal of duties is not usable.
    #[error("the duty journal cannot be read: {0}")]
    Log(#[from] LogError),
    /// The signing history is not usable.
    #[error("cannot read the pending voluntary exits: {0}")]
    Exits(#[from] vault::HistoryError),
}

/// The running conductor. Its tasks end when it is dropped.
pub struct Conductor {
    context: Arc<Context>,
    overview: Arc<Overview>,
    tasks: Tasks,
}

impl Conductor {
    /// Starts everything. Duties that an earlier run left behind are ended first.
    ///
    /// # Errors
    /// [`StartError`].
    pub fn start(parts: Parts) -> Result<Self, StartError> {
        let Parts {
            rules,
            identity,
            pool,
            beacon,
            vault,
            network,
            events,
            stranger,
            directories,
            registry,
            log,
            safety,
            proposals,
            skips_silent_leaders,
            serve_last,
            exits: requests,
            recipient_changes,
        } = parts;
        let left = log.close_open(|record| settle(record, Err(duty::FailureReason::NodeStopped)))?;
        if left > 0 {
            tracing::warn!(
                duties = left,
                "duties left unfinished by the previous run are recorded as failed"
            );
        }
        let clock = Arc::new(SlotClock::new(Arc::clone(&rules)));
        let status = beacon.status();
        let witness = TimeEvidence::of(&status).without_minority_clocks(status.nodes.len());
        // What was said under a clock that was ahead is not another copy's.
        let spoken = vault.last_consensus_within(reach(&rules, unix_millis(), &witness))?.unwrap_or(Slot(0));
        let used = if identity.own_slots().is_some() {
            UsedSlots::default()
        } else {
            UsedSlots::at_start(&rules, unix_millis(), &witness, vault.last_slot()?)
        };
        if safety.second_copy {
            let now = clock.slot();
            identity.duplicate_detector().detect_after(now.max(spoken).max(used.last(now).unwrap_or(now)));
            // Before genesis nobody is at work. In a standby group only the machine with the lease searches.
            if clock.now().is_some() && identity.own_slots().is_none() {
                let is_hidden = stranger.is_some();
                identity.duplicate_detector().set_presence(if is_hidden {
                    Presence::Hidden { peers: 0 }
                } else {
                    Presence::Silent
                });
            }
        }
        let directory = Arc::new(ArcSwap::new(directories.borrow().clone()));
        let exits = Arc::new(Exits::open(Arc::clone(&vault), Arc::clone(&clock))?);
        let statuses = ValidatorStatuses::default();
        let ledger = Arc::new(Ledger::new(Some(identity.id), Arc::clone(&directory), Arc::clone(&clock)));
        ledger.resume_after(&log);
        let watch = DoppelgangerWatch::new(safety.doppelganger);
        let guards = Arc::new(Guards::new(watch.clone()));
        let nodes = beacon.clone();
        let freshness = Freshness::new(Arc::clone(&clock), registry, safety.registry_max_age)
            .with_newest_block(move || TimeEvidence::of(&nodes.status()).newest_block);
        let signer = Signer::new(vault, Arc::clone(&clock), watch, freshness.clone())
            .with_time_of(beacon.clone())
            .with_owners_of(Arc::clone(&directory))
            .with_pool(identity.is_local().then(|| pool.clone()));
        let (aggregates, contributions, registering) =
            start_submission_batchers(&beacon, rules.network.slot_millis());
        let patience = batching_delay(rules.network.slot_millis());
        let (worker, batch_waits) =
            (RecombineWorker::new(pool.clone()), BatchWaits::of(rules.network.slot_millis()));
        let recombiner = Recombiner::start(worker.clone(), patience);
        let batches =
            AttestationBatches::start(batch_waits, Arc::clone(&clock), &signer, worker, beacon.clone());
        let earlier = earlier_preferences(&log, &rules.network, clock.slot());
        let context = Arc::new(Context {
            clock: Arc::clone(&clock),
            identity,
            pool,
            network,
            beacon: beacon.clone(),
            starts: ConsensusStarts::start(signer.clone()),
            signing: start_signing_batcher(&signer, patience),
            signer,
            attestation_data: AttestationDataCache::new(beacon.clone(), Arc::clone(&clock)),
            ledger: Arc::clone(&ledger),
            journal: JournalWriter::start(ledger, log.clone()),
            directory: Arc::clone(&directory),
            ranks: Ranks::default(),
            precedence: Precedence::default(),
            costs: Costs::default(),
            recombiner,
            batches,
            drops: Drops::default(),
            registrations: Registrations::default(),
            preferences: Preferences::of_records(&earlier),
            authorisations: Authorisations::default(),
            aggregates,
            contributions,
            registering,
            aggregate_requests: SingleFlight::default(),
            contribution_requests: SingleFlight::default(),
            payload_data_requests: SingleFlight::default(),
            exits: Arc::clone(&exits),
            statuses: statuses.clone(),
            proposals,
            skips_silent_leaders,
            guards: Arc::clone(&guards),
            freshness: freshness.clone(),
            runtime: tokio::runtime::Handle::current(),
        });
        let (duty_cache, routes) = (Arc::new(DutyCache::default()), Arc::new(Routes::default()));
        let (registry_view, wake_fetcher, verdicts) = (
            Arc::new(ArcSwap::from_pointee(DirectoryView::default())),
            Arc::new(Notify::new()),
            Verdicts::default(),
        );
        let (heads, seen_heads) = watch::channel(None);
        let tracker = InclusionTracker::new(
            Arc::clone(&context.ledger),
            Arc::clone(&context.clock),
            context.drops.clone(),
            beacon.clone(),
        )
        .run(seen_heads.clone(), context.journal.clone());
        let seen = Arc::new(Mutex::new(SeenState::new(rules.network.slots_per_epoch())));

        let duties = DutyFetcher {
            clock: Arc::clone(&clock),
            beacon: beacon.clone(),
            directory: Arc::clone(&directory),
            statuses: statuses.clone(),
            duty_cache: Arc::clone(&duty_cache),
            registry_view: Arc::clone(&registry_view),
            wake_fetcher: Arc::clone(&wake_fetcher),
        };
        let listener = HeadEvents {
            clock: Arc::clone(&clock),
            duty_cache: Arc::clone(&duty_cache),
            wake_fetcher: Arc::clone(&wake_fetcher),
            guards: Arc::clone(&guards),
            heads,
        };
        let intake = Intake {
            context: Arc::clone(&context),
            duty_cache: Arc::clone(&duty_cache),
            registry_view,
            routes: Arc::clone(&routes),
            seen,
            verdicts: verdicts.clone(),
        };
        let searcher = DuplicateSearcher {
            context: Arc::clone(&context),
            intake: intake.with_fresh_seen_state(),
            stranger,
            spoken,
            used: used.clone(),
        };
        let schedule = Schedule {
            searcher: safety.second_copy.then(|| Arc::new(searcher)),
            context: Arc::clone(&context),
            duty_cache: Arc::clone(&duty_cache),
            routes: Arc::clone(&routes),
            used: used.clone(),
            heads: seen_heads,
            changes: FeeRecipientChanges::new(recipient_changes),
            preferences: BegunPreferences::of_records(&earlier),
        };
        let signer = context.signer.clone();
        let monitors = Monitors {
            clock,
            beacon: beacon.clone(),
            statuses,
            directory,
            guards,
            freshness,
            ledger: Arc::clone(&context.ledger),
            stopped: Box::new(move || signer.stopped_shares()),
        };
        let follow =
            follow(Arc::clone(&context), routes, wake_fetcher, directories, Ranking::new(serve_last));
        let mut tasks = Tasks::default();
        tasks.start("registry follower", follow);
        tasks.start("duty fetcher", duties.run());
        tasks.start("beacon listener", listener.run(beacon.subscribe()));
        tasks.start("gossip intake", intake.run(events));
        tasks.start("schedule", schedule.run());
        tasks.start(
            "reminders",
            Reminders { context: Arc::clone(&context), duty_cache: Arc::clone(&duty_cache) }.run(),
        );
        tasks.start("inclusion tracker", tracker);
        tasks.start("monitors", monitors.run());
        tasks.start("exits", exits.run(requests));
        let overview = Arc::new(Overview {
            clock: Arc::clone(&context.clock),
            directory: Arc::clone(&context.directory),
            statuses: context.statuses.clone(),
            duty_cache,
            ledger: Arc::clone(&context.ledger),
            journal: context.journal.clone(),
            log,
            guards: Arc::clone(&context.guards),
            freshness: context.freshness.clone(),
            verdicts,
            drops: context.drops.clone(),
            findings: ArcSwap::default(),
            signing: Some(Arc::clone(&context)),
        });
        tasks.start("checkup", Arc::clone(&overview).run_slot_checks(Arc::clone(&context), used));
        let Context { guards, pool, journal, .. } = &*context;
        tasks.start(
            "lag",
            lag::measure(Arc::clone(guards), pool.clone(), journal.clone(), rules.network.slot_millis()),
        );
        Ok(Self { context, overview, tasks })
    }

    /// Waits until one of the conductor's tasks ends, which none does while the node runs; says which. It is a defect, or the service that
    /// it listens to has ended.
    pub async fn ended(&self) -> &'static str {
        self.tasks.ended().await
    }

    /// Ends the tasks and writes to the journal what is known of duties.
    pub async fn close(&self) {
        self.tasks.stop();
        self.context.journal.flush().await;
    }

    /// Changes once, when another live copy of this operator is heard. This one says nothing more then, and is to be stopped.
    #[must_use]
    pub fn duplicate_instance(&self) -> watch::Receiver<Option<DuplicateInstance>> {
        self.context.identity.duplicate_detector().subscribe()
    }

    /// What it knows of validators, duties and gossip.
    #[must_use]
    pub fn overview(&self) -> Arc<Overview> {
        Arc::clone(&self.overview)
    }
}

/// Takes over every change of the registry's state, and what follows from the forks at each slot: topics, announcement, load, duties, ranks.
async fn follow(
    context: Arc<Context>,
    routes: Arc<Routes>,
    wake_fetcher: Arc<Notify>,
    mut directories: watch::Receiver<Arc<Directory>>,
    mut ranking: Ranking,
) {
    let clock = &context.clock;
    let mut forks = ForkLifecycle::new(Arc::clone(&clock.rules().network), clock.slot());
    let watch = forks.watch();
    let mut presence = context.identity.duplicate_detector().presence();
    let (mut is_new, mut heard) = (true, None);
    loop {
        let directory = directories.borrow_and_update().clone();
        if is_new {
            context.directory.store(Arc::clone(&directory));
            routes.keep_only(&directory).await;
            wake_fetcher.notify_one();
        }
        ranking.update(&context, clock.slot()).await;
        forks.advance(clock.slot());
        let subscriptions = Subscriptions::now(&watch);
        let is_hidden = matches!(*presence.borrow_and_update(), Presence::Hidden { .. });
        if is_hidden {
            // Another copy may be on the network under this name.
            if heard.take().is_some()
                && let Err(error) = context.network.withdraw().await
            {
                tracing::error!(%error, "duplicate instance check: cannot withdraw this node's peer id from the P2P network");
            }
        } else if is_new || heard.as_ref() != Some(&subscriptions) {
            let done = subscriptions.join(&context.network, heard.as_ref(), &directory).await;
            // What was not carried out is tried again at the next slot.
            heard = done
                .inspect_err(|error| tracing::error!(%error, "cannot announce this node's gossip topics and SSV fork to peers"))
                .ok()
                .map(|()| subscriptions);
        }
        let next = clock.start_of(clock.next_slot());
        tokio::select! {
            changed = directories.changed() => match changed {
                Ok(()) => is_new = true,
                Err(_) => return,
            },
            // The sender lives in the context.
            _ = presence.changed() => is_new = false,
            _ = clock.try_sleep_until(next) => is_new = false,
        }
    }
}
