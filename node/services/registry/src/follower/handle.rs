//! The entry point: opens the registry, and returns the follower to run and a handle to read from.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use checkpoint::Archive;
use execution::Clients;
use tokio::sync::{broadcast, watch};
use types::rules::NetworkRules;
use url::Url;

use crate::error::RegistryError;
use crate::follower::status::{Completeness, RegistryStatus};
use crate::follower::{Follower, Senders};
use crate::keeper::counts::{Counter, Counts};
use crate::keeper::{Keeper, KeeperSetup};
use crate::state::ports::{Armer, ShareOpener};
use crate::state::set::{ExitRequest, RecipientChange, ValidatorSet};
use crate::storage::activity::Activity;

/// Capacity of the exit request channel; a lagging reader is told how many it lost.
const EXITS_WAITING: usize = 1024;
/// Capacity of the channel of fee recipient changes.
const RECIPIENTS_WAITING: usize = 1024;

/// The configuration of the registry.
#[derive(Clone)]
pub struct RegistryConfig {
    /// Data directory.
    pub folder: PathBuf,
    /// The network.
    pub rules: Arc<NetworkRules>,
    /// Execution clients, `http(s)` or `ws(s)`; the first usable one is used.
    pub urls: Vec<Url>,
    /// The text of our operator's public key, as it is registered.
    pub operator_key_text: String,
    /// Intervals; see [`Timing::of`].
    pub timing: Timing,
}

/// The registry's poll intervals, timeouts and backoffs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Interval for polling the head without a subscription to new heads.
    pub poll: Duration,
    /// Interval for polling the head with a subscription, in case it goes silent.
    pub poll_with_subscription: Duration,
    /// Call timeout.
    pub request: Duration,
    /// First retry delay; doubled with each further failure.
    pub backoff_least: Duration,
    /// Its cap.
    pub backoff_most: Duration,
    /// An older head is unhealthy. At least the age at which attestations and blocks stop: until then the
    /// chain may just have few blocks.
    pub stale_after: Duration,
    /// A head of this age is compared with those of the other clients, and a client that fails to give the
    /// newest blocks for this long is left. Well below the age at which signing stops.
    pub late_after: Duration,
    /// While the head is older than this, the clients are connected anew at this interval.
    pub leave_after: Duration,
    /// Number of recent blocks verified against their headers before the first duties. On a first start,
    /// older blocks are read from the clients' log index, which takes a minute or two, and verified while
    /// duties run, which takes an hour or more on a public network.
    pub proven_first: u64,
}

impl Timing {
    /// Defaults for a network: six polls per slot, stale after an epoch and a slot (396 s on public networks)
    /// but no fewer than 25 slots, late after 2, connected anew after 8. A first start verifies the last
    /// 10,000 blocks before duties begin: more than a day of a public network, and all of a local one.
    #[must_use]
    pub fn of(rules: &NetworkRules) -> Self {
        let slot = rules.times().slot();
        let stale_slots =
            u32::try_from(rules.slots_per_epoch()).unwrap_or(u32::MAX).saturating_add(1).max(25);
        Self {
            poll: rules.times().execution_poll(),
            poll_with_subscription: slot,
            request: Duration::from_secs(10),
            backoff_least: Duration::from_millis(500),
            backoff_most: Duration::from_secs(10),
            stale_after: slot.saturating_mul(stale_slots),
            late_after: slot * 2,
            leave_after: slot * 8,
            proven_first: 10_000,
        }
    }
}

/// A read handle to a running registry. Cheap to clone.
#[derive(Clone)]
pub struct Registry {
    set: watch::Receiver<Arc<ValidatorSet>>,
    status: watch::Receiver<RegistryStatus>,
    completeness: watch::Receiver<Completeness>,
    exits: broadcast::Sender<ExitRequest>,
    recipients: broadcast::Sender<RecipientChange>,
    counter: Counter,
    activity: watch::Sender<Option<Activity>>,
    archive: Archive,
}

