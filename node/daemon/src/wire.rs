//! The tasks of the node, wired in the order in which they need each other.
//!
//! The API opens first, so that a node which waits for a beacon node says so; it closes last, and so also reports the shutdown.
//! What blocks (databases, arming, parsing keys) runs on threads of its own.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use beacon::BeaconNodes;
use common::files;
use crypto::rsa::OperatorPublicKey;
use journal::DutyLog;
use network::Network;
use operator::{JustifiedEpoch, ShareArmer, SlotClock, TimeEvidence};
use registry::{Armer, Nobody, Registry, RegistryConfig, ShareOpener, Timing};
use staking::chain::beacon::Beacon;
use standby::Election;
use store::{HistoryDb, JournalDb};
use tokio::signal::unix::Signal;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;
use types::{ChainRules, Root};
use url::Url;
use vault::{HistoryBackup, Vault, interchange};

use crate::checkpoints::Checkpoints;
use crate::config::NodeConfig;
use crate::control::reload::Reloader;
use crate::control::server::{Controlled, ExitCodeOf, Socket};
use crate::databases;
use crate::events::{self, EventSettings};
use crate::keys::network_key::KeyLock;
use crate::lifecycle::Tasks;
use crate::lock_wait::when_free;
use crate::operator_names::NamesFile;
use crate::ports::Ports;
use crate::rewards;
use crate::setup::{Setup, key_text};
use crate::slashings::{self, Slashings};
use crate::tasks::accounting::Accounting;
use crate::tasks::ceremonies;
use crate::tasks::journal_upkeep;
use crate::tasks::observer_task::Observing;
use crate::tasks::operator_task::{OperatorParts, run_operator};
use crate::tasks::remote_signer::{self, ConfiguredSigner};
use crate::tasks::spare_clients::SpareClients;
use crate::tasks::standby_group;
use crate::traces::{self, Exporter, Receivers};
use crate::view::standby_group::Candidate;
use crate::view::{Known, View};

/// How long a task may take to stop.
pub(crate) const STOP_TIMEOUT: Duration = Duration::from_secs(5);

/// A node that has opened nothing but its HTTP ports.
pub struct Starting {
    tasks: Tasks,
    ports: Ports,
}

/// The first step of a start, before [`Setup::open`]: says so in the log and at the HTTP ports.
pub async fn begin(config: &NodeConfig, stop: CancellationToken) -> Starting {
    tracing::info!(version = env!("CARGO_PKG_VERSION"), "starting");
    let (mut tasks, mut ports) = (Tasks::new(stop), Ports::default());
    // A port that is taken is tried again after the databases: of a second node in one data folder, that is what to tell.
    let _taken = ports.listen(config, &mut tasks).await;
    Starting { tasks, ports }
}

/// Starts the tasks one after the other and waits until the node is stopped.
///
/// # Errors
/// A task cannot be started, or ended by itself; see [`crate::errors`] for those that a new start does not mend.
pub async fn run(
    Starting { mut tasks, ports }: Starting,
    setup: Setup,
    reloader: Reloader,
    hangups: Signal,
    exit_code: ExitCodeOf,
) -> anyhow::Result<()> {
    match Box::pin(start_tasks(ports, setup, reloader, hangups, exit_code, &mut tasks)).await {
        Ok(()) => tasks.run().await,
        Err(error) => tasks.close(Err(error)).await,
    }
}

