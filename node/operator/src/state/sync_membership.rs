//! Who of all that we hear sits in a sync committee: validation has to know. A committee never changes, so each validator is named once for a
//! period: ahead of it in portions, and at once when it is near or the validator is new. What an answer leaves out is found by the duty fetcher,
//! which reads the list of all members once in an epoch.
//!
//! **Bound**: the indices that were not yet named, for this period and the next.

use std::collections::BTreeMap;

use beacon::Validator;
use types::{Epoch, NetworkRules, Slot, ValidatorIndex};

use crate::state::epoch_position::EpochPosition;
use crate::state::validator_statuses::{MAX_BATCH_VALIDATORS, Statuses};

/// How long before a sync committee period all its seats are to be known, in epochs.
pub(crate) const PERIOD_AHEAD_EPOCHS: u64 = 2;
/// How long before it the portions begin: a pass, and time to spare.
const BATCHES_AHEAD_EPOCHS: u64 = 8;

/// The question for the seats of some validators.
#[derive(Debug)]
pub(crate) struct SyncDutiesRequest {
    pub period: u64,
    /// One of the period's.
    pub epoch: Epoch,
    pub indices: Vec<ValidatorIndex>,
}

#[derive(Default)]
struct Period {
    /// The validators that were named, or are in `open`.
    listed: Statuses,
    open: Vec<ValidatorIndex>,
}

/// How far the questions for each period have come.
#[derive(Default)]
pub(crate) struct SyncMembership {
    periods: BTreeMap<u64, Period>,
    last_turn: Option<Slot>,
}

impl SyncMembership {
    /// What to ask now, if anything; the same again until [`Self::note`] is told.
    pub(crate) fn next(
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
            let Period { listed, open } = self.periods.entry(period).or_default();
            let index = |known: Option<&Validator>| {
                known.filter(|known| known.syncs_in(epoch, length)).map(|known| known.index)
            };
            let changes = listed.changes_to(known).map(|(_, before, after)| (index(before), index(after)));
            open.extend(changes.filter_map(|(before, after)| after.filter(|_| before != after)));
            *listed = known.clone();
            let most = if period <= period_in(PERIOD_AHEAD_EPOCHS) {
                MAX_BATCH_VALIDATORS
            } else if has_turn {
                now.batch_size(known.len())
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

    /// The last question was answered.
    pub(crate) fn note(&mut self, question: &SyncDutiesRequest, now: EpochPosition) {
        if let Some(Period { open, .. }) = self.periods.get_mut(&question.period) {
            open.truncate(open.len().saturating_sub(question.indices.len()));
        }
        if question.epoch > now.epoch {
            self.last_turn = Some(now.slot);
        }
    }
}
