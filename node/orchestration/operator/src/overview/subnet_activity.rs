//! For each subnet of our committees, compares the messages that were expected with those that arrived. The
//! caller, which knows the peers, decides whether this node is cut off from the subnet.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use types::rules::whole_millis;
use types::{CommitteeId, OperatorId, Slot, SsvFork, SubnetId};

use super::Overview;
use crate::intake::last_seen::LastSeenSlots;
use crate::state::directory::{Committee, RegistrySnapshot};
use crate::state::ranks::PriorityTier;

/// Minimum number of operators outside our committees that another committee needs, for its silence to
/// suggest that we are cut off from the subnet. With three, it has a quorum (3 of 4) even if all of our
/// fellow operators are offline.
const MIN_INDEPENDENT_OPERATORS: usize = 3;

/// Expected and received gossip on one subnet of our committees.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct SubnetActivity {
    /// The operators with which we share a committee on this subnet. Only committees with recent duties
    /// count.
    pub fellows: BTreeSet<OperatorId>,
    /// By now we should have received a message on this subnet for this slot or a later one. Derived from the
    /// duties of our most recently active committee on the subnet.
    pub due: Option<Slot>,
    /// The newest slot for which another operator of our committees on this subnet sent a message.
    pub heard: Option<Slot>,
    /// More evidence about the subnet, collected only if an expected message is missing (`heard` is earlier
    /// than `due`).
    pub unheard: Option<SubnetSilence>,
}

/// Evidence about a subnet on which the other operators of our committees have gone silent.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct SubnetSilence {
    /// The newest slot for which another committee sent a message on this subnet. Only committees with an
    /// active validator count, since anyone can create a committee without one.
    pub others_heard: Option<Slot>,
    /// The number of other committees that should send messages on this subnet in every epoch. Each has an
    /// active validator, and at least three operators that are not in our committees on the subnet.
    pub witnesses: usize,
    /// The newest slot for which an operator of our silent committee sent a message on any subnet. A recent
    /// slot shows that the operator is online, so we are probably cut off from this subnet. Operators that
    /// never sent a message in that committee are ignored.
    pub heard_elsewhere: Option<Slot>,
}

impl Overview {
    /// Returns the expected and received gossip on each subnet of our committees in `fork`. The result is
    /// empty while our clock is so wrong that timely messages fail validation.
    ///
    /// Call at most once per slot: while a subnet is silent, this iterates over all validators of the
    /// network.
    #[must_use]
    pub fn subnet_activity(&self, fork: SsvFork) -> BTreeMap<SubnetId, SubnetActivity> {
        let (directory, now, epoch) = (self.directory.load_full(), self.clock.slot(), self.clock.epoch());
        let latest = self.verdicts.last_seen().snapshot(|id| directory.committee(id).is_some());
        if self.is_clock_out_of_sync(&directory, now) {
            return BTreeMap::new();
        }
        let active_among = |mut open: HashSet<CommitteeId>| {
            let (statuses, mut active) = (self.statuses.snapshot(), HashSet::new());
            for (key, one) in directory.validators.after(None) {
                if open.is_empty() {
                    break;
                }
                let attests = || statuses.get(key).is_some_and(|known| known.attests_in(epoch));
                if !one.liquidated && open.contains(&one.committee) && attests() {
                    active.extend(open.take(&one.committee));
                }
            }
            active
        };
        let ranks = self.priority_table();
        let mut due = drop_low_priority_committees(self.monitors.quorums.expected_message_slots(now), |c| {
            ranks.committee_priority(c)
        });
        // No messages are expected from a committee that the node's administrator has acknowledged as not
        // working.
        let (_, committees) = self.committee_health();
        due.retain(|id, _| committees.get(*id).is_none_or(|one| !one.is_excused()));
        subnet_activity(&directory, fork, &due, &latest, active_among)
    }

    /// Returns `true` if our clock is so wrong that timely messages fail validation.
    pub(super) fn is_clock_out_of_sync(&self, directory: &RegistrySnapshot, now: Slot) -> bool {
        let offset = self.monitors.clock_state().ahead_millis.unwrap_or(0).unsigned_abs();
        offset > whole_millis(self.clock.times().deafening_clock_offset())
            || self.peer_slot_if_ahead(directory, now).is_some()
    }
}

