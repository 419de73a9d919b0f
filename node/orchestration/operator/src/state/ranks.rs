//! A rank is a scheduling priority. On a node that serves several owners, it decides whose work goes first
//! (`decisions/0151-owners-are-served-by-rank.md`).
//!
//! Each cluster has its own rank. A rank per committee could be abused, because anyone can register
//! validators with a working committee. A rank per owner could be abused too, because an owner with one
//! working cluster can add hundreds that never reach a quorum. Ranks only reorder work, and never drop any.
//!
//! **Bound**: one entry for each of our clusters and committees.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::{ArcSwap, Guard};
use types::{Address, CommitteeId, MessageId, PublicKeyBytes, Slot};

use crate::state::directory::RegistrySnapshot;

pub use types::status::PriorityTier;

/// Maximum number of warnings per epoch about committees with a lower priority than
/// [`PriorityTier::Established`].
const MAX_WARNINGS: u64 = 32;

/// One owner's validators in one committee.
pub(crate) type Cluster = (CommitteeId, Address);

/// A snapshot of the priority tier of each of our clusters and committees.
#[derive(Debug, Default)]
pub(crate) struct PriorityTable {
    /// `false` if the node serves a single owner, in which case every cluster has the highest priority.
    is_ranked: bool,
    clusters: HashMap<Cluster, PriorityTier>,
    /// For each committee, the highest priority among its clusters.
    committees: HashMap<CommitteeId, PriorityTier>,
    /// The latest slot in which any committee duty succeeded.
    last_completed: Option<Slot>,
}

impl PriorityTable {
    /// Returns the priority tier that takes effect, given the stored `rank`. It is [`PriorityTier::Unproven`]
    /// if none is stored, and always [`PriorityTier::Established`] if the node serves a single owner.
    fn effective_priority(&self, rank: Option<&PriorityTier>) -> PriorityTier {
        if self.is_ranked {
            rank.copied().unwrap_or(PriorityTier::Unproven)
        } else {
            PriorityTier::Established
        }
    }

    pub(crate) fn cluster_priority(&self, cluster: Cluster) -> PriorityTier {
        self.effective_priority(self.clusters.get(&cluster))
    }

    /// Returns the committee's priority tier, which is the highest among its clusters. It applies to the work
    /// that they share: the committee's task and the messages of its committee duties.
    pub(crate) fn committee_priority(&self, committee: CommitteeId) -> PriorityTier {
        self.effective_priority(self.committees.get(&committee))
    }

    /// Returns the priority tier of the validator's cluster.
    pub(crate) fn validator_priority(
        &self,
        directory: &RegistrySnapshot,
        key: &PublicKeyBytes,
    ) -> PriorityTier {
        self.effective_priority(
            directory.own_validator(key).and_then(|own| self.clusters.get(&(own.committee, own.owner))),
        )
    }

    /// Returns the priority tier of the cluster or committee that a message for one of our duties is about.
    pub(crate) fn message_priority(&self, directory: &RegistrySnapshot, id: &MessageId) -> PriorityTier {
        if id.role().is_committee_role() {
            self.committee_priority(id.committee_id())
        } else {
            self.validator_priority(directory, &id.validator_key())
        }
    }

    /// Returns `true` if this node serves several owners and any cluster's committee duty succeeded after
    /// `slot`. Such a success proves that this node works. If another cluster has been failing since `slot`,
    /// the fault therefore lies with that cluster and not with this node.
    pub(crate) fn any_duty_succeeded_after(&self, slot: Slot) -> bool {
        self.is_ranked && self.last_completed > Some(slot)
    }
}

/// The recent committee duty results of one cluster, which determine its scheduling priority. The priority
/// changes only after two successes or two failures in a row, since a single result may be chance.
#[derive(Debug, Clone, Copy)]
struct RecentResults {
    is_established: bool,
    /// Hysteresis flag: set after one failure at the highest priority, or one success at a lower one. A
    /// second such result in a row changes the priority.
    is_in_doubt: bool,
    last_duty_slot: Option<Slot>,
}

impl RecentResults {
    /// Creates a cluster's record of duty results. A cluster that already existed when the node started
    /// (`preexisting`) begins with the highest priority, but loses it if its first duty fails.
    const fn new(preexisting: bool) -> Self {
        Self { is_established: preexisting, is_in_doubt: preexisting, last_duty_slot: None }
    }

