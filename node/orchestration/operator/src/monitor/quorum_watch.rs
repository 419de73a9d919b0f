//! Records which operators sent messages and which duties were decided in each of our committees.
//! [`health::committee`] derives the committee's health from this evidence.
//!
//! An operator counts as offline if it sent nothing for the last [`SILENT_DUTIES`] finished committee duties.
//! A committee is not evaluated if its last duty is long ago, or if all its clusters are liquidated.
//!
//! Skipping an offline leader's round is based on decided duties only: a node that is cut off receives
//! nothing, which says nothing about the other operators.
//!
//! Gossip validation ignores messages for future slots, so a node whose clock is behind also receives
//! nothing. Such early messages are recorded separately, to distinguish the two cases.
//!
//! **Bound**: one entry for each of our committees, with one for each of its operators.

use std::collections::{BTreeMap, HashMap, VecDeque};

use health::committee::{Evidence, Health, State};
use parking_lot::Mutex;
use types::{CommitteeId, OperatorId, PartialSignatureType, RunnerRole, Slot, Thresholds};
use validation::{Candidate, Content};

use crate::state::directory::{Committee, RegistrySnapshot};

/// Number of consecutive committee duties that an operator must miss to count as offline. A single miss may
/// be a coincidence.
const SILENT_DUTIES: usize = 2;
/// Number of slots after which all messages for a duty should have arrived.
const DUTY_OVER_SLOTS: u64 = 2;
/// A committee's health is evaluated until this many slots after its last duty. Active validators attest in
/// every epoch, so a committee without a duty for that long is idle.
const MAX_IDLE_SLOTS: u64 = 96;
/// Number of a committee's latest duty slots to remember: the [`SILENT_DUTIES`] finished duties that show
/// whether an operator is offline, plus up to two that are still running.
const KEPT_SLOTS: usize = SILENT_DUTIES + 2;

/// The last few slots in which a committee had or decided a duty, in ascending order.
#[derive(Debug, Default)]
struct RecentSlots(VecDeque<Slot>);

impl RecentSlots {
    /// Appends `slot` to the recent slots, and drops the oldest ones if there are more than [`KEPT_SLOTS`].
    fn add(&mut self, slot: Slot) {
        // Drop any entries for this or a later slot. Later ones exist only if the clock was set back.
        self.0.retain(|known| *known < slot);
        self.0.push_back(slot);
        let surplus = self.0.len().saturating_sub(KEPT_SLOTS);
        self.0.drain(..surplus);
    }

    /// Returns the cutoff slot for counting an operator as offline: it is offline if it sent no message for
    /// this slot or a later one. This is the slot of the oldest of the last [`SILENT_DUTIES`] finished
    /// duties, or `None` if fewer have finished.
    fn offline_cutoff_slot(&self, now: Slot) -> Option<Slot> {
        self.finished_slots(now).nth(SILENT_DUTIES.saturating_sub(1))
    }

    /// Returns the recorded slots that are at least [`DUTY_OVER_SLOTS`] old, so that their duties have
    /// finished. The latest comes first.
    fn finished_slots(&self, now: Slot) -> impl Iterator<Item = Slot> {
        self.0.iter().rev().copied().filter(move |slot| slot.saturating_add(DUTY_OVER_SLOTS) <= now)
    }
}

/// One committee's recent activity: its duties, its consensus decisions and its operators' messages.
#[derive(Debug, Default)]
struct CommitteeActivity {
    evidence: Evidence,
    /// Whether the committee failed to reach consensus although its operators were online, and has not
    /// recovered since.
    was_stuck: bool,
    /// The latest slot for which each operator sent a message, in any role.
    last_sent: BTreeMap<OperatorId, Slot>,
    duties: RecentSlots,
    /// The slots of the committee duties that this node saw decided.
    decisions: RecentSlots,
    /// The last slot in which this node skipped a QBFT round because its leader was offline. `None` if too
    /// few other operators skipped that round too.
    skipped_together: Option<Slot>,
    /// The last slot in which a starting operator sent a probe message to find duplicate instances of itself.
    probed: Option<Slot>,
    /// The latest committee duty slot for which each operator sent post-consensus partial signatures.
    signed: BTreeMap<OperatorId, Slot>,
    /// The slot of each operator's latest message that arrived too early for our clock.
    early: BTreeMap<OperatorId, Slot>,
}

impl CommitteeActivity {
    fn new(first: Slot) -> Self {
        Self { evidence: Evidence { first, ..Evidence::default() }, ..Self::default() }
    }

    /// Returns `true` if the committee has had a duty within the last [`MAX_IDLE_SLOTS`] slots.
    fn has_recent_duty(&self, now: Slot) -> bool {
        self.duties.0.back().is_some_and(|last| last.saturating_add(MAX_IDLE_SLOTS) >= now)
    }

