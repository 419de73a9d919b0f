//! Whether each committee of ours has a quorum at work: which of its operators were heard lately.
//!
//! An operator that is alive says something about every duty of its committee. So it is measured by the duties: who said nothing about the last
//! [`DUTIES`] that are over, and nothing at all for [`PATIENCE`] slots, was not heard lately. A committee is not judged before it had that many
//! duties, nor when its last one is long ago: its validators may not be active yet, or not any more.
//! One whose clusters are all liquidated has nothing to do, and needs no quorum.
//!
//! Whose rounds are skipped is measured by the votes that were decided instead: a node that is cut off hears nobody, and has learnt nothing.
//!
//! Messages about slots to come are ignored, so a node whose clock is behind hears nobody either. They are noted apart, to tell the two cases.
//!
//! **Bound**: one entry for each committee of ours, with one for each of its operators.

use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use types::{CommitteeId, OperatorId, Slot, Thresholds};

use crate::state::directory::{Committee, Directory};

/// Duties about which an operator has to be silent: one may be missed by bad luck.
const DUTIES: usize = 2;
/// Slots after which everybody has spoken about a duty.
const OVER: u64 = 2;
/// Slots that an operator may be silent whatever the duties are: a node that starts, ours or its own, needs some to find its peers.
const PATIENCE: u64 = 8;
/// Slots after the last duty in which a committee is judged by it. Whoever has an active validator votes in every epoch.
const JUDGED: u64 = 96;
/// Slots with duties that are remembered: those that are not over yet, and [`DUTIES`] before them.
const REMEMBERED: usize = DUTIES + 2;

/// A committee of ours without a quorum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Shortage {
    /// Which committee.
    pub committee: CommitteeId,
    /// How many validators it runs.
    pub validators: u32,
    /// The operators that were not heard.
    pub silent: Vec<OperatorId>,
    /// The last slot in which one of them was heard, or the first that was watched.
    pub since: Slot,
}

impl fmt::Display for Shortage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let silent: Vec<_> = self.silent.iter().map(ToString::to_string).collect();
        write!(
            f,
            "committee {} ({} validators) has no quorum: no messages from operators {} since slot {}",
            self.committee,
            self.validators,
            silent.join(", "),
            self.since
        )
    }
}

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

#[derive(Debug)]
struct Heard {
    /// The first duty since this committee is watched.
    first: Slot,
    duties: LastSlots,
    decisions: LastSlots,
    /// The last slot in which this node skipped a vote's leader, if the others came along.
    skipped_together: Option<Slot>,
    /// The last slot in which somebody asked for copies of itself.
    probed: Option<Slot>,
    /// The newest slot that each operator spoke about.
    operators: BTreeMap<OperatorId, Slot>,
    /// The slot of each operator's latest message that came too early.
    early: BTreeMap<OperatorId, Slot>,
}

impl Heard {
    fn new(first: Slot) -> Self {
        Self {
            first,
            duties: LastSlots::default(),
            decisions: LastSlots::default(),
            skipped_together: None,
            probed: None,
            operators: BTreeMap::new(),
            early: BTreeMap::new(),
        }
    }

    fn is_recent(&self, now: Slot) -> bool {
        self.duties.0.back().is_some_and(|last| last.saturating_add(JUDGED) >= now)
    }

    fn is_silent(&self, operator: OperatorId, since: Slot, now: Slot) -> bool {
        let newest = self.operators.get(&operator);
        newest.is_none_or(|slot| *slot < since)
            && newest.unwrap_or(&self.first).saturating_add(PATIENCE) <= now
    }
}

/// Who was heard of our committees.
#[derive(Debug, Default)]
pub(crate) struct QuorumWatch(Mutex<HashMap<CommitteeId, Heard>>);

impl QuorumWatch {
    /// A committee of ours has a duty in this slot.
    pub(crate) fn has_duty(&self, committee: CommitteeId, slot: Slot) {
        let mut all = self.lock();
        let heard = all.entry(committee).or_insert_with(|| Heard::new(slot));
        // The clock may have been set back.
        heard.first = heard.first.min(slot);
        heard.duties.add(slot);
    }

    /// This node has seen the committee decide its vote of this slot.
    pub(crate) fn has_decided(&self, committee: CommitteeId, slot: Slot) {
        if let Some(heard) = self.lock().get_mut(&committee) {
            heard.decisions.add(slot);
        }
    }

