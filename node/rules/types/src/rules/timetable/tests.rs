//! Holds that the waits fit their deadlines. The sums are computed from the entries.

use std::time::Duration;

use super::{RoundTimeouts, Timetable};
use crate::beacon::BeaconFork::{self, Fulu, Gloas};

const PUBLIC: Timetable = Timetable::PUBLIC;

/// Both sides of Gloas, with the slots of public and local networks.
fn chains() -> impl Iterator<Item = (Timetable, BeaconFork)> {
    let all = [12, 6, 4, 3, 2, 1].map(|seconds| Timetable::new(Duration::from_secs(seconds)));
    all.into_iter().flat_map(|times| [(times, Fulu), (times, Gloas)])
}

/// Proposal, prepare, commit and partial signature.
fn consensus(times: Timetable) -> Duration {
    times.min_hop() * 4
}

/// When the attesters have a block that took the whole wait for a better one.
fn best_block_arrives(times: Timetable, fork: BeaconFork) -> Duration {
    times.best_block_until(fork) + consensus(times) + times.block_propagation()
}

/// When the local block is signed that takes the place of a silent builder's.
fn last_block_is_signed(times: Timetable, fork: BeaconFork) -> Duration {
    times.local_block_at(fork) + times.local_build() + consensus(times)
}

/// From the arrival of a block until the attestations for it are submitted, if every wait is used up.
fn attestation(times: Timetable) -> Duration {
    let data = times.data_choice().max(times.data_hedge()).max(times.own_data_wait());
    data + consensus(times) + times.signing_batch() + times.recombining_batch() + times.submitting_batch()
}

#[test]
fn the_waits_of_a_block_end_before_attestations_are_due() {
    for (times, fork) in chains() {
        let built = times.max_block_delay(fork) + times.local_build();
        assert!(times.safe_block_delay(fork) <= times.max_block_delay(fork), "{times:?} {fork:?}");
        assert!(built <= times.best_block_until(fork), "{times:?} {fork:?}");
        assert!(times.best_block_until(fork) <= times.local_block_at(fork), "{times:?} {fork:?}");
        assert!(best_block_arrives(times, fork) <= times.votes_due(fork), "{times:?} {fork:?}");
        assert!(last_block_is_signed(times, fork) <= times.votes_due(fork), "{times:?} {fork:?}");
    }
}

#[test]
fn after_a_dead_leader_the_second_round_is_in_time() {
    let rounds = RoundTimeouts::PUBLIC;
    for fork in [Fulu, Gloas] {
        let has_block = PUBLIC.safe_block_delay(fork) + PUBLIC.local_build();
        let round_change = has_block + rounds.peer_block_round() + PUBLIC.min_hop();
        let arrives = round_change + consensus(PUBLIC) + PUBLIC.block_propagation();
        assert!(arrives <= PUBLIC.votes_due(fork), "{fork:?}: {arrives:?}");
    }
}

#[test]
fn a_leader_proposes_before_its_peers_leave_the_round() {
    let rounds = RoundTimeouts::PUBLIC;
    assert!(rounds.block_choice() + PUBLIC.min_hop() < rounds.peer_block_round());
    assert!(PUBLIC.block_failure_wait() < rounds.peer_block_round());
}

#[test]
fn the_waits_of_an_attestation_end_before_it_is_due() {
    for (times, fork) in chains() {
        let block = times.local_build() + consensus(times) + times.block_propagation();
        assert!(block + attestation(times) <= times.votes_due(fork), "{times:?} {fork:?}");
        assert!(times.first_duties_until() < times.votes_due(fork), "{times:?} {fork:?}");
    }
}

#[test]
fn an_attestation_without_a_block_is_in_time_for_the_aggregates() {
    let round = Duration::from_millis(RoundTimeouts::PUBLIC.quick_ms);
    let decided = PUBLIC.low_priority_wait() + PUBLIC.data_choice() + consensus(PUBLIC);
    assert!(decided <= round && PUBLIC.outbox_wait() < round);
    for (times, fork) in chains() {
        let submitted = times.votes_due(fork) + times.low_priority_wait() + attestation(times);
        assert!(submitted <= times.aggregates_due(fork), "{times:?} {fork:?}");
        assert!(times.batches_until(fork) < times.aggregates_due(fork), "{times:?} {fork:?}");
    }
}

