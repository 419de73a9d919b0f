//! The doppelganger check: a watched validator signs once nobody else is seen to sign for it
//! (`decisions/0146-slashing-brake.md`).
//!
//! A validator is watched from its registration or reactivation, and waits as long as every new share does.
//! It is watched after its owner's slashing, and waits for two whole epochs. Such a watch ends with its
//! committee's first signature after the wait. With `safety.doppelganger` it is also watched from the node's
//! start, until it may sign or its committee is heard.
//!
//! The vault keeps the first two kinds, and [`crate::safety::liveness`] asks the beacon nodes. A watched
//! validator may sign in an epoch if all of this holds:
//!
//! 1. Its wait is over.
//! 2. The beacon nodes have told about two epochs in a row: the newest that they can, and not before the last
//!    two of the wait. Without an answer it does not sign.
//! 3. It was live in neither, nor since. Two epochs, because a running client misses an attestation now and
//!    then.
//!
//! Liveness does not count up to the last epoch in which the own committee signed. Nor does it count while
//! the former operators of a moved validator may still have signed, but for the epoch before the signature:
//! they are a second signer too if they do not stop.
//!
//! A watched validator takes part in consensus, so that it sees its committee sign. Attestations, blocks and
//! RANDAO reveals are withheld. So are aggregates and payload attestations, since beacon nodes count them as
//! liveness: a committee would keep detecting itself. Selection proofs are signed: on their own they reach no
//! beacon node, and a leader that lacks one omits that aggregator for the whole committee.
//!
//! **Bound**: one entry for each of our validators, and for those that left in the last [`KEPT_EPOCHS`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use duty::runner::Signable;
use parking_lot::{Mutex, MutexGuard};
use sha2::{Digest, Sha256};
use types::{BeaconRole, Epoch, Root, ValidatorIndex};

/// For so many epochs nobody else may have been seen to sign.
pub(crate) const QUIET_EPOCHS: u64 = 2;
/// A validator that leaves and comes back within so many epochs may still be live by our signatures.
const KEPT_EPOCHS: u64 = 5;

/// Returns the first epoch after the pause for a slashing that is proven in `now`. The pause has two whole
/// epochs.
#[must_use]
pub const fn end_of_pause(now: Epoch) -> Epoch {
    now.saturating_add(QUIET_EPOCHS).next()
}

/// Returns the duty role of a message to be signed (`object`) if doppelganger protection withholds its
/// signature until the validator has passed the check. Returns `None` for messages that are never withheld.
pub(crate) const fn doppelganger_gated_role(object: &Signable) -> Option<BeaconRole> {
    match object {
        Signable::Randao(_) | Signable::Block(_) | Signable::Envelope(_) => Some(BeaconRole::Proposer),
        Signable::Aggregate(_) => Some(BeaconRole::Aggregator),
        Signable::PayloadAttestation(_) => Some(BeaconRole::PayloadAttester),
        Signable::SlotSelection(_)
        | Signable::SyncSelection(_)
        | Signable::Contribution(_)
        | Signable::Registration(_)
        | Signable::Exit(_)
        | Signable::Preferences(_)
        | Signable::RequestAuth(_) => None,
    }
}

/// One of our validators that is active, or is so from the next epoch.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Candidate {
    pub index: ValidatorIndex,
    pub activation: Epoch,
    /// The first epoch after its wait, if the vault has a watch on it.
    pub watched_from: Option<Epoch>,
    /// The last epoch in which its former operators may have signed, if it was moved.
    pub former_until: Option<Epoch>,
    /// The last epoch in which the vault knows it to have been live.
    pub stored_live: Option<Epoch>,
}

/// What a beacon node says of one validator in one epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Sighting {
    pub epoch: Epoch,
    pub is_live: bool,
    /// The last epoch in which this is the newest that its source can tell. `None` if the epoch is not over,
    /// so that only "live" says something.
    pub current_until: Option<Epoch>,
}

/// The check of `safety.doppelganger`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum StartCheck {
    #[default]
    NotBegun,
    /// With the first epoch after its wait.
    Running(Epoch),
    Passed,
}

/// What is known of who signs for one validator. Each epoch is the last of its kind.
#[derive(Debug, Clone, Default)]
struct Record {
    /// `None` while it is not ours, or not active.
    candidate: Option<Candidate>,
    start_check: StartCheck,
    live: Option<Epoch>,
    /// The recent epochs that were told about, each with its [`Sighting::current_until`].
    told: BTreeMap<Epoch, Epoch>,
    /// The first epoch at the end of its wait in which its committee came to sign, and this node did not.
    withheld: Option<Epoch>,
    /// A quorum of its committee signed for it.
    quorum: Option<Epoch>,
    /// This node signed for it. Of a watch only the first signature counts: see
    /// [`Doppelganger::record_signature`].
    signed: Option<Epoch>,
}

