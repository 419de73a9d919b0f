//! The parts of a node that need the chain, in the order in which `start_tasks` starts them.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use execution::IsBusy;
use futures::FutureExt;
use journal::DutyLog;
use network::{Network, NetworkConfig, NetworkEvent, NetworkHandle};
use operator::{BeaconTimes, JustifiedEpoch, OperatorKey, ShareLoader, SlotClock};
use registry::{Armer, Follower, Nobody, Registry, RegistryConfig, ShareOpener, Timing};
use rustls::ServerConfig;
use signer::RemoteSigner;
use staking::chain::beacon::Beacon;
use standby::Election;
use store::HistoryDb;
use tokio::sync::{mpsc, watch};
use tokio::task::spawn_blocking;
use types::rules::BeaconSpec;
use types::{Address, ChainRules};
use url::Url;
use vault::Vault;

use crate::checkpoints::Checkpoints;
use crate::control::reload::Reloader;
use crate::deafness::Deafness;
use crate::lifecycle::{STOP_TIMEOUT, Tasks};
use crate::node::{Known, RunningNode};
use crate::out_of_date::{self, OutOfDate};
use crate::setup::{Setup, key_text};
use crate::tasks::accounting::Accounting;
use crate::tasks::observer_task::ObserverParts;
use crate::tasks::operator_task::{OperatorParts, publishing_grace, run_operator};
use crate::tasks::remote_signer::{self, ConfiguredSigner};
use crate::tasks::spare_clients::SpareClients;
use crate::tasks::standby_group::Candidate;
use crate::tasks::{ceremonies, journal_upkeep, next_sync_committee, takeover};
use crate::traces::{self, Exporter, Receivers};
use crate::{audit, events, rewards, score};

/// The steps of a start are logged under one target.
const LOG_TARGET: &str = "daemon::wire";

/// Inputs shared by all components.
pub(super) struct Wiring<'a> {
    setup: &'a Setup,
    node: &'a Arc<RunningNode>,
    reloadable: Reloadable,
    pub clock: SlotClock,
    pub tasks: &'a mut Tasks,
}

/// The settings that a reload can change while the node runs.
#[derive(Clone)]
pub(super) struct Reloadable {
    execution_urls: watch::Receiver<Vec<Url>>,
    audit_pace: watch::Receiver<Option<u32>>,
    serve_last: watch::Receiver<BTreeSet<Address>>,
}

impl Reloadable {
    pub(super) fn of(reloader: &Reloader) -> Self {
        Self {
            execution_urls: reloader.execution_urls(),
            audit_pace: reloader.audit_pace(),
            serve_last: reloader.serve_last(),
        }
    }
}

/// Where signatures come from. An observer has neither.
pub(super) struct Keys {
    pub vault: Option<(OperatorKey, Arc<Vault>)>,
    pub remote: Option<Arc<dyn RemoteSigner>>,
}

/// Signing state, which an observer lacks.
pub(super) struct Signing {
    key: OperatorKey,
    vault: Arc<Vault>,
    armer: Arc<ShareLoader>,
}

/// The journal of duties, and the export of its records as traces.
pub(super) struct Journal {
    pub log: DutyLog,
    pub exporter: Option<Exporter>,
    pub dropped_traces: traces::Dropped,
}

/// The running P2P network.
pub(super) struct P2p {
    pub network: NetworkHandle,
    events: mpsc::Receiver<NetworkEvent>,
    /// The configuration with a temporary peer id, for the search for a duplicate instance.
    stranger: Option<NetworkConfig>,
}

impl<'a> Wiring<'a> {
    pub(super) fn new(
        setup: &'a Setup,
        node: &'a Arc<RunningNode>,
        spec: Arc<BeaconSpec>,
        reloadable: Reloadable,
        tasks: &'a mut Tasks,
    ) -> anyhow::Result<Self> {
        let chain = Arc::new(ChainRules::new(Arc::clone(&setup.rules), spec)?);
        tracing::info!(target: LOG_TARGET, network = %chain.network, genesis_time = chain.beacon.genesis.genesis_time, "on the chain");
        Ok(Self { setup, node, reloadable, clock: SlotClock::new(chain), tasks })
    }

    fn chain(&self) -> Arc<ChainRules> {
        Arc::clone(self.clock.rules())
    }

