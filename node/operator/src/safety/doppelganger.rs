//! Doppelganger protection: a validator that may be running elsewhere signs nothing slashable until it is
//! cleared.
//!
//! ```text
//!  new ─> two quiet epochs to go ─┬─ not live in an epoch ─> one fewer ─> none to go: cleared
//!                                 └─ live in an epoch ─────> two again, and a warning
//!  a quorum of its own committee signed for it: cleared at once
//! ```
//!
//! * In the last slot of each epoch, the beacon nodes are asked which of the uncleared validators were live
//!   in the previous epoch. The first query is sent at once, for the epoch before the start.
//! * In a running cluster a validator is always live, because the other operators sign for it. So a quorum of
//!   partial signatures that this node observes clears it: a quorum of these operators cannot be signing for
//!   it elsewhere too. An uncleared validator therefore takes part in consensus as usual, and only its
//!   signatures are withheld ([`duty::WithholdReason::Doppelganger`]).
//! * Attestations, blocks and RANDAO reveals are withheld. So are aggregates, since beacon nodes count them
//!   as liveness: a committee that starts as a whole would keep detecting itself. Selection proofs are
//!   signed: on their own they reach no beacon node, and a leader that lacks one omits that aggregator for
//!   the whole committee.
//! * A skipped epoch (the host was suspended, or the clock jumped) restarts the two epochs. A failed query
//!   changes nothing. Nothing is stored on disk, so every start of the node repeats the check.
//!
//! Source: `ssv doppelganger/`. Deviations: aggregates are withheld, and at genesis the missing previous
//! epoch counts as quiet.
//!
//! **Bound**: one entry for each of our active validators.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, MutexGuard};

use common::sync::Mutex;
use duty::runner::Signable;
use sha2::{Digest, Sha256};
use types::{BeaconRole, Epoch, Root, ValidatorIndex};

/// A validator passes the doppelganger check after the beacon nodes report it as not live in this many
/// consecutive epochs.
const QUIET_EPOCHS: u8 = 2;

/// The per-slot input of the doppelganger check: the current epoch, and whether this is its last slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EpochTick {
    /// The current epoch.
    pub epoch: Epoch,
    /// Whether this is the epoch's last slot.
    pub is_last_slot: bool,
}

/// A validator liveness query to send to the beacon nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LivenessQuery {
    /// The epoch to query.
    pub epoch: Epoch,
    /// The validators to query.
    pub validators: Vec<ValidatorIndex>,
}

/// One validator's progress through the doppelganger check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct DoppelgangerProgress {
    remaining: u8,
    saw_quorum: bool,
    /// Whether the validator was live in the last queried epoch.
    alive: bool,
}

impl DoppelgangerProgress {
    const NEW: Self = Self { remaining: QUIET_EPOCHS, saw_quorum: false, alive: false };

    /// Returns `true` if the validator has passed the doppelganger check.
    const fn is_safe(self) -> bool {
        self.remaining == 0 || self.saw_quorum
    }

    /// Records an epoch in which the validator was not live, which brings it one epoch closer to passing the
    /// doppelganger check.
    fn record_offline_epoch(&mut self) {
        self.remaining = self.remaining.saturating_sub(1);
        self.alive = false;
    }
}

/// Returns the duty role of a message to be signed (`object`) if doppelganger protection withholds its
/// signature until the validator has passed the check. Returns `None` for messages that are never withheld.
pub(crate) const fn doppelganger_gated_role(object: &Signable) -> Option<BeaconRole> {
    match object {
        Signable::Randao(_) | Signable::Block(_) | Signable::Envelope(_) => Some(BeaconRole::Proposer),
        Signable::Aggregate(_) => Some(BeaconRole::Aggregator),
        Signable::SlotSelection(_)
        | Signable::SyncSelection(_)
        | Signable::Contribution(_)
        | Signable::Registration(_)
        | Signable::Exit(_)
        | Signable::PayloadAttestation(_)
        | Signable::Preferences(_)
        | Signable::RequestAuth(_) => None,
    }
}

