//! Decides when to refresh the beacon chain status of other operators' validators on our subnets. A validator
//! without a known status is requested at once, since its messages cannot be validated without one. The rest
//! are refreshed in repeated passes over all of them, one batch per slot.
//!
//! **Bound**: one queued key for each validator whose status has never been requested. A status is dropped
//! when its validator is removed, or by the next pass when its committee is no longer on our subnets.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use registry::SharedMap;
use types::{CommitteeId, Epoch, PublicKeyBytes, Slot, SsvFork, SubnetId};

use crate::state::directory::RegistrySnapshot;
use crate::state::epoch_position::EpochPosition;
use crate::state::validator_statuses::{MAX_BATCH_VALIDATORS, ValidatorStatuses};

/// A batch of validators whose statuses are requested together.
#[derive(Debug)]
pub(crate) struct StatusBatch {
    pub keys: Vec<PublicKeyBytes>,
    /// `Some` if this batch is part of the periodic pass over all validators. Holds the time of the batch,
    /// and the public key after which the next batch starts (`None` if this batch is the last).
    turn: Option<(EpochPosition, Option<PublicKeyBytes>)>,
}

/// Tracks the status refresh of *foreign* validators: those on our subnets that other operators run.
#[derive(Default)]
pub(crate) struct ForeignStatusPoller {
    directory: Arc<RegistrySnapshot>,
    subnets: Vec<(SsvFork, BTreeSet<SubnetId>)>,
    on_our_subnets: HashSet<CommitteeId>,
    never_asked: BTreeSet<PublicKeyBytes>,
    /// The last public key refreshed so far in the current pass over all validators. `None` between passes.
    passed: Option<PublicKeyBytes>,
    /// The epoch in which the last pass over all validators began. At most one pass begins per epoch.
    begun: Option<Epoch>,
    last_turn: Option<Slot>,
}

impl ForeignStatusPoller {
    /// Applies a new registry snapshot: queues newly registered validators for a status request, and drops
    /// the statuses of removed ones. Scans all validators only if our subnets have changed.
    pub(crate) fn apply_registry(
        &mut self,
        directory: &Arc<RegistrySnapshot>,
        forks: &[SsvFork],
        statuses: &ValidatorStatuses,
    ) {
        if Arc::ptr_eq(&self.directory, directory) && self.subnets.iter().map(|(fork, _)| fork).eq(forks) {
            return;
        }
        let before = std::mem::replace(&mut self.directory, Arc::clone(directory));
        self.on_our_subnets = directory.committees_on_our_subnets(forks);
        let subnets: Vec<_> = forks.iter().map(|fork| (*fork, directory.subnets(*fork))).collect();
        let (mut come, mut gone) = (Vec::new(), Vec::new());
        for (key, _, now) in before.validators.changes_to(&directory.validators) {
            self.never_asked.remove(&key);
            if now.is_some() { &mut come } else { &mut gone }.push(key);
        }
        statuses.remove(&gone);
        if self.subnets != subnets {
            (self.subnets, self.never_asked) = (subnets, BTreeSet::new());
            come = directory.validators.keys().copied().collect();
        }
        come.retain(|key| {
            self.is_on_our_subnets(key) && !directory.operates_validator(key) && !statuses.was_fetched(key)
        });
        self.never_asked.extend(come);
    }

    /// Returns `true` if the validator's committee uses one of our gossip subnets.
    fn is_on_our_subnets(&self, key: &PublicKeyBytes) -> bool {
        self.directory.validators.get(key).is_some_and(|of| self.on_our_subnets.contains(&of.committee))
    }

    /// Returns the validators whose statuses should be requested now, if any. The same batch is returned
    /// until it is passed to [`Self::mark_fetched`].
    pub(crate) fn next_batch(&self, now: EpochPosition, statuses: &ValidatorStatuses) -> Option<StatusBatch> {
        if !self.never_asked.is_empty() {
            let keys = self.never_asked.iter().take(MAX_BATCH_VALIDATORS).copied().collect();
            return Some(StatusBatch { keys, turn: None });
        }
        let rests = self.passed.is_none() && self.begun == Some(now.epoch);
        if rests || !now.allows_background_requests() || self.last_turn == Some(now.slot) {
            return None;
        }
        let directory = &self.directory;
        let sizes = self.on_our_subnets.iter().filter_map(|id| directory.committee(*id));
        let heard = sizes.filter_map(|committee| usize::try_from(committee.validators).ok()).sum();
        let ahead = directory.validators.after(self.passed);
        let mut ahead = ahead.filter(|(key, of)| {
            self.on_our_subnets.contains(&of.committee) && !directory.operates_validator(key)
        });
        let keys: Vec<_> = ahead.by_ref().take(now.status_batch_size(heard)).map(|(key, _)| *key).collect();
        let last = ahead.next().and(keys.last().copied());
        statuses.remove(&self.validators_to_evict(&statuses.snapshot(), last));
        statuses.remove(&self.validators_to_evict(&statuses.not_on_chain(), last));
        Some(StatusBatch { keys, turn: Some((now, last)) })
    }

    /// Returns the validators in `known` that are no longer on our subnets. Looks only at the range of public
    /// keys that the current batch covers, which ends at `last`.
    fn validators_to_evict<V: Clone>(
        &self,
        known: &SharedMap<PublicKeyBytes, V>,
        last: Option<PublicKeyBytes>,
    ) -> Vec<PublicKeyBytes> {
        let keys = known.after(self.passed).map(|(key, _)| *key);
        keys.take_while(|key| last.is_none_or(|last| *key <= last))
            .filter(|key| !self.is_on_our_subnets(key))
            .collect()
    }

    /// Records that the statuses of this batch of validators were fetched.
    pub(crate) fn mark_fetched(&mut self, batch: &StatusBatch) {
        for key in &batch.keys {
            self.never_asked.remove(key);
        }
        if let Some((now, last)) = batch.turn {
            if std::mem::replace(&mut self.passed, last).is_none() {
                self.begun = Some(now.epoch);
            }
            self.last_turn = Some(now.slot);
        }
    }
}