impl Record {
    /// Returns the first epoch in which it may sign, or `None` if no watch is open.
    fn wait_end(&self, watched_from: Option<Epoch>) -> Option<Epoch> {
        let after_start = if let StartCheck::Running(from) = self.start_check { Some(from) } else { None };
        watched_from.filter(|from| self.quorum < Some(*from)).max(after_start)
    }

    fn open_wait(&self) -> Option<Epoch> {
        self.wait_end(self.candidate?.watched_from)
    }

    /// Returns the last epoch in which somebody else is taken to have signed, as seen in `now`.
    fn second_signer(&self, now: Epoch) -> Option<Epoch> {
        let former_until = self.candidate.and_then(|candidate| candidate.former_until);
        let live = self.live.filter(|live| Some(*live) > self.quorum.max(self.signed))?;
        (Some(live) > former_until || live.next() >= now).then_some(live)
    }

    /// Returns `true` if nothing needs to be asked about an epoch that is not the last.
    fn is_settled(&self, epoch: Epoch) -> bool {
        let former_until = self.candidate.and_then(|candidate| candidate.former_until);
        self.told.contains_key(&epoch) || Some(epoch) <= self.quorum.max(self.signed).max(former_until)
    }

    /// Rule 2 of the module: returns the later of the two epochs.
    fn last_told(&self, from: Epoch, now: Epoch) -> Option<Epoch> {
        let current = self.told.range(from.saturating_sub(1)..).filter(|(_, until)| **until >= now);
        current.map(|(epoch, _)| *epoch).rfind(|epoch| self.is_settled(epoch.saturating_sub(1)))
    }

    fn may_sign(&self, from: Epoch, now: Epoch) -> bool {
        let silent_from = self.second_signer(now).map(|live| live.saturating_add(QUIET_EPOCHS));
        now >= from && self.last_told(from, now).is_some_and(|told| Some(told) >= silent_from)
    }

    /// Returns `true` if its wait is over, and no answer is recent.
    fn is_untold(&self, now: Epoch) -> bool {
        self.open_wait().is_some_and(|from| now >= from) && self.told.values().all(|until| *until < now)
    }

    /// Returns `true` if the check withholds its signatures now. The wait of a new share and the pause after
    /// a slashing are reported by others.
    fn is_withheld(&self, now: Epoch) -> bool {
        let is_due = |from| now >= from || matches!(self.start_check, StartCheck::Running(_));
        self.open_wait().is_some_and(|from| is_due(from) && !self.may_sign(from, now))
    }

    /// Returns `true` if it is withheld and cannot be live by its own committee, whose signatures this node
    /// would have heard. A node that is cut off, or stands by, knows nothing of the kind.
    fn runs_elsewhere(&self, now: Epoch) -> bool {
        let has_listened =
            self.withheld.is_some_and(|first| first < now && self.second_signer(now) >= Some(first));
        has_listened && self.is_withheld(now)
    }

    fn begin_or_end_start_check(&mut self, candidate: Candidate, now: Epoch) {
        match self.start_check {
            StartCheck::NotBegun => {
                // The wait of a new share serves for both.
                let quiet_from = |epoch: Epoch| epoch.saturating_add(QUIET_EPOCHS);
                let from = candidate.watched_from.unwrap_or(quiet_from(now));
                self.start_check = StartCheck::Running(from.max(quiet_from(candidate.activation)));
            }
            StartCheck::Running(from) if self.may_sign(from, now) => self.start_check = StartCheck::Passed,
            StartCheck::Running(_) | StartCheck::Passed => {}
        }
    }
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
    validators: BTreeMap<ValidatorIndex, Record>,
    has_query_failed: bool,
}

