//! When the beacon chain is asked about the other validators on our subnets: at once about those of whom nothing is known, as their messages
//! cannot be judged, and about the rest in passes, a portion in a slot.
//!
//! **Bound**: the keys of those that were never asked for. A status is forgotten with its registration, or by the next pass when its committee is
//! not heard any more.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use registry::SharedMap;
use types::{CommitteeId, Epoch, PublicKeyBytes, Slot, SsvFork, SubnetId};

use crate::state::directory::Directory;
use crate::state::epoch_position::EpochPosition;
use crate::state::validator_statuses::{MAX_BATCH_VALIDATORS, ValidatorStatuses};

/// Validators to ask for together.
#[derive(Debug)]
pub(crate) struct StatusBatch {
    pub keys: Vec<PublicKeyBytes>,
    /// If it is a turn of the pass: when, and the key after which the pass goes on, unless it ends.
    turn: Option<(EpochPosition, Option<PublicKeyBytes>)>,
}

/// Whom we hear, and how far the questions about them have come.
#[derive(Default)]
pub(crate) struct ForeignStatusRefresh {
    directory: Arc<Directory>,
    subnets: Vec<(SsvFork, BTreeSet<SubnetId>)>,
    on_our_subnets: HashSet<CommitteeId>,
    never_asked: BTreeSet<PublicKeyBytes>,
    /// The last key of the last turn, while a pass is under way.
    passed: Option<PublicKeyBytes>,
    /// When the last pass began: a few strangers are not asked for more than once in an epoch.
    begun: Option<Epoch>,
    last_turn: Option<Slot>,
}

impl ForeignStatusRefresh {
    /// Takes note of what has changed in the registry. Looks at every validator only when our subnets are others than before.
    pub(crate) fn follow(
        &mut self,
        directory: &Arc<Directory>,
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
        statuses.forget(&gone);
        if self.subnets != subnets {
            (self.subnets, self.never_asked) = (subnets, BTreeSet::new());
            come = directory.validators.keys().copied().collect();
        }
        come.retain(|key| {
            self.is_on_our_subnets(key) && !directory.is_running(key) && !statuses.was_asked_for(key)
        });
        self.never_asked.extend(come);
    }

    fn is_on_our_subnets(&self, key: &PublicKeyBytes) -> bool {
        self.directory.validators.get(key).is_some_and(|of| self.on_our_subnets.contains(&of.committee))
    }

    /// For whom to ask now, if for anybody; the same again until [`Self::note`] is told.
    pub(crate) fn next(&self, now: EpochPosition, statuses: &ValidatorStatuses) -> Option<StatusBatch> {
        if !self.never_asked.is_empty() {
            return Some(StatusBatch {
                keys: self.never_asked.iter().take(MAX_BATCH_VALIDATORS).copied().collect(),
                turn: None,
            });
        }
        let rests = self.passed.is_none() && self.begun == Some(now.epoch);
        if rests || !now.allows_background_requests() || self.last_turn == Some(now.slot) {
            return None;
        }
        let directory = &self.directory;
        let sizes = self.on_our_subnets.iter().filter_map(|id| directory.committee(*id));
        let heard = sizes.filter_map(|committee| usize::try_from(committee.validators).ok()).sum();
        let ahead = directory.validators.after(self.passed);
        let mut ahead = ahead
            .filter(|(key, of)| self.on_our_subnets.contains(&of.committee) && !directory.is_running(key));
        let keys: Vec<_> = ahead.by_ref().take(now.batch_size(heard)).map(|(key, _)| *key).collect();
        let last = ahead.next().and(keys.last().copied());
        statuses.forget(&self.off_our_subnets(&statuses.all(), last));
        statuses.forget(&self.off_our_subnets(&statuses.absent(), last));
        Some(StatusBatch { keys, turn: Some((now, last)) })
    }

    /// Those of a turn's stretch of keys that do not matter any more.
    fn off_our_subnets<V: Clone>(
        &self,
        known: &SharedMap<PublicKeyBytes, V>,
        last: Option<PublicKeyBytes>,
    ) -> Vec<PublicKeyBytes> {
        let keys = known.after(self.passed).map(|(key, _)| *key);
        keys.take_while(|key| last.is_none_or(|last| *key <= last))
            .filter(|key| !self.is_on_our_subnets(key))
            .collect()
    }

    /// A portion was asked for.
    pub(crate) fn note(&mut self, batch: &StatusBatch) {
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
