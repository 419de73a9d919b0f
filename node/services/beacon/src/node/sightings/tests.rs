use super::*;
use std::time::Duration;

/// A chain with slots of 12 s, and a node whose own clock is right. Times are true seconds since genesis.
struct World {
    genesis: Instant,
    sightings: Sightings,
}

impl World {
    /// Events told of these blocks, each so many seconds into its slot.
    fn with_events(slots: &[u64], delay: u64) -> Self {
        let mut world = Self { genesis: Instant::now(), sightings: Sightings::default() };
        for slot in slots {
            let at = world.at(slot * 12 + delay);
            world.sightings.note_event(Slot(*slot), at);
        }
        world
    }

    /// No events: a report 11 s into each slot from 100 on. Some nodes say that their distance is 0 whenever
    /// they are synced.
    fn with_reports(last: u64, head: impl Fn(u64) -> u64, tells_distance: bool) -> Self {
        let mut world = Self::with_events(&[], 0);
        for slot in 100..=last {
            world.report(slot, head(slot), if tells_distance { slot - head(slot) } else { 0 });
        }
        world
    }

    fn report(&mut self, slot: u64, head: u64, distance: u64) {
        let sync = SyncState {
            head_slot: Slot(head),
            distance,
            syncing: false,
            optimistic: false,
            execution_offline: false,
        };
        let at = self.at(slot * 12 + 11);
        self.sightings.note_report(sync, at, at);
    }

    fn at(&self, seconds: u64) -> Instant {
        self.genesis + Duration::from_secs(seconds)
    }

    /// Whether the date is called wrong at the end of `slot`, when our clock and the date are so many seconds
    /// ahead of the truth.
    fn blames_date(&self, slot: u64, ours: i64, date: i64) -> bool {
        let now = (slot + 1) * 12;
        let wall = (i128::from(now) + i128::from(ours)) * 1_000_000;
        let times = Times { steady: self.at(now), wall, genesis: 0, slot: 12_000_000 };
        let offset = ClockOffset { ahead_micros: (ours - date) * 1_000_000, error_micros: 10_000 };
        self.sightings.contradict(offset, times)
    }
}

#[test]
fn one_block_shows_a_date_that_is_behind_for_as_long_as_slots_stay_empty() {
    let world = World::with_events(&[100], 2);
    for slot in [100, 105, 160] {
        assert!(world.blames_date(slot, 0, -20) && world.blames_date(slot, 0, -5), "{slot}");
        assert!(!world.blames_date(slot, 0, 0), "the dates fit again");
    }
}

#[test]
fn three_blocks_on_time_show_a_date_that_is_ahead_and_a_late_one_does_not_undo_that() {
    assert!(!World::with_events(&[100, 105], 2).blames_date(110, 0, 20));
    let mut world = World::with_events(&[100, 105, 130], 2);
    assert!(world.blames_date(155, 0, 20));
    assert!(!world.blames_date(155, 0, 11), "blocks may be that late");
    let late = world.at(157 * 12);
    world.sightings.note_event(Slot(156), late);
    assert!(world.blames_date(160, 0, 20));
}

#[test]
fn sync_reports_do_for_a_node_without_events() {
    for tells_distance in [true, false] {
        let world = World::with_reports(120, |slot| slot - slot % 5, tells_distance);
        assert!(world.blames_date(120, 0, -20) && world.blames_date(120, 0, 20), "{tells_distance}");
    }
    assert!(World::with_reports(100, |_| 70, true).blames_date(100, 0, -20), "a start in a long gap");
}

/// The sightings do not depend on our wall clock, so this holds for a clock that was always wrong and for one
/// that was just set.
#[test]
fn a_real_offset_of_our_clock_is_never_blamed_on_a_right_date() {
    let mut worlds = Vec::new();
    for step in [1, 5, 25] {
        let slots: Vec<u64> = (100..=200).step_by(step).collect();
        worlds.extend([0, 2, 11].map(|delay| World::with_events(&slots, delay)));
        let step = u64::try_from(step).unwrap();
        worlds.extend([true, false].map(|tells| World::with_reports(200, |slot| slot - slot % step, tells)));
    }
    // A node that has every block two slots late, which is just what a clock that is behind would call on
    // time.
    worlds.push(World::with_reports(200, |slot| slot - 2, true));
    for (number, world) in worlds.iter().enumerate() {
        for ours in (-70..=70).chain([-3_600, 3_600]) {
            assert!(!world.blames_date(200, ours, 0) && !world.blames_date(230, ours, 0), "{number}: {ours}");
        }
    }
}

#[test]
fn a_wrong_date_does_not_hide_that_our_clock_is_wrong_too() {
    let world = World::with_events(&[100, 105, 110, 130], 2);
    for (ours, date) in [(3_600, -20), (15, -20), (-3_600, -20), (-5, -20), (-3_600, 20), (30, 60)] {
        assert!(!world.blames_date(140, ours, date), "{ours} {date}");
    }
}

#[test]
fn a_present_that_the_node_takes_back_does_not_vouch_for_its_dates() {
    let mut world = World::with_reports(110, |slot| slot, true);
    world.report(111, 111, 300);
    assert!(!world.blames_date(111, 0, 3_600), "it may be our clock that is behind");
    world.report(112, 112, 0);
    assert!(world.blames_date(112, 0, 3_600));
}

#[test]
fn a_node_that_starts_again_on_a_shorter_chain_takes_nothing_back() {
    let mut world = World::with_reports(200, |slot| slot - 2, true);
    world.report(201, 150, 0);
    assert!(!world.blames_date(201, -30, 0));
}

#[test]
fn sightings_are_bounded_and_odd_slots_harm_nobody() {
    let mut world = World::with_reports(1_000, |slot| slot, true);
    assert_eq!((world.sightings.heads.len(), world.sightings.reports.len()), (KEPT, KEPT));
    let at = world.genesis;
    world.sightings.note_event(Slot(u64::MAX), at);
    assert!(!world.blames_date(1_000, 0, -20));
}
