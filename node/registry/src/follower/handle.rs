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

/// Exit requests that may wait unread; a reader that falls behind is told how many it lost.
const EXITS_WAITING: usize = 1024;
/// Changes of fee recipients that may wait unread, likewise.
const RECIPIENTS_WAITING: usize = 1024;

/// The configuration of the registry.
#[derive(Clone)]
pub struct RegistryConfig {
    /// The data folder.
    pub folder: PathBuf,
    /// The network.
    pub rules: Arc<NetworkRules>,
    /// Execution clients, `http(s)` or `ws(s)`; the first that can be used is used.
    pub urls: Vec<Url>,
    /// The text of our operator's public key, as it is registered.
    pub operator_key_text: String,
    /// Pace; [`Timing::of`] fits a network.
    pub timing: Timing,
}

/// How often things are tried, and how long they may take.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    /// Between two polls of the head, without a subscription to new heads.
    pub poll: Duration,
    /// Between two polls of the head with a subscription, in case that is silent.
    pub poll_with_subscription: Duration,
    /// For one call.
    pub request: Duration,
    /// After the first failure; doubled with each further one.
    pub backoff_least: Duration,
    /// At most.
    pub backoff_most: Duration,
    /// A head older than this is not healthy. Not below the age at which votes and blocks stop: until then it may be a chain with few blocks.
    pub stale_after: Duration,
    /// A client whose head is older than this is left, if there is another one. Well below the age at which votes and blocks stop.
    pub leave_after: Duration,
    /// Blocks that are held against their headers before the first duties. On a first start, older ones are read from the clients' index,
    /// which takes a minute or two, and held against their headers while duties go on, which takes an hour or more on a public network.
    pub proven_first: u64,
}

impl Timing {
    /// The pace of a network: six looks per slot, stale after an epoch and a slot (396 s on public networks) but no fewer than 25 slots, left for
    /// another client after 8. A first start proves the last 10,000 blocks before it begins with duties:
    /// more than a day of a public network, and all there is of a local one.
    #[must_use]
    pub fn of(rules: &NetworkRules) -> Self {
        let slot = Duration::from_millis(rules.slot_millis());
        let stale_slots =
            u32::try_from(rules.slots_per_epoch()).unwrap_or(u32::MAX).saturating_add(1).max(25);
        Self {
            poll: (slot / 6).clamp(Duration::from_millis(200), Duration::from_secs(2)),
            poll_with_subscription: slot,
            request: Duration::from_secs(10),
            backoff_least: Duration::from_millis(500),
            backoff_most: Duration::from_secs(10),
            stale_after: slot.saturating_mul(stale_slots),
            leave_after: slot * 8,
            proven_first: 10_000,
        }
    }
}

/// What can be read of a running registry. Cheap to clone.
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
    /// Opens the database, checks what it is bound to, arms the shares it knows and publishes its set. Nothing is asked of an
    /// execution client yet: that is the [`Follower`]'s work. This call blocks for as long as reading the database takes.
    ///
    /// # Errors
    /// [`RegistryError`]; `operator_must_decide` tells whether trying again can help.
    pub fn open(
        config: RegistryConfig,
        decryptor: Arc<dyn ShareOpener>,
        armer: Arc<dyn Armer>,
    ) -> Result<(Self, Follower), RegistryError> {
        execution::check_urls(&config.urls).map_err(RegistryError::Urls)?;
        let clients = Clients::new(&config.urls, config.timing.request);
        let setup = KeeperSetup {
            folder: config.folder,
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

    /// The present set.
    #[must_use]
    pub fn set(&self) -> Arc<ValidatorSet> {
        Arc::clone(&self.set.borrow())
    }

    /// The set and its changes; a new one is published after each block that changed anything.
    #[must_use]
    pub fn sets(&self) -> watch::Receiver<Arc<ValidatorSet>> {
        self.set.clone()
    }

    /// How the registry is.
    #[must_use]
    pub fn status(&self) -> RegistryStatus {
        self.status.borrow().clone()
    }

    /// How the registry is, and its changes.
    #[must_use]
    pub fn statuses(&self) -> watch::Receiver<RegistryStatus> {
        self.status.clone()
    }

    /// The newest contract events and their changes; `None` until the contract was read to its head in this process. Finality is followed only while
    /// somebody holds a receiver.
    #[must_use]
    pub fn activity(&self) -> watch::Receiver<Option<Activity>> {
        self.activity.subscribe()
    }

    /// The checkpoints that this node can write: none before its history is proven, unless it was taken from one.
    #[must_use]
    pub fn checkpoints(&self) -> Archive {
        self.archive.clone()
    }

    /// Contract events and requests since the process began.
    #[must_use]
    pub fn counts(&self) -> Counts {
        self.counter.counts()
    }

    /// How complete what was read is, and its changes.
    #[must_use]
    pub fn completeness(&self) -> watch::Receiver<Completeness> {
        self.completeness.clone()
    }

    /// Exits that are asked for from now on, or were in the last blocks while the node was away; those of a chain that is read for the
    /// first time are not told. Our own are written down before they are told ([`Armer::keep_exits`]).
    #[must_use]
    pub fn exits(&self) -> broadcast::Receiver<ExitRequest> {
        self.exits.subscribe()
    }

    /// Owners of validators of ours that change their fee recipient from now on. Each is told before the set that has the new recipient
    /// is published; what happened while the node was away is not told.
    #[must_use]
    pub fn recipient_changes(&self) -> broadcast::Receiver<RecipientChange> {
        self.recipients.subscribe()
    }
}