/// Starts the tasks. Ends early, without an error, when the node is stopped meanwhile.
async fn start_tasks(
    mut ports: Ports,
    setup: Setup,
    reloader: Reloader,
    hangups: Signal,
    exit_code: ExitCodeOf,
    tasks: &mut Tasks,
) -> anyhow::Result<()> {
    let stop = setup.stop.clone();
    let (key, selection) = (setup.public_key.clone(), setup.config.observer.selection());
    let ceremonies = ceremonies::certificate(&setup.config.dkg)?;
    let event_settings = EventSettings::read(&setup.config)?;
    let receivers = Receivers::read(&setup.config.traces)?;
    let names = NamesFile::load(setup.config.api.operator_names_file.as_deref(), &NamesFile::default());
    let signer = ConfiguredSigner::read(&setup.config, &setup.rules)?;
    let member = standby_group::member(&setup)?;
    let Databases { journal, history, history_at_start, chain, is_in_group } =
        Databases::open(setup.config.data_dir.clone(), key.is_some()).await?;
    // After the databases: of a second node in one data folder, that is what to tell.
    let key_lock = KeyLock::take(&setup.config.p2p.key_file, key.is_none()).await?;
    // The vault refuses too, but only once a beacon node has answered.
    if is_in_group && member.is_none() {
        return Err(vault::HistoryError::InGroup.into());
    }
    let journal = Arc::new(journal);
    let socket = Socket::bind(&setup.config.data_dir);
    ports.listen(&setup.config, tasks).await?;
    let beacon = BeaconNodes::start(&setup.beacon(), setup.expectations(chain))?;

    let overview = Arc::new(ArcSwapOption::empty());
    let view = Arc::new(View {
        network_name: setup.rules.name.clone(),
        fingerprint: key.as_ref().map(OperatorPublicKey::fingerprint),
        beacon: beacon.clone(),
        stakes: Beacon::new(beacon.clone()),
        runtime: tokio::runtime::Handle::current(),
        events: event_settings.open(&journal, &setup.rules, &stop).await?,
        log: DutyLog::new(journal),
        known: ArcSwapOption::empty(),
        overview: Arc::clone(&overview),
        standby: member.clone(),
        slashings: Arc::new(Slashings::new(setup.config.safety.slashing_brake && key.is_some())),
        lost_at_finality: 0.into(),
        acknowledged: Arc::new(arc_swap::ArcSwap::from_pointee(setup.config.committees.acknowledged())),
        operator_names: arc_swap::ArcSwap::from_pointee(names),
        disks: crate::disks::Disks::watch(&setup.config.data_dir)?,
        aftermath: common::sync::Mutex::default(),
        key_lock,
        stop: stop.clone(),
    });
    ports.open(&view);
    setup.trial.iter().for_each(|trial| trial.show(&view));
    tasks.open("events", STOP_TIMEOUT, |stop| events::run(Arc::clone(&view), stop));
    let (mut execution_urls, serve_last) = (reloader.execution_urls(), reloader.serve_last());
    let audit_pace = reloader.audit_pace();
    let control = Arc::new(Controlled {
        view: Arc::clone(&view),
        reloader: reloader.into(),
        vault: OnceLock::new(),
        history_at_start,
        exit_code,
    });
    tasks.open("control", STOP_TIMEOUT, |stop| Arc::clone(&control).run(socket, hangups, stop));

    let Some(spec) = stop.run_until_cancelled(beacon.chain()).await else { return Ok(()) };
    let chain = Arc::new(ChainRules::new(Arc::clone(&setup.rules), spec?)?);
    tracing::info!(network = %chain.network, genesis_time = chain.beacon.genesis.genesis_time, "on the chain");
    let clock = SlotClock::new(Arc::clone(&chain));
    let rules = Arc::clone(&chain);
    let fence = member.clone().map(|member| member as _);
    let vault =
        spawn_blocking(move || history.map(|history| Vault::open_fenced(history, rules, fence)).transpose())
            .await??;
    let (signer, key) = match signer {
        Some(configured) => {
            let (signer, key) = configured.start(setup.operator_key.clone(), Arc::clone(&chain)).await?;
            tasks.open("signer", STOP_TIMEOUT, |stop| remote_signer::maintain(Arc::clone(&signer), stop));
            (Some(signer), Some(key))
        }
        None => (None, setup.operator_key.clone().map(Into::into)),
    };
    let vault = vault.map(|vault| vault.with_remote(signer.clone().map(|signer| signer as _)));
    // An observer holds no shares, and neither does a node with a remote signer.
    let holds_shares = key.is_some() && signer.is_none();
    let choice = setup.config.safety.arithmetic();
    let fast = if holds_shares { spawn_blocking(move || choice.decide()).await? } else { None };
    let vault = vault.map(|vault| vault.with_fast_arithmetic(fast));
    let signing = key.zip(vault.map(|vault| Arc::clone(control.vault.get_or_init(|| Arc::new(vault)))));
    signing.iter().for_each(|(_, vault)| view.slashings.keep_brakes_in(vault));
    tasks.open("slashings", STOP_TIMEOUT, |stop| {
        slashings::watch::run(Arc::clone(&view), clock.clone(), stop)
    });

    let justified = JustifiedEpoch::default();
    if stop.run_until_cancelled(justified.refresh(&beacon)).await.is_none() {
        return Ok(());
    }
    if let Some((_, vault)) = &signing {
        let prepare = crate::tasks::takeover::prepare(vault);
        let Some(prepared) = stop.run_until_cancelled(prepare).await else { return Ok(()) };
        prepared?;
    }
    let nodes = beacon.clone();
    let witness = move || TimeEvidence::of(&nodes.status());
    let signing = signing.map(|(key, vault)| {
        let armer = ShareArmer::new(Arc::clone(&vault), clock.clone(), justified, witness)
            .with_registry_max_age(setup.safety().registry_max_age);
        (key, vault, Arc::new(armer))
    });
    let decryptor: Arc<dyn ShareOpener> = match (signer.clone(), setup.operator_key.clone()) {
        (Some(signer), _) => signer,
        (None, Some(key)) => key,
        (None, None) => Arc::new(Nobody),
    };
    let armer: Arc<dyn Armer> = match signing.clone() {
        Some((_, _, armer)) => armer,
        None => Arc::new(Nobody),
    };
    let config = registry_config(&setup, execution_urls.borrow_and_update().clone());
    let (registry, follower) = spawn_blocking(move || Registry::open(config, decryptor, armer)).await??;
    // At 12 s, until a second after votes are due.
    let busy = Duration::from_millis(setup.rules.slot_millis()).saturating_mul(5) / 12;
    let follower = follower.with_changing_urls(execution_urls.clone()).giving_way_for(busy);
    let follower = follower.with_audit_pace(
        audit_pace.clone(),
        crate::audit::near_proposals(clock.clone(), Arc::clone(&overview)),
    );
    let (checkpoints, follower) = Checkpoints::equip(&setup.config, &setup.rules, &registry, follower)?;
    let (log, dropped_traces) = (events::duty_log(&view, &registry), traces::Dropped::default());
    let (log, exporter) = match receivers {
        Some(receivers) => {
            let (log, exporter) = Exporter::of(log, receivers, &dropped_traces);
            (log, Some(exporter))
        }
        None => (log, None),
    };
    if let Some(supply) = checkpoints.supply.clone() {
        let is_busy = crate::audit::near_proposals(clock.clone(), Arc::clone(&overview));
        let collect =
            Box::pin(supply.collect(registry.checkpoints(), execution_urls.clone(), audit_pace, is_busy));
        tasks.open("receipt proofs", STOP_TIMEOUT, |stop| async move {
            stop.run_until_cancelled(collect).await;
            Ok(())
        });
    }
    tasks.open("journal", STOP_TIMEOUT, |stop| journal_upkeep::run(log.clone(), clock.clone(), stop));
    let fork = chain.network.fork_at(clock.slot());
    let config = setup.network(fork)?;
    let stranger = setup.stranger(&config);
    let (network, events) = Network::start(config, Arc::clone(&setup.rules)).await?;
    tracing::info!(peer_id = %network.peer_id(), enr = network.local_enr(), "listening for P2P connections");
    let peer_id = network.peer_id().to_string();
    if let Some(exporter) = exporter {
        let service_name = setup.config.traces.service_name.clone();
        let origin = traces::Origin { chain: Arc::clone(&chain), service_name, peer_id: peer_id.clone() };
        tasks.open("traces", STOP_TIMEOUT, |stop| exporter.run(origin, stop));
    }
    let (accounting, deafness) = (Accounting::default(), crate::deafness::Deafness::default());
    tasks.open("subnet watch", STOP_TIMEOUT, |stop| {
        let (overview, acknowledged) = (Arc::clone(&view.overview), Arc::clone(&view.acknowledged));
        deafness.clone().run(clock.clone(), network.clone(), overview, acknowledged, stop)
    });
    let spare_clients = SpareClients::default();
    tasks.open("spare execution clients", STOP_TIMEOUT, |stop| {
        let watch =
            spare_clients.clone().watch(execution_urls.clone(), Arc::clone(&setup.rules), registry.clone());
        async move {
            Box::pin(stop.run_until_cancelled(watch)).await;
            Ok(())
        }
    });
    let books = rewards::books(&setup.config, clock.rules());
    view.known.store(Some(Arc::new(Known {
        clock,
        registry: registry.clone(),
        network: network.clone(),
        peer_id,
        selection: selection.clone(),
        signer,
        accounting: accounting.clone(),
        rewards: books,
        checkpoints,
        dropped_traces,
        deafness,
        spare_clients,
        graffiti: setup.config.proposals.graffiti.clone(),
    })));

    tasks.open("registry", STOP_TIMEOUT, |stop| async move {
        Box::pin(stop.run_until_cancelled(follower.run())).await.unwrap_or(Ok(())).map_err(Into::into)
    });
    tasks.open("rewards", STOP_TIMEOUT, |stop| rewards::run(Arc::clone(&view), execution_urls.clone(), stop));
    tasks.open("accounting", STOP_TIMEOUT, |stop| {
        let rules = || Arc::clone(&setup.rules);
        let stakes = accounting.clone().follow_stakes(
            view.stakes.clone(),
            setup.config.beacon.read_queues,
            rules(),
            registry.clone(),
            selection.clone(),
        );
        let funds = accounting.follow(execution_urls, rules(), registry.clone(), selection.clone());
        async move {
            stop.run_until_cancelled(futures::future::join(stakes, funds)).await;
            Ok(())
        }
    });
    if let Some((_, _, armer)) = &signing {
        let follow = Arc::clone(armer).follow(beacon.clone());
        tasks.open("slashing protection database", STOP_TIMEOUT, |stop| async move {
            // As text, for exit code 1: the next start verifies the file, and tells whether a person must choose.
            stop.run_until_cancelled(follow).await.map_or(Ok(()), |error| Err(anyhow::anyhow!("{error}")))
        });
    }
    tasks.open("network", STOP_TIMEOUT, |stop| {
        let network = network.clone();
        async move {
            stop.cancelled().await;
            network.shutdown().await;
            Ok(())
        }
    });
    let Some((key, vault, armer)) = signing else {
        let dry_run = setup.trial.as_ref().map(|trial| Arc::clone(&trial.dry_run));
        let observing = Observing { chain, selection, beacon, network, events, registry, log, dry_run };
        tasks.open("observer", STOP_TIMEOUT, |stop| observing.run(overview, stop));
        return Ok(());
    };
    if let Some((tls, key)) = ceremonies.zip(setup.operator_key.clone()) {
        let config = setup.config.clone();
        let (chain, registry) = (Arc::clone(&chain), registry.clone());
        tasks.open("key ceremonies", STOP_TIMEOUT, |stop| {
            ceremonies::run(config, tls, key, chain, registry, stop)
        });
    }
    let election = member.clone().map(|member| {
        let (clock, peer_id) = (SlotClock::new(Arc::clone(&chain)), network.peer_id().to_string());
        let candidate = Arc::new(Candidate { view: Arc::clone(&view), armer: Arc::clone(&armer) });
        Election::new(member, Arc::clone(&vault), candidate, clock, peer_id)
    });
    let safety = setup.safety();
    let proposals = setup.proposals();
    let parts = OperatorParts {
        chain,
        key,
        beacon,
        vault,
        armer,
        network,
        events,
        stranger,
        lease: member.map(|member| member as _),
        registry,
        log,
        safety,
        proposals,
        skips_silent_leaders: setup.config.consensus.skip_silent_leaders,
        serve_last,
    };
    tasks.open("conductor", STOP_TIMEOUT, |stop| run_operator(parts, overview, stop));
    // Stopped first, while the conductor can still finish its slot.
    if let Some(election) = election {
        tasks.open("standby", election.closing() + STOP_TIMEOUT, |stop| async move {
            election.run(stop).await;
            Ok(())
        });
    }
    Ok(())
}