    fn near_proposals(&self) -> IsBusy {
        audit::near_proposals(self.clock.clone(), Arc::clone(&self.node.overview))
    }

    /// Opens the vault, connects it to the remote signer if there is one, and puts it into `for_commands`.
    pub(super) async fn open_vault(
        &mut self,
        history: Option<HistoryDb>,
        signer: Option<ConfiguredSigner>,
        for_commands: &OnceLock<Arc<Vault>>,
    ) -> anyhow::Result<Keys> {
        let rules = self.chain();
        let fence = self.node.standby.clone().map(|member| member as _);
        let open = move || history.map(|history| Vault::open_replicated(history, rules, fence)).transpose();
        let vault = spawn_blocking(open).await??;
        let (remote, key) = match signer {
            Some(configured) => {
                let (signer, key) = configured.start(self.setup.operator_key.clone(), self.chain()).await?;
                self.tasks.start("signer", |stop| remote_signer::maintain(Arc::clone(&signer), stop));
                (Some(signer), Some(key))
            }
            None => (None, self.setup.operator_key.clone().map(Into::into)),
        };
        let vault = vault.map(|vault| vault.with_remote_signer(remote.clone().map(|signer| signer as _)));
        // An observer holds no shares, and neither does a node with a remote signer.
        let holds_shares = key.is_some() && remote.is_none();
        let wants_fast = self.setup.config.safety.fast_arithmetic;
        let fast = if holds_shares {
            spawn_blocking(move || crate::arithmetic::choose(wants_fast)).await?
        } else {
            None
        };
        let vault = vault.map(|vault| vault.with_fast_arithmetic(fast));
        let vault = key.zip(vault.map(|vault| Arc::clone(for_commands.get_or_init(|| Arc::new(vault)))));
        vault.iter().for_each(|(_, vault)| self.node.slashings.keep_brakes_in(vault));
        Ok(Keys { vault, remote })
    }

    /// Waits for the justified checkpoint, and checks imported slashing protection data before a share is
    /// armed.
    pub(super) async fn prepare_signing(
        &self,
        vault: Option<(OperatorKey, Arc<Vault>)>,
    ) -> anyhow::Result<Option<Signing>> {
        let justified = JustifiedEpoch::default();
        justified.refresh(&self.node.beacon).await;
        let Some((key, vault)) = vault else { return Ok(None) };
        takeover::prepare(&vault).await?;
        let beacon = self.node.beacon.clone();
        let witness = move || BeaconTimes::from_status(&beacon.status());
        let armer = ShareLoader::new(Arc::clone(&vault), self.clock.clone(), justified, witness)
            .with_registry_max_age(self.setup.safety().registry_max_age);
        Ok(Some(Signing { key, vault, armer: Arc::new(armer) }))
    }

    /// Opens the registry's database. The contract is not read until the follower runs.
    pub(super) async fn open_registry(
        &mut self,
        remote: Option<Arc<dyn RemoteSigner>>,
        signing: Option<&Signing>,
    ) -> anyhow::Result<(Registry, Follower)> {
        let Setup { config, public_key, operator_key, .. } = self.setup;
        // With the beacon nodes' time of the fork.
        let rules = &Arc::clone(&self.chain().network);
        let decryptor: Arc<dyn ShareOpener> = match (remote, operator_key.clone()) {
            (Some(signer), _) => signer,
            (None, Some(key)) => key,
            (None, None) => Arc::new(Nobody),
        };
        let armer: Arc<dyn Armer> = match signing {
            Some(signing) => Arc::<ShareLoader>::clone(&signing.armer),
            None => Arc::new(Nobody),
        };
        let config = RegistryConfig {
            folder: config.data_dir.clone(),
            rules: Arc::clone(rules),
            urls: self.reloadable.execution_urls.borrow_and_update().clone(),
            operator_key_text: key_text(public_key.as_ref()),
            timing: Timing::of(rules),
        };
        let (registry, follower) = spawn_blocking(move || Registry::open(config, decryptor, armer)).await??;
        let follower = follower
            .with_changing_urls(self.reloadable.execution_urls.clone())
            .giving_way_for(rules.times().registry_yields_until())
            .with_audit_pace(self.reloadable.audit_pace.clone(), self.near_proposals());
        Ok((registry, follower))
    }

