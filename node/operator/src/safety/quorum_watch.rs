//! What was heard and decided in each committee of ours: the evidence by which [`health::committee`] judges it.
//!
//! An operator is measured by the last [`DUTIES`] that are over. A committee is not judged when its last one is long ago, or when all its clusters
//! are liquidated.
//!
//! Whose rounds are skipped is measured by the votes that were decided instead: a node that is cut off hears nobody, and has learnt nothing.
//!
//! Messages about slots to come are ignored, so a node whose clock is behind hears nobody either. They are noted apart, to tell the two cases.
//!
//! **Bound**: one entry for each committee of ours, with one for each of its operators.

use std::collections::{BTreeMap, HashMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use health::committee::{Evidence, Health, State};
use types::{CommitteeId, OperatorId, PartialSignatureType, RunnerRole, Slot, Thresholds};
use validation::{Candidate, Content};

use crate::state::directory::{Committee, Directory};

/// Duties about which an operator has to be silent: one may be missed by bad luck.
const DUTIES: usize = 2;
/// Slots after which everybody has spoken about a duty.
const OVER: u64 = 2;
/// Slots after the last duty in which a committee is judged by it. Whoever has an active validator votes in every epoch.
const JUDGED: u64 = 96;
/// Slots with duties that are remembered: those that are not over yet, and [`DUTIES`] before them.
const REMEMBERED: usize = DUTIES + 2;

/// The last few slots in which something happened, ascending.
#[derive(Debug, Default)]
struct LastSlots(VecDeque<Slot>);

impl LastSlots {
    fn add(&mut self, slot: Slot) {
        // The clock may have been set back.
        self.0.retain(|known| *known < slot);
        self.0.push_back(slot);
        let surplus = self.0.len().saturating_sub(REMEMBERED);
        self.0.drain(..surplus);
    }

    /// The slot from which on a living operator was heard.
    fn since(&self, now: Slot) -> Option<Slot> {
        self.over(now).nth(DUTIES.saturating_sub(1))
    }

    /// Those about which everybody has spoken, the latest first.
    fn over(&self, now: Slot) -> impl Iterator<Item = Slot> {
        self.0.iter().rev().copied().filter(move |slot| slot.saturating_add(OVER) <= now)
    }
}

#[derive(Debug, Default)]
struct Heard {
    evidence: Evidence,
    /// It was found never to decide, and has been failing ever since.
    was_stuck: bool,
    /// The newest slot that each operator spoke about in any role.
    spoke: BTreeMap<OperatorId, Slot>,
    duties: LastSlots,
    /// Those that this node took part in.
    decisions: LastSlots,
    /// The last slot in which this node skipped a vote's leader, if the others came along.
    skipped_together: Option<Slot>,
    /// The last slot in which somebody asked for copies of itself.
    probed: Option<Slot>,
    /// The newest slot whose decided vote each operator has signed.
    signed: BTreeMap<OperatorId, Slot>,
    /// The slot of each operator's latest message that came too early.
    early: BTreeMap<OperatorId, Slot>,
}

impl Heard {
    fn new(first: Slot) -> Self {
        Self { evidence: Evidence { first, ..Evidence::default() }, ..Self::default() }
    }

    fn is_recent(&self, now: Slot) -> bool {
        self.duties.0.back().is_some_and(|last| last.saturating_add(JUDGED) >= now)
    }

    /// Draws what follows from the messages since the last look.
    fn conclude(&mut self, members: &[OperatorId], now: Slot) {
        let evidence = &mut self.evidence;
        // The clock may have been set back.
        evidence.decided = evidence.decided.min(Some(now));
        evidence.deaf_at = evidence.deaf_at.min(Some(now));
        evidence.undecided = evidence.undecided.filter(|(_, last)| *last <= now);
        self.signed.retain(|_, slot| *slot <= now.next());
        // The signatures of more operators than may lie show a decision that this node had no part in.
        let mut signed: Vec<_> = self.signed.values().copied().collect();
        signed.sort_unstable();
        let liars = members.len().saturating_sub(Thresholds::of_size(members.len()).quorum_len());
        if let Some(slot) = signed.into_iter().nth_back(liars) {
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

/// Who was heard of our committees.
#[derive(Debug, Default)]
pub(crate) struct QuorumWatch(Mutex<HashMap<CommitteeId, Heard>>);

impl QuorumWatch {
    /// A committee of ours has a duty in this slot.
    pub(crate) fn record_duty(&self, committee: CommitteeId, slot: Slot) {
        let mut all = self.lock();
        let heard = all.entry(committee).or_insert_with(|| Heard::new(slot));
        // The clock may have been set back.
        heard.evidence.first = heard.evidence.first.min(slot);
        heard.duties.add(slot);
    }

    /// This node has seen the committee decide its vote of this slot.
    pub(crate) fn record_decision(&self, committee: CommitteeId, slot: Slot) {
        if let Some(heard) = self.lock().get_mut(&committee) {
            heard.decisions.add(slot);
            heard.evidence.decide(slot);
        }
    }

    /// The vote of this slot is late and not decided, for no cause of this node's.
    pub(crate) fn record_no_decision(&self, committee: CommitteeId, slot: Slot) {
        if let Some(heard) = self.lock().get_mut(&committee) {
            heard.evidence.fail_to_decide(slot);
        }
    }

    /// This node may not hear these committees now.
    pub(crate) fn record_disconnected(&self, committees: &[CommitteeId], now: Slot) {
        let mut all = self.lock();
        for committee in committees {
            if let Some(heard) = all.get_mut(committee) {
                heard.evidence.deaf_at = Some(now);
            }
        }
    }

    /// This node has skipped the leader of this slot's vote, alone or with enough others.
    pub(crate) fn record_leader_skip(&self, committee: CommitteeId, slot: Slot, together: bool) {
        if let Some(heard) = self.lock().get_mut(&committee) {
            heard.skipped_together = together.then_some(slot);
        }
    }

    /// An operator has asked for copies of itself. That is no work on a duty, but the other clients count it as a round change.
    pub(crate) fn record_probe(&self, committee: CommitteeId, slot: Slot) {
        if let Some(heard) = self.lock().get_mut(&committee) {
            heard.probed = heard.probed.max(Some(slot));
        }
    }

    /// Whether enough others have skipped a leader too, and needed no word of this one for it.
    pub(crate) fn others_skip(&self, committee: CommitteeId, silent: OperatorId) -> bool {
        let spoke = |heard: &Heard| heard.spoke.get(&silent).copied().max(heard.probed);
        self.lock().get(&committee).is_some_and(|heard| heard.skipped_together > spoke(heard))
    }

    /// The operators that were silent while the others decided votes.
    pub(crate) fn silent_operators(&self, committee: &Committee, now: Slot) -> Vec<OperatorId> {
        let all = self.lock();
        let Some(heard) = all.get(&committee.id) else { return Vec::new() };
        let Some(since) = heard.decisions.since(now) else { return Vec::new() };
        committee
            .members
            .iter()
            .copied()
            .filter(|member| heard.evidence.is_silent(heard.spoke.get(member), since, now))
            .collect()
    }

    /// These operators of a committee of ours spoke about its vote of this slot.
    #[cfg(test)]
    pub(crate) fn hear(&self, committee: CommitteeId, operators: &[OperatorId], slot: Slot) {
        self.record_senders(RunnerRole::Committee, committee, operators, slot);
    }

    /// These operators of a committee of ours spoke about a duty of this slot; their signatures hold.
    fn record_senders(&self, role: RunnerRole, committee: CommitteeId, operators: &[OperatorId], slot: Slot) {
        let mut all = self.lock();
        // Without a duty of ours there is nothing to measure by.
        let Some(heard) = all.get_mut(&committee) else { return };
        for operator in operators {
            let newest = heard.spoke.entry(*operator).or_insert(slot);
            *newest = slot.max(*newest);
            if role == RunnerRole::Committee {
                heard.evidence.hear(*operator, slot);
            }
        }
    }

    /// As [`Self::record_senders`], for an accepted message that counts as one about `slot`.
    pub(crate) fn record_message(&self, candidate: &Candidate, slot: Slot) {
        let (committee, operators) = (candidate.committee, &candidate.message.operator_ids);
        let role = candidate.message.ssv_message.msg_id.role();
        self.record_senders(role, committee, operators, slot);
        if let Content::PartialSignatures(bundle) = &candidate.content
            && bundle.msg_type == PartialSignatureType::PostConsensus
            && role == RunnerRole::Committee
        {
            self.record_signers(committee, operators, slot);
        }
    }

    /// These operators have signed the decided vote of this slot.
    fn record_signers(&self, committee: CommitteeId, operators: &[OperatorId], slot: Slot) {
        let mut all = self.lock();
        let Some(heard) = all.get_mut(&committee) else { return };
        for operator in operators {
            let newest = heard.signed.entry(*operator).or_insert(slot);
            *newest = slot.max(*newest);
        }
    }

    /// Whether a message about a slot that has not begun here would tell something. While an operator is heard in time, its early ones do not.
    pub(crate) fn wants_early(
        &self,
        committee: CommitteeId,
        operator: OperatorId,
        slot: Slot,
        now: Slot,
    ) -> bool {
        let is_unheard = |heard: &Heard| heard.spoke.get(&operator) < heard.duties.0.back();
        let is_new = |heard: &Heard| heard.early.get(&operator) != Some(&slot);
        slot > now.next()
            && self.lock().get(&committee).is_some_and(|heard| is_unheard(heard) && is_new(heard))
    }

    /// An operator of a committee of ours has signed such a message.
    pub(crate) fn record_early(&self, committee: CommitteeId, operator: OperatorId, slot: Slot) {
        if let Some(heard) = self.lock().get_mut(&committee) {
            heard.early.insert(operator, slot);
        }
    }

    /// A slot, more than one ahead of `now`, that more operators of a committee have reached than may lie. Only those count who said nothing in
    /// time about the last duty: what they once signed under a fast clock can be replayed. And only committees that are witnesses: a
    /// stranger's operators may all lie.
    pub(crate) fn slot_of_peers_ahead(
        &self,
        directory: &Directory,
        now: Slot,
        is_witness: impl Fn(CommitteeId) -> bool,
    ) -> Option<Slot> {
        let reached = |(id, heard): (&CommitteeId, &Heard)| {
            let (size, last_duty) = (directory.committee(*id)?.members.len(), heard.duties.over(now).next()?);
            let is_silent = |operator| heard.spoke.get(operator).is_none_or(|slot| *slot < last_duty);
            let early =
                heard.early.iter().filter(|(operator, slot)| **slot > now.next() && is_silent(operator));
            let mut slots: Vec<Slot> = early.map(|(_, slot)| *slot).collect();
            slots.sort_unstable();
            slots.into_iter().nth_back(size.saturating_sub(Thresholds::of_size(size).quorum_len()))
        };
        let all = self.lock();
        // A committee that has just decided with this node vouches for its clock.
        let has_decided =
            |heard: &Heard| heard.decisions.0.back().is_some_and(|slot| slot.saturating_add(OVER) >= now);
        all.iter()
            .filter(|(id, _)| is_witness(**id))
            .filter_map(reached)
            .max()
            .filter(|_| !all.values().any(has_decided))
    }

    /// The committees that have had votes lately, each with the slot from which on a living operator was heard, once that can be told.
    pub(crate) fn due(&self, now: Slot) -> HashMap<CommitteeId, Option<Slot>> {
        let all = self.lock();
        all.iter()
            .filter(|(_, heard)| heard.is_recent(now))
            .map(|(id, heard)| (*id, heard.duties.since(now)))
            .collect()
    }

    /// The first duty of the committee that is watched longest.
    pub(crate) fn first_duty_slot(&self) -> Option<Slot> {
        self.lock().values().map(|heard| heard.evidence.first).min()
    }

    /// The health of those of our committees that are at work and have had votes lately; the others are forgotten. Due once in each slot.
    /// `is_in_chain` tells whether a block holds a committee's vote of a slot.
    pub(crate) fn judge(
        &self,
        directory: &Directory,
        now: Slot,
        is_at_work: impl Fn(CommitteeId) -> bool,
        is_in_chain: impl Fn(CommitteeId, Slot) -> bool,
    ) -> HashMap<CommitteeId, Health> {
        let mut verdicts = HashMap::new();
        self.lock().retain(|id, heard| {
            let is_watched = |one: &&Committee| one.ours && heard.is_recent(now) && is_at_work(*id);
            let Some(Committee { members, .. }) =
                directory.committee(*id).map(|one| &**one).filter(is_watched)
            else {
                return false;
            };
            heard.conclude(members, now);
            let (evidence, due) = (&mut heard.evidence, heard.duties.since(now));
            let mut health = evidence.judge(members, directory.operator, due, now);
            if matches!(health.state, State::NoQuorum | State::NotHeard) {
                // Those votes lacked operators. They must not count as disagreement when these are back, nor end one that was there before.
                evidence.undecided = evidence.undecided.filter(|_| heard.was_stuck);
                // A quorum has signed what is in the chain, so it is this node that did not hear it.
                if let Some(slot) = heard.duties.over(now).take(DUTIES).find(|slot| is_in_chain(*id, *slot)) {
                    evidence.deaf_at = evidence.deaf_at.max(Some(slot));
                    health = evidence.judge(members, directory.operator, due, now);
                }
            }
            heard.was_stuck =
                health.state == State::NeverDecides || (heard.was_stuck && health.state.is_failing());
            verdicts.insert(*id, health);
            true
        });
        verdicts
    }

    // The lock is held for plain map operations that do not panic half-way.
    fn lock(&self) -> MutexGuard<'_, HashMap<CommitteeId, Heard>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests;