impl Doppelganger {
    /// Takes in which validators are ours now.
    pub(crate) fn update(&mut self, now: Epoch, candidates: &[Candidate]) {
        let is_recent = |epoch: Epoch| epoch.saturating_add(KEPT_EPOCHS) > now;
        let ours: BTreeSet<_> = candidates.iter().map(|candidate| candidate.index).collect();
        for (_, record) in self.validators.iter_mut().filter(|(index, _)| !ours.contains(index)) {
            *record = Record { quorum: record.quorum, signed: record.signed, ..Record::default() };
        }
        for candidate in candidates {
            let record = self.validators.entry(candidate.index).or_default();
            record.candidate = Some(*candidate);
            record.live = record.live.max(candidate.stored_live);
            // Later ones come from a clock that was ahead.
            record.told.retain(|epoch, _| *epoch <= now && is_recent(*epoch));
            if self.checks_start {
                record.begin_or_end_start_check(*candidate, now);
            }
            record.withheld = record.withheld.filter(|_| record.open_wait().is_some());
        }
        self.validators.retain(|_, record| {
            record.candidate.is_some() || record.quorum.max(record.signed).is_some_and(is_recent)
        });
    }

    /// Returns the watched validators that are not known to be live in `epoch` or later.
    pub(crate) fn not_seen_since(&self, epoch: Epoch) -> Vec<Candidate> {
        self.watched_if(|record| record.live < Some(epoch) || !record.told.contains_key(&epoch))
    }

    /// Returns the watched validators that lack an answer about `epoch`, which only the chain can give `now`.
    pub(crate) fn lacking(&self, epoch: Epoch, now: Epoch) -> Vec<Candidate> {
        let counts = |from: Epoch| epoch.saturating_add(QUIET_EPOCHS) >= from && now >= from;
        self.watched_if(|record| record.open_wait().is_some_and(counts) && !record.told.contains_key(&epoch))
    }

    fn watched_if(&self, is_meant: impl Fn(&Record) -> bool) -> Vec<Candidate> {
        let watched = self.validators.values().filter(|record| record.open_wait().is_some());
        watched.filter(|record| is_meant(record)).filter_map(|record| record.candidate).collect()
    }

    /// Returns `true` if a validator's wait is over, and only an answer is missing.
    pub(crate) fn lacks_answer(&self, now: Epoch) -> bool {
        let lacks = |record: &Record| {
            record.open_wait().is_some_and(|from| now >= from && record.last_told(from, now).is_none())
        };
        self.validators.values().any(lacks)
    }

    /// Records a beacon node's word. "Live" is final: a beacon node that has restarted has forgotten it.
    pub(crate) fn record_sighting(&mut self, index: ValidatorIndex, sighting: Sighting) {
        let Some(record) = self.validators.get_mut(&index) else { return };
        if sighting.is_live {
            record.live = record.live.max(Some(sighting.epoch));
        }
        if sighting.is_live || sighting.current_until.is_some() {
            let current_until = sighting.current_until.unwrap_or(sighting.epoch.next());
            record.told.entry(sighting.epoch).or_insert(current_until);
        }
    }

    /// Takes back "silent": a beacon node now says "live", which may mean this validator's sync committee
    /// messages. In an epoch in which its committee signed, that is no news.
    pub(crate) fn record_doubt(&mut self, index: ValidatorIndex, epoch: Epoch) {
        let Some(record) = self.validators.get_mut(&index) else { return };
        if Some(epoch) <= record.quorum {
            record.told.entry(epoch).or_insert(epoch.next());
        } else if record.live < Some(epoch) {
            record.told.remove(&epoch);
        }
    }

    /// Records that the committee came to sign an attestation or block in `epoch`, and this node did not.
    pub(crate) fn record_withheld(&mut self, index: ValidatorIndex, epoch: Epoch) {
        let Some(record) = self.validators.get_mut(&index) else { return };
        if let Some(from) = record.open_wait().filter(|from| epoch.next() >= *from) {
            record.withheld = record.withheld.filter(|first| first.next() >= from).or(Some(epoch));
        }
    }

    /// Returns the last epoch in which it was live, if the vault has an earlier one.
    pub(crate) fn unstored_sighting(&self, candidate: &Candidate) -> Option<Epoch> {
        let live = self.validators.get(&candidate.index)?.live;
        live.filter(|_| candidate.watched_from.is_some() && live > candidate.stored_live)
    }

    /// Records whether the last question about liveness failed, and returns that of the one before.
    pub(crate) const fn set_query_failed(&mut self, has_failed: bool) -> bool {
        std::mem::replace(&mut self.has_query_failed, has_failed)
    }

    /// Records that a quorum of the validator's committee signed an attestation or block in `epoch`.
    pub(crate) fn record_quorum(&mut self, index: ValidatorIndex, epoch: Epoch) {
        let record = self.validators.entry(index).or_default();
        record.quorum = record.quorum.max(Some(epoch));
        record.start_check = StartCheck::Passed;
    }