/// The progress of the doppelganger check over all our validators.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DoppelgangerStatus {
    /// Number of validators that have not passed the doppelganger check, and so sign nothing slashable.
    pub watched: usize,
    /// Number of validators still in the doppelganger check that the beacon nodes reported as live in the
    /// last queried epoch, although this node did not sign for them.
    pub alive: usize,
    /// Whether the last liveness query failed on all beacon nodes. Until a query succeeds, a validator can
    /// pass the doppelganger check only in the other way: by this node seeing a quorum of its committee sign
    /// for it.
    pub is_unanswered: bool,
}

/// The state machine of doppelganger protection. Its inputs are slot ticks, liveness responses and observed
/// signature quorums.
#[derive(Debug, Default)]
pub(crate) struct Doppelganger {
    validators: BTreeMap<ValidatorIndex, DoppelgangerProgress>,
    start: Option<Epoch>,
    last_round: Option<Epoch>,
    /// The epoch of the liveness query that is awaiting its response.
    asked: Option<Epoch>,
    is_unanswered: bool,
}

impl Doppelganger {
    /// Advances the doppelganger check by one slot, and returns a liveness query if one is due. `own` are our
    /// validators that are active in this epoch.
    pub(crate) fn tick(&mut self, tick: EpochTick, own: &BTreeSet<ValidatorIndex>) -> Option<LivenessQuery> {
        self.validators.retain(|index, _| own.contains(index));
        for index in own {
            self.validators.entry(*index).or_insert(DoppelgangerProgress::NEW);
        }
        let is_due = match self.start {
            // The first query waits until the beacon nodes have reported our active validators.
            None => !own.is_empty(),
            Some(start) => tick.is_last_slot && tick.epoch != start,
        };
        if !is_due || self.last_round == Some(tick.epoch) {
            return None;
        }
        self.start.get_or_insert(tick.epoch);
        if self.last_round.is_some_and(|last| tick.epoch != last.saturating_add(1)) {
            self.validators.values_mut().for_each(|watched| watched.remaining = QUIET_EPOCHS);
        }
        self.last_round = Some(tick.epoch);
        self.build_query(tick.epoch)
    }

    /// Builds the liveness query for the epoch before `now`, and marks it as pending. Returns `None` if all
    /// validators have passed the doppelganger check. At genesis there is no previous epoch: all validators
    /// count as not live, and no query is sent.
    fn build_query(&mut self, now: Epoch) -> Option<LivenessQuery> {
        let open: Vec<_> = self.validators.iter().filter(|(_, watched)| !watched.is_safe()).collect();
        let validators: Vec<_> = open.into_iter().map(|(index, _)| *index).collect();
        let Some(epoch) = (now != Epoch(0)).then(|| now.saturating_sub(1)) else {
            self.validators.values_mut().for_each(DoppelgangerProgress::record_offline_epoch);
            return None;
        };
        if validators.is_empty() {
            return None;
        }
        self.asked = Some(epoch);
        Some(LivenessQuery { epoch, validators })
    }

    /// Applies the beacon nodes' liveness response for `epoch`. Returns the validators that were live and
    /// have not passed the doppelganger check. A response that arrives after the next query is ignored.
    pub(crate) fn on_liveness(
        &mut self,
        epoch: Epoch,
        alive: &[(ValidatorIndex, bool)],
    ) -> Vec<ValidatorIndex> {
        if self.asked.take_if(|asked| *asked == epoch).is_none() {
            return Vec::new();
        }
        self.is_unanswered = false;
        let mut live = Vec::new();
        for (index, alive) in alive {
            match self.validators.get_mut(index).filter(|watched| !watched.is_safe()) {
                Some(watched) if *alive => {
                    *watched = DoppelgangerProgress { remaining: QUIET_EPOCHS, alive: true, ..*watched };
                    live.push(*index);
                }
                Some(watched) => watched.record_offline_epoch(),
                None => {}
            }
        }
        live
    }

