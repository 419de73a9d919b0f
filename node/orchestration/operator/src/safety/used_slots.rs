//! Tracks the slots in which this operator may already have sent messages that the running duties do not know
//! about: those of an earlier process, and probes for a duplicate instance.
//!
//! Only a wrong clock takes a node back to such a slot. It then neither performs duties nor probes: it could
//! contradict its earlier messages, and would mistake a replay of them for a duplicate instance. See
//! `decisions/0081-used-slots.md`.

use std::sync::Arc;

use parking_lot::{Mutex, MutexGuard};
use types::{ChainRules, Slot};

use crate::safety::clock_check::{BeaconTimes, REACH_EPOCHS, clock_corrected_slot};

/// The slots in which this operator may already have sent messages, and must not send again. Clones share the
/// state.
///
/// The default value marks no slot as used. A node in a standby group starts with it: such a node must claim
/// each slot from the group before sending, which already prevents sending twice in one slot.
#[derive(Clone, Default)]
pub(crate) struct SentSlots {
    last: Arc<Mutex<Option<Slot>>>,
    /// [`REACH_EPOCHS`] in slots.
    pub reach: u64,
}

impl SentSlots {
    /// Initialises the slots in which this operator must not send, at start-up. This operator may have sent
    /// messages before the restart, so all slots up to the current one, or the one `recorded` on disk if
    /// later, count as used.
    ///
    /// `now` is our clock in Unix milliseconds. If the beacon nodes report a later slot, that is taken as the
    /// current one. Slots more than [`REACH_EPOCHS`] ahead of our clock are ignored as implausible.
    pub(crate) fn at_startup(
        rules: &ChainRules,
        now: u64,
        evidence: &BeaconTimes,
        recorded: Option<Slot>,
    ) -> Self {
        let reach = REACH_EPOCHS.saturating_mul(rules.network.slots_per_epoch());
        let last = rules.slot_at(now).map(|own| {
            let dated = clock_corrected_slot(rules, now, evidence);
            let others = [Some(dated), evidence.credible_head_slot(dated).or(evidence.common_block), recorded];
            let last = others.into_iter().flatten().filter(|slot| *slot <= own.saturating_add(reach)).fold(own, Slot::max);
            if last > own {
                tracing::warn!(
                    clock = %own, until = %last,
                    "duties are paused: this machine's clock is behind the beacon nodes or went back since the last run; check that time synchronisation runs"
                );
            }
            last
        });
        Self { last: Arc::new(Mutex::new(last)), reach }
    }

    /// Returns the latest slot in which this operator may already have sent messages. `now` is the current
    /// slot.
    pub(crate) fn last_sent_slot(&self, now: Slot) -> Option<Slot> {
        *self.lock_last_sent_slot(now)
    }

    /// Returns `true` if this operator may already have sent messages in slot `now` or later.
    pub(crate) fn may_have_sent_in(&self, now: Slot) -> bool {
        self.last_sent_slot(now) >= Some(now)
    }

    /// Records that this operator sends messages in the current slot `now`.
    pub(crate) fn mark_sent(&self, now: Slot) {
        let mut last = self.lock_last_sent_slot(now);
        *last = (*last).max(Some(now));
    }

    /// Locks and returns the last slot in which this operator may have sent messages. A slot more than
    /// [`REACH_EPOCHS`] after `now` must come from a wrong clock, and is erased. If it were kept, it would
    /// needlessly pause our duties when that slot approaches.
    fn lock_last_sent_slot(&self, now: Slot) -> MutexGuard<'_, Option<Slot>> {
        let mut last = self.last.lock();
        last.take_if(|last| *last > now.saturating_add(self.reach));
        last
    }
}

#[cfg(test)]
mod tests {
    use beacon::ClockOffset;

    use super::*;
    use crate::schedule::plan::tests::chain;

    const NOW: Slot = Slot(1_000);

    /// A start in the middle of [`NOW`].
    fn start(head: u64, ahead_seconds: i64, recorded: u64) -> SentSlots {
        let clocks = vec![ClockOffset { ahead_micros: ahead_seconds * 1_000_000, error_micros: 5_000 }];
        let (rules, evidence) =
            (chain(), BeaconTimes { newest_block: Some(Slot(head)), clocks, common_block: None });
        SentSlots::at_startup(&rules, rules.slot_start_millis(NOW) + 6_000, &evidence, Some(Slot(recorded)))
    }

    #[test]
    fn an_ordinary_restart_loses_only_its_own_slot() {
        let used = start(999, 0, 1_000);
        assert!(used.may_have_sent_in(NOW) && !used.may_have_sent_in(NOW.next()));
    }

    #[test]
    fn the_latest_of_block_date_and_record_counts_within_two_epochs() {
        assert_eq!(start(1_003, 0, 0).last_sent_slot(NOW), Some(Slot(1_003)));
        assert_eq!(start(999, -7, 0).last_sent_slot(NOW), Some(Slot(1_001)));
        assert_eq!(start(999, 0, 1_064).last_sent_slot(NOW), Some(Slot(1_064)));
        assert_eq!(start(1_065, -3_600, 1_002).last_sent_slot(NOW), Some(Slot(1_002)));
    }

    #[test]
    fn a_start_with_a_clock_far_ahead_silences_no_later_slot() {
        let used = start(700, 3_600, 700);
        assert!((700..1_100).all(|slot| !used.may_have_sent_in(Slot(slot))));
    }

    #[test]
    fn one_fast_clock_among_three_beacon_nodes_costs_no_slot() {
        let (rules, fast) = (chain(), ClockOffset { ahead_micros: -600_000_000, error_micros: 5_000 });
        let last = |nodes| {
            let evidence = BeaconTimes { newest_block: None, clocks: vec![fast], common_block: None };
            let evidence = evidence.drop_offsets_if_too_few(nodes);
            SentSlots::at_startup(&rules, rules.slot_start_millis(NOW), &evidence, None).last_sent_slot(NOW)
        };
        assert_eq!((last(3), last(1)), (Some(NOW), Some(Slot(1_050))));
    }

    #[test]
    fn a_block_of_the_future_at_one_of_two_beacon_nodes_costs_no_slot() {
        let (rules, newest_block) = (chain(), Some(Slot(1_040)));
        let evidence = BeaconTimes { newest_block, common_block: Some(NOW), clocks: Vec::new() };
        assert_eq!(
            SentSlots::at_startup(&rules, rules.slot_start_millis(NOW), &evidence, None).last_sent_slot(NOW),
            Some(NOW)
        );
    }

    #[test]
    fn nothing_is_used_before_genesis() {
        let evidence = BeaconTimes { newest_block: Some(Slot(0)), ..BeaconTimes::default() };
        assert!(!SentSlots::at_startup(&chain(), 0, &evidence, None).may_have_sent_in(Slot(0)));
    }
}
