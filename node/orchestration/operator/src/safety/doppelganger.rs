//! The doppelganger check: a watched share signs once its committee is heard, or its validator was silent
//! (`decisions/0146-slashing-brake.md`).
//!
//! The vault keeps a watch on each share that is new to this database or has stopped. `safety.doppelganger`
//! adds one, in memory, at every start. [`crate::safety::liveness`] asks the beacon nodes.
//!
//! * *Heard*: a quorum of the committee signed after the share's wait. That ends the watch.
//! * *Silent*: nobody else signed in two recent epochs in a row, the later of which is not before the last of
//!   the wait, nor since. An epoch that nothing is known about is not silent. One epoch is enough after
//!   former operators, who are known to stop.
//!
//! Meanwhile the node takes part in its committee's duties without signing, so it hears the committee, and
//! does not take it for a second signer.
//!
//! As in the vault, epoch 0 stands for "never": no committee attests in it.
//!
//! **Bound**: one entry for each of our validators, and for those that left in the last [`KEPT_EPOCHS`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use sha2::{Digest, Sha256};
use types::{Address, BeaconRole, Epoch, PublicKeyBytes, Root, ValidatorIndex};

/// For so many epochs nobody else may have signed. A running client misses an attestation now and then.
pub(crate) const QUIET_EPOCHS: u64 = 2;
/// An epoch is recent for so many more. Without liveness, the chain tells about the next one no sooner.
const RECENT_EPOCHS: u64 = 3;
/// Nothing older decides anything.
const KEPT_EPOCHS: u64 = 5;

/// Returns the first epoch after the pause, of two whole epochs, for a slashing that is proven in `now`.
#[must_use]
pub const fn end_of_pause(now: Epoch) -> Epoch {
    now.saturating_add(QUIET_EPOCHS).next()
}

/// One of our validators that is active, or is so from the next epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub index: ValidatorIndex,
    pub public_key: PublicKeyBytes,
    pub share: PublicKeyBytes,
    pub owner: Address,
    pub activation: Epoch,
    /// The first epoch after its wait, if the vault has a watch on it.
    pub watched_from: Option<Epoch>,
    /// The last epoch in which its former operators may have signed.
    pub former_until: Epoch,
    /// The last epoch in which the vault knows it to have been live.
    pub stored_live: Epoch,
    /// The last epoch in which the vault knows its committee to have signed.
    pub stored_quorum: Epoch,
}

/// What is known of who signs for one validator.
#[derive(Debug, Clone, Default)]
struct Record {
    candidate: Candidate,
    is_ours: bool,
    /// The first epoch after the wait of `safety.doppelganger`, until that check is passed.
    start_wait: Option<Epoch>,
    /// The epoch in which this node first met it, if its wait was over by then: until then its committee may
    /// have signed unheard.
    met_in: Epoch,
    /// The last epoch in which it was live.
    live: Epoch,
    /// The recent epochs in which it was not.
    not_live: BTreeSet<Epoch>,
    /// The last epoch in which a quorum of its committee was heard to sign.
    quorum: Epoch,
    /// The last epoch in which this node signed: see [`Doppelganger::record_signature`].
    signed: Epoch,
    /// The first epoch at the end of its wait in which its committee came to sign, and this node did not.
    withheld: Option<Epoch>,
}

impl Record {
    /// Returns the first epoch in which it may sign, or `None` if no watch is open.
    fn wait_end(&self, watched_from: Option<Epoch>) -> Option<Epoch> {
        let unheard = watched_from.filter(|from| self.quorum < *from);
        unheard.into_iter().chain(self.start_wait).max()
    }

    fn open_wait(&self) -> Option<Epoch> {
        self.wait_end(self.candidate.watched_from).filter(|_| self.is_ours)
    }

    /// Returns the last epoch in which its own committee signed, and so explains that it was live.
    fn own_epoch(&self) -> Epoch {
        self.quorum.max(self.signed)
    }

    /// Returns the last epoch in which somebody else signed.
    fn second_signer(&self) -> Option<Epoch> {
        (self.live > self.own_epoch()).then_some(self.live)
    }

    /// Returns `true` if no beacon node could add anything about `epoch`.
    fn is_settled(&self, epoch: Epoch) -> bool {
        epoch <= self.own_epoch() || epoch <= self.live || epoch < self.candidate.activation
    }

    fn is_known(&self, epoch: Epoch) -> bool {
        self.is_settled(epoch) || self.not_live.contains(&epoch)
    }