impl Registry {
    /// Opens the database, checks its network and operator, arms the known shares and publishes the validator
    /// set. Only the [`Follower`] contacts execution clients. This call blocks while the database is read.
    ///
    /// # Errors
    /// [`RegistryError`]; `operator_must_decide` tells whether trying again can help.
    pub fn open(
        config: RegistryConfig,
        decryptor: Arc<dyn ShareOpener>,
        armer: Arc<dyn Armer>,
    ) -> Result<(Self, Follower), RegistryError> {
        execution::check_urls(&config.urls).map_err(RegistryError::Urls)?;
        let clients =
            Clients::new(&config.urls, config.timing.request).with_late_after(config.timing.late_after);
        let setup = KeeperSetup {
            dir: config.folder,
            rules: config.rules,
            own_text: config.operator_key_text.into_bytes().into(),
            decryptor,
            armer,
            threads: std::thread::available_parallelism().map_or(1, usize::from),
            milestone: None,
            is_audit: false,
        };
        let mut keeper = Keeper::open(&setup)?;
        let digest = keeper.digest();
        let (set_sender, set) = watch::channel(Arc::new(keeper.set()));
        let (status_sender, status) = watch::channel(RegistryStatus::starting(keeper.cursor(), digest));
        let (completeness_sender, completeness) = watch::channel(Completeness {
            proven: keeper.cursor().filter(|_| keeper.is_proven()).map(|block| block.number),
            origin: keeper.origin(),
            checkpoint: keeper.basis(),
            doubts_registration: keeper.doubts_registration(),
            ..Completeness::default()
        });
        let (exits, _) = broadcast::channel(EXITS_WAITING);
        let (recipients, _) = broadcast::channel(RECIPIENTS_WAITING);
        let (activity, _) = watch::channel(None);
        let senders = Senders {
            activity: activity.clone(),
            set: set_sender,
            status: status_sender,
            completeness: completeness_sender,
            exits: exits.clone(),
            recipients: recipients.clone(),
        };
        let archive = keeper.archive.clone();
        let follower = Follower::new(setup, keeper, clients, config.timing, senders);
        Ok((
            Self {
                set,
                status,
                completeness,
                exits,
                recipients,
                counter: follower.counter.clone(),
                activity,
                archive,
            },
            follower,
        ))
    }

    /// The current set.
    #[must_use]
    pub fn set(&self) -> Arc<ValidatorSet> {
        Arc::clone(&self.set.borrow())
    }

    /// Subscribes to the validator set, which is published after each block that changes it.
    #[must_use]
    pub fn sets(&self) -> watch::Receiver<Arc<ValidatorSet>> {
        self.set.clone()
    }

    /// The current status.
    #[must_use]
    pub fn status(&self) -> RegistryStatus {
        self.status.borrow().clone()
    }

    /// Subscribes to status changes.
    #[must_use]
    pub fn statuses(&self) -> watch::Receiver<RegistryStatus> {
        self.status.clone()
    }

    /// Subscribes to the newest contract events; `None` until this process has synced to the head. Finality
    /// is tracked only while there is a receiver.
    #[must_use]
    pub fn activity(&self) -> watch::Receiver<Option<Activity>> {
        self.activity.subscribe()
    }

    /// The checkpoint archive. It is empty until the history is verified, unless a checkpoint was loaded.
    #[must_use]
    pub fn checkpoints(&self) -> Archive {
        self.archive.clone()
    }

    /// Contract events and requests since the process began.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.counter.counts()
    }

    /// Subscribes to the history's verification state.
    #[must_use]
    pub fn completeness(&self) -> watch::Receiver<Completeness> {
        self.completeness.clone()
    }

    /// Subscribes to exit requests from now on, including recent ones made while the node was offline, but
    /// not those in the initial sync. Our own are stored before they are sent ([`Armer::keep_exits`]).
    #[must_use]
    pub fn exits(&self) -> broadcast::Receiver<ExitRequest> {
        self.exits.subscribe()
    }

    /// Subscribes to fee recipient changes by our validators' owners. Each is sent before the set with the
    /// new recipient is published; changes made while the node was offline are not sent.
    #[must_use]
    pub fn recipient_changes(&self) -> broadcast::Receiver<RecipientChange> {
        self.recipients.subscribe()
    }
}
