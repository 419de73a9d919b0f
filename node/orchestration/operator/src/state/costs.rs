//! Accounts for the work that each owner's duties have recently caused.
//!
//! **Bound**: [`BUCKETS`] buckets of [`BUCKET_SLOTS`] slots, each with one entry per cluster and committee
//! that had work in it.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use types::{Address, CommitteeId, MessageId, Slot};

use crate::clock::to_micros;
use crate::state::directory::RegistrySnapshot;

/// The number of consecutive slots covered by one bucket of costs. A bucket expires as a whole.
const BUCKET_SLOTS: u64 = 8;
const BUCKETS: u64 = 8;

/// The cost of a set of duties to this node: the numbers of duties and messages, and the CPU time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct DutyCost {
    /// The number of scheduled duties, including aggregation duties for which the validator was not selected.
    /// Each takes one or two partial signatures.
    pub duties: u64,
    /// Attestations and sync committee messages that were not submitted by the end of the next slot.
    pub failed_votes: u64,
    /// The number of SSV messages that we signed with the operator key.
    pub sent: u64,
    /// The number of SSV messages that we accepted from the other operators.
    pub received: u64,
    /// The time spent signing the sent messages and validating the received ones, in microseconds.
    pub micros: u64,
}

impl DutyCost {
    /// Maximum number of slots over which costs are summed.
    pub const SLOTS: u64 = BUCKET_SLOTS * BUCKETS;

    /// Returns the cost of sending one SSV message. `took` is the time spent signing it.
    pub(crate) fn of_sent_message(took: Duration) -> Self {
        Self { sent: 1, micros: to_micros(took), ..Self::default() }
    }

    /// Returns the cost of receiving one SSV message. `took` is the time spent validating it.
    pub(crate) fn of_received_message(took: Duration) -> Self {
        Self { received: 1, micros: to_micros(took), ..Self::default() }
    }

    /// Returns the cost that results from applying `join` to each pair of corresponding fields.
    fn zip_fields(self, other: Self, join: impl Fn(u64, u64) -> u64) -> Self {
        Self {
            duties: join(self.duties, other.duties),
            failed_votes: join(self.failed_votes, other.failed_votes),
            sent: join(self.sent, other.sent),
            received: join(self.received, other.received),
            micros: join(self.micros, other.micros),
        }
    }

    /// Adds each field of `other` to this cost, saturating on overflow.
    fn add(&mut self, other: Self) {
        *self = self.zip_fields(other, u64::saturating_add);
    }
}

/// Who caused a cost: a committee and an owner, which identify a cluster. If the owner is `None`, all
/// clusters of the committee share the cost.
type Payer = (CommitteeId, Option<Address>);
type Buckets = BTreeMap<u64, HashMap<Payer, DutyCost>>;

/// The work that each cluster has caused in the last [`DutyCost::SLOTS`] slots.
#[derive(Debug, Default)]
pub(crate) struct ClusterCosts(Mutex<Buckets>);

impl ClusterCosts {
    /// Adds `cost` (duties, messages, CPU time) to `payer`, the cluster or committee that caused the work in
    /// slot `now`.
    pub(crate) fn add_cost(&self, now: Slot, payer: Payer, cost: DutyCost) {
        let bucket = now.get() / BUCKET_SLOTS;
        self.recent_buckets(now).entry(bucket).or_default().entry(payer).or_default().add(cost);
    }

    /// Attributes the cost of signing or validating a message to the committee or cluster whose duty it
    /// belongs to.
    pub(crate) fn add_message_cost(
        &self,
        now: Slot,
        directory: &RegistrySnapshot,
        id: &MessageId,
        cost: DutyCost,
    ) {
        if id.role().is_committee_role() {
            self.add_cost(now, (id.committee_id(), None), cost);
        } else if let Some(own) = directory.own_validator(&id.validator_key()) {
            self.add_cost(now, (own.committee, Some(own.owner)), cost);
        }
    }

    /// Returns the work that each owner's duties have recently caused. Work for a whole committee is divided
    /// among its owners in proportion to their number of duties.
    pub(crate) fn costs_by_owner(&self, now: Slot) -> BTreeMap<Address, DutyCost> {
        let (mut sums, mut duties) = (HashMap::<Payer, DutyCost>::new(), HashMap::<CommitteeId, u64>::new());
        for (payer, cost) in self.recent_buckets(now).values().flatten() {
            sums.entry(*payer).or_default().add(*cost);
        }
        for ((committee, _), cost) in &sums {
            let all = duties.entry(*committee).or_default();
            *all = all.saturating_add(cost.duties);
        }
        let mut owners = BTreeMap::<Address, DutyCost>::new();
        for ((committee, owner), own) in &sums {
            let Some(owner) = owner else { continue };
            let shared = sums.get(&(*committee, None)).copied().unwrap_or_default();
            let all = duties.get(committee).copied().unwrap_or_default();
            let part = |shared: u64| shared.saturating_mul(own.duties).checked_div(all).unwrap_or(0);
            let cost = own.zip_fields(shared, |own, shared| own.saturating_add(part(shared)));
            owners.entry(*owner).or_default().add(cost);
        }
        owners
    }

    /// Locks and returns the recorded costs, grouped in buckets of [`BUCKET_SLOTS`] slots. First drops the
    /// expired ones, and any for future slots, which remain after our clock was set back.
    fn recent_buckets(&self, now: Slot) -> MutexGuard<'_, Buckets> {
        let mut buckets = self.0.lock();
        buckets
            .retain(|span, _| (now.get() / BUCKET_SLOTS).checked_sub(*span).is_some_and(|age| age < BUCKETS));
        buckets
    }
}

#[cfg(test)]
mod tests {
    use types::{DomainType, RunnerRole};

    use super::*;
    use crate::state::ranks::tests::{OLD, STRANGER, committee, directory, key};

    #[test]
    fn owners_share_their_committee_duties_and_pay_alone_for_the_rest() {
        let (costs, now, domain) = (ClusterCosts::default(), Slot(100), DomainType([0; 4]));
        let directory = directory(&[(1, OLD), (1, STRANGER)]);
        for (owner, duties) in [(OLD, 3), (STRANGER, 1)] {
            costs.add_cost(now, (committee(1), Some(owner)), DutyCost { duties, ..DutyCost::default() });
        }
        let vote = MessageId::committee(domain, RunnerRole::Committee, &committee(1));
        let registration = MessageId::validator(domain, RunnerRole::ValidatorRegistration, &key(1));
        for id in [vote; 4].iter().chain(&[registration; 10]) {
            costs.add_message_cost(
                now,
                &directory,
                id,
                DutyCost::of_sent_message(Duration::from_micros(500)),
            );
        }
        let of = |duties, sent| DutyCost { duties, sent, micros: 500 * sent, ..DutyCost::default() };
        assert_eq!(costs.costs_by_owner(now), [(OLD, of(3, 3)), (STRANGER, of(1, 11))].into());
    }

    #[test]
    fn committees_that_come_and_go_are_forgotten() {
        let costs = ClusterCosts::default();
        for slot in 0..1_000 {
            costs.add_cost(
                Slot(slot),
                (committee(slot), Some(STRANGER)),
                DutyCost { duties: 1, ..DutyCost::default() },
            );
        }
        assert_eq!(costs.costs_by_owner(Slot(999))[&STRANGER].duties, DutyCost::SLOTS);
        assert_eq!(costs.recent_buckets(Slot(999)).values().flatten().count(), 64);
        assert!(costs.costs_by_owner(Slot(999 + DutyCost::SLOTS)).is_empty());
    }
}
