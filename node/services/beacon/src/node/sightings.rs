//! Records when a beacon node reached each slot, to detect a wrong `Date` header, such as a proxy may send
//! (`decisions/0031-clock-offset.md`).
//!
//! Times are kept on the monotonic clock and converted to wall clock time when evaluated. So they stay valid
//! through empty slots, and reveal a step of our own clock at once.

use crate::http::clock_offset::ClockOffset;
use crate::node::health::SyncState;
use std::collections::VecDeque;
use std::time::Instant;
use types::Slot;
use types::rules::BeaconSpec;

/// Number of heads, and of sync reports, kept.
const KEPT: usize = 32;
/// Consecutive heads that must be on time by our clock but late by `Date` headers.
const IN_A_ROW: usize = 3;
/// How early a beacon node accepts a block (`MAXIMUM_GOSSIP_CLOCK_DISPARITY`, consensus-specs).
const DISPARITY_MICROS: i128 = 500_000;
/// A `Date` is wrong if it lags the proven time by this much.
const MARGIN_MICROS: i128 = 500_000;
/// The monotonic clock gains at most one part in this many.
const DRIFT: i128 = 2_000;

/// Evidence that a node reached a slot.
#[derive(Debug, Clone, Copy)]
struct Sighting {
    slot: Slot,
    at: Instant,
    /// The last time the node is known not to have reported it.
    absent_at: Option<Instant>,
}

/// The newest sightings of one node.
#[derive(Debug, Clone, Default)]
pub(crate) struct Sightings {
    heads: VecDeque<Sighting>,
    /// Head slot plus sync distance of each report: the node's current slot, or an earlier one.
    reports: VecDeque<Sighting>,
}

/// One instant on both our clocks, with genesis time and slot length (microseconds).
#[derive(Debug, Clone, Copy)]
pub(crate) struct Times {
    steady: Instant,
    wall: i128,
    genesis: i128,
    slot: i128,
}

impl Times {
    pub fn new(spec: &BeaconSpec, steady: Instant, unix_micros: u64) -> Self {
        let micros = |seconds: u64| i128::from(seconds).saturating_mul(1_000_000);
        let (genesis, slot) = (micros(spec.genesis.genesis_time), micros(spec.seconds_per_slot));
        Self { steady, wall: unix_micros.into(), genesis, slot }
    }

    fn age(self, at: Instant) -> i128 {
        i128::try_from(self.steady.saturating_duration_since(at).as_micros()).unwrap_or(i128::MAX)
    }

    /// Microseconds from the start of `slot` to `at`, by our wall clock as it is set now.
    fn since_start(self, slot: Slot, at: Instant) -> i128 {
        let start = self.genesis.saturating_add(self.slot.saturating_mul(slot.0.into()));
        self.wall.saturating_sub(self.age(at)).saturating_sub(start)
    }

    /// Whether the head may have arrived within its slot by our clock. A sync report can show it up to a slot
    /// later.
    fn is_on_time(self, seen: &Sighting) -> bool {
        self.since_start(seen.slot, seen.at) < self.slot.saturating_mul(2)
            && seen.absent_at.is_none_or(|at| self.since_start(seen.slot, at) < self.slot)
    }

    /// Upper bound on how far our clock leads the node's.
    fn most_ahead(self, seen: &Sighting) -> i128 {
        let doubt = DISPARITY_MICROS.saturating_add(self.age(seen.at) / DRIFT);
        self.since_start(seen.slot, seen.at).saturating_add(doubt)
    }
}

impl Sightings {
    /// Records a head event.
    pub fn note_event(&mut self, slot: Slot, at: Instant) {
        self.note_head(Sighting { slot, at, absent_at: Some(at) });
    }

    /// Records sync state.
    pub fn note_report(&mut self, sync: SyncState, asked: Instant, at: Instant) {
        let absent_at = self.reports.back().and_then(|report| report.absent_at);
        self.note_head(Sighting { slot: sync.head_slot, at, absent_at });
        let slot = sync.head_slot.saturating_add(sync.distance);
        // The node's clock was set back, so its earlier reports would make our correct clock look wrong.
        let has_later = |all: &VecDeque<Sighting>| all.iter().any(|seen| seen.slot > slot);
        if has_later(&self.reports) && !has_later(&self.heads) {
            self.reports.clear();
        }
        keep(&mut self.reports, Sighting { slot, at, absent_at: Some(asked) });
    }

    fn note_head(&mut self, head: Sighting) {
        if self.heads.iter().all(|known| known.slot != head.slot) {
            keep(&mut self.heads, head);
        }
    }

    /// Whether the sightings prove the `Date` headers behind `offset` wrong, and also support our own clock.
    pub fn contradict(&self, offset: ClockOffset, times: Times) -> bool {
        let all = || self.heads.iter().chain(&self.reports);
        let is_early = |seen: &Sighting| times.since_start(seen.slot, seen.at) < -DISPARITY_MICROS;
        if all().any(is_early) || !all().any(|seen| times.is_on_time(seen)) {
            return false;
        }
        let (ahead, error) = (i128::from(offset.ahead_micros), i128::from(offset.error_micros));
        let least_ahead = ahead.saturating_sub(error).saturating_sub(MARGIN_MICROS);
        if all().any(|seen| least_ahead > times.most_ahead(seen)) {
            return true;
        }
        let least_behind = ahead.saturating_neg().saturating_sub(error);
        let is_late_by_date = |seen: &Sighting| {
            let since = |at| times.since_start(seen.slot, at).saturating_add(least_behind);
            seen.absent_at.is_some_and(|at| since(at) >= times.slot)
        };
        let against: Vec<bool> =
            self.heads.iter().map(|seen| times.is_on_time(seen) && is_late_by_date(seen)).collect();
        least_behind > times.slot && against.windows(IN_A_ROW).any(|row| !row.contains(&false))
    }
}

fn keep(sightings: &mut VecDeque<Sighting>, one: Sighting) {
    if sightings.len() >= KEPT {
        sightings.pop_front();
    }
    sightings.push_back(one);
}

#[cfg(test)]
mod tests;
