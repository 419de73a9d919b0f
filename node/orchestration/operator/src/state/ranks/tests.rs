//! How clusters gain and lose their rank.

use types::{DomainType, OperatorId, RunnerRole};

use super::PriorityTier::{Established, Last, Unproven};
use super::*;
use crate::state::directory::OwnValidator;

/// Its validators were there when the node started.
pub(crate) const OLD: Address = Address::repeat_byte(0xa);
/// Its validators came later.
pub(crate) const STRANGER: Address = Address::repeat_byte(0xb);

pub(crate) fn committee(number: u64) -> CommitteeId {
    CommitteeId::of(&[OperatorId(number)])
}

pub(crate) fn key(place: u8) -> PublicKeyBytes {
    PublicKeyBytes([place; 48])
}

/// One validator for each of these clusters, with the [`key`] of its place.
pub(crate) fn directory(clusters: &[(u64, Address)]) -> RegistrySnapshot {
    let mut directory = RegistrySnapshot::with_fee_recipient(OLD);
    let model = OwnValidator::clone(&directory.own.drain().next().unwrap().1);
    for (place, (number, owner)) in (0..).zip(clusters.iter().copied()) {
        let (public_key, joined) = (key(place), (owner != OLD).then_some(1));
        let own = OwnValidator { public_key, owner, committee: committee(number), joined, ..model.clone() };
        directory.own.insert(public_key, Arc::new(own));
    }
    directory.has_several_owners = clusters.iter().any(|(_, owner)| *owner != clusters[0].1);
    directory
}

struct Node {
    clusters: Vec<(u64, Address)>,
    records: ClusterResults,
    serve_last: BTreeSet<Address>,
    slot: Slot,
}

impl Node {
    fn with(clusters: &[(u64, Address)]) -> Self {
        let (records, serve_last) = (ClusterResults::default(), BTreeSet::new());
        let mut node = Self { clusters: clusters.into(), records, serve_last, slot: Slot(10) };
        node.order();
        node
    }

    fn order(&mut self) -> PriorityTable {
        self.records.build_priorities(&directory(&self.clusters), &self.serve_last)
    }

    fn names(&self) -> Vec<Cluster> {
        self.clusters.iter().map(|(number, owner)| (committee(*number), *owner)).collect()
    }

    /// The ranks after a slot in which the clusters' committee duties succeeded or failed.
    fn after(&mut self, completed: &[bool]) -> Vec<PriorityTier> {
        self.slot = self.slot.next();
        let completed = self.names().into_iter().zip(completed.iter().copied()).collect();
        self.records.record_outcomes(self.slot, &completed);
        let order = self.order();
        self.names().into_iter().map(|cluster| order.cluster_priority(cluster)).collect()
    }
}

#[test]
fn two_duties_in_a_row_win_a_rank_lose_it_and_win_it_back() {
    let mut node = Node::with(&[(1, OLD), (2, STRANGER)]);
    let steps = [
        (true, Unproven),
        (false, Unproven),
        (true, Unproven),
        (true, Established),
        (false, Established),
        (true, Established),
        (false, Established),
        (false, Unproven),
        (true, Unproven),
        (true, Established),
    ];
    for (step, (is_completed, rank)) in steps.into_iter().enumerate() {
        assert_eq!(node.after(&[true, is_completed]), [Established, rank], "step {step}");
    }
}

#[test]
fn after_a_start_one_failed_duty_unmasks_a_dead_cluster() {
    let mut node = Node::with(&[(1, OLD), (2, OLD), (3, STRANGER)]);
    assert_eq!(node.after(&[]), [Established, Established, Unproven]);
    assert_eq!(node.after(&[true, false]), [Established, Unproven, Unproven]);
}

#[test]
fn an_outage_of_this_node_costs_nobody_a_rank() {
    let mut node = Node::with(&[(1, OLD), (2, STRANGER)]);
    node.after(&[true, false]);
    let worked = node.slot;
    for _ in 0..100 {
        assert_eq!(node.after(&[false, false]), [Established, Unproven]);
    }
    assert!(node.order().any_duty_succeeded_after(worked.saturating_sub(1)));
    assert!(!node.order().any_duty_succeeded_after(worked));
}

#[test]
fn who_joins_a_committee_neither_gets_its_rank_nor_drags_it_down() {
    let mut node = Node::with(&[(1, OLD), (1, STRANGER)]);
    for (serve_last, rank) in [(vec![], Unproven), (vec![STRANGER], Last)] {
        node.serve_last = serve_last.into_iter().collect();
        for _ in 0..3 {
            assert_eq!(node.after(&[true, false]), [Established, rank]);
        }
        let (order, directory, domain) = (node.order(), directory(&node.clusters), DomainType([0; 4]));
        let of = |id| order.message_priority(&directory, &id);
        assert_eq!(of(MessageId::committee(domain, RunnerRole::Committee, &committee(1))), Established);
        assert_eq!(of(MessageId::validator(domain, RunnerRole::Aggregator, &key(0))), Established);
        assert_eq!(of(MessageId::validator(domain, RunnerRole::Aggregator, &key(1))), rank);
    }
}

#[test]
fn who_is_served_last_stays_there_however_well_its_duties_go() {
    let mut node = Node::with(&[(1, OLD), (2, STRANGER)]);
    node.serve_last.insert(STRANGER);
    for _ in 0..3 {
        assert_eq!(node.after(&[true, true]), [Established, Last]);
    }
    node.serve_last.clear();
    assert_eq!(node.after(&[]), [Established, Established]);
}

#[test]
fn who_registers_anew_begins_anew_and_leaves_nothing_behind() {
    let mut node = Node::with(&[(1, OLD), (2, STRANGER)]);
    node.after(&[true, true]);
    assert_eq!(node.after(&[true, true]), [Established; 2]);
    for number in (2..200).rev() {
        node.clusters[1].0 = number;
        assert_eq!(node.after(&[true]), [Established, Unproven]);
        assert_eq!(node.records.clusters.len(), 2);
    }
    assert_eq!(node.order().committee_priority(committee(7)), Unproven, "as one without a usable share");
}

#[test]
fn with_one_owner_nothing_is_ranked() {
    let mut node = Node::with(&[(1, STRANGER), (2, STRANGER)]);
    node.serve_last.insert(STRANGER);
    for _ in 0..3 {
        assert_eq!(node.after(&[true, false]), [Established; 2]);
    }
    assert!(!node.order().any_duty_succeeded_after(Slot(0)));
}

#[test]
fn only_the_warnings_about_lower_ranks_have_a_budget() {
    let ranks = ClusterPriorities::default();
    let told = |rank| (0..500).filter(|_| ranks.try_spend_warning_budget(rank)).count();
    assert_eq!([told(Unproven), told(Last), told(Established)], [32, 0, 500]);
    assert_eq!(ranks.reset_warning_budget(), 968);
    assert_eq!(told(Last), 32);
}