    /// Lets the follower begin from a checkpoint, and collects receipt proofs if this node serves
    /// checkpoints.
    pub(super) fn start_checkpoints(
        &mut self,
        registry: &Registry,
        follower: Follower,
    ) -> anyhow::Result<(Checkpoints, Follower)> {
        let (checkpoints, follower) =
            Checkpoints::configure_follower(&self.setup.config, &self.setup.rules, registry, follower)?;
        if let Some(supply) = checkpoints.supply.clone() {
            let Reloadable { execution_urls, audit_pace, .. } = self.reloadable.clone();
            let collect =
                supply.collect(registry.checkpoints(), execution_urls, audit_pace, self.near_proposals());
            self.tasks.start_cancellable("receipt proofs", collect.map(Ok));
        }
        Ok((checkpoints, follower))
    }

    pub(super) fn start_journal(&mut self, registry: &Registry, receivers: Option<Receivers>) -> Journal {
        let dropped_traces = traces::Dropped::default();
        let (mut log, mut exporter) = (events::duty_log(self.node, registry), None);
        if let Some(receivers) = receivers {
            let traced = Exporter::of(log, receivers, &dropped_traces);
            (log, exporter) = (traced.0, Some(traced.1));
        }
        self.tasks.start("journal", |stop| journal_upkeep::run(log.clone(), self.clock.clone(), stop));
        Journal { log, exporter, dropped_traces }
    }

    /// Also starts the export of traces, which name the node by its peer id.
    pub(super) async fn start_network(&mut self, exporter: Option<Exporter>) -> anyhow::Result<P2p> {
        let config = self.setup.network(self.setup.rules.fork_at(self.clock.slot()))?;
        let stranger = self.setup.stranger(&config);
        let (network, events) = Network::start(config, Arc::clone(&self.clock.rules().network)).await?;
        tracing::info!(target: LOG_TARGET, peer_id = %network.peer_id(), enr = network.local_enr(), "listening for P2P connections");
        if let Some(exporter) = exporter {
            let service_name = self.setup.config.traces.service_name.clone();
            let origin =
                traces::Origin { chain: self.chain(), service_name, peer_id: network.peer_id().to_string() };
            self.tasks.start("traces", |stop| exporter.run(origin, stop));
        }
        Ok(P2p { network, events, stranger })
    }

    /// Starts the monitors of subnets and spare execution clients, and shows all parts to the API and the
    /// events.
    pub(super) fn start_monitors(
        &mut self,
        registry: &Registry,
        network: &NetworkHandle,
        signer: Option<Arc<dyn RemoteSigner>>,
        checkpoints: Checkpoints,
        dropped_traces: traces::Dropped,
    ) -> Arc<Known> {
        let Setup { config, rules, .. } = self.setup;
        let deafness = Deafness::default();
        self.tasks.start("subnet watch", |stop| {
            let (overview, acknowledged) =
                (Arc::clone(&self.node.overview), Arc::clone(&self.node.acknowledged));
            deafness.clone().run(self.clock.clone(), network.clone(), overview, acknowledged, stop)
        });
        let spare_clients = SpareClients::default();
        let urls = self.reloadable.execution_urls.clone();
        let watching = spare_clients.clone().watch(urls, Arc::clone(rules), registry.clone());
        self.tasks.start_cancellable("spare execution clients", watching.map(Ok));
        let known = Arc::new(Known {
            clock: self.clock.clone(),
            registry: registry.clone(),
            network: network.clone(),
            peer_id: network.peer_id().to_string(),
            selection: config.observer.selection(),
            signer,
            accounting: Accounting::default(),
            rewards: rewards::books(config, self.clock.rules()),
            checkpoints,
            dropped_traces,
            deafness,
            spare_clients,
            out_of_date: OutOfDate::default(),
            graffiti: config.proposals.graffiti.clone(),
        });
        self.node.known.store(Some(Arc::clone(&known)));
        known
    }