    /// Records that this node signs an attestation or block in `epoch`. The other operators may complete it
    /// unheard, so it explains liveness. It closes no watch, and counts once in each: else every operator
    /// whose beacon node once overlooked the second signer would sign for good, until they are a quorum.
    pub(crate) fn record_signature(
        &mut self,
        index: ValidatorIndex,
        watched_from: Option<Epoch>,
        epoch: Epoch,
    ) {
        let record = self.validators.entry(index).or_default();
        if record.wait_end(watched_from).is_none_or(|from| record.signed < Some(from)) {
            record.signed = record.signed.max(Some(epoch));
        }
    }

    /// Returns `true` if the validator may sign in `epoch`. `watched_from` is from the vault, so a watch
    /// holds before [`Self::update`] has told of it.
    pub(crate) fn may_sign(&self, index: ValidatorIndex, watched_from: Option<Epoch>, epoch: Epoch) -> bool {
        let unknown = Record::default();
        let record = self.validators.get(&index).unwrap_or(&unknown);
        !(self.checks_start && record.start_check == StartCheck::NotBegun)
            && record.wait_end(watched_from).is_none_or(|from| record.may_sign(from, epoch))
    }

    /// Returns the epoch of the quorum that closes the vault's watch on this validator, if there was one.
    pub(crate) fn closing_quorum(&self, candidate: &Candidate) -> Option<Epoch> {
        let from = candidate.watched_from?;
        self.validators.get(&candidate.index)?.quorum.filter(|quorum| *quorum >= from)
    }

    /// Returns whether a validator was seen live, if the check withholds its signatures.
    pub(crate) fn liveness_if_withheld(&self, index: ValidatorIndex, now: Epoch) -> Option<bool> {
        let record = self.validators.get(&index).filter(|record| record.is_withheld(now))?;
        Some(record.second_signer(now).is_some())
    }

    /// Returns whether a validator waits only because the node has started, or `None` if it is not active.
    pub(crate) fn waits_after_start(&self, index: ValidatorIndex) -> Option<bool> {
        let record = self.validators.get(&index)?;
        Some(record.candidate?.watched_from.is_none() && record.open_wait().is_some())
    }

    /// Returns the check's progress, or `None` if it withholds nothing and `safety.doppelganger` is off.
    pub(crate) fn status(&self, now: Epoch) -> Option<DoppelgangerStatus> {
        let withheld: Vec<_> = self.validators.iter().filter(|(_, record)| record.is_withheld(now)).collect();
        let elsewhere: Vec<_> = withheld.iter().filter(|(_, record)| record.runs_elsewhere(now)).collect();
        (self.checks_start || !withheld.is_empty()).then(|| DoppelgangerStatus {
            watched: withheld.len(),
            after_start: withheld
                .iter()
                .filter(|(index, _)| self.waits_after_start(**index) == Some(true))
                .count(),
            alive: withheld.iter().filter(|(_, record)| record.second_signer(now).is_some()).count(),
            elsewhere: elsewhere.len(),
            first_elsewhere: elsewhere.first().map(|(index, _)| **index),
            is_unanswered: self.has_query_failed && withheld.iter().any(|(_, record)| record.is_untold(now)),
        })
    }

    /// Returns a hash of our active validators' indices, if all have passed the check of
    /// `safety.doppelganger`. A standby machine with the same validators then skips that check.
    pub(crate) fn passed_start_check(&self) -> Option<Root> {
        let mut active = self.validators.values().filter(|record| record.candidate.is_some());
        (self.checks_start && active.all(|record| record.start_check == StartCheck::Passed))
            .then(|| self.hash_of_indices())
    }

    /// Takes over the active machine's [`Self::passed_start_check`].
    pub(crate) fn inherit_start_check(&mut self, passed: Root) {
        if self.checks_start && self.hash_of_indices() == passed {
            let active = self.validators.values_mut().filter(|record| record.candidate.is_some());
            active.for_each(|record| record.start_check = StartCheck::Passed);
        }
    }

    fn hash_of_indices(&self) -> Root {
        let active = self.validators.values().filter_map(|record| record.candidate);
        let hash = active.fold(Sha256::new(), |hash, one| hash.chain_update(one.index.get().to_le_bytes()));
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
        let mut rule = self.lock();
        for object in submission.objects.iter().filter(|object| object.duty.role == BeaconRole::Attester) {
            rule.record_quorum(object.duty.validator_index, epoch);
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
