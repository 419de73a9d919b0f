//! Where exactly a clock counts as wrong, and what is told of it.

use std::time::Duration;

use beacon::ClockOffset;
use health::Reason;
use types::Slot;

use super::log::Log;
use crate::safety::clock_check::{BeaconTimes, MaxSignableSlots, current_slot, max_plausible_slot};
use crate::safety::clock_offset::ClockState;
use crate::safety::used_slots::SentSlots;
use crate::schedule::plan::tests::chain;

/// The first of an epoch.
const NOW: Slot = Slot(1_024);

fn now() -> u64 {
    chain().slot_start_millis(NOW)
}

fn offset(ahead_millis: i64, error_millis: u64) -> [ClockOffset; 1] {
    [ClockOffset { ahead_micros: ahead_millis * 1_000, error_micros: error_millis * 1_000 }]
}

fn head(slot: u64) -> BeaconTimes {
    BeaconTimes { newest_block: Some(Slot(slot)), ..BeaconTimes::default() }
}

#[test]
fn an_offset_exactly_at_a_bound_is_within_it() {
    let state = |ahead, error| ClockState::default().with_measurements(&offset(ahead, error));
    assert_eq!([105, 106].map(|ahead| state(ahead, 5).is_off), [false, true]);
    assert_eq!(
        [50, 51].map(|ahead| state(200, 5).with_measurements(&offset(ahead, 5)).is_off),
        [false, true]
    );
    assert_eq!([20, 21].map(|ahead| state(ahead, 20).send_delay_ms()), [0, 21]);
    assert_eq!(
        [305, 306].map(|ahead| state(ahead, 5).offset_exceeds(Duration::from_millis(300))),
        [false, true]
    );
    assert_eq!([500, 501].map(|ahead| state(ahead, 5).exceeds_gossip_disparity()), [false, true]);
}

#[test]
fn an_offset_that_is_no_longer_known_has_no_error() {
    assert_eq!(
        ClockState::default().with_measurements(&offset(10, 5)).with_measurements(&[]),
        ClockState::default()
    );
}

#[test]
fn a_clock_that_is_behind_may_sign_for_its_own_slot() {
    let evidence = BeaconTimes { clocks: offset(-30_000, 5).to_vec(), ..head(900) };
    assert_eq!(
        MaxSignableSlots::at_time(&chain(), now(), &evidence),
        MaxSignableSlots { attestations: NOW, blocks: NOW }
    );
}

#[test]
fn records_count_up_to_two_epochs_after_the_latest_time_that_anybody_tells() {
    assert_eq!(
        [900, 1_030].map(|slot| max_plausible_slot(&chain(), now(), &head(slot))),
        [Slot(1_088), Slot(1_094)]
    );
}

#[test]
fn a_clock_is_reported_as_behind_the_chain_from_two_slots_on() {
    let told = [1_024, 1_025, 1_026].map(|slot| {
        let log = Log::start();
        assert_eq!(current_slot(&chain(), now(), None, &head(slot), 0), Ok(Slot(slot)));
        log.count("several slots behind")
    });
    assert_eq!(told, [0, 0, 1]);
}

#[test]
fn a_start_reports_a_pause_only_if_it_is_longer_than_the_own_slot() {
    let told = [NOW, NOW.next()].map(|recorded| {
        let log = Log::start();
        SentSlots::at_startup(&chain(), now(), &head(1_023), Some(recorded));
        log.count("duties are paused")
    });
    assert_eq!(told, [0, 1]);
}

#[test]
fn a_slot_in_which_a_search_has_spoken_is_used() {
    let used = SentSlots::at_startup(&chain(), now(), &head(1_023), None);
    used.mark_sent(Slot(1_030));
    assert!(used.may_have_sent_in(Slot(1_030)) && !used.may_have_sent_in(Slot(1_031)));
}

#[test]
fn readiness_tells_a_drifting_clock_from_one_that_gossip_does_not_tolerate() {
    let problem =
        |ahead| ClockState::default().with_measurements(&offset(ahead, 5)).readiness_problem(12_000);
    let told = |ahead_millis| health::ClockOffset { ahead_millis, error_millis: 5 };
    assert_eq!(problem(105), None);
    assert_eq!(problem(500), Some(Reason::ClockDrifting { offset: told(500) }));
    assert_eq!(problem(501), Some(Reason::ClockOff { offset: told(501), slot_millis: 12_000 }));
}