    /// Starts the score, the books of rewards, and the accounts of stakes and funds.
    pub(super) fn start_bookkeeping(&mut self, known: &Arc<Known>, beacon: Beacon) {
        let Known { accounting, registry, selection, .. } = &**known;
        if !selection.is_observer() {
            let data_dir = self.setup.config.data_dir.clone();
            self.tasks
                .start_cancellable("score", score::run(Arc::clone(self.node), Arc::clone(known), data_dir));
        }
        let urls = || self.reloadable.execution_urls.clone();
        let rules = || Arc::clone(&self.setup.rules);
        self.tasks.start("rewards", |stop| rewards::run(Arc::clone(self.node), urls(), stop));
        self.tasks.start_cancellable(
            "next sync committee",
            next_sync_committee::run(Arc::clone(self.node), rules()),
        );
        let signs = out_of_date::run(Arc::clone(self.node), Arc::clone(known), beacon.clone());
        self.tasks.start_cancellable("signs of being out of date", signs);
        let with_queues = self.setup.config.beacon.read_queues;
        let stakes = accounting.clone().follow_stakes(
            beacon,
            with_queues,
            rules(),
            registry.clone(),
            selection.clone(),
        );
        let funds = accounting.clone().follow(urls(), rules(), registry.clone(), selection.clone());
        self.tasks.start_cancellable("accounting", futures::future::join(stakes, funds).map(|_| Ok(())));
    }

    /// Keeps the armer's justified epoch up to date. The task ends the node if the slashing protection
    /// database fails.
    pub(super) fn start_justified_epoch_loop(&mut self, signing: &Signing) {
        let follow = Arc::clone(&signing.armer).run_justified_epoch_loop(self.node.beacon.clone());
        // As text, for exit code 1: the next start verifies the file, and says if a decision is needed.
        let follow = follow.map(|error| Err(anyhow::anyhow!("{error}")));
        self.tasks.start_cancellable("slashing protection database", follow);
    }

    /// The network is shut down at this place in the order: after the duties, and before the registry.
    pub(super) fn shut_down_at_stop(&mut self, network: NetworkHandle) {
        self.tasks.start("network", |stop| async move {
            stop.cancelled().await;
            network.shutdown().await;
            Ok(())
        });
    }

    pub(super) fn start_observer(self, registry: Registry, p2p: P2p, log: DutyLog) {
        let observing = ObserverParts {
            chain: self.chain(),
            selection: self.setup.config.observer.selection(),
            beacon: self.node.beacon.clone(),
            network: p2p.network,
            events: p2p.events,
            registry,
            log,
            dry_run: self.setup.trial.as_ref().map(|trial| Arc::clone(&trial.dry_run)),
        };
        self.tasks.start("observer", |stop| observing.run(Arc::clone(&self.node.overview), stop));
    }

    pub(super) fn start_ceremonies(&mut self, tls: Option<Arc<ServerConfig>>, registry: &Registry) {
        let Some((tls, key)) = tls.zip(self.setup.operator_key.clone()) else { return };
        let (config, chain) = (self.setup.config.clone(), self.chain());
        self.tasks
            .start("key ceremonies", |stop| ceremonies::run(config, tls, key, chain, registry.clone(), stop));
    }

    /// Starts the conductor, and then the election of the standby group if there is one.
    pub(super) fn start_operator(self, signing: Signing, registry: Registry, p2p: P2p, log: DutyLog) {
        let Signing { key, vault, armer } = signing;
        let election = self.node.standby.clone().map(|member| {
            let candidate = Arc::new(Candidate { node: Arc::clone(self.node), armer: Arc::clone(&armer) });
            let peer_id = p2p.network.peer_id().to_string();
            Election::new(member, Arc::clone(&vault), candidate, self.clock.clone(), peer_id)
        });
        let parts = OperatorParts {
            chain: self.chain(),
            key,
            beacon: self.node.beacon.clone(),
            vault,
            armer,
            network: p2p.network,
            events: p2p.events,
            stranger: p2p.stranger,
            lease: self.node.standby.clone().map(|member| member as _),
            registry,
            log,
            safety: self.setup.safety(),
            proposals: operator::ProposalConfig {
                owners: self.node.owner_rules.clone(),
                ..self.setup.proposals()
            },
            skips_silent_leaders: self.setup.config.consensus.skip_silent_leaders,
            serve_last: self.reloadable.serve_last,
        };
        let closing = publishing_grace(&parts.chain) + STOP_TIMEOUT;
        self.tasks
            .open("conductor", closing, |stop| run_operator(parts, Arc::clone(&self.node.overview), stop));
        // Stopped first, while the conductor can still finish its slot.
        if let Some(election) = election {
            self.tasks.open("standby", election.closing() + STOP_TIMEOUT, |stop| election.run(stop).map(Ok));
        }
    }
}
