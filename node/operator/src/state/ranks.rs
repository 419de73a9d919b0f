//! Ranks decide whose work goes first on a node that serves several owners
//! (`decisions/0151-owners-are-served-by-rank.md`).
//!
//! A rank belongs to a cluster, not to a committee or an owner: anyone can register with a working committee,
//! and an owner with one good cluster can add hundreds of dead ones. Ranks only reorder work; none is
//! dropped.
//!
//! **Bound**: one entry for each of our clusters and committees.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::{ArcSwap, Guard};
use types::{Address, CommitteeId, MessageId, PublicKeyBytes, RunnerRole, Slot};

use crate::pool::Priority;
use crate::state::directory::Directory;

/// Maximum number of warnings logged about lower-ranked committees before the budget is renewed.
const MAX_WARNINGS: u64 = 32;

/// One owner's validators in one committee.
pub(crate) type Cluster = (CommitteeId, Address);

/// The priority of a cluster's work in the queues. A better rank compares as less.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// The cluster's attestation duties are succeeding.
    #[default]
    Established,
    /// The cluster is new, or its attestation duties have been failing.
    Unproven,
    /// The operator has configured the cluster's owner to be served last.
    Last,
}

impl Rank {
    /// Returns the rank's name in API responses and metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Established => "established",
            Self::Unproven => "unproven",
            Self::Last => "last",
        }
    }

    /// Returns the crypto pool priority of this rank, for work that an established cluster runs at `usual`.
    pub(crate) const fn priority(self, usual: Priority) -> Priority {
        match self {
            Self::Established => usual,
            Self::Unproven => Priority::Unproven,
            Self::Last => Priority::Last,
        }
    }

    /// Returns the rank for a duty of `role`. Proposals are never demoted: there is at most one per slot, and
    /// an owner cannot cause one at will.
    pub(crate) fn for_role(self, role: RunnerRole) -> Self {
        if role == RunnerRole::Proposer { Self::Established } else { self }
    }
}

/// A snapshot of the ranks of all our clusters and committees.
#[derive(Debug, Default)]
pub(crate) struct RankTable {
    /// `false` if the node serves a single owner, in which case every cluster counts as established.
    is_ranked: bool,
    clusters: HashMap<Cluster, Rank>,
    /// For each committee, the best rank among its clusters.
    committees: HashMap<CommitteeId, Rank>,
    /// The latest slot in which any committee duty succeeded.
    last_completed: Option<Slot>,
}

impl RankTable {
    /// Returns the stored rank. An unknown cluster is unproven, and with one owner all are established.
    fn effective_rank(&self, rank: Option<&Rank>) -> Rank {
        if self.is_ranked { rank.copied().unwrap_or(Rank::Unproven) } else { Rank::Established }
    }

    /// Returns the cluster's rank.
    pub(crate) fn of_cluster(&self, cluster: Cluster) -> Rank {
        self.effective_rank(self.clusters.get(&cluster))
    }

    /// Returns the rank of the work that a committee's owners share: its task and its committee duty
    /// messages.
    pub(crate) fn of_committee(&self, committee: CommitteeId) -> Rank {
        self.effective_rank(self.committees.get(&committee))
    }

    /// Returns the rank of the validator's cluster.
    pub(crate) fn of_validator(&self, directory: &Directory, key: &PublicKeyBytes) -> Rank {
        self.effective_rank(directory.own(key).and_then(|own| self.clusters.get(&(own.committee, own.owner))))
    }

    /// Returns the rank of a message for one of our duties.
    pub(crate) fn of_message(&self, directory: &Directory, id: &MessageId) -> Rank {
        if id.role().is_committee_role() {
            self.of_committee(id.committee_id())
        } else {
            self.of_validator(directory, &id.validator_key()).for_role(id.role())
        }
    }

    /// Returns `true` if this node serves several owners and a committee duty succeeded after `slot`. A
    /// cluster that has been failing since `slot` is then no sign of a fault in this node.
    pub(crate) fn any_succeeded_after(&self, slot: Slot) -> bool {
        self.is_ranked && self.last_completed > Some(slot)
    }
}

