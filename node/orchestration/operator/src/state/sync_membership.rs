//! Finds the sync committee members among the validators on our subnets, which gossip validation needs.
//!
//! A sync committee never changes within its period, so each validator's sync duties are requested once per
//! period. Well before the period, one batch of validators is requested per slot. If the period is near or
//! has begun, all are requested at once. In case a response omits a member, the duty fetcher also reads the
//! full member list once per epoch.
//!
//! **Bound**: the validator indices whose sync duties have not been requested yet, for this period and the
//! next.

use std::collections::BTreeMap;

use beacon::Validator;
use types::{Epoch, NetworkRules, Slot, ValidatorIndex};

use crate::state::epoch_position::EpochPosition;
use crate::state::validator_statuses::{MAX_BATCH_VALIDATORS, Statuses};

/// All members of a sync committee must be known this many epochs before its period.
pub(crate) const PERIOD_AHEAD_EPOCHS: u64 = 2;
/// The requests for the next period's sync committee duties begin this many epochs before it, at one batch
/// per slot. That is enough to cover all validators, with time to spare.
const BATCHES_AHEAD_EPOCHS: u64 = 8;

/// A request for the sync committee duties of some validators.
#[derive(Debug)]
pub(crate) struct SyncDutiesRequest {
    pub period: u64,
    /// An epoch within `period`.
    pub epoch: Epoch,
    pub indices: Vec<ValidatorIndex>,
}

/// The validators whose sync committee duties are still to be requested for one period.
#[derive(Default)]
struct SyncPeriodQueue {
    /// The validator statuses from which the queue `open` was last filled. Their sync-eligible validators are
    /// already queued or fetched.
    listed: Statuses,
    open: Vec<ValidatorIndex>,
}

/// Tracks the validators whose sync committee membership is still unknown and must be requested, for each
/// period.
#[derive(Default)]
pub(crate) struct SyncMembership {
    periods: BTreeMap<u64, SyncPeriodQueue>,
    last_turn: Option<Slot>,
}

impl SyncMembership {
    /// Returns the next batch of validators whose sync committee duties should be requested now, if any. The
    /// same batch is returned until it is passed to [`Self::mark_fetched`].
    pub(crate) fn next_batch(
        &mut self,
        network: &NetworkRules,
        now: EpochPosition,
        known: &Statuses,
    ) -> Option<SyncDutiesRequest> {
        let length = network.preset.epochs_per_sync_committee_period();
        let period_in = |epochs| network.sync_period_of(now.epoch.saturating_add(epochs));
        let wanted = period_in(0)..=period_in(BATCHES_AHEAD_EPOCHS.min(length / 2));
        self.periods.retain(|period, _| wanted.contains(period));
        let has_turn = now.allows_background_requests() && self.last_turn != Some(now.slot);
        for period in wanted {
            let epoch = now.epoch.max(Epoch(period.saturating_mul(length)));
            let SyncPeriodQueue { listed, open } = self.periods.entry(period).or_default();
            let index = |known: Option<&Validator>| {
                known.filter(|known| known.syncs_in(epoch, length)).map(|known| known.index)
            };
            let changes = listed.changes_to(known).map(|(_, before, after)| (index(before), index(after)));
            open.extend(changes.filter_map(|(before, after)| after.filter(|_| before != after)));
            *listed = known.clone();
            let most = if period <= period_in(PERIOD_AHEAD_EPOCHS) {
                MAX_BATCH_VALIDATORS
            } else if has_turn {
                now.status_batch_size(known.len())
            } else {
                0
            };
            let indices: Vec<_> = open.iter().rev().take(most).copied().collect();
            if !indices.is_empty() {
                return Some(SyncDutiesRequest { period, epoch, indices });
            }
            open.shrink_to_fit();
        }
        None
    }

    /// Records that the sync committee duties request last returned by [`Self::next_batch`] succeeded.
    pub(crate) fn mark_fetched(&mut self, request: &SyncDutiesRequest, now: EpochPosition) {
        if let Some(SyncPeriodQueue { open, .. }) = self.periods.get_mut(&request.period) {
            open.truncate(open.len().saturating_sub(request.indices.len()));
        }
        if request.epoch > now.epoch {
            self.last_turn = Some(now.slot);
        }
    }
}