    fn is_silent_since(&self, epoch: Epoch) -> bool {
        self.is_known(epoch) && self.second_signer().is_none_or(|live| live < epoch)
    }

    /// The rule, for a watch that no quorum has ended.
    fn may_sign(&self, from: Epoch, now: Epoch) -> bool {
        let ends_silence = |epoch: Epoch| {
            let before = epoch.saturating_sub(1);
            let follows_move = before <= self.candidate.former_until;
            self.is_silent_since(epoch) && (self.is_silent_since(before) || follows_move)
        };
        now >= from && recent_epochs(now).filter(|epoch| epoch.next() >= from).any(ends_silence)
    }

    /// Returns `true` if the check withholds its signatures now. The wait of a new share and the pause after
    /// a slashing are reported by others.
    fn is_withheld(&self, now: Epoch) -> bool {
        let is_due = |from| now >= from || self.start_wait.is_some();
        self.open_wait().is_some_and(|from| is_due(from) && !self.may_sign(from, now))
    }

    /// Returns `true` if it is held after its wait, and nothing is known about any of `epochs`.
    fn lacks_answer(&self, mut epochs: impl Iterator<Item = Epoch>, now: Epoch) -> bool {
        let is_held = self.open_wait().is_some_and(|from| now >= from && !self.may_sign(from, now));
        is_held && !epochs.any(|epoch| self.is_known(epoch))
    }

    /// Returns `true` if it waits for its committee, or for silence, only because the node has just started.
    fn is_starting(&self, now: Epoch) -> bool {
        self.start_wait.is_some() || (now <= self.met_in.next() && self.second_signer().is_some())
    }

    /// Returns `true` if it was live in a whole epoch in which this node would have heard its committee. A
    /// node that is cut off, or stands by, knows nothing of the kind.
    fn runs_elsewhere(&self, now: Epoch) -> bool {
        let Some(withheld) = self.withheld else { return false };
        withheld < now && self.second_signer().is_some_and(|live| live >= withheld)
    }

    /// Begins the record of a validator that has become ours. `checks_start` is `safety.doppelganger`.
    fn meet(&mut self, candidate: Candidate, checks_start: bool, now: Epoch) {
        let is_waiting = candidate.watched_from.is_some_and(|from| from > now);
        let needs_start_check = checks_start && !is_waiting;
        let start_wait = now.max(candidate.activation).saturating_add(QUIET_EPOCHS);
        self.start_wait = needs_start_check.then_some(start_wait);
        let could_sign = !is_waiting && candidate.activation <= now;
        let is_first_look = !checks_start && candidate.stored_live == Epoch(0);
        self.met_in = if could_sign && is_first_look { now } else { Epoch(0) };
    }
}

/// Returns the epochs before `now` whose silence still counts.
fn recent_epochs(now: Epoch) -> impl Iterator<Item = Epoch> {
    (now.saturating_sub(RECENT_EPOCHS).get()..now.get()).map(Epoch)
}

/// The doppelganger check over all our validators.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DoppelgangerStatus {
    /// Validators whose signatures it withholds.
    pub watched: usize,
    /// Those of them that wait only because the node has started.
    pub after_start: usize,
    /// Those that were seen live lately, without a signature of their committee.
    pub alive: usize,
    /// Those that certainly have a second signer.
    pub elsewhere: usize,
    /// The first of these.
    pub first_elsewhere: Option<ValidatorIndex>,
    /// Whether the beacon nodes tell nothing about one of them.
    pub is_unanswered: bool,
}

/// The rule's state. It has no clock and asks nobody.
#[derive(Debug, Default)]
pub(crate) struct Doppelganger {
    /// `safety.doppelganger`.
    checks_start: bool,
    records: BTreeMap<ValidatorIndex, Record>,
    /// Whether the last question about liveness failed.
    pub has_query_failed: bool,
}

impl Doppelganger {
    /// Takes in which validators are ours now. Returns those that were not before.
    pub(crate) fn update(&mut self, now: Epoch, candidates: &[Candidate]) -> Vec<Candidate> {
        let is_kept = |epoch: Epoch| epoch.saturating_add(KEPT_EPOCHS) > now;
        let ours: BTreeSet<_> = candidates.iter().map(|candidate| candidate.index).collect();
        self.records.retain(|index, record| {
            record.is_ours &= ours.contains(index);
            ours.contains(index) || is_kept(record.own_epoch())
        });
        let mut new = Vec::new();
        for &candidate in candidates {
            let record = self.records.entry(candidate.index).or_default();
            if !std::mem::replace(&mut record.is_ours, true) {
                record.meet(candidate, self.checks_start, now);
                new.push(candidate);
            }
            record.candidate = candidate;
            record.live = record.live.max(candidate.stored_live);
            record.quorum = record.quorum.max(candidate.stored_quorum);
            // Later ones come from a clock that was ahead.
            record.not_live.retain(|epoch| *epoch <= now && is_kept(*epoch));
            record.start_wait = record.start_wait.filter(|from| !record.may_sign(*from, now));
            record.withheld = record.withheld.filter(|_| record.open_wait().is_some());
        }
        new
    }

