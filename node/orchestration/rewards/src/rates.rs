//! Limits on attestation rewards, and an epoch's reward rates per ETH.
//!
//! Source, target and head each pay a rate times the effective balance, or nothing; a missed source or target
//! costs another rate. So a few validators show what all others can have earned. Source: consensus-specs,
//! Altair, `get_flag_index_deltas` and `get_inactivity_penalty_deltas`.

use std::collections::BTreeMap;

use beacon::VoteRewards;

/// In gwei.
pub(crate) const ETHER: i64 = 1_000_000_000;
/// Maximum error, in gwei, of a beacon node that rounds each part.
pub(crate) const ROUNDING: i64 = 3;
/// In ether.
const MAX_EFFECTIVE: i64 = 2_048;

/// Converts an effective balance to whole ETH; `None` if withdrawn or impossible.
pub(crate) fn ether_of(gwei: i64) -> Option<i64> {
    Some(gwei / ETHER).filter(|ether| (1..=MAX_EFFECTIVE).contains(ether))
}

/// Rate of `gwei` per `ether`.
#[derive(Debug, Clone, Copy)]
struct Rate {
    gwei: i64,
    ether: i64,
}

/// An amount and its maximum rounding error, in gwei.
#[derive(Debug, Clone, Copy, Default)]
struct Approx(i64, i64);

impl Rate {
    const fn of(self, ether: i64) -> Approx {
        Approx(self.gwei * ether / self.ether, ether / self.ether + 1)
    }
}

impl Approx {
    const fn and(self, other: Self) -> Self {
        Self(self.0 + other.0, self.1 + other.1)
    }

    const fn is(self, gwei: i64) -> bool {
        (gwei - self.0).abs() <= self.1
    }
}

/// An epoch's known reward rates.
#[derive(Debug)]
pub(crate) struct Rates {
    /// In an inactivity leak, a perfect attestation earns 0.
    is_leak: bool,
    /// Upper limit of base reward per ETH, in gwei.
    most: i64,
    /// For source, target and head, each from the largest balance that showed it.
    earned: [Option<Rate>; 3],
    /// For a missed source and target.
    lost: [Option<Rate>; 2],
    /// Validated ideal rewards, by ETH.
    table: BTreeMap<i64, VoteRewards>,
    /// Rates from total balance changes, if the parts are unknown.
    seen: Vec<Rate>,
}

impl Rates {
    /// Assumes at least this many active `validators`.
    pub(crate) fn new(is_leak: bool, validators: usize) -> Self {
        // The base reward falls with the square root of total stake; ejection is at 16 ETH.
        let stake = i64::try_from(validators.max(1)).unwrap_or(1).saturating_mul(16 * ETHER);
        let most = 64 * ETHER / stake.isqrt();
        Self { is_leak, most, earned: [None; 3], lost: [None; 2], table: BTreeMap::new(), seen: Vec::new() }
    }

    /// Whether an attestation can earn `row`. The response gives no bound for the inactivity penalty.
    pub(crate) fn allows(&self, row: &VoteRewards, ether: Option<i64>) -> bool {
        let VoteRewards { source, target, head, inactivity } = *row;
        let base = self.most * ether.unwrap_or(MAX_EFFECTIVE);
        let can_be = |gwei: i64, weight: i64| {
            gwei.abs() <= base * weight / 64 && if self.is_leak { gwei <= 0 } else { gwei != 0 }
        };
        let are_in_proportion = (26 * source - 14 * target).abs() <= 40 - source / 4;
        can_be(source, 14)
            && can_be(target, 26)
            && (head == 0 || (head > 0 && can_be(head, 14) && source > 0 && target > 0))
            && (inactivity == 0 || (inactivity < 0 && target < 0))
            && (source >= 0 || target >= 0 || are_in_proportion)
    }

    /// The same check for the total.
    pub(crate) fn allows_total(&self, gwei: i64, ether: Option<i64>) -> bool {
        let ether = ether.unwrap_or(MAX_EFFECTIVE);
        // Lower limit: an inactivity score of 65,536, or 72 days of leak.
        (-ether * ETHER / 1_000..=self.most * ether * 54 / 64).contains(&gwei)
            && if self.is_leak { gwei <= 0 } else { gwei != 0 }
    }

    /// Whether the row's rewards match the ideal table, if there is one.
    pub(crate) fn fits_table(&self, row: &VoteRewards, ether: i64) -> bool {
        self.table.last_key_value().is_none_or(|(top, ideal)| {
            let mut pairs = parts(row).into_iter().zip(parts(ideal));
            pairs.all(|(got, gwei)| got <= 0 || Rate { gwei, ether: *top }.of(ether).is(got))
        })
    }

    /// Learns a row's rates; see [`Self::allows`].
    pub(crate) fn learn(&mut self, row: &VoteRewards, ether: i64) {
        let keep = |rate: &mut Option<Rate>, gwei: i64| {
            if rate.is_none_or(|rate| rate.ether < ether) {
                *rate = Some(Rate { gwei, ether });
            }
        };
        for (rate, gwei) in self.earned.iter_mut().zip(parts(row)).filter(|(_, gwei)| *gwei > 0) {
            keep(rate, gwei);
        }
        for (rate, gwei) in self.lost.iter_mut().zip(parts(row)).filter(|(_, gwei)| *gwei < 0) {
            keep(rate, gwei);
        }
    }

