//! Updates each cluster's scheduling priority (its [`PriorityTier`]) from the outcomes of its duties, and
//! tells the network layer which subnets to prefer.

use std::collections::{BTreeSet, HashMap};

use journal::{DutyRole, Outcome};
use tokio::sync::watch;
use types::{Address, Slot, SubnetId};

use crate::committee::context::Context;
use crate::state::costs::DutyCost;
use crate::state::directory::RegistrySnapshot;
use crate::state::ranks::{Cluster, ClusterResults, PriorityTier};

/// The number of slots after which a committee duty's outcome is counted towards its cluster's scheduling
/// priority. This gives the duty its own slot and the next one to finish.
const SCORE_AFTER_SLOTS: u64 = 2;

/// Keeps each cluster's scheduling priority ([`PriorityTier`]) up to date. Also tells the network layer to
/// prioritise the subnets of the highest-priority clusters.
pub(crate) struct PriorityUpdater {
    serve_last: watch::Receiver<BTreeSet<Address>>,
    records: ClusterResults,
    /// The slot of the last update.
    updated_at: Option<Slot>,
    /// The subnets that the network layer was last told to prioritise.
    preferred: BTreeSet<SubnetId>,
}

impl PriorityUpdater {
    pub(crate) fn new(serve_last: watch::Receiver<BTreeSet<Address>>) -> Self {
        Self { serve_last, records: ClusterResults::default(), updated_at: None, preferred: BTreeSet::new() }
    }

    /// Recomputes the clusters' scheduling priorities and the preferred subnets. Call this in every slot and
    /// on every change of the registry.
    pub(crate) async fn update(&mut self, context: &Context, now: Slot) {
        let (directory, network) = (context.directory.load_full(), &context.clock.rules().network);
        let before = self.updated_at.replace(now);
        if before != Some(now) && now.get() >= SCORE_AFTER_SLOTS {
            self.record_outcomes(context, &directory, now);
        }
        if before.is_some_and(|before| network.epoch_of(before) != network.epoch_of(now))
            && let count @ 1.. = context.ranks.reset_warning_budget()
        {
            tracing::warn!(
                count,
                "more warnings about clusters that are not established: see `capstan status`"
            );
        }
        context.ranks.set(self.records.build_priorities(&directory, &self.serve_last.borrow()));
        let preferred = preferred_subnets(context, &directory, now);
        // An error needs no handling here: if the network has stopped, the node shuts down.
        if preferred != self.preferred && context.network.prefer(preferred.clone()).await.is_ok() {
            self.preferred = preferred;
        }
    }

    /// Records each cluster's duty outcomes from [`SCORE_AFTER_SLOTS`] slots ago. Successes and failures
    /// determine the cluster's scheduling priority. Each duty is also added to its owner's workload
    /// statistics.
    fn record_outcomes(&mut self, context: &Context, directory: &RegistrySnapshot, now: Slot) {
        let (slot, mut duties) = (now.saturating_sub(SCORE_AFTER_SLOTS), Vec::new());
        context.ledger.update_slot_records(slot, |entry, _| {
            duties.push((entry.record.public_key, entry.record.role, entry.record.outcome));
            false
        });
        let mut completed = HashMap::<Cluster, bool>::new();
        for (key, role, outcome) in duties {
            let Some(own) = directory.own_validator(&key) else { continue };
            let is_committee_duty = matches!(role, DutyRole::Attester | DutyRole::SyncCommittee);
            let is_submitted = outcome == Outcome::Submitted;
            if is_committee_duty {
                *completed.entry((own.committee, own.owner)).or_default() |= is_submitted;
            }
            let cost = DutyCost {
                duties: 1,
                failed_votes: u64::from(is_committee_duty && !is_submitted),
                ..DutyCost::default()
            };
            context.costs.add_cost(now, (own.committee, Some(own.owner)), cost);
        }
        self.records.record_outcomes(slot, &completed);
    }
}

/// Returns the gossip subnets that the network layer should prefer: those on which our highest-priority
/// clusters ([`PriorityTier::Established`]) attest. Empty if that is all of our subnets, since there is then
/// nothing to prefer.
pub(crate) fn preferred_subnets(
    context: &Context,
    directory: &RegistrySnapshot,
    now: Slot,
) -> BTreeSet<SubnetId> {
    if !directory.has_several_owners {
        return BTreeSet::new();
    }
    let (network, order, statuses) =
        (&context.clock.rules().network, context.ranks.table(), context.statuses.snapshot());
    let (fork, epoch) = (network.fork_at(now), network.epoch_of(now));
    let attesting = directory.operated_validators().filter(|own| {
        order.cluster_priority((own.committee, own.owner)) == PriorityTier::Established
            && statuses.get(&own.public_key).is_some_and(|known| known.attests_in(epoch))
    });
    let committees: BTreeSet<_> = attesting.map(|own| own.committee).collect();
    let committees = committees.into_iter().filter_map(|id| directory.committee(id));
    let subnets: BTreeSet<_> = committees.map(|committee| SubnetId::of(fork, &committee.members)).collect();
    if subnets == directory.subnets(fork) { BTreeSet::new() } else { subnets }
}
