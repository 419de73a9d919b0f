//! What the beacon chain knows of validators: their indices and whether they take part. Asked for our own, and for those whose
//! committees we hear on our subnets.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use beacon::Validator;
use types::{Epoch, PublicKeyBytes, SsvFork, ValidatorIndex};

use crate::state::directory::Directory;

/// Validators asked for before what was learned of them is seen; the beacon nodes are asked in smaller batches.
const PORTION: usize = 4_096;

/// The last answers of the beacon nodes.
#[derive(Clone, Default)]
pub(crate) struct ValidatorStatuses {
    found: Arc<ArcSwap<HashMap<PublicKeyBytes, Validator>>>,
    /// Those that were asked for and that the chain does not know.
    absent: Arc<ArcSwap<HashSet<PublicKeyBytes>>>,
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
        let (found, absent) = (self.found.load(), self.absent.load());
        let is_outdated = self.failure.load().as_deref().is_some_and(|(since, _)| since.next() < epoch);
        let is_unknown = |key: &PublicKeyBytes| match found.get(key) {
            Some(validator) => is_outdated && validator.activation_epoch == Epoch::FAR_FUTURE,
            None => is_outdated || !absent.contains(key),
        };
        directory.own_validators().filter(|own| !own.liquidated && is_unknown(&own.public_key)).count()
    }

    /// All that is known, as of now.
    pub(crate) fn all(&self) -> Arc<HashMap<PublicKeyBytes, Validator>> {
        self.found.load_full()
    }

    /// What the chain knows of a validator.
    pub(crate) fn get(&self, key: &PublicKeyBytes) -> Option<Validator> {
        self.found.load().get(key).copied()
    }

    /// Whether the chain knows that a validator leaves or has left.
    pub(crate) fn leaves(&self, index: ValidatorIndex) -> bool {
        let known = self.found.load();
        known.values().any(|validator| validator.index == index && validator.exit_epoch != Epoch::FAR_FUTURE)
    }

    /// Whether the chain was asked for a validator and does not know it.
    pub(crate) fn is_absent(&self, key: &PublicKeyBytes) -> bool {
        self.absent.load().contains(key)
    }

    /// Takes over the answer to a question: those that the chain does not know are forgotten. True if anything is another than before.
    pub(crate) fn learn(&self, asked: &[PublicKeyBytes], found: &[Validator]) -> bool {
        let answered: HashSet<_> = found.iter().map(|validator| validator.public_key).collect();
        let gone: HashSet<_> = asked.iter().filter(|key| !answered.contains(*key)).copied().collect();
        self.note_absent(&answered, &gone);
        let forgotten = self.keep(|key| !gone.contains(key));
        self.add(found) || forgotten
    }

    fn note_absent(&self, answered: &HashSet<PublicKeyBytes>, gone: &HashSet<PublicKeyBytes>) {
        let absent = self.absent.load();
        if !gone.is_subset(&absent) || !answered.is_disjoint(&absent) {
            let now = absent.union(gone).filter(|key| !answered.contains(*key)).copied().collect();
            self.absent.store(Arc::new(now));
        }
    }

    /// Takes over what was found; true if anything is another than before.
    pub(crate) fn add(&self, found: &[Validator]) -> bool {
        let known = self.found.load();
        if found.iter().all(|validator| known.get(&validator.public_key) == Some(validator)) {
            return false;
        }
        let mut known = HashMap::clone(&known);
        known.extend(found.iter().map(|validator| (validator.public_key, *validator)));
        self.found.store(Arc::new(known));
        true
    }

    /// Forgets all others; true if there were any.
    fn keep(&self, is_kept: impl Fn(&PublicKeyBytes) -> bool) -> bool {
        let known = self.found.load();
        if known.keys().all(&is_kept) {
            return false;
        }
        let kept = known.iter().filter(|(key, _)| is_kept(key));
        self.found.store(Arc::new(kept.map(|(key, validator)| (*key, *validator)).collect()));
        true
    }

    fn keep_absent(&self, is_kept: impl Fn(&PublicKeyBytes) -> bool) {
        let absent = self.absent.load();
        if !absent.iter().all(&is_kept) {
            self.absent.store(Arc::new(absent.iter().copied().filter(is_kept).collect()));
        }
    }

    /// All validators, ours and those we hear of, of which `takes_part` is true.
    pub(crate) fn heard(&self, takes_part: impl Fn(&Validator) -> bool) -> BTreeSet<ValidatorIndex> {
        let known = self.found.load();
        known.values().filter(|validator| takes_part(validator)).map(|validator| validator.index).collect()
    }

    /// Our own validators of which `takes_part` is true.
    pub(crate) fn own(
        &self,
        directory: &Directory,
        takes_part: impl Fn(&Validator) -> bool,
    ) -> BTreeSet<ValidatorIndex> {
        let known = self.found.load();
        let own = directory.own_validators().filter(|own| !own.liquidated);
        let active =
            own.filter_map(|own| known.get(&own.public_key)).filter(|validator| takes_part(validator));
        active.map(|validator| validator.index).collect()
    }
}

/// Whom the chain was asked for in an epoch: everybody once, and those of ours that it does not know, as a deposit may take days, in every
/// round.
#[derive(Default)]
pub(crate) struct Inquiry {
    epoch: Epoch,
    answered: HashSet<PublicKeyBytes>,
    /// For which directory and forks nobody is left.
    done: Option<(Arc<Directory>, Vec<SsvFork>)>,
}

impl Inquiry {
    /// Begins a round.
    pub(crate) fn begin(&mut self, epoch: Epoch, directory: &Directory, statuses: &ValidatorStatuses) {
        if self.epoch != epoch {
            *self = Self { epoch, ..Self::default() };
        }
        let known = statuses.all();
        for own in directory.own_validators().filter(|own| !known.contains_key(&own.public_key)) {
            self.answered.remove(&own.public_key);
        }
    }