    /// Updates the evidence for the committee's health from the messages received so far: the last decided
    /// slot, and the first duty that each operator has missed since its last message.
    fn update_participation(&mut self, members: &[OperatorId], now: Slot) {
        let evidence = &mut self.evidence;
        // Discard evidence for future slots, in case the clock was set back.
        evidence.decided = evidence.decided.min(Some(now));
        evidence.deaf_at = evidence.deaf_at.min(Some(now));
        evidence.undecided = evidence.undecided.filter(|(_, last)| *last <= now);
        self.signed.retain(|_, slot| *slot <= now.next());
        // Post-consensus signatures from f + 1 operators include one from an honest operator, which signs
        // only after consensus. So the committee has decided, even if this node missed the commit messages.
        if let Some(slot) = partial_quorum_slot(self.signed.values().copied().collect(), members.len()) {
            evidence.decide(slot);
        }
        for member in members {
            let newest = evidence.heard.get(member);
            let mut since = evidence.missed.get(member).into_iter().chain(&self.duties.0);
            match since.find(|slot| Some(*slot) > newest).copied() {
                Some(slot) => evidence.missed.insert(*member, slot),
                None => evidence.missed.remove(member),
            };
        }
    }
}

/// Returns the highest slot that f + 1 operators of a committee have reached, given one slot per operator.
fn partial_quorum_slot(mut slots: Vec<Slot>, committee_size: usize) -> Option<Slot> {
    slots.sort_unstable();
    let max_faulty = committee_size.saturating_sub(Thresholds::of_size(committee_size).quorum_len());
    slots.into_iter().nth_back(max_faulty)
}

/// Tracks which operators are online and which duties are decided in each of our committees.
#[derive(Debug, Default)]
pub(crate) struct QuorumMonitor(Mutex<HashMap<CommitteeId, CommitteeActivity>>);

impl QuorumMonitor {
    /// Records that one of our committees has a committee duty in `slot`.
    pub(crate) fn record_duty(&self, committee: CommitteeId, slot: Slot) {
        let mut all = self.0.lock();
        let activity = all.entry(committee).or_insert_with(|| CommitteeActivity::new(slot));
        // A duty can precede the first recorded one if the clock was set back.
        activity.evidence.first = activity.evidence.first.min(slot);
        activity.duties.add(slot);
    }

    /// Records that this node saw the committee decide its beacon vote for `slot`.
    pub(crate) fn record_decision(&self, committee: CommitteeId, slot: Slot) {
        self.update_activity(committee, |activity| {
            activity.decisions.add(slot);
            activity.evidence.decide(slot);
        });
    }

    /// Records that the committee has not reached consensus on its duty of `slot` in time, through no fault
    /// of this node.
    pub(crate) fn record_no_decision(&self, committee: CommitteeId, slot: Slot) {
        self.update_activity(committee, |activity| activity.evidence.fail_to_decide(slot));
    }

    /// Records that this node may be cut off from these committees' gossip, so that their operators are not
    /// reported as offline.
    pub(crate) fn record_gossip_outage(&self, committees: &[CommitteeId], now: Slot) {
        for committee in committees {
            self.update_activity(*committee, |activity| activity.evidence.deaf_at = Some(now));
        }
    }

    /// Records that this node has no peers. Committees that it saw lose their quorum before keep that
    /// verdict, so that their offline operators are still named.
    pub(crate) fn record_no_peers(&self, directory: &RegistrySnapshot, now: Slot) {
        for Committee { id, members, .. } in directory.own_committees().map(|one| &**one) {
            self.update_activity(*id, |activity| {
                let evidence = &mut activity.evidence;
                let own = directory.operator;
                let health = evidence.judge(members, own, activity.duties.offline_cutoff_slot(now), now);
                if health.state != State::NoQuorum || !evidence.saw_quorum_end(members, own) {
                    evidence.deaf_at = Some(now);
                }
            });
        }
    }

    /// Records that this node left a consensus round in `slot` early because its leader was offline.
    /// `together` is `true` if enough other operators did so too.
    pub(crate) fn record_leader_skip(&self, committee: CommitteeId, slot: Slot, together: bool) {
        self.update_activity(committee, |activity| activity.skipped_together = together.then_some(slot));
    }

    /// Records that a starting operator sent a probe message in `slot` to find duplicate instances of itself.
    /// Other SSV clients count a probe as a QBFT round change, so it can make our own early round change
    /// succeed even if the remaining operators do not skip offline leaders.
    pub(crate) fn record_duplicate_probe(&self, committee: CommitteeId, slot: Slot) {
        self.update_activity(committee, |activity| activity.probed = activity.probed.max(Some(slot)));
    }