    /// This node has skipped the leader of this slot's vote, alone or with enough others.
    pub(crate) fn has_skipped(&self, committee: CommitteeId, slot: Slot, together: bool) {
        if let Some(heard) = self.lock().get_mut(&committee) {
            heard.skipped_together = together.then_some(slot);
        }
    }

    /// An operator has asked for copies of itself. That is no work on a duty, but the other clients count it as a round change.
    pub(crate) fn hear_probe(&self, committee: CommitteeId, slot: Slot) {
        if let Some(heard) = self.lock().get_mut(&committee) {
            heard.probed = heard.probed.max(Some(slot));
        }
    }

    /// Whether enough others have skipped a leader too, and needed no word of this one for it.
    pub(crate) fn others_skip(&self, committee: CommitteeId, silent: OperatorId) -> bool {
        let spoke = |heard: &Heard| heard.operators.get(&silent).copied().max(heard.probed);
        self.lock().get(&committee).is_some_and(|heard| heard.skipped_together > spoke(heard))
    }

    /// The operators that were silent while the others decided votes.
    pub(crate) fn left_out(&self, committee: &Committee, now: Slot) -> Vec<OperatorId> {
        let all = self.lock();
        let Some(heard) = all.get(&committee.id) else { return Vec::new() };
        let Some(since) = heard.decisions.since(now) else { return Vec::new() };
        committee.members.iter().copied().filter(|member| heard.is_silent(*member, since, now)).collect()
    }