    /// For whom to ask next: our own, then those of whom nothing is known, then the others, never mixed, so that the first do not wait for
    /// what goes wrong with the last. Nobody when all were asked for; then those who do not matter any more are forgotten.
    pub(crate) fn next(
        &mut self,
        directory: &Arc<Directory>,
        forks: &[SsvFork],
        statuses: &ValidatorStatuses,
    ) -> Vec<PublicKeyBytes> {
        let is_open = |key: &PublicKeyBytes| !self.answered.contains(key);
        let running = directory.own_validators().filter(|own| !own.liquidated).map(|own| own.public_key);
        let own: Vec<_> = running.filter(is_open).take(PORTION).collect();
        if !own.is_empty() || self.is_done(directory, forks) {
            return own;
        }
        let (audible, known) = (directory.audible_validators(forks), statuses.all());
        let open = || audible.iter().copied().filter(is_open);
        let unknown: Vec<_> = open().filter(|key| !known.contains_key(key)).take(PORTION).collect();
        if !unknown.is_empty() {
            return unknown;
        }
        let others: Vec<_> = open().take(PORTION).collect();
        if others.is_empty() {
            let audible: HashSet<_> = audible.into_iter().collect();
            statuses.keep(|key| audible.contains(key));
            statuses.keep_absent(|key| audible.contains(key));
            self.answered.retain(|key| audible.contains(key));
            self.done = Some((Arc::clone(directory), forks.to_vec()));
        }
        others
    }

    fn is_done(&self, directory: &Arc<Directory>, forks: &[SsvFork]) -> bool {
        self.done.as_ref().is_some_and(|(of, on)| Arc::ptr_eq(of, directory) && on == forks)
    }

    /// These were asked for.
    pub(crate) fn note(&mut self, asked: &[PublicKeyBytes]) {
        self.answered.extend(asked);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::directory::{Committee, Registered};
    use beacon::ValidatorStatus;
    use types::{CommitteeId, OperatorId};

    const FORKS: &[SsvFork] = &[SsvFork::Alan];

    fn key(number: u16) -> PublicKeyBytes {
        let mut key = PublicKeyBytes([0; 48]);
        key.0[..2].copy_from_slice(&number.to_be_bytes());
        key
    }

    fn known(number: u16) -> Validator {
        Validator {
            public_key: key(number),
            index: ValidatorIndex(number.into()),
            status: ValidatorStatus::ActiveOngoing,
            activation_epoch: Epoch(0),
            exit_epoch: Epoch::FAR_FUTURE,
        }
    }

    /// A committee of ours with so many validators, none of which we have a share of.
    fn directory(validators: u16) -> Arc<Directory> {
        let members: Vec<_> = (1..=4).map(OperatorId).collect();
        let (id, keys) = (CommitteeId::of(&members), Arc::new(qbft::CommitteeKeys::new(Vec::new())));
        let committee = Committee { id, members, keys, validators: validators.into(), ours: true };
        let mut directory = Directory { operator: Some(OperatorId(1)), ..Directory::default() };
        directory.committees.insert(id, Arc::new(committee));
        let registered = Registered { committee: id, liquidated: false };
        directory.validators.extend((0..validators).map(|number| (key(number), registered)));
        Arc::new(directory)
    }

    #[test]
    fn what_is_unknown_is_asked_for_first_and_everybody_once_in_an_epoch() {
        let (statuses, mut inquiry) = (ValidatorStatuses::default(), Inquiry::default());
        assert!(statuses.add(&[known(0), known(1)]));
        let mut ask = |epoch, directory: &Arc<Directory>| {
            let mut portions = Vec::new();
            inquiry.begin(Epoch(epoch), directory, &statuses);
            loop {
                let mut keys = inquiry.next(directory, FORKS, &statuses);
                inquiry.note(&keys);
                keys.sort_unstable();
                match keys.is_empty() {
                    true => return portions,
                    false => portions.push(keys),
                }
            }
        };
        let first = directory(4);
        assert_eq!(ask(1, &first), [[key(2), key(3)], [key(0), key(1)]]);
        assert!(ask(1, &first).is_empty());
        assert_eq!(ask(1, &directory(5)), [[key(4)]], "only what the registry has anew");
        assert_eq!(ask(2, &directory(2)), [[key(0), key(1)]]);
        let sizes: Vec<_> = ask(3, &directory(5_000)).iter().map(Vec::len).collect();
        assert_eq!(sizes, [PORTION, 4_998 - PORTION, 2]);
    }

    #[test]
    fn the_roster_says_what_is_news_and_forgets_what_the_chain_and_the_registry_forgot() {
        let statuses = ValidatorStatuses::default();
        assert!(statuses.learn(&[key(0), key(1)], &[known(0), known(1)]));
        assert!(!statuses.learn(&[key(0), key(1)], &[known(1), known(0)]));
        assert!(statuses.learn(&[key(1)], &[]));
        assert_eq!((statuses.get(&key(0)), statuses.get(&key(1))), (Some(known(0)), None));
        assert_eq!([0, 1, 2].map(|number| statuses.is_absent(&key(number))), [false, true, false]);
        let exited = Validator { exit_epoch: Epoch(9), ..known(0) };
        assert!(statuses.learn(&[key(0)], &[exited]));
        assert!(statuses.leaves(ValidatorIndex(0)));

        let mut inquiry = Inquiry::default();
        inquiry.note(&[key(0)]);
        assert!(inquiry.next(&directory(0), FORKS, &statuses).is_empty());
        assert_eq!(statuses.get(&key(0)), None);
        assert!(!statuses.is_absent(&key(1)));
    }
}
