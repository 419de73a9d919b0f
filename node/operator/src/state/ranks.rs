//! Whose work goes first where a node serves several owners (`decisions/0151-owners-are-served-by-rank.md`).
//!
//! A rank belongs to a cluster, not to a committee or an owner: anybody can join a committee that works, and an owner with one good cluster can
//! add hundreds of dead ones. It orders work, and drops none.
//!
//! **Bound**: one entry for each cluster of ours, and one for each committee.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::{ArcSwap, Guard};
use types::{Address, CommitteeId, MessageId, PublicKeyBytes, RunnerRole, Slot};

use crate::pool::Priority;
use crate::state::directory::Directory;

/// Warnings about committees that are not established, until the budget is renewed.
const MAX_WARNINGS: u64 = 32;

/// One owner's validators in one committee.
pub(crate) type Cluster = (CommitteeId, Address);

/// Where a cluster's work stands in the queues. The better rank is the lesser.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// Its votes are completed.
    #[default]
    Established,
    /// It is new, or its votes have failed.
    Unproven,
    /// The operator has named its owner.
    Last,
}

impl Rank {
    /// Its name in answers and metrics.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Established => "established",
            Self::Unproven => "unproven",
            Self::Last => "last",
        }
    }

    /// The priority of work that an established cluster does at `usual`.
    pub(crate) const fn priority(self, usual: Priority) -> Priority {
        match self {
            Self::Established => usual,
            Self::Unproven => Priority::Unproven,
            Self::Last => Priority::Last,
        }
    }

    /// The rank of a duty of this role. A block is never put behind: a slot has one at most, and nobody can cause it at will.
    pub(crate) fn for_role(self, role: RunnerRole) -> Self {
        if role == RunnerRole::Proposer { Self::Established } else { self }
    }
}

/// The ranks of one moment.
#[derive(Debug, Default)]
pub(crate) struct RankTable {
    /// With one owner there is no stranger, and everything is established.
    is_ranked: bool,
    clusters: HashMap<Cluster, Rank>,
    /// The best of each committee's clusters.
    committees: HashMap<CommitteeId, Rank>,
    /// The latest slot of which a vote was completed.
    last_completed: Option<Slot>,
}

impl RankTable {
    fn or_unknown(&self, rank: Option<&Rank>) -> Rank {
        if self.is_ranked { rank.copied().unwrap_or(Rank::Unproven) } else { Rank::Established }
    }

    pub(crate) fn of_cluster(&self, cluster: Cluster) -> Rank {
        self.or_unknown(self.clusters.get(&cluster))
    }

    /// Of what the owners in a committee share: its task, and the messages of its votes.
    pub(crate) fn of_committee(&self, committee: CommitteeId) -> Rank {
        self.or_unknown(self.committees.get(&committee))
    }

    pub(crate) fn of_validator(&self, directory: &Directory, key: &PublicKeyBytes) -> Rank {
        self.or_unknown(directory.own(key).and_then(|own| self.clusters.get(&(own.committee, own.owner))))
    }

    /// Of a message about a duty of ours.
    pub(crate) fn of_message(&self, directory: &Directory, id: &MessageId) -> Rank {
        if id.role().is_committee_role() {
            self.of_committee(id.committee_id())
        } else {
            self.of_validator(directory, &id.validator_key()).for_role(id.role())
        }
    }

    /// Whether this node serves several owners and has completed a vote of a later slot. Then what has failed since that slot says nothing of
    /// the node.
    pub(crate) fn has_worked_after(&self, slot: Slot) -> bool {
        self.is_ranked && self.last_completed > Some(slot)
    }
}

/// How the votes of a cluster went. Two in a row change its rank: one may be luck.
#[derive(Debug, Clone, Copy)]
struct TrackRecord {
    is_established: bool,
    /// Its last vote spoke against its rank.
    is_in_doubt: bool,
    judged: Option<Slot>,
}

impl TrackRecord {
    /// A cluster that was there when the node started is taken to work, until one vote fails.
    const fn new(was_there: bool) -> Self {
        Self { is_established: was_there, is_in_doubt: was_there, judged: None }
    }

    const fn note(&mut self, is_completed: bool) {
        let is_contrary = is_completed != self.is_established;
        if is_contrary && self.is_in_doubt {
            self.is_established = is_completed;
        }
        self.is_in_doubt = is_contrary && !self.is_in_doubt;
    }
}

/// How the votes of all clusters went.
#[derive(Debug, Default)]
pub(crate) struct TrackRecords {
    clusters: HashMap<Cluster, TrackRecord>,
    last_completed: Option<Slot>,
}

impl TrackRecords {
    /// Notes for each cluster that voted in a slot whether any of its votes was completed. A failure counts only if another vote was completed
    /// since the cluster's last one: an outage of this node costs nobody a rank.
    pub(crate) fn score_slot(&mut self, slot: Slot, completed: &HashMap<Cluster, bool>) {
        if completed.values().any(|is_completed| *is_completed) {
            self.last_completed = Some(slot);
        }
        // The clock may have been set back.
        self.last_completed = self.last_completed.min(Some(slot));
        for (cluster, is_completed) in completed {
            let Some(record) = self.clusters.get_mut(cluster) else { continue };
            let before = record.judged.replace(slot);
            if *is_completed || self.last_completed > before {
                record.note(*is_completed);
            }
        }
    }

    /// The ranks of this directory's clusters. Those that have left are forgotten, so who registers anew begins anew.
    pub(crate) fn order(&mut self, directory: &Directory, serve_last: &BTreeSet<Address>) -> RankTable {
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

/// The present ranks, shared.
#[derive(Debug, Default)]
pub(crate) struct Ranks {
    order: ArcSwap<RankTable>,
    /// Warnings that were asked for since the budget was renewed.
    warnings: AtomicU64,
}

impl Ranks {
    pub(crate) fn now(&self) -> Guard<Arc<RankTable>> {
        self.order.load()
    }

    pub(crate) fn set(&self, order: RankTable) {
        self.order.store(Arc::new(order));
    }

    /// Whether a warning about work of this rank goes into the log: hundreds of dead committees would bury those about the others.
    pub(crate) fn may_warn(&self, rank: Rank) -> bool {
        rank == Rank::Established || self.warnings.fetch_add(1, Ordering::Relaxed) < MAX_WARNINGS
    }

    /// Renews the budget of warnings; returns how many were left out.
    pub(crate) fn renew_warnings(&self) -> u64 {
        self.warnings.swap(0, Ordering::Relaxed).saturating_sub(MAX_WARNINGS)
    }
}

#[cfg(test)]
pub(crate) mod tests;
