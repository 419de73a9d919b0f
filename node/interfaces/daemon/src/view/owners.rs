//! Each owner's validators and load on this operator, in the API's form.

use std::collections::{BTreeMap, BTreeSet};

use api::Owner;
use operator::{DutyCost, Overview, PriorityTier};
use registry::{Action, Activity};
use types::{Address, CommitteeId, OperatorId, SubnetId};

use super::hex;
use crate::node::Known;

impl Known {
    /// The owners; empty for an observer.
    pub(super) fn owners(&self, overview: &Overview) -> Vec<Owner> {
        let (set, now) = (self.registry.set(), self.clock.slot());
        let Some(own) = self.selection.operator(&set) else { return Vec::new() };
        let fork = self.clock.rules().network.fork_at(now);
        let mut owners = BTreeMap::<Address, (Owner, BTreeSet<SubnetId>)>::new();
        let mut clusters = BTreeSet::new();
        for row in self.accounting.rows(&set, &self.selection) {
            let ((owner, subnets), members) = (owners.entry(row.owner).or_default(), row.operators());
            count_if(&mut owner.validators, true);
            count_if(
                &mut owner.unusable_shares,
                set.share_fault(&row.key).is_some_and(|fault| !fault.waits()),
            );
            let committee = CommitteeId::of(&members);
            if clusters.insert((row.owner, committee)) {
                let rank = overview.cluster_priority(committee, row.owner);
                count_if(&mut owner.clusters, true);
                count_if(&mut owner.established_clusters, rank == Some(PriorityTier::Established));
                count_if(&mut owner.subnets, subnets.insert(SubnetId::of(fork, &members)));
                owner.is_served_last |= rank == Some(PriorityTier::Last);
            }
        }
        let since = self.clock.slot_start_ms(now.saturating_sub(DutyCost::SLOTS)) / 1_000;
        let activity = self.registry.activity().borrow().clone().unwrap_or_default();
        for (owner, events) in contract_events(&activity, since, own, |owner| owners.contains_key(owner)) {
            owners.entry(owner).or_default().0.contract_events = events;
        }
        let costs = overview.costs_by_owner();
        let with_cost = |(address, (owner, _)): (Address, (Owner, _))| {
            let cost = costs.get(&address).copied().unwrap_or_default();
            Owner {
                owner: hex(address.as_slice()),
                duties: cost.duties,
                failed_attestations: cost.failed_votes,
                messages_sent: cost.sent,
                messages_received: cost.received,
                message_ms: cost.micros / 1_000,
                ..owner
            }
        };
        owners.into_iter().map(with_cost).collect()
    }
}

fn count_if(count: &mut u64, is_one: bool) {
    *count = count.saturating_add(u64::from(is_one));
}

/// Counts by owner this operator's events since a Unix time. An owner who registers and removes in a loop may
/// have no validator just now.
fn contract_events(
    activity: &Activity,
    since: u64,
    own: OperatorId,
    has_validators: impl Fn(&Address) -> bool,
) -> BTreeMap<Address, u64> {
    let mut events = BTreeMap::new();
    for entry in activity.entries.values().rev().take_while(|entry| entry.time >= since) {
        let (owner, is_ours) = match &entry.action {
            Action::ValidatorAdded { owner, operators, .. }
            | Action::ValidatorRemoved { owner, operators, .. }
            | Action::ValidatorExited { owner, operators, .. }
            | Action::ClusterLiquidated { owner, operators }
            | Action::ClusterReactivated { owner, operators } => (owner, operators.contains(&own)),
            Action::ValidatorRefused(refused) => (&refused.owner, refused.operators.contains(&own)),
            Action::FeeRecipientUpdated { owner, .. } => (owner, has_validators(owner)),
            Action::OperatorAdded { .. }
            | Action::OperatorRemoved { .. }
            | Action::OperatorFeeDeclared { .. }
            | Action::OperatorFeeExecuted { .. } => continue,
        };
        if is_ours {
            count_if(events.entry(*owner).or_default(), true);
        }
    }
    events
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use registry::{Entry, LogPlace};
    use types::{PublicKeyBytes, Root};

    use super::*;

    #[test]
    fn recent_events_count_where_they_concern_this_operator() {
        let [looper, customer, other] = [1, 2, 3].map(Address::repeat_byte);
        let removal = |owner, operator| Action::ValidatorRemoved {
            validator: PublicKeyBytes([0; 48]),
            owner,
            operators: vec![OperatorId(operator)],
        };
        let recipient = |owner| Action::FeeRecipientUpdated { owner, recipient: owner };
        let actions = [
            removal(looper, 7),
            removal(looper, 7),
            removal(looper, 7),
            removal(other, 8),
            recipient(customer),
            recipient(other),
        ];
        let entry = |(block, action)| {
            (LogPlace { block, index: 0 }, Arc::new(Entry { block_hash: Root::ZERO, time: block, action }))
        };
        let activity =
            Activity { entries: Arc::new((0..).zip(actions).map(entry).collect()), ..Activity::default() };
        let events = contract_events(&activity, 1, OperatorId(7), |owner| *owner == customer);
        assert_eq!(events, [(looper, 2), (customer, 1)].into());
    }
}
