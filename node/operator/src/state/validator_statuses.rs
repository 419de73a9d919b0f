//! What the beacon chain knows of validators: their indices and whether they take part. Asked for our own, and for those whose
//! committees we hear on our subnets.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use beacon::Validator;
use registry::SharedMap;
use types::{Epoch, PublicKeyBytes, ValidatorIndex};

use crate::state::directory::Directory;

/// Validators asked for before what was learned of them is seen; the beacon nodes are asked in smaller batches.
pub(crate) const MAX_BATCH_VALIDATORS: usize = 4_096;

/// What the beacon chain knows of validators, by their keys.
pub type Statuses = SharedMap<PublicKeyBytes, Validator>;

#[derive(Clone, Default)]
struct KnownStatuses {
    found: Statuses,
    /// Those that were asked for and that the chain does not know.
    absent: SharedMap<PublicKeyBytes, ()>,
    /// Those of `found` that have an exit epoch.
    leaving: SharedMap<ValidatorIndex, ()>,
}

impl KnownStatuses {
    fn add(&mut self, validator: &Validator) {
        if self.found.get(&validator.public_key) == Some(validator) {
            return;
        }
        self.forget(&validator.public_key);
        self.found.insert(validator.public_key, *validator);
        if validator.exit_epoch != Epoch::FAR_FUTURE {
            self.leaving.insert(validator.index, ());
        }
    }

    fn forget(&mut self, key: &PublicKeyBytes) {
        self.absent.remove(key);
        if let Some(validator) = self.found.remove(key) {
            self.leaving.remove(&validator.index);
        }
    }
}

/// The last answers of the beacon nodes.
#[derive(Clone, Default)]
pub(crate) struct ValidatorStatuses {
    answers: Arc<ArcSwap<KnownStatuses>>,
    /// Since which epoch the question for our own validators fails, and with what.
    failure: Arc<ArcSwapOption<(Epoch, String)>>,
}

impl ValidatorStatuses {
    /// Notes how the question for our own validators went.
    pub(crate) fn note_failure(&self, epoch: Epoch, failure: Option<String>) {
        let since = self.failure.load().as_deref().map_or(epoch, |(since, _)| epoch.min(*since));
        self.failure.store(failure.map(|failure| Arc::new((since, failure))));
    }

    /// Why the last question for our own validators failed.
    pub(crate) fn failure(&self) -> Option<String> {
        self.failure.load().as_deref().map(|(_, failure)| failure.clone())
    }

    /// How many of our validators may have duties that nobody asks for: no beacon node has told about them, or they were not active yet, and the question
    /// has failed for more than an epoch since.
    pub(crate) fn unknown(&self, directory: &Directory, epoch: Epoch) -> usize {
        let KnownStatuses { found, absent, .. } = &**self.answers.load();
        let is_outdated = self.failure.load().as_deref().is_some_and(|(since, _)| since.next() < epoch);
        let is_unknown = |key: &PublicKeyBytes| match found.get(key) {
            Some(validator) => is_outdated && validator.activation_epoch == Epoch::FAR_FUTURE,
            None => is_outdated || !absent.contains_key(key),
        };
        directory.own_validators().filter(|own| !own.liquidated && is_unknown(&own.public_key)).count()
    }

    /// All that is known, as of now.
    pub(crate) fn all(&self) -> Statuses {
        self.answers.load().found.clone()
    }

    /// All that the chain was asked for and does not know, as of now.
    pub(crate) fn absent(&self) -> SharedMap<PublicKeyBytes, ()> {
        self.answers.load().absent.clone()
    }

    /// What the chain knows of a validator.
    pub(crate) fn get(&self, key: &PublicKeyBytes) -> Option<Validator> {
        self.answers.load().found.get(key).copied()
    }

    /// Whether the chain knows that a validator leaves or has left.
    pub(crate) fn has_exit_epoch(&self, index: ValidatorIndex) -> bool {
        self.answers.load().leaving.contains_key(&index)
    }

    /// Whether the chain was asked for a validator and does not know it.
    pub(crate) fn is_absent(&self, key: &PublicKeyBytes) -> bool {
        self.answers.load().absent.contains_key(key)
    }

    /// Whether there is an answer about a validator, whichever.
    pub(crate) fn was_asked_for(&self, key: &PublicKeyBytes) -> bool {
        self.get(key).is_some() || self.is_absent(key)
    }

    /// Takes over the answer to a question: those that the chain does not know are forgotten. True if any status is another than before.
    pub(crate) fn apply_response(&self, asked: &[PublicKeyBytes], found: &[Validator]) -> bool {
        let answered: HashSet<_> = found.iter().map(|validator| validator.public_key).collect();
        self.change(|answers| {
            for key in asked.iter().filter(|key| !answered.contains(*key)) {
                answers.forget(key);
                answers.absent.insert(*key, ());
            }
            found.iter().for_each(|validator| answers.add(validator));
        })
    }

    /// Takes over what was found; true if anything is another than before.
    #[cfg(test)]
    pub(crate) fn add(&self, found: &[Validator]) -> bool {
        self.apply_response(&[], found)
    }

    /// Forgets that these were ever asked for.
    pub(crate) fn forget(&self, keys: &[PublicKeyBytes]) {
        if !keys.is_empty() {
            self.change(|answers| keys.iter().for_each(|key| answers.forget(key)));
        }
    }

    /// Nobody waits for another: a change that was overtaken is made again. True if any status is another than before.
    fn change(&self, change: impl Fn(&mut KnownStatuses)) -> bool {
        let mut is_news = false;
        self.answers.rcu(|before| {
            let mut answers = KnownStatuses::clone(before);
            change(&mut answers);
            is_news = answers.found != before.found;
            answers
        });
        is_news
    }

    /// Our own validators of which `takes_part` is true.
    pub(crate) fn own(
        &self,
        directory: &Directory,
        takes_part: impl Fn(&Validator) -> bool,
    ) -> BTreeSet<ValidatorIndex> {
        let known = self.all();
        let own = directory.own_validators().filter(|own| !own.liquidated);
        let active =
            own.filter_map(|own| known.get(&own.public_key)).filter(|validator| takes_part(validator));
        active.map(|validator| validator.index).collect()
    }

    /// Our own validators that must have an attester duty in `epoch`. One that exits may still be known as exiting in its exit epoch: it is looked
    /// up when that epoch begins, and the head is then in the one before.
    pub(crate) fn attesters(&self, directory: &Directory, epoch: Epoch) -> BTreeSet<ValidatorIndex> {
        self.own(directory, |validator| validator.attests_in(epoch) && epoch < validator.exit_epoch)
    }
}
