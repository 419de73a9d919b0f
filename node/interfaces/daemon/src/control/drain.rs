//! Finds the cheapest moment to stop: this slot's duties are done, and no proposal is near.

use std::time::{Duration, Instant};

use api_client::ErrorCode;
use journal::{DutyRole, Outcome};
use types::Slot;
use types::rules::Timetable;

use super::Drained;
use crate::errors::coded;
use crate::node::RunningNode;

/// Slots without a ready beacon node after which unknown proposers are no longer waited for.
const OUTAGE_SLOTS: u64 = 2;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
enum Obstacle {
    #[error("block proposal scheduled for slot {0}")]
    Proposal(Slot),
    #[error("proposer duties for slot {0} are not yet available from the beacon nodes")]
    UnknownProposer(Slot),
    #[error("the current slot's duties are still running")]
    Duties,
}

/// Tells a beacon node outage from a single failed call.
#[derive(Default)]
struct Outage {
    since: Option<Slot>,
}

impl Outage {
    /// Records beacon readiness; true after [`OUTAGE_SLOTS`] without any.
    fn is_lasting(&mut self, is_ready: bool, now: Slot) -> bool {
        self.since = (!is_ready).then(|| self.since.unwrap_or(now));
        self.since.is_some_and(|since| now >= since.saturating_add(OUTAGE_SLOTS))
    }
}

/// Waits until the node can be down for the next `slots` slots.
pub(super) async fn wait(node: &RunningNode, slots: u64, timeout: Duration) -> anyhow::Result<Drained> {
    tracing::info!(slots, "draining: waiting for a gap with no proposal duty");
    let (began, mut outage) = (Instant::now(), Outage::default());
    loop {
        // A node in its duplicate instance check has no duty to lose.
        let signing = node
            .overview
            .load_full()
            .filter(|overview| overview.can_sign() && overview.status().searching.is_none());
        let started = node.known.load_full().filter(|known| known.clock.now().is_some());
        let (Some(overview), Some(known)) = (signing, started) else {
            return Ok(Drained { last_slot: None });
        };
        let now = known.clock.slot();
        let times = known.clock.times();
        let passed = known.clock.time_into(now);
        let duties = if passed < times.stop_from() { Vec::new() } else { overview.duties(now)? };
        let running: Vec<_> =
            duties.iter().filter(|duty| duty.outcome == Outcome::Running).map(|duty| duty.role).collect();
        // Known proposals count in an outage too: a beacon node may be back in time for them.
        let is_cut_off = outage.is_lasting(node.beacon.status().is_ready(), now);
        let proposes = |slot| overview.has_own_proposal(slot).or_else(|| is_cut_off.then_some(false));
        match find_obstacle(times, now, passed, &running, slots, proposes) {
            None => return Ok(Drained { last_slot: Some(now.get()) }),
            Some(why) if began.elapsed() >= timeout => anyhow::bail!(coded(
                ErrorCode::NoTimeToStop,
                format!(
                    "the node keeps running: no safe time to stop within {} s ({why}). Try fewer --slots or a longer --timeout",
                    timeout.as_secs()
                )
            )),
            Some(_) => tokio::time::sleep(times.stop_poll()).await,
        }
    }
}

/// Why not to stop when `passed` into the slot `now`, if so.
fn find_obstacle(
    times: Timetable,
    now: Slot,
    passed: Duration,
    running: &[DutyRole],
    slots: u64,
    proposes: impl Fn(Slot) -> Option<bool>,
) -> Option<Obstacle> {
    if running.contains(&DutyRole::Proposer) {
        return Some(Obstacle::Proposal(now));
    }
    let ahead =
        (1..=slots).map(|distance| now.saturating_add(distance)).find_map(|slot| match proposes(slot) {
            Some(false) => None,
            Some(true) => Some(Obstacle::Proposal(slot)),
            None => Some(Obstacle::UnknownProposer(slot)),
        });
    let done_from = if running.is_empty() { times.stop_from() } else { times.forced_stop_from() };
    ahead.or_else(|| (!(done_from..times.slot()).contains(&passed)).then_some(Obstacle::Duties))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unbroken_outage_lasts() {
        let mut outage = Outage::default();
        let looks = [(false, 1), (false, 2), (true, 2), (false, 3), (false, 4), (false, 5), (true, 5)];
        let lasts = looks.map(|(is_ready, slot)| outage.is_lasting(is_ready, Slot(slot)));
        assert_eq!(lasts, [false, false, false, false, false, true, false]);
    }

    #[test]
    fn a_stop_waits_for_this_slots_duties_and_keeps_clear_of_proposals() {
        let proposes = |slot: Slot| (slot < Slot(32)).then_some(slot == Slot(20));
        let at = |now, percent: u64, running: &[DutyRole]| {
            let passed = Duration::from_millis(percent * 120);
            find_obstacle(Timetable::PUBLIC, Slot(now), passed, running, 4, proposes)
        };
        assert_eq!([at(15, 80, &[]), at(20, 80, &[]), at(27, 80, &[])], [None, None, None]);
        assert_eq!(at(16, 80, &[]), Some(Obstacle::Proposal(Slot(20))));
        assert_eq!(at(20, 99, &[DutyRole::Proposer]), Some(Obstacle::Proposal(Slot(20))));
        assert_eq!(at(28, 80, &[]), Some(Obstacle::UnknownProposer(Slot(32))));
        assert_eq!(at(15, 10, &[]), Some(Obstacle::Duties));
        assert_eq!(at(15, 80, &[DutyRole::Aggregator]), Some(Obstacle::Duties));
        assert_eq!(at(15, 95, &[DutyRole::Aggregator]), None);
    }
}