#[test]
fn the_waits_of_a_payload_end_before_it_is_due() {
    for (times, _) in chains() {
        // The last block's first request hangs, and the longest pause follows the second.
        let sent = last_block_is_signed(times, Gloas) + times.publish_stall() + times.max_publish_pause();
        assert!(sent <= times.payload_last_call_at(), "{times:?}");
        assert!(times.payload_last_call_at() + times.block_propagation() <= times.payload_due(), "{times:?}");
    }
}

#[test]
fn background_work_begins_after_the_last_deadline() {
    for (times, fork) in chains() {
        let last = times.aggregates_due(fork).max(times.payload_votes_due());
        assert!(last < times.rewards_from() && last < times.idle_from(), "{times:?} {fork:?}");
    }
}

#[test]
fn the_deadlines_are_the_specifications() {
    let due = |key| PUBLIC.due_of_key(key).map(|due| due.as_millis());
    assert_eq!(["ATTESTATION_DUE_BPS", "ATTESTATION_DUE_BPS_GLOAS"].map(due), [Some(4_000), Some(3_000)]);
    assert_eq!(["AGGREGATE_DUE_BPS", "AGGREGATE_DUE_BPS_GLOAS"].map(due), [Some(8_000), Some(6_000)]);
    assert_eq!(["PAYLOAD_DUE_BPS", "PAYLOAD_ATTESTATION_DUE_BPS"].map(due), [Some(6_000), Some(9_000)]);
    assert_eq!(due("PROPOSER_REORG_CUTOFF_BPS"), None);
}

#[test]
fn entries_scale_with_the_slot_within_their_limits() {
    let short = Timetable::new(Duration::from_secs(1));
    let long = Timetable::new(Duration::from_secs(60));
    assert_eq!([Fulu, Gloas].map(|fork| short.votes_due(fork).as_millis()), [333, 250]);
    assert_eq!(short.reminders_at().map(|at| at.as_millis()), [500, 916]);
    let millis =
        |entry: fn(Timetable) -> Duration| [short, PUBLIC, long].map(|times| entry(times).as_millis());
    assert_eq!(millis(Timetable::request_timeout), [500, 5_000, 25_000]);
    assert_eq!(millis(Timetable::events_pause), [83, 1_000, 1_000]);
    assert_eq!(millis(Timetable::failed_probe_pause), [333, 4_000, 5_000]);
    assert_eq!(millis(Timetable::connect_timeout), [500, 2_000, 2_000]);
    assert_eq!(short.retry_pause(), long.retry_pause());
}

#[test]
fn the_overview_has_the_figures_of_the_entries() {
    let cell = |time: Duration| format!("{} s |", time.as_secs_f32());
    let both = |entry: fn(Timetable, BeaconFork) -> Duration| {
        format!("{} {}", cell(entry(PUBLIC, Fulu)), cell(entry(PUBLIC, Gloas)))
    };
    for row in [
        format!("requested, at the latest | {}", both(Timetable::max_block_delay)),
        format!("a better block ends | {}", both(Timetable::best_block_until)),
        format!("asked for a local block | {}", both(Timetable::local_block_at)),
        format!("messages are due** | {}", both(Timetable::votes_due)),
        format!("contributions are due** | {}", both(Timetable::aggregates_due)),
        format!("a block | {}", cell(best_block_arrives(PUBLIC, Gloas))),
        format!("signed | {}", cell(last_block_is_signed(PUBLIC, Gloas))),
        format!("arrival | {}", cell(attestation(PUBLIC))),
    ] {
        assert!(include_str!("../timetable.rs").contains(&row), "the overview lacks: {row}");
    }
}
