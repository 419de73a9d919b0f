use super::*;

/// The chain of the tests began at this second, and a slot takes twelve.
const GENESIS: u64 = 1_000;

/// What comes of our clock at one slot, a share given by a block of another, a newest block, and an offset in
/// milliseconds.
fn slot(now: u64, given: Option<u64>, head: Option<u64>, ahead: Option<i64>) -> Result<u64, ClockCheckError> {
    let rules = crate::schedule::plan::tests::chain();
    let offset = |ahead: i64| ClockOffset { ahead_micros: ahead * 1_000, error_micros: 5_000 };
    let evidence = BeaconTimes {
        newest_block: head.map(Slot),
        clocks: ahead.map(offset).into_iter().collect(),
        common_block: None,
    };
    let time_of = |slot: u64| GENESIS + slot * 12;
    current_slot(&rules, time_of(now) * 1_000, given.map(time_of), &evidence, 0).map(Slot::get)
}

#[test]
fn a_clock_is_relied_on_near_the_newest_block() {
    for now in [1_000, 1_001, 1_032] {
        assert_eq!(slot(now, Some(900), Some(1_000), Some(-11_000)), Ok(now));
    }
    assert_eq!(slot(0, None, Some(0), None), Ok(0), "a chain that begins");
}

#[test]
fn who_is_behind_believes_the_chain() {
    assert_eq!(slot(936, None, Some(1_000), None), Ok(1_000));
    assert_eq!(slot(936, Some(1_002), Some(1_000), None), Ok(1_002), "the block that gives a share");
    assert_eq!(slot(936, None, Some(970), Some(-64 * 12_000)), Ok(1_000), "the beacon nodes' clocks");
    assert!(slot(936, None, Some(930), Some(-64 * 12_000)).is_err(), "unless no block bears them out");
    assert_eq!(slot(1_023, None, Some(1_023), Some(-11_999)), Ok(1_024), "also by less than a slot");
}

#[test]
fn a_clock_that_may_be_far_ahead_is_not_relied_on() {
    let year = 365 * 24 * 300;
    let ahead = ClockCheckError::Ahead { now: Slot(1_000 + year), block: Slot(1_000) };
    // A beacon node on this machine has the same clock.
    assert_eq!(slot(1_000 + year, Some(990), Some(1_000), Some(0)), Err(ahead));
    assert_eq!(
        slot(1_000, Some(1_000 + year), Some(1_000), None),
        Err(ahead),
        "nor is a block of the future"
    );
    assert!(ahead.to_string().contains("not in sync") && ahead.to_string().contains("chrony"));
    assert_eq!(
        slot(1_002, None, Some(1_000), Some(30_000)),
        Err(ClockCheckError::AheadOfBeaconClocks { millis: 30_000 })
    );
    assert_eq!(slot(1_002, None, Some(1_000), Some(11_000)), Ok(1_002), "by less than a slot");
}

#[test]
fn a_beacon_node_of_the_future_is_not_believed() {
    let far = 1_000 + 9 * 32;
    let behind = ClockCheckError::Behind { now: Slot(1_000), reported: Slot(far) };
    assert_eq!(slot(1_000, None, Some(far), None), Err(behind));
    assert!(behind.to_string().contains("chrony") && behind.to_string().contains("beacon node"));
    assert_eq!(slot(1_000, None, Some(1_000 + 8 * 32), None), Ok(1_000 + 8 * 32));
}

#[test]
fn without_a_witness_nothing_is_relied_on() {
    assert_eq!(slot(1_000, None, None, None), Err(ClockCheckError::NoHeadBlock));
    assert_eq!(
        slot(1_000, None, None, Some(0)),
        Err(ClockCheckError::NoHeadBlock),
        "a date is not the chain's time"
    );
}