    /// Returns the watched validators that may yet turn out to be live in `epoch`.
    pub(crate) fn to_ask_liveness(&self, epoch: Epoch) -> Vec<ValidatorIndex> {
        self.indices_if(|record| record.open_wait().is_some() && !record.is_settled(epoch))
    }

    /// Returns the validators whose wait is over, and that need to know about `epoch` and do not.
    pub(crate) fn to_ask_chain(&self, epoch: Epoch, now: Epoch) -> Vec<ValidatorIndex> {
        let counts = |from: Epoch| now >= from && epoch.saturating_add(QUIET_EPOCHS) >= from;
        self.indices_if(|record| record.open_wait().is_some_and(counts) && !record.is_known(epoch))
    }

    fn indices_if(&self, is_meant: impl Fn(&Record) -> bool) -> Vec<ValidatorIndex> {
        self.records.iter().filter(|(_, record)| is_meant(record)).map(|(index, _)| *index).collect()
    }

    /// Returns `true` if a validator is held after its wait, and the last epoch is not known.
    pub(crate) fn lacks_answer(&self, now: Epoch) -> bool {
        self.records.values().any(|record| record.lacks_answer(recent_epochs(now).last().into_iter(), now))
    }

    /// Records who was live in `epoch`. "Live" is final: a beacon node that has restarted has forgotten it.
    /// "Not live" counts only if the epoch `is_over`.
    pub(crate) fn record_answers(&mut self, epoch: Epoch, answers: &[(ValidatorIndex, bool)], is_over: bool) {
        for (index, is_live) in answers {
            let Some(record) = self.records.get_mut(index) else { continue };
            if *is_live {
                record.live = record.live.max(epoch);
            } else if is_over {
                record.not_live.insert(epoch);
            }
        }
    }

    /// Takes back "not live": a beacon node now says "live", which may mean sync committee messages only.
    pub(crate) fn record_doubt(&mut self, index: ValidatorIndex, epoch: Epoch) {
        if let Some(record) = self.records.get_mut(&index) {
            record.not_live.remove(&epoch);
        }
    }

    /// Records that the committee came to sign an attestation or block in `epoch`, and this node did not.
    pub(crate) fn record_withheld(&mut self, index: ValidatorIndex, epoch: Epoch) {
        let Some(record) = self.records.get_mut(&index) else { return };
        if let Some(from) = record.open_wait().filter(|from| epoch.next() >= *from) {
            record.withheld = record.withheld.filter(|first| first.next() >= from).or(Some(epoch));
        }
    }

    /// Records that a quorum of the validator's committee signed an attestation or block in `epoch`.
    pub(crate) fn record_quorum(&mut self, index: ValidatorIndex, epoch: Epoch) {
        let record = self.records.entry(index).or_default();
        record.quorum = record.quorum.max(epoch);
        record.start_wait = None;
    }

    /// Records that this node signs something in `epoch` that makes the validator live, if other operators
    /// complete it. It closes no watch, and counts once in each: else every operator whose beacon node once
    /// overlooked the second signer would sign for good, until they are a quorum.
    pub(crate) fn record_signature(
        &mut self,
        index: ValidatorIndex,
        watched_from: Option<Epoch>,
        epoch: Epoch,
    ) {
        let record = self.records.entry(index).or_default();
        if record.wait_end(watched_from).is_none_or(|from| record.signed < from) {
            record.signed = record.signed.max(epoch);
        }
    }

    /// Returns `true` if the validator may sign in `epoch`. `watched_from` is from the vault, so a watch
    /// holds before [`Self::update`] has told of it.
    pub(crate) fn may_sign(&self, index: ValidatorIndex, watched_from: Option<Epoch>, epoch: Epoch) -> bool {
        let unknown = Record::default();
        let record = self.records.get(&index).unwrap_or(&unknown);
        let awaits_start_check = self.checks_start && !record.is_ours;
        !awaits_start_check && record.wait_end(watched_from).is_none_or(|from| record.may_sign(from, epoch))
    }

