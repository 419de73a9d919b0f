//! The first part of a start, which needs no beacon node: reads files, opens the databases, and opens the
//! API.

use std::sync::Arc;
use std::time::Instant;

use api::BrakeRelease;
use arc_swap::{ArcSwap, ArcSwapOption};
use beacon::BeaconNodes;
use common::files;
use crypto::rsa::OperatorPublicKey;
use journal::DutyLog;
use parking_lot::Mutex;
use rustls::ServerConfig;
use staking::chain::beacon::Beacon;
use store::{HistoryDb, JournalDb};
use tokio::task::spawn_blocking;
use types::Root;
use vault::{HistoryBackup, interchange};

use crate::control::server::Socket;
use crate::databases;
use crate::disks::Disks;
use crate::events::EventSettings;
use crate::keys::network_key::KeyLock;
use crate::lifecycle::Tasks;
use crate::lock_wait::when_free;
use crate::node::RunningNode;
use crate::operator_names::NamesFile;
use crate::ports::Ports;
use crate::retired::{self, DataDir};
use crate::setup::{Setup, key_text};
use crate::slashings::Slashings;
use crate::tasks::remote_signer::ConfiguredSigner;
use crate::tasks::{ceremonies, standby_group};
use crate::traces::Receivers;
use crate::unlisted_relays::{UnlistedRelays, lacks_builders};
use crate::view::View;

/// A node whose API is up, and the resources opened for the components that start later.
pub(super) struct Opened {
    pub node: Arc<RunningNode>,
    pub stakes: Beacon,
    pub socket: Option<Socket>,
    pub history: Option<HistoryDb>,
    pub history_at_start: Option<HistoryBackup>,
    pub signer: Option<ConfiguredSigner>,
    pub receivers: Option<Receivers>,
    pub ceremonies: Option<Arc<ServerConfig>>,
}

/// Reads the files that the configuration names first, so that a mistake in one is reported at once.
pub(super) async fn open(setup: &Setup, mut ports: Ports, tasks: &mut Tasks) -> anyhow::Result<Opened> {
    let Setup { config, rules, public_key, stop, .. } = setup;
    let signs = public_key.is_some();
    common::tls::check_ca_file()?;
    let ceremonies = ceremonies::certificate(&config.dkg)?;
    let event_settings = EventSettings::read(config)?;
    let receivers = Receivers::read(&config.traces)?;
    let names = NamesFile::load(config.api.operator_names_file.as_deref(), &NamesFile::default());
    let signer = ConfiguredSigner::read(config, rules)?;
    let standby = standby_group::member(setup)?;

    let Databases { journal, history, history_at_start, chain, is_in_group, has_left_contract } =
        Databases::open(setup).await?;
    retired::log_steps(config, has_left_contract);
    // After the databases: if two nodes share a data directory, that is the error to report.
    let key_lock = KeyLock::take(&config.p2p.key_file, !signs).await?;
    // The vault refuses too, but only once a beacon node has answered.
    if is_in_group && standby.is_none() {
        return Err(vault::HistoryError::InGroup.into());
    }
    let socket = Socket::bind(&config.data_dir);
    if let Err(error) = common::credentials::note(&config.data_dir) {
        tracing::warn!(%error, "cannot note the credentials' directory: set CREDENTIALS_DIRECTORY for commands outside the unit");
    }
    ports.listen(config, tasks).await?;

    let beacon = BeaconNodes::start(&setup.beacon(), setup.expectations(chain))?;
    let stakes = Beacon::new(beacon.clone());
    let events = event_settings.open(&journal, rules, &ports.token, stop).await?;
    let node = Arc::new(RunningNode {
        fingerprint: public_key.as_ref().map(OperatorPublicKey::fingerprint),
        beacon,
        events: events.deliveries.clone(),
        log: DutyLog::new(journal),
        known: ArcSwapOption::empty(),
        overview: Arc::default(),
        standby,
        slashings: Arc::new(Slashings::new(
            signs && config.safety.slashing_brake_release == BrakeRelease::Manual,
        )),
        lost_at_finality: 0.into(),
        acknowledged: Arc::new(ArcSwap::from_pointee(config.committees.acknowledged())),
        owner_rules: config.proposals.by_owner().into(),
        unlisted_relays: UnlistedRelays::new(signs && lacks_builders(&config.proposals)),
        operator_names: ArcSwap::from_pointee(names),
        disks: Disks::watch(&config.data_dir)?,
        comes_from_retired_contract: retired::has_left_one(&config.data_dir),
        configured_fork: rules.glamsterdam,
        started: Instant::now(),
        timeline: Mutex::default(),
        score: ArcSwapOption::empty(),
        token: ports.token.clone(),
        key_lock,
        stop: stop.clone(),
    });
    let view = Arc::new(View {
        node: Arc::clone(&node),
        network_name: rules.name.clone(),
        stakes: stakes.clone(),
        runtime: tokio::runtime::Handle::current(),
        events,
    });
    ports.open(&view);
    setup.trial.iter().for_each(|trial| trial.set_view(&view));
    Ok(Opened { node, stakes, socket, history, history_at_start, signer, receivers, ceremonies })
}

/// The files that are open as long as the node runs. The registry opens its own.
struct Databases {
    journal: Arc<JournalDb>,
    /// The slashing protection database; an observer has none.
    history: Option<HistoryDb>,
    /// For a backup that is taken while the node waits for a beacon node.
    history_at_start: Option<HistoryBackup>,
    /// The chain that the history belongs to, by its genesis validators root; none at the first start.
    chain: Option<Root>,
    /// Whether the history belongs to a standby group.
    is_in_group: bool,
    /// Whether this start took the directory off a retired contract.
    has_left_contract: bool,
}

impl Databases {
    async fn open(setup: &Setup) -> anyhow::Result<Self> {
        let dir = setup.config.data_dir.clone();
        let rules = Arc::clone(&setup.rules);
        let signs = setup.public_key.is_some();
        let own_text = key_text(setup.public_key.as_ref());
        let open = move || {
            files::create_folder(&dir)?;
            // The slashing protection database is irreplaceable, so its errors are reported first.
            if signs && databases::has_registry(&dir) {
                databases::refuse_lost_history(&dir, databases::LOST_HISTORY_REMEDY)?;
            }
            let history = signs.then(|| databases::open_history(&dir)).transpose()?;
            let chain = history.as_ref().map(interchange::stored_genesis_root).transpose()?.flatten();
            let journal = Arc::new(when_free(&dir, JournalDb::open_or_begin_anew)?);
            let data = DataDir {
                dir: &dir,
                rules: &rules,
                own_text: &own_text,
                history: history.as_ref(),
                journal: &journal,
            };
            let has_left_contract = data.leave_retired_contract()?;
            let history_at_start = history.as_ref().map(HistoryBackup::from_db).transpose()?;
            let is_in_group =
                history.as_ref().map(vault::group::replication_position).transpose()?.flatten().is_some();
            Ok(Self { journal, history, history_at_start, chain, is_in_group, has_left_contract })
        };
        spawn_blocking(open).await?
    }
}
