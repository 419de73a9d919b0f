//! Caches the beacon chain's index and status of our validators, and of all validators whose committees use
//! our subnets.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use beacon::Validator;
use registry::SharedMap;
use types::{Epoch, PublicKeyBytes, ValidatorIndex};

use crate::state::directory::{OwnValidator, RegistrySnapshot};

/// Maximum number of validators in one batch of status requests. The statuses are stored after each batch.
/// The beacon API client splits a batch into smaller HTTP requests.
pub(crate) const MAX_BATCH_VALIDATORS: usize = 4_096;

/// The beacon chain's index and status of validators, by public key.
pub type Statuses = SharedMap<PublicKeyBytes, Validator>;

/// The beacon nodes' answers about validators: the statuses found, and the validators that the chain does not
/// know.
#[derive(Clone, Default)]
struct KnownStatuses {
    found: Statuses,
    /// Validators that were requested but are unknown to the beacon chain.
    absent: SharedMap<PublicKeyBytes, ()>,
    /// The validators in `found` that have an exit epoch.
    leaving: SharedMap<ValidatorIndex, ()>,
}

impl KnownStatuses {
    /// Stores the validator's status, replacing any earlier one.
    fn add(&mut self, validator: &Validator) {
        if self.found.get(&validator.public_key) == Some(validator) {
            return;
        }
        self.remove(&validator.public_key);
        self.found.insert(validator.public_key, *validator);
        if validator.exit_epoch != Epoch::FAR_FUTURE {
            self.leaving.insert(validator.index, ());
        }
    }

    /// Removes everything that is stored about this validator.
    fn remove(&mut self, key: &PublicKeyBytes) {
        self.absent.remove(key);
        if let Some(validator) = self.found.remove(key) {
            self.leaving.remove(&validator.index);
        }
    }
}

/// A shared cache of the validator statuses last reported by the beacon nodes.
#[derive(Clone, Default)]
pub(crate) struct ValidatorStatuses {
    answers: Arc<ArcSwap<KnownStatuses>>,
    /// The epoch since which the status request for our validators has been failing, and its latest error.
    failure: Arc<ArcSwapOption<(Epoch, String)>>,
}

impl ValidatorStatuses {
    /// Records the result of a status request for our validators: `failure` is its error, or `None` if it
    /// succeeded.
    pub(crate) fn record_fetch_result(&self, epoch: Epoch, failure: Option<String>) {
        let since = self.failure.load().as_deref().map_or(epoch, |(since, _)| epoch.min(*since));
        self.failure.store(failure.map(|failure| Arc::new((since, failure))));
    }

    /// Returns the error of the last status request for our validators, if it failed.
    pub(crate) fn last_error(&self) -> Option<String> {
        self.failure.load().as_deref().map(|(_, failure)| failure.clone())
    }

    /// Counts our validators whose status is unknown, so that we may be missing their duties. These are the
    /// validators that no beacon node has reported on. If status requests have been failing for over an
    /// epoch, validators last reported without an activation epoch count too, since they may have been
    /// activated meanwhile.
    pub(crate) fn unknown_status_count(&self, directory: &RegistrySnapshot, epoch: Epoch) -> usize {
        let KnownStatuses { found, absent, .. } = &**self.answers.load();
        let is_outdated = self.failure.load().as_deref().is_some_and(|(since, _)| since.next() < epoch);
        let is_unknown = |key: &PublicKeyBytes| match found.get(key) {
            Some(validator) => is_outdated && validator.activation_epoch == Epoch::FAR_FUTURE,
            None => is_outdated || !absent.contains_key(key),
        };
        directory.operated_validators().filter(|own| is_unknown(&own.public_key)).count()
    }

    /// Returns a snapshot of all known statuses.
    pub(crate) fn snapshot(&self) -> Statuses {
        self.answers.load().found.clone()
    }