    /// Returns the last epoch in which the validator was live.
    pub(crate) fn last_live(&self, index: ValidatorIndex) -> Epoch {
        self.records.get(&index).map_or(Epoch(0), |record| record.live)
    }

    /// Returns the last epoch in which a quorum of the validator's committee was heard.
    pub(crate) fn last_quorum(&self, index: ValidatorIndex) -> Epoch {
        self.records.get(&index).map_or(Epoch(0), |record| record.quorum)
    }

    /// Returns whether a validator was seen live, if the check withholds its signatures.
    pub(crate) fn liveness_if_withheld(&self, index: ValidatorIndex, now: Epoch) -> Option<bool> {
        let record = self.records.get(&index).filter(|record| record.is_withheld(now))?;
        Some(record.second_signer().is_some())
    }

    /// Returns whether a validator is in the check of `safety.doppelganger`, or `None` if it is not active.
    pub(crate) fn waits_after_start(&self, index: ValidatorIndex) -> Option<bool> {
        let record = self.records.get(&index).filter(|record| record.is_ours)?;
        Some(record.start_wait.is_some())
    }

    /// Returns the check's progress, or `None` if it withholds nothing and `safety.doppelganger` is off.
    pub(crate) fn status(&self, now: Epoch) -> Option<DoppelgangerStatus> {
        let withheld: Vec<_> = self.records.values().filter(|record| record.is_withheld(now)).collect();
        let elsewhere: Vec<_> = withheld.iter().filter(|record| record.runs_elsewhere(now)).collect();
        let is_unknown = withheld.iter().any(|record| record.lacks_answer(recent_epochs(now), now));
        (self.checks_start || !withheld.is_empty()).then(|| DoppelgangerStatus {
            watched: withheld.len(),
            after_start: withheld.iter().filter(|record| record.is_starting(now)).count(),
            alive: withheld.iter().filter_map(|record| record.second_signer()).count(),
            elsewhere: elsewhere.len(),
            first_elsewhere: elsewhere.first().map(|record| record.candidate.index),
            is_unanswered: self.has_query_failed && is_unknown,
        })
    }

    /// Returns a hash of our active validators' indices, if all have passed the check of
    /// `safety.doppelganger`. A standby machine with the same validators then skips that check.
    pub(crate) fn passed_start_check(&self) -> Option<Root> {
        let waiting = self.indices_if(|record| record.is_ours && record.start_wait.is_some());
        (self.checks_start && waiting.is_empty()).then(|| self.hash_of_indices())
    }

    /// Takes over the active machine's [`Self::passed_start_check`].
    pub(crate) fn inherit_start_check(&mut self, passed: Root) {
        if self.hash_of_indices() == passed {
            self.records.values_mut().for_each(|record| record.start_wait = None);
        }
    }

    fn hash_of_indices(&self) -> Root {
        let ours = self.indices_if(|record| record.is_ours);
        let hash =
            ours.iter().fold(Sha256::new(), |hash, index| hash.chain_update(index.get().to_le_bytes()));
        Root::from(<[u8; 32]>::from(hash.finalize()))
    }
}

/// Shares the [`Doppelganger`] between the duties, the status and the task that asks the beacon nodes.
#[derive(Clone, Default)]
pub(crate) struct DoppelgangerHandle(Arc<Mutex<Doppelganger>>);

impl DoppelgangerHandle {
    /// `checks_start` is `safety.doppelganger`.
    pub(crate) fn new(checks_start: bool) -> Self {
        Self(Arc::new(Mutex::new(Doppelganger { checks_start, ..Doppelganger::default() })))
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, Doppelganger> {
        self.0.lock()
    }

    /// Records the quorums of these attestations. Sync committee messages do not make a validator live.
    pub(crate) fn record_attestations(&self, submission: &duty::CommitteeSubmission, epoch: Epoch) {
        let mut doppelganger = self.lock();
        for object in submission.objects.iter().filter(|object| object.duty.role == BeaconRole::Attester) {
            doppelganger.record_quorum(object.duty.validator_index, epoch);
        }
    }

    /// Records the quorum of `submission`, if that is a block.
    pub(crate) fn record_block(&self, submission: &duty::runner::Submission, epoch: Epoch) {
        if let duty::runner::Submission::Block { id, .. } = submission {
            self.lock().record_quorum(id.validator, epoch);
        }
    }
}

#[cfg(test)]
mod tests;