    /// These operators of a committee of ours spoke about this slot; their signatures hold.
    pub(crate) fn hear(&self, committee: CommitteeId, operators: &[OperatorId], slot: Slot) {
        let mut all = self.lock();
        // Without a duty of ours there is nothing to measure by.
        let Some(heard) = all.get_mut(&committee) else { return };
        for operator in operators {
            let newest = heard.operators.entry(*operator).or_insert(slot);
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
        let is_unheard = |heard: &Heard| heard.operators.get(&operator) < heard.duties.0.back();
        let is_new = |heard: &Heard| heard.early.get(&operator) != Some(&slot);
        slot > now.next()
            && self.lock().get(&committee).is_some_and(|heard| is_unheard(heard) && is_new(heard))
    }

    /// An operator of a committee of ours has signed such a message.
    pub(crate) fn hear_early(&self, committee: CommitteeId, operator: OperatorId, slot: Slot) {
        if let Some(heard) = self.lock().get_mut(&committee) {
            heard.early.insert(operator, slot);
        }
    }

    /// A slot, more than one ahead of `now`, that more operators of a committee have reached than may lie. Only those count who said nothing in
    /// time about the last duty: what they once signed under a fast clock can be replayed. And only committees that are witnesses: a
    /// stranger's operators may all lie.
    pub(crate) fn ahead(
        &self,
        directory: &Directory,
        now: Slot,
        is_witness: impl Fn(CommitteeId) -> bool,
    ) -> Option<Slot> {
        let reached = |(id, heard): (&CommitteeId, &Heard)| {
            let (size, last_duty) = (directory.committee(*id)?.members.len(), heard.duties.over(now).next()?);
            let is_silent = |operator| heard.operators.get(operator).is_none_or(|slot| *slot < last_duty);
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

    /// Our committees in which fewer operators than a quorum were heard lately, in the order of their names.
    pub(crate) fn shortages(&self, directory: &Directory, now: Slot) -> Vec<Shortage> {
        let at_work: HashSet<_> =
            directory.own_validators().filter(|own| !own.liquidated).map(|own| own.committee).collect();
        let mut all = self.lock();
        all.retain(|id, heard| {
            heard.is_recent(now)
                && at_work.contains(id)
                && directory.committee(*id).is_some_and(|committee| committee.ours)
        });
        let judge = |(id, heard): (&CommitteeId, &Heard)| {
            let (committee, since) = (directory.committee(*id)?, heard.duties.since(now)?);
            let is_silent = |member: &&OperatorId| {
                Some(**member) != directory.operator && heard.is_silent(**member, since, now)
            };
            let silent: Vec<_> = committee.members.iter().filter(is_silent).copied().collect();
            let last_heard = silent.iter().filter_map(|member| heard.operators.get(member)).max();
            let since = *last_heard.unwrap_or(&heard.first);
            let size = committee.members.len();
            let has_quorum = Thresholds::of_size(size).has_quorum(size.saturating_sub(silent.len()));
            (!has_quorum).then_some(Shortage {
                committee: *id,
                validators: committee.validators,
                silent,
                since,
            })
        };
        let mut short: Vec<_> = all.iter().filter_map(judge).collect();
        short.sort_unstable_by_key(|one| one.committee.0);
        short
    }

    // The lock is held for plain map operations that do not panic half-way.
    fn lock(&self) -> MutexGuard<'_, HashMap<CommitteeId, Heard>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::state::directory::OwnValidator;

    const OWN: OperatorId = OperatorId(1);

    fn directory() -> (Directory, CommitteeId) {
        let members: Vec<_> = (1..=4).map(OperatorId).collect();
        let (id, keys) = (CommitteeId::of(&members), Arc::new(qbft::CommitteeKeys::new(Vec::new())));
        let committee = Committee { id, members, keys, validators: 3, ours: true };
        let mut directory = Directory { operator: Some(OWN), ..Directory::paying(types::Address::ZERO) };
        directory.committees.insert(id, Arc::new(committee));
        change_own(&mut directory, |own| own.committee = id);
        (directory, id)
    }

    fn change_own(directory: &mut Directory, change: impl Fn(&mut OwnValidator)) {
        directory.own.values_mut().for_each(|own| change(Arc::make_mut(own)));
    }

    #[test]
    fn a_committee_with_two_dead_operators_of_four_is_short_after_two_duties_and_well_again_with_one_back() {
        let ((directory, id), watch) = (directory(), QuorumWatch::default());
        let short = |now| watch.shortages(&directory, Slot(now));
        watch.has_duty(id, Slot(10));
        watch.hear(id, &[OperatorId(2), OperatorId(3), OperatorId(4)], Slot(10));
        assert_eq!(short(12), []);
        for slot in [20, 30] {
            watch.has_duty(id, Slot(slot));
            watch.hear(id, &[OWN, OperatorId(2)], Slot(slot));
        }
        assert_eq!(short(30), [], "the second is not over");
        let shortage = short(32).remove(0);
        assert_eq!(shortage.silent, [OperatorId(3), OperatorId(4)]);
        assert_eq!((shortage.since, shortage.validators), (Slot(10), 3));
        assert!(shortage.to_string().contains("operators 3, 4 since slot 10"), "{shortage}");
        watch.hear(id, &[OperatorId(4)], Slot(30));
        assert_eq!(short(32), [], "one operator of four may be down");
    }

    #[test]
    fn two_operators_of_four_show_that_the_clock_is_behind_until_they_are_heard_in_time() {
        let ((directory, id), watch) = (directory(), QuorumWatch::default());
        let ahead = |now| watch.ahead(&directory, Slot(now), |_| true);
        watch.has_duty(id, Slot(10));
        watch.hear_early(id, OperatorId(2), Slot(900));
        assert_eq!(ahead(12), None, "one may lie");
        watch.hear_early(id, OperatorId(3), Slot(17));
        assert_eq!((ahead(12), ahead(15), ahead(16)), (Some(Slot(17)), Some(Slot(17)), None));
        let other = CommitteeId([9; 32]);
        watch.has_duty(other, Slot(11));
        watch.has_decided(other, Slot(11));
        assert_eq!((ahead(13), ahead(14)), (None, Some(Slot(17))), "another committee has this node's time");
        assert!(watch.wants_early(id, OperatorId(3), Slot(18), Slot(14)));
        watch.hear(id, &[OperatorId(3)], Slot(10));
        assert_eq!(ahead(14), None, "its early message was a replay");
        assert!(!watch.wants_early(id, OperatorId(3), Slot(18), Slot(14)), "a forgery costs nothing now");
    }

    #[test]
    fn a_committee_with_a_duty_in_every_slot_is_judged_by_those_that_are_over() {
        let ((directory, id), watch) = (directory(), QuorumWatch::default());
        let mut shortages = (1..=30).map(|slot| {
            watch.has_duty(id, Slot(slot));
            if slot <= 18 {
                watch.hear(id, &[OperatorId(2), OperatorId(3)], Slot(slot));
            }
            watch.shortages(&directory, Slot(slot)).len()
        });
        assert_eq!(shortages.position(|short| short == 1), Some(25), "eight slots after the last word");
    }

    #[test]
    fn an_operator_is_left_out_while_the_others_decide_without_it_and_no_longer_once_it_is_heard() {
        let ((directory, id), watch) = (directory(), QuorumWatch::default());
        let left_out = |now| watch.left_out(directory.committee(id).unwrap(), Slot(now));
        (1..=20).for_each(|slot| watch.has_duty(id, Slot(slot)));
        assert_eq!(left_out(20), [], "nothing was decided: this node may be cut off");
        for slot in 21..=24 {
            watch.has_duty(id, Slot(slot));
            watch.hear(id, &[OWN, OperatorId(2), OperatorId(3)], Slot(slot));
            watch.has_decided(id, Slot(slot));
        }
        assert_eq!(left_out(25), [OperatorId(4)]);
        watch.hear(id, &[OperatorId(4)], Slot(25));
        assert_eq!(left_out(25), []);
    }

    #[test]
    fn a_skip_that_the_silent_operator_had_a_part_in_shows_nothing_of_the_others() {
        let ((_, id), watch, silent) = (directory(), QuorumWatch::default(), OperatorId(4));
        watch.has_duty(id, Slot(10));
        assert!(!watch.others_skip(id, silent));
        watch.has_skipped(id, Slot(10), true);
        assert!(watch.others_skip(id, silent));
        watch.hear(id, &[silent], Slot(10));
        assert!(!watch.others_skip(id, silent));
        watch.hear_probe(id, Slot(18));
        watch.has_skipped(id, Slot(18), true);
        assert!(!watch.others_skip(id, silent), "nor does one beside a probe");
        watch.has_skipped(id, Slot(22), true);
        watch.has_skipped(id, Slot(26), false);
        assert!(!watch.others_skip(id, silent), "the last time counts");
    }

    #[test]
    fn a_node_that_starts_has_time_to_find_its_peers() {
        let ((directory, id), watch) = (directory(), QuorumWatch::default());
        for slot in 100..108 {
            watch.has_duty(id, Slot(slot));
            assert_eq!(watch.shortages(&directory, Slot(slot)), [], "slot {slot}");
        }
        assert_eq!(watch.shortages(&directory, Slot(108)).len(), 1);
    }

    #[test]
    fn a_committee_without_duties_is_not_judged() {
        let ((directory, id), watch) = (directory(), QuorumWatch::default());
        (1..40).for_each(|slot| watch.has_duty(id, Slot(slot)));
        assert_eq!(watch.shortages(&directory, Slot(39 + JUDGED)).len(), 1);
        assert_eq!(watch.shortages(&directory, Slot(40 + JUDGED)), []);
        watch.has_duty(id, Slot(500));
        watch.has_duty(id, Slot(501));
        assert_eq!(watch.shortages(&directory, Slot(507)), [], "it begins anew");
    }

    #[test]
    fn a_committee_whose_clusters_are_all_liquidated_needs_no_quorum() {
        let ((mut directory, id), watch) = (directory(), QuorumWatch::default());
        (1..=20).for_each(|slot| watch.has_duty(id, Slot(slot)));
        assert_eq!(watch.shortages(&directory, Slot(20)).len(), 1);
        change_own(&mut directory, |own| own.liquidated = true);
        assert_eq!(watch.shortages(&directory, Slot(21)), []);
        change_own(&mut directory, |own| own.liquidated = false);
        assert_eq!(watch.shortages(&directory, Slot(22)), [], "it begins anew");
    }

    #[test]
    fn what_is_not_ours_is_forgotten_and_whoever_has_no_duty_takes_no_place() {
        let ((mut directory, id), watch) = (directory(), QuorumWatch::default());
        watch.hear(id, &[OWN], Slot(9));
        assert!(watch.lock().is_empty());
        (1..99).for_each(|slot| watch.has_duty(id, Slot(slot)));
        assert_eq!(watch.lock()[&id].duties.0.len(), REMEMBERED);
        directory.committees.clear();
        assert_eq!(watch.shortages(&directory, Slot(100)), []);
        assert!(watch.lock().is_empty());
    }
}