    /// Marks a validator as safe (it passes the doppelganger check) after a quorum of its committee signed
    /// for it, since that quorum cannot also be signing for it elsewhere. Returns `true` if it was not safe
    /// before.
    pub(crate) fn mark_safe_by_quorum(&mut self, index: ValidatorIndex) -> bool {
        let Some(watched) = self.validators.get_mut(&index) else { return false };
        let was_safe = watched.is_safe();
        watched.saw_quorum = true;
        !was_safe
    }

    /// Returns `true` if the validator has passed the doppelganger check. An unknown validator has not.
    pub(crate) fn is_safe(&self, index: ValidatorIndex) -> bool {
        self.validators.get(&index).copied().is_some_and(DoppelgangerProgress::is_safe)
    }

    /// Returns a hash of the indices of all validators that doppelganger protection tracks.
    fn validator_indices_hash(&self) -> Root {
        let hash = self
            .validators
            .keys()
            .fold(Sha256::new(), |hash, index| hash.chain_update(index.get().to_le_bytes()));
        Root::from(<[u8; 32]>::from(hash.finalize()))
    }

    /// Returns the progress of the doppelganger check.
    pub(crate) fn status(&self) -> DoppelgangerStatus {
        let open = || self.validators.values().filter(|watched| !watched.is_safe());
        DoppelgangerStatus {
            watched: open().count(),
            alive: open().filter(|watched| watched.alive).count(),
            is_unanswered: self.is_unanswered,
        }
    }
}

/// A shared handle to doppelganger protection. If the protection is disabled, every validator may sign.
#[derive(Clone, Default)]
pub(crate) struct DoppelgangerHandle(Option<Arc<Mutex<Doppelganger>>>);

impl DoppelgangerHandle {
    /// Creates the handle, with doppelganger protection enabled or disabled.
    pub(crate) fn new(is_on: bool) -> Self {
        Self(is_on.then(Arc::default))
    }

    pub(crate) const fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// Returns `true` if the validator has passed the doppelganger check, or the protection is disabled.
    pub(crate) fn is_safe(&self, index: ValidatorIndex) -> bool {
        self.lock().is_none_or(|rules| rules.is_safe(index))
    }

    /// Returns whether a validator was live in the last queried epoch, if its doppelganger check is still
    /// pending. Otherwise returns `None`.
    pub(crate) fn liveness_if_pending(&self, index: ValidatorIndex) -> Option<bool> {
        self.lock()?.validators.get(&index).filter(|watched| !watched.is_safe()).map(|watched| watched.alive)
    }

    /// Marks a validator as safe (it passes the doppelganger check) after a quorum of its committee signed an
    /// attestation or block for it. That quorum cannot also be signing for it elsewhere.
    pub(crate) fn mark_safe_by_quorum(&self, index: ValidatorIndex) {
        if self.lock().is_some_and(|mut rules| rules.mark_safe_by_quorum(index)) {
            tracing::info!(validator = %index, "doppelganger check passed: a quorum of the committee is signing for the validator");
        }
    }

    /// Marks the attesters in `submission` as safe: they pass the doppelganger check, since a quorum of their
    /// committee signed for them. Sync committee messages do not count.
    pub(crate) fn mark_attesters_safe(&self, submission: &duty::CommitteeSubmission) {
        for object in submission.objects.iter().filter(|object| object.duty.role == BeaconRole::Attester) {
            self.mark_safe_by_quorum(object.duty.validator_index);
        }
    }

    /// If `submission` is a block, marks its proposer as safe: it passes the doppelganger check, since a
    /// quorum of its committee signed the block.
    pub(crate) fn mark_proposer_safe(&self, submission: &duty::runner::Submission) {
        if let duty::runner::Submission::Block { id: slot, .. } = submission {
            self.mark_safe_by_quorum(slot.validator);
        }
    }

