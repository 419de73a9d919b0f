//! Handles beacon nodes that schedule no Gloas on a network where this version expects it. Either they were
//! not upgraded, or the fork is postponed. Only a chain that finalizes past the expected date tells which.
//!
//! Glamsterdam takes its date from the beacon nodes. A node that started after the fork on an outdated spare,
//! because the others were down, would drop every registration since the fork, and gossip with the old ids.

use std::fmt;
use std::time::Duration;

use beacon::{BeaconNodes, ForkNotice};
use common::time::{iso8601, unix_seconds};
use health::Reason;
use types::rules::{BeaconSpec, Glamsterdam};
use types::{BeaconFork, Epoch, NetworkRules};

use crate::tasks::schedule_change::restart_error;

/// Gloas as this version expects it, where the beacon nodes do not schedule it.
#[derive(Clone, Copy, Debug)]
pub struct UnscheduledFork {
    epoch: Epoch,
    /// In Unix seconds.
    begins_at: u64,
}

impl UnscheduledFork {
    /// `configured` is the network's date before the beacon nodes' has replaced it.
    #[must_use]
    pub fn of(configured: Glamsterdam, chain: &BeaconSpec) -> Option<Self> {
        let Glamsterdam::WithGloas(epoch) = configured else { return None };
        let epoch_seconds = chain.seconds_per_slot.saturating_mul(chain.preset.slots_per_epoch());
        let begins_at = chain.genesis.genesis_time.saturating_add(epoch.get().saturating_mul(epoch_seconds));
        chain.forks.epoch_of(BeaconFork::Gloas).is_none().then_some(Self { epoch, begins_at })
    }

    /// Whether the expected date is still to come.
    #[must_use]
    pub fn is_ahead(self) -> bool {
        unix_seconds() < self.begins_at
    }

    /// Whether the chain has finalized past the expected date. A mere block would show no postponement, since
    /// any proposer that was not upgraded makes one.
    pub async fn is_finalized_past(self, beacon: &BeaconNodes) -> bool {
        !self.is_ahead()
            && beacon.finality().await.is_ok_and(|finality| finality.finalized.epoch >= self.epoch)
    }

    /// The note for the status and for `doctor`.
    #[must_use]
    pub fn reason(self) -> Reason {
        Reason::ForkAhead { detail: self.to_string() }
    }
}

impl fmt::Display for UnscheduledFork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let date = iso8601(self.begins_at.saturating_mul(1_000));
        write!(
            f,
            "no beacon node schedules Gloas, which this version expects at epoch {} ({date}): upgrade the beacon \
             nodes, unless the fork is postponed",
            self.epoch
        )
    }
}

/// Waits while it is not known whether the fork has begun.
///
/// # Errors
/// A beacon node has come to schedule it, so the node must start again with that schedule.
pub(crate) async fn wait_until_known(
    beacon: &BeaconNodes,
    rules: &NetworkRules,
    chain: &BeaconSpec,
) -> anyhow::Result<()> {
    let Some(fork) = UnscheduledFork::of(rules.glamsterdam, chain) else { return Ok(()) };
    if fork.is_ahead() {
        tracing::warn!("{fork}");
        return Ok(());
    }
    let mut is_logged = false;
    loop {
        // An upgraded node finalizes past the date too, so its schedule is looked at after its answer.
        let is_finalized = fork.is_finalized_past(beacon).await;
        let is_gloas = |notice: &ForkNotice| BeaconFork::from_name(&notice.fork) == Some(BeaconFork::Gloas);
        if let Some(notice) = beacon.fork_notices().into_iter().find(is_gloas) {
            return Err(restart_error(&notice));
        }
        if is_finalized {
            return Ok(());
        }
        if !std::mem::replace(&mut is_logged, true) {
            tracing::error!(
                "waiting for a beacon node that knows Gloas, or has finalized without it: {fork}"
            );
        }
        tokio::time::sleep(Duration::from_millis(rules.slot_millis())).await;
    }
}