#[test]
fn a_clock_that_is_ahead_signs_no_further_than_a_floor_would_cover() {
    let rules = crate::schedule::plan::tests::chain();
    // One second into the first slot of an epoch.
    let horizon = |head, ahead_seconds: i64| {
        let clocks = vec![ClockOffset { ahead_micros: ahead_seconds * 1_000_000, error_micros: 5_000 }];
        let evidence = BeaconTimes { newest_block: Some(Slot(head)), clocks, common_block: None };
        let horizon =
            MaxSignableSlots::at_time(&rules, rules.slot_start_millis(Slot(1_024)) + 1_000, &evidence);
        (horizon.attestations.get(), horizon.blocks.get())
    };
    assert_eq!(horizon(900, 0), (1_024, 1_024), "a right clock needs no blocks");
    assert_eq!(horizon(1_023, 2), (1_023, 1_024));
    assert_eq!(horizon(1_020, 30), (1_023, 1_022));
    assert_eq!(horizon(1_024, 3_600), (1_024, 1_024), "the dates are wrong");
}

/// A beacon node on this machine has the same clock, so only its blocks can tell.
#[test]
fn an_epoch_without_a_block_puts_the_clock_in_doubt_unless_the_operator_allows_more() {
    assert_eq!(
        slot(1_033, None, Some(1_000), Some(0)),
        Err(ClockCheckError::Ahead { now: Slot(1_033), block: Slot(1_000) })
    );
    let (rules, evidence) = (
        crate::schedule::plan::tests::chain(),
        BeaconTimes { newest_block: Some(Slot(1_000)), ..BeaconTimes::default() },
    );
    let is_sure =
        |now| current_slot(&rules, rules.slot_start_millis(Slot(now)), None, &evidence, u64::MAX).is_ok();
    assert!(is_sure(1_000 + 8 * 32) && !is_sure(1_001 + 8 * 32));
}

#[test]
fn a_current_block_overrules_the_dates() {
    assert_eq!(slot(1_000, Some(992), Some(1_000), Some(20_000)), Ok(1_000));
    assert_eq!(slot(1_001, Some(992), Some(1_000), Some(3_600_000)), Ok(1_001));
}

#[test]
fn nothing_is_said_in_a_slot_that_is_certainly_far_ahead() {
    let rules = crate::schedule::plan::tests::chain();
    let speaks = |head, ahead_millis: i64| {
        let clocks = vec![ClockOffset { ahead_micros: ahead_millis * 1_000, error_micros: 5_000 }];
        let evidence = BeaconTimes { newest_block: Some(Slot(head)), clocks, common_block: None };
        MaxSignableSlots::at_time(&rules, rules.slot_start_millis(Slot(1_024)), &evidence)
            .allows_slot(Slot(1_024))
    };
    assert!(speaks(1_000, 300), "a little ahead, as an epoch begins");
    assert!(!speaks(724, 3_600_000));
}

#[test]
fn a_block_of_the_future_that_only_some_nodes_have_gives_no_time() {
    let rules = crate::schedule::plan::tests::chain();
    let (synced, syncing, lost) = (Some(false), Some(true), None);
    let slot = |heads: [(u64, Option<bool>); 2]| {
        let evidence = BeaconTimes::from_heads(&heads.into_iter().map(|(head, state)| (Slot(head), state)));
        current_slot(&rules, rules.slot_start_millis(Slot(1_000)), None, &evidence, 0).map(Slot::get)
    };
    let disputed = Err(ClockCheckError::Disputed { now: Slot(1_000), reported: Slot(1_200) });
    for other in [(1_000, synced), (990, synced), (1_003, synced), (900, syncing), (1_000, lost)] {
        assert_eq!(slot([other, (1_200, synced)]), disputed, "{other:?}");
    }
    assert_eq!(slot([(1_000, synced), (2_000, lost)]), Ok(1_000), "it does not outlive its node");
    assert_eq!(slot([(1_199, synced), (1_200, synced)]), Ok(1_200), "it is our clock that is wrong");
    assert_eq!(slot([(500, syncing), (1_000, lost)]), Ok(1_000), "the last word of the only synced one");
}

#[tokio::test]
async fn the_head_and_the_clock_of_a_beacon_node_are_taken_from_its_status() {
    let (monitors, _node, _registry) = crate::monitor::state::monitor_tests::monitors(3).await;
    let times = BeaconTimes::from_status(&monitors.beacon.status());
    assert_eq!(times.newest_block, Some(Slot(97)));
    assert_eq!(times.clocks.len(), 1);
}