    /// Records whether one committee duty succeeded. Two successes in a row give the cluster the highest
    /// priority, and two failures in a row take it away.
    const fn add_result(&mut self, is_completed: bool) {
        let is_contrary = is_completed != self.is_established;
        if is_contrary && self.is_in_doubt {
            self.is_established = is_completed;
        }
        self.is_in_doubt = is_contrary && !self.is_in_doubt;
    }
}

/// The recent committee duty results of all our clusters.
#[derive(Debug, Default)]
pub(crate) struct ClusterResults {
    clusters: HashMap<Cluster, RecentResults>,
    last_completed: Option<Slot>,
}

impl ClusterResults {
    /// Records the outcome of each cluster's committee duty in `slot`: a success if any of its validators
    /// succeeded. A failure counts only if some other cluster has succeeded since this cluster's previous
    /// duty. If all clusters fail, this node is probably at fault, so no cluster loses priority.
    pub(crate) fn record_outcomes(&mut self, slot: Slot, completed: &HashMap<Cluster, bool>) {
        if completed.values().any(|is_completed| *is_completed) {
            self.last_completed = Some(slot);
        }
        // If our clock was set back, the last recorded success can be in a future slot. Clamp it to `slot`.
        self.last_completed = self.last_completed.min(Some(slot));
        for (cluster, is_completed) in completed {
            let Some(record) = self.clusters.get_mut(cluster) else { continue };
            let before = record.last_duty_slot.replace(slot);
            if *is_completed || self.last_completed > before {
                record.add_result(*is_completed);
            }
        }
    }

    /// Computes the priority tier of each of our clusters. Drops the results of removed clusters, so a
    /// cluster that is registered again starts as new.
    pub(crate) fn build_priorities(
        &mut self,
        directory: &RegistrySnapshot,
        serve_last: &BTreeSet<Address>,
    ) -> PriorityTable {
        let mut present = HashMap::<Cluster, bool>::new();
        for own in directory.own_validators() {
            *present.entry((own.committee, own.owner)).or_default() |= own.joined.is_none();
        }
        self.clusters.retain(|cluster, _| present.contains_key(cluster));
        let (is_ranked, last_completed) = (directory.has_several_owners, self.last_completed);
        let mut order = PriorityTable { is_ranked, last_completed, ..PriorityTable::default() };
        for ((committee, owner), preexisting) in present {
            let record = self.clusters.entry((committee, owner)).or_insert(RecentResults::new(preexisting));
            let earned =
                if record.is_established { PriorityTier::Established } else { PriorityTier::Unproven };
            let rank = if serve_last.contains(&owner) { PriorityTier::Last } else { earned };
            order.clusters.insert((committee, owner), rank);
            order.committees.entry(committee).and_modify(|best| *best = rank.min(*best)).or_insert(rank);
        }
        order
    }
}

/// The current priority tiers of our clusters, shared between tasks.
#[derive(Debug, Default)]
pub(crate) struct ClusterPriorities {
    order: ArcSwap<PriorityTable>,
    /// The number of warnings about lower-priority committees in this epoch, including the suppressed ones.
    warnings: AtomicU64,
}

impl ClusterPriorities {
    /// Returns the current table of the clusters' scheduling priorities.
    pub(crate) fn table(&self) -> Guard<Arc<PriorityTable>> {
        self.order.load()
    }

    /// Replaces the table of the clusters' scheduling priorities.
    pub(crate) fn set(&self, order: PriorityTable) {
        self.order.store(Arc::new(order));
    }

    /// Returns `true` if a warning may be logged about a committee with this priority tier. Below the highest
    /// tier, only [`MAX_WARNINGS`] warnings per epoch are allowed, so that hundreds of failing committees
    /// cannot flood the log.
    pub(crate) fn try_spend_warning_budget(&self, rank: PriorityTier) -> bool {
        rank == PriorityTier::Established || self.warnings.fetch_add(1, Ordering::Relaxed) < MAX_WARNINGS
    }

    /// Resets the count of warnings about lower-priority committees, and returns how many were suppressed.
    pub(crate) fn reset_warning_budget(&self) -> u64 {
        self.warnings.swap(0, Ordering::Relaxed).saturating_sub(MAX_WARNINGS)
    }
}

#[cfg(test)]
pub(crate) mod tests;