/// The files that are open as long as the node runs. The registry opens its own.
struct Databases {
    journal: JournalDb,
    /// An observer has none.
    history: Option<HistoryDb>,
    /// For a backup that is taken while the node waits for a beacon node.
    history_at_start: Option<HistoryBackup>,
    /// The chain that the history belongs to, by its genesis validators root; none at the first start.
    chain: Option<Root>,
    /// Whether the history belongs to a standby group.
    is_in_group: bool,
}

impl Databases {
    async fn open(folder: PathBuf, signs: bool) -> anyhow::Result<Self> {
        let open = move || {
            files::create_folder(&folder)?;
            // First the irreplaceable one: what is wrong with it is what an operator must hear.
            if signs && databases::has_registry(&folder) {
                databases::refuse_lost_history(&folder, databases::LOST_HISTORY_REMEDY)?;
            }
            let history = signs
                .then(|| when_free(&folder, HistoryDb::open))
                .transpose()
                .map_err(databases::unopened)?;
            let chain = history.as_ref().map(interchange::chain).transpose()?.flatten();
            let history_at_start = history.as_ref().map(HistoryBackup::of).transpose()?;
            let is_in_group = history.as_ref().map(vault::group::position).transpose()?.flatten().is_some();
            Ok(Self {
                journal: when_free(&folder, JournalDb::open_or_begin_anew)?,
                history,
                history_at_start,
                chain,
                is_in_group,
            })
        };
        spawn_blocking(open).await?
    }
}

fn registry_config(setup: &Setup, urls: Vec<Url>) -> RegistryConfig {
    RegistryConfig {
        folder: setup.config.data_dir.clone(),
        rules: Arc::clone(&setup.rules),
        urls,
        operator_key_text: key_text(setup.public_key.as_ref()),
        timing: Timing::of(&setup.rules),
    }
}
