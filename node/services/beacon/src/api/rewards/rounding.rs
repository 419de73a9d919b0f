//! Corrects Lodestar's rewards: it rounds to the nearest gwei where the chain rounds down, so they are often
//! a gwei too high.
//!
//! Each part of a reward is one rate times the effective balance. The table of ideal rewards has that product
//! for 2,048 balances, which shows how it was rounded, and bounds the rate closely enough to tell which
//! entries were rounded up.

use super::{AttestationRewards, VoteRewards};
use std::cmp::Ordering;
use std::collections::BTreeSet;

type Part = fn(&mut VoteRewards) -> &mut i64;

/// A ratio: half-gwei per effective balance.
#[derive(Clone, Copy)]
struct Rate(i64, u64);

impl Rate {
    fn of(gwei: i64, halves_more: i64, balance: u64) -> Self {
        Self(gwei.saturating_mul(2).saturating_add(halves_more), balance)
    }

    fn compare(&self, other: &Self) -> Ordering {
        (i128::from(self.0) * i128::from(other.1)).cmp(&(i128::from(other.0) * i128::from(self.1)))
    }
}

/// Subtracts a gwei from every reward that was rounded up. Rewards rounded like the chain's are unchanged.
pub(super) fn round_down(rewards: &mut AttestationRewards) {
    let parts: [Part; 3] = [|one| &mut one.source, |one| &mut one.target, |one| &mut one.head];
    for part in parts {
        let table = rewards.ideal.iter_mut().map(|(balance, one)| (*balance, *part(one)));
        let raised = rounded_up(&table.filter(|(balance, _)| *balance > 0).collect::<Vec<_>>());
        for gwei in rewards.ideal.values_mut().chain(rewards.earned.values_mut()).map(part) {
            *gwei -= i64::from(raised.contains(gwei));
        }
    }
}

/// Finds the rounded-up rewards in a table by effective balance.
fn rounded_up(table: &[(u64, i64)]) -> BTreeSet<i64> {
    let rates = |halves| table.iter().map(move |(balance, gwei)| Rate::of(*gwei, halves, *balance));
    // Upper bound on the rate, if some rate puts every entry within `down` and `up` half-gwei of its value.
    let ceiling = |down: i64, up: i64| {
        let (least, most) = (rates(-down).max_by(Rate::compare)?, rates(up).min_by(Rate::compare)?);
        least.compare(&most).is_lt().then_some(most)
    };
    let (None, Some(ceiling)) = (ceiling(0, 2), ceiling(1, 1)) else { return BTreeSet::new() };
    let is_above = |(balance, gwei): &&(u64, i64)| Rate::of(*gwei, 0, *balance).compare(&ceiling).is_ge();
    table.iter().filter(is_above).map(|(_, gwei)| *gwei).filter(|gwei| *gwei > 0).collect()
}