    /// Returns `true` if enough other operators also skip a QBFT round whose leader is offline. We infer this
    /// from our last skip having succeeded, unless it may have been helped by a round change from the offline
    /// operator `silent`, or by a duplicate instance probe (which is a round change too).
    pub(crate) fn others_skip_offline_leaders(&self, committee: CommitteeId, silent: OperatorId) -> bool {
        let last_sent =
            |activity: &CommitteeActivity| activity.last_sent.get(&silent).copied().max(activity.probed);
        self.0.lock().get(&committee).is_some_and(|activity| activity.skipped_together > last_sent(activity))
    }

    /// Returns `true` if `operator` sent a message for a duty of `slot` or a later one.
    pub(crate) fn has_sent_since(&self, committee: CommitteeId, operator: OperatorId, slot: Slot) -> bool {
        self.0.lock().get(&committee).is_some_and(|activity| activity.last_sent.get(&operator) >= Some(&slot))
    }

    /// Returns the operators that sent no message while the committee decided its latest duties.
    pub(crate) fn silent_operators(&self, committee: &Committee, now: Slot) -> Vec<OperatorId> {
        let all = self.0.lock();
        let Some(activity) = all.get(&committee.id) else { return Vec::new() };
        let Some(since) = activity.decisions.offline_cutoff_slot(now) else { return Vec::new() };
        let members = committee.members.iter().copied();
        members
            .filter(|member| activity.evidence.is_silent(activity.last_sent.get(member), since, now))
            .collect()
    }

    /// Records that these operators sent a message for the committee duty of `slot`.
    #[cfg(test)]
    pub(crate) fn mark_seen(&self, committee: CommitteeId, operators: &[OperatorId], slot: Slot) {
        self.record_senders(RunnerRole::Committee, committee, operators, slot);
    }

    /// Records that these operators sent a validly signed message for a duty of `slot`.
    fn record_senders(&self, role: RunnerRole, committee: CommitteeId, operators: &[OperatorId], slot: Slot) {
        let mut all = self.0.lock();
        // Operators are only tracked once the committee has had a duty.
        let Some(activity) = all.get_mut(&committee) else { return };
        for operator in operators {
            let newest = activity.last_sent.entry(*operator).or_insert(slot);
            *newest = slot.max(*newest);
            if role == RunnerRole::Committee {
                activity.evidence.hear(*operator, slot);
            }
        }
    }

    /// Records the senders of a validated message as online in `slot`.
    pub(crate) fn record_message(&self, candidate: &Candidate, slot: Slot) {
        let committee = candidate.committee;
        let operators = &candidate.message.operator_ids;
        let role = candidate.message.ssv_message.msg_id.role();
        self.record_senders(role, committee, operators, slot);
        if let Content::PartialSignatures(bundle) = &candidate.content
            && bundle.msg_type == PartialSignatureType::PostConsensus
            && role == RunnerRole::Committee
        {
            self.record_signers(committee, operators, slot);
        }
    }

    /// Records that these operators sent post-consensus partial signatures for the committee duty of `slot`.
    fn record_signers(&self, committee: CommitteeId, operators: &[OperatorId], slot: Slot) {
        let mut all = self.0.lock();
        let Some(activity) = all.get_mut(&committee) else { return };
        for operator in operators {
            let newest = activity.signed.entry(*operator).or_insert(slot);
            *newest = slot.max(*newest);
        }
    }

    /// Returns `true` if `operator`'s message for a future `slot` is new evidence that our clock is behind.
    /// Returns `false` if the slot is already recorded, or if that operator's messages also arrive on time.
    pub(crate) fn is_new_future_slot(
        &self,
        committee: CommitteeId,
        operator: OperatorId,
        slot: Slot,
        now: Slot,
    ) -> bool {
        let is_unheard =
            |activity: &CommitteeActivity| activity.last_sent.get(&operator) < activity.duties.0.back();
        let is_new = |activity: &CommitteeActivity| activity.early.get(&operator) != Some(&slot);
        slot > now.next()
            && self.0.lock().get(&committee).is_some_and(|activity| is_unheard(activity) && is_new(activity))
    }

    /// Records that an operator signed a message for a slot that is in the future by our clock.
    pub(crate) fn record_future_slot(&self, committee: CommitteeId, operator: OperatorId, slot: Slot) {
        self.update_activity(committee, |activity| {
            activity.early.insert(operator, slot);
        });
    }

