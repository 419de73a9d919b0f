//! What must hold of clusters whose tuples the contract does not have (`node/decisions/0157`).
//!
//! A forger can make any cluster look odd. Its listed keys are confirmed all the same, so he can only hide further keys, or whether it is liquidated.
//! The operators' counts tell of both: they are the sums of the clusters that are active.

use std::collections::{BTreeMap, BTreeSet};

use contracts_abi::{Cluster, Revert};
use types::Address;

use crate::keeper::book::{Book, Untrue};
use crate::state::oddities::Oddities;

/// The quorum of the smallest committee. A surplus at fewer operators is no hidden cluster that could sign.
const QUORUM: usize = 3;

/// A cluster whose tuple the contract does not take.
pub(super) struct Odd<'b> {
    pub owner: Address,
    pub ids: &'b [u64],
    /// As the book has it.
    pub tuple: Cluster,
    pub objection: Revert,
    /// The contract has confirmed that it is liquidated, with the validators that are listed. Otherwise neither is known.
    pub is_liquidated: bool,
}

pub(super) fn name(owner: Address, ids: &[u64]) -> String {
    format!("the cluster of {owner} with operators {ids:?}")
}

/// The validators of one operator.
#[derive(Default)]
struct Count {
    /// By the contract.
    counted: u64,
    /// In clusters that are active, by all that is known.
    listed: u64,
    /// In strangers' odd clusters that are said to be liquidated, and may be active.
    doubtful: u64,
}

/// The counts of the registered operators, beside what a book makes of them.
pub(super) struct Counts<'b> {
    book: &'b Book,
    odd: &'b [Odd<'b>],
    operators: BTreeMap<u64, Count>,
}

impl<'b> Counts<'b> {
    pub(super) fn of(book: &'b Book, odd: &'b [Odd<'b>], counted: BTreeMap<u64, u64>) -> Self {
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

    /// Those of a cluster's operators that are registered.
    fn of_cluster(&self, ids: &[u64]) -> Vec<(u64, &Count)> {
        ids.iter().filter_map(|id| Some((*id, self.operators.get(id)?))).collect()
    }

    /// Refuses what could hide a signer, or make us one. Returns the rest that differs, with the operators that are `unconfirmed`.
    pub(super) fn judge(&self, unconfirmed: Vec<String>) -> Result<Oddities, Untrue> {
        let surplus: Vec<_> = self
            .operators
            .iter()
            .filter(|(_, count)| count.counted > count.listed.saturating_add(count.doubtful))
            .collect();
        let at_ours = surplus.iter().find(|(id, _)| self.book.own == Some(**id));
        if let Some((id, count)) = at_ours.or(surplus.first().filter(|_| surplus.len() >= QUORUM)) {
            let odd = self.odd.iter().find(|odd| odd.ids.contains(id));
            return Err(refusal(odd, &miscounted(**id, count)));
        }
        // Fewer are no sign against clusters that are confirmed, but we do not sign for one that is not unless it is counted.
        for odd in self.odd.iter().filter(|odd| odd.tuple.active && self.book.is_own(odd.ids)) {
            if odd.is_liquidated {
                return Err(refusal(Some(odd), "it is liquidated"));
            }
            let short = self.of_cluster(odd.ids).into_iter().find(|(_, count)| count.counted < count.listed);
            if let Some((id, count)) = short {
                return Err(refusal(Some(odd), &miscounted(id, count)));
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
        let clusters =
            clusters.into_iter().map(|(owner, ids, what)| format!("{} ({what})", name(owner, ids)));
        let surplus = surplus.iter().map(|(id, Count { counted, listed, .. })| {
            format!("operator {id} ({counted} validators in the contract, not {listed})")
        });
        Ok(clusters.chain(unconfirmed).chain(surplus).collect())
    }

    /// The owners of odd clusters whose number of validators nothing has confirmed.
    pub(super) fn owners_that_may_have_more(&self) -> BTreeSet<Address> {
        let is_counted = |odd: &Odd<'_>| {
            let counts = self.of_cluster(odd.ids);
            let is_charged = odd.tuple.active && odd.tuple.validator_count > 0 && !counts.is_empty();
            is_charged && counts.iter().all(|(_, count)| count.counted == count.listed)
        };
        self.odd.iter().filter(|odd| !odd.is_liquidated && !is_counted(odd)).map(|odd| odd.owner).collect()
    }
}

fn miscounted(id: u64, Count { counted, listed, .. }: &Count) -> String {
    format!("operator {id} has {counted} validators in the contract, not {listed}")
}

/// Names the odd cluster that is the likely cause.
fn refusal(odd: Option<&Odd<'_>>, why: &str) -> Untrue {
    Untrue(odd.map_or_else(
        || why.to_owned(),
        |odd| {
            format!("{} differs from the contract ({}), and {why}", name(odd.owner, odd.ids), odd.objection)
        },
    ))
}