    /// Adopts reported ideal rewards, unless they contradict each other or the known rates.
    pub(crate) fn learn_table(&mut self, ideal: &BTreeMap<u64, VoteRewards>) {
        let by_ether =
            |(gwei, row): (&u64, &VoteRewards)| Some((ether_of(i64::try_from(*gwei).ok()?)?, *row));
        let table: BTreeMap<_, _> = ideal.iter().filter_map(by_ether).collect();
        let Some((&ether, &top)) = table.last_key_value() else { return };
        let is_ideal = top.source > 0 && top.target > 0 && self.allows(&top, Some(ether));
        let is_linear = table.iter().all(|(of, row)| {
            parts(row).into_iter().zip(parts(&top)).all(|(got, gwei)| Rate { gwei, ether }.of(*of).is(got))
        });
        let has_rates = self
            .earned
            .iter()
            .zip(parts(&top))
            .all(|(rate, gwei)| rate.is_none_or(|rate| rate.of(ether).is(gwei)));
        // A reward is the penalty times the share of the stake that got it.
        let is_below_penalties = self
            .lost
            .iter()
            .zip(parts(&top))
            .all(|(rate, gwei)| rate.is_none_or(|rate| gwei <= rate.of(ether).1 - rate.of(ether).0));
        if is_ideal && is_linear && has_rates && is_below_penalties && table.len() > self.table.len() {
            self.learn(&top, ether);
            self.earned[2].get_or_insert(Rate { gwei: top.head, ether });
            self.table = table;
        }
    }

    /// Learns from a validator's total.
    pub(crate) fn learn_total(&mut self, gwei: i64, ether: i64) {
        // An attestation has five possible outcomes.
        if self.allows_total(gwei, Some(ether)) && !self.has_seen(gwei, ether) && self.seen.len() < 32 {
            self.seen.push(Rate { gwei, ether });
        }
    }

    fn has_seen(&self, gwei: i64, ether: i64) -> bool {
        self.seen.iter().any(|rate| Approx(rate.of(ether).0, ROUNDING * rate.of(ether).1).is(gwei))
    }

    /// Returns an effective balance, in ETH, that fits `balance` and explains this attestation reward, if
    /// any.
    pub(crate) fn explaining_balance(&self, gwei: i64, balance: i64) -> Option<i64> {
        let whole = balance / ETHER;
        // Effective balance lags, and has one of two caps.
        let candidates = [whole, whole + 1, whole - 1, whole.min(32), whole.min(MAX_EFFECTIVE)];
        let mut candidates = candidates.into_iter().filter(|ether| (1..=MAX_EFFECTIVE).contains(ether));
        candidates.find(|ether| self.matches_rates(gwei, *ether) || self.has_seen(gwei, *ether))
    }

    fn matches_rates(&self, gwei: i64, ether: i64) -> bool {
        let earned =
            |rate: Option<Rate>| if self.is_leak { Some(Approx::default()) } else { Some(rate?.of(ether)) };
        let [source, target, head] = self.earned.map(earned);
        let [no_source, no_target] = self.lost.map(|rate| Some(rate?.of(ether)));
        let both = |one: Option<Approx>, other: Option<Approx>| Some(one?.and(other?));
        let ways = [
            both(both(source, target), head),
            both(source, target),
            both(source, no_target),
            both(no_source, target),
            both(no_source, no_target),
        ];
        ways.into_iter().flatten().any(|way| way.is(gwei))
    }

    /// Estimates what a perfect attestation would have earned instead of `earned`.
    pub(crate) fn ideal(&self, earned: i64, row: Option<&VoteRewards>, ether: Option<i64>) -> Option<i64> {
        if self.is_leak || row.is_some_and(|row| row.head > 0) {
            return Some(earned.max(0));
        }
        let best = self.ideal_by_parts(row, ether?).or(self.ideal_by_totals(ether?))?;
        // A rounding difference is no loss.
        Some(if earned >= best.0 - best.1 { earned } else { best.0 })
    }

    fn ideal_by_parts(&self, row: Option<&VoteRewards>, ether: i64) -> Option<Approx> {
        let part = |place: usize| {
            let own = row.map(|row| parts(row)[place]).filter(|gwei| *gwei > 0);
            let exact = own.or(self.table.get(&ether).map(|row| parts(row)[place]));
            // With all the stake taking part, the reward is as large as the penalty.
            let at_most = self.lost.get(place).copied().flatten().map(|it| Rate { gwei: -it.gwei, ..it });
            exact.map(|gwei| Approx(gwei, 1)).or(self.earned[place].or(at_most).map(|rate| rate.of(ether)))
        };
        let source = part(0)?;
        // Head and source have equal weights.
        Some(source.and(part(1)?).and(part(2).unwrap_or(source)))
    }

    fn ideal_by_totals(&self, ether: i64) -> Option<Approx> {
        let scaled = self.seen.iter().map(|rate| rate.of(ether));
        let best = scaled.max_by_key(|it| it.0)?;
        let gwei = if best.0 > 0 { best.0 } else { -best.0 * 54 / 40 };
        Some(Approx(gwei, ROUNDING * best.1))
    }
}

const fn parts(row: &VoteRewards) -> [i64; 3] {
    [row.source, row.target, row.head]
}