    /// Returns the slot that our peers have reached if they are ahead of us: f + 1 operators of a committee
    /// sent messages for a slot more than one after `now`. That is a sign that our clock is slow.
    ///
    /// An operator is ignored if its message for the last duty arrived on time: its clock agrees with ours
    /// now, so its future-slot messages may be old replays. Only committees that `is_trusted` accepts count,
    /// because anyone can create a committee in which all operators are Byzantine.
    pub(crate) fn peer_slot_if_ahead(
        &self,
        directory: &RegistrySnapshot,
        now: Slot,
        is_trusted: impl Fn(CommitteeId) -> bool,
    ) -> Option<Slot> {
        let reached = |(id, activity): (&CommitteeId, &CommitteeActivity)| {
            let size = directory.committee(*id)?.members.len();
            let last_duty = activity.duties.finished_slots(now).next()?;
            let is_silent = |operator| activity.last_sent.get(operator).is_none_or(|slot| *slot < last_duty);
            let early =
                activity.early.iter().filter(|(operator, slot)| **slot > now.next() && is_silent(operator));
            partial_quorum_slot(early.map(|(_, slot)| *slot).collect(), size)
        };
        let all = self.0.lock();
        // If we recently saw any committee reach consensus, our clock agrees with its operators' clocks.
        let has_decided = |activity: &CommitteeActivity| {
            activity.decisions.0.back().is_some_and(|slot| slot.saturating_add(DUTY_OVER_SLOTS) >= now)
        };
        let trusted = all.iter().filter(|(id, _)| is_trusted(**id));
        trusted.filter_map(reached).max().filter(|_| !all.values().any(has_decided))
    }

    /// Returns, for each committee with recent duties, the slot for which messages are expected by now: every
    /// online operator should have sent one for that slot or a later one. The slot is `None` until
    /// [`SILENT_DUTIES`] of the committee's duties have finished.
    pub(crate) fn expected_message_slots(&self, now: Slot) -> HashMap<CommitteeId, Option<Slot>> {
        let all = self.0.lock();
        let active = all.iter().filter(|(_, activity)| activity.has_recent_duty(now));
        active.map(|(id, activity)| (*id, activity.duties.offline_cutoff_slot(now))).collect()
    }

    /// Returns the earliest duty slot among the tracked committees.
    pub(crate) fn first_duty_slot(&self) -> Option<Slot> {
        self.0.lock().values().map(|activity| activity.evidence.first).min()
    }

    /// Evaluates and returns the health of each of our committees that is active and has had recent duties.
    /// The state of all other committees is dropped. Call it once per slot.
    ///
    /// `is_in_chain` returns whether a block includes the committee's attestations of a slot.
    pub(crate) fn check_health(
        &self,
        directory: &RegistrySnapshot,
        now: Slot,
        is_active: impl Fn(CommitteeId) -> bool,
        is_in_chain: impl Fn(CommitteeId, Slot) -> bool,
    ) -> HashMap<CommitteeId, Health> {
        let mut verdicts = HashMap::new();
        self.0.lock().retain(|id, activity| {
            let is_watched = |one: &&Committee| one.ours && activity.has_recent_duty(now) && is_active(*id);
            let Some(Committee { members, .. }) =
                directory.committee(*id).map(|one| &**one).filter(is_watched)
            else {
                return false;
            };
            activity.update_participation(members, now);
            let evidence = &mut activity.evidence;
            let due = activity.duties.offline_cutoff_slot(now);
            let mut health = evidence.judge(members, directory.operator, due, now);
            if matches!(health.state, State::NoQuorum | State::NotHeard) {
                // The committee failed to reach consensus because too few operators were online. Forget those
                // failures, so that it is not reported as broken once the operators are back. Keep them only
                // if consensus was already failing while the operators were online.
                evidence.undecided = evidence.undecided.filter(|_| activity.was_stuck);
                // If one of the committee's attestations was included in a block, a quorum signed it. So the
                // operators were online, and this node missed their messages.
                let is_included = |slot: &Slot| is_in_chain(*id, *slot);
                if let Some(slot) = activity.duties.finished_slots(now).take(SILENT_DUTIES).find(is_included)
                {
                    evidence.deaf_at = evidence.deaf_at.max(Some(slot));
                    health = evidence.judge(members, directory.operator, due, now);
                }
            }
            activity.was_stuck =
                health.state == State::NeverDecides || (activity.was_stuck && health.state.is_failing());
            verdicts.insert(*id, health);
            true
        });
        verdicts
    }

    /// Applies `change` to a committee's activity. Does nothing before the committee's first duty.
    fn update_activity(&self, committee: CommitteeId, change: impl FnOnce(&mut CommitteeActivity)) {
        if let Some(activity) = self.0.lock().get_mut(&committee) {
            change(activity);
        }
    }
}

#[cfg(test)]
mod tests;