    /// Advances doppelganger protection by one slot, and returns a liveness query if one is due.
    pub(crate) fn tick(&self, tick: EpochTick, own: &BTreeSet<ValidatorIndex>) -> Option<LivenessQuery> {
        self.lock()?.tick(tick, own)
    }

    /// Applies the beacon nodes' liveness response for `epoch`. Returns the validators that were live and
    /// have not passed the doppelganger check.
    pub(crate) fn on_liveness(&self, epoch: Epoch, alive: &[(ValidatorIndex, bool)]) -> Vec<ValidatorIndex> {
        self.lock().map(|mut rules| rules.on_liveness(epoch, alive)).unwrap_or_default()
    }

    /// Records that the last liveness query failed on all beacon nodes.
    pub(crate) fn record_query_failure(&self) {
        if let Some(mut rules) = self.lock() {
            rules.is_unanswered = true;
        }
    }

    /// Returns a digest of our validators' indices if all of them have passed the doppelganger check. A
    /// standby node whose validators have the same digest can then skip the check. Returns `None` if any
    /// validator has not passed, or if the protection is disabled.
    pub(crate) fn safe_validators_hash(&self) -> Option<Root> {
        self.lock().filter(|rules| rules.status().watched == 0).map(|rules| rules.validator_indices_hash())
    }

    /// Lets a standby node inherit the doppelganger check results of the active node. All our validators pass
    /// the check if they are exactly those that passed it there. `cleared` is the active node's
    /// [`Self::safe_validators_hash`].
    pub(crate) fn inherit_safe_validators(&self, cleared: Root) {
        if let Some(mut rules) = self.lock().filter(|rules| rules.validator_indices_hash() == cleared) {
            rules.validators.values_mut().for_each(|watched| watched.saw_quorum = true);
        }
    }

    /// Returns the progress of the doppelganger check, or `None` if the protection is disabled.
    pub(crate) fn status(&self) -> Option<DoppelgangerStatus> {
        self.lock().map(|rules| rules.status())
    }

