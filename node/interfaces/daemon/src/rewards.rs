//! The [`Host`] for reward accounting.

use std::sync::Arc;

use anyhow::Context;
use beacon::{BeaconNodes, Validator};
use common::time::unix_millis;
use journal::{DutyRecord, DutyRole};
use registry::{Activity, Problem, SharedMap, ValidatorRow, ValidatorSet};
pub use rewards::Books;
use rewards::{History, Host, Times};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use types::rules::{ChainRules, NetworkRules};
use types::{PublicKeyBytes, Slot, ValidatorIndex};
use url::Url;

use crate::config::NodeConfig;
use crate::node::{Known, RunningNode};

/// The data directory's reward records.
pub(crate) fn books(config: &NodeConfig, rules: &ChainRules) -> Books {
    Books::new(&config.data_dir, config.beacon.read_rewards, times(rules))
}

fn times(rules: &ChainRules) -> Times {
    Times {
        genesis: rules.beacon.genesis.genesis_time,
        slot_millis: rules.network.slot_millis(),
        slots_per_epoch: rules.network.slots_per_epoch(),
    }
}

/// Records rewards until the node stops.
pub(crate) async fn run(
    node: Arc<RunningNode>,
    execution_urls: watch::Receiver<Vec<Url>>,
    stop: CancellationToken,
) -> anyhow::Result<()> {
    let known = node.known.load_full().context("the chain is not known yet")?;
    let books = known.rewards.clone();
    rewards::run(Arc::new(BooksHost { node, known, execution_urls }), books, stop).await
}

struct BooksHost {
    node: Arc<RunningNode>,
    known: Arc<Known>,
    execution_urls: watch::Receiver<Vec<Url>>,
}

impl Host for BooksHost {
    fn beacon(&self) -> &BeaconNodes {
        &self.node.beacon
    }

    fn network(&self) -> &NetworkRules {
        &self.known.clock.rules().network
    }

    fn times(&self) -> Times {
        times(self.known.clock.rules())
    }

    fn now(&self) -> u64 {
        unix_millis().saturating_sub(self.known.clock.slot_start_ms(Slot(0)))
    }

    fn slot(&self) -> Slot {
        self.known.clock.slot()
    }

    fn has_duties(&self) -> bool {
        !self.known.selection.is_observer()
    }

    fn is_ready(&self) -> bool {
        self.node.overview.load().is_some()
    }

    fn proposes(&self, slot: Slot) -> Option<bool> {
        self.node.overview.load_full()?.has_own_proposal(slot)
    }

    fn duties(&self, slot: Slot) -> Vec<DutyRecord> {
        self.node.overview.load_full().and_then(|overview| overview.duties(slot).ok()).unwrap_or_default()
    }

    fn waiting_duties(&self, slot: Slot) -> Vec<(ValidatorIndex, DutyRole)> {
        self.node.overview.load_full().map(|overview| overview.skipped_duties(slot)).unwrap_or_default()
    }

    fn proposer(&self, slot: Slot) -> Option<ValidatorIndex> {
        self.node.overview.load_full()?.proposer(slot)
    }

    fn history(&self) -> anyhow::Result<History> {
        let registry = &self.known.registry;
        // Read in reverse order of publication, so that the events are no older than the set.
        let (status, set) = (registry.status(), registry.set());
        let activity = registry.activity().borrow().clone();
        // A registry from a snapshot has no events until it is synced again.
        let none = || Activity { first_block: u64::MAX, ..Activity::default() };
        let activity = activity.or_else(|| (status.problem == Some(Problem::FromSnapshot)).then(none));
        let activity =
            activity.context("the registry is not synced yet, so it is not known whom to count")?;
        Ok(History { set, activity, read_until: status.block_time.unwrap_or(0) })
    }

    fn is_selected(&self, set: &ValidatorSet, row: &ValidatorRow) -> bool {
        self.known.selection.contains(set, row)
    }

    fn statuses(&self) -> SharedMap<PublicKeyBytes, Validator> {
        self.node.overview.load_full().map(|overview| overview.beacon_statuses()).unwrap_or_default()
    }

    fn execution_urls(&self) -> Vec<Url> {
        self.execution_urls.borrow().clone()
    }
}