/// Drops the committees whose owner the administrator has deprioritised ([`PriorityTier::Last`]) from the
/// check for silent subnets. Otherwise such an owner could trigger our alert at will, by stopping its
/// operators.
///
/// Committees whose duties are merely failing ([`PriorityTier::Unproven`]) are kept. Being cut off from a
/// subnet makes its committees' duties fail, so dropping them would hide the very problem that we look for.
fn drop_low_priority_committees(
    mut due: HashMap<CommitteeId, Option<Slot>>,
    rank: impl Fn(CommitteeId) -> PriorityTier,
) -> HashMap<CommitteeId, Option<Slot>> {
    due.retain(|id, _| rank(*id) != PriorityTier::Last);
    due
}

/// Compares, for each subnet of our committees, the slots for which messages are expected (`due`) with those
/// received (`latest`). `active_among` selects the committees that have an active validator.
fn subnet_activity(
    directory: &RegistrySnapshot,
    fork: SsvFork,
    due: &HashMap<CommitteeId, Option<Slot>>,
    latest: &LastSeenSlots,
    active_among: impl FnOnce(HashSet<CommitteeId>) -> HashSet<CommitteeId>,
) -> BTreeMap<SubnetId, SubnetActivity> {
    let is_other = |operator: &OperatorId| Some(*operator) != directory.operator;
    let voices =
        |id: CommitteeId| latest.get(&id).into_iter().flatten().filter(|(operator, _)| is_other(operator));
    let newest = |id| voices(id).map(|(_, slot)| *slot).max();
    let subnet_of = |committee: &Committee| SubnetId::of(fork, &committee.members);

    let (mut all, mut last_heard) = (BTreeMap::<_, SubnetActivity>::new(), HashMap::new());
    for committee in directory.own_committees() {
        let subnet = subnet_of(committee);
        let one = all.entry(subnet).or_default();
        let Some(since) = due.get(&committee.id) else { continue };
        one.fellows.extend(committee.members.iter().copied().filter(is_other));
        // If several of our committees share the subnet, use the one from which we last received a message.
        // Otherwise one offline committee would make the whole subnet look silent.
        if (newest(committee.id), *since) > (one.heard, one.due) {
            (one.heard, one.due) = (newest(committee.id), *since);
            last_heard.insert(subnet, committee.id);
        }
    }
    if all.values().all(|one| one.heard >= one.due) {
        return all;
    }

    let others = directory.committees.values().filter(|committee| !due.contains_key(&committee.id));
    let others: Vec<_> = others
        .map(|committee| (subnet_of(committee), committee))
        .filter(|(subnet, _)| all.get(subnet).is_some_and(|one| one.heard < one.due))
        .collect();
    let active = active_among(others.iter().map(|(_, committee)| committee.id).collect());
    let mut anywhere = HashMap::<OperatorId, Slot>::new();
    for (operator, slot) in latest.values().flatten() {
        let last = anywhere.entry(*operator).or_default();
        *last = (*slot).max(*last);
    }
    for (subnet, one) in all.iter_mut().filter(|(_, one)| one.heard < one.due) {
        let there = || others.iter().filter(|(of, other)| of == subnet && active.contains(&other.id));
        let is_witness = |other: &Committee| {
            let own = other.members.iter().filter(|member| !one.fellows.contains(member));
            !other.ours && own.count() >= MIN_INDEPENDENT_OPERATORS
        };
        let once_heard = last_heard.get(subnet).into_iter().flat_map(|id| voices(*id));
        one.unheard = Some(SubnetSilence {
            others_heard: there().filter_map(|(_, other)| newest(other.id)).max(),
            witnesses: there().filter(|(_, other)| is_witness(other)).count(),
            heard_elsewhere: once_heard.filter_map(|(operator, _)| anywhere.get(operator)).max().copied(),
        });
    }
    all
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    const FORK: SsvFork = SsvFork::Alan;
    const OURS: [u64; 4] = [1, 2, 3, 4];

    /// Operator 1, whose committee has had committee duties from slot 50 on.
    struct World {
        directory: RegistrySnapshot,
        latest: LastSeenSlots,
        active: HashSet<CommitteeId>,
        due: HashMap<CommitteeId, Option<Slot>>,
        ours: CommitteeId,
    }

    fn subnet(members: [u64; 4]) -> SubnetId {
        SubnetId::of(FORK, &members.map(OperatorId))
    }

    impl World {
        fn new() -> Self {
            let directory = RegistrySnapshot { operator: Some(OperatorId(1)), ..RegistrySnapshot::default() };
            let ours = CommitteeId::of(&OURS.map(OperatorId));
            let due = HashMap::from([(ours, Some(Slot(50)))]);
            let mut world =
                Self { directory, latest: LastSeenSlots::new(), active: HashSet::new(), due, ours };
            world.add(OURS);
            world
        }

        fn add(&mut self, members: [u64; 4]) -> CommitteeId {
            let (ours, members) = (members.contains(&1), members.map(OperatorId).to_vec());
            let (id, keys) = (CommitteeId::of(&members), Arc::new(qbft::CommitteeKeys::new(Vec::new())));
            self.directory
                .committees
                .insert(id, Arc::new(Committee { id, members, keys, validators: 1, ours }));
            id
        }

        /// A committee of these three and a fourth, on our subnet or on another.
        fn add_with(&mut self, [a, b, c]: [u64; 3], is_here: bool) -> CommitteeId {
            let mut all = (100..).map(|fourth| [a, b, c, fourth]);
            self.add(all.find(|members| (subnet(*members) == subnet(OURS)) == is_here).unwrap())
        }

        fn says(&mut self, committee: CommitteeId, operator: u64, slot: u64) {
            self.latest.entry(committee).or_default().push((OperatorId(operator), Slot(slot)));
        }

        fn unheard(&self) -> Option<SubnetSilence> {
            subnet_activity(&self.directory, FORK, &self.due, &self.latest, |open| &open & &self.active)
                [&subnet(OURS)]
                .unheard
        }
    }

    #[test]
    fn our_own_messages_are_no_hearing_and_one_fellow_is() {
        let mut world = World::new();
        world.says(world.ours, 1, 60);
        world.says(world.ours, 2, 49);
        assert!(world.unheard().is_some());
        world.says(world.ours, 3, 50);
        assert_eq!(world.unheard(), None);
    }

    #[test]
    fn another_committee_counts_with_an_active_validator_and_is_a_witness_with_operators_of_its_own() {
        let mut world = World::new();
        let [apart, akin, ours] = [[5, 6, 7], [2, 3, 5], [1, 6, 7]].map(|three| world.add_with(three, true));
        let far = world.add_with([5, 6, 7], false);
        world.says(apart, 5, 55);
        world.says(far, 5, 60);
        assert_eq!(world.unheard(), Some(SubnetSilence::default()));
        world.active.extend([apart, akin, ours, far]);
        let expected = SubnetSilence { others_heard: Some(Slot(55)), witnesses: 1, heard_elsewhere: None };
        assert_eq!(world.unheard(), Some(expected));
    }

    #[test]
    fn a_dead_committee_does_not_make_a_living_one_beside_it_seem_silent() {
        let mut world = World::new();
        let dead = world.add_with([1, 6, 7], true);
        world.due.insert(dead, Some(Slot(90)));
        world.says(dead, 6, 20);
        assert!(world.unheard().is_some());
        world.says(world.ours, 2, 70);
        assert_eq!(world.unheard(), None);
    }

    #[test]
    fn nothing_is_due_of_a_committee_that_is_served_last() {
        let mut world = World::new();
        world.due = drop_low_priority_committees(world.due, |_| PriorityTier::Unproven);
        assert!(world.unheard().is_some());
        world.due = drop_low_priority_committees(world.due, |_| PriorityTier::Last);
        assert_eq!(world.unheard(), None);
    }

    /// Anybody can register living operators with shares that they cannot use.
    #[test]
    fn a_fellow_on_another_subnet_counts_only_if_it_was_once_heard_on_this_one() {
        let mut world = World::new();
        let far = world.add_with([2, 6, 7], false);
        world.says(far, 2, 60);
        assert_eq!(world.unheard().unwrap().heard_elsewhere, None);
        world.says(world.ours, 2, 10);
        assert_eq!(world.unheard().unwrap().heard_elsewhere, Some(Slot(60)));
    }
}