    /// Locks the state machine of doppelganger protection. Returns `None` if the protection is disabled.
    fn lock(&self) -> Option<MutexGuard<'_, Doppelganger>> {
        self.0.as_ref().map(|rules| rules.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: ValidatorIndex = ValidatorIndex(7);
    const B: ValidatorIndex = ValidatorIndex(9);

    fn first(epoch: u64) -> EpochTick {
        EpochTick { epoch: Epoch(epoch), is_last_slot: false }
    }

    fn last(epoch: u64) -> EpochTick {
        EpochTick { epoch: Epoch(epoch), is_last_slot: true }
    }

    fn question(epoch: u64, validators: &[ValidatorIndex]) -> Option<LivenessQuery> {
        Some(LivenessQuery { epoch: Epoch(epoch), validators: validators.to_vec() })
    }

    fn own(validators: &[ValidatorIndex]) -> BTreeSet<ValidatorIndex> {
        validators.iter().copied().collect()
    }

    fn answer(rules: &mut Doppelganger, epoch: u64, alive: &[ValidatorIndex]) {
        let all: Vec<_> = [A, B].into_iter().map(|index| (index, alive.contains(&index))).collect();
        assert_eq!(rules.on_liveness(Epoch(epoch), &all).len(), alive.len());
    }

    #[test]
    fn a_standby_inherits_only_that_the_same_validators_are_cleared() {
        let watching = |count| {
            let watch = DoppelgangerHandle::new(true);
            watch.tick(
                EpochTick { epoch: Epoch(5), is_last_slot: false },
                &(0..count).map(ValidatorIndex).collect(),
            );
            watch
        };
        let (active, same, more) = (watching(1), watching(1), watching(2));
        assert_eq!(
            [active.safe_validators_hash(), DoppelgangerHandle::new(false).safe_validators_hash()],
            [None, None]
        );
        active.mark_safe_by_quorum(ValidatorIndex(0));
        same.inherit_safe_validators(active.safe_validators_hash().unwrap());
        more.inherit_safe_validators(active.safe_validators_hash().unwrap());
        assert!(same.is_safe(ValidatorIndex(0)) && !more.is_safe(ValidatorIndex(1)));
    }

    /// Nobody else is there.
    #[test]
    fn two_silent_epochs_clear_a_validator() {
        let (mut rules, own) = (Doppelganger::default(), own(&[A]));
        assert!(!rules.is_safe(A), "nothing is known of it");
        assert_eq!(rules.tick(first(10), &own), question(9, &[A]));
        answer(&mut rules, 9, &[]);
        assert_eq!(rules.tick(first(10), &own), None, "once");
        assert_eq!(rules.tick(last(10), &own), None, "not in the epoch of the start");
        assert_eq!(rules.tick(first(11), &own), None);
        assert_eq!(rules.tick(last(11), &own), question(10, &[A]));
        assert!(!rules.is_safe(A));
        answer(&mut rules, 10, &[]);
        assert!(rules.is_safe(A));
        assert_eq!(rules.tick(last(12), &own), None, "nobody is under observation any more");
        assert_eq!(rules.status(), DoppelgangerStatus::default());
    }

    /// The right column: own messages from before the restart, or a duplicate instance that stops.
    #[test]
    fn signs_of_life_start_the_count_anew() {
        let (mut rules, own) = (Doppelganger::default(), own(&[A, B]));
        assert!(rules.tick(first(10), &own).is_some());
        answer(&mut rules, 9, &[A]);
        assert_eq!(rules.status(), DoppelgangerStatus { watched: 2, alive: 1, is_unanswered: false });
        assert!(rules.tick(last(11), &own).is_some());
        answer(&mut rules, 10, &[A]);
        assert!(rules.is_safe(B) && !rules.is_safe(A));
        assert_eq!(rules.tick(last(12), &own), question(11, &[A]));
        answer(&mut rules, 11, &[]);
        assert_eq!(rules.status(), DoppelgangerStatus { watched: 1, alive: 0, is_unanswered: false });
        assert_eq!(rules.tick(last(13), &own), question(12, &[A]));
        answer(&mut rules, 12, &[]);
        assert!(rules.is_safe(A));
    }

    #[test]
    fn who_comes_later_is_watched_from_then_on() {
        let mut rules = Doppelganger::default();
        assert!(rules.tick(first(10), &own(&[A])).is_some());
        answer(&mut rules, 9, &[]);
        assert_eq!(rules.tick(first(11), &own(&[A, B])), None);
        assert_eq!(rules.tick(last(11), &own(&[A, B])), question(10, &[A, B]));
        answer(&mut rules, 10, &[]);
        assert!(rules.is_safe(A) && !rules.is_safe(B), "two rounds for the later one");
        assert!(rules.tick(last(12), &own(&[A, B])).is_some());
        answer(&mut rules, 11, &[]);
        assert!(rules.is_safe(B));

        assert_eq!(rules.tick(first(13), &own(&[B])), None);
        assert!(!rules.is_safe(A), "who left is not known any more");
        assert_eq!(rules.tick(first(13), &own(&[A, B])), None);
        assert!(!rules.is_safe(A), "and begins anew when it comes back");
    }

    #[test]
    fn a_quorum_that_was_seen_clears_at_once_and_for_good() {
        let (mut rules, own) = (Doppelganger::default(), own(&[A, B]));
        assert!(rules.tick(first(10), &own).is_some());
        answer(&mut rules, 9, &[A, B]);
        assert!(rules.mark_safe_by_quorum(A));
        assert!(!rules.mark_safe_by_quorum(A), "told once");
        assert!(rules.is_safe(A) && !rules.is_safe(B));
        assert_eq!(rules.tick(last(11), &own), question(10, &[B]), "who is safe is not asked about");
        // The machine sleeps: whoever was only silent starts again, a quorum counts on.
        assert_eq!(rules.tick(last(20), &own), question(19, &[B]));
        assert!(rules.is_safe(A));
        assert!(!rules.mark_safe_by_quorum(ValidatorIndex(1)), "nobody's validator");
    }

    #[test]
    fn epochs_that_were_slept_through_start_the_count_anew() {
        let (mut rules, own) = (Doppelganger::default(), own(&[A]));
        assert!(rules.tick(first(10), &own).is_some());
        answer(&mut rules, 9, &[]);
        assert_eq!(rules.tick(last(13), &own), question(12, &[A]));
        answer(&mut rules, 12, &[]);
        assert!(!rules.is_safe(A), "two again, and one silent epoch of them");
        assert_eq!(rules.tick(last(14), &own), question(13, &[A]));
        answer(&mut rules, 13, &[]);
        assert!(rules.is_safe(A));
        // A clock that was set back is a jump too, and whoever was safe by silence is watched again.
        assert_eq!(rules.tick(last(12), &own), question(11, &[A]));
        assert!(!rules.is_safe(A));
    }

    #[test]
    fn no_answer_and_a_late_answer_change_nothing() {
        let (mut rules, own) = (Doppelganger::default(), own(&[A]));
        assert!(rules.tick(first(10), &own).is_some());
        assert_eq!(rules.tick(last(11), &own), question(10, &[A]));
        assert!(rules.on_liveness(Epoch(9), &[(A, false)]).is_empty());
        assert!(rules.tick(last(12), &own).is_some());
        answer(&mut rules, 11, &[]);
        assert!(!rules.is_safe(A));
        assert!(rules.on_liveness(Epoch(11), &[(A, false)]).is_empty());
        assert!(!rules.is_safe(A), "an answer counts once");
        assert!(rules.tick(last(13), &own).is_some());
        answer(&mut rules, 12, &[]);
        assert!(rules.is_safe(A));
    }

    #[test]
    fn before_the_first_epoch_nobody_was_alive() {
        let (mut rules, own) = (Doppelganger::default(), own(&[A]));
        assert_eq!(rules.tick(first(0), &own), None);
        assert_eq!(rules.tick(last(0), &own), None);
        assert_eq!(rules.tick(last(1), &own), question(0, &[A]));
        answer(&mut rules, 0, &[]);
        assert!(rules.is_safe(A));
    }

    #[test]
    fn nothing_begins_before_it_is_known_who_takes_part() {
        let mut rules = Doppelganger::default();
        assert_eq!(rules.tick(last(10), &own(&[])), None);
        assert_eq!(rules.tick(first(11), &own(&[A])), question(10, &[A]), "that is the start");
    }

    #[test]
    fn selection_proofs_are_signed_under_observation() {
        assert_eq!(doppelganger_gated_role(&Signable::SlotSelection(types::Slot(1))), None);
    }

    #[test]
    fn without_the_protection_everybody_is_safe() {
        let off = DoppelgangerHandle::new(false);
        assert!(off.is_safe(A));
        assert_eq!((off.tick(first(3), &own(&[A])), off.status()), (None, None));
        let on = DoppelgangerHandle::new(true);
        assert!(!on.is_safe(A));
        assert_eq!(on.status(), Some(DoppelgangerStatus::default()));
    }

    #[test]
    fn silence_of_the_beacon_nodes_is_told_until_one_answers() {
        let (watch, own) = (DoppelgangerHandle::new(true), own(&[A]));
        watch.tick(first(10), &own).unwrap();
        watch.record_query_failure();
        assert!(watch.status().unwrap().is_unanswered);
        watch.tick(last(11), &own).unwrap();
        watch.on_liveness(Epoch(10), &[(A, false)]);
        assert_eq!(watch.status(), Some(DoppelgangerStatus { watched: 1, alive: 0, is_unanswered: false }));
    }
}
