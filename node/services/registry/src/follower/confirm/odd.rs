//! Checks for "odd" clusters, whose tuples differ from the contract's (`node/decisions/0157`).
//!
//! A forger can make any cluster look odd. Its listed keys are still confirmed, so only further keys, or a
//! liquidation, can be hidden. The operators' validator counts reveal both: they are sums over the active
//! clusters.

use std::collections::{BTreeMap, BTreeSet};

use contracts_abi::{Cluster, Revert};
use types::Address;

use crate::keeper::book::{ExpectedState, Mismatch};
use crate::state::oddities::Oddities;

/// Quorum of the smallest committee. A surplus at fewer operators cannot hide a cluster able to sign.
const QUORUM: usize = 3;

/// A cluster whose tuple the contract rejects.
pub(super) struct OddCluster<'b> {
    pub owner: Address,
    pub ids: &'b [u64],
    /// The expected tuple.
    pub tuple: Cluster,
    pub objection: Revert,
    /// The contract has confirmed that it is liquidated, with the validators that are listed. Otherwise
    /// neither is known.
    pub is_liquidated: bool,
}

pub(super) fn describe_cluster(owner: Address, ids: &[u64]) -> String {
    format!("the cluster of {owner} with operators {ids:?}")
}

/// An operator's validator counts.
#[derive(Default)]
struct Count {
    /// By the contract.
    counted: u64,
    /// In clusters believed to be active.
    listed: u64,
    /// In other operators' odd clusters listed as liquidated, which may be active.
    doubtful: u64,
}

/// Each operator's validator count in the contract, and the expected count.
pub(super) struct Counts<'b> {
    book: &'b ExpectedState,
    odd: &'b [OddCluster<'b>],
    operators: BTreeMap<u64, Count>,
}

impl<'b> Counts<'b> {
    pub(super) fn of(
        book: &'b ExpectedState,
        odd: &'b [OddCluster<'b>],
        counted: BTreeMap<u64, u64>,
    ) -> Self {
        let mut operators: BTreeMap<_, _> =
            counted.into_iter().map(|(id, counted)| (id, Count { counted, ..Count::default() })).collect();
        for ((owner, ids), account) in &book.clusters {
            let odd = odd.iter().find(|odd| odd.owner == *owner && odd.ids == ids.as_slice());
            if odd.is_some_and(|odd| odd.is_liquidated) {
                continue;
            }
            let validators = u64::from(account.tuple.validator_count);
            for id in ids {
                let Some(count) = operators.get_mut(id) else { continue };
                if account.tuple.active {
                    count.listed = count.listed.saturating_add(validators);
                } else if odd.is_some() && !book.is_own(ids) {
                    count.doubtful = count.doubtful.saturating_add(validators);
                }
            }
        }
        Self { book, odd, operators }
    }

    /// Counts of a cluster's registered operators.
    fn of_cluster(&self, ids: &[u64]) -> Vec<(u64, &Count)> {
        ids.iter().filter_map(|id| Some((*id, self.operators.get(id)?))).collect()
    }

    /// Rejects mismatches that could hide a signer or wrongly make us one. Returns the others, plus the
    /// `unconfirmed` operators.
    pub(super) fn check(&self, unconfirmed: Vec<String>) -> Result<Oddities, Mismatch> {
        let surplus: Vec<_> = self
            .operators
            .iter()
            .filter(|(_, count)| count.counted > count.listed.saturating_add(count.doubtful))
            .collect();
        let at_ours = surplus.iter().find(|(id, _)| self.book.own == Some(**id));
        if let Some((id, count)) = at_ours.or(surplus.first().filter(|_| surplus.len() >= QUORUM)) {
            let odd = self.odd.iter().find(|odd| odd.ids.contains(id));
            return Err(refusal(odd, &describe_miscount(**id, count)));
        }
        // A shortfall is harmless for confirmed clusters, but we sign for an unconfirmed one only if the
        // counts include it.
        for odd in self.odd.iter().filter(|odd| odd.tuple.active && self.book.is_own(odd.ids)) {
            if odd.is_liquidated {
                return Err(refusal(Some(odd), "it is liquidated"));
            }
            let short = self.of_cluster(odd.ids).into_iter().find(|(_, count)| count.counted < count.listed);
            if let Some((id, count)) = short {
                return Err(refusal(Some(odd), &describe_miscount(id, count)));
            }
        }
        let tuples =
            self.odd.iter().map(|odd| (odd.owner, odd.ids, "another balance or state in the contract"));
        let events =
            self.book.clusters.iter().filter(|(_, account)| account.lacks_event).map(|((owner, ids), _)| {
                (*owner, ids.as_slice(), "liquidated or reactivated without an event")
            });
        let mut clusters: Vec<_> = tuples.chain(events).collect();
        clusters.sort_by_key(|(_, ids, _)| !self.book.is_own(ids));
        let clusters = clusters
            .into_iter()
            .map(|(owner, ids, what)| format!("{} ({what})", describe_cluster(owner, ids)));
        let surplus = surplus.iter().map(|(id, Count { counted, listed, .. })| {
            format!("operator {id} ({counted} validators in the contract, not {listed})")
        });
        Ok(clusters.chain(unconfirmed).chain(surplus).collect())
    }

    /// The owners of odd clusters whose validator count is unconfirmed.
    pub(super) fn owners_that_may_have_more(&self) -> BTreeSet<Address> {
        let is_counted = |odd: &OddCluster<'_>| {
            let counts = self.of_cluster(odd.ids);
            let is_charged = odd.tuple.active && odd.tuple.validator_count > 0 && !counts.is_empty();
            is_charged && counts.iter().all(|(_, count)| count.counted == count.listed)
        };
        self.odd.iter().filter(|odd| !odd.is_liquidated && !is_counted(odd)).map(|odd| odd.owner).collect()
    }
}

fn describe_miscount(id: u64, Count { counted, listed, .. }: &Count) -> String {
    format!("operator {id} has {counted} validators in the contract, not {listed}")
}

/// Builds the error, naming the likely cluster.
fn refusal(odd: Option<&OddCluster<'_>>, why: &str) -> Mismatch {
    Mismatch(odd.map_or_else(
        || why.to_owned(),
        |odd| {
            format!(
                "{} differs from the contract ({}), and {why}",
                describe_cluster(odd.owner, odd.ids),
                odd.objection
            )
        },
    ))
}