    /// Returns a snapshot of the validators that the beacon nodes reported as unknown to the beacon chain.
    pub(crate) fn not_on_chain(&self) -> SharedMap<PublicKeyBytes, ()> {
        self.answers.load().absent.clone()
    }

    /// Returns the cached status of a validator.
    pub(crate) fn get(&self, key: &PublicKeyBytes) -> Option<Validator> {
        self.answers.load().found.get(key).copied()
    }

    /// Returns `true` if the validator is exiting or has exited.
    pub(crate) fn has_exit_epoch(&self, index: ValidatorIndex) -> bool {
        self.answers.load().leaving.contains_key(&index)
    }

    /// Returns `true` if a beacon node reported that the beacon chain does not know the validator.
    pub(crate) fn is_not_on_chain(&self, key: &PublicKeyBytes) -> bool {
        self.answers.load().absent.contains_key(key)
    }

    /// Returns `true` if a beacon node has responded about this validator, whether it was found or not.
    pub(crate) fn was_fetched(&self, key: &PublicKeyBytes) -> bool {
        self.get(key).is_some() || self.is_not_on_chain(key)
    }

    /// Stores the response to a status request. Validators in `requested` but not in `found` are recorded as
    /// absent. Returns `true` if any status changed.
    pub(crate) fn apply_response(&self, requested: &[PublicKeyBytes], found: &[Validator]) -> bool {
        let answered: HashSet<_> = found.iter().map(|validator| validator.public_key).collect();
        self.apply_change(|answers| {
            for key in requested.iter().filter(|key| !answered.contains(*key)) {
                answers.remove(key);
                answers.absent.insert(*key, ());
            }
            found.iter().for_each(|validator| answers.add(validator));
        })
    }

    /// Stores these statuses. Returns `true` if any changed.
    #[cfg(test)]
    pub(crate) fn add(&self, found: &[Validator]) -> bool {
        self.apply_response(&[], found)
    }

    /// Removes these validators from the cache, as if they had never been requested.
    pub(crate) fn remove(&self, keys: &[PublicKeyBytes]) {
        if !keys.is_empty() {
            self.apply_change(|answers| keys.iter().for_each(|key| answers.remove(key)));
        }
    }

    /// Applies `change` to the cached statuses atomically, calling it again if a concurrent update came
    /// first. Returns `true` if any status changed.
    fn apply_change(&self, change: impl Fn(&mut KnownStatuses)) -> bool {
        let mut is_news = false;
        self.answers.rcu(|before| {
            let mut answers = KnownStatuses::clone(before);
            change(&mut answers);
            is_news = answers.found != before.found;
            answers
        });
        is_news
    }

    /// Returns the indices of our non-liquidated validators whose status satisfies `takes_part`.
    pub(crate) fn own_indices(
        &self,
        directory: &RegistrySnapshot,
        takes_part: impl Fn(&Validator) -> bool,
    ) -> BTreeSet<ValidatorIndex> {
        self.indices_of(directory.operated_validators(), takes_part)
    }

    /// Returns the indices of those of `validators` whose status satisfies `takes_part`.
    pub(crate) fn indices_of<'a>(
        &self,
        validators: impl Iterator<Item = &'a Arc<OwnValidator>>,
        takes_part: impl Fn(&Validator) -> bool,
    ) -> BTreeSet<ValidatorIndex> {
        let known = self.snapshot();
        let own = validators.filter_map(|own| known.get(&own.public_key));
        own.filter(|validator| takes_part(validator)).map(|validator| validator.index).collect()
    }

    /// Returns our validators that must have an attester duty in `epoch`. Validators that have reached their
    /// exit epoch are excluded. Their cached status can still be "exiting", if it was fetched while the head
    /// was in the previous epoch.
    pub(crate) fn attester_indices(
        &self,
        directory: &RegistrySnapshot,
        epoch: Epoch,
    ) -> BTreeSet<ValidatorIndex> {
        self.own_indices(directory, |validator| validator.attests_in(epoch) && epoch < validator.exit_epoch)
    }
}