/// The recent committee duty results of one cluster. It takes two results in a row to change the rank, since
/// one may be chance.
#[derive(Debug, Clone, Copy)]
struct TrackRecord {
    is_established: bool,
    /// The last result contradicted the current rank.
    is_in_doubt: bool,
    judged: Option<Slot>,
}

impl TrackRecord {
    /// A cluster that existed when the node started begins as established, but loses that rank on its first
    /// failure.
    const fn new(was_there: bool) -> Self {
        Self { is_established: was_there, is_in_doubt: was_there, judged: None }
    }

    /// Records the result of one committee duty, and changes the rank after two contrary results.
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
pub(crate) struct TrackRecords {
    clusters: HashMap<Cluster, TrackRecord>,
    last_completed: Option<Slot>,
}

impl TrackRecords {
    /// Records, for each cluster with a committee duty in `slot`, whether any of its validators succeeded. A
    /// failure counts only if some duty has succeeded since the cluster's previous one, so that an outage of
    /// this node demotes no cluster.
    pub(crate) fn score_slot(&mut self, slot: Slot, completed: &HashMap<Cluster, bool>) {
        if completed.values().any(|is_completed| *is_completed) {
            self.last_completed = Some(slot);
        }
        // Clamp to `slot`, because the clock may have been set back.
        self.last_completed = self.last_completed.min(Some(slot));
        for (cluster, is_completed) in completed {
            let Some(record) = self.clusters.get_mut(cluster) else { continue };
            let before = record.judged.replace(slot);
            if *is_completed || self.last_completed > before {
                record.add_result(*is_completed);
            }
        }
    }

    /// Computes the ranks of the directory's clusters. Removed clusters are forgotten, so one that registers
    /// again starts as new.
    pub(crate) fn build_ranks(&mut self, directory: &Directory, serve_last: &BTreeSet<Address>) -> RankTable {
        let mut present = HashMap::<Cluster, bool>::new();
        for own in directory.own_validators() {
            *present.entry((own.committee, own.owner)).or_default() |= own.joined.is_none();
        }
        self.clusters.retain(|cluster, _| present.contains_key(cluster));
        let (is_ranked, last_completed) = (directory.has_several_owners, self.last_completed);
        let mut order = RankTable { is_ranked, last_completed, ..RankTable::default() };
        for ((committee, owner), was_there) in present {
            let record = self.clusters.entry((committee, owner)).or_insert(TrackRecord::new(was_there));
            let earned = if record.is_established { Rank::Established } else { Rank::Unproven };
            let rank = if serve_last.contains(&owner) { Rank::Last } else { earned };
            order.clusters.insert((committee, owner), rank);
            order.committees.entry(committee).and_modify(|best| *best = rank.min(*best)).or_insert(rank);
        }
        order
    }
}

/// The current cluster ranks, shared between tasks.
#[derive(Debug, Default)]
pub(crate) struct Ranks {
    order: ArcSwap<RankTable>,
    /// The number of warnings attempted since the budget was renewed.
    warnings: AtomicU64,
}

impl Ranks {
    /// Returns the current ranks.
    pub(crate) fn now(&self) -> Guard<Arc<RankTable>> {
        self.order.load()
    }

    pub(crate) fn set(&self, order: RankTable) {
        self.order.store(Arc::new(order));
    }

    /// Returns `true` if a warning about work of this rank may be logged. Lower ranks are rate limited, or
    /// hundreds of dead committees would bury the other warnings.
    pub(crate) fn try_claim_warning(&self, rank: Rank) -> bool {
        rank == Rank::Established || self.warnings.fetch_add(1, Ordering::Relaxed) < MAX_WARNINGS
    }

    /// Renews the budget of warnings, and returns how many were suppressed.
    pub(crate) fn reset_warning_budget(&self) -> u64 {
        self.warnings.swap(0, Ordering::Relaxed).saturating_sub(MAX_WARNINGS)
    }
}

#[cfg(test)]
pub(crate) mod tests;
